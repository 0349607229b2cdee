#include "fs/fuse/shrink.h"

#include "engine/base/checksum.h"
#include "engine/base/run_clock.h"
#include "engine/base/thread.h"
#include "engine/base/timeouts.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/view.h"
#include "fs/fuse/caller.h"
#include "fs/fuse/errand.h"
#include "fs/fuse/kernel_inode.h"
#include "fs/fuse/proc.h"

#include <fcntl.h>
#include <linux/fuse.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <unistd.h>

#define POLL_US 50u
#define POLL_MS 1u
#define IGNORED_MAX 200u     /* statx calls in a row, which take a second or more */
#define IGNORED_AGAIN_MAX 4u /* at a size that has failed another request */
#define LOCK_MS 500u /* for the inode's lock, whose holder may be the caller, or need its page */
#define LOCK_AHEAD_MS 20u /* the same for read-ahead, which nobody misses */
#define LOCK_ATTR_MS 100u /* the same for a stat or lookup, which can do without */
#define GAP_MS 1000u      /* of a longer time between two polls, the daemon was suspended */
/*
 * A single node's kernel gets the size from its own truncation.  A statx would discard the pages
 * behind the end too, but without the inode's lock.  So the truncation gets a head start.
 */
#define SINGLE_NODE_DELAY_NS UINT64_C(50000000)

/* Shared by a request and its threads, which may outlive the mount. */
struct shrink {
	LIST_ENTRY(shrink) link;
	_Atomic uint32_t users;
	_Atomic uint32_t opener, asker; /* its threads */
	_Atomic bool is_wanted, has_locked;
	_Atomic uint64_t kernel_size; /* as last seen; UINT64_MAX: not yet */
	uint64_t asked_at;            /* that size before the latest statx */
	_Atomic uint32_t ignored;     /* statx calls in a row that have not changed it */
	bool holds_pages; /* the request does, so the statx that lowers the size waits for it */
	bool takes_lock;  /* of the inode, by a chown that changes nothing, in place of statx */
	bool is_for_seek; /* whose caller holds that lock */
	uint64_t size, ask_ns;
	struct kernel_inode inode;
	int fd; /* in the threads' own table */
};

static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER};
static LIST_HEAD(shrink_list, shrink) shrinks GUARDED_BY(mutex);
static _Atomic uint32_t shrink_count; /* spares other requests the mutex */

static void release(struct shrink *s)
{
	const uint32_t users = atomic_fetch_sub(&s->users, 1);

	vs_assert(users);
	if (users > 1)
		return;
	mutex_lock(&mutex);
	LIST_REMOVE(s, link);
	shrink_count--;
	mutex_unlock(&mutex);
	free(s);
}

/* `run` has to release s. */
static enum errand_result run_errand(bool (*run)(const void *arg), struct shrink *s,
				     const struct vs_cancel *cancel)
{
	enum errand_result result;

	atomic_fetch_add(&s->users, 1);
	result = errand_run_until(run, &s, sizeof(struct shrink *), POLL_MS, cancel);
	if (result == ERRAND_NOT_RUN)
		atomic_fetch_sub(&s->users, 1);
	return result;
}

/* --- the threads that use the mount --- */

static uint64_t look(struct shrink *s)
{
	struct statx st;

	if (kernel_inode_stat(s->fd, &st))
		s->kernel_size = st.stx_size;
	return s->kernel_size;
}

static bool ask(const void *arg)
{
	struct shrink *s = *(struct shrink *const *)arg;
	struct statx st;

	s->asker = (uint32_t)gettid();
	if (s->takes_lock)
		(void)!fchownat(s->fd, "", (uid_t)-1, (gid_t)-1, AT_EMPTY_PATH);
	else
		(void)statx(s->fd, "", AT_EMPTY_PATH | AT_STATX_FORCE_SYNC, STATX_SIZE, &st);
	release(s);
	return true;
}

/* The kernel sets the size before it drops the older pages.  Attributes have to wait for both. */
static bool has_asked_enough(void *arg)
{
	struct shrink *s = arg;

	return !s->is_wanted || (s->holds_pages && look(s) != s->asked_at);
}

static void ask_and_count(struct shrink *s)
{
	s->asked_at = s->kernel_size;
	(void)run_errand(ask, s, &(struct vs_cancel){has_asked_enough, s});
	s->ignored = s->is_wanted && look(s) == s->asked_at ? s->ignored + 1 : 0;
}

static bool lower(const void *arg)
{
	struct shrink *s = *(struct shrink *const *)arg;
	bool is_open;

	s->opener = (uint32_t)gettid();
	s->fd = kernel_inode_open(&s->inode, &s->is_wanted);
	is_open = s->fd >= 0;
	if (is_open) {
		for (uint32_t n = 0; s->is_wanted && look(s) > s->size; n++) {
			if (n)
				usleep(n * POLL_US);
			if (opstats_now_ns() >= s->ask_ns)
				ask_and_count(s);
		}
		close(s->fd);
	}
	release(s);
	return is_open;
}

/* Nothing overtakes the reply to a chown, and the request holds no page that it could wait for. */
static bool lower_once(const void *arg)
{
	struct shrink *s = *(struct shrink *const *)arg;

	s->opener = (uint32_t)gettid();
	s->fd = kernel_inode_open(&s->inode, &s->is_wanted);
	if (s->fd >= 0 && look(s) > s->size && s->is_wanted) {
		s->asker = s->opener;
		(void)!fchownat(s->fd, "", (uid_t)-1, (gid_t)-1, AT_EMPTY_PATH);
		(void)look(s);
	}
	if (s->fd >= 0)
		close(s->fd);
	release(s);
	return true;
}

/* --- the request --- */

static struct shrink *shrink_new(fuse_req_t req, const struct vfs_attr *a, bool holds_pages,
				 bool takes_lock)
{
	const struct fuse_glue *g = fuse_glue_of(req);
	struct shrink *s = calloc(1, sizeof *s);

	if (!s)
		return NULL;
	s->users = 1;
	s->is_wanted = true;
	s->kernel_size = UINT64_MAX;
	s->holds_pages = holds_pages;
	s->takes_lock = takes_lock;
	s->size = a->size;
	s->ask_ns =
		vfs_shared(g->fs) || s->takes_lock ? 0 : opstats_now_ns() + SINGLE_NODE_DELAY_NS;
	kernel_inode_init(&s->inode, req, a, fuse_ops_request()->caller);
	mutex_lock(&mutex);
	LIST_INSERT_HEAD(&shrinks, s, link);
	shrink_count++;
	mutex_unlock(&mutex);
	return s;
}

struct waiter {
	struct fuse_glue *glue;
	struct vfs_handle *handle;
	struct shrink *shrink;
	struct run_clock waited;
	uint32_t limit_ms;
	uint64_t kernel_size;
	struct vfs_attr shown;
};

/* The file may have grown again, so what counts is its size after the kernel's was seen. */
static bool fits(struct waiter *w, uint64_t kernel_size)
{
	w->kernel_size = kernel_size;
	return !view_check_size(w->glue->fs, w->handle, kernel_size, &w->shown) &&
	       kernel_size <= w->shown.size;
}

static bool is_stuck(struct waiter *w)
{
	const uint64_t key[] = {w->shown.id, w->shown.view, w->kernel_size};
	const uint64_t size = checksum_xxh3(key, sizeof key);

	if (w->shrink->ignored < (w->glue->stuck_size == size ? IGNORED_AGAIN_MAX : IGNORED_MAX))
		return false;
	w->glue->stuck_size = size;
	return true;
}

static bool has_waited_enough(void *arg)
{
	struct waiter *w = arg;

	return fits(w, w->shrink->kernel_size) || is_stuck(w) ||
	       run_clock_read(&w->waited, opstats_now_ns() / 1000000, GAP_MS) >= w->limit_ms;
}

/* For a set-id file, a chown would add a change of mode to a single node's inotify events. */
static bool needs_lock(const struct waiter *w)
{
	return (vfs_shared(w->glue->fs) || !(w->shown.mode & (S_ISUID | S_ISGID))) &&
	       view_may_write_pages(w->glue->fs, w->handle);
}

static enum vs_err VS_MUST_USE await_size(fuse_req_t req, struct waiter *w, enum shrink_reply reply,
					  bool takes_lock)
{
	const bool holds_pages = reply != SHRINK_ATTRIBUTES;
	struct shrink *s = shrink_new(req, &w->shown, holds_pages, takes_lock);
	enum errand_result result;
	bool has_size;

	if (!s)
		return VS_ERR_NOMEM;
	view_begin_shrink(w->glue->fs, w->handle);
	s->is_for_seek = !holds_pages && proc_is_seeking(fuse_ops_request()->caller);
	w->shrink = s;
	w->limit_ms = TIMEOUT_FAILOVER_MS;
	if (s->takes_lock)
		w->limit_ms = reply == SHRINK_READ_AHEAD ? LOCK_AHEAD_MS : LOCK_MS;
	w->waited.mono_ms = opstats_now_ns() / 1000000;
	result = run_errand(lower, s, &(struct vs_cancel){has_waited_enough, w});
	s->is_wanted = false;
	if (result == ERRAND_RUNNING) {
		has_size = w->kernel_size <= w->shown.size;
	} else {
		/* Without a way to the inode, a new request is the least likely to be overtaken. */
		has_size = result == ERRAND_TRUE || reply != SHRINK_READ_AHEAD;
		if (has_size)
			(void)fits(w, result == ERRAND_TRUE ? s->kernel_size : s->size);
	}
	release(s);
	if (has_size)
		w->glue->stuck_size = 0;
	return has_size ? VS_OK : VS_ERR_STALE;
}

/*
 * Threads of the mount must stay free to serve the statx.  Those of standby.h may all wait.
 * Attributes can wait for the page of a READ, so they must not take its turn.
 */
static bool begin_wait(struct fuse_glue *g, bool is_attr)
{
	return atomic_fetch_add(&g->shrink_waits[is_attr], 1) <
	       g->page_drops_max / (is_attr ? 4 : 2);
}

static enum vs_err VS_MUST_USE lower_size(fuse_req_t req, struct waiter *w, enum shrink_reply reply)
{
	if (reply != SHRINK_ATTRIBUTES && needs_lock(w)) {
		const enum vs_err err = await_size(req, w, reply, true);

		if (err != VS_ERR_STALE || reply == SHRINK_READ_AHEAD)
			return err;
	}
	return await_size(req, w, reply, false);
}

enum vs_err shrink_before_reply(fuse_req_t req, struct vfs_handle *h, uint64_t end,
				enum shrink_reply reply, uint64_t *kernel_size)
{
	struct fuse_glue *g = fuse_glue_of(req);
	struct waiter w = {.glue = g, .handle = h};
	enum vs_err err;

	*kernel_size = view_largest_size(h);
	if (*kernel_size <= end)
		return VS_OK;
	err = view_check_size(g->fs, h, UINT64_MAX, &w.shown);
	if (err || *kernel_size <= w.shown.size)
		return err;
	if (!begin_wait(g, reply == SHRINK_ATTRIBUTES) && caller_haste_ms())
		err = VS_ERR_INTR;
	else
		err = lower_size(req, &w, reply);
	atomic_fetch_sub(&g->shrink_waits[reply == SHRINK_ATTRIBUTES], 1);
	*kernel_size = w.kernel_size;
	return err;
}

/* --- attributes --- */

/* Under the lock, the kernel may take long to drop the pages. */
static bool has_waited_for_lock(void *arg)
{
	struct waiter *w = arg;
	const uint64_t ms = run_clock_read(&w->waited, opstats_now_ns() / 1000000, GAP_MS);

	if (!w->shrink->asker) /* on a busy mount, it takes long to open the inode */
		w->limit_ms = (uint32_t)ms + (w->handle ? LOCK_MS : LOCK_ATTR_MS);
	return ms >= TIMEOUT_FAILOVER_MS || (ms >= w->limit_ms && !w->shrink->has_locked);
}

enum lowering { LOWERED, BLOCKED, UNREACHABLE };

/* *kernel_size is set only with LOWERED.  It is above a->size if the file has grown meanwhile. */
static enum lowering lower_under_lock(fuse_req_t req, struct vfs_handle *h,
				      const struct vfs_attr *a, uint64_t *kernel_size)
{
	struct shrink *s = shrink_new(req, a, false, true);
	struct waiter w = {.handle = h,
			   .shrink = s,
			   .limit_ms = LOCK_ATTR_MS,
			   .waited.mono_ms = opstats_now_ns() / 1000000};
	enum lowering how = UNREACHABLE;
	enum errand_result result;

	if (!s)
		return BLOCKED;
	result = run_errand(lower_once, s, &(struct vs_cancel){has_waited_for_lock, &w});
	s->is_wanted = false;
	if (result == ERRAND_RUNNING || result == ERRAND_NOT_RUN) {
		how = BLOCKED;
	} else if (s->has_locked || s->kernel_size <= a->size) {
		how = LOWERED;
		*kernel_size = s->kernel_size;
	}
	release(s);
	return how;
}

/* The kernel passes the attributes of this reply on to stat, but keeps its own. */
static void void_reply(fuse_req_t req, const struct vfs_attr *a)
{
	(void)notify_view(fuse_fs_of(req), &(struct view_update){.id = a->id, .view = a->view});
}

/* *reply_lowers: the reply has to lower the size itself. */
static enum vs_err VS_MUST_USE lower_beside_writers(fuse_req_t req, struct vfs_handle *h,
						    const struct vfs_attr *a, bool is_standby,
						    bool *reply_lowers)
{
	struct fuse_glue *g = fuse_glue_of(req);
	const bool may_wait = begin_wait(g, true) || (is_standby && !caller_haste_ms());
	uint64_t kernel_size = UINT64_MAX;
	const enum lowering how = may_wait ? lower_under_lock(req, h, a, &kernel_size) : BLOCKED;

	atomic_fetch_sub(&g->shrink_waits[true], 1);
	if (!may_wait && caller_haste_ms())
		return VS_ERR_INTR;
	/* A read or lseek needs the size.  The kernel never ignores the reply to a CREATE. */
	*reply_lowers = how == UNREACHABLE || (how == BLOCKED && h) ||
			(kernel_size > a->size && fuse_ops_request()->opcode == FUSE_CREATE);
	view_note_lowering(g->fs, a, how == UNREACHABLE ? a->size : kernel_size, *reply_lowers);
	if (!*reply_lowers && kernel_size > a->size)
		void_reply(req, a);
	return VS_OK;
}

enum vs_err shrink_before_getattr(fuse_req_t req, struct vfs_handle *h, const struct vfs_attr *a)
{
	bool reply_lowers = true;
	enum vs_err err = VS_OK;

	if (a->may_erase_write && !(h && proc_is_seeking(fuse_ops_request()->caller)))
		err = lower_beside_writers(req, h, a, true, &reply_lowers);
	if (err || !reply_lowers || !h || !vfs_shared(fuse_fs_of(req)))
		return err;
	/* If that fails, the reply may still lower the size, and a READ checks again. */
	err = shrink_before_reply(req, h, a->size, SHRINK_ATTRIBUTES, &(uint64_t){0});
	return err == VS_ERR_INTR && caller_haste_ms() ? err : VS_OK;
}

void shrink_before_entry(fuse_req_t req, const struct vfs_attr *a)
{
	if (a->may_erase_write)
		(void)!lower_beside_writers(req, NULL, a, false, &(bool){false});
}

/* --- the requests of those threads --- */

struct sender {
	uint64_t kernel_size; /* as it has last seen, or 0 if it needs no answer any longer */
	bool is_locked;       /* no write can be under way */
};

static bool find_sender(const struct rawreq *raw, struct sender *out)
{
	struct shrink *s;

	if (!shrink_count || !raw->caller ||
	    (raw->opcode != FUSE_GETATTR && raw->opcode != FUSE_SETATTR &&
	     raw->opcode != FUSE_GETXATTR))
		return false;
	mutex_lock(&mutex);
	s = LIST_FIRST(&shrinks);
	while (s && s->opener != raw->caller && s->asker != raw->caller)
		s = LIST_NEXT(s, link);
	if (s) {
		s->has_locked |= raw->opcode == FUSE_SETATTR;
		*out = (struct sender){s->is_wanted ? s->kernel_size : 0,
				       raw->opcode == FUSE_SETATTR || s->is_for_seek};
	}
	mutex_unlock(&mutex);
	return s;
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
