/*
 * sigv4: AWS Signature Version 4 for the service "s3", for the client and for the gateway.
 *
 * Thread rule: no shared state.  False means that OpenSSL is out of memory.
 */
#ifndef VS_TOOLS_SIGV4_H
#define VS_TOOLS_SIGV4_H

#include "engine/base/bytes.h"

#define SIGV4_ALGORITHM "AWS4-HMAC-SHA256"
#define SIGV4_HASH_LEN 32u
#define SIGV4_HEX_MAX (2 * SIGV4_HASH_LEN + 1)
#define SIGV4_REGION_MAX 64u /* with the NUL */
#define SIGV4_SECRET_MAX 256u

struct s3_header {
	const char *name, *value; /* the name in lower case */
};

struct s3_message {
	const char *method, *path, *query; /* in canonical form */
	const struct s3_header *headers;   /* sorted; the last has no name */
	const char *payload_hash, *date, *region;
};

/* What signs for one secret, time and region. */
struct sigv4_signer {
	uint8_t key[SIGV4_HASH_LEN];
	char date[17], scope[SIGV4_REGION_MAX + 32];
};

/* Whether the character stands for itself in a canonical path or query. */
static inline bool sigv4_is_unreserved(unsigned char c)
{
	return (c >= '0' && c <= '9') || ((c | 32) >= 'a' && (c | 32) <= 'z') ||
	       (c && strchr("-._~", c));
}

/* Lower case; out has 2 * len + 1 bytes. */
void sigv4_hex(const uint8_t *p, size_t len, char *out);

/* date is like 20130524T000000Z. */
bool sigv4_signer_init(struct sigv4_signer *s, const char *secret, const char *date,
		       const char *region);
/* Sign the text that has the algorithm, the date, the scope and `rest` as its lines. */
bool sigv4_sign_text(const struct sigv4_signer *s, const char *algorithm, const char *rest,
		     char out[SIGV4_HEX_MAX]);
/* Sign a request.  names: those of its headers, with ';' between them. */
bool sigv4_sign_message(const struct sigv4_signer *s, const struct s3_message *m, const char *names,
			char out[SIGV4_HEX_MAX]);

#endif
