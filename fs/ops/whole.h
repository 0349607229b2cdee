/*
 * whole: the operations of fs/api/files.h that a mount does not have, in the terms of vfs.h.
 *
 * That header has their types and their contract.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_WHOLE_H
#define VS_FS_WHOLE_H

#include "fs/api/files.h"
#include "fs/ops/vfs.h"
#include "fs/state/audience.h"

/* --- reading (committed.c); a pending file does not exist, and drafts do not show --- */

/* The part of a that files.h shows. */
struct files_attr vfs_files_attr(const struct vfs_attr *a);

enum vs_err VS_MUST_USE vfs_stat_committed(struct fs *fs, uint64_t id, struct vfs_attr *out);
enum vs_err VS_MUST_USE vfs_find(struct fs *fs, uint64_t dir, struct bytes name,
				 struct vfs_attr *out);

enum vs_err VS_MUST_USE vfs_next_name(struct fs *fs, uint64_t dir, struct bytes from,
				      struct vfs_name *out);

enum vs_err VS_MUST_USE vfs_each_header(struct fs *fs, uint64_t id, vfs_header_fn *each, void *arg);

/* --- permissions (access.c), as Linux checks them; uid 0 has all --- */

enum vs_err VS_MUST_USE vfs_access(struct fs *fs, const struct vfs_call *c,
				   const struct vfs_attr *a, uint32_t access);
enum vs_err VS_MUST_USE vfs_access_name(struct fs *fs, const struct vfs_call *c,
					const struct vfs_attr *dir, const struct vfs_attr *entry);

enum vs_err VS_MUST_USE vfs_restrict_audience(struct fs *fs, const struct vfs_attr *a,
					      uint32_t access, struct audience *audience);

/* --- changing (place.c, remove.c, splice.c) --- */

enum vs_err VS_MUST_USE vfs_place(struct fs *fs, struct vfs_call *c, struct vfs_placement *p);

enum vs_err VS_MUST_USE vfs_remove_if(struct fs *fs, struct vfs_call *c, uint64_t dir,
				      struct bytes name, bool is_dir,
				      struct vfs_condition condition, uint64_t *removed);

enum vs_err VS_MUST_USE vfs_change_xattr_at(struct fs *fs, struct vfs_call *c, uint64_t id,
					    struct bytes top, struct bytes below,
					    struct vfs_xattr x);

enum vs_err VS_MUST_USE vfs_change_mode_at(struct fs *fs, struct vfs_call *c, uint64_t id,
					   struct bytes top, struct bytes below,
					   struct vfs_mode_change change);

enum vs_err VS_MUST_USE vfs_remove_many(struct fs *fs, struct vfs_call *c,
					struct vfs_removal *const *names, uint32_t count);
void vfs_let_go(struct fs *fs, uint64_t id);

/*
 * Append a committed range of file `from` to a file of vfs_tmpfile by sharing its chunks, at any
 * alignment.  *done may be less than len.  VS_ERR_NOTSUP: use vfs_copy.
 */
enum vs_err VS_MUST_USE vfs_splice(struct fs *fs, struct vfs_call *c, uint64_t from, uint64_t off,
				   uint64_t len, struct vfs_handle *to, uint64_t *done);

enum vs_err VS_MUST_USE vfs_make_hidden_root(struct fs *fs, struct vfs_call *c, uint64_t id);

#endif
