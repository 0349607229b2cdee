/* The options of the S3 endpoint. */
#include "tools/config/config_int.h"

#include <stdlib.h>
#include <string.h>

enum vs_err config_parse_s3(const char *value, struct config *c, char *why)
{
	return config_listen_address("s3", value, c->s3.address, why);
}

enum vs_err config_parse_s3_domain(const char *value, struct config *c, char *why)
{
	size_t len =
		strspn(value, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-.");

	if (!len || value[len] || len >= sizeof c->s3.domain || *value == '.')
		return config_error(why,
				    "invalid option s3-domain=%.64s: expected a host name such as "
				    "s3.example.org",
				    value);
	memset(c->s3.domain, 0, sizeof c->s3.domain);
	memcpy(c->s3.domain, value, len);
	return VS_OK;
}

enum vs_err config_parse_s3_connections(const char *value, struct config *c, char *why)
{
	const size_t len = strspn(value, "0123456789");
	const unsigned long count = len && !value[len] ? strtoul(value, NULL, 10) : 0;

	if (!count || count > CONFIG_S3_CONNECTIONS_MAX)
		return config_error(why, "invalid option s3-connections=%.64s: expected 1 to %u",
				    value, CONFIG_S3_CONNECTIONS_MAX);
	c->s3.connections = (uint32_t)count;
	return VS_OK;
}

enum vs_err config_s3_check(const struct config_s3 *c, char *why)
{
	if (!*c->cert != !*c->key)
		return config_error(why,
				    "option %s= is missing: TLS needs a certificate and its key",
				    *c->cert ? "s3-tls-key" : "s3-tls-cert");
	if (*c->cert && c->insecure)
		return config_error(why, "options s3-tls-cert= and s3-insecure-plaintext exclude "
					 "each other");
	return VS_OK;
}
