/* The source and the options of a client. */
#include "tools/config/config_int.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#define FORM CONFIG_SCHEME "HOST:PORT[+HOST:PORT...][/PATH]"

bool config_is_client_source(const char *source)
{
	return !strncmp(source, CONFIG_SCHEME, strlen(CONFIG_SCHEME));
}

/* What is wrong with len bytes that should be HOST:PORT, or NULL after they were copied to out. */
static const char *take_seed(const char *text, size_t len, char out[MEMBER_ADDR_MAX])
{
	const char *colon = memrchr(text, ':', len);
	size_t host_len = colon ? (size_t)(colon - text) : len;

	if (len >= MEMBER_ADDR_MAX)
		return "it is too long: a host name has at most 253 bytes";
	if (memchr(text, ',', len))
		return "separate addresses with '+', not with commas";
	if (memchr(text, '@', len))
		return "it takes no node id or user name";
	if (!host_len)
		return "the host is missing";
	if (!colon || text[len - 1] == ']')
		return "the port is missing";
	if (*text == '[' ? host_len < 3 || colon[-1] != ']' : strcspn(text, ":[]") < host_len)
		return "expected HOST:PORT or [IPV6]:PORT";
	return config_address(text, len, out) ? NULL
					      : "expected HOST:PORT, with a port from 1 to 65535";
}

static enum vs_err take_subdirectory(const char *path, struct config_client *c, char *why)
{
	if (strlen(path) >= sizeof c->subdirectory)
		return config_error(why, "the PATH of the source is longer than %zu bytes",
				    sizeof c->subdirectory - 1);
	for (const char *p = path; (p = strstr(p, "/..")); p++)
		if (!p[3] || p[3] == '/')
			return config_error(why, "invalid PATH %.128s: it must not contain '..'",
					    path);
	memcpy(c->subdirectory, path, strlen(path) + 1);
	return VS_OK;
}

/* Refuse a mistyped URL, for which a store would otherwise be looked for or created. */
static enum vs_err check_data_dir(const char *source, char *why)
{
	const char *p = source;

	while (isalnum((unsigned char)*p))
		p++;
	if (p > source && (!strncmp(p, "://", 3) || !strncasecmp(source, "veristore:/", 11)))
		return config_error(why, "invalid source %.128s: expected DATA_DIR or " FORM,
				    source);
	return VS_OK;
}

enum vs_err config_client_parse(const char *source, struct config_client *c, char *why)
{
	const char *p;

	if (!config_is_client_source(source) && c->is_exclusive)
		return config_error(why, "option exclusive applies only to a client");
	if (!config_is_client_source(source))
		return check_data_dir(source, why);
	p = source + strlen(CONFIG_SCHEME);
	if (c->seed_count && (!*p || *p == '/'))
		return take_subdirectory(p, c, why);
	for (c->seed_count = 0;; p++) {
		size_t len = strcspn(p, "+/");
		const char *problem;

		if (!len)
			return config_error(
				why, "invalid source %.128s: an address is missing; expected " FORM,
				source);
		if (c->seed_count == CLIENT_SEEDS_MAX)
			return config_error(why, "the source has more than %u addresses",
					    CLIENT_SEEDS_MAX);
		problem = take_seed(p, len, c->seed[c->seed_count++]);
		if (problem)
			return config_error(why, "invalid address '%.*s' in the source: %s",
					    len < 128 ? (int)len : 128, p, problem);
		p += len;
		if (*p != '+')
			return take_subdirectory(p, c, why);
	}
}

enum vs_err config_client_check(const struct config *c, char *why)
{
	if (c->no_mount)
		return config_error(why, "a client needs a MOUNTPOINT: --no-mount is for members");
	if (c->client.member_option)
		return config_error(why,
				    "option %s does not apply to a client: set it on the members",
				    c->client.member_option);
	return config_tls_check(&c->cluster, why);
}
