/* lock_int: the table of this mount's lock owners (lock_table.c), and of the requests that wait. */
#ifndef VS_FS_LOCK_INT_H
#define VS_FS_LOCK_INT_H

#include "engine/base/hash.h"
#include "fs/coherence/coherence_int.h"
#include "fs/coherence/lock_queue.h"
#include "fs/record/name.h"
#include "fs/state/handle_table.h"
#include "fs/state/spans.h"

#define HEIRS 61u
#define HOLDER_OF_ROOT 2u /* as handle_holder.file; the numbers of entries are odd */

enum holder_state {
	HOLDER_IDLE, /* it has asked for a lock, and holds none now */
	HOLDER_HELD,
	HOLDER_LOST, /* it stays until its handle is released; a new request gets a new holder */
	HOLDER_STATES,
};

/* The locks of one owner on one file, as its program knows them. */
struct holder {
	struct hash_link link;      /* its key is the file */
	struct vfs_handle *handle;  /* of its last request */
	struct handle_entry *entry; /* or NULL */
	enum holder_state state;
	uint64_t owner;
	uint32_t pid;
	bool flock;
	uint64_t epoch;         /* in which its ranges were granted */
	char *path;             /* of a lost one; may be NULL */
	struct spans ranges[2]; /* by object_lock.write */
};

struct lock_table {
	_Atomic uint32_t count[HOLDER_STATES];
	_Atomic uint32_t lost_closes; /* of handles that have lost a lock */
	_Atomic bool reclaiming;
	uint64_t secret;        /* in the laps of probes, so that no other mount can forge one */
	struct vfs_handle root; /* of lock_root_take; it is in no list of its inode */
	struct mutex mutex;     /* of what follows; functions that take a holder need it */
	struct hash holders;
	LIST_HEAD(lock_waits, lock_wait) waits;
	uint64_t ticket; /* of the latest */
	struct lock_place *places;
	uint32_t place_count, place_cap;
	struct lock_heir {
		uint64_t id, session; /* to which this mount has given the turn at that file */
	} heirs[HEIRS];
};

/* That holder, unless it is lost; or NULL. */
struct holder *holder_find(struct lock_table *t, uint64_t id, uint64_t owner, bool flock);
/* A new holder of l on the handle's file.  NULL: out of memory. */
struct holder *holder_add(struct lock_table *t, struct vfs_handle *handle,
			  const struct object_lock *l, struct handle_entry *entry);
/* The holder of l on the handle's file, which is added if need be.  NULL: out of memory. */
struct holder *holder_get(struct lock_table *t, struct vfs_handle *handle,
			  const struct object_lock *l);
/* Copy its state and epoch to the handle table. */
void holder_record(const struct holder *h);
/* Make a transition that the table allows, and assert V17. */
void holder_move(struct fs *fs, struct holder *h, enum holder_state to);
/* l was granted in that epoch, or with 0 is given up.  VS_ERR_NOMEM: the locks count as lost. */
enum vs_err holder_note(struct fs *fs, struct holder *h, const struct object_lock *l,
			uint64_t epoch);
/* Returns the request that ends its locks. */
struct object_lock holder_remove(struct fs *fs, struct holder *h);

/* Walk all holders: the first for NULL, and NULL after the last. */
static inline struct holder *holder_next(struct lock_table *t, const struct holder *after)
{
	return hash_next(&t->holders, (const struct hash_link *)after);
}

/* An end of UINT64_MAX means "to the end" in both notations. */
static inline uint64_t lock_span_end(const struct object_lock *l)
{
	return l->end == UINT64_MAX ? l->end : l->end + 1;
}

#endif
