#include "consensus/node/node_work.h"

#include "consensus/node/node_apply.h"
#include "consensus/node/node_slots.h"
#include "consensus/node/node_step.h"
#include "consensus/node/node_writer.h"

#define DAMAGE_WAIT_MS 20u /* until a damaged entry, which a peer may resend, is read again */
#define RETIRE_POLL_MS 10u

bool node_work_write(struct node *n)
{
	struct raft_event durable;
	enum vs_err err;

	if (!node_writer_is_due(n))
		return false;
	err = node_writer_flush(n, &durable);
	if (!err) {
		(void)node_step(n, &durable, NULL);
	} else if (err == VS_ERR_CORRUPT_RECORD && !n->stop) {
		/* The entry cannot be repaired in place.  Recovery ends the log before it. */
		node_work_retire(n);
		n->cfg.renew(n->cfg.arg);
	} else {
		node_fail(n, err);
	}
	return true;
}

bool node_work_apply(struct node *n)
{
	struct raft_event ev = {.type = RAFT_APPLIED};
	enum node_apply_result result;

	if (!node_apply_is_due(n))
		return false;
	node_apply_claim(n);
	result = node_apply_batch(n);
	/* The claim is kept during the pause, so that no other thread retries at once. */
	if (result == NODE_APPLY_NO_SPACE) {
		(void)node_pause(n, &n->cond.apply, node_now(n) + NODE_DISK_FULL_WAIT_MS);
	} else if (result == NODE_APPLY_DAMAGED) {
		node_settle(n);
		(void)node_pause(n, &n->cond.apply, node_now(n) + DAMAGE_WAIT_MS);
	}
	node_apply_release(n);
	ev.u.applied.index = node_apply_index(n);
	(void)node_step(n, &ev, NULL);
	node_slots_wake(n);
	return true;
}

bool node_work_help_apply(struct node *n)
{
	if (!node_apply_is_due(n) || node_apply_is_stuck(n))
		return false;
	/* Queued writes must not wait for this batch. */
	if (node_writer_is_due(n))
		cond_signal(&n->cond.write);
	(void)node_work_apply(n);
	node_settle(n);
	return true;
}

void node_work_retire(struct node *n)
{
	if (!n->failed) {
		n->failed = VS_ERR_STOPPED;
		n->retired = true;
	}
	node_wake_all(n);
	while (node_writer_is_busy(n) || node_apply_is_claimed(n))
		(void)node_pause(n, &n->cond.transfer, node_now(n) + RETIRE_POLL_MS);
}
