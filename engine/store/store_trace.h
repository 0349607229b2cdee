/*
 * store_trace: reading a chunk after its deletion, for as long as its space has not been reused.
 *
 * A trace is never stored.  What is read through it is verified (P5).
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
/*
 * Keep the segment of a trace from being reused, unless a full disk makes the tier evict it.
 * False: it is gone.  A hold ends with the store, so it must not be released on the next one.
 */
bool store_trace_hold(struct store *s, const struct chunk_trace *t);
void store_trace_release(struct store *s, const struct chunk_trace *t);
/* This tells a store from the one that replaces it. */
uint64_t store_trace_epoch(const struct store *s);

/* Read all t->len bytes.  VS_ERR_STALE: they are not there any more. */
enum vs_err VS_MUST_USE store_trace_read(struct store *s, const struct chunk_trace *t,
					 uint8_t *buf);
/* Whether t->len bytes from elsewhere are the chunk's. */
bool store_trace_matches(const struct chunk_trace *t, const uint8_t *buf);

#endif
