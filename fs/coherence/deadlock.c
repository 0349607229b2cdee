#include "fs/coherence/deadlock.h"

#include "fs/coherence/lock_cache.h"
#include "fs/coherence/lock_int.h"

#define CYCLE_MAX 10u /* owners in a deadlock that is detected, as in Linux */

/* *there: a program's lock that is in the way of w. */
static bool find_holder(struct fs *fs, struct lock_wait *w, struct object_lock *there)
{
	w->want.session = fs->session;
	return object_lock_test(fs->keys, w->id, &w->want, there) == VS_ERR_BUSY && !there->usage &&
	       there->pid != LOCK_CACHE_PID;
}

/* Enter w into the probe.  False: the probe ends here. */
static bool visit(struct fs *fs, struct lock_probe *p, struct lock_wait *w)
{
	const uint64_t step[] = {p->lap, fs->session, w->number};
	const bool is_first = !p->hops;

	if (p->hops++ > 2 * CYCLE_MAX)
		return false;
	p->lap = checksum_xxh3(step, sizeof step) | 1;
	if (fs->session != p->origin_session)
		return fs->session < p->origin_session;
	if (w->want.owner != p->origin_owner)
		return w->want.owner < p->origin_owner;
	w->is_deadlocked |= p->lap == p->last_lap;
	p->last_lap = is_first ? 0 : p->lap;
	p->lap = 0;
	return !w->is_deadlocked;
}

/*
 * Go from w to the request in which its holder sleeps, and so on.  True: the chain leaves this
 * mount's requests at the lock *there.  A probe visits each; without one, the chain also ends at
 * the owner of w.
 */
static bool walk(struct fs *fs, const struct lock_waits *waits, struct lock_wait *w,
		 struct lock_probe *probe, struct object_lock *there)
{
	const uint64_t first = w->want.owner;

	for (uint32_t n = 0; w && (probe || n < CYCLE_MAX); n++) {
		if (probe && !visit(fs, probe, w))
			return false;
		/* The lap that decides must not follow a lock that has been given up. */
		if ((probe && probe->last_lap && replica_barrier(fs->replica)) ||
		    !find_holder(fs, w, there))
			return false;
		if (there->session != fs->session || (!probe && there->owner == first))
			return true;
		w = waits->find(waits->arg, there->owner);
	}
	return false;
}

bool deadlock_is_local(struct fs *fs, const struct lock_waits *earlier, struct lock_wait *w)
{
	struct object_lock there;

	return walk(fs, earlier, w, NULL, &there) && there.session == fs->session;
}

static void follow(struct fs *fs, const struct lock_waits *all, struct question q)
{
	struct lock_wait *w = all->find(all->arg, q.owner);
	struct object_lock there;

	if (!w || !walk(fs, all, w, &q.probe, &there))
		return;
	q.owner = there.owner;
	(void)question_ask(fs, there.session, &q, &(uint8_t){0});
}

static bool holds_range(struct lock_table *t, uint64_t owner)
{
	bool holds = false;

	mutex_lock(&t->mutex);
	for (uint32_t n = 0; n < BUCKETS && !holds; n++)
		for (const struct holder *h = t->bucket[n]; h; h = h->next)
			holds |= h->owner == owner && !h->flock && h->state == HOLDER_HELD;
	mutex_unlock(&t->mutex);
	return holds;
}

void deadlock_probe(struct fs *fs, const struct lock_waits *all, const struct lock_wait *w)
{
	if (!holds_range(fs->coherence->locks, w->want.owner))
		return;
	follow(fs, all,
	       (struct question){.kind = QUESTION_PROBE,
				 .owner = w->want.owner,
				 .probe = {.origin_session = fs->session,
					   .origin_owner = w->want.owner}});
}

void deadlock_receive(struct fs *fs, const struct question *probe)
{
	struct lock_table *t = fs->coherence->locks;

	vs_assert(probe->kind == QUESTION_PROBE);
	mutex_lock(&t->mutex);
	if (t->probe_count < PROBES_MAX)
		t->probes[t->probe_count++] = *probe;
	mutex_unlock(&t->mutex);
}

void deadlock_serve(struct fs *fs, const struct lock_waits *all)
{
	struct lock_table *t = fs->coherence->locks;
	struct question probes[PROBES_MAX];
	uint32_t count;

	mutex_lock(&t->mutex);
	count = t->probe_count;
	memcpy(probes, t->probes, count * sizeof *probes);
	t->probe_count = 0;
	mutex_unlock(&t->mutex);
	for (uint32_t n = 0; n < count; n++)
		follow(fs, all, probes[n]);
}
