#include "consensus/node/node_apply.h"

#include "consensus/node/node_log.h"
#include "consensus/node/node_reports.h"
#include "consensus/node/node_slots.h"
#include "engine/base/assert.h"

#include <stdlib.h>

#define BATCH_ENTRIES 64u /* before their proposers are woken */

struct node_apply {
	uint64_t commit, applied;
	uint64_t awaited; /* the highest index that a barrier has waited for */
	bool claimed, stuck, lacks_space;
	bool halted;  /* for good, by a damaged page */
	bool at_mark; /* the entry being applied is a mark; owned by the thread with the claim */
	struct mutex observer_mutex; /* guards the two below, and is held during the call */
	node_seen_fn observer;
	void *observer_arg;
};

struct node_apply *node_apply_new(uint64_t applied)
{
	struct node_apply *a = calloc(1, sizeof *a);

	if (!a)
		return NULL;
	a->commit = a->applied = applied;
	mutex_init(&a->observer_mutex);
	return a;
}

void node_apply_free(struct node_apply *a)
{
	if (a)
		mutex_fini(&a->observer_mutex);
	free(a);
}

void node_set_observer(struct node *n, node_seen_fn seen, void *arg)
{
	struct node_apply *a = n->apply;

	mutex_lock(&a->observer_mutex);
	a->observer = seen;
	a->observer_arg = arg;
	mutex_unlock(&a->observer_mutex);
}

void node_apply_set_commit(struct node *n, uint64_t index)
{
	n->apply->commit = index;
}

uint64_t node_apply_index(const struct node *n)
{
	return n->apply->applied;
}

uint64_t node_apply_limit(const struct node *n)
{
	uint64_t written = node_log_written(n);

	return n->apply->commit < written ? n->apply->commit : written;
}

bool node_apply_is_due(const struct node *n)
{
	return n->apply->applied < node_apply_limit(n) && !n->apply->claimed && !n->apply->halted &&
	       !n->failed;
}

void node_apply_note_waiter(struct node *n, uint64_t index)
{
	if (index > n->apply->awaited)
		n->apply->awaited = index;
}

bool node_apply_is_awaited(const struct node *n)
{
	return n->apply->applied < n->apply->awaited || node_slots_are_in_use(n);
}

bool node_apply_is_claimed(const struct node *n)
{
	return n->apply->claimed;
}

bool node_apply_is_stuck(const struct node *n)
{
	return n->apply->stuck;
}

bool node_apply_lacks_space(const struct node *n)
{
	return n->apply->lacks_space;
}

bool node_apply_is_halted(const struct node *n)
{
	return n->apply->halted;
}

void node_apply_claim(struct node *n)
{
	vs_assert(!n->apply->claimed);
	n->apply->claimed = true;
}

/* The store calls this for each record, without the node's mutex. */
static void on_record(void *arg, const struct log_record *rec, bool happened)
{
	struct node *n = arg;
	struct node_apply *a = n->apply;
	struct txn_reader r;
	enum vs_err err;

	a->at_mark |= rec->type == LOG_CHECKPOINT;
	if (rec->type != LOG_TXN)
		return;
	if (n->cfg.applied)
		n->cfg.applied(n->cfg.arg, rec, happened);
	err = txn_reader_init(&r, rec->meta);
	vs_assert(!err || !happened);
	if (err)
		return;
	mutex_lock(&a->observer_mutex);
	if (a->observer)
		a->observer(a->observer_arg, rec, happened, node_slots_owns(n, r.session));
	mutex_unlock(&a->observer_mutex);
}

static enum node_apply_result apply_entry(struct node *n) REQUIRES(n->mutex)
{
	struct node_apply *a = n->apply;
	uint64_t index = a->applied + 1;
	struct replog_outcome o = {.err = VS_OK};
	enum vs_err err;

	mutex_unlock(&n->mutex);
	err = replog_apply(n->store, index, on_record, n, &o);
	mutex_lock(&n->mutex);
	a->lacks_space = err == VS_ERR_NOSPC;
	if (a->lacks_space) {
		if (!a->stuck)
			node_notify(n, NODE_NEWS_DISK, "the disk is full: this node falls behind");
		a->stuck = true;
		return NODE_APPLY_NO_SPACE;
	}
	if (o.err == VS_ERR_DIVERGED)
		node_suspend(n, index);
	if (err == VS_ERR_CORRUPT_RECORD || err == VS_ERR_IO_READ) {
		a->stuck = true;
		node_log_note_damage(n, index);
		return NODE_APPLY_DAMAGED;
	}
	/* The majority that rebuilds this node may need its vote and its log. */
	if (err == VS_ERR_CORRUPT_PAGE && n->cfg.rebuilds &&
	    membership_voters(raft_members(n->raft)) > 2) {
		node_notify(n, NODE_NEWS_DISK,
			    "a damaged page keeps this node from applying entry %llu; until it is "
			    "rebuilt it only keeps the log",
			    (unsigned long long)index);
		a->stuck = a->halted = true;
		return NODE_APPLY_FAILED;
	}
	if (err) {
		node_fail(n, err);
		return NODE_APPLY_FAILED;
	}
	a->stuck = false;
	/* All nodes compare their state at a mark, through their reports. */
	if (a->at_mark)
		node_reports_send_soon(n);
	a->at_mark = false;
	a->applied = index;
	node_slots_complete(n, &o);
	return NODE_APPLY_OK;
}

enum node_apply_result node_apply_batch(struct node *n)
{
	const struct node_apply *a = n->apply;
	const uint64_t end = a->applied + BATCH_ENTRIES;
	enum node_apply_result result = NODE_APPLY_OK;

	vs_assert(a->claimed);
	while (result == NODE_APPLY_OK && a->applied < end && a->applied < node_apply_limit(n))
		result = apply_entry(n);
	return result;
}

void node_apply_release(struct node *n)
{
	vs_assert(n->apply->claimed);
	n->apply->claimed = false;
}
