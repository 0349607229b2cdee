/*
 * expiry: suspending the sessions of clients that stay away.
 *
 * Each round lists the sessions that this member would have to end, and keeps from the round before
 * since when that has been so.  A new term begins anew, because clients had nobody to attach to.
 */
#include "consensus/service/service_int.h"

#include <stdio.h>
#include <stdlib.h>

#define ROUND_MAX_MS 2000u /* of a longer time between two rounds, the member did not keep up */

struct absence {
	uint64_t id;
	uint64_t generation; /* 0: the session has ended, and is not swept yet */
	uint64_t since_ms;
};

struct absences {
	struct run_clock clock;
	uint64_t term;
	size_t count, cap;
	struct absence v[];
};

struct round {
	struct service *service;
	struct node_status node;
	const struct absences *before; /* NULL: nothing counts */
	struct absences *now;
	bool is_any_away, is_any_behind;
};

static enum vs_err VS_MUST_USE note_absence(struct round *r, uint64_t id, uint64_t generation)
{
	struct absence a = {id, generation, r->now->clock.run_ms};

	if (r->now->count == r->now->cap) {
		const size_t cap = 2 * r->now->cap + 16;
		struct absences *grown = realloc(r->now, sizeof *grown + cap * sizeof *grown->v);

		if (!grown)
			return VS_ERR_NOMEM;
		r->now = grown;
		r->now->cap = cap;
	}
	for (size_t i = 0; r->before && i < r->before->count; i++)
		if (r->before->v[i].id == id && r->before->v[i].generation == generation)
			a = r->before->v[i];
	/* The grace period of what an ended session holds runs as replica_grace_ns does. */
	if (!generation && r->is_any_behind && r->before && a.since_ms <= r->before->clock.run_ms)
		a.since_ms += (r->now->clock.run_ms - r->before->clock.run_ms) *
			      (TIMEOUT_GRACE_SLOWDOWN - 1) / TIMEOUT_GRACE_SLOWDOWN;
	r->now->v[r->now->count++] = a;
	r->is_any_away |= generation != 0;
	return VS_OK;
}

/* A stalled member ends no session, and its living clients have left it. */
static bool member_is_away(const struct round *r, uint32_t id)
{
	for (const struct node_peer *p = r->node.peer; p < r->node.peer + r->node.count; p++)
		if (p->id == id)
			return p->health.faults & NODE_FAULT_STALLED ||
			       p->contact_ms > 2 * (uint64_t)service_heartbeat_ms(r->service);
	return true;
}

static enum vs_err note_if_absent(void *arg, const struct session *session)
{
	struct round *r = arg;
	uint64_t silent_ms;
	const bool judges = session->member == r->node.id ||
			    (r->node.role == RAFT_LEADER && member_is_away(r, session->member));

	return judges && !service_is_connected(r->service, session, &silent_ms)
		       ? note_absence(r, session->id, session->generation)
		       : VS_OK;
}

static enum vs_err VS_MUST_USE note_ended(struct round *r)
{
	enum vs_err err = VS_OK;

	r->is_any_behind = !r->service->cfg.sessions_keep_up(r->service->cfg.arg);
	for (uint64_t id = 1; id && !err && !(err = session_next_ended(r->service->keys, &id));
	     id++)
		err = note_absence(r, id, 0);
	return err == VS_ERR_END ? VS_OK : err;
}

static enum vs_err VS_MUST_USE end_session(struct service *s, const struct absence *a,
					   uint64_t term)
{
	char text[CHANNEL_TEXT_MAX + 128];
	struct node_status node;
	struct session session;
	/* A member that is cut off finds every client absent. */
	enum vs_err err = node_barrier(s->cfg.node);

	if (!err)
		err = session_get(s->keys, a->id, &session);
	node_status(s->cfg.node, &node);
	if (!err && (session.generation != a->generation || node.term != term))
		err = VS_ERR_COND;
	if (!err)
		err = session_suspend(s->keys, &session);
	if (err)
		return err;
	snprintf(text, sizeof text,
		 "client %016llx at %s is absent: others may take its locks and open files",
		 (unsigned long long)a->id, session.peer.address);
	s->cfg.news(s->cfg.arg, text);
	mutex_lock(&s->mutex);
	s->stats.expired_sessions++;
	mutex_unlock(&s->mutex);
	return VS_OK;
}

/* What fails is met again in the next round. */
static void end_overdue(struct service *s, const struct absences *all)
{
	const uint32_t grace_ms =
		s->cfg.session_ms < TIMEOUT_GRACE_MS ? s->cfg.session_ms : TIMEOUT_GRACE_MS;

	for (const struct absence *a = all->v; a < all->v + all->count; a++) {
		enum vs_err err = VS_OK;

		if (all->clock.run_ms <
		    a->since_ms + (a->generation ? s->cfg.session_ms : grace_ms))
			continue;
		if (a->generation)
			err = end_session(s, a, all->term);
		if (!err)
			err = session_sweep(s->keys, a->id);
		if (err == VS_ERR_NO_QUORUM)
			return;
	}
}

void service_expire_sessions(struct service *s)
{
	struct round r = {.service = s, .now = calloc(1, sizeof *r.now)};
	enum vs_err err;

	if (!r.now)
		return;
	node_status(s->cfg.node, &r.node);
	r.now->term = r.node.term;
	if (s->absences && s->absences->term == r.node.term) {
		r.before = s->absences;
		r.now->clock = r.before->clock;
	}
	(void)run_clock_read(&r.now->clock, service_now_ms(s), ROUND_MAX_MS);
	err = session_each(s->keys, note_if_absent, &r);
	if (!err && r.node.role == RAFT_LEADER)
		err = note_ended(&r);
	if (err) {
		free(r.now);
		return;
	}
	free(s->absences);
	s->absences = r.now;
	node_set_client_away(s->cfg.node, r.is_any_away || s->has_silent);
	end_overdue(s, r.now);
}
