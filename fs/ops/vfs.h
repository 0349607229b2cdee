/*
 * vfs: the operations of the file system: POSIX rules turned into
 * transactions.
 *
 * What it is: what a kernel may ask of a file system, by object id; knows
 * nothing of FUSE.  Object ids are inode numbers; the root is OBJECT_ROOT.
 *
 * What it is not: it checks no permissions (the kernel does, with
 * default_permissions) beyond those the kernel cannot know (sticky rules of
 * user xattrs), and it waits for no disk: an operation that changed something
 * puts the log index of the change into its call; the caller waits for that
 * index (replica_sync_async) before it answers when the promise asks for it.
 *
 * Names are bytes, 1..KEY_NAME_MAX, not "." or ".." where something is made or
 * removed.  Errors common to all: VS_ERR_NOENT (no such object or name),
 * VS_ERR_NAMETOOLONG, VS_ERR_NOSPC, VS_ERR_NOMEM, VS_ERR_STOPPED, VS_ERR_IO_*,
 * VS_ERR_CORRUPT_*.
 *
 * Thread rule: thread-safe.  Operations block on the device at most; those on
 * one object that change it take turns.
 */
#ifndef VS_FS_VFS_H
#define VS_FS_VFS_H

#include "engine/object/object_lock.h"
#include "fs/api/files.h"
#include "fs/coherence/coherence.h"

/* --- names (dir.c, rename.c) */

/* The object of a name; "." and ".." work. */
enum vs_err VS_MUST_USE vfs_lookup(struct fs *fs, uint64_t dir, struct bytes name,
				   struct vfs_attr *out);
struct lookup;
/* The same for a kernel (cache.h). */
enum vs_err VS_MUST_USE vfs_lookup_cached(struct fs *fs, const struct lookup *l,
					  struct vfs_attr *out);
/* Make a directory, an empty file, a socket, a fifo or a device (mode says which). */
enum vs_err VS_MUST_USE vfs_make(struct fs *fs, struct vfs_call *c, uint64_t dir, struct bytes name,
				 uint32_t mode, uint64_t rdev, struct vfs_attr *out);
enum vs_err VS_MUST_USE vfs_symlink(struct fs *fs, struct vfs_call *c, uint64_t dir,
				    struct bytes name, struct bytes target, struct vfs_attr *out);
enum vs_err VS_MUST_USE vfs_link(struct fs *fs, struct vfs_call *c, uint64_t id, uint64_t dir,
				 struct bytes name, struct vfs_attr *out);
enum vs_err VS_MUST_USE vfs_unlink(struct fs *fs, struct vfs_call *c, uint64_t dir,
				   struct bytes name);
enum vs_err VS_MUST_USE vfs_rmdir(struct fs *fs, struct vfs_call *c, uint64_t dir,
				  struct bytes name);

enum vfs_rename_flags {
	VFS_RENAME_NOREPLACE = 1,
	VFS_RENAME_EXCHANGE = 2,
	VFS_RENAME_WHITEOUT = 4, /* the old name becomes a character device 0:0 */
};
/* VS_ERR_INVAL: other flags, or a directory into itself. */
enum vs_err VS_MUST_USE vfs_rename(struct fs *fs, struct vfs_call *c, uint64_t dir,
				   struct bytes name, uint64_t new_dir, struct bytes new_name,
				   uint32_t flags);
/* The target of a symlink into buf (at least OBJECT_TARGET_MAX + 1 bytes), with a final NUL. */
enum vs_err VS_MUST_USE vfs_readlink(struct fs *fs, uint64_t id, char *buf);

/* --- directories (readdir.c) */

struct vfs_dirent {
	uint64_t id;
	uint64_t off; /* where the listing goes on behind this entry */
	uint8_t type; /* d_type */
	struct bytes name;
	const struct vfs_attr *attr; /* NULL when not asked for, or gone meanwhile */
};

typedef bool (*vfs_dirent_fn)(void *arg, const struct vfs_dirent *d);

/* The positions that a listing which starts now has to cover.  Names made later may be left out. */
enum vs_err VS_MUST_USE vfs_dir_end(struct fs *fs, uint64_t dir, struct replica_ids *end);
/*
 * Call each for the entries of dir after position off (0: from the start) that *end covers (NULL:
 * all), in order, until it returns false.  It takes constant memory, and positions stay valid for
 * ever.
 */
enum vs_err VS_MUST_USE vfs_readdir(struct fs *fs, uint64_t dir, uint64_t off,
				    const struct replica_ids *end, bool plus, vfs_dirent_fn each,
				    void *arg);

/* --- attributes (attr.c) */

enum vfs_set {
	VFS_SET_MODE = 1,
	VFS_SET_UID = 2,
	VFS_SET_GID = 4,
	VFS_SET_SIZE = 8,
	VFS_SET_ATIME = 16,
	VFS_SET_MTIME = 32,
	VFS_SET_ATIME_NOW = 64,
	VFS_SET_MTIME_NOW = 128,
};
struct vfs_setattr {
	uint32_t set; /* enum vfs_set */
	uint32_t mode, uid, gid;
	uint64_t size;
	int64_t atime_ns, mtime_ns;
	struct vfs_handle *handle; /* of ftruncate, else NULL */
};
enum vs_err VS_MUST_USE vfs_setattr(struct fs *fs, struct vfs_call *c, uint64_t id,
				    const struct vfs_setattr *s, struct vfs_attr *out);

/* Replace the object's OBJECT_USER_FLAGS.  Protecting a file commits it first. */
enum vs_err VS_MUST_USE vfs_set_flags(struct fs *fs, struct vfs_call *c, uint64_t id,
				      uint32_t flags);

struct vfs_statfs {
	uint64_t total_bytes, free_bytes, files, free_files;
	uint64_t unused_bytes; /* more than is free if the store is too full for a volume */
};
enum vs_err VS_MUST_USE vfs_statfs(struct fs *fs, struct vfs_statfs *out);
/* The same as seen from object id: in a volume, its limits, and at most what the store has free. */
enum vs_err VS_MUST_USE vfs_statfs_at(struct fs *fs, uint64_t id, struct vfs_statfs *out);

/* --- extended attributes (xattr.c) */

enum vfs_xattr_flags {
	VFS_XATTR_CREATE = 1,
	VFS_XATTR_REPLACE = 2,
	VFS_XATTR_KILL_SGID = 256, /* setting an access ACL clears set-gid */
};
/* Names with a final NUL each, likewise.  trusted.* only when privileged. */
enum vs_err VS_MUST_USE vfs_listxattr(struct fs *fs, uint64_t id, bool privileged, void *buf,
				      size_t cap, size_t *len);

/* --- files (open.c, file.c, copy.c) */

/*
 * Make a pending file and open it.  With VFS_OPEN_TRUNC its first commit replaces what
 * other nodes wrote meanwhile.  VS_ERR_EXIST.
 */
enum vs_err VS_MUST_USE vfs_create(struct fs *fs, struct vfs_call *c, uint64_t dir,
				   struct bytes name, uint32_t mode, uint32_t open_flags,
				   struct vfs_handle **h, struct vfs_attr *out);
/* O_TMPFILE: one without a name, which vfs_link may give it. */
enum vs_err VS_MUST_USE vfs_tmpfile(struct fs *fs, struct vfs_call *c, uint64_t dir, uint32_t mode,
				    uint32_t open_flags, struct vfs_handle **h,
				    struct vfs_attr *out);
enum vs_err VS_MUST_USE vfs_open(struct fs *fs, struct vfs_call *c, uint64_t id,
				 uint32_t open_flags, struct vfs_handle **h);
/*
 * open(O_CREAT) found that another node created the name first: open that file.
 * VS_ERR_NOENT: it is gone again.  VS_ERR_STALE: the kernel has to check the access itself.
 */
enum vs_err VS_MUST_USE vfs_open_existing(struct fs *fs, struct vfs_call *c, uint64_t dir,
					  struct bytes name, uint32_t open_flags, bool reads,
					  struct vfs_handle **h, struct vfs_attr *out);
/*
 * The kernel has no use for id any more.  Only what a rename replaced waits for
 * it; nothing else is kept for objects that are merely known.
 */
void vfs_forget(struct fs *fs, uint64_t id);

/*
 * As write(2), with this write's own VFS_OPEN_APPEND and VFS_OPEN_SYNC in place of the handle's.
 * *written may be short.  After REQUEST_WRITTEN it only brings the kernel's pages up to date.
 */
enum vs_err VS_MUST_USE vfs_write_with(struct fs *fs, struct vfs_call *c, struct vfs_handle *h,
				       uint64_t off, struct bytes data, uint32_t flags,
				       size_t *written);
/*
 * close, fsync: commit the object; wait for c->index to have it durable.
 * Errors of earlier background work are reported once for each handle.
 */
enum vs_err VS_MUST_USE vfs_flush(struct fs *fs, struct vfs_call *c, struct vfs_handle *h);
enum vs_err VS_MUST_USE vfs_fsync(struct fs *fs, struct vfs_call *c, struct vfs_handle *h);

/* Commit what h has written, and give up a lock (lock.h). */
enum vs_err VS_MUST_USE vfs_unlock(struct fs *fs, struct vfs_call *c, struct vfs_handle *h,
				   struct object_lock *lock);

enum vfs_fallocate_flags {
	VFS_FALLOC_KEEP_SIZE = 1,
	VFS_FALLOC_PUNCH_HOLE = 2, /* with KEEP_SIZE */
	VFS_FALLOC_ZERO_RANGE = 16,
};
enum vs_err VS_MUST_USE vfs_fallocate(struct fs *fs, struct vfs_call *c, struct vfs_handle *h,
				      uint32_t mode, uint64_t off, uint64_t len);
/* VS_ERR_NXIO. */
enum vs_err VS_MUST_USE vfs_seek(struct fs *fs, struct vfs_handle *h, uint64_t off, bool hole,
				 uint64_t *out);
/*
 * *copied may be less than len.  Data with known damage is read instead of shared, which may fail.
 * VS_ERR_INVAL: ranges of one file overlap.  VS_ERR_NOTSUP: the kernel has to read and write.
 */
enum vs_err VS_MUST_USE vfs_copy(struct fs *fs, struct vfs_call *c, struct vfs_handle *from,
				 uint64_t from_off, struct vfs_handle *to, uint64_t to_off,
				 uint64_t len, uint64_t *copied);

/*
 * A program locks h or asks for its size.  If h is writable, have the file's other owners commit
 * first.  waits: for a silent one too.  VS_ERR_BUSY.
 */
enum vs_err VS_MUST_USE vfs_catch_up(struct fs *fs, struct vfs_handle *h, bool waits);

/* As files_check_access. */
enum vs_err VS_MUST_USE vfs_access(struct fs *fs, const struct vfs_call *c,
				   const struct vfs_attr *a, uint32_t access);

#endif
