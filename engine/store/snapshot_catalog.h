/*
 * snapshot_catalog: named snapshots, as part of the replicated state.
 *
 * Taking a snapshot only adds a record to the catalog.  When a transaction first changes a key
 * of the file system after that, apply saves the old value as a *version*, tagged with the id of
 * the newest snapshot.  A version holds its own reference to the chunk that the value points to.
 *
 * The value of a key in snapshot n is its version with the lowest tag >= n, or the live value if
 * there is none (E30).  Keys that contain an id allocated after a snapshot are not in it, so work
 * on new files saves nothing.  After a snapshot is deleted, a background pass prunes the versions
 * that no remaining snapshot reads (E31).
 *
 *   'T' id64          u64 id, u64 log index, u64 time, u64 ids_end, u8 period | has_saved << 7,
 *                     u8 n, n * u64 unused content, name
 *   'T'               the head, in the same format: the newest snapshot (id 0: none), with the
 *                     index of the last catalog change, and the last id issued as its time
 *   'H' key 0 tag64   u8 1, the old value | u8 0: the key was absent
 *   'J'               pruning is due: u64 index of the last deletion, the last key examined
 *
 * Each volume has a catalog, versions and a cursor of its own, which work in the same way and are
 * independent of the store's.  Only changes of the volume's keys save versions for it (E63).  A
 * view of its snapshot therefore shows the live value of any other key.
 *
 *   'T' id64                         a snapshot of the volume; with the number 0, its head
 *   'H' 0xff volume64 key 0 number64 a version
 *   'J' volume64                     pruning is due
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_SNAPSHOT_CATALOG_H
#define VS_ENGINE_SNAPSHOT_CATALOG_H

#include "engine/store/snapshot_record.h"
#include "engine/store/walk.h"

/* --- the catalog --- */

struct snapshot_catalog {
	uint64_t volume;                   /* 0: it is that of the whole store */
	struct snapshot_record *snapshots; /* oldest first */
	uint32_t count;
	struct snapshot_record head; /* its index is 0 if no snapshot was ever taken */
};

/* Call snapshot_catalog_free after an error, too.  VS_ERR_CORRUPT_VALUE; as store_walk. */
enum vs_err VS_MUST_USE snapshot_catalog_load(struct store *s, const struct store_pin *pin,
					      uint64_t volume, struct snapshot_catalog *out);
void snapshot_catalog_free(struct snapshot_catalog *c);
/* NULL if there is no such snapshot. */
const struct snapshot_record *snapshot_catalog_find(const struct snapshot_catalog *c,
						    struct bytes name);

/*
 * Add to t the creation of *snapshot, whose id and ids_end are filled in, or the deletion of one
 * of c's snapshots.  t fails with VS_ERR_COND if c is out of date.  VS_ERR_MLINK: too many
 * snapshots; VS_ERR_RANGE: the ids are used up.
 */
enum vs_err VS_MUST_USE snapshot_txn_add(struct store *s, struct txn *t,
					 const struct snapshot_catalog *c,
					 struct snapshot_record *snapshot);
void snapshot_txn_remove(struct txn *t, const struct snapshot_catalog *c, uint64_t id);
/* Only make t fail if c is out of date. */
void snapshot_txn_if_unchanged(struct txn *t, const struct snapshot_catalog *c);

/* The head of a catalog; its id is 0 if there is no snapshot.  VS_ERR_CORRUPT_VALUE. */
enum vs_err VS_MUST_USE snapshot_head_get(struct keyspace *ks, uint64_t volume,
					  struct snapshot_record *out);
/* The same for the volume that owns id.  Volume 0 has no snapshots of its own. */
enum vs_err VS_MUST_USE snapshot_head_of_owner(struct keyspace *ks, uint64_t id,
					       struct snapshot_record *out);
/* Call each for the snapshots of the store and then of each volume, as keyspace_walk does. */
typedef enum vs_err (*snapshot_fn)(void *arg, const struct snapshot_record *snapshot);
enum vs_err VS_MUST_USE snapshot_each(struct keyspace *ks, snapshot_fn each, void *arg);

/* The ids_end of the store's newest snapshot, as of the last transaction.  0: there is none. */
uint64_t snapshot_ids_end(struct store *s);
/* False if no volume has a snapshot, as of the last transaction.  Does not block. */
bool snapshot_may_be_in_volumes(struct store *s);
/* The volume's ids from here on are in no snapshot, of the store or of its own. */
uint64_t snapshot_ids_floor(struct store *s, uint64_t volume);

/* Positions in a catalog. */
struct snapshot_readers {
	uint32_t first, end;
};

/* The snapshots that read a version.  *previous is the version before it and becomes this one. */
struct snapshot_readers snapshot_readers_of(const struct snapshot_catalog *c, struct key *previous,
					    struct bytes version);

/* --- reading --- */

/*
 * Open a view of snapshot id, to be passed wherever a pin is.  It reads from base, which outlives
 * it, or from the working state if base is NULL.  It holds no space: once the snapshot is
 * deleted, reads fail with VS_ERR_STALE, as this function does.  VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE snapshot_view_open(struct store *s, const struct store_pin *base,
					   uint64_t id, struct store_pin **out);
void snapshot_view_close(struct store_pin *view); /* may be NULL */

/* --- space --- */

/* Whether a pin keeps the data that is deleted now. */
bool store_data_is_pinned(struct store *s);
struct log_place;
/* Whether a snapshot or reflink copy of the data directory keeps the data at that place. */
bool store_data_is_shared(struct store *s, const struct log_place *place);
/* Whether one keeps the oldest data, as any does that keeps some. */
bool store_has_shared_data(struct store *s);
/* Whether some member's disk is full.  Deletes that add versions are then limited. */
void store_set_group_full(struct store *s, bool full);
/* One bounded step of pruning.  *more: call again.  The errors of store_propose. */
enum vs_err VS_MUST_USE snapshot_prune_step(struct store *s, bool *more);
/* The same for one catalog. */
enum vs_err VS_MUST_USE snapshot_prune_catalog_step(struct store *s, uint64_t volume, bool *more);

#endif
