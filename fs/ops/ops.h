/*
 * ops: what the operations share with each other, and with restores of snapshots.
 *
 * Thread rule: thread-safe; functions that take an inode need the inode lock.
 */
#ifndef VS_FS_OPS_H
#define VS_FS_OPS_H

#include "engine/object/stored_digest.h"
#include "fs/coherence/cache.h"
#include "fs/coherence/notify.h"
#include "fs/draft/draft.h"
#include "fs/ops/vfs.h"

/* --- names (dir.c, remove.c) --- */

/* Whether an entry may have this name. */
enum vs_err VS_MUST_USE dir_check_name(struct bytes name);
/*
 * Whether the name, which has no entry, leads to the reserved directory.  While a user's entry has
 * its usual name, that is followed by ".veristore".
 */
bool dir_is_reserved(struct fs *fs, uint64_t dir, struct bytes name, const char *reserved);
#define DIR_RECOVERED ".recovered" /* each volume has one, too */
/* VS_ERR_XDEV: the two objects are in different volumes. */
enum vs_err VS_MUST_USE dir_check_same_volume(struct fs *fs, uint64_t a, uint64_t b);
/* Before object id loses its name in dir.  VS_ERR_PERM: it is the directory of a volume. */
enum vs_err VS_MUST_USE dir_check_no_volume(struct fs *fs, uint64_t dir, uint64_t id);
/* Open a file whose create an earlier worker has stored.  VS_ERR_NOENT: others have taken it over.
 */
enum vs_err VS_MUST_USE dir_open_created(struct fs *fs, uint64_t id, uint32_t open_flags,
					 struct vfs_handle **h);
#define DIR_DOTS 2u /* listing positions of "." and ".." */
/* List those of the two that follow *off, and advance it.  False: the reader has enough. */
bool dir_list_dots(uint64_t dir, uint64_t parent, uint64_t *off, vfs_dirent_fn each, void *arg);
enum dir_change { DIR_ADD = 1, DIR_REMOVE = 2 };
/* Begin a change (enum dir_change) of the entries of dir in t.  VS_ERR_NOTDIR, _PERM. */
enum vs_err VS_MUST_USE dir_txn_change(struct fs *fs, struct txn *t, uint64_t dir, uint32_t change,
				       int64_t now);
/*
 * Give the new object o its owner, and what it inherits from directory `parent`.  The default ACL
 * is read from directory acl_dir.  It gets the permission bits `granted` in any case.
 */
enum vs_err VS_MUST_USE dir_txn_inherit(struct fs *fs, const struct vfs_call *c, struct txn *t,
					uint64_t acl_dir, const struct object *parent, uint64_t id,
					uint32_t granted, struct object *o);
/* Ask the condition about the locked inode i with this record; i NULL: about a free name. */
enum vs_err VS_MUST_USE dir_check_condition(struct fs *fs, struct vfs_condition condition,
					    const struct inode *i, const struct object *o);
/*
 * err refuses a change because of the object that entry e (NULL: none) names.  A barrier may
 * lie between the two reads, so it stands only if the name is unchanged; otherwise VS_ERR_COND.
 */
enum vs_err VS_MUST_USE dir_confirm_refusal(struct fs *fs, uint64_t dir, struct bytes name,
					    const struct object_entry *e, enum vs_err err);
/* End an attempt in dir with the condition's path.  If that holds, `outcome` is returned. */
enum vs_err VS_MUST_USE dir_txn_require_path(struct fs *fs, struct txn *t,
					     struct vfs_condition condition, uint64_t dir,
					     enum vs_err outcome);
/* Before o loses a name on that condition: have later writes fail, if they would vanish. */
void dir_supersede(struct vfs_condition condition, struct object *o);
/*
 * V9: a thread that has just looked the replaced file up may still open it.  A grace period covers
 * that.  It also needs no FORGET, which never comes for a file that another node has just created.
 */
static inline bool dir_keeps_replaced(const struct fs *fs)
{
	return !fs->is_shared;
}

/*
 * Adds the loss of the name of o in dir; the record goes when it was the last, nobody
 * has it open and it need not be kept until the kernel forgets it.  A directory goes, if it is
 * empty.
 */
enum vs_err VS_MUST_USE dir_txn_drop_name(struct fs *fs, struct txn *t, uint64_t dir,
					  struct inode *i, const struct object_raw *raw,
					  struct object *o, int64_t now, bool keep);
/* After the transaction of dir_txn_drop_name succeeded. */
void dir_name_dropped(struct fs *fs, struct inode *i, const struct object *o, bool keep);
/* Nothing uses the nameless object any more: release it, and return to NAME_LINKED. */
void dir_delete(struct fs *fs, struct inode *i);
/* Take back a pending file of this session, as if it had never been created. */
enum vs_err VS_MUST_USE dir_remove_pending(struct fs *fs, uint64_t id);

/* --- data (file.c, open.c, write.c) --- */

/* For a reader of committed content.  The kernel has checked only the present permissions. */
enum vs_err VS_MUST_USE open_check_former_access(struct fs *fs, const struct vfs_call *c,
						 struct keyspace *keys, uint64_t id,
						 const struct object *o);
/*
 * The record of the version that h reads at off.  A handle of the kernel reads the present one. One
 * of the daemon itself reads a version from its start to its end (F95).  VS_ERR_STALE: it is gone.
 */
enum vs_err VS_MUST_USE file_get_version(struct fs *fs, struct vfs_handle *h, uint64_t off,
					 struct object_raw *raw, struct object *o);
/* How many of len bytes at off lie before size. */
static inline size_t clip(uint64_t size, uint64_t off, size_t len)
{
	if (off >= size)
		return 0;
	return size - off < len ? (size_t)(size - off) : len;
}

/* --- attributes (attr.c, xattr.c) --- */

/* Whether the caller belongs to the group. */
bool attr_in_group(const struct vfs_call *c, uint32_t gid);
/*
 * Call before the content of the locked inode changes.  Removes security.capability,
 * VFS_XATTR_DIGEST, and the set-id bits that the caller may not keep.  VS_ERR_PERM: the object has
 * one of the flags in `forbidden`.  end: the content changes only if it is shorter; or UINT64_MAX.
 */
enum vs_err VS_MUST_USE attr_before_write(struct fs *fs, struct inode *i, struct vfs_call *c,
					  struct record_copy *r, uint32_t forbidden, uint64_t end);
/* Commit writes in place if new readers wait for that (metadata.h). */
void attr_after_permissions(struct fs *fs, struct inode *i);
/* Change o->mode; the caller stores o.  VS_ERR_PERM: that would change another user's object. */
enum vs_err VS_MUST_USE attr_txn_change_mode(struct update *u, uint64_t id, struct object *o,
					     struct vfs_mode_change change);
struct acl;
/* name is ACL_ACCESS or ACL_DEFAULT.  VS_ERR_NODATA: there is none. */
enum vs_err VS_MUST_USE xattr_load_acl(struct fs *fs, uint64_t id, const char *name,
				       struct acl *out);
/* ACL of a new object in a directory: sets o's mode and flags, adds xattrs to t. */
enum vs_err VS_MUST_USE xattr_inherit(struct fs *fs, struct txn *t, uint64_t dir,
				      const struct object *dir_o, uint64_t id, uint32_t umask,
				      uint32_t granted, struct object *o);
/* Give object `to` the access ACL of object `from` with that mode, or with `from` 0 none. */
enum vs_err VS_MUST_USE xattr_txn_copy_acl(struct fs *fs, struct txn *t, uint64_t from, uint64_t to,
					   uint32_t mode);
/* vfs_listxattr in any keyspace.  old: leave out security.capability. */
enum vs_err VS_MUST_USE xattr_list(struct keyspace *ks, uint64_t id, const struct object *o,
				   bool privileged, bool old, void *buf, size_t cap, size_t *len);
/* Whether the object has security.capability. */
enum vs_err VS_MUST_USE xattr_find_caps(struct fs *fs, uint64_t id, const struct object *o,
					bool *found);
/* If the directory was made for a key (VFS_XATTR_MADE), it no longer goes with its last one. */
enum vs_err VS_MUST_USE xattr_txn_adopt_dir(struct fs *fs, struct txn *t, uint64_t id,
					    const struct object *o);
/* The content of i is to change: empty its digest in t, and end its metadata with the commit. */
enum vs_err VS_MUST_USE xattr_txn_drop_description(struct fs *fs, struct txn *t, struct inode *i,
						   const struct object *o);

/* --- committed.c --- */

struct files_attr committed_attr(const struct object *o, uint64_t id);

#endif
