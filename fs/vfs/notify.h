/*
 * notify: how the file system corrects what the kernel has cached.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_NOTIFY_H
#define VS_FS_NOTIFY_H

#include "fs/vfs/vfs.h"

struct view_update;

/*
 * Whom to tell that the kernel's cache of an object, or of a name, is wrong: what
 * could not be stored is not there any more.  Called from one thread of the fs,
 * with nothing held.  NULL: nobody; returns when no call is under way.
 */
struct vfs_notify {
	void (*inode)(void *arg, uint64_t id);
	void (*entry)(void *arg, uint64_t dir, struct bytes name);
	void (*view)(void *arg, const struct view_update *update); /* may be NULL */
	/*
	 * Raise the kernel's size; write back and drop its pages, with len 0 to the end.  Both may
	 * be NULL.  False: this thread cannot wait for that now.
	 */
	bool (*size)(void *arg, uint64_t id, uint32_t view, uint64_t size, uint8_t last_byte);
	bool (*pages)(void *arg, uint64_t id, uint32_t view, uint64_t off, uint64_t len);
	/* The same where the caller's request may have locked a page.  False: not done in time. */
	bool (*pages_soon)(void *arg, uint64_t id, uint32_t view, uint64_t off, uint64_t len);
	void *arg;
};
void vfs_set_notify(struct fs *fs, const struct vfs_notify *n);

/*
 * Tell it now, from a thread that serves no request and holds nothing: name in
 * dir stands for something else than before, and object id (0: none) changed.
 */
void vfs_changed(struct fs *fs, uint64_t dir, struct bytes name, uint64_t id);

#endif
