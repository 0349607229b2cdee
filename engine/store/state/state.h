/*
 * state: the pairs in the working tree, and the counters that describe them (E5).
 *
 * Every change of a replicated pair goes through this part.  It does no I/O and cannot fail: under
 * the same hold of the lock, the caller has touched the key and reserved pages for it (E16).
 *
 * Thread rule: the store's lock, as annotated.
 */
#ifndef VS_ENGINE_STORE_STATE_H
#define VS_ENGINE_STORE_STATE_H

#include "engine/store/store_int.h"
#include "engine/store/superblock.h"

/* What was applied since the last checkpoint, and would be replayed after a crash. */
struct backlog {
	uint64_t records, meta_bytes, bytes;
};

struct state *state_new(void);
/* The tree now holds the state as of entry `applied`, with no backlog. */
void state_restore(struct store *s, uint64_t applied, struct superblock_counters counters)
	REQUIRES(s->lock);

/* --- progress --- */

uint64_t state_applied(struct store *s) REQUIRES_RD(s->lock);
/* Entry index, which follows the applied one, is applied. */
void state_advance(struct store *s, uint64_t index) REQUIRES(s->lock);
struct backlog state_backlog(struct store *s) REQUIRES_RD(s->lock);
void state_backlog_add(struct store *s, struct backlog more) REQUIRES(s->lock);
void state_backlog_remove(struct store *s, struct backlog saved) REQUIRES(s->lock);

static inline struct backlog backlog_of(const struct log_record *rec)
{
	return (struct backlog){1, rec->meta.len,
				LOG_RECORD_HEADER + rec->meta.len + rec->data_len};
}

/* --- counters --- */

struct superblock_counters state_counters(struct store *s) REQUIRES_RD(s->lock);
/* The superblock's feature bits that pairs have called for since the store was opened. */
uint32_t state_new_features(struct store *s) REQUIRES_RD(s->lock);
/* The bytes of chunks and records that were deleted since the store was opened. */
uint64_t state_freed_bytes(struct store *s) REQUIRES_RD(s->lock);
/* See store_churn. */
uint64_t state_dead_counter(struct store *s) REQUIRES_RD(s->lock);
/* The bytes of live chunks without a local copy; unknown until state_set_local_bytes. */
uint64_t state_absent_bytes(struct store *s) REQUIRES_RD(s->lock);
void state_set_local_bytes(struct store *s, uint64_t bytes) REQUIRES(s->lock);
/* Count one chunk into a segment (0: none), or out of it if bytes is negative. */
void state_count_place(struct store *s, uint64_t segment, int64_t bytes) REQUIRES(s->lock);

/* The part of a value that all replicas share.  Pure. */
struct bytes state_replicated_part(struct bytes key, struct bytes v);
/* What a pair adds to the state hash.  Pure. */
uint64_t state_pair_hash(struct bytes key, struct bytes value);

/* --- pairs --- */

/* Whether key exists; *v points into the tree until the next change. */
bool state_get(struct store *s, struct bytes key, struct bytes *v) REQUIRES_RD(s->lock);
/* These two do not count chunks. */
void state_put(struct store *s, struct bytes key, struct bytes value) REQUIRES(s->lock);
void state_del(struct store *s, struct bytes key) REQUIRES(s->lock);
/* The same for any pair, including a chunk record with its place. */
void state_load(struct store *s, struct bytes key, struct bytes value) REQUIRES(s->lock);
void state_unload(struct store *s, struct bytes key) REQUIRES(s->lock);
/* Add a chunk that a log entry brought. */
void state_add_chunk(struct store *s, struct chunk_id id, const struct chunk_record *c)
	REQUIRES(s->lock);
/* Add delta to the references of a chunk, and delete it when none is left (E2). */
void state_ref(struct store *s, struct bytes chunk, uint32_t delta) REQUIRES(s->lock);

/* A value that is being changed in place.  Until state_edit_end the state hash leaves it out. */
struct state_edit {
	struct bytes key;
	uint8_t *value; /* NULL: no edit is open */
	size_t len;
};

/* e->value is NULL if key does not exist.  Nothing else may change before the edit ends. */
void state_edit_begin(struct store *s, struct bytes key, struct state_edit *e) REQUIRES(s->lock);
void state_edit_end(struct store *s, struct state_edit *e) REQUIRES(s->lock);

#endif
