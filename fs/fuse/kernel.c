#include "fs/fuse/kernel.h"

#include "fs/coherence/cache.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/question.h"
#include "fs/fuse/errand.h"
#include "fs/fuse/follower.h"
#include "fs/fuse/journal.h"
#include "fs/fuse/own_call.h"
#include "fs/fuse/proc.h"
#include "fs/record/inode.h"

#include <errno.h>
#include <stdatomic.h>
#include <sys/uio.h>
#include <unistd.h>

#define SOON_MS 100u
#define RAISE_POLL_MS 10u
#define POLL_US 50u
#define WRITE_BACK_POLL_US 1000u
#define DROP_THREADS_MAX 256u /* that wait for pages, as during an outage of the tier (P8) */

static bool has_returned(void *arg, uint32_t caller)
{
	(void)arg;
	return proc_has_returned(caller);
}

/* --- notifications; an error means that the kernel has nothing to forget --- */

static fuse_ino_t node_of(const struct fuse_glue *g, const struct vfs_handle *h)
{
	return fuse_node_of(g, vfs_handle_id(h), h->view_number);
}

static bool invalidate(struct fuse_glue *g, fuse_ino_t node, off_t off, off_t len)
{
	return fuse_lowlevel_notify_inval_inode(g->se, node, off, len) != -ENOENT;
}

bool kernel_drop_attributes(struct fuse_glue *g, fuse_ino_t node)
{
	return invalidate(g, node, -1, 0);
}

static bool drop_attributes(void *arg, uint64_t id)
{
	struct fuse_glue *g = arg;

	return kernel_drop_attributes(g, fuse_node_of(g, id, 0));
}

static void drop_inode(void *arg, uint64_t id)
{
	struct fuse_glue *g = arg;

	(void)invalidate(g, fuse_node_of(g, id, 0), 0, 0);
}

static void drop_entry(void *arg, uint64_t dir, struct bytes name)
{
	const struct fuse_glue *g = arg;
	char text[KEY_NAME_MAX + 1];

	memcpy(text, name.p, name.len);
	text[name.len] = 0;
	(void)fuse_lowlevel_notify_inval_entry(g->se, fuse_node_of(g, dir, 0), text, name.len);
}

static bool drop_view(void *arg, const struct view_update *u)
{
	struct fuse_glue *g = arg;
	const fuse_ino_t node = fuse_node_of(g, u->id, u->view);
	/* Beyond the limit the kernel drops the pages itself, when it sees the new attributes. */
	const bool pages = atomic_fetch_add(&g->page_drops, 1) < g->page_drops_max && u->pages;

	if (pages || !u->in_reply)
		(void)invalidate(g, node, pages ? 0 : -1, 0);
	atomic_fetch_sub(&g->page_drops, 1);
	return pages;
}

static _Thread_local bool serves_queue;

void kernel_serves_queue(void)
{
	serves_queue = true;
}

/* Count a notification that waits for a page.  False: do without it. */
static bool begin_wait(struct fuse_glue *g)
{
	return atomic_fetch_add(&g->page_drops, 1) < g->page_drops_max && !serves_queue;
}

/* As struct page_change, or with a size to raise. */
struct page_errand {
	struct fuse_glue *glue;
	fuse_ino_t node;
	off_t off, len;
	uint64_t size;
};

static bool change_pages(const void *arg)
{
	const struct page_errand *e = arg;

	journal_close_descriptors();
	(void)invalidate(e->glue, e->node, e->off, e->len);
	atomic_fetch_sub(&e->glue->drop_threads, 1);
	return true;
}

/* `run` has to count down drop_threads. */
static enum errand_result run_errand(bool (*run)(const void *arg), const struct page_errand *e,
				     uint32_t wait_ms, const struct vs_cancel *cancel)
{
	const enum errand_result result =
		atomic_fetch_add(&e->glue->drop_threads, 1) < DROP_THREADS_MAX
			? errand_run_until_blocked(run, e, sizeof *e, wait_ms, cancel)
			: ERRAND_NOT_RUN;

	if (result == ERRAND_NOT_RUN)
		atomic_fetch_sub(&e->glue->drop_threads, 1);
	return result;
}

static bool change_pages_until(const struct page_errand *e, const struct vs_cancel *cancel)
{
	return run_errand(change_pages, e, SOON_MS, cancel) == ERRAND_TRUE;
}

/* Wait only briefly, because the caller's own request may keep a page locked. */
static bool change_pages_soon(const struct page_errand *e)
{
	return change_pages_until(e, NULL);
}

static bool change(void *arg, const struct page_change *c, const struct vs_cancel *cancel)
{
	return change_pages_until(&(struct page_errand){arg, fuse_node_of(arg, c->id, c->view),
							(off_t)c->off, (off_t)c->len, 0},
				  cancel);
}

/* The wait is bounded, because the READ that has one of these pages locked may be waiting too. */
static void change_other_pages(const struct page_errand *e)
{
	uint64_t end_ns = opstats_now_ns();

	if (begin_wait(e->glue))
		end_ns += question_timeout_ms(e->glue->fs) * UINT64_C(1000000);
	(void)change_pages_until(e, &(struct vs_cancel){opstats_has_passed, &end_ns});
	atomic_fetch_sub(&e->glue->page_drops, 1);
}

/* The answer to a short READ lowers the size (shrink.h). */
void kernel_change_version(struct fuse_glue *g, struct vfs_handle *h, struct span read,
			   const struct view_version *to)
{
	const fuse_ino_t node = node_of(g, h);

	if (read.start)
		change_other_pages(&(struct page_errand){g, node, .len = (off_t)read.start});
	if (to->size >= read.end)
		change_other_pages(&(struct page_errand){g, node, .off = (off_t)read.end});
	if (to->size > read.end) {
		view_send_version_size(g->fs, h, to);
		change_other_pages(&(struct page_errand){g, node, (off_t)to->size - 1, .len = 1});
	} else if (to->may_be_longer && to->size + (uint64_t)getpagesize() > read.end) {
		view_send_version_size(g->fs, h, to);
		/* The drop waits for this READ, and shows the next reader. */
		(void)change_pages_soon(&(struct page_errand){g, node, .len = (off_t)to->size});
	}
}

/*
 * A store raises the size, then locks its page, and only then fetches its data (fuse_notify_store).
 * Without data it fails there, and so replaces no byte of a mapping.  A reply with the size would
 * have the kernel drop all pages, even those that a direct read is filling.
 */
static bool store_nothing(const void *arg)
{
	const struct page_errand *e = arg;
	uint8_t head[RAWREQ_STORE_LEN];
	const struct iovec parts[] = {{head, sizeof head}, {NULL, 1}};
	bool has_size;

	journal_close_descriptors();
	rawreq_store(e->node, e->size - 1, head);
	has_size = writev(fuse_session_fd(e->glue->se), parts, 2) < 0 && errno == EFAULT;
	atomic_fetch_sub(&e->glue->drop_threads, 1);
	return has_size;
}

static bool raise_size(void *arg, uint64_t id, uint32_t view, uint64_t size)
{
	const struct page_errand e = {arg, fuse_node_of(arg, id, view), .size = size};
	const enum errand_result result = run_errand(store_nothing, &e, RAISE_POLL_MS, NULL);

	return result == ERRAND_TRUE || result == ERRAND_RUNNING;
}

static bool is_busy(void *arg)
{
	const struct fuse_glue *g = arg;

	return g->drop_threads != 0;
}

static bool is_lowering(void *arg, uint64_t id)
{
	(void)arg;
	return own_call_exists(OWN_CALL_STATX, id);
}

static bool drop_pages(void *arg, uint64_t id, uint32_t view, uint64_t off, uint64_t len, bool soon)
{
	struct fuse_glue *g = arg;
	bool allowed;

	if (soon)
		return change_pages_soon(&(struct page_errand){g, fuse_node_of(g, id, view),
							       .off = (off_t)off,
							       .len = (off_t)len});
	allowed = begin_wait(g);
	if (allowed)
		(void)invalidate(g, fuse_node_of(g, id, view), (off_t)off, (off_t)len);
	atomic_fetch_sub(&g->page_drops, 1);
	return allowed;
}

static bool has_written_back(void *arg, uint64_t id, uint32_t view, uint64_t since_ns)
{
	const struct fuse_glue *g = arg;

	return backlog_is_done(g->backlog, fuse_session_fd(g->se), id, fuse_node_of(g, id, view),
			       since_ns);
}

/* Other threads have to serve them, so this counts as a wait for a page. */
static bool await_write_backs(void *arg, uint64_t id, uint32_t view)
{
	struct fuse_glue *g = arg;
	const uint64_t since_ns = opstats_now_ns();
	const bool allowed = begin_wait(g);
	bool arrived = false;

	while (allowed && !(arrived = has_written_back(g, id, view, since_ns)) &&
	       (opstats_now_ns() - since_ns) / 1000000 < question_timeout_ms(g->fs))
		usleep(WRITE_BACK_POLL_US);
	atomic_fetch_sub(&g->page_drops, 1);
	return arrived;
}

struct name_errand {
	struct fuse_glue *glue;
	struct known_name name;
};

static bool drop_name(const void *arg)
{
	const struct name_errand *e = arg;

	drop_entry(e->glue, e->name.dir, bytes_of(e->name.text, e->name.len));
	atomic_fetch_sub(&e->glue->drop_threads, 1);
	return true;
}

/* It needs the directory's lock, which a request may hold for long.  Only one waits at a time. */
static bool prune(void *arg, uint64_t dir, struct bytes name)
{
	struct name_errand e = {arg, {.dir = dir, .len = name.len}};

	memcpy(e.name.text, name.p, name.len);
	if (!atomic_fetch_add(&e.glue->drop_threads, 1) &&
	    errand_run(drop_name, &e, sizeof e, SOON_MS) != ERRAND_NOT_RUN)
		return true;
	atomic_fetch_sub(&e.glue->drop_threads, 1);
	return false;
}

static void follow(void *arg, uint64_t id, uint64_t dir, struct bytes name)
{
	const struct fuse_glue *g = arg;

	if (g->follower && drop_attributes(arg, id))
		follower_add(g->follower, id, dir, name);
}

void kernel_attach(struct fuse_glue *g)
{
	vfs_set_notify(g->fs, &(struct vfs_notify){.inode = drop_inode,
						   .entry = drop_entry,
						   .view = drop_view,
						   .size = raise_size,
						   .pages = drop_pages,
						   .change = change,
						   .written_back = has_written_back,
						   .await_write_backs = await_write_backs,
						   .moved = follow,
						   .prune = prune,
						   .is_busy = is_busy,
						   .is_lowering = is_lowering,
						   .knows = drop_attributes,
						   .arg = g});
	cache_set_kernel(g->fs, &(struct grant_kernel){drop_attributes, has_returned, g});
}

void kernel_detach(struct fuse_glue *g)
{
	vfs_set_notify(g->fs, NULL);
	while (atomic_load(&g->drop_threads))
		usleep(POLL_US);
	cache_set_kernel(g->fs, NULL);
}
