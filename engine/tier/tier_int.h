/*
 * tier_int: what the folders of the tier share.  engine/README.md has their order.
 *
 * Locks: the cache's eviction mutex is taken before those of the store, and that of the downloads
 * before the bucket's.  All other mutexes are leaves, and are not held across I/O.
 */
#ifndef VS_ENGINE_TIER_INT_H
#define VS_ENGINE_TIER_INT_H

#include "engine/base/expiry.h"
#include "engine/manifest/catalog.h"
#include "engine/object/object_names.h"
#include "engine/store/read/read.h"
#include "engine/store/space/reclaim.h"
#include "engine/store/state/pin.h"
#include "engine/store/store_tier.h"
#include "engine/store/walk.h"
#include "engine/store/write/load.h"
#include "engine/tier/tier_bucket_int.h"
#include "engine/tier/tier_download_int.h"
#include "engine/tier/tier_fault_int.h"
#include "engine/tier/tier_handover_int.h"
#include "engine/tier/tier_recall_int.h"
#include "engine/tier/tier_watch.h"

#define TIER_NS_PER_S UINT64_C(1000000000)
#define TIER_POLL_MS 20u
#define TIER_HOLD_NS (60 * TIER_NS_PER_S) /* for a pin */
#define TIER_PROBE_MS 30000u
#define RANGE_BYTES (2u << 20) /* of one download */

enum collect_phase { COLLECT_IDLE, COLLECT_DELETE, COLLECT_LIST, COLLECT_SCAN };

/* What the leader's fences, uploads and rounds share.  All zero when a node becomes the leader. */
struct tier_collector {
	enum collect_phase phase;
	uint64_t epoch, marker; /* of the last fence */
	bool fenced;            /* it succeeded, so uploads may go on */
	uint64_t unmarked_ns;   /* when only its marker failed, so collecting may go on; else 0 */
	bool uploading;         /* the last step uploaded something */
	uint64_t first_marked_ns, marked_ns; /* monotonic */
	uint64_t round_epoch, round_key;
	uint64_t fence_mono_ns, round_mono_ns; /* before and after the round's fence */
	uint64_t last_fence_ns;                /* the first of those, of the round before */
	enum tier_mode round_mode;
	uint32_t rounds_to_listing;
	uint64_t listed_epoch;  /* of the last round with a listing */
	uint64_t highest_epoch; /* of the packs that listings have shown */
	uint64_t failed_epoch;  /* the last in which an upload may have left an object behind */
	uint64_t unlisted;      /* packs from before the round that the listing has not shown yet */
	uint64_t credit_ns;     /* how long it may work before uploads go on */
	uint32_t small_packs;   /* uploaded since the last scan */
	bool scanned;
	bool rewrite_failed;    /* in this round, and not for the sake of one pack */
	uint64_t scanned_freed; /* the store's freed_bytes at the last scan */
	struct key dead;        /* cursors */
	struct objstore_listing listing;
	struct chunk_id scan;
	struct tier_recall recall; /* what this scan has found */
	struct chunk_id deferred;
	uint64_t deferred_ns, control_ns; /* no such upload before */
	bool deferred_named;              /* the log has their files */
};

struct tier_backups {
	uint64_t opened_ns;     /* monotonic, as the times below */
	_Atomic uint32_t pins;  /* that the backup step holds */
	atomic_bool doubted;    /* an object of the newest is missing, so verify them now */
	atomic_bool superseded; /* the bucket has a newer manifest than the catalog */
	/* A ring of the nonces of those that this node has found damaged. */
	_Atomic uint64_t damaged[CATALOG_ENTRIES_MAX], damaged_count;
	_Atomic(const struct store_pin *) partial; /* its export omits the deferred chunks */
	/* Owned by the backup step. */
	uint64_t write_ns, sweep_ns, verify_ns, review_ns; /* no attempt before */
	uint64_t replace_ns;                               /* of dropped backups; 0: not planned */
	enum vs_err logged;
	bool leftover; /* it has refused to delete some */
	bool swept;    /* the bucket has no metadata beyond the catalog */
};

struct tier {
	struct store *store;
	struct tier_config config;
	struct tier_group group;
	pthread_t thread[4];
	uint32_t threads;
	bool opened_active;
	_Atomic uint8_t own_attachment; /* unless the configuration has one */
	atomic_bool stop, mounted_read_only;
	atomic_bool read_only; /* this node starts no change to the bucket */
	struct mutex mutex;    /* for waiting on `stopping` */
	struct cond stopping;

	/* Each is private to its file. */
	struct tier_faults *faults;
	struct tier_damage *damage;
	struct tier_bucket *bucket;
	struct tier_cache *cache;
	struct tier_pinned *pinned;
	struct lookups *lookups;
	struct downloads *downloads;

	atomic_bool attached;   /* a tier was seen */
	atomic_bool probed;     /* the bucket was asked whether it is the right one */
	atomic_bool listed;     /* tier_scrub_listing has succeeded */
	atomic_bool watched;    /* a watch step has followed that */
	atomic_bool recount;    /* a missing pack was replaced */
	atomic_bool isolating;  /* the leader searches a pack for the data that fails */
	atomic_bool no_quota;   /* the last retry of deferred chunks has found the bucket full */
	atomic_bool hurry;      /* upload even a partly filled pack */
	_Atomic uint64_t rival; /* another store's marker at the last probe; or 0 */
	_Atomic uint64_t unproven_ms;  /* when health first had to wait for `watched` */
	_Atomic uint64_t stamp;        /* of the data directory; 0: not read yet */
	_Atomic uint64_t displacement; /* a part of the stamp; see tier_local.c */
	_Atomic uint64_t following_ns; /* since when it has had a leader and a new stamp */
	_Atomic uint64_t marked_epoch; /* the last whose marker this node has written */
	_Atomic uint64_t begun_epoch;  /* the last that it has begun */
	_Atomic uint64_t progress_ms;  /* when an upload of any node last made progress */
	_Atomic uint64_t pending_bytes, pending_until_ms;
	struct tier_handover handover;
	uint64_t tried_recall; /* owned by the cache step */
	struct tier_refill refill;
	struct tier_backups backups;
	struct tier_watch watch;
	struct tier_securing securing; /* under the mutex */

	/* Owned by the bucket step. */
	struct tier_collector collector;
	struct upload *uploads;      /* those of a failed step, to be resumed; or NULL */
	struct deletions *deletions; /* those under way; or NULL */
	uint64_t partial_since_ns, probed_ms, probed_epoch, renew_hold_ns;
	bool is_own_bucket;     /* the configured tier is never attached */
	uint64_t saved_address; /* a hash of what its file holds */
	enum tier_mode seen_mode;
};

/* --- tier_base.c --- */

uint64_t tier_now_ns(struct tier *t); /* the agreed time */
/* Start the grace period of a pack that becomes garbage, and return the time to store with it. */
uint64_t tier_garbage_time(struct tier *t, const struct pack_id *id);
/* False if the tier is stopping. */
bool tier_sleep(struct tier *t, uint32_t ms);
bool tier_interrupted(const struct tier *t);
uint64_t tier_random(struct tier *t); /* never 0 */
void tier_log(struct tier *t, enum tier_event kind, const char *format, ...)
	__attribute__((format(printf, 3, 4)));
/* The state with which the configured tier would be attached now. */
struct tier_state tier_new_state(struct tier *t);
/* Commit txn durably and free it; VS_ERR_COND unless the state is old.  Both may be NULL. */
enum vs_err VS_MUST_USE tier_commit(struct tier *t, struct txn *txn, const struct tier_state *old,
				    const struct tier_state *next);
enum vs_err VS_MUST_USE tier_change(struct tier *t, const struct tier_state *old,
				    const struct tier_state *next);
/* Apply the puts and deletes of txn to a store that is being built.  Conditions are ignored. */
enum vs_err VS_MUST_USE tier_load_txn(struct store *s, const struct txn *txn);
/* Commit one record that maps a number to a number, unless the state has changed. */
enum vs_err VS_MUST_USE tier_commit_number(struct tier *t, const struct tier_state *st,
					   enum tier_record record, uint64_t id, uint64_t number);
/* Whether nothing may be deleted from the bucket now.  True if the record cannot be read. */
bool tier_is_held(struct tier *t);
/* Make txn hold all deletions for at least so long.  Record 1 of TIER_HOLD has that duration. */
enum vs_err VS_MUST_USE tier_txn_hold(struct tier *t, struct txn *txn, uint64_t duration_ns);
/* Remove a hold that has passed, so that the next leader does not wait for it again. */
enum vs_err VS_MUST_USE tier_end_hold(struct tier *t);

/* Call each for the chunks from `from` on, as store_walk does. */
typedef enum vs_err tier_chunk_fn(void *arg, struct chunk_id id, const struct chunk_record *c);
enum vs_err VS_MUST_USE tier_walk_chunks(struct tier *t, struct chunk_id from, tier_chunk_fn *each,
					 void *arg);
/* Whether a chunk has neither a local copy nor an entry in the index. */
bool tier_is_unindexed(struct tier *t, struct chunk_id id, const struct chunk_record *c);
uint64_t tier_remote_bytes(struct tier *t);
uint64_t tier_free_target(const struct store_space *space); /* the bytes to keep for writers */

/* The rest of tier_base.c is in tier_deferred_int.h. */

/* --- tier_fault.c, tier_verify.c, tier_repair.c: see tier_fault_int.h --- */

/* --- tier_bucket.c: see tier_bucket_int.h; tier_keys.c --- */

/* The key for what this node writes to the bucket; 0: none.  VS_ERR_NO_KEY: it must not write. */
enum vs_err VS_MUST_USE tier_write_key(struct tier *t, const struct tier_state *st,
				       uint64_t *key_id);
uint32_t tier_other_key_node(struct tier *t);
/* Report a missing key, and agree with the members on a new one; updates *st.  VS_ERR_NO_KEY. */
enum vs_err VS_MUST_USE tier_keys_step(struct tier *t, struct tier_state *st);

/* --- tier_pinned.c --- */

struct tier_pinned *tier_pinned_new(void);
void tier_pinned_free(struct tier_pinned *p);
/* Remember where the bucket has each chunk of a segment.  False: the pins need the segment. */
bool tier_pinned_add(struct tier *t, uint64_t segment);
bool tier_pinned_find(struct tier *t, struct chunk_id id, struct pack_range *out);
void tier_pinned_clear(struct tier_pinned *p);

/* --- tier_download.c: see tier_download_int.h --- */

/* --- tier_cache.c --- */

struct tier_cache *tier_cache_new(void);
void tier_cache_free(struct tier_cache *c);
/* These two are for struct store_tier_ops. */
void tier_cache_touch(void *tier, uint64_t segment);
bool tier_wait_for_space(void *tier, bool for_data);
bool tier_stalled(struct tier *t);
void tier_deduct_reserved(struct tier *t, struct store_space *space); /* for fallocate */
bool tier_has_waiting_writers(const struct tier *t);                  /* on this node, lately */
/* A backup holds space but frees none, so its time since then is only left out of their wait. */
void tier_cache_excuse(struct tier *t, uint64_t began_ms);
void tier_cache_note_pack(struct tier *t, bool has_ended); /* before and after its upload */
/* Do that if a slow upload has advanced, here or on the leader. */
enum vs_err VS_MUST_USE tier_cache_watch_uploads(struct tier *t);
/* Tell the other members if writers on this one have long been waiting for space. */
enum vs_err VS_MUST_USE tier_cache_announce_writers(struct tier *t);
uint64_t tier_cache_capacity(struct tier *t); /* how much data it may hold */
/* This stops eviction on all nodes, and makes the leader upload the lost packs again. */
void tier_report_lost_pack(struct tier *t, const struct tier_state *st);
/* Wait until the disk can take len bytes more.  VS_ERR_NOSPC. */
enum vs_err VS_MUST_USE tier_cache_make_space(struct tier *t, uint32_t len);
/* Download a chunk to the local disk.  VS_OK if it has been deleted. */
enum vs_err VS_MUST_USE tier_fetch(struct tier *t, struct chunk_id id, uint32_t len);
/* Read the tier's state and the recall.  If it is active, evict what exceeds the limits. */
enum vs_err VS_MUST_USE tier_cache_trim(struct tier *t, struct tier_state *st,
					struct tier_recall *recall, bool *more);
/* Adds to *bytes.  VS_ERR_NOTSUP: no active tier; _TIER_REFUSED, _BUSY: packs are missing. */
enum vs_err VS_MUST_USE tier_cache_evict_chunk(struct tier *t, struct chunk_id id, uint64_t *bytes);

/* --- tier_local.c --- */

void tier_txn_copy(struct txn *txn, const struct tier_state *st);
/* The marker of another store, or 0.  A read-only node makes no fence that would record it. */
uint64_t tier_rival(struct tier *t, const struct tier_state *st);
/* If a record cannot be read, these give the answer that keeps the packs. */
bool tier_is_copy(struct tier *t);
bool tier_is_shared(struct tier *t, const struct tier_state *st);
/* Record this node's stamp.  A leader with a changed one marks the store as a copy. */
enum vs_err VS_MUST_USE tier_check_stamp(struct tier *t, const struct tier_state *st);
/* Write or remove the file with the tier's address, if it has changed. */
enum vs_err VS_MUST_USE tier_address_save(struct tier *t, const struct tier_state *st);
/* An active state with its keys, but without packs.  VS_ERR_NOENT, _CORRUPT_VALUE. */
enum vs_err VS_MUST_USE tier_address_load(struct env *env, struct tier_state *out);

/* --- tier_owner.c; a wrong bucket gives VS_ERR_TIER_REFUSED --- */

/* VS_ERR_EXIST: the configured bucket is a directory of this store.  Other errors have why. */
enum vs_err VS_MUST_USE tier_check_not_self(struct tier *t, char *why);
/* List the markers.  *changed: they call for a fence. */
enum vs_err VS_MUST_USE tier_probe(struct tier *t, const struct tier_state *st, bool *changed);
enum vs_err VS_MUST_USE tier_put_marker(struct tier *t, const struct tier_state *st,
					uint64_t nonce);
/* Make sure that the bucket has a marker of st's epoch; for any node and thread.  VS_ERR_COND. */
enum vs_err VS_MUST_USE tier_mark_epoch(struct tier *t, const struct tier_state *st);
enum vs_err VS_MUST_USE tier_fence(struct tier *t, const struct tier_state *st);
/* If its record cannot be read, this gives the answer that keeps the packs. */
uint64_t tier_grace_s(struct tier *t);

/* --- tier_upload.c --- */

/* Upload a bounded number of packs, and fewer once the monotonic time yield_ns has come. */
enum vs_err VS_MUST_USE tier_upload(struct tier *t, const struct tier_state *st, uint64_t yield_ns,
				    bool *more);
/* Try some of the deferred chunks again; after a failure, once in each timeout or request. */
enum vs_err VS_MUST_USE tier_upload_deferred(struct tier *t, bool *more);
/* Free what failed uploads have kept. */
void tier_upload_forget(struct tier *t);
/* Whether a pack is worth merging with its neighbours. */
bool tier_pack_is_small(const struct tier *t, const struct pack *p);
/*
 * Replace consecutive packs, which fit into one, by one with only their live chunks.  The bucket
 * must have a marker of st's epoch.  VS_ERR_COND, _CORRUPT_CHUNK.
 */
enum vs_err VS_MUST_USE tier_repack(struct tier *t, const struct tier_state *st,
				    const struct pack *old, uint32_t count);

/* --- tier_catalog.c; the other files for metadata backups are in tier_backup_int.h --- */

/* Whether a backup may name a pack that was just read as garbage.  The caller commits txn. */
enum vs_err VS_MUST_USE tier_backups_need(struct tier *t, const struct pack_id *id, struct txn *txn,
					  bool *needed);
void tier_backup_status(struct tier *t, const struct tier_state *st,
			struct tier_backup_status *out);

/* --- tier_collect.c; it comes after tier_recall.c (tier_recall_int.h) --- */

/* Name a pack that any leader could not delete in out->error, if that is empty. */
void tier_collect_status(struct tier *t, struct tier_status *out);
/* The monotonic time from which the collector has work. */
uint64_t tier_collect_due_ns(struct tier *t);
enum vs_err VS_MUST_USE tier_collect(struct tier *t, const struct tier_state *st, bool *more);
/* Wait for the deletions that are under way, and drop their results. */
void tier_collect_forget(struct tier *t);

#endif
