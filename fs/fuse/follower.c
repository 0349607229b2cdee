#include "fs/fuse/follower.h"

#include "fs/coherence/alias.h"
#include "fs/fuse/async_call.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

#define MOVES_MAX 1024u
#define LOOKUP_MS 1000u

struct move {
	uint64_t id, dir;
	size_t name_len;
	char name[KEY_NAME_MAX];
};

struct follower {
	const struct fuse_glue *glue;
	struct worker worker;
	struct mutex mutex;
	uint32_t done, next; /* the queue lies between these */
	struct move queue[MOVES_MAX];
};

static _Atomic uint32_t lookup_thread; /* of the latest lookup, while it is under way */

/*
 * After kill -9 the lookup waits until /dev/fuse is closed, so this thread must not keep the
 * process's descriptors open (P9).
 */
static bool look_up(const void *path)
{
	uint32_t self = (uint32_t)gettid();
	struct statx st;
	bool found;

	lookup_thread = self;
	found = !close_range(0, ~0u, CLOSE_RANGE_UNSHARE) &&
		!statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW | AT_STATX_DONT_SYNC, 0, &st);
	atomic_compare_exchange_strong(&lookup_thread, &self, 0);
	return found;
}

bool follower_is_caller(uint32_t thread)
{
	return thread && thread == lookup_thread;
}

static enum vs_err path_of(const struct follower *f, const struct move *m, char path[PATH_MAX])
{
	size_t len = strnlen(f->glue->mountpoint, PATH_MAX - 1);
	enum vs_err err;

	if (!fs_enter(f->glue->fs))
		return VS_ERR_STOPPED;
	memcpy(path, f->glue->mountpoint, len);
	err = reference_path(f->glue->fs, f->glue->root, m->id, m->dir,
			     bytes_of(m->name, m->name_len), path + len, PATH_MAX - len);
	/* It has moved again.  Nothing else reports a move by this mount. */
	if (err == VS_ERR_CHANGED)
		(void)!reference_report_move(f->glue->fs, m->id);
	fs_leave(f->glue->fs);
	return err;
}

static void follow(const struct follower *f, const struct move *m)
{
	char path[PATH_MAX] = "", after[PATH_MAX] = "";
	enum vs_err err = path_of(f, m, path);

	while (!err && !worker_is_stopping(&f->worker)) {
		const bool returned = async_call_run(look_up, path, sizeof path, LOOKUP_MS, NULL) <=
				      ASYNC_CALL_TRUE;

		err = path_of(f, m, after);
		if (!returned)
			return; /* the next lookup of that name queues it again */
		if (!err && !strcmp(path, after))
			break;
		memcpy(path, after, sizeof path); /* an ancestor has moved meanwhile */
	}
	if (!err || err == VS_ERR_NAMETOOLONG)
		moved_followed(f->glue->fs, m->id, m->dir, bytes_of(m->name, m->name_len));
}

static uint32_t follow_next(void *arg, bool timed_out)
{
	struct follower *f = arg;
	struct move m;
	bool any;

	(void)timed_out;
	mutex_lock(&f->mutex);
	any = f->done != f->next;
	if (any)
		m = f->queue[f->done++ % MOVES_MAX];
	mutex_unlock(&f->mutex);
	if (any)
		follow(f, &m);
	return any ? 0 : WORKER_IDLE;
}

void follower_add(struct follower *f, uint64_t id, uint64_t dir, struct bytes name)
{
	struct move *m;

	vs_assert(name.len <= KEY_NAME_MAX);
	mutex_lock(&f->mutex);
	m = &f->queue[f->next++ % MOVES_MAX];
	*m = (struct move){.id = id, .dir = dir, .name_len = name.len};
	memcpy(m->name, name.p, name.len);
	if (f->next - f->done > MOVES_MAX)
		f->done++;
	mutex_unlock(&f->mutex);
	worker_wake(&f->worker);
}

enum vs_err follower_start(struct fuse_glue *g)
{
	struct follower *f = calloc(1, sizeof *f);

	if (!f)
		return VS_ERR_NOMEM;
	f->glue = g;
	mutex_init(&f->mutex);
	worker_init(&f->worker);
	g->follower = f;
	return worker_start(&f->worker, follow_next, f);
}

void follower_stop(struct follower *f)
{
	if (!f)
		return;
	(void)worker_stop(&f->worker);
	worker_fini(&f->worker);
	mutex_fini(&f->mutex);
	free(f);
}
