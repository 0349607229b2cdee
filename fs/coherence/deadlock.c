#include "fs/coherence/deadlock.h"

#include "fs/coherence/lock_int.h"

#define CYCLE_MAX 10u /* owners in a deadlock that is detected, as in Linux */
#define RIVALS_MAX 64u

static bool is_of(const struct lock_wait *w, uint64_t owner)
{
	return !w->place.want.flock && w->place.want.owner == owner;
}

/* It waits for no answer, so a signal cannot hide such a cycle. */
static bool closes_local_cycle(struct fs *fs, const struct lock_place *last)
{
	struct lock_table *t = fs->coherence->locks;
	const struct lock_wait *w = NULL;
	struct lock_place p = *last;
	struct object_lock there;

	for (uint32_t n = 0; n < CYCLE_MAX && (!n || w); n++) {
		if (lock_meets(fs, p.id, &p.want, &there) != LOCK_MEETS_PROGRAM ||
		    there.session != fs->session)
			return false;
		if (there.owner == last->want.owner)
			return true;
		mutex_lock(&t->mutex);
		w = LIST_FIRST(&t->waits);
		while (w && (!is_of(w, there.owner) || w->place.ticket >= last->ticket))
			w = LIST_NEXT(w, link);
		if (w)
			p = w->place;
		mutex_unlock(&t->mutex);
	}
	return false;
}

static bool is_after_origin(const struct lock_place *at, const struct lock_probe *p)
{
	if (p->origin_ticket && at->ticket != p->origin_ticket)
		return at->ticket > p->origin_ticket;
	return at->want.session == p->origin_session ? at->want.owner > p->origin_owner
						     : at->want.session > p->origin_session;
}

/* The owners in the way of a request: all at a probe's origin; else one, if possible the origin. */
struct rivals {
	const struct object_lock *want;
	const struct lock_probe *probe;
	uint32_t count, most;
	struct object_lock v[RIVALS_MAX];
};

static bool add_rival(void *arg, const struct object_lock *l)
{
	struct rivals *r = arg;
	const struct object_lock *last = r->count ? &r->v[r->count - 1] : NULL;

	if (!object_lock_overlaps(l, r->want) || l->pid == LOCK_CACHE_PID)
		return false;
	if (l->session == r->probe->origin_session && l->owner == r->probe->origin_owner)
		r->v[r->count ? 0 : r->count++] = *l;
	else if (r->count < r->most &&
		 (!last || last->session != l->session || last->owner != l->owner))
		r->v[r->count++] = *l;
	return false;
}

/* Enter the request into the probe, and pass that on.  True: the request is to be refused. */
static bool visit(struct fs *fs, const struct lock_place *at, struct callback q)
{
	struct lock_probe *p = &q.probe;
	const uint64_t step[] = {p->lap, fs->coherence->locks->secret, at->ticket};
	struct rivals r = {&at->want, p, .most = 1};

	if (p->hops++ > 2 * CYCLE_MAX)
		return false;
	p->lap = checksum_xxh3(step, sizeof step) | 1;
	if (fs->session == p->origin_session && at->want.owner == p->origin_owner) {
		if (p->lap == p->last_lap)
			return true;
		p->last_lap = p->hops == 1 ? 0 : p->lap;
		p->lap = 0;
		r.most = RIVALS_MAX;
	}
	/* The lap that decides must not follow a lock that has been given up. */
	if (p->last_lap && replica_barrier(fs->replica))
		return false;
	(void)!object_lock_find(fs->keys, at->id, add_rival, &r, &(struct object_lock){0});
	q.id = at->id; /* a confined client reaches other mounts only about its files */
	for (const struct object_lock *l = r.v; l < r.v + r.count; l++) {
		q.owner = l->owner;
		if (l->session == fs->session)
			deadlock_receive(fs, &q);
		else
			(void)callback_send(fs, l->session, &q, &(uint8_t){0});
	}
	return false;
}

bool deadlock_check(struct fs *fs, struct lock_wait *w)
{
	struct lock_table *t = fs->coherence->locks;
	const uint64_t owner = w->place.want.owner, now_ms = fs_now_ms(fs);
	struct callback q = {CALLBACK_PROBE, .probe = {fs->session, owner, .hops = 0}};
	bool has_probe;

	if (replica_feature_level(fs->replica) >= LOCK_PLACES_LEVEL)
		q.probe.origin_ticket = w->place.ticket;
	mutex_lock(&t->mutex);
	if ((has_probe = w->probe_count)) {
		q = w->probes[--w->probe_count];
	} else if (now_ms >= w->probe_ms) {
		w->probe_ms = now_ms + DEADLOCK_PROBE_MS;
		for (const struct holder *h = NULL; !has_probe && (h = holder_next(t, h));)
			has_probe = h->owner == owner && !h->flock && h->state == HOLDER_HELD;
		w->holds_range = has_probe;
	}
	w->is_woken |= w->probe_count || now_ms >= w->probe_ms;
	mutex_unlock(&t->mutex);
	return has_probe && (closes_local_cycle(fs, &w->place) || visit(fs, &w->place, q));
}

void deadlock_receive(struct fs *fs, const struct callback *q)
{
	struct lock_table *t = fs->coherence->locks;

	vs_assert(q->kind == CALLBACK_PROBE);
	mutex_lock(&t->mutex);
	for (struct lock_wait *w = LIST_FIRST(&t->waits); w; w = LIST_NEXT(w, link)) {
		if (!is_of(w, q->owner))
			continue;
		if (is_after_origin(&w->place, &q->probe))
			w->probe_ms = 0;
		else if (w->probe_count < LOCK_PROBES_MAX)
			w->probes[w->probe_count++] = *q;
		w->is_woken = true;
		cond_signal(&w->woken);
	}
	mutex_unlock(&t->mutex);
}
