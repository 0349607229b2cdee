/*
 * store: one replica's state: log + tree, transactions in, values out.
 *
 * What it is: the facade of the engine.  It evaluates and applies transactions
 * in log order, keeps large values in the log and everything else in the
 * tree, takes checkpoints, recovers, cleans segments and accounts for space.
 *
 * What it is not: it does not know files (object.h does) and starts no
 * threads: store_maintain does background work in the calling thread.
 *
 * Thread rule: thread-safe unless said otherwise.
 *
 * On a group of one a transaction is evaluated, ordered and applied in the
 * proposing thread; it is then visible and, when store_propose returned, in
 * the kernel (survives kill -9).  Durable is what store_sync waits for.
 *
 * Files of a store (names in the env): "lock", "super" (superblock.h), "tree"
 * (tree.h), "log/" (log.h).  Socket and log files of the daemon lie beside.
 */
#ifndef VS_ENGINE_STORE_H
#define VS_ENGINE_STORE_H

#include "engine/base/env.h"
#include "engine/log/log.h"
#include "engine/store/chunk_status.h"
#include "engine/store/keyspace.h"
#include "engine/tree/tree.h"

struct store;
struct store_pin;

struct store_config {
	struct env *env;        /* outlives the store */
	uint64_t cache_bytes;   /* tree cache */
	uint32_t chunk_bytes;   /* new stores only: 64 KiB..4 MiB, power of two; 0 = 1 MiB */
	uint32_t segment_bytes; /* new stores only: at least 4 chunks; 0 = 64 MiB or less */
	/* Limits below those of the format, for tests of the behaviour there; 0: none. */
	uint32_t segments_max, tree_pages_max;
	bool create;     /* make a new store when the directory holds none */
	bool read_only;  /* reserved for offline tools: nothing is written */
	bool member;     /* of a group: nothing is ordered here, see replog.h */
	bool unfinished; /* accept one that awaits store_build_release */
};

#define STORE_CACHE_DEFAULT (128u << 20)
#define STORE_CHUNK_DEFAULT (1u << 20)
#define STORE_SEGMENT_DEFAULT (64u << 20)

/* What opening found, for the log line. */
struct store_report {
	bool created;
	bool clean;        /* the last run ended in order */
	uint64_t replayed; /* records behind the checkpoint */
	struct log_report log;
	char text[256]; /* one sentence when opening failed */
};

/*
 * Open (and recover) or create the store.  VS_ERR_LOCKED, _NOT_STORE,
 * _NEWER_FORMAT, _CONFIG, _CORRUPT_*, _NOSPC, _IO_*, _NOMEM; report->text
 * says what, where and what to do.
 */
enum vs_err VS_MUST_USE store_open(const struct store_config *config, struct store_report *report,
				   struct store **out);
/*
 * Sync, take a last checkpoint, close.  Errors are reported, the memory is
 * freed anyway.
 */
enum vs_err store_close(struct store *s);

/* The working state as a keyspace, which is valid as long as the store. */
struct keyspace *store_keyspace(struct store *s);

/* A read-only keyspace of what store_scan reads with a pin, which may be NULL. */
struct store_view {
	struct keyspace keyspace;
	struct store *store;
	const struct store_pin *pin;
};
/* Set up *view, which needs no cleanup, and return its keyspace. */
struct keyspace *store_view(struct store_view *view, struct store *s, const struct store_pin *pin);

/* --- transactions ---------------------------------------------------------- */

/*
 * Evaluate and, when the conditions hold, order, apply and write the
 * transaction.  The state changed when and only when VS_OK is returned, except
 * that after VS_ERR_STOPPED and _IO_WRITE the process must end (restart tells).
 * VS_ERR_COND, _NOSPC, _TOOBIG, _NOMEM, _STOPPED.
 *
 * A lazy transaction (t->lazy, without data) is visible but only queued: it is
 * written with the next one that is not, or with the next sync.
 */
enum vs_err VS_MUST_USE store_propose(struct store *s, const struct txn *t, struct txn_result *out);

/*
 * The store is a member of a group: have fn order t, apply it and answer as
 * store_propose does.  table: the checksums of t->data's blocks.  Set before the
 * first proposal.
 */
typedef enum vs_err (*store_order_fn)(void *arg, const struct txn *t, const uint8_t *table,
				      struct txn_result *out);
void store_set_order(struct store *s, store_order_fn fn, void *arg);

/*
 * The most changes (t->changes) one transaction may have: they must fit the
 * tree cache together.  2730 with the default cache, 21 with the smallest; in a
 * group at most 682, which fit the caches of all nodes from 32 MiB on.  While there
 * are named snapshots, the share of the cache is halved.
 */
uint32_t store_changes_max(struct store *s);
uint32_t store_chunk_bytes(const struct store *s);

/*
 * Durability; see log_sync and log_sync_async.  In a group what is applied is
 * durable on a majority, so these return at once, and the indexes are the
 * applied one.
 */
enum vs_err VS_MUST_USE store_sync(struct store *s, uint64_t index);
void store_sync_async(struct store *s, struct sync_waiter *w);
uint64_t store_last_index(struct store *s);

/* The ids that volume 0 takes at a time.  store_volume.h gives them out. */
#define STORE_ID_BLOCK 65536u
/* Above every id given out so far, by any node whose changes are seen here. */
enum vs_err VS_MUST_USE store_ids_end(struct store *s, uint64_t *end);

/* --- reading --------------------------------------------------------------- */

/*
 * Copy the value of key to buf (at most cap bytes; *len is its whole length).
 * VS_ERR_NOENT, _CORRUPT_PAGE, _IO_READ.
 */
enum vs_err VS_MUST_USE store_get(struct store *s, const struct key *k, void *buf, size_t cap,
				  size_t *len);

/*
 * Call each(arg, key, value) for the entries with first <= key and prefix
 * `prefix` in key order until it returns false.  In the working state
 * (pin NULL) entries changed meanwhile may or may not show their change; each
 * must be quick, must not call the store, and its pointers die when it
 * returns.  The store lock is shared meanwhile.  VS_ERR_CORRUPT_PAGE, _IO_READ.
 */
enum vs_err VS_MUST_USE store_scan(struct store *s, const struct store_pin *pin,
				   const struct key *prefix, const struct key *first,
				   keyspace_scan_fn each, void *arg);

/*
 * Read len bytes at byte off of chunk (index, data_off) into buf, verified
 * against the checksums in the tree.  off is a multiple of 4096; so is len
 * unless it ends at the chunk's end.  VS_ERR_NOENT, VS_ERR_CORRUPT_CHUNK (also
 * counted for status), VS_ERR_IO_READ; none of these when another replica helps
 * out.
 */
enum vs_err VS_MUST_USE store_chunk_read(struct store *s, uint64_t index, uint32_t data_off,
					 uint32_t off, void *buf, uint32_t len);

/* The same without help: for another replica that asks for it. */
enum vs_err VS_MUST_USE store_chunk_read_own(struct store *s, uint64_t index, uint32_t data_off,
					     uint32_t off, void *buf, uint32_t len);

/*
 * Get the data of chunk (index, data_off), len bytes, from another replica.  The
 * store verifies it and keeps it in place of its own damaged copy; the read goes
 * on.  Called from reads and the scrub, without a lock; may block.
 */
typedef enum vs_err (*store_fetch_fn)(void *arg, uint64_t index, uint32_t data_off, void *buf,
				      uint32_t len);
void store_set_fetch(struct store *s, store_fetch_fn fn, void *arg);

/* *len = the length of a chunk: what it takes as long as anything refers to it.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE store_chunk_len(struct store *s, uint64_t index, uint32_t data_off,
					uint32_t *len);

/* Fill in chunks[0..count), whose ids are set.  It knows nothing of damage in the bucket. */
enum vs_err VS_MUST_USE store_describe_chunks(struct store *s, struct chunk_status *chunks,
					      uint32_t count);

/*
 * Pin all state as of the last checkpoint (taken now when fresh is set).  The pin holds that
 * checkpoint's pages and the segments with its data, and nothing written later.
 */
enum vs_err VS_MUST_USE store_pin(struct store *s, bool fresh, struct store_pin **out);
void store_unpin(struct store *s, struct store_pin *pin);
uint64_t store_pin_index(const struct store_pin *pin);

/* --- background ------------------------------------------------------------- */

/*
 * Do what is due: prepare segments, checkpoint, collect garbage contents,
 * clean; one bounded step of each.  Returns true when there is more to do at
 * once.  One thread calls it.
 */
bool store_maintain(struct store *s);
/* Whether writers are about to wait for store_maintain. */
bool store_wants_cleaning(struct store *s);
/*
 * One bounded step of the garbage collection of the layer above (object_gc_step); it adds to
 * *contents.  The store calls it from maintenance, from store_gc and when space is
 * short.  Set it before the first proposal.
 */
typedef enum vs_err (*store_collect_fn)(struct keyspace *ks, bool *more, uint64_t *contents);
void store_set_collector(struct store *s, store_collect_fn fn);
/* In a group one node collects garbage contents, the leader; a new member does not. */
void store_set_leader(struct store *s, bool leads);
/* Prepare segments only; another thread may call it, so that it never waits for a checkpoint. */
void store_prepare(struct store *s);

struct store_checkpoint_result {
	uint64_t index, bytes_written, bytes_freed, duration_ns;
};
/* Take a checkpoint now and drop what the log no longer needs. */
enum vs_err VS_MUST_USE store_checkpoint(struct store *s, struct store_checkpoint_result *out);

struct store_gc_result {
	uint64_t contents, chunks_freed, bytes_freed, segments_cleaned, bytes_moved, leaked_chunks;
};
/*
 * Collect everything collectable now: garbage contents, leaked chunks (mark
 * and sweep over a pinned root), and clean segments until the rest is worth
 * keeping.
 */
enum vs_err VS_MUST_USE store_gc(struct store *s, const struct vs_progress *p,
				 struct store_gc_result *out);

struct store_scrub_result {
	uint64_t pages, records, chunks, bytes, errors;
	uint64_t repaired;     /* damaged chunks replaced from another replica: no errors */
	uint64_t other_errors; /* its own finds outside chunks; not kept across a restart */
	uint64_t finished_real_ns;
	char first_error[160];
};
/* Verify every page, record and chunk on disk.  Damage is counted, not an error of the call. */
enum vs_err VS_MUST_USE store_scrub(struct store *s, const struct vs_progress *p,
				    struct store_scrub_result *out);

/*
 * The chunks that reads and scrubs have found damaged, also before a restart, without those
 * that were repaired or deleted or that a later scrub found intact.  Returns how many.
 */
#define STORE_DAMAGED_MAX 256u /* further ones are not remembered */
uint32_t store_damaged_chunks(struct store *s, struct chunk_id out[STORE_DAMAGED_MAX]);

/* The known damage, in a form that replicas can compare. */
struct store_damage {
	uint64_t digest; /* of the ids of the damaged chunks */
	uint32_t chunks;
	bool other, unlisted; /* pages or the log are damaged; chunks beyond the list may be */
};
struct store_damage store_damage(struct store *s);

/* Whether a scrub was interrupted, also before a restart; and the rest of that scrub. */
bool store_scrub_interrupted(struct store *s);
enum vs_err VS_MUST_USE store_scrub_resume(struct store *s, const struct vs_progress *p,
					   struct store_scrub_result *out);

/* --- figures ------------------------------------------------------------------ */

struct store_space {
	uint64_t total_bytes;   /* used + available */
	uint64_t used_bytes;    /* live data, tree pages, and what pins hold */
	uint64_t avail_bytes;   /* what can still be written */
	uint64_t sure_bytes;    /* log space that is free or can be cleaned */
	uint64_t ready_bytes;   /* of that, without garbage that has to be cleaned first */
	uint64_t costly_bytes;  /* of that garbage, what takes more copying than it gives */
	uint64_t room_bytes;    /* the log takes so many now before it uses the reserve */
	uint64_t lacking_bytes; /* of data that has to go before any can be written */
	uint64_t live_bytes, garbage_bytes;   /* data in segments */
	uint64_t file_bytes;                  /* of the store's segments and tree */
	uint64_t disk_bytes, disk_free_bytes; /* of the file system below */
	uint32_t segment_bytes;
	/* A backup or transfer keeps space from coming back, and is advancing toward its end. */
	bool is_withheld;
};
enum vs_err VS_MUST_USE store_space(struct store *s, struct store_space *out);
/* The file data that fits so many bytes of segments. */
uint64_t store_data_capacity(const struct store *s, uint64_t log_bytes);

/* Counters since the store was opened. */
struct store_churn {
	uint64_t freed_bytes; /* of chunks and records that were deleted */
	/*
	 * At least the bytes that extents have let go of while their chunks lived on.  They are
	 * dead unless another extent shares them.
	 */
	uint64_t dead_bytes;
};
struct store_churn store_churn(struct store *s);

struct store_stats {
	uint64_t cluster_id;
	uint32_t chunk_bytes, segment_bytes;
	uint64_t term, last_index, synced_index, applied_index, checkpoint_index;
	uint64_t checkpoints, last_checkpoint_ns, generation;
	uint64_t objects; /* object records: inodes */
	uint64_t keys, chunks, live_bytes, garbage_bytes;
	uint64_t garbage_contents;
	uint64_t state_hash;
	uint64_t corrupt_chunks;  /* unrepaired, found by reads since the last scrub */
	uint64_t repaired_chunks; /* and replaced from another replica */
	uint64_t known_damage;    /* the items of store_damage */
	uint64_t uptime_ns;
	enum vs_err stopped;
	struct tree_stats tree;
	struct log_stats log;
	struct store_scrub_result scrub; /* last one */
};
void store_stats(struct store *s, struct store_stats *out);

/* The environment's wall clock. */
uint64_t store_now_ns(struct store *s);
/* Its monotonic clock, which keeps running while the machine is suspended. */
uint64_t store_mono_ns(struct store *s);

#endif
