#include "tools/common/config_cluster.h"

#include "engine/base/assert.h"
#include "tools/common/config.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define TIMEOUT_DEFAULT 30u
#define TIMEOUT_MAX 3600u

static enum vs_err __attribute__((format(printf, 2, 3))) wrong(char *why, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	vsnprintf(why, CONFIG_WHY_MAX, format, ap);
	va_end(ap);
	return VS_ERR_CONFIG;
}

/* Digits up to one of the characters in stop (or the end); min <= *out <= max. */
static bool number(const char **text, const char *stop, uint32_t min, uint32_t max, uint32_t *out)
{
	const char *p = *text;
	uint64_t v = 0;

	while (*p >= '0' && *p <= '9' && v <= max)
		v = v * 10 + (uint64_t)(*p++ - '0');
	if (p == *text || v < min || v > max || (*p && !strchr(stop, *p)))
		return false;
	*text = p;
	*out = (uint32_t)v;
	return true;
}

/* HOST:PORT, len bytes of text, to out (MEMBER_ADDR_MAX bytes). */
static bool address(const char *text, size_t len, char *out)
{
	const char *colon = NULL, *port;
	uint32_t n;

	for (size_t i = 0; i < len; i++) {
		if (text[i] <= ' ' || text[i] == '+' || text[i] == '@' || text[i] == ',')
			return false;
		if (text[i] == ':')
			colon = text + i;
	}
	if (!colon || colon == text || len >= MEMBER_ADDR_MAX)
		return false;
	memcpy(out, text, len);
	out[len] = 0;
	port = out + (colon - text) + 1;
	return number(&port, "", 1, 65535, &n);
}

static enum vs_err take_node(const char *value, struct config_cluster *c, char *why)
{
	const char *p = value;

	if (!number(&p, "@", 1, UINT32_MAX, &c->node) ||
	    (*p && !address(p + 1, strlen(p + 1), c->addr)))
		return wrong(why,
			     "option node=%.64s: a number, or with join= NUMBER@HOST:PORT, is "
			     "wanted",
			     value);
	return VS_OK;
}

static enum vs_err take_members(const char *value, struct config_cluster *c, char *why)
{
	const char *p = value;

	c->members.count = 0;
	for (;;) {
		struct member m = {.role = MEMBER_VOTER};
		size_t len = 0;

		if (number(&p, "@", 1, UINT32_MAX, &m.id) && *p == '@')
			len = strcspn(++p, "+");
		if (!len || !address(p, len, m.addr))
			return wrong(
				why,
				"option cluster=%.128s: ID@HOST:PORT+ID@HOST:PORT... is wanted, "
				"as in cluster=1@a:7000+2@b:7000+3@c:7000",
				value);
		if (membership_find(&c->members, m.id))
			return wrong(why, "option cluster=: node %u is named twice", m.id);
		if (membership_set(&c->members, &m))
			return wrong(why, "option cluster=: more than %u nodes", MEMBERS_MAX);
		p += len;
		if (!*p)
			return VS_OK;
		p++;
	}
}

static enum vs_err take_join(const char *value, struct config_cluster *c, char *why)
{
	if (!address(value, strlen(value), c->join))
		return wrong(why,
			     "option join=%.64s: HOST:PORT of any node of the cluster is wanted",
			     value);
	return VS_OK;
}

static enum vs_err take_timeout(const char *value, struct config_cluster *c, char *why)
{
	const char *p = value;

	if (!number(&p, "", 1, TIMEOUT_MAX, &c->timeout_s))
		return wrong(why, "option timeout=%.64s: seconds from 1 to %u are wanted", value,
			     TIMEOUT_MAX);
	return VS_OK;
}

static enum vs_err take_file(const char *name, const char *value, char *out, char *why)
{
	if (!*value || strlen(value) >= CONFIG_TLS_MAX)
		return wrong(why, "option %s=: a file name of at most %u bytes is wanted", name,
			     CONFIG_TLS_MAX - 1);
	memcpy(out, value, strlen(value) + 1);
	return VS_OK;
}

void config_cluster_init(struct config_cluster *c)
{
	memset(c, 0, sizeof *c);
	c->timeout_s = TIMEOUT_DEFAULT;
}

enum vs_err config_cluster_take(const char *option, struct config_cluster *c, bool *taken,
				char *why)
{
	static const char *const names[] = {"node",     "cluster", "join",   "timeout",
					    "tls-cert", "tls-key", "tls-ca", NULL};
	size_t len = strcspn(option, "=");
	const char *value = option[len] ? option + len + 1 : NULL;
	int i = 0;

	*taken = true;
	if (!strcmp(option, "insecure-plaintext")) {
		c->insecure = true;
		return VS_OK;
	}
	while (names[i] && (strlen(names[i]) != len || strncmp(option, names[i], len) != 0))
		i++;
	*taken = names[i];
	if (!names[i])
		return VS_OK;
	if (!value)
		return wrong(why, "option %s needs a value, as in %s=...", names[i], names[i]);
	switch (i) {
	case 0:
		return take_node(value, c, why);
	case 1:
		return take_members(value, c, why);
	case 2:
		return take_join(value, c, why);
	case 3:
		return take_timeout(value, c, why);
	case 4:
		return take_file(names[i], value, c->cert, why);
	case 5:
		return take_file(names[i], value, c->key, why);
	default:
		return take_file(names[i], value, c->ca, why);
	}
}

enum vs_err config_cluster_check(struct config_cluster *c, char *why)
{
	const struct member *self = membership_find(&c->members, c->node);
	int tls = !!*c->cert + !!*c->key + !!*c->ca;

	if (!c->node) {
		if (c->members.count || *c->join || tls || c->insecure)
			return wrong(why,
				     "option node= is missing: which node of the cluster is this?");
		return VS_OK;
	}
	if (!c->members.count == !*c->join)
		return wrong(why,
			     "with node= one of cluster= (its first nodes) and join= (a node of a "
			     "running cluster) is wanted");
	if (c->members.count && !self)
		return wrong(why, "option cluster=: node %u, which this is, is not among the nodes",
			     c->node);
	if (self && !*c->addr)
		memcpy(c->addr, self->addr, sizeof c->addr);
	if (!*c->addr)
		return wrong(why,
			     "with join= the node's own address is wanted, as in node=%u@HOST:PORT",
			     c->node);
	if (tls && tls != 3)
		return wrong(why, "options tls-cert=, tls-key= and tls-ca= belong together");
	vs_assert(c->timeout_s);
	return VS_OK;
}
