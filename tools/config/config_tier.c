/* The options of the object store tier.  Errors never quote a URL, which may hold a secret. */
#include "tools/config/config_int.h"

#include <string.h>

#define NAME_CHARS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-._"

/* Copy without trailing slashes; false if it is too long. */
static bool copy_url(const char *value, char out[OBJSTORE_URL_MAX])
{
	size_t len = strlen(value);

	while (len && value[len - 1] == '/')
		len--;
	memset(out, 0, OBJSTORE_URL_MAX);
	if (len < OBJSTORE_URL_MAX)
		snprintf(out, len + 1, "%s", value);
	return len < OBJSTORE_URL_MAX;
}

/* HTTP clients and servers would rewrite empty, "." and ".." parts. */
static bool is_plain_path(const char *path)
{
	for (const char *p = path; *p; p++)
		if ((unsigned char)*p < ' ' || *p == 0x7f ||
		    (*p == '/' && strspn(p + 1, ".") == strcspn(p + 1, "/")))
			return false;
	return true;
}

enum vs_err config_parse_tier(const char *value, struct config *c, char *why)
{
	const char *bucket = c->tier.url + strlen("s3://");

	if (!copy_url(value, c->tier.url) || strncmp(c->tier.url, "s3://", 5) != 0 ||
	    strspn(bucket, NAME_CHARS) != strcspn(bucket, "/") || !is_plain_path(bucket - 1))
		return config_error(why,
				    "invalid option tier=: expected s3://BUCKET/PREFIX of at most "
				    "%u bytes, without credentials or empty, '.' or '..' parts",
				    OBJSTORE_URL_MAX - 1);
	return VS_OK;
}

/* It goes into requests as it is, so it has nothing that needs encoding. */
static bool is_endpoint_path(const char *path)
{
	return !*path ||
	       (*path == '/' && !path[strspn(path, NAME_CHARS "/~")] && is_plain_path(path));
}

static bool is_host_and_port(const char *host)
{
	size_t len = *host == '[' ? 1 + strspn(host + 1, NAME_CHARS ":") : strspn(host, NAME_CHARS);
	uint32_t port = 0;

	if (!len || (*host == '[' && host[len++] != ']'))
		return false;
	if (host[len] != ':')
		return is_endpoint_path(host + len);
	while (host[++len] >= '0' && host[len] <= '9' && port <= UINT16_MAX)
		port = 10 * port + (uint32_t)(host[len] - '0');
	return is_endpoint_path(host + len) && port && port <= UINT16_MAX;
}

enum vs_err config_parse_tier_endpoint(const char *value, struct config *c, char *why)
{
	char *url = c->tier.endpoint;

	if (copy_url(value, url) && ((!strncmp(url, "http://", 7) && is_host_and_port(url + 7)) ||
				     (!strncmp(url, "https://", 8) && is_host_and_port(url + 8))))
		return VS_OK;
	return config_error(why,
			    "invalid option tier-endpoint=: expected https://HOST[:PORT][/PATH] "
			    "or the same with http, without credentials, a query or escapes");
}

enum vs_err config_parse_tier_region(const char *value, struct config *c, char *why)
{
	size_t len = strspn(value, NAME_CHARS);

	if (!len || value[len] || len >= sizeof c->tier.region)
		return config_error(why,
				    "invalid option tier-region=%.64s: expected a name such as "
				    "us-east-1",
				    value);
	memcpy(c->tier.region, value, len + 1);
	return VS_OK;
}

enum vs_err config_tier_check(const struct config *c, char *why)
{
	if (*c->tier.url && !*c->tier.endpoint)
		return config_error(why, "option tier= needs tier-endpoint=URL, the address of the "
					 "object store");
	if (!*c->tier.url &&
	    (*c->tier.endpoint || *c->tier.region || c->tier.virtual_host || c->tier_cache_bytes))
		return config_error(why, "option tier= is missing: the other tier options need "
					 "tier=s3://BUCKET/PREFIX");
	return VS_OK;
}
