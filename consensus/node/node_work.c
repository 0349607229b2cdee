/*
 * The queued work: the log's writer and the state machine.  Each has one
 * worker at a time, whichever thread comes first; the mutex is free while it
 * is at the disk.
 */
#include "consensus/node/node_int.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define FULL_WAIT_MS 100u
#define APPLY_BATCH 64u    /* entries until their proposers are woken */
#define DAMAGE_WAIT_MS 20u /* until an entry is looked at again that another node may have sent */

/* --- the log's writer --- */

bool node_can_write(const struct node *n)
{
	return n->writes && !n->writing && !n->failed;
}

/*
 * Entries that the group ordered have to go to this disk.  While it is full
 * the writer waits: the core sees a disk that hangs, and gives up leadership.
 */
static enum vs_err make_room(struct node *n, const struct write *w) EXCLUDES(n->mutex)
{
	uint64_t bytes = 0, data = 0;
	bool said = false;

	for (uint32_t i = 0; i < w->count; i++) {
		bytes += w->e[w->repair_count + i].p->len;
		data += w->e[w->repair_count + i].p->e.data.len;
	}
	for (;;) {
		enum vs_err err = replog_room(n->store, bytes, w->count, !data);
		uint64_t until;

		if (err != VS_ERR_NOSPC)
			return err;
		if (!said)
			node_say(n, NODE_NEWS_DISK, "the disk is full: this node writes nothing");
		said = true;
		mutex_lock(&n->mutex);
		n->no_room = true;
		until = node_now(n) + FULL_WAIT_MS;
		while (!node_has_ended(n) && node_pause(n, &n->write_cond, until))
			;
		err = node_has_ended(n) ? VS_ERR_STOPPED : VS_OK;
		mutex_unlock(&n->mutex);
		if (err)
			return err;
	}
}

static enum vs_err write_one(struct node *n, struct write *w) EXCLUDES(n->mutex)
{
	struct replog_entry e[MESSAGE_ENTRIES_MAX];
	uint32_t repairs = w->repair_count, all = repairs + w->count;
	struct replog_write rw = {.hard_set = w->hard_set,
				  .hard = {.term = w->hard.term,
					   .vote = w->hard.vote,
					   .era = w->hard.era,
					   .damage_to = w->hard.damage_to,
					   .damage_term = w->hard.damage_term},
				  .truncate_from = w->truncate_from,
				  .entries = e + repairs,
				  .count = w->count,
				  .repair = e,
				  .repair_count = repairs};
	enum vs_err err = w->count ? make_room(n, w) : VS_OK;

	vs_assert(all <= MESSAGE_ENTRIES_MAX);
	for (uint32_t i = 0; i < all; i++) {
		e[i] = w->e[i].p->e;
		e[i].index = i < repairs ? w->repair_first + i : w->first + i - repairs;
		e[i].term = w->e[i].term;
	}
	return err ? err : replog_write(n->store, &rw);
}

void node_write_free(struct write *w)
{
	for (uint32_t i = 0; i < w->repair_count + w->count; i++)
		payload_drop(w->e[i].p);
	free(w);
}

/* All of the list, then one sync for it.  *last: what the last one said. */
static enum vs_err write_list(struct node *n, struct write *list, struct write *last)
	EXCLUDES(n->mutex)
{
	enum vs_err err = VS_OK;

	while (list) {
		struct write *w = list;

		list = w->next;
		if (!err)
			err = write_one(n, w);
		if (!err) {
			mutex_lock(&n->mutex);
			/* what a later write drops was never read back: the log has other entries
			 * there */
			if (w->seq >= n->cut_seq)
				n->written = w->last_index;
			if (node_can_apply(n))
				cond_signal(&n->apply_cond);
			mutex_unlock(&n->mutex);
		}
		*last = *w;
		node_write_free(w);
	}
	return err ? err : replog_sync(n->store);
}

bool node_write_some(struct node *n)
{
	struct raft_event ev = {.type = RAFT_DURABLE};
	struct write *list = n->writes;
	struct write last = {0};
	enum vs_err err;

	if (!node_can_write(n))
		return false;
	n->writing = true;
	n->writes = NULL;
	n->writes_end = &n->writes;
	mutex_unlock(&n->mutex);
	err = write_list(n, list, &last);
	mutex_lock(&n->mutex);
	n->writing = n->no_room = false;
	if (err) {
		/* what is left of a damaged entry is read at a start, which ends the log there */
		if (!n->stop && err == VS_ERR_CORRUPT_RECORD)
			node_begin_again(n);
		else
			node_fail(n, err);
		return true;
	}
	ev.u.durable.seq = last.seq;
	ev.u.durable.last_index = last.last_index;
	ev.u.durable.last_term = last.last_term;
	(void)node_step(n, &ev, NULL);
	return true;
}

/* --- the state machine --- */

bool node_can_apply(const struct node *n)
{
	uint64_t to = n->apply_to < n->written ? n->apply_to : n->written;

	return n->applied < to && !n->applying && !n->failed;
}

/* Called by the store for each transaction. */
static void on_seen(void *arg, const struct log_record *rec, bool happened)
{
	struct node *n = arg;
	struct txn_reader r;
	enum vs_err err;

	/* the applying thread's own; all nodes compare their state at this place now */
	n->at_mark |= rec->type == LOG_CHECKPOINT;
	if (!happened || rec->type != LOG_TXN)
		return;
	err = txn_reader_init(&r, rec->meta);
	vs_assert(!err);
	if (r.session - n->lane_base < NODE_PROPOSAL_SLOTS)
		return;
	mutex_lock(&n->seen_mutex);
	if (n->seen)
		n->seen(n->seen_arg, rec);
	mutex_unlock(&n->seen_mutex);
}

/* One entry; false: the state machine cannot go on, now or for good. */
static bool apply_one(struct node *n) REQUIRES(n->mutex)
{
	uint64_t index = n->applied + 1;
	struct replog_outcome o = {.err = VS_OK};
	enum vs_err err;

	mutex_unlock(&n->mutex);
	err = replog_apply(n->store, index, on_seen, n, &o);
	mutex_lock(&n->mutex);
	if (err == VS_ERR_NOSPC) {
		if (!n->stuck)
			node_say(n, NODE_NEWS_DISK, "the disk is full: this node falls behind");
		n->stuck = true;
		(void)node_pause(n, &n->apply_cond, node_now(n) + FULL_WAIT_MS);
		return false;
	}
	if (o.err == VS_ERR_DIVERGED)
		node_suspect(n, index);
	if (err == VS_ERR_CORRUPT_RECORD || err == VS_ERR_IO_READ) {
		n->stuck = true;
		node_damage(n, index);
		node_settle(n, false);
		(void)node_pause(n, &n->apply_cond, node_now(n) + DAMAGE_WAIT_MS);
		return false;
	}
	if (err) {
		node_fail(n, err);
		return false;
	}
	n->stuck = false;
	if (n->at_mark)
		n->info_ms = 0;
	n->at_mark = false;
	n->applied = index;
	node_outcome(n, &o);
	return true;
}

bool node_apply_some(struct node *n)
{
	struct raft_event ev = {.type = RAFT_APPLIED};
	uint64_t end = n->applied + APPLY_BATCH;

	if (!node_can_apply(n))
		return false;
	n->applying = true;
	while (n->applied < end && n->applied < n->apply_to && n->applied < n->written &&
	       apply_one(n))
		;
	n->applying = false;
	ev.u.applied.index = n->applied;
	(void)node_step(n, &ev, NULL);
	node_answer(n);
	return true;
}

bool node_apply_here(struct node *n)
{
	if (!node_can_apply(n) || n->stuck)
		return false;
	if (node_can_write(n))
		cond_signal(&n->write_cond);
	(void)node_apply_some(n);
	node_settle(n, false);
	return true;
}
