#include "fs/coherence/deadlock.h"

#include "fs/coherence/lock_int.h"

#define CYCLE_MAX 10u /* owners in a deadlock that is detected, as in Linux */

/* The fcntl request of that owner with a ticket below that one, or NULL.  It needs the mutex. */
static struct lock_wait *find_wait(struct lock_table *t, uint64_t owner, uint64_t below)
{
	struct lock_wait *w = LIST_FIRST(&t->waits);

	while (w &&
	       (w->place.want.flock || w->place.want.owner != owner || w->place.ticket >= below))
		w = LIST_NEXT(w, link);
	return w;
}

static bool closes_local_cycle(struct fs *fs, const struct lock_place *last)
{
	struct lock_table *t = fs->coherence->locks;
	const struct lock_wait *next = NULL;
	struct lock_place p = *last;
	struct object_lock there;

	for (uint32_t n = 0; n < CYCLE_MAX && (!n || next); n++) {
		if (lock_meets(fs, p.id, &p.want, &there) != LOCK_MEETS_PROGRAM ||
		    there.session != fs->session)
			return false;
		if (there.owner == last->want.owner)
			return true;
		mutex_lock(&t->mutex);
		if ((next = find_wait(t, there.owner, last->ticket)))
			p = next->place;
		mutex_unlock(&t->mutex);
	}
	return false;
}

/* Enter the request into the probe, and pass that on.  True: the request is to be refused. */
static bool visit(struct fs *fs, const struct lock_place *at, struct question q)
{
	struct lock_probe *p = &q.probe;
	const uint64_t step[] = {p->lap, fs->session, at->ticket};
	struct object_lock there;

	if (p->hops++ > 2 * CYCLE_MAX || fs->session > p->origin_session ||
	    (fs->session == p->origin_session && at->want.owner > p->origin_owner))
		return false;
	p->lap = checksum_xxh3(step, sizeof step) | 1;
	if (fs->session == p->origin_session && at->want.owner == p->origin_owner) {
		if (p->lap == p->last_lap)
			return true;
		p->last_lap = p->hops == 1 ? 0 : p->lap;
		p->lap = 0;
	}
	/* The lap that decides must not follow a lock that has been given up. */
	if ((p->last_lap && replica_barrier(fs->replica)) ||
	    lock_meets(fs, at->id, &at->want, &there) != LOCK_MEETS_PROGRAM)
		return false;
	q.owner = there.owner;
	if (there.session == fs->session)
		deadlock_receive(fs, &q);
	else
		(void)question_ask(fs, there.session, &q, &(uint8_t){0});
	return false;
}

/* It needs the mutex. */
static bool holds_range(struct lock_table *t, uint64_t owner)
{
	for (const struct holder *h = NULL; (h = holder_next(t, h));)
		if (h->owner == owner && !h->flock && h->state == HOLDER_HELD)
			return true;
	return false;
}

bool deadlock_check(struct fs *fs, struct lock_wait *w)
{
	struct lock_table *t = fs->coherence->locks;
	const uint64_t owner = w->place.want.owner, now_ms = fs_now_ms(fs);
	struct question q;

	mutex_lock(&t->mutex);
	q = w->probe;
	w->probe.kind = 0;
	w->holds_range = holds_range(t, owner);
	mutex_unlock(&t->mutex);
	if (!q.kind && now_ms >= w->probed_ms + DEADLOCK_PROBE_MS) {
		w->probed_ms = now_ms;
		q = (struct question){QUESTION_PROBE, .probe = {.origin_session = fs->session,
								.origin_owner = owner}};
	}
	return w->holds_range &&
	       ((q.kind && visit(fs, &w->place, q)) || closes_local_cycle(fs, &w->place));
}

void deadlock_receive(struct fs *fs, const struct question *probe)
{
	struct lock_table *t = fs->coherence->locks;
	struct lock_wait *w;

	vs_assert(probe->kind == QUESTION_PROBE);
	mutex_lock(&t->mutex);
	if ((w = find_wait(t, probe->owner, UINT64_MAX))) {
		w->probe = *probe;
		w->is_woken = true;
		cond_signal(&w->woken);
	}
	mutex_unlock(&t->mutex);
}
