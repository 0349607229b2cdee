/*
 * auth: Signature Versions 4 and 2 in the Authorization header, a presigned URL or a form.
 *
 * Any region is accepted.
 *
 * Thread rule: each thread remembers its last signing key; hostile input is fine.
 */
#ifndef VS_TOOLS_AUTH_H
#define VS_TOOLS_AUTH_H

#include "tools/s3/wire/form.h"

#define AUTH_SKEW_S 900
#define AUTH_EXPIRES_MAX_S 604800u
#define AUTH_UNSIGNED "UNSIGNED-PAYLOAD"

/* What the request claims.  It points into the request. */
struct auth {
	char key_id[129], region[SIGV4_REGION_MAX], date[17];
	char signature[SIGV4_HEX_MAX];
	const char *v2_date; /* the line that Version 2 signs; NULL: it is Version 4 */
	const char *policy;  /* of a form, which is all that is signed; or NULL */
	struct bytes signed_headers;
	const char *payload_hash;
	int64_t client_s;      /* the client's present time; 0: a URL or form may have been signed
				  earlier */
	int64_t from_s, end_s; /* it is valid in [from_s, end_s) */
	bool expires;          /* it is a URL, so a later time is no skew */
	struct sigv4_signer signer; /* set by auth_verify */
};

/* Check all that needs no secret and no clock. */
enum fault auth_parse(const struct request *r, struct auth *out);
/* For a result of auth_parse.  FAULT_SKEWED, FAULT_EXPIRED. */
enum fault auth_check_time(const struct auth *a, int64_t now_s);
enum fault auth_parse_form(const struct form *f, struct auth *out);
enum fault auth_verify(struct auth *a, const struct request *r, const char *secret);
/* Whether the holder of a presigned URL may have chosen the Content-Type, instead of its signer. */
bool auth_leaves_type_open(const struct auth *a);
/* Compare in constant time. */
bool auth_same_signature(const char expected[SIGV4_HEX_MAX], const char *given);

#endif
