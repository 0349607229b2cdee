#include "tools/health/client_watch.h"

#include "engine/base/worker.h"
#include "tools/common/logfile.h"

#include <stdlib.h>

#define STEP_MS 1000u
#define ANSWER_MS 1000u

struct client_watch {
	struct client *client;
	struct fs *fs;
	uint64_t root;
	const char *path, *mountpoint;
	_Atomic bool has_moved;
	struct worker worker;
	bool began_recovered; /* a directory of /.recovered was mounted on purpose */
	bool may_write;       /* at the last step */
	uint64_t activity;    /* after the last look */

	struct mutex mutex;
	struct cond looked;
	enum subdir_state state GUARDED_BY(mutex);
	uint64_t asked GUARDED_BY(mutex), answered GUARDED_BY(mutex);
};

static uint64_t activity_of(struct client *client)
{
	struct client_status status;

	client_status(client, &status);
	return status.requests + status.recalls;
}

static void log_state(const struct client_watch *w, enum subdir_state state)
{
	if (state == SUBDIR_REMOVED)
		logfile(LOG_ID_CLIENT_DIRECTORY,
			"%s: the mounted directory was removed; unmount, and mount one that exists",
			w->mountpoint);
	else if (state == SUBDIR_RECOVERED)
		logfile(LOG_ID_CLIENT_DIRECTORY,
			"%s: a snapshot restore moved the mounted directory to /.recovered, where "
			"it "
			"expires; stop the programs that use it, and mount again",
			w->mountpoint);
}

static void look_at_path(struct client_watch *w)
{
	uint64_t id = 0;
	const enum vs_err err = subdir_resolve(w->fs, w->path, &id);

	if (!err || err == VS_ERR_NOENT || err == VS_ERR_NOTDIR)
		w->has_moved = err || id != w->root;
}

static void look_at_root(struct client_watch *w)
{
	enum subdir_state before, state;
	uint64_t asked;
	bool is_due;

	mutex_lock(&w->mutex);
	asked = w->asked;
	is_due = asked != w->answered;
	before = state = w->state;
	mutex_unlock(&w->mutex);
	if (!is_due && w->activity == activity_of(w->client))
		return;
	if (is_due)
		look_at_path(w);
	if (!subdir_check(w->fs, w->root, &state))
		w->activity = activity_of(w->client);
	if (state == SUBDIR_RECOVERED && w->began_recovered)
		state = SUBDIR_PRESENT;
	if (state != SUBDIR_PRESENT)
		w->has_moved = false; /* that has a cause of its own */
	if (state != before)
		log_state(w, state);
	mutex_lock(&w->mutex);
	w->state = state;
	w->answered = asked;
	cond_broadcast(&w->looked);
	mutex_unlock(&w->mutex);
}

static uint32_t step(void *arg, bool timed_out)
{
	struct client_watch *w = arg;
	struct client_status status;

	(void)timed_out;
	client_status(w->client, &status);
	if (w->may_write && !status.may_write)
		logfile(LOG_ID_CLIENT_READ_ONLY,
			"%s: the new certificate is read-only; writes fail", w->mountpoint);
	w->may_write = status.may_write;
	if (w->root != OBJECT_ROOT && status.has_majority)
		look_at_root(w);
	return STEP_MS;
}

enum vs_err client_watch_start(struct client *client, struct fs *fs, uint64_t root,
			       const char *path, const char *mountpoint, struct client_watch **out)
{
	struct client_watch *w = malloc(sizeof *w);
	enum vs_err err;

	if (!w)
		return VS_ERR_NOMEM;
	*w = (struct client_watch){.client = client,
				   .fs = fs,
				   .root = root,
				   .path = path,
				   .mountpoint = mountpoint,
				   .began_recovered = subdir_is_recovered(fs, root),
				   .state = SUBDIR_PRESENT};
	mutex_init(&w->mutex);
	cond_init(&w->looked);
	worker_init(&w->worker);
	err = worker_start(&w->worker, step, w);
	if (err)
		client_watch_stop(w);
	else
		*out = w;
	return err;
}

void client_watch_stop(struct client_watch *w)
{
	if (!w)
		return;
	(void)worker_stop(&w->worker);
	worker_fini(&w->worker);
	cond_fini(&w->looked);
	mutex_fini(&w->mutex);
	free(w);
}

bool client_watch_has_moved(const struct client_watch *w)
{
	return w->has_moved;
}

enum subdir_state client_watch_root(struct client_watch *w)
{
	struct client_status status;
	enum subdir_state state;
	uint64_t turn;

	if (w->root == OBJECT_ROOT)
		return SUBDIR_PRESENT;
	client_status(w->client, &status);
	mutex_lock(&w->mutex);
	turn = ++w->asked;
	mutex_unlock(&w->mutex);
	worker_wake(&w->worker);
	mutex_lock(&w->mutex);
	while (status.has_majority && w->answered < turn &&
	       cond_wait_ms(&w->looked, &w->mutex, ANSWER_MS))
		;
	state = w->state;
	mutex_unlock(&w->mutex);
	return state;
}
