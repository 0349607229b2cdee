/*
 * locker: what a lock means for the readers of a pinned view (view.h), on any file of the mount.
 *
 *   V24  A request of a known thread that has locked any file since the overwrite gets the present
 *        version, or VS_ERR_STALE while another reader of its view is seen part-way.
 *
 * A view in which that thread has opened the file follows before it gets the lock, because sendfile
 * and mmap send no request for cached pages; but only if no reader shows any sign of being
 * part-way.  One that can be mapped for writing follows before any lock.  This file only decides;
 * restart.h moves the views.
 *
 * Thread rule: thread-safe.  Functions that take an inode need its claim.
 */
#ifndef VS_FS_LOCKER_H
#define VS_FS_LOCKER_H

#include "fs/record/inode.h"
#include "fs/state/ledger.h"

enum restart {
	RESTART_KEEP,
	RESTART_FOLLOW,
	RESTART_REFUSE, /* fail the request with VS_ERR_STALE */
};

/* A thread that asks for a lock, through a descriptor of `opener`.  0: unknown. */
struct locker {
	uint32_t thread, opener;
	bool (*maps)(uint32_t thread, uint64_t id); /* whether its process is seen to; not quick */
};

static inline uint64_t locker_bit(uint32_t thread)
{
	return UINT64_C(1) << thread % 64;
}

/* Later locks count for the views that are pinned now. */
void locker_note_pinned(struct fs *fs, struct inode *i);
/* l has its lock.  Call after refresh_files, which notes the pinned views. */
void locker_note_grant(struct fs *fs, const struct locker *l);
/* For a new worker: restore the state of h. */
void locker_adopt_handle(struct fs *fs, struct vfs_handle *h, const struct ledger_file *was);
/* Whether that thread has got a lock since v was pinned. */
bool locker_has_locked(struct fs *fs, const struct view *v, uint32_t thread);

/* The locker_bit of each thread whose lock may move v. */
uint64_t locker_openers(const struct inode *i, const struct view *v);
/* Whether l has opened a reader of v. */
bool locker_reads(const struct inode *i, const struct view *v, const struct locker *l);
/* Note which readers of that view are mapped.  The claim is released meanwhile. */
void locker_find_mappings(struct fs *fs, struct inode *i, uint32_t number, const struct locker *l);
/* Whether v then follows before the lock. */
bool locker_may_move(struct fs *fs, const struct inode *i, const struct view *v);

struct locker_request {
	struct vfs_handle *handle; /* NULL: unknown */
	uint32_t thread;
	bool is_at_zero;
	bool starts; /* it is a read that continues no other */
};
enum restart locker_request(struct fs *fs, struct inode *i, const struct view *v,
			    struct locker_request r);

#endif
