/*
 * mover: gives chunks new places, for the cleaner, for repair and for the tier's cache.
 *
 * A move writes a copy to a value segment and then switches the place in the chunk's record.  The
 * copy must be durable before a checkpoint names it (F83).  The old segment stays until that
 * checkpoint is durable (F81), so a crash in between finds the old place and the old bytes.
 *
 * If the chunk was deleted or moved while it was copied, the switch skips it and the copy is
 * garbage.
 *
 * Thread rule: the mover's mutex admits one copier at a time, and is held across I/O.  Call without
 * the store's lock.
 */
#ifndef VS_ENGINE_STORE_MOVER_H
#define VS_ENGINE_STORE_MOVER_H

#include "engine/store/store_int.h"

struct chunk_move {
	uint64_t index;
	uint32_t data_off;
	uint32_t len;              /* 0: the chunk stays where it is */
	struct log_place from, to; /* to.segment 0: it is evicted */
};

/* Moves out of one segment; 0 for chunks without a local copy. */
struct move_batch {
	uint64_t segment;
	struct chunk_move *chunks;
	uint32_t count, cap;
};

struct mover *mover_new(void);
void mover_free(struct mover *m);

/* Exclude other copiers. */
void mover_lock(struct store *s);
void mover_unlock(struct store *s);
/* The same, and keep checkpoints from freeing copies, which are not live before their switch. */
void mover_begin(struct store *s);
void mover_end(struct store *s);

/*
 * Add every chunk that was ever written to batch->segment, live or not.  The caller frees
 * batch->chunks, also after an error.  VS_ERR_NOMEM, and the errors of log_walk.
 */
enum vs_err VS_MUST_USE mover_list(struct store *s, struct move_batch *batch);
/* Add one chunk, which is at off of that segment.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE mover_add(struct move_batch *batch, uint64_t index, uint32_t data_off,
				  uint32_t off);
/* After mover_begin: copy verified data, and set m->to and m->len.  VS_ERR_NOSPC, _IO_*. */
enum vs_err VS_MUST_USE mover_copy(struct store *s, struct chunk_move *m,
				   const struct chunk_record *c, const uint8_t *buf);
/*
 * After VS_ERR_NOSPC from mover_copy: borrow the log's last spare to empty one segment.  mover_end
 * then writes the checkpoint that frees that segment, or else the spare.  VS_ERR_NOSPC on a member,
 * whose log may have counted on the spare.
 */
enum vs_err VS_MUST_USE mover_borrow(struct store *s);
/* Point the chunks' records at their new places.  The errors of paging_resolve. */
enum vs_err VS_MUST_USE mover_switch(struct store *s, const struct move_batch *batch);

#endif
