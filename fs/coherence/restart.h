/*
 * restart: a pinned view (view.h) follows the file when its readers start again.
 *
 * The kernel serves cached reads without a request, and READ does not say where the program reads.
 * But a pinned view has no cached attributes, so GETATTR precedes each read(2), and the caller can
 * learn its offset.  sendfile and splice send no GETATTR since Linux 6.5; dropping pages makes them
 * send a READ.
 *
 * A reader starts again when it reads from offset 0, or when it has asked for the size by name and
 * then jumps, as a web server with cached descriptors does for a range.
 *
 *   V24  A thread that has locked any file since the overwrite gets the present size and bytes.
 *        While another reader of its view is part-way, it gets VS_ERR_STALE instead.
 *
 * Thread rule: thread-safe.  Functions that take an inode need its claim; the others take it.
 */
#ifndef VS_FS_RESTART_H
#define VS_FS_RESTART_H

#include "fs/record/inode.h"

enum restart {
	RESTART_KEEP,
	RESTART_FOLLOW, /* the view follows now, and the caller drops its pages */
	RESTART_REFUSE, /* fail the request with VS_ERR_STALE (V24) */
};

/* Whether h may have read before, and this node may not have applied the latest replacement yet. */
bool restart_may_lag(struct fs *fs, const struct vfs_handle *h);
/* Whether h reads a version that another node has replaced, and could follow the file. */
bool restart_is_possible(struct fs *fs, struct vfs_handle *h);
/* A thread has locked file i, which is not claimed, so its other descriptors of it follow. */
void restart_lock_file(struct fs *fs, struct inode *i, uint32_t thread);
/* A thread has got a lock, through a descriptor of `opener`.  Call after refresh_files. */
void restart_note_lock(struct fs *fs, uint32_t thread, uint32_t opener);

/* A thread reads len bytes (0: unknown) through such a handle. */
enum restart restart_read(struct fs *fs, struct vfs_handle *h, uint32_t thread, uint64_t off,
			  uint64_t len);
/* It seeks to the end, or reads at an unknown offset.  This drops the pages itself. */
enum restart restart_seek(struct fs *fs, struct vfs_handle *h, uint32_t thread);
/* It fills pages.  Only the first READ counts, because a mapping is part-way from then on. */
enum restart restart_first_fault(struct fs *fs, struct vfs_handle *h, uint32_t thread);
/* After a read without GETATTR: let the view follow if its readers wait at the end. */
void restart_poll(struct fs *fs, struct vfs_handle *h, uint64_t off);

/* Whether a new handle should bypass the page cache: all its reads would send the same READ. */
bool restart_needs_offsets(struct fs *fs, const struct vfs_handle *h);
/* A pinned reader is about to read(2) at an unknown offset.  A READ shows one in the first page.
 */
void restart_watch_read(struct fs *fs, struct vfs_handle *h);
/* It fills the first page, for an unknown caller.  As restart_read. */
enum restart restart_first_page(struct fs *fs, struct vfs_handle *h);

/* Whether that view is pinned and could follow.  Only then does the next function apply. */
bool restart_is_pinned(struct fs *fs, uint64_t id, uint32_t number);
/*
 * A thread asks for its attributes: by fstat at offset *off, or with NULL in an unknown way.  The
 * view follows if its only reader is about to read again from the start, or if it waits at the end
 * and has to notice a truncation, as tail -f does.  Several readers follow once all wait at the
 * end.
 */
enum vs_err VS_MUST_USE restart_stat(struct fs *fs, uint64_t id, uint32_t number, uint32_t thread,
				     const uint64_t *off);

/*
 * An unknown caller opens that view for reading.  *by_name: it may keep a replaced version, because
 * its lookup came first; an open through a bind mount may not.  VS_ERR_STALE has the kernel repeat
 * the call (do_filp_open), which shows whether there is a lookup.  No call gets that twice.
 */
enum vs_err VS_MUST_USE restart_trace_open(struct fs *fs, uint64_t id, uint32_t number,
					   bool *by_name);

/* What a lookup of a file with a pinned view has to know.  Neither function is quick. */
struct restart_lookup {
	uint32_t thread;
	bool (*is_stat)(const struct restart_lookup *l);
	/* Another view would make the kernel drop the name, and detach that mount (d_invalidate).
	 */
	bool (*is_mounted_over)(const struct restart_lookup *l);
};
/* Call before view_attr chooses the view for a name of file id. */
void restart_look_up(struct fs *fs, uint64_t id, const struct restart_lookup *l);
/* Another node has replaced the file.  The claim is released meanwhile. */
void restart_replaced(struct fs *fs, struct inode *i);
/* Later locks count for the views that are pinned now.  The claim is released meanwhile. */
void restart_note_pinned(struct fs *fs, struct inode *i);

#endif
