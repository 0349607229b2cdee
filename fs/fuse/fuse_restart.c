/* fuse_restart: finds out whether a request shows a reader that starts again (restart.h). */
#include "fs/coherence/restart.h"
#include "fs/fuse/journal.h"
#include "fs/fuse/kernel.h"
#include "fs/fuse/proc.h"
#include "fs/fuse/shrink.h"
#include "fs/state/ledger.h"

#include <stdatomic.h>

#define CATCH_UP_NS UINT64_C(1000000000)

struct lookup {
	struct restart_lookup base;
	dev_t device;
	const char *name;
};

static bool is_stat(const struct restart_lookup *l)
{
	return proc_is_statting(l->thread);
}

static bool is_mounted_over(const struct restart_lookup *base)
{
	const struct lookup *l = (const struct lookup *)base;

	return proc_is_mount_point(l->device, l->name);
}

enum vs_err fuse_choose_view(fuse_req_t req, const char *name, struct vfs_attr *a)
{
	const struct fuse_glue *g = fuse_glue_of(req);
	const struct lookup l = {{fuse_ops_request()->caller, is_stat, is_mounted_over},
				 g->device,
				 name};
	enum vs_err err;

	if (S_ISREG(a->mode))
		restart_look_up(g->fs, a->id, &l.base);
	err = view_attr(g->fs, VIEW_LOOKUP, a);
	if (!err)
		(void)shrink_before_entry(req, a);
	return err;
}

static struct fuse_path_walk *walk_of(fuse_req_t req)
{
	return &fuse_glue_of(req)->walks[fuse_ops_request()->caller % FUSE_WALK_SLOTS];
}

void fuse_note_found(fuse_req_t req, const struct vfs_attr *a)
{
	struct fuse_path_walk *walk = walk_of(req);

	walk->found = fuse_node_of(fuse_glue_of(req), a->id, a->view);
	if (walk->refused == a->id)
		walk->found_again = true;
}

/*
 * The lookup may have been cached, or its note overwritten.  So before the view's readers lose
 * their version, ESTALE has the kernel walk the path again (do_filp_open).
 */
enum vs_err fuse_find_origin(fuse_req_t req, uint64_t id, bool writes, bool *by_name)
{
	const struct rawreq *raw = fuse_ops_request();
	struct fuse_path_walk *walk = walk_of(req);
	struct fs *fs = fuse_fs_of(req);
	uint64_t refused = id;
	bool repeats;

	*by_name = true;
	if (fs_config(fs)->entry_timeout_ms)
		return VS_OK;
	if (!raw->caller && !writes)
		return restart_trace_open(fs, id, raw->view, by_name);
	repeats = atomic_compare_exchange_strong(&walk->refused, &refused, 0);
	*by_name = atomic_exchange(&walk->found, 0) ==
			   fuse_node_of(fuse_glue_of(req), id, raw->view) ||
		   (repeats && walk->found_again) || !restart_is_pinned(fs, id, raw->view);
	if (*by_name || repeats || writes)
		return VS_OK;
	walk->found_again = false;
	walk->refused = id;
	return VS_ERR_STALE;
}

enum vs_err fuse_restart_stat(fuse_req_t req, uint64_t id)
{
	const struct rawreq *raw = fuse_ops_request();
	uint64_t off;

	if (!restart_is_pinned(fuse_fs_of(req), id, raw->view))
		return VS_OK;
	if (proc_is_in_fstat(raw->caller, &off))
		return restart_stat(fuse_fs_of(req), id, raw->view, raw->caller, &off);
	if (proc_shows_calls(raw->caller))
		return VS_OK;
	return restart_stat(fuse_fs_of(req), id, raw->view, raw->caller, NULL);
}

/* Reads need no barrier, and go on without a majority.  But a new start is like an open. */
static void catch_up(struct fs *fs)
{
	uint64_t end_ns = opstats_now_ns() + CATCH_UP_NS;

	if (fs_has_leader(fs))
		(void)!cache_fresh(fs, 0, 0, &(struct vs_cancel){opstats_has_passed, &end_ns});
}

static enum vs_err VS_MUST_USE error_of(enum restart result)
{
	return result == RESTART_REFUSE ? VS_ERR_STALE : VS_OK;
}

enum vs_err fuse_restart_read(fuse_req_t req, struct vfs_handle *h)
{
	const uint32_t caller = fuse_ops_request()->caller;
	struct fs *fs = fuse_fs_of(req);
	enum restart result;
	uint64_t off, len;
	bool is_hidden;

	if (restart_may_lag(fs, h) && proc_is_reading(caller, false, &off, &len) && !off)
		catch_up(fs);
	if (!restart_is_possible(fs, h))
		return VS_OK;
	/* Before Linux 6.5 each part of a sendfile gets here, and /proc shows where the call began.
	 */
	is_hidden = !proc_shows_calls(caller) || proc_is_reading(caller, true, &off, &len);
	if (!is_hidden && proc_is_reading(caller, false, &off, &len)) {
		result = restart_read(fs, h, caller, off, len);
		if (result == RESTART_FOLLOW)
			view_locked(fs, h);
	} else {
		result = restart_seek(fs, h, caller);
		if (result == RESTART_KEEP && is_hidden)
			restart_watch_read(fs, h);
	}
	return error_of(result);
}

enum vs_err fuse_restart_uncached(fuse_req_t req, struct vfs_handle *h, uint64_t off, uint64_t len)
{
	struct fs *fs = fuse_fs_of(req);
	enum restart result;

	if (!off && restart_may_lag(fs, h))
		catch_up(fs);
	if (!restart_is_possible(fs, h))
		return VS_OK;
	result = restart_read(fs, h, fuse_ops_request()->caller, off, len);
	if (result == RESTART_FOLLOW)
		view_locked(fs, h);
	else if (result == RESTART_KEEP)
		restart_poll(fs, h, off);
	return error_of(result);
}

/* For a READ of the pages from page_off on. */
static enum restart restarts(struct fs *fs, struct vfs_handle *h, uint64_t page_off)
{
	const uint32_t caller = fuse_ops_request()->caller;
	uint64_t off, len;

	if (!proc_shows_calls(caller))
		return page_off ? RESTART_KEEP : restart_first_page(fs, h);
	if (!proc_is_reading(caller, true, &off, &len))
		return RESTART_KEEP;
	/* A call from offset 0 that asks for a later page may have sent the first one already. */
	return restart_read(fs, h, caller, !off && page_off ? 1 : off, len);
}

/* Let the kernel's inode show the version of h's view, except for the pages of this READ. */
static void change_version(fuse_req_t req, struct vfs_handle *h, struct span read)
{
	struct fuse_glue *g = fuse_glue_of(req);
	struct view_version to;

	if (view_announce_version(g->fs, h, &to))
		return;
	kernel_change_version(g, h, read, &to);
	if (to.may_be_longer)
		view_note_raised(h, to.size);
}

/* The ledger shows the new version before the kernel has it, so the next worker may have to finish.
 */
bool fuse_restart_splice(fuse_req_t req, struct vfs_handle *h, uint64_t off, uint64_t len)
{
	_Atomic uint8_t unnoted = LEDGER_NOT_BEGUN;
	_Atomic uint8_t *noted = journal_progress(fuse_ops_request()->unique);
	_Atomic uint8_t *progress = noted ? noted : &unnoted;
	const bool was_interrupted = *progress == LEDGER_FOLLOWING;
	enum restart result = RESTART_KEEP;

	if (restart_is_possible(fuse_fs_of(req), h)) {
		*progress = LEDGER_FOLLOWING;
		result = restarts(fuse_fs_of(req), h, off);
	}
	if (result == RESTART_FOLLOW || was_interrupted)
		change_version(req, h, (struct span){off, off + len});
	*progress = LEDGER_BEGUN;
	return result == RESTART_REFUSE;
}
