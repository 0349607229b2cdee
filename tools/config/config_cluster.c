/* Parsers and checks for node ids and network addresses. */
#include "tools/config/config_int.h"

#include "consensus/cluster/cluster.h"

#include <string.h>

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

bool config_address(const char *text, size_t len, char out[MEMBER_ADDR_MAX])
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

enum vs_err config_parse_node(const char *value, struct config *config, char *why)
{
	struct config_cluster *c = &config->cluster;
	const char *p = value;

	if (!number(&p, "@", 1, UINT32_MAX, &c->node) ||
	    (*p && !config_address(p + 1, strlen(p + 1), c->addr)))
		return config_error(why,
				    "invalid option node=%.64s: expected ID or ID@HOST:PORT, with "
				    "an id of 1 or more and a host of at most %u bytes",
				    value, MEMBER_HOST_MAX);
	return VS_OK;
}

enum vs_err config_members(const char *value, struct membership *out, char *why)
{
	const char *p = value;

	out->count = 0;
	for (;;) {
		struct member m = {.role = MEMBER_VOTER};
		size_t len = 0;

		if (number(&p, "@", 1, UINT32_MAX, &m.id) && *p == '@')
			len = strcspn(++p, "+");
		if (len >= MEMBER_ADDR_MAX)
			return config_error(
				why,
				"option cluster=: the address of node %u is too long; a "
				"host name has at most %u bytes",
				m.id, MEMBER_HOST_MAX);
		if (!len || !config_address(p, len, m.addr))
			return config_error(why,
					    "invalid option cluster=%.128s: expected "
					    "ID@HOST:PORT+ID@HOST:PORT..., as in "
					    "cluster=1@a:7000+2@b:7000+3@c:7000",
					    value);
		if (membership_find(out, m.id))
			return config_error(why, "option cluster=: node %u is named twice", m.id);
		for (uint32_t i = 0; i < out->count; i++)
			if (!strcmp(out->m[i].addr, m.addr))
				return config_error(
					why, "option cluster=: two nodes have the address %s",
					m.addr);
		if (out->count == MEMBERS_MAX)
			return config_error(why, "option cluster=: more than %u nodes",
					    MEMBERS_MAX);
		if (membership_set(out, &m))
			return config_error(why,
					    "option cluster=: the addresses are too long; together "
					    "with 8 bytes "
					    "for each node they may have %u bytes",
					    MEMBERSHIP_ENCODED_MAX - 4);
		p += len;
		if (!*p)
			return VS_OK;
		p++;
	}
}

enum vs_err config_parse_members(const char *value, struct config *c, char *why)
{
	return config_members(value, &c->cluster.members, why);
}

enum vs_err config_parse_feature_level(const char *value, struct config *c, char *why)
{
	if (!number(&value, "", CLUSTER_FEATURE_OLDEST, UINT8_MAX, &c->cluster.feature_level))
		return config_error(why, "invalid option feature-level=%.64s: expected 5 to 255",
				    value);
	return VS_OK;
}

enum vs_err config_parse_join(const char *value, struct config *config, char *why)
{
	struct config_cluster *c = &config->cluster;

	if (!config_address(value, strlen(value), c->join))
		return config_error(
			why, "invalid option join=%.64s: expected HOST:PORT of a cluster member",
			value);
	return VS_OK;
}

enum vs_err config_listen_address(const char *option, const char *value, char out[MEMBER_ADDR_MAX],
				  char *why)
{
	char text[2 * MEMBER_ADDR_MAX];

	memset(out, 0, MEMBER_ADDR_MAX); /* configs are compared bytewise */
	if (config_same_name(value, "off"))
		return VS_OK;
	/* Without a host, stay on loopback. */
	if (*value == ':' || !strchr(value, ':'))
		snprintf(text, sizeof text, "127.0.0.1:%s", value + (*value == ':'));
	else
		snprintf(text, sizeof text, "%s", value);
	if (!config_address(text, strlen(text), out) || strchr(text, '/'))
		return config_error(why,
				    "invalid option %s=%.64s: expected PORT or HOST:PORT, with a "
				    "port from 1 to 65535",
				    option, value);
	return VS_OK;
}

enum vs_err config_parse_http(const char *value, struct config *c, char *why)
{
	return config_listen_address("http", value, c->http, why);
}

enum vs_err config_tls_check(const struct config_cluster *c, char *why)
{
	if (!*c->cert == !*c->key && !*c->key == !*c->ca)
		return VS_OK;
	return config_error(why, "options tls-cert=, tls-key= and tls-ca= must be given together");
}

enum vs_err config_cluster_check(struct config_cluster *c, char *why)
{
	const struct member *self = membership_find(&c->members, c->node);
	bool tls = *c->cert || *c->key || *c->ca;

	if (!c->node) {
		if (c->members.count || *c->join || c->standby || tls || c->insecure ||
		    c->feature_level)
			return config_error(why, "option node= is missing: cluster options need "
						 "the id of this node");
		return VS_OK;
	}
	if (c->standby && c->members.count > 1)
		return config_error(why,
				    "option standby needs join= instead of cluster=: a standby "
				    "joins a running cluster");
	if (!c->members.count == !*c->join)
		return config_error(why, "option node= needs exactly one of cluster= (the initial "
					 "members) and join= (a member of a running cluster)");
	if (c->members.count && !self)
		return config_error(why, "option cluster= does not list this node (node %u)",
				    c->node);
	if (self && !*c->addr)
		memcpy(c->addr, self->addr, sizeof c->addr);
	if (!*c->addr)
		return config_error(
			why, "option join= needs the address of this node: node=%u@HOST:PORT",
			c->node);
	return config_tls_check(c, why);
}
