/*
 * last_copy: getting data out of a member's store that is damaged or outside its group.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_STORE_LAST_COPY_H
#define VS_ENGINE_STORE_LAST_COPY_H

#include "engine/store/store.h"

/*
 * Where a member's log ended when its store was opened outside the group; else all 0.  Later
 * entries are this store's own: the group gives their indexes to other ones.
 */
struct store_log_end {
	uint64_t index, term;
};
struct store_log_end store_member_end(const struct store *s);
/* The same for any store that is opened outside a group. */
struct store_log_end store_opened_end(const struct store *s);

/*
 * Read a chunk whose place the tree cannot tell: search the log for its record, which has
 * checksums too.  *len 0: the whole chunk.  The caller frees *out.  VS_ERR_CORRUPT_CHUNK: there is
 * no good copy here; after other errors there may be one.
 */
enum vs_err VS_MUST_USE store_chunk_search(struct store *s, struct chunk_id id, uint32_t off,
					   uint32_t *len, uint8_t **out);
/*
 * The same for a chunk of an entry that a member has not applied.  That entry may never be
 * committed, so the caller verifies the data.  VS_ERR_NOENT: there is no such chunk.
 */
enum vs_err VS_MUST_USE store_chunk_read_unapplied(struct store *s, struct chunk_id id,
						   uint32_t off, uint32_t *len, uint8_t **out);

#endif
