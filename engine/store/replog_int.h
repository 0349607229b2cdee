/*
 * replog_int: the state of the replicated log, private to these files:
 *
 *   state/replog_table.c    the table of entries; its part in checkpoints
 *   replog/replog.c         entries in and out, payloads
 *   replog/replog_apply.c   the state machine
 *   replog/replog_open.c    start, and back to a store of its own
 *
 * The table has a slot for each entry behind the base.  The writer fills slots
 * behind `last` and moves `last` when the entries are in the kernel, so that
 * whoever reads finds complete ones only.
 *
 * Lock order: the store's lock, then `mutex`, then the log's own.  None is held
 * across I/O.
 *
 * Hard state as it is stored (meta of a LOG_HARD; superblock), little-endian:
 *    0 u64 number, counting up with each record   8 u64 term
 *   16 u32 vote  20 u32 era  24 u64 damage_to  32 u64 damage_term
 *   40 u64 lost from  48 u64 lost to (not yet marked by the core)
 *   56 u64 random, so that no two records are the same
 */
#ifndef VS_ENGINE_REPLOG_INT_H
#define VS_ENGINE_REPLOG_INT_H

#include "engine/log/record.h"
#include "engine/store/replog.h"
#include "engine/store/store_int.h"

struct replog_state {
	uint64_t number;
	struct replog_hard hard;
	uint64_t lost_from, lost_to;
};

struct replog_slot {
	uint64_t segment, term;
	uint32_t off; /* of the record */
	uint32_t crc; /* chain value behind it */
	uint32_t data_len;
	uint32_t meta_len : 24;
	uint32_t type : 8;
};

_Static_assert(LOG_META_MAX < 1u << 24, "a length of meta fits its field");

struct replog {
	struct mutex mutex;
	struct replog_slot *slot GUARDED_BY(mutex); /* entry i at i & (cap - 1) */
	uint64_t cap GUARDED_BY(mutex);             /* a power of two */
	uint64_t last GUARDED_BY(mutex);            /* entries behind base, up to here */
	struct log_position base GUARDED_BY(mutex); /* behind entry base.index */
	uint64_t keep GUARDED_BY(mutex);
	uint64_t given_up GUARDED_BY(mutex); /* an applied entry that cannot be kept; or 0 */
	uint64_t mark_index GUARDED_BY(mutex), mark_hash GUARDED_BY(mutex);
	struct replog_state state GUARDED_BY(mutex);
	bool lossy, torn; /* fixed */
	uint64_t hole_from,
		hole_to; /* fixed: the first and last entry found damaged at start; or 0 */
	uint64_t hole_segment_from, hole_segment_to; /* fixed: their segments */
	/* of the thread that applies */
	uint8_t *head;
	uint32_t head_cap;
};

/* --- replog_table.c --- */

/* The slot of entry index; false when the log does not hold it. */
bool replog_find(struct replog *r, uint64_t index, struct replog_slot *out);
/* Term of entry index, base included. */
uint64_t replog_term(struct replog *r, uint64_t index);
/* The position behind entry index, base included. */
struct log_position replog_behind(const struct replog *r, uint64_t index) REQUIRES(r->mutex);
/* Room in the table for one entry behind `last`.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE replog_grow(struct replog *r, uint64_t last) REQUIRES(r->mutex);

void replog_state_encode(const struct replog_state *st, uint64_t nonce, uint8_t out[LOG_HARD_LEN]);
void replog_state_decode(const uint8_t in[LOG_HARD_LEN], struct replog_state *out);

/* --- replog.c --- */

/* Write st as a record of its own and make it the newest; queued, not written. */
enum vs_err VS_MUST_USE replog_put_state(struct store *s, const struct replog_state *st);
/* Where the membership stands in the state: u64 index of its entry, its encoding. */
void replog_members_key(struct key *k);

#endif
