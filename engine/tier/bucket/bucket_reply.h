/*
 * bucket_reply: what each error reply of an S3 server means.
 *
 *   VS_ERR_NOENT         the server says that the object, or that range of it, does not exist
 *   VS_ERR_TIER_DOWN     the same request may succeed in a moment
 *   VS_ERR_TIER_REFUSED  somebody has to change something first
 *
 * Only the first proves anything about an object.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_BUCKET_REPLY_H
#define VS_ENGINE_BUCKET_REPLY_H

#include "engine/base/err.h"

#include <stdint.h>

#define BUCKET_FULL "the bucket is full" /* the text of the replies that mean this */

struct bucket_reply {
	const char *code; /* of the error document; NULL: any, or none */
	uint32_t status;  /* of HTTP; one digit stands for its class, and 0 for any */
	enum vs_err err;
	const char *text;
};

extern const struct bucket_reply bucket_replies[];
extern const uint32_t bucket_reply_count;

/* The first row that matches.  The last row matches every reply. */
const struct bucket_reply *bucket_reply_find(uint32_t status, const char *code);

#endif
