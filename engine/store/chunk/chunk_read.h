/*
 * chunk_read: reads file data, verified, from the log or the tier.  A damaged copy is replaced with
 * one from another replica or from the tier.  store.h declares the reads.
 *
 * Thread rule: thread-safe.  Call without any lock of the store.
 */
#ifndef VS_ENGINE_STORE_CHUNK_READ_H
#define VS_ENGINE_STORE_CHUNK_READ_H

#include "engine/store/store_int.h"

struct chunk_reader *chunk_reader_new(void);
/*
 * The chunk cannot be read at place `bad`: fetch it and give it a new place.  VS_OK: look its
 * place up again.  VS_ERR_NOENT: there is no other copy; the errors of the fetch, _CORRUPT_CHUNK,
 * _NOSPC, _IO_*.
 */
enum vs_err VS_MUST_USE store_chunk_repair(struct store *s, uint64_t index, uint32_t data_off,
					   struct log_place bad);

#endif
