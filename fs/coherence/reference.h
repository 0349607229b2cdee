/*
 * reference: objects that the kernel uses without a handle: bind mounts and working directories.
 *
 * The kernel does not tell these from names that it only caches.  So when a file is removed, its
 * cached names are dropped, and it is held (orphan.h) if the kernel still has it then.
 *
 * A directory has one name in the kernel, which getcwd(3) reports and which only a lookup of the
 * new name moves (d_splice_alias).  The mount makes that lookup when NOTICE_MOVED tells it to.
 *
 * After changes went unobserved, the objects that were looked up last are compared with the
 * replica.  Reading them also makes a client's new member report their later changes.
 *
 * Thread rule: thread-safe; the resynchronization runs in the sweeper.
 */
#ifndef VS_FS_REFERENCE_H
#define VS_FS_REFERENCE_H

#include "fs/record/types.h"
#include "fs/state/known.h"

#define REFERENCE_BYTES (8u << 20)
#define REFERENCE_RESYNC 2048u /* files, and directories; within what an idle client may watch */

struct references {
	struct known *known; /* NULL without other mounts */
	uint32_t done, count;
	uint64_t to_compare[2 * REFERENCE_RESYNC];
};

/* For the mount, which reports what the kernel forgets, unlinks and renames. */
struct known *reference_table(struct fs *fs);
/* Call before answering the kernel with this entry. */
void reference_add(struct fs *fs, uint64_t dir, const char *name, const struct vfs_attr *a);

/* Have the kernel drop the names of a file that has lost its last one.  Hold no inode lock. */
void reference_prune(struct fs *fs, uint64_t id);
/* Whether the kernel has the file.  Does not block. */
bool reference_exists(struct fs *fs, uint64_t id);

/*
 * The path of the name from directory root, with a leading slash.  Scans each ancestor's parent.
 * VS_ERR_CHANGED: the name no longer stands for object id.  VS_ERR_NOENT: it is not below root.
 * VS_ERR_NAMETOOLONG.
 */
enum vs_err VS_MUST_USE reference_path(struct fs *fs, uint64_t root, uint64_t id, uint64_t dir,
				       struct bytes name, char *path, size_t cap);
/* Directory id has moved unobserved: find its name and tell the mount.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE reference_report_move(struct fs *fs, uint64_t id);

/* Compare a few objects, and call orphan_found for files without a name.  True: call again soon. */
bool reference_resync(struct fs *fs);

#endif
