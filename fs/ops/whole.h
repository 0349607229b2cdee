/*
 * whole: the operations for users that have no kernel and work with whole files.
 *
 * Such a user reads only what is committed, and changes a name in one transaction that may depend
 * on what has the name.  It also does what the kernel does for a mount: it checks permissions with
 * vfs_access, and reports its changes with vfs_changed (notify.h).  vfs.h has the common errors.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_WHOLE_H
#define VS_FS_WHOLE_H

#include "fs/ops/vfs.h"
#include "fs/state/audience.h"

/* This marks a directory as disposable, until its owner, mode or xattrs are set. */
#define VFS_XATTR_MADE "trusted.veristore.made"
/* The content of a directory that is an object. */
#define VFS_XATTR_BODY "trusted.veristore.body"
/* These make a bucket public. */
#define VFS_XATTR_POLICY KEY_XATTR_POLICY
#define VFS_XATTR_PUBLIC KEY_XATTR_PUBLIC
/* Its other settings. */
#define VFS_XATTR_CORS "trusted.veristore.cors"
#define VFS_XATTR_TAGS "trusted.veristore.tags"
#define VFS_XATTR_LIFECYCLE "trusted.veristore.lifecycle"
#define VFS_XATTR_ACCESS_BLOCK "trusted.veristore.access-block"
/* This makes one version of an object public. */
#define VFS_XATTR_MARK "trusted.veristore.public"

/* --- reading (committed.c); a pending file does not exist, and drafts do not show --- */

enum vs_err VS_MUST_USE vfs_stat_committed(struct fs *fs, uint64_t id, struct vfs_attr *out);
/* name is neither "." nor "..".  The reserved directories of the root are not found. */
enum vs_err VS_MUST_USE vfs_find(struct fs *fs, uint64_t dir, struct bytes name,
				 struct vfs_attr *out);

struct vfs_name {
	uint64_t id;
	bool is_dir;
	uint8_t len;
	char text[KEY_NAME_MAX];
};
/* The first entry of dir that is not below `from` in byte order; it may be pending.  VS_ERR_END. */
enum vs_err VS_MUST_USE vfs_next_name(struct fs *fs, uint64_t dir, struct bytes from,
				      struct vfs_name *out);

/* Call `each` for the S3 headers of id (fs/draft/metadata.h) of up to VFS_PLACE_XATTR_MAX bytes. */
typedef void vfs_header_fn(void *arg, struct bytes name, struct bytes value);
enum vs_err VS_MUST_USE vfs_each_header(struct fs *fs, uint64_t id, vfs_header_fn *each, void *arg);

/* --- permissions (access.c), as Linux checks them; uid 0 has all --- */

enum vfs_access { VFS_MAY_SEARCH = 1, VFS_MAY_WRITE = 2, VFS_MAY_READ = 4 };
/* Check the mode, and the ACL unless the id is 0.  VS_ERR_ACCES. */
enum vs_err VS_MUST_USE vfs_access(struct fs *fs, const struct vfs_call *c,
				   const struct vfs_attr *a, uint32_t access);
/* Check that the caller may add a name to dir, or take one from `entry`.  VS_ERR_ACCES, _PERM. */
enum vs_err VS_MUST_USE vfs_access_name(struct fs *fs, const struct vfs_call *c,
					const struct vfs_attr *dir, const struct vfs_attr *entry);

/* Keep in the audience only those who have that access to the object. */
enum vs_err VS_MUST_USE vfs_restrict_audience(struct fs *fs, const struct vfs_attr *a,
					      uint32_t access, struct audience *audience);

/* --- changing (place.c, remove.c, splice.c) --- */

/* What has a name that is about to change. */
struct vfs_target {
	struct vfs_attr attr;
	bool pending;   /* it is created, but not committed */
	bool abandoned; /* and its creator's session has ended */
	bool dirty;     /* a writer is known to have changes that are not committed */
};

/*
 * check is called before each attempt, with NULL if the name is free, and an error of it ends the
 * operation.  The transaction takes effect only if the name, the record and the xattrs of the
 * target are still as they were then.  check may read, but must not change or open anything.
 */
struct vfs_condition {
	enum vs_err (*check)(void *arg, const struct vfs_target *target); /* may be NULL */
	void *arg;
	bool on_content; /* it is about the content: writes that are committed later must fail */
	/* Unless top is empty: /top/below must lead to the directory, or else VS_ERR_CHANGED. */
	struct bytes top, below;
	bool ends_writes; /* if this is the file's last name, writes that are buffered now must fail
			   */
};

#define VFS_PLACE_XATTR_MAX 4096u /* bytes of a value */

struct vfs_xattr {
	struct bytes name, value; /* value.p NULL: remove it */
};

/* An xattr of another object, which one operation at most can remove. */
struct vfs_token {
	uint64_t id; /* 0: there is none */
	struct bytes name;
};

/* Permission bits to add and to remove, as chmod(1) does.  The access ACL follows. */
struct vfs_mode_change {
	uint32_t set, clear;
};

static inline uint32_t vfs_changed_mode(uint32_t mode, struct vfs_mode_change change)
{
	return (mode & ~change.clear) | change.set;
}

struct vfs_placement {
	uint64_t dir;
	struct bytes path; /* names with '/' between them; all but the last are new directories */
	uint32_t mode;     /* of a regular file or a directory */
	int64_t mtime_ns;  /* 0: now */
	struct vfs_handle
		*file;     /* of vfs_tmpfile, with the content, and read-only after; or else */
	struct bytes data; /* the content, at most a chunk */
	const struct vfs_xattr *xattrs;
	uint32_t xattr_count;
	struct bytes obsolete;     /* if not empty: see vfs_place */
	bool keeps_file;           /* there is no content: see vfs_place */
	bool has_user_data;        /* in the xattrs of a directory: see vfs_place */
	struct vfs_xattr new_dirs; /* if it has a name: each directory that is created gets it */
	struct vfs_mode_change mode_change; /* it overrides the umask, and a mode that is kept */
	struct vfs_xattr
		bound; /* if it has a name: one more, whose value gets the u64 id appended */
	struct bytes audience; /* encoded; nobody else gets to read it, except by mode_change */
	struct vfs_condition condition;
	struct vfs_token token; /* the transaction removes it; VS_ERR_NODATA: it is gone */
	struct vfs_attr attr;   /* out: of what has the name now */
	uint64_t replaced;      /* out: the file that lost it, or 0 */
};

/*
 * Give a name to a complete file or an empty directory, in one transaction with the directories
 * above it and with the loss of the file that has the name.  That file passes on its owner, mode
 * and ACL, unless it is readable against the caller's umask, or its owner is not in the audience.
 * Whoever has it open keeps it.
 *
 * A directory that is placed on a directory only changes its xattrs: it gets those given, and
 * loses the others that begin with `obsolete`.  With keeps_file, so does whatever has the name and
 * the type.  It keeps its mtime, and its date if mtime_ns is 0.  One of its xattrs may be of any
 * size.  In both cases only the owner may change the mode (VS_ERR_PERM).
 *
 * VS_ERR_ISDIR, _NOTDIR: the name has the other type.  VS_ERR_CHANGED: the first directory of the
 * path exists.  VS_ERR_TOOBIG: too many directories or xattrs for one transaction.  VS_ERR_ACCES:
 * user data would go to a directory that is readable against the caller's umask or beyond the
 * audience.
 */
enum vs_err VS_MUST_USE vfs_place(struct fs *fs, struct vfs_call *c, struct vfs_placement *p);

/* vfs_unlink or vfs_rmdir with a condition, which is not called for a free name. */
enum vs_err VS_MUST_USE vfs_remove_if(struct fs *fs, struct vfs_call *c, uint64_t dir,
				      struct bytes name, bool is_dir,
				      struct vfs_condition condition, uint64_t *removed);

/* Set or remove an xattr of id.  VS_ERR_CHANGED: /top/below does not lead to it. */
enum vs_err VS_MUST_USE vfs_change_xattr_at(struct fs *fs, struct vfs_call *c, uint64_t id,
					    struct bytes top, struct bytes below,
					    struct vfs_xattr x);

/* The same for its mode.  VS_ERR_PERM: the caller is not the owner. */
enum vs_err VS_MUST_USE vfs_change_mode_at(struct fs *fs, struct vfs_call *c, uint64_t id,
					   struct bytes top, struct bytes below,
					   struct vfs_mode_change change);

#define VFS_REMOVALS_MAX 64u

struct vfs_removal {
	uint64_t dir;
	struct bytes name;
	bool is_dir;
	struct vfs_condition condition;
	uint64_t id; /* what had the name at the caller's lookup */
	bool done;   /* out */
};
/*
 * Remove names in one transaction.  Their ids ascend.  Those that are refused, have changed or do
 * not fit are not done, which is no error; vfs_remove_if decides about them.
 */
enum vs_err VS_MUST_USE vfs_remove_many(struct fs *fs, struct vfs_call *c,
					struct vfs_removal *const *names, uint32_t count);
/* After vfs_changed: let go of what lost its name (0: nothing), unless the kernel has it (V9). */
void vfs_let_go(struct fs *fs, uint64_t id);

/*
 * Append a committed range of file `from` to a file of vfs_tmpfile by sharing its chunks, at any
 * alignment.  *done may be less than len.  VS_ERR_NOTSUP: use vfs_copy.
 */
enum vs_err VS_MUST_USE vfs_splice(struct fs *fs, struct vfs_call *c, uint64_t from, uint64_t off,
				   uint64_t len, struct vfs_handle *to, uint64_t *done);

/* Create the directory OBJECT_HIDDEN_ROOT unless it exists. */
enum vs_err VS_MUST_USE vfs_make_hidden_root(struct fs *fs, struct vfs_call *c);

#endif
