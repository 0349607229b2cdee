/*
 * payload: the body of a request, decoded and checked against everything that vouches for it.
 *
 * That is its length, its SHA-256 or the signatures of its chunks, Content-MD5, and a checksum in a
 * header or a trailer.  The content is handed on before it is verified, so nothing may come of it
 * until payload_end has succeeded.
 *
 * Thread rule: no shared state; hostile input is fine.
 */
#ifndef VS_TOOLS_PAYLOAD_H
#define VS_TOOLS_PAYLOAD_H

#include "tools/s3/server/sum.h"
#include "tools/s3/wire/auth.h"
#include "tools/s3/wire/chunked.h"

struct payload_rules {
	uint64_t max_len;
	enum fault too_long;
	bool is_content;    /* of an object: it gets an MD5 */
	bool needs_length;  /* a request that tells none is refused, not taken for empty */
	bool foreign_sum;   /* a checksum header is about something else */
	enum sum_kind kind; /* the checksum to compute, or SUM_NONE for the request's choice */
};

struct payload {
	struct payload_rules rules;
	const struct auth *auth;
	const struct payload_form *form;
	uint64_t len, expected_len; /* expected_len UINT64_MAX: unknown */
	struct chunked chunked;
	struct summer content, hash;   /* hash: SHA-256 of the body, or of the present chunk */
	char signature[SIGV4_HEX_MAX]; /* the last one */
	bool has_md5, has_sum, awaits_trailer, trailer_is_signed;
	struct digest expected;
};

/* auth has been verified, and outlives p.  Call payload_fini in any case; p may be zeroed then. */
enum fault payload_init(struct payload *p, const struct request *r, const struct auth *auth,
			const struct payload_rules *rules);
void payload_fini(struct payload *p);
/* Take a piece of the content off *in.  It may be empty although *in is not. */
enum fault payload_next(struct payload *p, struct bytes *in, struct bytes *content);
enum fault payload_end(struct payload *p, struct digest *out);

#endif
