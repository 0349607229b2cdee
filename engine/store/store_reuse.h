/*
 * store_reuse: a store that is built beside a member's old one, and keeps the file data that the
 * old one already has.
 *
 * What it is: chunks never change, so the new store only notes which of them the old store has.
 * The old store goes on working, and may move them.  When the new store is complete, it takes over
 * their segments (log_share.h), and nothing is copied.
 *
 * Crash story: the new store never writes to a file of the old one.  An unfinished store that lists
 * a segment of the old one does not open, and is built again.  install.h has the switch.
 *
 * Thread rule: one thread for each new store `s`, which is a store_build_store.  Others may use
 * `old` meanwhile.
 */
#ifndef VS_ENGINE_STORE_REUSE_H
#define VS_ENGINE_STORE_REUSE_H

#include "engine/store/store_build.h"

/* Whether old may have data to reuse, and its segments can hold new chunks of that size. */
bool store_reuse_is_possible(struct store *old, uint32_t chunk_bytes);
/* The last entry whose chunks old may have, whether it has applied that entry or not. */
uint64_t store_reuse_last_index(struct store *old);

/*
 * Put chunk c with the data that old has.  If buf is not NULL, the data is first read into it and
 * verified.  VS_ERR_NOENT: old has no usable copy.  Otherwise the errors of store_build_chunk.
 */
enum vs_err VS_MUST_USE store_reuse_chunk(struct store *s, struct store *old,
					  const struct store_chunk *c, void *buf);

/*
 * True: the data of c is intact and now in buf, but lies beside an entry that old has found
 * damaged.  It is to be copied, because only a rebuild could repair that segment in the new store.
 */
bool store_reuse_rescue(struct store *old, const struct store_chunk *c, void *buf);

/* The keys up to `until`, in which the new store already has the whole state of entry `index`. */
struct store_reuse_range {
	struct key next; /* the first that was not compared yet; starts zeroed */
	const struct key *until;
	uint64_t index;
};

/*
 * Have old give disk space back, if it can, until s has enough for `bytes` more.  s is NULL before
 * it exists.  With a range, old also loses the data of the chunks that s lacks there, which the
 * group has deleted: it then still follows the log, but its own state can no longer be read whole.
 */
void store_reuse_make_room(struct store *s, struct store *old, uint32_t bytes,
			   struct store_reuse_range *deleted);

/*
 * Take over the segments, when s has everything else and no entry is written to old any more.
 * Afterwards old frees no space, so it must be closed soon, also after an error.  VS_ERR_NOENT:
 * old has lost a chunk since it was noted.  _NOSPC, _IO_*, _NOMEM.
 */
enum vs_err VS_MUST_USE store_reuse_finish(struct store *s, struct store *old);

#endif
