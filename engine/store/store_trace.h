/*
 * store_trace: reading a chunk after its deletion, for as long as its space has not been reused.
 *
 * A trace holds nothing back, and is never stored.  What is read through it is verified (P5).
 *
 * Thread rule: thread-safe.  The calls block.
 */
#ifndef VS_ENGINE_STORE_TRACE_H
#define VS_ENGINE_STORE_TRACE_H

#include "engine/store/store.h"

struct chunk_trace {
	struct log_place place;
	uint32_t len;
	uint64_t hash; /* of the checksums of its blocks */
};

/* VS_ERR_NOENT. */
enum vs_err VS_MUST_USE store_trace_take(struct store *s, uint64_t index, uint32_t data_off,
					 struct chunk_trace *out);
/* Read all t->len bytes.  VS_ERR_STALE: they are not there any more. */
enum vs_err VS_MUST_USE store_trace_read(struct store *s, const struct chunk_trace *t,
					 uint8_t *buf);

#endif
