/*
 * moved: objects that the kernel knows under a name that another node has changed.
 *
 * A directory has one name in the kernel, which getcwd(3) reports and which only a lookup of the
 * new name moves (d_splice_alias).  The mount makes that lookup when vfs_notify.moved tells it to.
 *
 * Thread rule: thread-safe.  Without other nodes nothing here has an effect.
 */
#ifndef VS_FS_MOVED_H
#define VS_FS_MOVED_H

#include "fs/coherence/alias.h"
#include "fs/record/types.h"

/*
 * The path of the name from directory root, with a leading slash.  Scans each ancestor's parent.
 * VS_ERR_CHANGED: the name no longer stands for object id.  VS_ERR_NOENT: it is not below root.
 * VS_ERR_NAMETOOLONG.
 */
enum vs_err VS_MUST_USE moved_path(struct fs *fs, uint64_t root, uint64_t id, uint64_t dir,
				   struct bytes name, char *path, size_t cap);
/* Directory id has moved unobserved: find its name and tell the mount.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE moved_report(struct fs *fs, uint64_t id);

#endif
