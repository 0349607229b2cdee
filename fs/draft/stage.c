#include "fs/draft/stage.h"

#include "engine/base/shared.h"
#include "engine/store/volume_record.h"
#include "fs/record/hold.h"
#include "fs/record/space.h"
#include "fs/state/pace.h"

#include <stdlib.h>
#include <unistd.h>

/* As many windows wait as are sent.  They keep the link busy while their writer is in a step. */
#define FLIGHTS (2 * PACE_LIMIT_MAX)
#define WINDOWS_MAX 32u /* of one buffer */

/* A thread, and the window that it proposes. */
struct flight {
	struct fs *fs;
	struct worker worker;
	uint64_t content; /* 0: the thread is idle */
	uint64_t file;
	const uint8_t *bytes;
	bool waits; /* until the pace allows one more */
	uint64_t rest_ns, began_ns;
	uint64_t unanswered; /* the last content that got no answer */
};

struct stager {
	struct mutex mutex; /* guards the flights */
	struct cond landed;
	struct flight flight[FLIGHTS];
	uint32_t count; /* in flight */
	uint32_t sent;  /* those of them that do not wait */
	struct pace pace;
	uint64_t index; /* the highest in the log that is known */
	int64_t gaps;   /* entries beside the windows in flight, other than those and their steps */
};

/* --- the threads --- */

/* Store the run as a chunk of a content that the session holds, and set r->index. */
static enum vs_err VS_MUST_USE propose(struct fs *fs, uint64_t file, uint64_t content,
				       struct run *r)
{
	const struct object_extent e = {.start = r->off, .end = r->off + r->len};
	struct txn_result result;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.data = bytes_of(r->p, r->len);
	hold_txn_add(fs, &t, KEY_PENDING_CONTENT, content, file, 0);
	txn_chunk(&t, 0, r->len, 1);
	object_txn_put_extent(&t, content, &e);
	err = replica_propose(fs->replica, &t, &result);
	txn_fini(&t);
	if (!err)
		r->index = result.index;
	return err;
}

/* A window has arrived at this index.  True: other entries entered the log meanwhile. */
static bool met_others(struct stager *s, uint64_t index) REQUIRES(s->mutex)
{
	if (index > s->index) {
		s->gaps += (int64_t)(index - s->index);
		s->index = index;
	}
	/*
	 * The other windows that were sent may be among them.  The bound does not fall with their
	 * number, or one old entry would slow the writer down at the end of each file.
	 */
	if (--s->gaps < (s->sent > s->pace.limit ? s->sent : s->pace.limit))
		return false;
	s->gaps = 0;
	return true;
}

/* Ids rise, so this is the one with the lowest.  NULL: there is none. */
static struct flight *find_oldest(struct stager *s, bool waits) REQUIRES(s->mutex)
{
	struct flight *oldest = NULL;

	for (struct flight *f = s->flight; f < s->flight + FLIGHTS; f++)
		if (f->content && f->waits == waits && (!oldest || f->content < oldest->content))
			oldest = f;
	return oldest;
}

static void send_waiting(struct stager *s) REQUIRES(s->mutex)
{
	struct flight *f;

	while (s->sent < s->pace.limit && (f = find_oldest(s, true))) {
		f->waits = false;
		f->rest_ns = s->pace.rest_ns;
		s->sent++;
		worker_wake(&f->worker);
	}
}

static void release(struct stager *s, struct flight *f) REQUIRES(s->mutex)
{
	f->content = 0;
	shared_free(f->bytes);
	atomic_fetch_sub(&f->fs->dirty_bytes, f->fs->chunk_bytes);
	s->count--;
}

static void land(struct stager *s, struct flight *f, enum vs_err err, uint64_t index)
	REQUIRES(s->mutex)
{
	if (!err || err == VS_ERR_NO_QUORUM)
		pace_note(&s->pace, replica_mono_ns(f->fs->replica) - f->began_ns,
			  !err && met_others(s, index));
	if (err == VS_ERR_NO_QUORUM)
		f->unanswered = f->content;
	s->sent--;
	release(s, f);
	/* Those that wait would each take another timeout.  Their buffers have the bytes. */
	while (err == VS_ERR_NO_QUORUM && (f = find_oldest(s, true)))
		release(s, f);
	send_waiting(s);
	cond_broadcast(&s->landed);
}

static uint32_t fly(void *arg, bool timed_out)
{
	struct flight *f = arg;
	struct stager *s = f->fs->stager;
	struct run run = {.len = f->fs->chunk_bytes};
	enum vs_err err;

	(void)timed_out;
	mutex_lock(&s->mutex);
	if (f->content && !f->waits) {
		run.p = f->bytes;
		mutex_unlock(&s->mutex);
		if (f->rest_ns)
			usleep((useconds_t)(f->rest_ns / 1000));
		f->began_ns = replica_mono_ns(f->fs->replica);
		err = propose(f->fs, f->file, f->content, &run);
		mutex_lock(&s->mutex);
		land(s, f, err, run.index);
	}
	mutex_unlock(&s->mutex);
	return WORKER_IDLE;
}

enum vs_err stage_new(struct fs *fs)
{
	struct stager *s = calloc(1, sizeof *s);

	if (!s)
		return VS_ERR_NOMEM;
	mutex_init(&s->mutex);
	cond_init(&s->landed);
	pace_init(&s->pace);
	for (struct flight *f = s->flight; f < s->flight + FLIGHTS; f++) {
		f->fs = fs;
		worker_init(&f->worker);
	}
	fs->stager = s;
	return VS_OK;
}

void stage_stop(struct fs *fs)
{
	struct stager *s = fs->stager;

	mutex_lock(&s->mutex);
	while (s->count)
		cond_wait(&s->landed, &s->mutex);
	mutex_unlock(&s->mutex);
	for (struct flight *f = s->flight; f < s->flight + FLIGHTS; f++)
		(void)worker_stop(&f->worker);
}

void stage_free(struct fs *fs)
{
	struct stager *s = fs->stager;

	if (!s)
		return;
	for (struct flight *f = s->flight; f < s->flight + FLIGHTS; f++)
		worker_fini(&f->worker);
	cond_fini(&s->landed);
	mutex_fini(&s->mutex);
	free(s);
}

/* --- sending --- */

uint64_t stage_limit(struct fs *fs, const struct draft *d)
{
	const uint64_t most = (uint64_t)WINDOWS_MAX * fs->chunk_bytes;

	/* A staged window takes space twice in the admission of writes: as stored, and as dirty. */
	if (!fs->is_shared || fs->config.stepped || d->rebased || !space_is_ample(fs) ||
	    atomic_load(&fs->dirty_bytes) + 2ull * fs->chunk_bytes > fs->config.dirty_bytes)
		return 0;
	return most < fs->config.dirty_bytes / 4 ? most : fs->config.dirty_bytes / 4;
}

static struct flight *find(struct stager *s, uint64_t content) REQUIRES(s->mutex)
{
	for (struct flight *f = s->flight; f < s->flight + FLIGHTS; f++)
		if (f->content == content)
			return f;
	return NULL;
}

/* The writer of the file learns of a missing majority now, and not after a second timeout. */
static enum vs_err await(struct stager *s, const struct flight *f) REQUIRES(s->mutex)
{
	const uint64_t content = f->content;

	while (f->content == content)
		cond_wait(&s->landed, &s->mutex);
	return f->unanswered == content ? VS_ERR_NO_QUORUM : VS_OK;
}

/* On success the flight owns bytes. */
static enum vs_err launch(struct stager *s, uint64_t file, uint64_t content, const uint8_t *bytes)
	REQUIRES(s->mutex)
{
	struct flight *f;

	while (s->count >= 2 * s->pace.limit) {
		const struct flight *oldest = find_oldest(s, false);
		const bool own = oldest->file == file;

		if (await(s, oldest))
			return own ? VS_ERR_NO_QUORUM : VS_ERR_BUSY;
	}
	f = find(s, 0);
	if (!f->worker.step && worker_start(&f->worker, fly, f))
		return VS_ERR_BUSY;
	f->content = content;
	f->file = file;
	f->bytes = bytes;
	f->waits = true;
	if (!s->count++) {
		s->index = replica_last_index(f->fs->replica);
		s->gaps = s->gaps > 0 ? s->gaps : 0;
	}
	send_waiting(s);
	return VS_OK;
}

enum vs_err stage_window(struct fs *fs, struct inode *i, struct draft *d, uint64_t off)
{
	struct stager *s = fs->stager;
	uint64_t content;
	const uint8_t *bytes;
	enum vs_err err = volume_new_ids_beside(fs->keys, i->id, 1, &content);

	if (err)
		return err;
	/* The writer may change or free the window meanwhile. */
	bytes = wbuf_share(&d->buf, off);
	if (!bytes)
		return VS_ERR_NOMEM;
	atomic_fetch_add(&fs->dirty_bytes, fs->chunk_bytes);
	mutex_lock(&s->mutex);
	err = launch(s, i->id, content, bytes);
	mutex_unlock(&s->mutex);
	if (err) {
		atomic_fetch_sub(&fs->dirty_bytes, fs->chunk_bytes);
		shared_free(bytes);
		return err;
	}
	wbuf_note_copy(&d->buf, off, content);
	return VS_OK;
}

/* --- storing --- */

bool stage_is_in_flight(struct fs *fs, uint64_t content)
{
	struct stager *s = fs->stager;
	bool found;

	vs_assert(content);
	mutex_lock(&s->mutex);
	found = find(s, content);
	mutex_unlock(&s->mutex);
	return found;
}

enum vs_err stage_find(struct fs *fs, uint64_t content, uint64_t *index)
{
	struct stager *s = fs->stager;
	const struct flight *f;
	struct object_extent e;
	uint32_t count = 0;
	struct key k;
	bool more;
	enum vs_err err;

	vs_assert(content);
	mutex_lock(&s->mutex);
	f = find(s, content);
	err = f ? await(s, f) : VS_OK;
	mutex_unlock(&s->mutex);
	if (!err)
		err = hold_find(fs, &k, KEY_PENDING_CONTENT, content);
	if (!err)
		err = object_extents(fs->keys, content, 0, UINT64_MAX, &e, 1, &count, &more);
	*index = !err && count ? e.index : 0;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

void stage_note_step(struct fs *fs)
{
	mutex_lock(&fs->stager->mutex);
	fs->stager->gaps -= fs->stager->count != 0;
	mutex_unlock(&fs->stager->mutex);
}

enum vs_err stage_txn_remove(struct fs *fs, struct txn *t, uint64_t content)
{
	const enum vs_err err = hold_txn_require(fs, t, KEY_PENDING_CONTENT, content);

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_CHANGED : err;
	hold_txn_remove(fs, t, KEY_PENDING_CONTENT, content);
	return object_txn_drop_content(fs->keys, t, content);
}

enum vs_err park_and_run(struct step *s, struct run *runs, struct vfs_call *c)
{
	uint64_t carried = 0, content = 0;
	enum vs_err err = VS_OK;

	vs_assert(s->final && s->run == runs && s->d->state == DATA_IN_PLACE);
	for (struct run *r = runs; r < runs + s->count && !err; r++) {
		vs_assert(!r->index && !r->staged);
		/* Any store's segments can take a transaction with one chunk's worth of data. */
		if (carried + block_up(r->len) <= s->fs->chunk_bytes) {
			carried += block_up(r->len);
			continue;
		}
		if (!content) {
			err = volume_new_ids_beside(s->fs->keys, s->i->id, 1, &content);
			r->staged = content;
		}
		if (!err)
			err = propose(s->fs, s->i->id, content, r);
	}
	if (!err)
		err = step_run(s, c);
	if (err && content)
		(void)hold_release(s->fs, KEY_PENDING_CONTENT, content);
	return err;
}
