/* s3_int: credentials and XML replies, for s3.c. */
#ifndef VS_TOOLS_S3_INT_H
#define VS_TOOLS_S3_INT_H

#include "tools/s3/s3.h"

#define S3_TOKEN_MAX 8192u

struct s3_credentials {
	char key[256], secret[256], token[S3_TOKEN_MAX];
};

/* From the environment, or else the credentials file.  VS_ERR_TIER_REFUSED, with why. */
enum vs_err VS_MUST_USE s3_credentials(struct s3_credentials *out, char *why);
/* NULL: the system's. */
const char *s3_ca_file(void);

struct s3_reply {
	bool valid, is_error, is_listing, truncated;
	char code[64];
	char token[OBJSTORE_TOKEN_MAX];
};

typedef void s3_key_fn(void *arg, const char *key, uint64_t len);

/* Parse untrusted XML.  each, if not NULL, gets the keys of a listing. */
void s3_reply_parse(struct bytes xml, s3_key_fn *each, void *arg, struct s3_reply *out);

#endif
