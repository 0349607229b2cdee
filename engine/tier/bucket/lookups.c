#include "engine/tier/bucket/lookups.h"

#include "engine/base/thread.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LOOKUPS 32u /* the first is for the bucket itself */
#define RECENT_MS 30000u
#define POLL_MS 20u

enum lookup_state { UNUSED, ASKING, ANSWERED };

struct lookup {
	struct lookups *all;
	enum lookup_state state;
	enum vs_err err;
	char name[96];
	uint64_t answered_ms;
	bool threaded;
	pthread_t thread;
};

struct lookups {
	lookup_fn *fn;
	void *arg;
	uint64_t (*now_ms)(void);
	struct mutex mutex;
	struct cond answered;
	struct lookup of[LOOKUPS];
};

struct lookups *lookups_new(lookup_fn *fn, void *arg, uint64_t (*now_ms)(void))
{
	struct lookups *all = calloc(1, sizeof *all);

	if (all) {
		all->fn = fn;
		all->arg = arg;
		all->now_ms = now_ms;
		mutex_init(&all->mutex);
		cond_init(&all->answered);
	}
	return all;
}

static void join(struct lookup *l)
{
	if (l->threaded)
		pthread_join(l->thread, NULL);
	l->threaded = false;
}

void lookups_join(struct lookups *all)
{
	for (uint32_t i = 0; all && i < LOOKUPS; i++)
		join(&all->of[i]);
}

void lookups_free(struct lookups *all)
{
	if (all) {
		cond_fini(&all->answered);
		mutex_fini(&all->mutex);
	}
	free(all);
}

static void *ask(void *arg)
{
	struct lookup *l = arg;
	struct lookups *all = l->all;
	enum vs_err err = all->fn(all->arg, l->name);

	mutex_lock(&all->mutex);
	l->err = err;
	l->answered_ms = all->now_ms();
	l->state = ANSWERED;
	cond_broadcast(&all->answered);
	mutex_unlock(&all->mutex);
	return NULL;
}

/* The lookup of that object, or else the one to reuse.  NULL: all are waiting for answers. */
static struct lookup *find(struct lookups *all, const char *name) REQUIRES(all->mutex)
{
	struct lookup *oldest = NULL;

	for (struct lookup *l = all->of + 1; l < all->of + LOOKUPS; l++) {
		if (l->state != UNUSED && !strcmp(l->name, name))
			return l;
		if (l->state != ASKING && (!oldest || l->answered_ms < oldest->answered_ms))
			oldest = l;
	}
	if (oldest) {
		oldest->state = UNUSED;
		snprintf(oldest->name, sizeof oldest->name, "%s", name);
	}
	return oldest;
}

enum vs_err lookups_ask(struct lookups *all, const char *name, uint32_t wait_ms)
{
	const uint64_t now_ms = all->now_ms();
	enum vs_err err = VS_ERR_TIMEOUT;
	struct lookup *l;
	bool is_new;

	mutex_lock(&all->mutex);
	l = *name ? find(all, name) : all->of;
	/* Of late answers only a recent success counts, for the sake of a slow bucket. */
	is_new = l && l->state != ASKING &&
		 (l->state == UNUSED || !*name || l->err || l->answered_ms + RECENT_MS < now_ms);
	if (is_new)
		l->state = ASKING;
	mutex_unlock(&all->mutex);
	if (!l)
		return VS_ERR_BUSY;
	if (is_new) {
		join(l);
		l->all = all;
		l->threaded = !pthread_create(&l->thread, NULL, ask, l);
		if (!l->threaded)
			ask(l);
	}
	mutex_lock(&all->mutex);
	while (l->state == ASKING && all->now_ms() <= now_ms + wait_ms)
		(void)cond_wait_ms(&all->answered, &all->mutex, POLL_MS);
	if (l->state == ANSWERED) {
		err = l->err;
		l->state = UNUSED;
		l->answered_ms = 0;
	}
	mutex_unlock(&all->mutex);
	return err;
}
