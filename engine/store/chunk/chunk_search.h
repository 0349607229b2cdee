/*
 * chunk_search: finding chunks without the tree.  last_copy.h has the functions that read them.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_STORE_CHUNK_SEARCH_H
#define VS_ENGINE_STORE_CHUNK_SEARCH_H

#include "engine/store/store_int.h"

/*
 * The record that a chunk of an entry in a member's log will have, without its references.
 * out->table points into `table`.  VS_ERR_NOENT, _NOMEM, and the errors of log_read.
 */
enum vs_err VS_MUST_USE store_chunk_get_unapplied(struct store *s, struct chunk_id id,
						  uint8_t table[CHUNK_VALUE_MAX],
						  struct chunk_record *out);

#endif
