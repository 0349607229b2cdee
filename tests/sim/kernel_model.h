/*
 * kernel_model: the attribute and name caches of Linux's FUSE client, in front of one mount of
 * a simulated node.  It calls cache.h as fs/fuse does.
 *
 *   - Valid attributes and names are served without the daemon, which may be paused or dead.
 *   - A path walk checks the directory's permissions, with GETATTR if its attributes are invalid.
 *   - A reply is processed some time after it was sent, and its timeouts count from then.
 *   - An invalidation voids the attributes in replies under way, but only of a known inode.
 *   - A revalidated name gets its new timeout unconditionally, and keeps it in a rename.
 *   - RELEASE, which ends a flock, follows the last close some time after that has returned.
 *   - A rename looks up both names, and succeeds without a request if they give the same inode.
 *
 * An eviction also voids the replies under way, as in kernels that have evict_ctr.  Pages and
 * ACLs are not modelled.  A thread belongs to no node after a request (mesh_leave).
 *
 * Thread rule: for programs with coop.h, where only a request or a delay ends a turn.
 */
#ifndef VS_TESTS_KERNEL_MODEL_H
#define VS_TESTS_KERNEL_MODEL_H

#include "engine/object/object_lock.h"
#include "fs/fs.h"
#include "tests/lib/mesh.h"

struct km;

struct km_stats {
	uint64_t attr_hits, name_hits; /* served without a request */
	uint64_t offline_hits;         /* of those, after the daemon's death */
	uint64_t lease_hits;           /* requests for an object that the lease covered */
	uint64_t fences;               /* requests that waited at a fence */
	uint64_t recalls, unknown_recalls;
	uint64_t aliases; /* lookups within a rename that were given one (alias.h) */
	uint64_t voided;  /* replies whose cacheable attributes were ignored */
};

/* Mount fs, which runs on that node.  Events are added to *stats. */
struct km *km_new(struct mesh *m, uint32_t node, struct fs *fs, struct km_stats *stats);
/* The daemon has ended: requests fail with VS_ERR_STOPPED, and the caches stay. */
void km_disconnect(struct km *k);
void km_free(struct km *k);

/* The daemon has a PID namespace of its own: every caller is 0, and /proc shows none. */
void km_hide_callers(struct km *k);
void km_set_clock_speed(struct km *k, uint32_t percent);
/* The longest delay of a cacheable reply since the last call, on this kernel's clock. */
uint32_t km_take_delay_ms(struct km *k);

/* A thread in a system call. */
struct km_call {
	struct km *k;
	uint32_t pid;      /* not 0 */
	uint32_t delay_us; /* before it processes a cacheable reply, or that of a removal */
	bool hit;          /* out: the last result came from the cache */
	bool reread;       /* out: a lookup's attributes changed after it resolved the name */
};

enum vs_err VS_MUST_USE km_getattr(struct km_call *c, uint64_t id, struct vfs_attr *out);
/* One step of a path walk.  After a hit, only the immutable fields of *out are current. */
enum vs_err VS_MUST_USE km_lookup(struct km_call *c, uint64_t dir, struct bytes name,
				  struct vfs_attr *out);
/* READDIRPLUS of the whole directory. */
enum vs_err VS_MUST_USE km_list(struct km_call *c, uint64_t dir,
				bool (*each)(void *arg, const struct vfs_dirent *d), void *arg);

struct km_removal {
	enum { KM_UNLINK, KM_RMDIR, KM_RENAME } kind;
	uint64_t dir, to_dir;
	struct bytes name, to_name;
	uint32_t flags;  /* enum vfs_rename_flags */
	bool looks_up;   /* a rename repeats its lookups under the lock, */
	uint32_t gap_us; /* so far apart */
};
/* The caller has looked the names up. */
enum vs_err VS_MUST_USE km_remove(struct km_call *c, struct vfs_call *who,
				  const struct km_removal *r);

/* flock(LOCK_NB), or F_SETLK.  VS_ERR_BUSY. */
enum vs_err VS_MUST_USE km_try_lock(struct km_call *c, struct vfs_call *who, struct vfs_handle *h,
				    struct object_lock *want);
/* The last close.  Returns before the RELEASE, which follows after late_us unless the daemon ends.
 */
enum vs_err VS_MUST_USE km_close(struct km_call *c, struct vfs_call *who, struct vfs_handle *h,
				 uint32_t late_us);

/* A request of this kernel has changed the object, so its attributes are invalid. */
void km_changed(struct km *k, uint64_t id);
/* Forget an inode and its names, as under memory pressure. */
void km_evict(struct km *k, uint64_t id);

#endif
