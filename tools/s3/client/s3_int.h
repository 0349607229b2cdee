/* s3_int: credentials, signatures, routes and XML replies, for s3.c. */
#ifndef VS_TOOLS_S3_INT_H
#define VS_TOOLS_S3_INT_H

#include "tools/s3/client/s3.h"
#include "tools/s3/common/sigv4.h"

#include <time.h>

#define S3_TOKEN_MAX 8192u
#define S3_AUTHORIZATION_MAX 1024u
#define S3_VERSION_MAX 1025u
#define S3_HOST_MAX (2 * OBJSTORE_URL_MAX)

struct s3_credentials {
	char key[256], secret[SIGV4_SECRET_MAX], token[S3_TOKEN_MAX];
	const char *ignored; /* a setting of their profile that asks for other ones; or NULL */
};

/*
 * The value of an environment variable, trimmed: a file of variables with Windows line ends leaves
 * a carriage return in each.  False: it is unset or empty.
 */
bool s3_variable(const char *name, char *out, size_t cap);

/* From the environment, or else the profile's files.  VS_ERR_TIER_REFUSED, with why. */
enum vs_err VS_MUST_USE s3_credentials(struct s3_credentials *out, char *why);
/* From the environment, or else the profile.  False: use the system's authorities. */
bool s3_ca_file(char *out, size_t cap);

/* The value of the Authorization header, without the headers that are empty.  False: out of memory.
 */
bool s3_sign(const struct s3_message *m, const struct s3_credentials *credentials,
	     char out[S3_AUTHORIZATION_MAX]);

struct s3_route {
	bool tls, virtual_host, origin_is_virtual;
	char bucket[OBJSTORE_URL_MAX];
	char origin[OBJSTORE_URL_MAX],
		host[S3_HOST_MAX];   /* as configured and as used, with ports */
	char path[OBJSTORE_URL_MAX]; /* of the endpoint */
	char region[64];
	int64_t clock_offset_s; /* the server's time less this machine's */
	uint64_t direct_ms;     /* from then on, requests go to the configured host again */
};

/* What a refusal says about a better request.  The strings are untrusted, and may be empty. */
struct s3_hints {
	const char *target; /* a URL or a host */
	const char *region;
	bool skewed;
	time_t server_time;
};

void s3_route_init(struct s3_route *r, const struct objstore_address *address);
/* Forget a redirect, unless direct_ms lies ahead. */
void s3_route_expire(struct s3_route *r, uint64_t now_ms);
/* True if r has changed, so that the request is worth repeating. */
bool s3_route_correct(struct s3_route *r, const struct s3_hints *h);

/* Give a libcurl handle the proxy that the aws CLI would use for r.  False: out of memory. */
bool s3_proxy_configure(void *curl, const struct s3_route *r);

/* As s3_overdue_certificate_s, for the connection of a libcurl handle during its transfer. */
int64_t s3_chain_overdue_s(void *curl);

struct s3_reply {
	bool valid, is_error, is_listing, truncated;
	char code[64], region[64], endpoint[S3_HOST_MAX];
	char token[OBJSTORE_TOKEN_MAX]; /* in a listing of versions, the next key */
	char next_version[S3_VERSION_MAX];
};

/* An entry of a listing. */
struct s3_object {
	char key[OBJSTORE_TOKEN_MAX];
	char version[S3_VERSION_MAX];
	uint64_t len, stored_s;
	bool is_archived;
};

typedef void s3_key_fn(void *arg, const struct s3_object *o);

/* Parse untrusted XML.  each, if not NULL, gets the entries of a listing, but no delete markers. */
void s3_reply_parse(struct bytes xml, s3_key_fn *each, void *arg, struct s3_reply *out);

/* --- requests of s3.c, for s3_list.c and s3_versions.c.  The errors of objstore.h. --- */

/* Empty, or ends with a slash. */
const char *s3_prefix(struct objstore *o);
/* Ask the bucket.  The parameters are sorted; those without a value are left out.  Free *xml. */
enum vs_err VS_MUST_USE s3_query(struct objstore *o, const struct s3_header *parameters, char **xml,
				 size_t *len, char *why);
enum vs_err VS_MUST_USE s3_get_version(struct objstore *o, const char *name, const char *version,
				       uint32_t off, void *buf, uint32_t len, char *why);
/* *status: that of HTTP. */
enum vs_err VS_MUST_USE s3_remove_version(struct objstore *o, const char *name, const char *version,
					  long *status, char *why);
/* Upload some zeros.  out is empty if the bucket keeps no versions. */
enum vs_err VS_MUST_USE s3_put_version(struct objstore *o, const char *name,
				       char out[S3_VERSION_MAX], char *why);

/* --- s3_list.c --- */

/* The list function of the object store. */
enum vs_err VS_MUST_USE s3_list(struct objstore *o, struct objstore_listing *listing, char *why);
/* The same for all versions, newest first.  version, if not NULL, is set before each call. */
enum vs_err VS_MUST_USE s3_list_versions(struct objstore *o, struct objstore_listing *listing,
					 char version[S3_VERSION_MAX], char *why);

#endif
