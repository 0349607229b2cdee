/* fuse_restart: finds out whether a request shows a reader that starts again (restart.h). */
#include "fs/coherence/restart.h"
#include "fs/fuse/kernel.h"
#include "fs/fuse/proc.h"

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

	if (S_ISREG(a->mode))
		restart_look_up(g->fs, a->id, &l.base);
	return view_attr(g->fs, VIEW_LOOKUP, a);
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

static bool takes_long(void *since_ns)
{
	return opstats_now_ns() - *(const uint64_t *)since_ns > CATCH_UP_NS;
}

/* Reads need no barrier, and go on without a majority.  But a new start is like an open. */
static void catch_up(struct fs *fs)
{
	uint64_t since_ns = opstats_now_ns();

	if (fs_has_leader(fs))
		(void)!cache_fresh(fs, 0, 0, &(struct vs_cancel){takes_long, &since_ns});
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

	if (!restart_is_possible(fs, h))
		return RESTART_KEEP;
	if (!proc_shows_calls(caller))
		return page_off ? RESTART_KEEP : restart_first_page(fs, h);
	if (!proc_is_reading(caller, true, &off, &len))
		return RESTART_KEEP;
	/* A call from offset 0 that asks for a later page may have sent the first one already. */
	return restart_read(fs, h, caller, !off && page_off ? 1 : off, len);
}

bool fuse_restart_splice(fuse_req_t req, struct vfs_handle *h, uint64_t off, uint64_t len)
{
	struct fs *fs = fuse_fs_of(req);
	const enum restart result = restarts(fs, h, off);
	uint8_t last_byte = 0;
	struct vfs_attr a;
	size_t got;

	if (result != RESTART_FOLLOW || vfs_getattr(fs, vfs_handle_id(h), &a))
		return result == RESTART_REFUSE;
	if (a.size && vfs_read(fs, h, a.size - 1, &last_byte, 1, &got))
		a.size = 0;
	kernel_change_version(fuse_glue_of(req),
			      fuse_node_of(fuse_glue_of(req), a.id, fuse_ops_request()->view),
			      (struct span){off, off + len}, a.size, last_byte);
	return a.size < off + len && view_has_shrunk(fs, h, a.size);
}
