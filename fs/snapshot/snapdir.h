/*
 * snapdir: the read-only directory .snapshots of the root or of a volume, and all below it.
 *
 * An inode number here has bit 63 set, then the snapshot's id, then the object's id.  So it is
 * the same on every node and after a restart, hard links share it, and it differs from that of
 * the live file and of other snapshots.  Nothing is kept in memory.
 *
 * For a volume's snapshots, the highest bit of the number is set, and the object tells the volume.
 * Its .snapshots has the number 0 and the id of the volume.
 *
 * The functions work as their namesakes in vfs.h.  VS_ERR_STALE: the snapshot was deleted.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_SNAPDIR_H
#define VS_FS_SNAPDIR_H

#include "fs/ops/vfs.h"

#define SNAPDIR_INO (UINT64_C(1) << 63) /* of the root's directory itself */

static inline bool snapdir_owns(uint64_t ino)
{
	return ino & SNAPDIR_INO;
}

/* The .snapshots in dir, which is the root or a volume. */
static inline uint64_t snapdir_in(uint64_t dir)
{
	return dir == OBJECT_ROOT ? SNAPDIR_INO : SNAPDIR_INO | dir;
}

/* For statfs: a live object with the limits that apply to ino, which may be live itself. */
uint64_t snapdir_live_object(struct fs *fs, uint64_t ino);

/* Whether this is its name: ".snapshots", or ".snapshots.veristore" if a real entry has that. */
bool snapdir_is_named(struct fs *fs, uint64_t dir, struct bytes name);

enum vs_err VS_MUST_USE snapdir_lookup(struct fs *fs, uint64_t dir, struct bytes name,
				       struct vfs_attr *out);
enum vs_err VS_MUST_USE snapdir_getattr(struct fs *fs, uint64_t ino, struct vfs_attr *out);
/* For reading.  A file of a snapshot needs no handle. */
enum vs_err VS_MUST_USE snapdir_open(struct fs *fs, const struct vfs_call *c, uint64_t ino);
/* Every entry but "." and ".." has attributes. */
enum vs_err VS_MUST_USE snapdir_readdir(struct fs *fs, uint64_t dir, uint64_t off,
					vfs_dirent_fn each, void *arg);
enum vs_err VS_MUST_USE snapdir_readlink(struct fs *fs, uint64_t ino, char *buf);
enum vs_err VS_MUST_USE snapdir_read(struct fs *fs, uint64_t ino, uint64_t off, void *buf,
				     size_t len, size_t *got);
enum vs_err VS_MUST_USE snapdir_seek(struct fs *fs, uint64_t ino, uint64_t off, bool hole,
				     uint64_t *out);
enum vs_err VS_MUST_USE snapdir_getxattr(struct fs *fs, uint64_t ino, struct bytes name, void *buf,
					 size_t cap, size_t *len);
enum vs_err VS_MUST_USE snapdir_listxattr(struct fs *fs, uint64_t ino, bool privileged, void *buf,
					  size_t cap, size_t *len);

#endif
