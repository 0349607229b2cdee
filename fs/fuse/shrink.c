#include "fs/fuse/shrink.h"

#include "engine/base/checksum.h"
#include "engine/base/run_clock.h"
#include "engine/base/timeouts.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/view_size.h"
#include "fs/fuse/caller.h"
#include "fs/fuse/own_call.h"
#include "fs/fuse/proc.h"

#include <linux/fuse.h>
#include <stdatomic.h>
#include <unistd.h>

#define POLL_US 50u
#define IGNORED_MAX 200u     /* statx calls in a row, which take a second or more */
#define IGNORED_AGAIN_MAX 4u /* at a size that has failed another request */
#define LOCK_MS 500u /* for the inode's lock, whose holder may be the caller, or need its page */
#define LOCK_AHEAD_MS 20u /* the same for read-ahead, which nobody misses */
#define LOCK_ATTR_MS 100u /* the same for a stat or lookup, which can do without */
#define GAP_MS 1000u      /* of a longer time between two polls, the daemon was suspended */
#define ATTEMPTS 64u      /* that another truncation outdates */
#define UNKNOWN UINT64_MAX
/*
 * A single node's kernel gets the size from its own truncation.  A statx would discard the pages
 * behind the end too, but without the inode's lock.  So the truncation gets a head start.
 */
#define SINGLE_NODE_DELAY_NS UINT64_C(50000000)

/* Shared by a request and its threads. */
struct shrink {
	struct own_call call;
	_Atomic bool has_locked;
	_Atomic uint64_t kernel_size; /* as last seen */
	uint64_t asked_at;            /* that size before the latest call */
	_Atomic uint32_t ignored;     /* calls in a row that have not changed it */
	bool holds_pages; /* the request does, so the call that lowers the size waits for it */
	bool is_for_seek; /* whose caller holds the inode's lock */
	uint64_t size, ask_ns;
};

/* --- the threads that use the mount --- */

static uint64_t look(struct shrink *s)
{
	const uint64_t size = own_call_size(&s->call);

	if (size != UNKNOWN)
		s->kernel_size = size;
	return s->kernel_size;
}

/* The kernel sets the size before it drops the older pages.  Attributes have to wait for both. */
static bool has_asked_enough(void *arg)
{
	struct shrink *s = arg;

	return !s->call.is_wanted || (s->holds_pages && look(s) != s->asked_at);
}

static void lower(struct own_call *c)
{
	struct shrink *s = (struct shrink *)c;

	for (uint32_t n = 0; c->is_wanted && look(s) > s->size; n++) {
		if (n)
			usleep(n * POLL_US);
		if (opstats_now_ns() < s->ask_ns)
			continue;
		s->asked_at = s->kernel_size;
		own_call_make_until(c, &(struct vs_cancel){has_asked_enough, s});
		s->ignored = c->is_wanted && look(s) == s->asked_at ? s->ignored + 1 : 0;
	}
}

/* Nothing overtakes the reply to a chown, and the request holds no page that it could wait for. */
static void lower_once(struct own_call *c)
{
	struct shrink *s = (struct shrink *)c;

	if (look(s) > s->size && c->is_wanted) {
		(void)own_call_make(c);
		(void)look(s);
	}
}

/* --- the request --- */

struct waiter {
	fuse_req_t req;
	struct vfs_handle *handle; /* NULL: a stat or lookup */
	struct vfs_attr shown;
	uint64_t kernel_size;
	uint32_t epoch;      /* of view_check_size */
	bool is_outdated;    /* the file was shortened again, so no size seen so far counts */
	bool is_unreachable; /* so kernel_size is what the reply should make it */

	struct shrink *shrink;
	struct run_clock waited;
	uint64_t opened_ms; /* on that clock: when the call had the inode */
	uint32_t limit_ms;
};

static struct shrink *begin_call(struct waiter *w, enum own_call_kind kind, uint32_t limit_ms)
{
	struct shrink *s = own_call_new(sizeof *s, kind, fuse_glue_of(w->req), &w->shown,
					fuse_ops_request()->caller);

	if (!s)
		return NULL;
	s->kernel_size = UNKNOWN;
	s->size = w->shown.size;
	w->shrink = s;
	w->waited = (struct run_clock){.mono_ms = opstats_now_ns() / 1000000};
	w->limit_ms = limit_ms;
	return s;
}

static uint64_t waited_ms(struct waiter *w)
{
	return run_clock_read(&w->waited, opstats_now_ns() / 1000000, GAP_MS);
}

static uint64_t size_key(const struct waiter *w)
{
	const uint64_t key[] = {w->shown.id, w->shown.view, w->shrink->kernel_size};

	return checksum_xxh3(key, sizeof key);
}

/* Another request has given up at this size, so a write is probably waiting for a READ's page. */
static bool was_stuck(const struct waiter *w)
{
	return fuse_glue_of(w->req)->stuck_size == size_key(w);
}

static uint32_t limit_ms_of(const struct waiter *w)
{
	return w->shrink->call.kind == OWN_CALL_CHOWN && was_stuck(w) ? LOCK_AHEAD_MS : w->limit_ms;
}

/*
 * Threads of the mount must stay free to serve the call.  Those of standby.h may all wait.
 * Attributes can wait for the page of a READ, so they must not take its turn.
 */
static _Atomic uint32_t *waits_of(fuse_req_t req, enum shrink_reply reply)
{
	struct fuse_glue *g = fuse_glue_of(req);

	return reply == SHRINK_ATTRIBUTES ? &g->attr_shrinks : &g->read_shrinks;
}

/* False: too many are waiting.  end_wait has to follow either way. */
static bool begin_wait(fuse_req_t req, enum shrink_reply reply)
{
	return atomic_fetch_add(waits_of(req, reply), 1) <
	       fuse_glue_of(req)->page_drops_max / (reply == SHRINK_ATTRIBUTES ? 4 : 2);
}

static void end_wait(fuse_req_t req, enum shrink_reply reply)
{
	const uint32_t waits = atomic_fetch_sub(waits_of(req, reply), 1);

	vs_assert(waits);
}

/* --- a reply that needs the lower size (V28) --- */

/* The file may have grown again, so what counts is its size after the kernel's was seen. */
static bool fits(struct waiter *w, uint64_t kernel_size)
{
	const uint32_t epoch = w->epoch;
	const enum vs_err err =
		view_check_size(fuse_fs_of(w->req), w->handle, kernel_size, &w->epoch, &w->shown);

	w->kernel_size = kernel_size;
	w->is_outdated |= w->epoch != epoch;
	return !err && kernel_size <= w->shown.size;
}

static bool is_stuck(const struct waiter *w)
{
	if (w->shrink->ignored < (was_stuck(w) ? IGNORED_AGAIN_MAX : IGNORED_MAX))
		return false;
	fuse_glue_of(w->req)->stuck_size = size_key(w);
	return true;
}

static bool has_waited_enough(void *arg)
{
	struct waiter *w = arg;

	return fits(w, w->shrink->kernel_size) || w->is_outdated || is_stuck(w) ||
	       waited_ms(w) >= limit_ms_of(w);
}

static enum vs_err VS_MUST_USE await_size(struct waiter *w, enum shrink_reply reply,
					  enum own_call_kind kind, uint32_t limit_ms)
{
	struct fuse_glue *g = fuse_glue_of(w->req);
	enum errand_result result;
	struct shrink *s;
	bool has_size;

	view_begin_shrink(g->fs, w->handle);
	s = begin_call(w, kind, limit_ms);
	if (!s)
		return VS_ERR_NOMEM;
	s->holds_pages = reply != SHRINK_ATTRIBUTES;
	s->call.takes_attributes = !s->holds_pages;
	s->is_for_seek = !s->holds_pages && proc_is_seeking(fuse_ops_request()->caller);
	if (kind == OWN_CALL_STATX && !vfs_shared(g->fs))
		s->ask_ns = opstats_now_ns() + SINGLE_NODE_DELAY_NS;
	result = own_call_run(&s->call, lower, &(struct vs_cancel){has_waited_enough, w});
	s->call.is_wanted = false;
	if (result == ERRAND_RUNNING) {
		has_size = w->kernel_size <= w->shown.size;
	} else {
		/* Without a way to the inode, a new request is the least likely to be overtaken. */
		w->is_unreachable = result != ERRAND_TRUE;
		has_size = !w->is_unreachable || reply != SHRINK_READ_AHEAD;
		if (has_size)
			(void)fits(w, w->is_unreachable ? s->size : s->kernel_size);
	}
	own_call_put(&s->call);
	if (w->is_outdated)
		return VS_ERR_CHANGED;
	if (has_size)
		g->stuck_size = 0;
	return has_size ? VS_OK : VS_ERR_STALE;
}

/* For a set-id file, a chown would add a change of mode to a single node's inotify events. */
static bool needs_lock(const struct waiter *w)
{
	struct fs *fs = fuse_fs_of(w->req);

	return (vfs_shared(fs) || !(w->shown.mode & (S_ISUID | S_ISGID))) &&
	       view_may_write_pages(fs, w->handle);
}

static enum vs_err VS_MUST_USE lower_size(struct waiter *w, enum shrink_reply reply)
{
	if (reply != SHRINK_ATTRIBUTES && needs_lock(w)) {
		const enum vs_err err = await_size(w, reply, OWN_CALL_CHOWN,
						   reply == SHRINK_PAGE ? LOCK_MS : LOCK_AHEAD_MS);

		if (err != VS_ERR_STALE || reply == SHRINK_READ_AHEAD)
			return err;
	}
	return await_size(w, reply, OWN_CALL_STATX, TIMEOUT_FAILOVER_MS);
}

static enum vs_err VS_MUST_USE try_size(struct waiter *w, uint64_t end, enum shrink_reply reply)
{
	enum vs_err err;

	w->kernel_size = view_largest_size(w->handle);
	if (w->kernel_size <= end)
		return VS_OK;
	w->is_outdated = false;
	err = view_check_size(fuse_fs_of(w->req), w->handle, UNKNOWN, &w->epoch, &w->shown);
	if (err || w->kernel_size <= w->shown.size)
		return err;
	err = begin_wait(w->req, reply) || !caller_haste_ms() ? lower_size(w, reply) : VS_ERR_INTR;
	end_wait(w->req, reply);
	return err;
}

static enum vs_err VS_MUST_USE ensure_size(struct waiter *w, uint64_t end, enum shrink_reply reply)
{
	enum vs_err err = VS_ERR_CHANGED;

	for (uint32_t n = 0; n < ATTEMPTS && err == VS_ERR_CHANGED; n++)
		err = try_size(w, end, reply);
	return err == VS_ERR_CHANGED ? VS_ERR_STALE : err;
}

enum vs_err shrink_before_read(fuse_req_t req, struct vfs_handle *h, uint64_t end,
			       enum shrink_reply reply, uint64_t *kernel_size)
{
	struct waiter w = {.req = req, .handle = h};
	const enum vs_err err = ensure_size(&w, end, reply);

	*kernel_size = w.kernel_size;
	return err;
}

/* --- attributes that could erase a write (V29) --- */

/* Under the lock, the kernel may take long to drop the pages. */
static bool has_waited_for_lock(void *arg)
{
	struct waiter *w = arg;
	const uint64_t ms = waited_ms(w);

	if (!own_call_has_begun(&w->shrink->call))
		w->opened_ms = ms; /* on a busy mount, that takes long */
	return ms >= TIMEOUT_FAILOVER_MS ||
	       (ms - w->opened_ms >= limit_ms_of(w) && !w->shrink->has_locked);
}

/* On success it sets w->kernel_size, which is above the shown one if the file has grown. */
static void lower_under_lock(struct waiter *w)
{
	struct shrink *s = begin_call(w, OWN_CALL_CHOWN, w->handle ? LOCK_MS : LOCK_ATTR_MS);
	enum errand_result result;

	if (!s)
		return;
	result = own_call_run(&s->call, lower_once, &(struct vs_cancel){has_waited_for_lock, w});
	s->call.is_wanted = false;
	if (result == ERRAND_TRUE && (s->has_locked || s->kernel_size <= s->size))
		w->kernel_size = s->kernel_size;
	else
		w->is_unreachable = result == ERRAND_TRUE || result == ERRAND_FALSE;
	own_call_put(&s->call);
}

/* Returns whether the kernel has to ignore *a.  If nothing else can lower its size, *a does. */
static bool guard_writes(const struct waiter *w, const struct vfs_attr *a)
{
	const uint64_t kernel_size = w->is_unreachable ? a->size : w->kernel_size;

	view_note_lowering(fuse_fs_of(w->req), a, kernel_size, w->is_unreachable);
	if (kernel_size > a->size)
		notify_attributes(fuse_fs_of(w->req), a->id, a->view);
	return kernel_size > a->size;
}

enum vs_err shrink_before_getattr(fuse_req_t req, struct vfs_handle *h, const struct vfs_attr *a)
{
	const bool may_erase =
		a->may_erase_write && !(h && proc_is_seeking(fuse_ops_request()->caller));
	struct waiter w = {.req = req, .handle = h, .shown = *a, .kernel_size = UNKNOWN};

	if (may_erase) {
		const bool may_wait = begin_wait(req, SHRINK_ATTRIBUTES) || !caller_haste_ms();

		if (may_wait)
			lower_under_lock(&w);
		end_wait(req, SHRINK_ATTRIBUTES);
		if (!may_wait)
			return VS_ERR_INTR;
	}
	/* A read or lseek needs the size.  If it does not get it here, a READ checks again. */
	if (h && w.kernel_size == UNKNOWN && vfs_shared(fuse_fs_of(req))) {
		const enum vs_err err = ensure_size(&w, a->size, SHRINK_ATTRIBUTES);

		if (err == VS_ERR_INTR && caller_haste_ms())
			return err;
		if (err)
			w.kernel_size = UNKNOWN;
	}
	if (may_erase)
		(void)guard_writes(&w, a);
	return VS_OK;
}

bool shrink_before_entry(fuse_req_t req, const struct vfs_attr *a)
{
	struct waiter w = {.req = req, .shown = *a, .kernel_size = UNKNOWN};

	if (!a->may_erase_write)
		return true;
	if (begin_wait(req, SHRINK_ATTRIBUTES))
		lower_under_lock(&w);
	end_wait(req, SHRINK_ATTRIBUTES);
	return !guard_writes(&w, a) || a->size % (uint64_t)getpagesize() == 0;
}

/* --- the requests of those threads --- */

struct sender {
	uint64_t kernel_size; /* as it has last seen, or 0 if it needs no answer any longer */
	bool is_locked;       /* no write can be under way */
};

static bool find_sender(const struct rawreq *raw, struct sender *out)
{
	const bool has_lock = raw->opcode == FUSE_SETATTR;
	struct shrink *s;

	if (!has_lock && raw->opcode != FUSE_GETATTR && raw->opcode != FUSE_GETXATTR &&
	    raw->opcode != FUSE_LOOKUP)
		return false;
	s = (struct shrink *)own_call_of(raw->caller, OWN_CALL_STATX | OWN_CALL_CHOWN);
	if (!s)
		return false;
	s->has_locked |= has_lock;
	*out = (struct sender){s->call.is_wanted ? s->kernel_size : 0, has_lock || s->is_for_seek};
	own_call_put(&s->call);
	return true;
}

bool shrink_has_sent(const struct rawreq *raw)
{
	return find_sender(raw, &(struct sender){0});
}

enum vs_err shrink_getattr(fuse_req_t req, uint64_t id, struct vfs_attr *a)
{
	const struct rawreq *raw = fuse_ops_request();
	struct sender sender = {0};
	enum vs_err err;

	(void)find_sender(raw, &sender);
	err = raw->mount_point ? vfs_getattr(fuse_fs_of(req), id, a)
			       : view_lower_size(fuse_fs_of(req), id, raw->view, sender.kernel_size,
						 sender.is_locked, a);
	a->volatile_ = true; /* it has passed no barrier */
	return err;
}
