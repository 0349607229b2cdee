/*
 * replog: the store as member of a group: its log is the Raft log.
 *
 * What it is: what a node needs of a store opened with store_config.member:
 * what is on disk at start, entries in and out, durability, and the state
 * machine step by step.
 *
 * What it is not: it decides nothing.  Order, terms, votes and what is
 * committed come from the consensus core; it calls no network.
 *
 * Differences to a store of its own: nothing is ordered here but by
 * replog_write; entries behind the checkpoint are read back at start but not
 * applied until replog_apply; checkpoints are taken at the applied index, and
 * entries below it stay readable as replog_keep says.
 *
 * Thread rule: one thread writes (replog_room, replog_write, replog_sync), one
 * applies (replog_apply); they may differ.  Everything else from any thread.
 *
 * Payload: an entry's bytes as they travel, little-endian:
 *    0 u32 meta_len   4 u32 data_len   8 u32 CRC32C of meta
 *   12 u32 0 for a LOG_TXN, else the type
 *   16 meta | table (a CRC32C for each 4 KiB of data) | data
 *
 * Hard state: each write of it is a LOG_HARD record, and each checkpoint holds
 * the newest; the one with the highest number counts (F01, F02, F11).
 *
 * Damage: a damaged entry whose header can be read stays in the log, with those after it, until
 * it is repaired in place.  At other damage below what was durable the log ends;
 * replog_boot says which entries may have been there.  That is durable before
 * anything is written over them, and it is said at each start until the first
 * replog_write with a hard state, which has the core's mark (F59, F65).
 */
#ifndef VS_ENGINE_REPLOG_H
#define VS_ENGINE_REPLOG_H

#include "engine/store/store.h"

#define REPLOG_MEMBERS_MAX 2048u /* bytes of an encoded membership */
#define REPLOG_HEADER 16u        /* bytes of a payload before its meta */

struct replog_hard {
	uint64_t term;
	uint32_t vote, era;
	uint64_t damage_to, damage_term;
};

/* What the core needs at start. */
struct replog_boot {
	struct replog_hard hard;
	uint64_t applied_index, applied_term; /* of the state in the tree */
	uint64_t base_index, base_term;       /* entries start behind it; base <= applied */
	uint64_t last_index, last_term;
	uint64_t damage_from,
		damage_to; /* around the damaged or lost ones; 0: none; to UINT64_MAX: unknown */
	bool torn;         /* the last write was dropped: unfinished, or damaged since */
	uint64_t config_index; /* the entry that set members, 0: none yet */
	uint32_t members_len;
	uint8_t members[REPLOG_MEMBERS_MAX]; /* encoded, as of applied */
};
/* VS_ERR_CORRUPT_VALUE, _CORRUPT_PAGE, _IO_READ. */
enum vs_err VS_MUST_USE replog_boot(struct store *s, struct replog_boot *out);

/* --- entries out ------------------------------------------------------------ */

struct replog_entry {
	uint64_t index, term;
	uint8_t type; /* LOG_NOOP, LOG_TXN, LOG_CHECKPOINT, LOG_CONFIG */
	struct bytes meta, data;
	const uint8_t *table; /* a CRC32C for each 4 KiB of data, little-endian */
};

/* Any pointer may be NULL.  VS_ERR_NOENT: the log does not hold it (any more). */
enum vs_err VS_MUST_USE replog_info(struct store *s, uint64_t index, uint64_t *term, uint8_t *type,
				    uint32_t *payload_len);

uint32_t replog_payload_len(uint32_t meta_len, uint32_t data_len);

/*
 * Read the payload of an entry, verified.  VS_ERR_NOENT; _RANGE: it has *len
 * bytes, more than cap; _CORRUPT_RECORD: the entry is damaged; _IO_READ.
 */
enum vs_err VS_MUST_USE replog_read(struct store *s, uint64_t index, void *buf, uint32_t cap,
				    uint32_t *len);

/*
 * Take a payload apart and verify all of it; *out points into it.  type is that
 * of the entry; for a LOG_TXN the payload may say that it is another one.
 * Hostile input is fine: VS_ERR_BAD_FRAME.
 */
enum vs_err VS_MUST_USE replog_decode(struct bytes payload, uint8_t type, uint64_t index,
				      uint64_t term, struct replog_entry *out);

/* --- entries in ------------------------------------------------------------- */

/* One piece of the core's stream of writes, in this order. */
struct replog_write {
	bool hard_set;
	struct replog_hard hard;
	uint64_t truncate_from; /* 0: none; above the applied index */
	const struct replog_entry *entries;
	uint32_t count;
	/* Damaged entries that came again from a peer, to be written where they are. */
	const struct replog_entry *repair;
	uint32_t repair_count;
};

/*
 * Hand everything to the kernel; the entries' bytes are borrowed for the call
 * and not verified.  After an error the store has stopped.  VS_ERR_STOPPED,
 * _IO_WRITE, _NOSPC (replog_room was not asked), _NOMEM; _CORRUPT_RECORD: what is
 * to be repaired is not the entry that was there, or has no header left; the
 * next start ends the log before it.
 */
enum vs_err VS_MUST_USE replog_write(struct store *s, const struct replog_write *w);

/*
 * Repair an entry in place, durably, from any thread: one wrong byte in its header, and its body
 * unless e is NULL.  If the header is beyond that, e makes an applied entry leave the log, with all
 * before it.  VS_ERR_CORRUPT_RECORD: it stays damaged, or e is another entry; _IO_*.
 */
enum vs_err VS_MUST_USE replog_repair(struct store *s, uint64_t index,
				      const struct replog_entry *e);

/*
 * Read the payload of an entry without verifying it, for replog_merge on any member.  Its header
 * and the blocks that cannot be read are zeros.  VS_ERR_NOENT, also if len is not its length.
 */
enum vs_err VS_MUST_USE replog_read_unverified(struct store *s, uint64_t index, uint8_t *buf,
					       uint32_t len);

/*
 * replog_repair from count unverified payloads, each len bytes, which follow one another.  The
 * first is overwritten.  Only what matches the checksums of this store's own record is written.
 * VS_ERR_CORRUPT_RECORD: they do not add up to the entry; _NOENT; _IO_*.
 */
enum vs_err VS_MUST_USE replog_merge(struct store *s, uint64_t index, uint8_t *copies,
				     uint32_t count, uint32_t len);

/* Return when all of replog_write so far is durable.  VS_ERR_STOPPED, _IO_SYNC. */
enum vs_err VS_MUST_USE replog_sync(struct store *s);

/*
 * Make sure that so many entries with so many payload bytes in all can be
 * written next.  Cleans and prepares segments, may block.  If that is not enough, they take the
 * reserve; without use_reserve, not while replog_keep holds back garbage.  VS_ERR_NOSPC, _STOPPED,
 * _NOMEM.
 */
enum vs_err VS_MUST_USE replog_room(struct store *s, uint64_t bytes, uint32_t entries,
				    bool use_reserve);

/* --- the state machine ------------------------------------------------------- */

struct replog_outcome {
	/*
	 * VS_OK; _COND; _STALE: a later one of the same session was applied before;
	 * _TOOBIG, _CORRUPT_VALUE: nothing that can be applied.  Nothing happened
	 * then, on any replica.  _DIVERGED: see replog_mark.
	 */
	enum vs_err err;
	uint32_t failed_item;       /* _COND */
	uint64_t index;             /* of the entry that did it: a repeated one has its first's */
	uint64_t session, sequence; /* of a transaction, or 0 */
};

/* Called once the entry is applied; happened: it changed the state. */
typedef void (*replog_seen_fn)(void *arg, const struct log_record *rec, bool happened);

/*
 * Apply entry index, the one behind the applied one: committed, and written:
 * the replog_write that brought it has returned, and so has any that truncated
 * before it.  VS_ERR_NOSPC: no room in the tree, even after a checkpoint: try
 * again when there is; VS_ERR_NOENT: not written; others stop the replica.
 */
enum vs_err VS_MUST_USE replog_apply(struct store *s, uint64_t index, replog_seen_fn seen,
				     void *arg, struct replog_outcome *out);

/*
 * State hashes.  A LOG_CHECKPOINT entry marks its index on every replica, and
 * its meta has the hash that the leader had at the mark before: a replica with
 * another one has diverged (F75) and must not serve.  replog_mark writes the
 * meta for the next mark and returns its length (REPLOG_MARK_LEN).
 */
#define REPLOG_MARK_LEN 16u
uint32_t replog_mark(struct store *s, uint8_t meta[REPLOG_MARK_LEN]);

/* --- the log's beginning -------------------------------------------------------- */

/* Call fn, unless it is NULL, when a checkpoint has chosen its index but not taken effect. */
typedef void (*store_checkpoint_fn)(void *arg);
void store_observe_checkpoints(struct store *s, store_checkpoint_fn fn, void *arg);

/* Peers need the entries above index: checkpoints keep them.  Default: none are kept. */
void replog_keep(struct store *s, uint64_t index);
/* Entries start behind it now. */
uint64_t replog_base(struct store *s);

/* Whether entries of so many bytes fit now, without cleaning or the reserve. */
bool replog_has_room(struct store *s, uint64_t bytes);
/* Whether a disk that copies on write has too little space for any entry. */
bool replog_is_exhausted(struct store *s);
/* Whether some I/O of the store waits for space, a descriptor or memory.  Takes no lock. */
bool replog_is_waiting(struct store *s);
/*
 * The error to report for err.  A thread may meet the stopped store before the one that stopped it
 * reports, so VS_ERR_STOPPED becomes that device error or shortage.  Takes no lock.
 */
enum vs_err replog_stop_cause(struct store *s, enum vs_err err);

#endif
