/*
 * restart: a pinned view (view.h) follows the file when its readers start again.
 *
 * The kernel serves cached reads without a request, and READ does not say where the program reads.
 * But a pinned view has no cached attributes, so GETATTR precedes each read(2), and the caller can
 * learn its offset.  sendfile and splice send no GETATTR since Linux 6.5; dropping pages makes them
 * send a READ.
 *
 * A reader starts again when it reads from offset 0, or when it has asked for the size by name and
 * then jumps, as a web server with cached descriptors does for a range.  locker.h has the rules for
 * locks.
 *
 * Thread rule: thread-safe.  Functions that take an inode need its claim; the others take it.
 */
#ifndef VS_FS_RESTART_H
#define VS_FS_RESTART_H

#include "fs/coherence/locker.h"

/* Whether h may have read before, and this node may not have applied the latest replacement yet. */
bool restart_may_lag(struct fs *fs, const struct vfs_handle *h);
/* Whether h reads a version that another node has replaced, and could follow the file. */
bool restart_is_possible(struct fs *fs, struct vfs_handle *h);
/* A thread has locked file i, which is not claimed, so its other descriptors of it follow. */
void restart_lock_file(struct fs *fs, struct inode *i, uint32_t thread);

/* A thread reads len bytes (0: unknown) through such a handle.  RESTART_FOLLOW: drop the pages. */
enum restart restart_read(struct fs *fs, struct vfs_handle *h, uint32_t thread, uint64_t off,
			  uint64_t len);
/* It seeks to the end, or reads at an unknown offset.  This drops the pages itself. */
enum restart restart_seek(struct fs *fs, struct vfs_handle *h, uint32_t thread);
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
/*
 * l is about to get a lock, or with NULL a fault to return.  The caller then refreshes the views
 * that have followed.  Returns the locker_openers of the others.  The claim is released meanwhile.
 */
uint64_t restart_before_lock(struct fs *fs, struct inode *i, const struct locker *l);

#endif
