/*
 * The calls that wait for the cluster: proposals and read barriers (node.h).  They keep no state
 * of their own, and write or apply entries themselves when no other thread does.
 */
#include "consensus/node/node_apply.h"
#include "consensus/node/node_health_int.h"
#include "consensus/node/node_reads.h"
#include "consensus/node/node_slots.h"
#include "consensus/node/node_space.h"
#include "consensus/node/node_step.h"
#include "consensus/node/node_work.h"
#include "engine/base/assert.h"
#include "engine/store/store_volume.h"

#define CANCEL_POLL_MS 20u

/* The error of a call that cannot wait any longer. */
static enum vs_err give_up(struct node *n) REQUIRES(n->mutex)
{
	const char *stall = node_health_stall_cause(n);

	if (n->suspect)
		return VS_ERR_DIVERGED;
	/* The store must not mistake an orderly end for a failure of the device. */
	if (n->stop || n->retired)
		return VS_ERR_NO_QUORUM;
	if (n->failed)
		return VS_ERR_STOPPED;
	if (stall && n->st.leader)
		node_notify(n, NODE_NEWS_TIMEOUT,
			    "a call gave up after %u ms: this node is behind, because %s",
			    n->cfg.timeout_ms, stall);
	else
		node_notify(n, NODE_NEWS_TIMEOUT, "a call gave up after %u ms: %s",
			    n->cfg.timeout_ms,
			    n->st.leader ? "no majority of the nodes acknowledged it"
					 : "no node leads");
	return VS_ERR_NO_QUORUM;
}

/* --- proposals --- */

/* Reserve space and a slot.  Only an error here means for certain that nothing happened. */
static enum vs_err admit(struct node *n, struct node_proposal *p, const struct txn *t,
			 uint64_t cost, uint64_t until_ms) REQUIRES(n->mutex)
{
	if (cost && !(t->use_reserve ? node_space_reserve_room(n, cost, until_ms)
				     : node_space_reserve(n, cost, until_ms)))
		return VS_ERR_NOSPC;
	if (node_slots_acquire(n, p, t->len + t->data.len, until_ms))
		return VS_OK;
	node_space_release(n, cost);
	return give_up(n);
}

/* A proposer writes at most one batch, so that it does not go on working for others. */
static enum vs_err submit_and_wait(struct node *n, struct node_proposal *p, uint64_t until_ms)
	REQUIRES(n->mutex)
{
	bool wrote = false;

	node_slots_submit(n, p);
	node_settle_quietly(n);
	while (!p->done && !node_has_ended(n)) {
		if (!wrote && node_work_write(n)) {
			wrote = true;
			node_settle_quietly(n);
		} else if (!node_work_help_apply(n)) {
			node_wake_workers(n);
			if (!node_pause(n, &n->cond.outcome[p->slot], until_ms))
				break;
		}
	}
	node_wake_workers(n);
	return p->done ? p->err : give_up(n);
}

/* term: see node_proposal. */
static enum vs_err propose(struct node *n, uint64_t term, const struct txn *t, const uint8_t *table,
			   struct txn_result *out)
{
	const uint64_t cost =
		t->use_reserve && !t->moves_data ? 0 : node_log_cost(t->len + t->data.len);
	struct node_proposal p = {.payload = NULL};
	uint64_t until_ms;
	enum vs_err err;

	/* An entry that waits for space would stop the reads behind it (P7). */
	if (replog_is_exhausted(n->store))
		return VS_ERR_NOSPC;
	/* Another program may have filled or freed the disk since it was last measured. */
	if (cost && t->data.len && (!replog_has_room(n->store, cost) || node_free_space(n) < cost))
		node_update_free_space(n);
	mutex_lock(&n->mutex);
	until_ms = node_now(n) + n->cfg.timeout_ms;
	err = admit(n, &p, t, cost, until_ms);
	mutex_unlock(&n->mutex);
	if (err)
		return err;
	p.term = term;
	store_stamp_quota(n->store, t);
	p.payload = payload_txn(t, table, p.session, p.sequence);
	mutex_lock(&n->mutex);
	err = p.payload ? submit_and_wait(n, &p, until_ms) : VS_ERR_NOMEM;
	node_slots_release(n, &p);
	node_space_release(n, cost);
	mutex_unlock(&n->mutex);
	if (p.payload)
		payload_drop(p.payload);
	*out = p.result;
	return err;
}

enum vs_err node_propose(struct node *n, const struct txn *t, const uint8_t *table,
			 struct txn_result *out)
{
	return propose(n, 0, t, table, out);
}

enum vs_err node_propose_in_term(struct node *n, uint64_t term, const struct txn *t,
				 struct txn_result *out)
{
	vs_assert(term && !t->data.len);
	return t->bad ? t->bad : propose(n, term, t, NULL, out);
}

/* --- read barriers --- */

/* Wait once for cond.progress.  The cancel function runs without the mutex. */
static enum vs_err await_progress(struct node *n, uint64_t until, const struct vs_cancel *cancel)
	REQUIRES(n->mutex)
{
	uint64_t poll = node_now(n) + CANCEL_POLL_MS;
	bool cancelled;

	if (node_has_ended(n) || n->now_ms >= until)
		return give_up(n);
	(void)node_pause(n, &n->cond.progress, cancel && poll < until ? poll : until);
	if (!cancel)
		return VS_OK;
	mutex_unlock(&n->mutex);
	cancelled = cancel->wanted(cancel->arg);
	mutex_lock(&n->mutex);
	return cancelled ? VS_ERR_INTR : VS_OK;
}

static enum vs_err await_applied(struct node *n, uint64_t index, uint64_t until,
				 const struct vs_cancel *cancel) REQUIRES(n->mutex)
{
	enum vs_err err = VS_OK;

	node_apply_note_waiter(n, index);
	while (node_apply_index(n) < index && !err)
		if (node_has_ended(n) || !node_work_help_apply(n))
			err = await_progress(n, until, cancel);
	return err;
}

enum vs_err node_barrier(struct node *n)
{
	return node_barrier_cancellable(n, NULL);
}

enum vs_err node_barrier_cancellable(struct node *n, const struct vs_cancel *cancel)
{
	uint64_t until, round;
	enum vs_err err = VS_OK;

	mutex_lock(&n->mutex);
	until = node_now(n) + n->cfg.timeout_ms;
	round = node_reads_request(n);
	node_settle(n);
	while ((!node_reads_is_done(n, round) || n->suspect) && !err)
		err = await_progress(n, until, cancel);
	if (!err)
		err = await_applied(n, node_reads_index(n), until, cancel);
	mutex_unlock(&n->mutex);
	return err;
}

enum vs_err node_wait(struct node *n, uint64_t index)
{
	enum vs_err err;

	mutex_lock(&n->mutex);
	err = await_applied(n, index, node_now(n) + n->cfg.timeout_ms, NULL);
	mutex_unlock(&n->mutex);
	return err;
}

void node_counts(struct node *n, struct node_counts *out)
{
	mutex_lock(&n->mutex);
	*out = (struct node_counts){.proposals = node_slots_submitted(n),
				    .barriers = node_reads_requested(n)};
	mutex_unlock(&n->mutex);
}
