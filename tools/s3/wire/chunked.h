/*
 * chunked: the framing of the content encoding aws-chunked.
 *
 *   HEX-LENGTH[;chunk-signature=SIGNATURE] CRLF  data CRLF    any number of times
 *   0[;chunk-signature=SIGNATURE] CRLF
 *   NAME:VALUE CRLF                                           trailers, if any
 *   CRLF
 *
 * Clients differ in how they end trailers, so there a bare LF will do and empty lines are skipped.
 *
 * Thread rule: pure; hostile input is fine.
 */
#ifndef VS_TOOLS_CHUNKED_H
#define VS_TOOLS_CHUNKED_H

#include "engine/base/bytes.h"

#define CHUNKED_LINE_MAX 256u
#define CHUNKED_TRAILER_LINES_MAX 16u

enum chunked_state { CHUNKED_IN_HEAD, CHUNKED_IN_DATA, CHUNKED_AFTER_DATA, CHUNKED_IN_TRAILERS };

/* Zeroed, it is at the start. */
struct chunked {
	enum chunked_state state;
	uint64_t left;
	uint32_t trailer_lines;
	size_t len;
	char line[CHUNKED_LINE_MAX], signature[CHUNKED_LINE_MAX];
};

/* What *out is; it is valid until the next call, and but for data ends in a NUL. */
enum chunked_event {
	CHUNKED_MORE,      /* nothing; the input is used up */
	CHUNKED_DATA,      /* a piece of a chunk */
	CHUNKED_CHUNK_END, /* the chunk's signature, or empty; also for the last, empty chunk */
	CHUNKED_TRAILER,   /* a line */
	CHUNKED_MALFORMED, /* nothing; do not call again */
};

/* Take the next event off *in. */
enum chunked_event chunked_next(struct chunked *c, struct bytes *in, struct bytes *out);

static inline bool chunked_may_end(const struct chunked *c)
{
	return c->state == CHUNKED_IN_TRAILERS && !c->len;
}

#endif
