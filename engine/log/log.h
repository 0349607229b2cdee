/*
 * log: the one ordered log: write-ahead log, Raft log and value log in one,
 * in fixed-size segment files.
 *
 * What it is: the single owner of all segment files (F79).  It orders and
 * writes records, makes them durable with group commit, finds its end after a
 * crash, reads the data of records back, prepares, rolls, adopts and recycles
 * segments.
 *
 * What it is not: it does not know what a record's meta means, nor which data
 * is live; the store tells it (log_segment_live) and decides what to clean.
 *
 * Thread rule: thread-safe; a private mutex that is never held across I/O.
 * It starts no threads: work is done in the calling thread.
 *
 * Files (names are relative to the env): "log/" holds slot files "%08x".  A
 * slot keeps its name for ever; which segment it holds is said by its first
 * block, so that recycling needs no rename (F47).  Segment ids count up and are
 * never used twice (F50).  The bytes of headers and records: record.h.
 *
 * Writing: bytes are written in whole 4 KiB blocks (the tail padded with
 * zeros).  Once a sync began, the next record starts at a fresh block, so a
 * durable block is never rewritten.  A record says up to which place the log
 * was known durable when it was written.  The last record of a segment is a
 * ROLL that names the next segment, whose header is durable before the ROLL is
 * written (F52).
 *
 * Reading at start, and how a torn tail is told from damage: log_scan.h.
 * After log_open the caller writes a record that was never written before (a
 * NOOP of a new term, a HARD with a random number), so that stale records
 * behind the end can never continue the chain.
 *
 * Indexes count up by one, but for CUT records (groups only): the entries
 * behind its index are gone and their numbers are given out again.  Whoever
 * waits for an index is answered by records, not by numbers.
 *
 * A failed write or sync stops the log for good: every later call returns
 * VS_ERR_STOPPED (F54, F55).  Restart is the recovery.
 */
#ifndef VS_ENGINE_LOG_H
#define VS_ENGINE_LOG_H

#include "engine/base/bytes.h"
#include "engine/base/callback.h"
#include "engine/base/env.h"
#include "engine/log/log_types.h"

struct log_config {
	struct env *env;
	uint64_t cluster_id;
	uint32_t segment_bytes;
	uint32_t reserve_segments; /* spares kept for deletes and cleaning, >= 2 */
	uint32_t margin_bytes; /* kept for LOG_MAY_USE_MARGIN in the last segment before those */
	uint32_t segments_max; /* beyond it the disk counts as full; 0: no limit */
	uint32_t keep_free;    /* free segments kept for recycling; more are deleted */
	/*
	 * Of a member, whose peers have its entries.  A damaged record that can be identified is
	 * delivered as such.  At other damage the log ends, and the report says what is lost.
	 */
	bool lossy;
	/*
	 * With lossy: a read error is damage, and unreadable data is delivered.  A segment is read
	 * even if its file is too short, or only the checkpoint says what it holds.
	 */
	bool salvages;
};

struct log_record {
	uint8_t type;
	uint64_t term, index;
	struct bytes meta;
	uint32_t data_len;
	const uint8_t *table;  /* checksum_blocks(data_len) little-endian CRCs */
	struct log_place data; /* where the data stands */
	uint32_t record_off;   /* where the record starts */
	uint32_t crc;          /* chain value behind it */
	bool damaged; /* lossy: it was durable, but the meta and table of an entry must not be used
		       */
};

/* Called in log order for every record but ROLLs.  Pointers are valid during the call. */
typedef enum vs_err (*log_replay_fn)(void *arg, const struct log_record *rec);

/* What log_open found; filled as far as known on an error, too. */
struct log_report {
	uint64_t records, bytes_scanned;
	uint64_t last_index, last_term;
	bool torn_tail; /* the last write was dropped: nothing says that it was ever durable */
	uint64_t damaged_records; /* lossy: delivered as damaged */
	/*
	 * lossy: the entries that are missing (0: none), the last UINT64_MAX when it
	 * is not known; the highest term and the newest LOG_HARD seen behind them.
	 * They are seen again until the first record is written.
	 */
	uint64_t lost_from, lost_to, lost_term;
	uint8_t lost_hard[LOG_HARD_LEN];
	uint64_t damage_segment; /* VS_ERR_CORRUPT_*: the place */
	uint32_t damage_off;
	uint32_t damage_slot;
	char text[160];
};

struct log;

/*
 * Start an empty log in an empty "log" directory, the reserved spares prepared,
 * everything durable.  VS_ERR_EXIST (not empty: the remains of
 * a crashed attempt are the caller's to remove), _NOSPC, _IO_*, _NOMEM.
 */
enum vs_err VS_MUST_USE log_create(const struct log_config *config, struct log **out);

/* Let a new log without records go on behind entry index: the state came from elsewhere. */
void log_start_at(struct log *l, uint64_t index, uint64_t term);

/*
 * Open the log behind a checkpoint: known[0..count) are the segments the
 * checkpoint lists (sealed, adopted and the active one; each must exist,
 * VS_ERR_CORRUPT_SEGMENT), pos is where to read on: at the checkpoint, or
 * before it when entries below it are kept for others.  Segments newer than the
 * checkpoint are found by their headers; slots that hold neither are free.
 * A listed segment without live data may be missing: it was freed since.
 * Calls each for every record behind pos.  Writes nothing, syncs what it reads
 * (F66), needs no free disk space.  *out is set before the first call of each,
 * which may call log_segment_live and log_segment_get on it (and nothing
 * else); it is NULL again on an error.  VS_ERR_CORRUPT_LOG, _CORRUPT_SEGMENT,
 * _NEWER_FORMAT, _IO_*, _NOMEM.
 */
enum vs_err VS_MUST_USE log_open(const struct log_config *config, const struct log_position *pos,
				 const struct log_segment *known, uint32_t count,
				 log_replay_fn each, void *arg, struct log_report *report,
				 struct log **out);
void log_close(struct log *l); /* syncs nothing */

/* --- appending ------------------------------------------------------------ */

struct log_append {
	uint8_t type;
	uint64_t term;
	struct bytes meta;    /* copied */
	struct bytes data;    /* borrowed until log_write(index) returned */
	const uint8_t *table; /* CRCs of data's blocks (checksum_table); copied */
};

/* How much of a full disk a record may use. */
enum log_claim {
	LOG_MAY_USE_FREE,   /* neither the margin nor the reserve */
	LOG_MAY_USE_MARGIN, /* data that was accepted before the disk was full */
	LOG_MAY_BORROW,     /* one segment of the reserve, for data that frees as much */
	LOG_MAY_USE_RESERVE /* deletes, checkpoints, and what a group has ordered */
};

/*
 * Whether a record of these lengths can be ordered now without I/O.
 * VS_ERR_BUSY: a spare segment is needed or the queue is full: call
 * log_prepare, then ask again, after VS_ERR_NOSPC from it, too.  VS_ERR_NOSPC:
 * and there is no disk space for one within the claim (said once for each
 * log_prepare that failed, so that the next request tries again).  VS_ERR_TOOBIG:
 * never, a record fits a segment less 8 KiB.  VS_ERR_STOPPED.
 */
enum vs_err VS_MUST_USE log_room(struct log *l, size_t meta_len, size_t data_len,
				 enum log_claim claim);

/*
 * Order a record: gives it the next index and its place and queues it.  No
 * I/O.  log_room said yes and no other log_order came in between (the caller
 * orders under its own lock).  For a LOG_CUT *index is what it cuts to, and a
 * LOG_HARD gets the last one.  VS_ERR_STOPPED.
 */
enum vs_err VS_MUST_USE log_order(struct log *l, const struct log_append *a, uint64_t *index,
				  struct log_place *data);

/*
 * Return when every record up to index is written to the kernel (survives
 * kill -9).  The first caller writes for all who wait.  VS_ERR_STOPPED,
 * _IO_WRITE.
 */
enum vs_err VS_MUST_USE log_write(struct log *l, uint64_t index);

/*
 * Return when every record up to index is durable.  If no sync is under way
 * the caller syncs for all who wait, else it waits for its turn.
 */
enum vs_err VS_MUST_USE log_sync(struct log *l, uint64_t index);

/*
 * Call w->done once every record up to w->index is durable (or the log
 * stopped): at once if it is already, from this call if this thread does the
 * sync, or from the thread whose sync is under way.  When this thread syncs, it
 * goes on until nobody waits.  No lock of the log is held in done.
 */
void log_sync_async(struct log *l, struct sync_waiter *w);

uint64_t log_last_index(struct log *l);   /* ordered */
uint64_t log_synced_index(struct log *l); /* durable */

/*
 * The position behind the last ordered record, for a checkpoint taken at this
 * moment (the caller's ordering lock held).
 */
void log_position_now(struct log *l, struct log_position *out);

/* --- reading -------------------------------------------------------------- */

/*
 * Read len bytes of data at byte off behind place into buf; waits until the
 * record with this index is written (pass 0 when it is known to be).  The
 * caller verifies checksums.  VS_ERR_STALE: no such segment (any more): look
 * the place up again; VS_ERR_IO_READ, short reads included.
 */
enum vs_err VS_MUST_USE log_read(struct log *l, uint64_t index, struct log_place place,
				 uint32_t off, void *buf, uint32_t len);

/*
 * Write damaged bytes of a record again, the same ones that were there first, so
 * that a crash leaves nothing worse.  Durable on return.  VS_ERR_STALE, _IO_*.
 */
enum vs_err VS_MUST_USE log_rewrite(struct log *l, struct log_place place, const struct iovec *iov,
				    uint32_t count);

/*
 * Walk the records of one sealed, adopted or value segment in file order,
 * verifying headers, meta and tables (not data).  For the cleaner, scrub and
 * dump.  VS_ERR_CORRUPT_RECORD with *bad_off when the walk cannot go on before
 * the segment's known end; VS_ERR_STALE, VS_ERR_BUSY (the log's active one).
 */
enum vs_err VS_MUST_USE log_walk(struct log *l, uint64_t segment, log_replay_fn each, void *arg,
				 uint32_t *bad_off);
/* The same, and in the log's active segment as far as it is written. */
enum vs_err VS_MUST_USE log_walk_any(struct log *l, uint64_t id, log_replay_fn each, void *arg);

/* Drop a segment from the cache, and verify its header.  VS_ERR_STALE, _CORRUPT_SEGMENT, _IO_*. */
enum vs_err VS_MUST_USE log_reread(struct log *l, uint64_t segment);
/* As env_ops.is_shared, for that place.  Segment 0 is the oldest with live data. */
bool log_is_shared(struct log *l, struct log_place place);

/* --- segments ------------------------------------------------------------- */

/*
 * Write out the queue, then prepare spare segments up to the reserve plus one
 * (recycling free ones, else creating files).  New files are only allocated: filling one would
 * stall the syncs of the log.  Since a sync in never-written blocks costs nearly twice, the writer
 * puts zeros just ahead of small commits.  Segments that a fast stream of large records has
 * filled leave the page cache, except for the newest.  Blocking.  One caller
 * works, others wait for it.  VS_ERR_NOSPC, _IO_*.
 */
enum vs_err VS_MUST_USE log_prepare(struct log *l);
/*
 * Whether many records of so many bytes in all, none larger than half a segment,
 * can be ordered one after the other; prepares what it can, the reserve included.  The disk's
 * free space counts for segments that are not prepared yet.  VS_ERR_NOSPC, _STOPPED, _IO_*.
 */
enum vs_err VS_MUST_USE log_room_for(struct log *l, uint64_t bytes);
/* Whether they would leave the reserve alone. */
bool log_reserve_stays(struct log *l, uint64_t bytes);
/* Whether a spare is missing, so that log_prepare had better run before it is needed. */
bool log_wants_prepare(struct log *l);

/* A segment gained (+) or lost (-) bytes that somebody refers to; unknown ids are ignored. */
void log_segment_live(struct log *l, uint64_t segment, int64_t bytes, int32_t count);
/* Record in live_from and live_until that checkpoint gen uses the data that is live now. */
void log_mark_live(struct log *l, uint64_t gen);
/* Undo that for a segment whose data is available elsewhere.  False if it has live data. */
bool log_unmark_live(struct log *l, uint64_t segment);
/* Note that not all live data of a segment can be read, so that cleaning passes it over. */
void log_segment_spoilt(struct log *l, uint64_t segment);

/* Copy of the entry of segment id.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE log_segment_get(struct log *l, uint64_t id, struct log_segment *out);
/* Copies of all entries but free and spare ones, by id; returns the count (may exceed cap). */
uint32_t log_segments(struct log *l, struct log_segment *out, uint32_t cap);

/*
 * A checkpoint is durable behind which the log is read from segment `first` on:
 * sealed segments before it become adopted, full value segments too.  Those
 * without live data are the caller's to free.
 */
void log_adopt(struct log *l, uint64_t first);
/*
 * An adopted segment without live data, of which no durable checkpoint refers
 * to any data, becomes free once its last reader left; free ones beyond
 * keep_free are deleted.  VS_ERR_NOENT; VS_ERR_BUSY: not adopted, or live.
 */
enum vs_err VS_MUST_USE log_free(struct log *l, uint64_t id);

/* Delete the free segments kept for recycling.  Returns whether there were any. */
bool log_delete_free(struct log *l);
/* Create no segment that would leave less than this free on the disk. */
void log_keep_free(struct log *l, uint64_t bytes);

/* --- figures ---------------------------------------------------------------- */

void log_stats(struct log *l, struct log_stats *out);
/* The percentiles, which that leaves 0: they take a sort. */
void log_sync_times(struct log *l, struct log_stats *out);

#endif
