/*
 * store_int: what the files of the store share.  Private to engine/store*.c.
 *
 * Locks, in order: `copy_mutex` (one copier of chunks at a time), `ckpt` (a flag: one
 * checkpoint at a time), `lock` (tree, counters, pins), then the log's own mutex.
 * The last two are not held across I/O.
 */
#ifndef VS_ENGINE_STORE_INT_H
#define VS_ENGINE_STORE_INT_H

#include "engine/base/tally.h"
#include "engine/base/thread.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/store_tier.h"
#include "engine/store/superblock.h"

#include <stdatomic.h>

/* Value of a 'C' key: u64 segment, u32 offset, u32 0 (local to the replica),
 * then u32 length, u32 references, one CRC32C for each block of 4096. */
#define CHUNK_LOCAL 16u
#define CHUNK_FIXED 24u
#define CHUNK_VALUE_MAX (CHUNK_FIXED + 4u * ((4u << 20) / CHECKSUM_BLOCK))

_Static_assert(CHUNK_VALUE_MAX <= TREE_VALUE_MAX, "the largest chunk's record fits a page");

struct chunk_record {
	struct log_place place;
	uint32_t len, refs;
	const uint8_t *table;
};

/* What the last completed checkpoint stands for. */
struct store_state {
	uint64_t index, term;
	struct superblock_counters counters;
};

/* What apply needs to know about named snapshots (snapshot_save.c). */
struct store_snapshots {
	bool loaded; /* head is the value of the 'T' key */
	struct snapshot_record head;
	bool planned; /* some item of the evaluated transaction has an action */
	uint8_t plan[TXN_ITEMS_MAX];
};

/* The checkpoint generations whose data is pinned. */
struct store_pins {
	uint64_t gen[TREE_PINS];
	uint32_t count;
};

struct store_reclaim {
	uint64_t cleanable_bytes;   /* whole segments that cleaning can free */
	uint64_t tail_bytes;        /* ends of full segments, which the next record did not fit */
	uint64_t pinned_bytes;      /* garbage in segments that a pin holds */
	uint64_t epoch, expires_ns; /* while these figures may be reused */
};

struct store {
	struct keyspace keyspace;
	struct env *env;
	struct env_file *super;
	uint64_t cluster_id;
	uint32_t chunk_bytes, segment_bytes, segments_max, tree_pages_max;
	uint64_t cache_bytes, started_ns, made_ns;
	bool read_only;
	_Atomic enum vs_err stopped;

	struct rwlock lock;
	struct tree *tree; /* the pointer is fixed after open; what it holds is under lock */
	struct log *log;
	struct superblock_counters counters GUARDED_BY(lock);
	uint64_t applied GUARDED_BY(lock);
	uint64_t term;                           /* fixed after open */
	uint64_t since_records GUARDED_BY(lock); /* since the last checkpoint: */
	uint64_t since_meta GUARDED_BY(lock);
	uint64_t since_bytes GUARDED_BY(lock);
	uint64_t freed_bytes GUARDED_BY(lock); /* ever, of chunks and deleted records */
	struct store_pins pins GUARDED_BY(lock);
	struct store_reclaim reclaim GUARDED_BY(lock);
	struct store_snapshots snapshots GUARDED_BY(lock);
	_Atomic uint64_t full_at_pages;    /* tree size + 1 when the group became full; or 0 */
	_Atomic uint64_t snapshot_ids_end; /* of the newest named snapshot; 0: none */
	struct store_state done GUARDED_BY(lock);
	bool building; /* store_build.c: the log has no records yet */

	struct replog *replog; /* of a member of a group, else NULL; fixed after open */
	store_order_fn order;  /* who orders for a member; fixed before the first proposal */
	void *order_arg;
	store_collect_fn collect; /* or NULL */
	_Atomic bool follows;     /* somebody else collects garbage */
	store_fetch_fn fetch;     /* where other copies of damaged chunks are; or NULL */
	void *fetch_arg;
	const struct store_tier_ops *tier; /* or NULL */
	void *tier_arg;
	_Atomic uint64_t keep_free;             /* see store_keep_rebuild_space */
	uint64_t absent_bytes GUARDED_BY(lock); /* of chunks without a place; valid with a tier */

	struct mutex copy_mutex;
	uint64_t shrink_failed_pages GUARDED_BY(copy_mutex); /* a length that did not shrink */
	/* Value segments from this id on may have copies that no place names yet; 0: none. */
	uint64_t copying GUARDED_BY(lock);

	struct mutex ckpt_mutex;
	struct cond ckpt_cond;
	bool ckpt_busy GUARDED_BY(ckpt_mutex);
	uint64_t ckpt_done GUARDED_BY(ckpt_mutex); /* how many finished */
	struct superblock super_now;        /* last durable one; owner of the ckpt flag only */
	struct segtable_blocks segtable[2]; /* likewise */
	_Atomic uint64_t ckpt_index, ckpt_generation, ckpt_ns, ckpt_at_ns;
	_Atomic uint64_t releases;     /* how often a pin or the kept log let go of something */
	_Atomic uint64_t relief_freed; /* freed_bytes + releases at the last vain relief, + 1 */

	struct mutex id_mutex;
	uint64_t id_next GUARDED_BY(id_mutex), id_end GUARDED_BY(id_mutex);

	struct mutex scrub_mutex;
	struct store_scrub_result scrub GUARDED_BY(scrub_mutex);
	struct superblock_cursor scrub_cursor GUARDED_BY(scrub_mutex);
	struct chunk_id damaged[STORE_DAMAGED_MAX] GUARDED_BY(scrub_mutex);
	uint32_t damaged_count GUARDED_BY(scrub_mutex);
	_Atomic uint64_t corrupt_chunks, mended_chunks, corrupt_pages;
};

struct store_pin {
	struct tree_pin *pin;
	struct store_state state;
	bool data;                       /* it holds segments as well as pages */
	struct snapshot_record snapshot; /* id not 0: a view (snapshot_view_open) */
};

/* --- store.c --- */

/* Record that the device failed; returns err. */
enum vs_err store_stop(struct store *s, enum vs_err err);
/*
 * Stop if err says that the device failed; returns err.  A failed read does
 * not: nothing that was acknowledged depends on it.
 */
enum vs_err store_judge(struct store *s, enum vs_err err);
/* Bring a missing page into the cache; no lock held. */
enum vs_err VS_MUST_USE store_fault(struct store *s, struct tree_ref miss);
/*
 * After an answer of VS_ERR_MISS, _BUSY or _NOSPC from tree or log under the
 * lock, and the lock released: do what helps.  VS_OK: try again.
 */
enum vs_err VS_MUST_USE store_help(struct store *s, enum vs_err why, struct tree_ref miss,
				   bool *relieved);
/* Order a record, from the reserve if need be.  The caller is the only one who orders. */
enum vs_err VS_MUST_USE store_order(struct store *s, const struct log_append *a, uint64_t *index,
				    struct log_place *place);
/* The log finds no room: free segments.  VS_ERR_NOSPC when nothing helps. */
enum vs_err VS_MUST_USE store_relieve(struct store *s);
/* As store_pin with a fresh checkpoint, but only for its keys: chunks may be freed or moved. */
enum vs_err VS_MUST_USE store_pin_keys(struct store *s, struct store_pin **out);
/* Add a chunk to store_damaged_chunks, or take it off. */
void store_set_damaged(struct store *s, struct chunk_id id, bool damaged);
struct store_pins store_pins_now(struct store *s);
bool store_pins_hold(const struct store_pins *pins, const struct log_segment *g);
/* As store_ids_end, and make t fail if more ids are allocated before it is applied. */
enum vs_err VS_MUST_USE store_txn_ids_end(struct store *s, struct txn *t, uint64_t *end);
void store_ids_key(struct key *k);

/* --- store_apply.c --- */

enum vs_err VS_MUST_USE chunk_decode(struct bytes v, struct chunk_record *out);
/* What a pair adds to the state hash. */
uint64_t store_pair_hash(struct bytes key, struct bytes value);

/*
 * Conditions and feasibility of a transaction that would become entry index;
 * makes all its keys resident.  VS_OK, _COND (*failed), _MISS (*miss), _BUSY,
 * _NOSPC, _CORRUPT_VALUE; VS_ERR_EXIST: (session, sequence) was applied as
 * *first_index, *failed is STORE_DONE or the item that failed then;
 * VS_ERR_STALE: a later one was.
 */
#define STORE_DONE UINT32_MAX
enum vs_err VS_MUST_USE store_evaluate(struct store *s, struct bytes meta, uint64_t index,
				       uint32_t data_len, bool use_reserve, uint32_t *failed,
				       struct tree_ref *miss, uint64_t *first_index)
	REQUIRES(s->lock);
/* Carry it out; store_evaluate said yes under this lock hold. */
void store_apply(struct store *s, const struct log_record *rec) REQUIRES(s->lock);
/*
 * The entry's conditions do not hold, which is remembered for its session;
 * store_evaluate said so and there is room for a change, under this lock hold.
 */
void store_apply_refused(struct store *s, const struct log_record *rec, uint32_t failed)
	REQUIRES(s->lock);

/*
 * Put a pair that no transaction brought, chunk
 * records with their place included; room was made sure of under this hold.
 */
void store_load(struct store *s, struct bytes key, struct bytes value) REQUIRES(s->lock);
/* The reverse, if the key is there. */
void store_unload(struct store *s, struct bytes key) REQUIRES(s->lock);

/* Look up, and change the reference count of, a key that was touched under this lock hold. */
bool store_resident(struct store *s, struct bytes key, struct bytes *v);
void store_apply_ref(struct store *s, struct bytes chunk, uint32_t delta) REQUIRES(s->lock);

/* --- store_keyspace.c --- */

extern const struct keyspace_ops store_keyspace_ops;

/* --- store_tier.c --- */

/* Count one chunk into a segment, or out of it if bytes is negative. */
void store_count_place(struct store *s, uint64_t segment, int64_t bytes) REQUIRES(s->lock);
uint64_t store_local_bytes(struct store *s) REQUIRES_RD(s->lock);

/* --- store_open.c --- */

/*
 * The files of a new, empty store, marked as unfinished: store_open refuses it
 * until store_build_end.  The remains of an unfinished one are replaced.
 * VS_ERR_EXIST: there is a store; _NOT_STORE, _LOCKED, _CONFIG, _NOSPC, _IO_*.
 */
enum vs_err VS_MUST_USE store_build_begin(const struct store_config *config, uint64_t cluster_id,
					  struct store **out);
/* An unfinished store as of its last checkpoint.  VS_ERR_NOENT, and the errors of store_open. */
enum vs_err VS_MUST_USE store_build_again(const struct store_config *config, struct store **out);
/* Make everything durable and take the mark off. */
enum vs_err VS_MUST_USE store_build_end(struct store *s);
/* Drop the object without a last checkpoint. */
void store_free(struct store *s);

/* --- store_ckpt.c --- */

void store_ckpt_acquire(struct store *s);
void store_ckpt_release(struct store *s);
/* With the ckpt flag held. */
enum vs_err VS_MUST_USE store_ckpt_locked(struct store *s, bool clean,
					  struct store_checkpoint_result *out);
bool store_ckpt_due(struct store *s);
/*
 * Make frames of the tree writable again: wait for the checkpoint under way,
 * or take one.
 */
enum vs_err VS_MUST_USE store_ckpt_relieve(struct store *s);

/* --- store_gc.c --- */

/* One bounded step of garbage collection; see store_collect_fn. */
enum vs_err VS_MUST_USE store_collect_step(struct store *s, bool *more, uint64_t *contents,
					   uint64_t *bytes);

/* Call each for the chunks whose count is wrong: sum->count = references found - recorded. */
enum vs_err VS_MUST_USE
store_check_refs(struct store *s, const struct store_pin *pin, const struct vs_progress *p,
		 enum vs_err (*each)(void *arg, const struct tally_item *sum), void *arg);

/* --- store_clean.c --- */

/* The segments in use; the caller frees them.  No memory: NULL, and none. */
struct log_segment *store_segments(struct store *s, uint32_t *count);

/* With many segments the result may be slightly out of date. */
struct store_reclaim store_reclaimable(struct store *s);
/* Clean every segment that is worth it, adding to *out.  VS_ERR_NOSPC: take a checkpoint. */
enum vs_err VS_MUST_USE store_clean_all(struct store *s, const struct vs_progress *p,
					struct store_gc_result *out);

/*
 * Clean one segment when it is worth it (or for space's sake when force is
 * set).  *cleaned = segments emptied, *moved = bytes copied.
 */
enum vs_err VS_MUST_USE store_clean_step(struct store *s, bool force, uint64_t *cleaned,
					 uint64_t *moved);
/*
 * The chunk cannot be read at its place `bad`: get it from elsewhere and put it
 * to a new one.  VS_OK: look its place up again.  VS_ERR_NOENT: nobody has it;
 * errors of the fetch, _CORRUPT_CHUNK, _NOSPC, _IO_*.
 */
enum vs_err VS_MUST_USE store_chunk_mend(struct store *s, uint64_t index, uint32_t data_off,
					 struct log_place bad);
/* A chunk's record; its table points into value.  VS_ERR_NOENT, _CORRUPT_*, _IO_READ. */
enum vs_err VS_MUST_USE store_chunk_get(struct store *s, uint64_t index, uint32_t data_off,
					uint8_t value[CHUNK_VALUE_MAX], struct chunk_record *out);
/* Read and verify a whole chunk by its record's place; buf has room for len. */
enum vs_err VS_MUST_USE store_chunk_verify(struct store *s, uint64_t index,
					   const struct chunk_record *c, uint8_t *buf);

#endif
