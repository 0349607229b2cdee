/*
 * read: lookups and scans of the tree.  store.h declares those for pairs; these are for chunks.
 *
 * Thread rule: thread-safe.  Call without the store's lock.
 */
#ifndef VS_ENGINE_STORE_READ_H
#define VS_ENGINE_STORE_READ_H

#include "engine/store/store_int.h"

/* Get a chunk's record; its table points into value.  VS_ERR_NOENT, _CORRUPT_*, _IO_READ. */
enum vs_err VS_MUST_USE store_chunk_get(struct store *s, uint64_t index, uint32_t data_off,
					uint8_t value[CHUNK_VALUE_MAX], struct chunk_record *out);
/* Read and verify a whole chunk at its record's place, without repair.  buf holds c->len bytes. */
enum vs_err VS_MUST_USE store_chunk_verify(struct store *s, uint64_t index,
					   const struct chunk_record *c, uint8_t *buf);

#endif
