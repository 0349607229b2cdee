/*
 * view: the page cache of a cluster node.  A single node has no views.
 *
 * A kernel inode has one size and one set of pages.  A view stands for one such inode of a file,
 * and its number is part of the FUSE node id.  A view with readers is bound to the content that
 * they opened.  When another node replaces the file, the view is pinned: it goes on showing the
 * old version, and lookups return another view.  So no reader gets a mixture (F95).
 *
 * A pinned view follows the file again when it is locked or written, when its readers start again
 * (restart.h), or when they have all polled for a second without reading anything, as tail -f does.
 * That of a running program does not.
 *
 * Pages stay from one open to the next while the file is unchanged.  For an open file the kernel
 * drops them when it sees another size or mtime.  So a reader that moves forward through a
 * growing file learns the new size only when it needs it, or after a second: else it would lose its
 * read-ahead with each append.  mapping.h has the rules for mappings.
 *
 * Only a reply can lower the kernel's size, and any notification voids the size in the replies
 * under way (fs/fuse/shrink.h).  So pages are dropped to watch a reader only once there are any.
 *
 * Thread rule: thread-safe.  Functions that take an inode need its claim; the others take it.
 */
#ifndef VS_FS_VIEW_H
#define VS_FS_VIEW_H

#include "fs/record/types.h"

#define VIEW_MAX 0x7fffu

struct inode;

/*
 * Attach a new handle to a view.  by_name: the open follows a lookup that returned this view.
 * *keep_pages: the kernel's pages are current.
 */
enum vs_err VS_MUST_USE view_open(struct fs *fs, struct vfs_handle *h, uint32_t number,
				  bool by_name, bool *keep_pages);
/* Whether h shares its view with a writable handle. */
bool view_has_writer(const struct vfs_handle *h);
/* Count the check before a read through h; call before view_attr with VIEW_READ. */
void view_count_read(struct fs *fs, struct vfs_handle *h);
/* Whether another node has made the file grow to *a while h is part-way. */
bool view_has_grown(struct fs *fs, struct vfs_handle *h, const struct vfs_attr *a);
/* Such a handle reads len bytes (0: unknown) at off.  True: that is a VIEW_SCAN. */
bool view_scans(struct fs *fs, struct vfs_handle *h, uint64_t off, uint64_t len);
struct view_version {
	uint64_t size;
	bool may_be_longer; /* than the kernel's size */
};
/* The version that h reads, which the kernel is about to get in place of its own. */
enum vs_err VS_MUST_USE view_announce_version(struct fs *fs, struct vfs_handle *h,
					      struct view_version *to);
/* Raise the kernel's size to that version's. */
void view_send_version_size(struct fs *fs, struct vfs_handle *h, const struct view_version *to);
/* It has got that longer size, and dropped the older pages. */
void view_note_raised(struct vfs_handle *h, uint64_t size);
/* The kernel is about to read pages through h. */
void view_fill(struct fs *fs, struct vfs_handle *h);
/*
 * That READ has met the end of the file at `end`.  If that is below the kernel's size, the reply
 * lowers it and voids the size in other replies under way, so it must not come from an outdated
 * record.  True: this node has caught up, so read again.
 */
bool view_catch_up_short(struct fs *fs, struct vfs_handle *h, uint64_t end);
/* A lock was taken through h: drop pages from before what its last holder wrote. */
void view_locked(struct fs *fs, struct vfs_handle *h);
/* The same before a direct read up to `end` returns, if h can be mapped for writing. */
void view_read_directly(struct fs *fs, struct vfs_handle *h, uint64_t end);

enum view_request {
	VIEW_LOOKUP, /* chooses a->view; the others are for the view given there */
	VIEW_STAT,
	VIEW_READ, /* the kernel checks its pages before a read */
	VIEW_SCAN, /* the same for a read that moves forward within the size that the kernel has */
	VIEW_WRITER,  /* a writable handle needs the present size */
	VIEW_SETATTR, /* this and the next hold kernel locks that a page notification may need */
	VIEW_RESIZE,
};
/*
 * Adjust the attributes of a reply.  VS_ERR_STALE: the pinned version is gone.  Unless the request
 * holds the kernel's lock of the inode, shrink.h has to see them next (V29).
 */
enum vs_err VS_MUST_USE view_attr(struct fs *fs, enum view_request request, struct vfs_attr *a);
/* Whether the file is open for writing.  If not, a single node's reply can do without view_attr. */
bool view_is_written(struct fs *fs, uint64_t id);

/* --- within the file system --- */

void view_close(struct fs *fs, struct inode *i, struct vfs_handle *h);
/* Whether h reads through a view, and which content; 0: the present one. */
bool view_content(const struct vfs_handle *h, uint64_t *content);
/* Whether h, of a claimed inode, reads an older version than the file or its draft has. */
bool view_hides_draft(struct fs *fs, const struct vfs_handle *h);
/* h is written to: its view follows the file. */
void view_unbind(struct vfs_handle *h);
/* This node begins to replace the file: views that are not pinned follow, as on one machine. */
void view_replacing(struct fs *fs, struct inode *i);

#endif
