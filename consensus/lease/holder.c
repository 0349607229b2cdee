/* holder: marks, and the thread that takes, renews and returns this node's lease. */
#include "consensus/lease/lease_int.h"

#include <stdatomic.h>
#include <stdlib.h>

#define IDLE_MS 10000u /* an unused lease is returned, so that writers need not announce */
#define TICK_MS 250u
#define REST_MS 5000u /* while no node has a lease, and the log stands still */
#define RETRY_MS 20u
#define LEAVE_MS 1000u /* a node that stops waits so long for its removal from the roster */
#define BACKOFF_MIN_MS 1000u
#define BACKOFF_MAX_MS 32000u
#define ANY_EARLIER_LEASE UINT64_MAX /* for lease.abandoned */

enum vs_err lease_new(const struct lease_config *config, struct lease **out)
{
	struct lease *l = calloc(1, sizeof *l);

	if (!l)
		return VS_ERR_NOMEM;
	l->cfg = *config;
	l->ended_ms = lease_now(l);
	l->token = node_first_session(
		config->node); /* random: answers to an earlier process do not match */
	l->backoff_ms = BACKOFF_MIN_MS;
	/* Clients may outlive the process that has shared its lease with them. */
	l->abandoned = ANY_EARLIER_LEASE;
	mutex_init(&l->mutex);
	cond_init(&l->wake);
	cond_init(&l->answered);
	*out = l;
	return VS_OK;
}

void lease_stop(struct lease *l)
{
	if (!l)
		return;
	mutex_lock(&l->mutex);
	l->stop = true;
	cond_signal(&l->wake);
	mutex_unlock(&l->mutex);
	if (l->running)
		pthread_join(l->thread, NULL);
	l->running = false;
}

void lease_free(struct lease *l)
{
	if (!l)
		return;
	vs_assert(!l->running && !l->proposed && !l->exchanges);
	cond_fini(&l->wake);
	cond_fini(&l->answered);
	mutex_fini(&l->mutex);
	free(l);
}

void lease_stats(struct lease *l, struct lease_stats *out)
{
	mutex_lock(&l->mutex);
	*out = l->stats;
	mutex_unlock(&l->mutex);
}

uint32_t lease_length_ms(struct lease *l)
{
	uint32_t ms;

	mutex_lock(&l->mutex);
	ms = l->recall ? l->lease_ms : 0;
	mutex_unlock(&l->mutex);
	return ms;
}

/* --- the lease --- */

static void stop_using(struct lease *l) REQUIRES(l->mutex)
{
	uint64_t now = lease_now(l);

	if (l->valid_ms)
		l->ended_ms = l->valid_ms < now ? l->valid_ms : now;
	l->joined = l->valid_ms = 0;
}

/* Each revocation stalls the writers, so a node on a bad link waits longer each time. */
static void check_revoked(struct lease *l) REQUIRES(l->mutex)
{
	const struct roster_holder *h = roster_find(&l->roster, l->cfg.id);
	uint64_t now = lease_now(l);

	if (!l->joined || l->roster.epoch < l->joined ||
	    (h && h->joined == l->joined && !h->revoked))
		return;
	stop_using(l);
	if (now > l->retry_ms + BACKOFF_MAX_MS)
		l->backoff_ms = BACKOFF_MIN_MS;
	l->retry_ms = now + l->backoff_ms;
	if (l->backoff_ms < BACKOFF_MAX_MS)
		l->backoff_ms *= 2;
}

enum vs_err lease_read_roster(struct lease *l, struct roster *out, uint64_t *since_ms)
{
	enum vs_err err = roster_load(l->cfg.store, out);

	if (err)
		return err;
	mutex_lock(&l->mutex);
	if (out->epoch > l->roster.epoch) {
		l->roster = *out;
		l->roster_ms = lease_now(l);
		l->mark_hit = false;
	}
	check_revoked(l);
	if (since_ms)
		*since_ms = l->roster_ms;
	mutex_unlock(&l->mutex);
	return VS_OK;
}

static const struct roster_holder *find_abandoned(const struct lease *l, const struct roster *r)
{
	const struct roster_holder *h = roster_find(r, l->cfg.id);

	return h && h->joined <= l->abandoned ? h : NULL;
}

/* Read the roster, once it has no lease that this node has abandoned. */
static enum vs_err end_abandoned(struct lease *l, struct roster *r) EXCLUDES(l->mutex)
{
	enum vs_err err;

	while (!(err = lease_read_roster(l, r, NULL))) {
		const struct roster_holder *h;

		mutex_lock(&l->mutex);
		h = find_abandoned(l, r);
		mutex_unlock(&l->mutex);
		if (!h)
			break;
		err = h->revoked ? lease_remove_revoked(l) : lease_revoke(l, r, *h);
		if (err && err != VS_ERR_COND)
			break;
	}
	return err == VS_ERR_NOSPC ? VS_OK : err; /* reads go on when the disks are full (P7) */
}

enum vs_err lease_barrier(struct lease *l, const struct vs_cancel *cancel)
{
	uint64_t began_ms = lease_now(l);
	struct roster r;
	enum vs_err err = l->cfg.barrier(l->cfg.arg, cancel);

	if (!err)
		err = end_abandoned(l, &r);
	if (err)
		return err;
	mutex_lock(&l->mutex);
	check_revoked(l);
	if (l->joined && !l->leave_ms && r.epoch >= l->joined &&
	    began_ms + l->lease_ms * 2 / 3 > l->valid_ms)
		l->valid_ms = began_ms + l->lease_ms * 2 / 3;
	mutex_unlock(&l->mutex);
	return VS_OK;
}

/* --- marks --- */

static void mark_slot(struct lease *l, struct lease_mark *table, struct lease_mark m)
{
	struct lease_mark *s = &table[lease_slot_of(m.id)];
	const bool in_use = s->epoch && s->epoch >= l->roster.epoch;

	s->id = in_use && s->id != m.id ? 0 : m.id;
	s->party = in_use && s->party != m.party ? LEASE_ELSEWHERE : m.party;
	if (m.epoch > s->epoch)
		s->epoch = m.epoch;
}

static bool is_marked(const struct lease *l, const struct lease_mark *table, uint64_t party,
		      uint64_t id)
{
	const struct lease_mark *s = &table[lease_slot_of(id)];

	return s->epoch >= l->roster.epoch && (!s->id || s->id == id) && s->party != party;
}

void lease_mark(struct lease *l, uint64_t party, const struct lease_change *c, uint64_t epoch)
{
	struct lease_marks *marks = party == LEASE_ELSEWHERE ? &l->remote : &l->local;
	const struct lease_mark m = {c->id, epoch, party};

	mark_slot(l, marks->objects, m);
	if (c->dir)
		mark_slot(l, marks->names, m);
}

/* A kernel may still cache what it was given under an earlier lease, which nobody can recall. */
static bool earlier_lease_lingers(const struct lease *l)
{
	const struct roster_holder *h = roster_find(&l->roster, l->cfg.id);

	return h && !l->joined && lease_now(l) < l->ended_ms + h->lease_ms * 2 / 3;
}

bool lease_recall(struct lease *l, uint64_t party, bool visible, const struct lease_change *c)
{
	const bool own = party == LEASE_SELF;
	lease_recall_fn recall = own && visible ? NULL : l->recall;
	bool done;

	if (earlier_lease_lingers(l))
		return false;
	l->recalls++;
	mutex_unlock(&l->mutex);
	/* Clients first, because a recall of this node's own change must not be repeated. */
	done = l->cfg.recall_clients(l->cfg.arg, party, c);
	if (recall && (done || !own))
		done &= recall(l->recall_arg, c, own);
	mutex_lock(&l->mutex);
	if (!--l->recalls && !l->recall)
		cond_broadcast(&l->answered);
	return done;
}

void lease_on_announce(struct lease *l, uint32_t from, uint64_t token, struct bytes body)
{
	struct reader r = reader_of(body.p, body.len);
	uint64_t epoch = reader_le64(&r);
	uint8_t done = true;
	struct iovec answer = {&done, sizeof done};
	struct roster roster;

	if (r.bad || (r.len - r.off) % LEASE_CHANGE_LEN || lease_read_roster(l, &roster, NULL))
		return;
	mutex_lock(&l->mutex);
	/* Nobody can recall what was cached under such a lease.  The writer revokes it. */
	if (!l->recall || find_abandoned(l, &roster)) {
		mutex_unlock(&l->mutex);
		return;
	}
	/* After a restart the replica may not show this node's earlier lease yet. */
	if (!l->joined && roster.epoch < epoch)
		done = false;
	while (r.off < r.len) {
		struct lease_change c = {.id = reader_le64(&r)};

		c.dir = reader_le64(&r);
		lease_mark(l, LEASE_ELSEWHERE, &c, epoch);
		done &= lease_recall(l, LEASE_ELSEWHERE, false, &c);
	}
	mutex_unlock(&l->mutex);
	(void)l->cfg.net.request(l->cfg.net.arg, from, NODE_ANNOUNCED, token, &answer, 1);
}

void lease_keep_epoch(struct lease *l, uint32_t ms)
{
	uint64_t until_ms = lease_now(l) + (ms < l->cfg.timeout_ms ? ms : l->cfg.timeout_ms);

	mutex_lock(&l->mutex);
	if (until_ms > l->keep_epoch_ms)
		l->keep_epoch_ms = until_ms;
	mutex_unlock(&l->mutex);
}

/* --- the thread --- */

enum task { TASK_NONE, TASK_JOIN, TASK_RENEW, TASK_NEW_EPOCH, TASK_LEAVE };

static enum task next_task(const struct lease *l, uint64_t now)
{
	bool idle = !l->recall || !l->used_ms || now - l->used_ms >= IDLE_MS;

	if (l->leave_ms)
		return now >= l->leave_ms && now >= l->retry_ms &&
				       roster_find(&l->roster, l->cfg.id)
			       ? TASK_LEAVE
			       : TASK_NONE;
	if (now < l->retry_ms || earlier_lease_lingers(l))
		return TASK_NONE;
	if (idle)
		return l->recall && roster_find(&l->roster, l->cfg.id) ? TASK_LEAVE : TASK_NONE;
	if (!l->joined)
		return TASK_JOIN;
	if (l->mark_hit && now - l->roster_ms >= LEASE_EPOCH_MS && now >= l->keep_epoch_ms)
		return TASK_NEW_EPOCH;
	return l->used_ms + l->lease_ms / 4 > l->valid_ms ? TASK_RENEW : TASK_NONE;
}

struct lease_cover lease_covers(struct lease *l, uint64_t party, uint64_t id)
{
	struct lease_cover cover = {0};

	mutex_lock(&l->mutex);
	cover.lease_ms = l->lease_ms;
	l->used_ms = lease_now(l);
	if (l->used_ms < l->valid_ms) {
		cover.object = !is_marked(l, l->remote.objects, party, id) &&
			       !is_marked(l, l->local.objects, party, id);
		cover.names = !is_marked(l, l->remote.names, party, id) &&
			      !is_marked(l, l->local.names, party, id);
		cover.until_ms = l->valid_ms;
		cover.joined = l->joined;
		l->mark_hit |= id && !cover.object;
	}
	/* Another node may already see a change of this one that is not applied here. */
	lease_changes_uncover(l->proposed, id, &cover.object, &cover.names);
	if (next_task(l, l->used_ms))
		cond_signal(&l->wake);
	mutex_unlock(&l->mutex);
	return cover;
}

static enum vs_err join(struct lease *l, const struct roster *r) EXCLUDES(l->mutex)
{
	struct roster_holder h = {.node = l->cfg.id, .joined = r->epoch + 1};
	enum vs_err err;

	mutex_lock(&l->mutex);
	h.lease_ms = l->lease_ms;
	err = earlier_lease_lingers(l) ? VS_ERR_COND : VS_OK;
	if (!err && find_abandoned(l, r))
		err = VS_ERR_BUSY;
	if (!err)
		l->abandoned = r->epoch;
	mutex_unlock(&l->mutex);
	if (!err)
		err = roster_change(l->cfg.store, r, h.node, &h);
	mutex_lock(&l->mutex);
	if (!err && l->recall && !l->leave_ms && l->abandoned < h.joined)
		l->joined = h.joined;
	mutex_unlock(&l->mutex);
	return err;
}

static enum vs_err perform(struct lease *l, enum task task) EXCLUDES(l->mutex)
{
	struct roster r;
	/* Writers would have to wait for a holder that is slow to apply its own admission. */
	bool able =
		node_keeps_up(l->cfg.node) && !(task == TASK_JOIN && node_is_impaired(l->cfg.node));
	enum vs_err err;

	err = able ? lease_barrier(l, NULL) : VS_ERR_NO_QUORUM;
	if (!err)
		err = lease_read_roster(l, &r, NULL);
	if (err || task == TASK_RENEW)
		return err;
	/* A new epoch would restart the writers' wait for a revoked lease. */
	for (uint32_t i = 0; i < r.count; i++)
		if (r.holder[i].revoked)
			return lease_remove_revoked(l);
	if (task == TASK_JOIN)
		return join(l, &r);
	err = roster_change(l->cfg.store, &r, task == TASK_LEAVE ? l->cfg.id : 0, NULL);
	return err && err != VS_ERR_COND ? err : lease_read_roster(l, &r, NULL);
}

/* The signal needs no mutex: if it is missed, the next transaction sends another. */
void lease_note_applied(struct lease *l)
{
	l->has_applied = true;
	if (l->is_resting)
		cond_signal(&l->wake);
}

/* Only a transaction gives another node a lease.  A use of this node's own wakes the thread. */
static void await_task(struct lease *l) REQUIRES(l->mutex)
{
	uint32_t wait_ms = l->roster.count ? LEASE_WATCH_MS : TICK_MS;

	l->is_resting = !l->roster.count && lease_now(l) >= l->retry_ms;
	if (atomic_exchange(&l->has_applied, false))
		l->is_resting = false;
	if (l->is_resting)
		wait_ms = REST_MS;
	(void)cond_wait_ms(&l->wake, &l->mutex, wait_ms);
	l->is_resting = false;
}

static void *holder_main(void *arg)
{
	struct lease *l = arg;

	mutex_lock(&l->mutex);
	while (!l->stop) {
		enum task task;
		enum vs_err err;

		mutex_unlock(&l->mutex);
		(void)!lease_expire_silent(l); /* it is tried again in the next round */
		mutex_lock(&l->mutex);
		if (l->stop)
			break;
		task = next_task(l, lease_now(l));
		if (!task) {
			await_task(l);
			continue;
		}
		if (task == TASK_LEAVE)
			stop_using(l);
		l->stats.renewals++;
		mutex_unlock(&l->mutex);
		err = perform(l, task);
		mutex_lock(&l->mutex);
		if (err && err != VS_ERR_COND && l->retry_ms <= lease_now(l))
			l->retry_ms = lease_now(l) + RETRY_MS;
	}
	mutex_unlock(&l->mutex);
	return NULL;
}

enum vs_err lease_start(struct lease *l)
{
	vs_assert(!l->running);
	l->running = !pthread_create(&l->thread, NULL, holder_main, l);
	return l->running ? VS_OK : VS_ERR_NOMEM;
}

void lease_attach(struct lease *l, uint32_t lease_ms, lease_recall_fn recall, void *arg)
{
	vs_assert(lease_ms && recall);
	if (l->cfg.is_standby)
		return;
	mutex_lock(&l->mutex);
	l->lease_ms = lease_ms;
	l->recall = recall;
	l->recall_arg = arg;
	mutex_unlock(&l->mutex);
}

/*
 * Have the thread remove this node from the roster, so that writers need not wait for its lease.
 * The kernel's caches must run out first; recalls go on meanwhile.
 */
static void leave(struct lease *l) REQUIRES(l->mutex)
{
	const uint64_t now = lease_now(l);

	if (l->valid_ms)
		l->ended_ms = l->valid_ms < now ? l->valid_ms : now;
	l->valid_ms = 0;
	l->leave_ms = l->ended_ms + l->lease_ms * 2 / 3;
	if (l->leave_ms < now)
		l->leave_ms = now;
	cond_signal(&l->wake);
	while (roster_find(&l->roster, l->cfg.id) && lease_now(l) < l->leave_ms + LEAVE_MS)
		(void)cond_wait_ms(&l->answered, &l->mutex, RETRY_MS);
	l->leave_ms = 0;
}

void lease_detach(struct lease *l)
{
	const bool can_leave = node_keeps_up(l->cfg.node);

	mutex_lock(&l->mutex);
	if (can_leave && l->joined)
		leave(l);
	stop_using(l);
	l->abandoned = ANY_EARLIER_LEASE;
	l->recall = NULL;
	while (l->recalls)
		cond_wait(&l->answered, &l->mutex);
	mutex_unlock(&l->mutex);
}
