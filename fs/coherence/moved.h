/*
 * moved: objects that the kernel knows under a name that another node has changed.
 *
 * rename(2) looks up the old name and then the new one.  If both give the same inode it returns 0
 * without a request, as it must for two hard links (vfs_rename in fs/namei.c).  When another node
 * makes the same rename between the two lookups, both callers would succeed.
 *
 * So within a rename, an object that the kernel may have just found under another name is given a
 * node id of its own: an alias, which is never cached.  The kernel then sends the request, and the
 * transaction decides.  The first name came either from the same thread's previous lookup, or from
 * the kernel's cache (grant.h).
 *
 * A directory has one name in the kernel, which getcwd(3) reports and which only a lookup of the
 * new name moves (d_splice_alias).  The mount makes that lookup when vfs_notify.moved tells it to.
 *
 * Thread rule: thread-safe.  Without other nodes nothing here has an effect.
 */
#ifndef VS_FS_MOVED_H
#define VS_FS_MOVED_H

#include "fs/record/types.h"

/* A lookup that the kernel has sent for one of its threads. */
struct moved_lookup {
	uint32_t thread;
	uint64_t dir;
	struct bytes name;
	bool (*is_renaming)(uint32_t thread); /* may be slow */
};

/* Call before answering the lookup with *a, or with an error if a is NULL.  May set a->view. */
void moved_found(struct fs *fs, const struct moved_lookup *l, struct vfs_attr *a);
/* The thread has sent its rename, so it needs no alias any more. */
void moved_rename_sent(struct fs *fs, uint32_t thread);
/* The kernel has object id under this name now, and no rename under way uses an older one. */
void moved_followed(struct fs *fs, uint64_t id, uint64_t dir, struct bytes name);

/*
 * The path of the name from directory root, with a leading slash.  Scans each ancestor's parent.
 * VS_ERR_NOENT: the name no longer stands for object id, or is not below root.  VS_ERR_NAMETOOLONG.
 */
enum vs_err VS_MUST_USE moved_path(struct fs *fs, uint64_t root, uint64_t id, uint64_t dir,
				   struct bytes name, char *path, size_t cap);

#endif
