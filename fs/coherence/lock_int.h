/* lock_int: the table of this mount's lock owners (lock_table.c). */
#ifndef VS_FS_LOCK_INT_H
#define VS_FS_LOCK_INT_H

#include "engine/object/object_lock.h"
#include "fs/coherence/coherence_int.h"
#include "fs/record/name.h"
#include "fs/state/ledger.h"
#include "fs/state/spans.h"

#define BUCKETS 256u
#define PROBES_MAX 32u
#define HOLDER_OF_ROOT 2u /* as ledger_holder.file; the numbers of entries are odd */

enum holder_state {
	HOLDER_IDLE, /* it has asked for a lock, and holds none now */
	HOLDER_HELD,
	HOLDER_LOST, /* it stays until its handle is released; a new request gets a new holder */
	HOLDER_STATES,
};

static const uint8_t holder_transitions[HOLDER_STATES] = {
	[HOLDER_IDLE] = TO(HOLDER_HELD),
	[HOLDER_HELD] = TO(HOLDER_IDLE) | TO(HOLDER_LOST),
	[HOLDER_LOST] = TO(HOLDER_IDLE),
};

/* The locks of one owner on one file, as its program knows them. */
struct holder {
	struct holder *next;
	struct vfs_handle *handle;  /* of its last request */
	struct ledger_entry *entry; /* or NULL */
	enum holder_state state;
	uint64_t id, owner;
	uint32_t pid;
	bool flock;
	uint64_t epoch;         /* in which its ranges were granted */
	char *path;             /* of a lost one; may be NULL */
	struct spans ranges[2]; /* by object_lock.write */
};

struct lock_table {
	struct mutex mutex; /* of the holders, which functions that take one need */
	struct holder *bucket[BUCKETS];
	_Atomic uint32_t count[HOLDER_STATES];
	_Atomic uint32_t lost_closes; /* of handles that have lost a lock */
	_Atomic uint32_t failures;    /* lock_failures */
	_Atomic bool reclaiming;
	struct question probes[PROBES_MAX]; /* deadlock.h; under the mutex */
	uint32_t probe_count;
	struct vfs_handle root; /* of lock_root.h; it is in no list of its inode */
};

static inline struct holder **holder_bucket(struct lock_table *t, uint64_t id)
{
	return &t->bucket[id * 0x9e3779b97f4a7c15u >> 56];
}

/* Where that holder stands, unless it is lost; or the end of its bucket. */
struct holder **holder_find(struct lock_table *t, uint64_t id, uint64_t owner, bool flock);
/* A new holder of l on the handle's file.  NULL: out of memory. */
struct holder *holder_add(struct lock_table *t, struct vfs_handle *handle,
			  const struct object_lock *l, struct ledger_entry *entry);
/* The holder of l on the handle's file, which is added if need be.  NULL: out of memory. */
struct holder *holder_get(struct lock_table *t, struct vfs_handle *handle,
			  const struct object_lock *l);
/* Copy its state and epoch to the ledger. */
void holder_record(const struct holder *h);
/* Make a transition that the table allows, and assert V17. */
void holder_move(struct fs *fs, struct holder *h, enum holder_state to);
/* l was granted in that epoch, or with 0 is given up.  VS_ERR_NOMEM: the locks count as lost. */
enum vs_err holder_note(struct fs *fs, struct holder *h, const struct object_lock *l,
			uint64_t epoch);
/* Remove the holder at `at`, if there is one.  *all becomes the request that ends its locks. */
bool holder_remove(struct fs *fs, struct holder **at, struct object_lock *all);

/* An end of UINT64_MAX means "to the end" in both notations. */
static inline uint64_t lock_span_end(const struct object_lock *l)
{
	return l->end == UINT64_MAX ? l->end : l->end + 1;
}

static inline uint64_t lock_last_byte(struct span s)
{
	return s.end == UINT64_MAX ? s.end : s.end - 1;
}

#endif
