#include "engine/repository/pipeline.h"

#include "engine/base/thread.h"

#include <stdlib.h>

#define SLOTS 64u
#define BYTES_MAX (32u << 20)
#define POLL_MS 100u

struct slot {
	struct part_job job;
	struct repository repository;
	enum vs_err err;
	bool is_done;
};

struct pipeline {
	struct repository *repository;
	pipeline_fn *run, *take;
	void *arg;
	struct vs_progress progress; /* of the jobs */
	atomic_bool is_closing;
	struct mutex mutex;
	struct cond has_job, has_result;
	uint64_t taken, begun, added; /* counts of jobs; the last two change under the mutex */
	size_t bytes;
	uint32_t threads;
	pthread_t thread[REPOSITORY_THREADS_MAX];
	struct slot slot[SLOTS];
};

static bool is_open(void *pipeline, uint64_t done, uint64_t total)
{
	(void)done;
	(void)total;
	return !((struct pipeline *)pipeline)->is_closing;
}

enum vs_err pipeline_open(struct repository *r, pipeline_fn *run, pipeline_fn *take, void *arg,
			  struct pipeline **out)
{
	struct pipeline *p = calloc(1, sizeof *p);

	vs_assert(r->threads <= REPOSITORY_THREADS_MAX);
	if (!p)
		return VS_ERR_NOMEM;
	p->repository = r;
	p->run = run;
	p->take = take;
	p->arg = arg;
	p->progress = (struct vs_progress){is_open, p};
	mutex_init(&p->mutex);
	cond_init(&p->has_job);
	cond_init(&p->has_result);
	*out = p;
	return VS_OK;
}

static void *work(void *pipeline)
{
	struct pipeline *p = pipeline;

	mutex_lock(&p->mutex);
	while (!p->is_closing) {
		struct slot *s = &p->slot[p->begun % SLOTS];

		if (p->begun == p->added) {
			cond_wait(&p->has_job, &p->mutex);
			continue;
		}
		p->begun++;
		mutex_unlock(&p->mutex);
		s->err = p->run(p->arg, &s->repository, &s->job);
		mutex_lock(&p->mutex);
		s->is_done = true;
		cond_signal(&p->has_result);
	}
	mutex_unlock(&p->mutex);
	return NULL;
}

static enum vs_err take_oldest(struct pipeline *p)
{
	struct slot *s = &p->slot[p->taken % SLOTS];
	enum vs_err err = VS_OK;

	for (bool is_done = false; !is_done && !err;) {
		mutex_lock(&p->mutex);
		while (!s->is_done && cond_wait_ms(&p->has_result, &p->mutex, POLL_MS))
			;
		is_done = s->is_done;
		mutex_unlock(&p->mutex);
		err = is_done ? s->err : repository_step(p->repository, 0, 0);
		if (is_done && err)
			memcpy(p->repository->why, s->repository.why, OBJSTORE_WHY_MAX);
	}
	if (err)
		return err;
	err = p->take ? p->take(p->arg, p->repository, &s->job) : VS_OK;
	free(s->job.content.p);
	p->bytes -= s->job.bytes;
	p->taken++;
	return err;
}

enum vs_err pipeline_add(struct pipeline *p, struct part_job job)
{
	struct repository *r = p->repository;
	struct slot *s = &p->slot[p->added % SLOTS];
	enum vs_err err = VS_OK;

	while (!err && p->added > p->taken &&
	       (p->added - p->taken == SLOTS || p->bytes + job.bytes > BYTES_MAX))
		err = take_oldest(p);
	if (!err && p->threads < r->threads && p->threads <= p->added - p->taken)
		p->threads += !pthread_create(&p->thread[p->threads], NULL, work, p);
	if (err || !p->threads) {
		err = err ? err : p->run(p->arg, r, &job);
		err = err || !p->take ? err : p->take(p->arg, r, &job);
		free(job.content.p);
		return err;
	}
	*s = (struct slot){.job = job, .repository = *r};
	s->repository.progress = &p->progress;
	p->bytes += job.bytes;
	mutex_lock(&p->mutex);
	p->added++;
	mutex_unlock(&p->mutex);
	cond_signal(&p->has_job);
	return VS_OK;
}

enum vs_err pipeline_close(struct pipeline *p, enum vs_err err)
{
	if (!p)
		return err;
	while (!err && p->taken < p->added)
		err = take_oldest(p);
	mutex_lock(&p->mutex);
	p->is_closing = true;
	mutex_unlock(&p->mutex);
	cond_broadcast(&p->has_job);
	while (p->threads)
		pthread_join(p->thread[--p->threads], NULL);
	while (p->taken < p->added)
		free(p->slot[p->taken++ % SLOTS].job.content.p);
	cond_fini(&p->has_job);
	cond_fini(&p->has_result);
	mutex_fini(&p->mutex);
	free(p);
	return err;
}
