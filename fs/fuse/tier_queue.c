#include "fs/fuse/tier_queue.h"

#include "engine/base/clock.h"
#include "engine/base/thread_pool.h"
#include "fs/fuse/kernel.h"
#include "fs/fuse/mount.h"
#include "fs/record/record.h"

#include <errno.h>
#include <linux/fuse.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/queue.h>

#define WAITERS_MAX 10u /* with the writes, fewer than the reads that a client has in flight */
#define THREADS_MAX (WAITERS_MAX + 4)
#define PAUSE_MIN_MS 5u
#define PAUSE_MAX_MS 500u
#define DATA_BYTES_MAX (8u << 20)

struct entry {
	struct fuse_request request;
	struct tier_queue_request io;
	TAILQ_ENTRY(entry) link;
	uint64_t due_ms;
	bool was_repeated;
	size_t data_len;
};

struct tier_queue {
	struct fs *fs;
	struct mutex mutex;
	struct cond changed;
	TAILQ_HEAD(entries, entry) entries; /* the oldest first */
	size_t data_bytes;
	uint32_t waiters;
	struct thread_pool pool;
	bool closed;
};

/* The tier and the client library call back without an argument (mount.h). */
static _Thread_local struct {
	const struct fuse_request *r;
	const struct tier_queue_request *t;
} attempting;

static bool has_ended(const struct rawreq *raw)
{
	/* Read-ahead outlives the process that caused it. */
	return raw->caller && raw->opcode == FUSE_READ && raw->fills_pages &&
	       kill((pid_t)raw->caller, 0) && errno == ESRCH;
}

bool caller_has_ended(void)
{
	return attempting.r && has_ended(&attempting.r->raw);
}

uint32_t caller_nonblock_ms(void)
{
	const struct tier_queue_request *t = attempting.t;

	return t && !(t->handle && t->handle->inode->rebasing) ? t->nonblock_ms : 0;
}

static bool attempt(struct fuse_request *r, struct tier_queue_request *t, uint32_t nonblock_ms)
{
	bool answered;

	t->nonblock_ms = nonblock_ms;
	attempting.r = r;
	attempting.t = t;
	answered = t->attempt(r, t);
	attempting.r = NULL;
	attempting.t = NULL;
	return answered;
}

static uint32_t age_ms(const struct entry *e)
{
	const uint64_t ms = clock_mono_ms() - e->request.op.began_ns / 1000000 + 1;

	return ms < UINT32_MAX ? (uint32_t)ms : UINT32_MAX;
}

/* False: it is still unanswered. */
static bool retry(struct tier_queue *s, struct entry *e, bool waits)
{
	bool answered;

	if (has_ended(&e->request.raw)) {
		fuse_reply_err(e->request.req, EINTR);
		return true;
	}
	if (!fs_enter(s->fs))
		return false;
	/* Its time may be over, which only a non-blocking attempt finds out. */
	answered = (!waits || e->was_repeated) && attempt(&e->request, &e->io, age_ms(e));
	if (!answered && waits)
		answered = attempt(&e->request, &e->io, 0);
	e->was_repeated = true;
	if (answered)
		fuse_request_end(&e->request);
	fs_leave(s->fs);
	return answered;
}

static void insert(struct tier_queue *s, struct entry *e) REQUIRES(s->mutex)
{
	const uint32_t pause_ms = PAUSE_MIN_MS + age_ms(e) / 4;
	struct entry *older = TAILQ_LAST(&s->entries, entries);

	e->due_ms = clock_mono_ms() + (pause_ms < PAUSE_MAX_MS ? pause_ms : PAUSE_MAX_MS);
	while (older && older->request.op.began_ns > e->request.op.began_ns)
		older = TAILQ_PREV(older, entries, link);
	if (older)
		TAILQ_INSERT_AFTER(&s->entries, older, e, link);
	else
		TAILQ_INSERT_HEAD(&s->entries, e, link);
}

static struct entry *next_due(struct tier_queue *s) REQUIRES(s->mutex)
{
	struct entry *first = TAILQ_FIRST(&s->entries);

	for (struct entry *e = first; e; e = TAILQ_NEXT(e, link))
		if (e->due_ms < first->due_ms)
			first = e;
	return first;
}

/* Have a thread look at the entries.  False: there is none at all. */
static bool wake(struct tier_queue *s) REQUIRES(s->mutex)
{
	(void)thread_pool_keep_idle(&s->pool, 1);
	cond_signal(&s->changed);
	return s->pool.count > 0;
}

static void serve_entry(struct tier_queue *s, struct entry *e, bool waits) REQUIRES(s->mutex)
{
	bool answered;

	TAILQ_REMOVE(&s->entries, e, link);
	s->waiters += waits;
	thread_pool_begin_work(&s->pool);
	if (!TAILQ_EMPTY(&s->entries))
		(void)wake(s);
	mutex_unlock(&s->mutex);
	answered = retry(s, e, waits);
	if (!answered && waits)
		fs_sleep(PAUSE_MIN_MS); /* the file system is paused */
	mutex_lock(&s->mutex);
	thread_pool_end_work(&s->pool);
	s->waiters -= waits;
	if (answered) {
		s->data_bytes -= e->data_len;
		free(e);
	} else {
		insert(s, e);
	}
}

static void tier_queue_main(void *arg, uint32_t number, void *memory) NO_TSA
{
	struct tier_queue *s = arg;

	(void)number;
	(void)memory;
	kernel_serves_queue();
	while (!s->closed) {
		const bool waits = s->waiters < WAITERS_MAX;
		struct entry *e = waits ? TAILQ_FIRST(&s->entries) : next_due(s);
		const uint64_t now = clock_mono_ms();

		if (e && (waits || e->due_ms <= now))
			serve_entry(s, e, waits);
		else if (e)
			(void)cond_wait_ms(&s->changed, &s->mutex, (uint32_t)(e->due_ms - now));
		else if (!thread_pool_wait(&s->pool, &s->changed) && TAILQ_EMPTY(&s->entries))
			return;
	}
}

/* False: memory or threads are short. */
static bool enqueue(struct tier_queue *s, struct fuse_request *r,
		    const struct tier_queue_request *t)
{
	const size_t len = r->raw.opcode == FUSE_WRITE ? t->size : 0;
	struct entry *e = NULL;

	mutex_lock(&s->mutex);
	if (s->data_bytes + len <= DATA_BYTES_MAX && wake(s))
		e = fuse_request_keep(r, &(struct entry){.io = *t, .data_len = len}, sizeof *e);
	if (e) {
		s->data_bytes += len;
		insert(s, e);
	}
	mutex_unlock(&s->mutex);
	return e != NULL;
}

void tier_queue_serve(struct fuse_request *r, struct tier_queue_request *t)
{
	if (!attempt(r, t, 1) && !enqueue(r->glue->tier_queue, r, t))
		(void)attempt(r, t, 0);
}

enum vs_err tier_queue_new(struct fs *fs, struct tier_queue **out)
{
	struct tier_queue *s = calloc(1, sizeof *s);

	if (!s)
		return VS_ERR_NOMEM;
	s->fs = fs;
	mutex_init(&s->mutex);
	cond_init(&s->changed);
	TAILQ_INIT(&s->entries);
	thread_pool_init(&s->pool, (struct thread_pool_config){.mutex = &s->mutex,
							       .run = tier_queue_main,
							       .arg = s,
							       .count_max = THREADS_MAX});
	*out = s;
	return VS_OK;
}

void tier_queue_free(struct tier_queue *s)
{
	if (!s)
		return;
	mutex_lock(&s->mutex);
	s->closed = true;
	cond_broadcast(&s->changed);
	mutex_unlock(&s->mutex);
	thread_pool_join(&s->pool);
	for (struct entry *e = TAILQ_FIRST(&s->entries), *next; e; e = next) {
		next = TAILQ_NEXT(e, link);
		fuse_reply_err(e->request.req, EIO);
		free(e);
	}
	cond_fini(&s->changed);
	mutex_fini(&s->mutex);
	free(s);
}
