/*
 * files: the file system for users that have no kernel and work with whole files.
 *
 * This is all that the S3 endpoint sees of fs/.  It includes no other header of fs/, so drafts,
 * owners, the kernel's caches and the inode table stay hidden.
 *
 * Such a user reads only what is committed, and changes a name in one transaction that may depend
 * on what has the name.  It also does what the kernel does for a mount: it checks permissions with
 * files_check_access, and reports its changes with vfs_changed.
 *
 * Any operation may block, and may fail with VS_ERR_NOENT for an id that is gone, or with an error
 * of the replica.  Those that change something may also fail with VS_ERR_NOSPC, _DQUOT or _ROFS.
 *
 * Thread rule: thread-safe.  Call between fs_enter and fs_leave, unless noted otherwise.
 */
#ifndef VS_FS_FILES_H
#define VS_FS_FILES_H

#include "engine/object/object.h"
#include "engine/object/object_date.h"

struct fs;
struct handle_entry;
struct replica;
struct vfs_handle; /* an open file */

/* --- the extended attributes that the file system treats specially --- */

/* The prefix of an object's headers, which are not listed, and that of its user metadata. */
#define VFS_XATTR_HEADER "user.s3."
#define VFS_XATTR_METADATA VFS_XATTR_HEADER "x-amz-meta-"
/* The first change of the content empties this.  The commit removes it and the user metadata. */
#define VFS_XATTR_DIGEST "trusted.veristore.digest"
/* The commit also removes these two, which release 0.4.0 stored. */
#define VFS_XATTR_STAMP "user.s3-stamp"
#define VFS_XATTR_EARLY "trusted.veristore.early"
#define VFS_XATTR_PARTS "trusted.veristore.parts"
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

/* Whether a commit leaves this content-encoding header, because the first bytes can confirm it. */
bool files_commit_keeps_encoding(struct bytes encoding);

/* --- the file system --- */

/* False: the replica is replacing its store.  Wait for no client before fs_leave. */
bool fs_enter(struct fs *fs);
void fs_leave(struct fs *fs);
/* A request waits for the calls between these two.  Health reports it if they take too long. */
uint32_t files_begin_serving(struct fs *fs);
void files_end_serving(struct fs *fs, uint32_t slot);
/* This may be called at any time. */
struct replica *files_replica(const struct fs *fs);
/* Whether a change can expect an answer.  Does not block. */
bool fs_has_leader(struct fs *fs);
/* Wait until reads show everything that any node had committed before the call (P4). */
enum vs_err VS_MUST_USE files_catch_up(struct fs *fs);

/* --- reading; a new file does not exist before its first commit --- */

/*
 * Added to the change counter of a directory into which something is moved or linked, so that a
 * listing can tell.  The first move of a new file only publishes it, and counts as its creation.
 */
#define FILES_MOVE_CHANGES 1024u

struct files_attr {
	uint64_t id, size, nlink; /* the size of a directory is the number of its entries */
	uint32_t mode, uid, gid;
	uint32_t flags; /* OBJECT_USER_FLAGS */
	int64_t mtime_ns, ctime_ns, btime_ns;
	struct object_date date; /* of the content */
	int64_t moved_ns;        /* not 0 if it has had another name; see files_date_of_name */
	uint64_t content;        /* the id of its extents */
	uint64_t change;         /* counts the changes of its record */
};

struct vfs_name {
	uint64_t id;
	bool is_dir;
	uint8_t len;
	char text[KEY_NAME_MAX];
};

enum vs_err VS_MUST_USE files_stat(struct fs *fs, uint64_t id, struct files_attr *out);
/* name is neither "." nor "..".  The reserved directories of the root are not found. */
enum vs_err VS_MUST_USE files_find(struct fs *fs, uint64_t dir, struct bytes name,
				   struct files_attr *out);
/* Whether anything has that name, even a file that is not committed yet. */
bool files_name_is_taken(struct fs *fs, uint64_t dir, struct bytes name);
/* The first entry of dir that is not below `from` in byte order, committed or not.  VS_ERR_END. */
enum vs_err VS_MUST_USE files_next_name(struct fs *fs, uint64_t dir, struct bytes from,
					struct vfs_name *out);
/* Raise *time_ns to when file id got this name. */
enum vs_err VS_MUST_USE files_date_of_name(struct fs *fs, uint64_t dir, struct bytes name,
					   uint64_t id, int64_t *time_ns);

/* As getxattr(2): with cap 0 it gives only the length.  VS_ERR_NODATA, _RANGE, _NOTSUP. */
enum vs_err VS_MUST_USE vfs_getxattr(struct fs *fs, uint64_t id, struct bytes name, void *buf,
				     size_t cap, size_t *len);
/* Call `each` for the attributes below VFS_XATTR_HEADER of up to VFS_PLACE_XATTR_MAX bytes. */
typedef void vfs_header_fn(void *arg, struct bytes name, struct bytes value);
enum vs_err VS_MUST_USE files_each_header(struct fs *fs, uint64_t id, vfs_header_fn *each,
					  void *arg);

/* --- permissions, as Linux checks them; uid 0 has all --- */

/* Who asks, and what comes of it.  A user without a kernel sets only its ids and callbacks. */
struct vfs_call {
	uint32_t uid, gid, umask;
	uint32_t thread, view; /* of a kernel's request; else 0.  view: alias.h */
	bool of_program;       /* on the mount, so it may be acting under one of its locks */
	bool closes;           /* it is the flush of a descriptor */
	bool kill_priv;        /* in: the caller may not keep suid and sgid of what it changes */
	bool killed;    /* out: it lost them, which a kernel that caches the mode has to hear */
	uint64_t index; /* out: last log index of this operation; 0 when it changed nothing */
	/* Whether gid is a supplementary group of the caller; NULL: it has none. */
	bool (*in_group)(void *caller, uint32_t gid);
	/* Asked after a conflict.  True: do not try again, but fail with VS_ERR_TIMEOUT.  May be
	 * NULL. */
	bool (*has_given_up)(void *caller);
	void *caller;
	/* Of a write that a later worker may inherit: its enum request_progress.  Or NULL. */
	_Atomic uint8_t *progress;
	uint64_t request;                  /* the kernel's number of it; or 0 */
	struct handle_entry *cached_reply; /* on a supervised client (handle_table.h); or NULL */
	bool commit_decides; /* a commit of the file's draft is its decisive transaction */
};

enum vfs_access { VFS_MAY_SEARCH = 1, VFS_MAY_WRITE = 2, VFS_MAY_READ = 4 };
/* Check the mode, and the ACL unless the id is 0.  VS_ERR_ACCES. */
enum vs_err VS_MUST_USE files_check_access(struct fs *fs, const struct vfs_call *c,
					   const struct files_attr *a, uint32_t access);
/* Check that the user may add a name to dir, or take one from `entry`.  VS_ERR_ACCES, _PERM. */
enum vs_err VS_MUST_USE files_check_rename(struct fs *fs, const struct vfs_call *c,
					   const struct files_attr *dir,
					   const struct files_attr *entry);
/*
 * The owner and mode that the committed content had, if a program that is writing the file has
 * changed them.  A reader must pass both.  VS_ERR_NODATA: the file's own decide alone.
 */
enum vs_err VS_MUST_USE files_former_access(struct fs *fs, uint64_t id, struct files_attr *out);

/* An audience is the set of users who could read all sources of a copy. */
#define AUDIENCE_BYTES_MAX 2048u

/* Zeroed, it has everybody.  One that outgrows its buffer has only root from then on. */
struct audience {
	size_t len;
	uint8_t encoded[AUDIENCE_BYTES_MAX];
};

static inline struct bytes audience_bytes(const struct audience *a)
{
	return bytes_of(a->encoded, a->len);
}

/* Keep only the users who have that access to the object, or who are in another, encoded audience.
 */
enum vs_err VS_MUST_USE files_restrict_audience(struct fs *fs, const struct files_attr *a,
						uint32_t access, struct audience *audience);
void audience_intersect(struct audience *audience, struct bytes other);

/* --- the writers on mounts; do not call these from the check of a condition --- */

/* Whether any mount may have uncommitted bytes of the file.  It asks no other mount. */
bool files_has_writers(struct fs *fs, uint64_t id);
/* Have the writers in place commit.  VS_ERR_TIMEOUT: one is silent or late. */
enum vs_err VS_MUST_USE files_collect_writes(struct fs *fs, uint64_t id);
/* The same, but VS_ERR_CHANGED if the file's change counter then differs from `change`. */
enum vs_err VS_MUST_USE files_collect_since(struct fs *fs, uint64_t id, uint64_t change);
/* Call before a change whose condition is on_content. */
void files_prepare_condition(struct fs *fs, uint64_t id);
/* Call before a removal, so that its condition sees stores.  True: another mount writes or maps it.
 */
bool files_prepare_removal(struct fs *fs, uint64_t id);

/* --- content --- */

/* Open the committed version.  Reads see later commits, so compare the attributes afterwards. */
enum vs_err VS_MUST_USE files_open(struct fs *fs, struct vfs_call *c, uint64_t id,
				   struct vfs_handle **out);
/* Create a file without a name, for vfs_place.  It ends with this node's session. */
enum vs_err VS_MUST_USE files_open_temporary(struct fs *fs, struct vfs_call *c, uint64_t dir,
					     uint32_t mode, struct vfs_handle **out);
/* What is still dirty when the last handle goes is committed. */
void vfs_release(struct fs *fs, struct vfs_handle *h);
/* *got is less than len only at the end of the file. */
enum vs_err VS_MUST_USE vfs_read(struct fs *fs, struct vfs_handle *h, uint64_t off, void *buf,
				 size_t len, size_t *got);
/* Wait until there is space for len more bytes, which the tier may have to make.  VS_ERR_NOSPC. */
enum vs_err VS_MUST_USE space_check(struct fs *fs, uint64_t len);
/* Whether the volume of dir has room for a file of len bytes in place of file `old`, or 0. */
enum vs_err VS_MUST_USE files_check_quota(struct fs *fs, uint64_t dir, uint64_t old, uint64_t len);
/*
 * Write all of buf.  place: the offset counts even on an append handle (the
 * kernel writes back a mapped page).  VS_ERR_FBIG, VS_ERR_NOSPC.
 */
enum vs_err VS_MUST_USE vfs_write(struct fs *fs, struct vfs_call *c, struct vfs_handle *h,
				  uint64_t off, const void *buf, size_t len, bool place);
/* Append a range of `from` to `to`, whose size is to_off, sharing the chunks.  *done may be short.
 */
enum vs_err VS_MUST_USE files_share(struct fs *fs, struct vfs_call *c, struct vfs_handle *from,
				    uint64_t off, uint64_t len, struct vfs_handle *to,
				    uint64_t to_off, uint64_t *done);
uint64_t vfs_handle_id(const struct vfs_handle *h);

/* --- changing names and attributes; the caller checks the permissions --- */

/* What has a name that is about to change. */
struct vfs_target {
	struct files_attr attr;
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
	/* Unless NULL: the directory's record must still be this one, or else VS_ERR_CHANGED. */
	const struct files_attr *same_dir;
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
		*file; /* of files_open_temporary, with the content, and read-only after; or else */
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
	uint64_t like_in; /* unless 0: it gets the permissions of a new file in that directory */
	struct vfs_condition condition;
	struct vfs_token token; /* the transaction removes it; VS_ERR_NODATA: it is gone */
	struct files_attr attr; /* out: of what has the name now */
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
 * audience.  VS_ERR_XDEV: the file was made in another volume.
 */
enum vs_err VS_MUST_USE vfs_place(struct fs *fs, struct vfs_call *c, struct vfs_placement *p);

/* unlink or rmdir with a condition, which is not called for a free name. */
enum vs_err VS_MUST_USE vfs_remove_if(struct fs *fs, struct vfs_call *c, uint64_t dir,
				      struct bytes name, bool is_dir,
				      struct vfs_condition condition, uint64_t *removed);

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
enum vs_err VS_MUST_USE files_remove_many(struct fs *fs, struct vfs_call *c,
					  struct vfs_removal *const *names, uint32_t count);

/* Set or remove an xattr of id.  VS_ERR_CHANGED: /top/below does not lead to it. */
enum vs_err VS_MUST_USE files_change_xattr_at(struct fs *fs, struct vfs_call *c, uint64_t id,
					      struct bytes top, struct bytes below,
					      struct vfs_xattr x);
/* The same for its mode.  VS_ERR_PERM: the user is not the owner. */
enum vs_err VS_MUST_USE files_change_mode_at(struct fs *fs, struct vfs_call *c, uint64_t id,
					     struct bytes top, struct bytes below,
					     struct vfs_mode_change change);

/* Create directory id, which is OBJECT_HIDDEN_ROOT plus a volume and which no mount shows, unless
 * it exists. */
enum vs_err VS_MUST_USE files_make_hidden_root(struct fs *fs, struct vfs_call *c, uint64_t id);
/* These have no condition, so they are for what lies below that directory, or has no name. */
enum vs_err VS_MUST_USE files_set_mtime(struct fs *fs, struct vfs_call *c, uint64_t id,
					int64_t mtime_ns);
/* VS_ERR_EXIST, _NODATA, _NOTSUP, _PERM, _TOOBIG, _INVAL (malformed ACL). */
enum vs_err VS_MUST_USE vfs_setxattr(struct fs *fs, struct vfs_call *c, uint64_t id,
				     struct bytes name, struct bytes value, uint32_t flags);
enum vs_err VS_MUST_USE vfs_removexattr(struct fs *fs, struct vfs_call *c, uint64_t id,
					struct bytes name);

/*
 * Whether any mount may have directory id as a bind mount or working directory (V35).  It asks
 * them, and is true also if that cannot be found out quickly.
 */
bool files_may_be_held(struct fs *fs, uint64_t id);

/*
 * Tell this node's kernel that the name in dir and object id (0: none) have changed.  Call it after
 * fs_leave, because the kernel may be waiting for a pause to end.
 */
void vfs_changed(struct fs *fs, uint64_t dir, struct bytes name, uint64_t id);
/* After that, let go of what has lost its name (0: nothing), unless the kernel has it. */
void files_let_go(struct fs *fs, uint64_t id);

#endif
