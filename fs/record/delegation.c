/* delegation: fs->keys, recalls, and the thread that stores the queue and gives objects back. */
#include "engine/object/object_delegation.h"
#include "fs/coherence/coherence_int.h"
#include "fs/record/delegation_int.h"

#include <stdlib.h>

/* The queue leaves at the first tick at which it is one period old. */
#define PERIOD_FSYNC_MS 5u
#define PERIOD_CLOSE_MS 50u /* most files are closed before, and cost one log entry */
#define RETRY_MS 20u
#define CROWDED_MS 100u  /* replaces DELEGATION_UNUSED_MS while the table is half full */
#define RETURNS_MAX 128u /* in one transaction */

/* --- fs->keys --- */

static struct keyspace *base_of(void *fs)
{
	return delegations_of(fs)->base;
}

static enum vs_err get(void *fs, const struct key *k, void *buf, size_t cap, size_t *len)
{
	const enum vs_err err = queue_get(delegations_of(fs)->queue, k, buf, cap, len);

	grants_recall_deferred(delegations_of(fs)->grants, false);
	return err;
}

static enum vs_err scan(void *fs, const struct key *prefix, const struct key *first,
			keyspace_scan_fn each, void *arg)
{
	const enum vs_err err = queue_scan(delegations_of(fs)->queue, prefix, first, each, arg);

	grants_recall_deferred(delegations_of(fs)->grants, false);
	return err;
}

static enum vs_err chunk_read(void *fs, uint64_t index, uint32_t data_off, uint32_t off, void *buf,
			      uint32_t len)
{
	return keyspace_chunk_read(base_of(fs), index, data_off, off, buf, len);
}

static enum vs_err chunk_len(void *fs, uint64_t index, uint32_t data_off, uint32_t *len)
{
	return keyspace_chunk_len(base_of(fs), index, data_off, len);
}

static enum vs_err sync_index(void *fs, uint64_t index)
{
	return keyspace_sync(base_of(fs), index);
}

static enum vs_err new_ids(void *fs, uint32_t count, uint64_t *first)
{
	return keyspace_new_ids(base_of(fs), count, first);
}

static enum vs_err new_volume_ids(void *fs, uint64_t volume, uint32_t count, uint64_t *first)
{
	return keyspace_new_volume_ids(base_of(fs), volume, count, first);
}

static bool may_have_volumes(void *fs)
{
	return keyspace_may_have_volumes(base_of(fs));
}

static uint32_t changes_max(void *fs)
{
	return keyspace_changes_max(base_of(fs));
}

static uint64_t now_ns(void *fs)
{
	return keyspace_now_ns(base_of(fs));
}

static struct expiry *expiry(void *fs)
{
	return keyspace_expiry(base_of(fs));
}

static uint64_t date_ns(void *fs)
{
	return keyspace_date_ns(base_of(fs));
}

/* --- giving back --- */

enum vs_err delegation_sync(struct fs *fs, uint64_t id)
{
	struct delegations *all = delegations_of(fs);
	const enum vs_err err = all ? queue_await(all->queue, queue_end(all->queue)) : VS_OK;

	if (err && (err != VS_ERR_LOST || !id))
		return err;
	/* An fsync of the mount point stands for all volumes. */
	return delegation_refuses_changes(fs, id == OBJECT_ROOT ? 0 : id) ? VS_ERR_LOST : VS_OK;
}

enum vs_err delegation_flush(struct fs *fs)
{
	return delegation_sync(fs, 0);
}

bool delegation_has_queued(struct fs *fs)
{
	struct delegations *all = delegations_of(fs);

	return all && queue_has_changes(all->queue);
}

void delegation_catch_up(struct fs *fs)
{
	struct delegations *all = delegations_of(fs);
	uint64_t presence;
	bool is_covered;

	if (!delegation_has_queued(fs))
		return;
	presence = replica_lease_covers(fs->replica, 0).presence;
	mutex_lock(&all->mutex);
	is_covered = !all->has_strays && delegations_are_current(all, presence);
	mutex_unlock(&all->mutex);
	if (!is_covered)
		(void)!delegation_flush(fs); /* reads go on without space (P7) */
}

/* Empty the table, if it is outdated or in any case.  Returns whether keys are left over. */
static bool forget_all(struct fs *fs, bool in_any_case)
{
	struct delegations *all = delegations_of(fs);
	const uint64_t presence = replica_lease_covers(fs->replica, 0).presence;
	bool has_strays;

	mutex_lock(&all->order);
	mutex_lock(&all->mutex);
	if (all->losses != queue_losses(all->queue) ||
	    (all->table.count && (in_any_case || (presence && presence != all->presence)))) {
		hash_fini(&all->table);
		all->losses = queue_losses(all->queue);
		all->has_strays = true;
	}
	has_strays = all->has_strays;
	mutex_unlock(&all->mutex);
	mutex_unlock(&all->order);
	return has_strays;
}

/* Remove all keys of this session, which the table no longer has. */
static enum vs_err VS_MUST_USE drop_strays(struct fs *fs)
{
	struct delegations *all = delegations_of(fs);
	enum vs_err err = queue_await(all->queue, queue_end(all->queue));

	grants_recall_deferred(all->grants, true);
	if (!err || err == VS_ERR_LOST)
		err = delegation_drop_all(all->base, fs->session, false, NULL);
	if (err && err != VS_ERR_ROFS)
		return err;
	mutex_lock(&all->mutex);
	all->has_strays = false;
	mutex_unlock(&all->mutex);
	return VS_OK;
}

/* A take without an outcome can happen after its key was removed. */
static void look_for_stray(struct fs *fs)
{
	struct delegations *all = delegations_of(fs);
	struct delegation *d;
	uint64_t id, holder = 0;

	mutex_lock(&all->mutex);
	id = all->stray;
	all->stray = 0;
	mutex_unlock(&all->mutex);
	if (!id || queue_await(all->queue, queue_end(all->queue)) ||
	    delegation_find(all->base, id, &holder) || holder != fs->session)
		return;
	mutex_lock(&all->order);
	mutex_lock(&all->mutex);
	if ((d = delegated_add(all, id)))
		d->is_taken = d->is_due = true;
	all->is_recalled = true;
	mutex_unlock(&all->mutex);
	mutex_unlock(&all->order);
}

struct returns {
	uint32_t count;
	uint64_t id[RETURNS_MAX];
	bool is_urgent; /* somebody waits for them, or no later batch would carry them */
};

static void find_returns(struct fs *fs, struct returns *r)
{
	struct delegations *all = delegations_of(fs);
	const uint64_t now_ms = fs_now_ms(fs);
	const uint32_t most = keyspace_changes_max(all->base) / 4;
	uint64_t unused_ms;

	mutex_lock(&all->mutex);
	unused_ms = all->table.count > DELEGATED_MAX / 2 ? CROWDED_MS : DELEGATION_UNUSED_MS;
	if (now_ms >= all->changed_ms + DELEGATION_IDLE_MS)
		unused_ms = 0;
	r->is_urgent |= all->is_recalled || !unused_ms;
	all->is_recalled = false;
	r->count = 0;
	for (struct delegation *d = all->slot;
	     d < all->slot + all->table.count && r->count < RETURNS_MAX && r->count < most; d++)
		if (d->is_taken && (d->is_due || now_ms >= d->used_ms + unused_ms)) {
			d->is_due = true; /* no recall is deferred for it from now on */
			r->id[r->count++] = d->link.key;
		}
	mutex_unlock(&all->mutex);
}

/* Queue the end of some delegations that are due.  Errors of queue_add. */
static enum vs_err VS_MUST_USE give_back(struct fs *fs, struct returns *r,
					 struct queue_ticket *ticket)
{
	struct delegations *all = delegations_of(fs);
	enum vs_err err = VS_OK;
	struct txn t;

	txn_init(&t);
	mutex_lock(&all->order);
	find_returns(fs, r);
	for (uint32_t n = 0; n < r->count; n++)
		delegation_txn_set(&t, r->id[n], fs->session, false);
	if (r->count) {
		grants_recall_deferred(all->grants, true);
		err = queue_add(all->queue, &t, NULL, ticket);
	}
	mutex_lock(&all->mutex);
	for (uint32_t n = 0; !err && n < r->count; n++)
		delegated_remove(all, r->id[n]);
	mutex_unlock(&all->mutex);
	mutex_unlock(&all->order);
	txn_fini(&t);
	return err;
}

static enum vs_err VS_MUST_USE tend(struct fs *fs, uint32_t period_ms)
{
	struct delegations *all = delegations_of(fs);
	struct returns r = {0};
	struct queue_ticket ticket;
	uint64_t since_ms;
	enum vs_err err = forget_all(fs, false) ? drop_strays(fs) : VS_OK;

	if (!err)
		look_for_stray(fs);
	while (!err) {
		err = give_back(fs, &r, &ticket);
		if (err == VS_ERR_BUSY)
			err = queue_await(all->queue, ticket);
		else if (r.count < RETURNS_MAX)
			break;
	}
	if (!err && (since_ms = queue_since(all->queue)) &&
	    (r.is_urgent || fs_now_ms(fs) >= since_ms + period_ms))
		err = queue_await(all->queue, queue_end(all->queue));
	return err;
}

static bool is_idle(struct delegations *all) REQUIRES(all->mutex)
{
	return !all->table.count && !all->has_strays && !all->stray &&
	       all->losses == queue_losses(all->queue) && !queue_since(all->queue);
}

static uint32_t step(void *arg, bool timed_out)
{
	struct fs *fs = arg;
	struct delegations *all = delegations_of(fs);
	const uint32_t period_ms =
		fs->config.durability == FS_DURABILITY_FSYNC ? PERIOD_FSYNC_MS : PERIOD_CLOSE_MS;
	bool is_ticking;

	(void)timed_out;
	mutex_lock(&all->mutex);
	is_ticking = all->is_ticking = !is_idle(all);
	mutex_unlock(&all->mutex);
	if (!is_ticking)
		return WORKER_IDLE;
	return replica_has_leader(fs->replica) && !tend(fs, period_ms) ? period_ms : RETRY_MS;
}

void delegation_answer(struct fs *fs, uint64_t id)
{
	struct delegations *all = delegations_of(fs);
	struct delegation *d;

	if (!all || !id)
		return;
	delegation_note_shared(fs, id);
	mutex_lock(&all->mutex);
	d = hash_find(&all->table, id);
	if (d)
		d->is_due = true;
	else
		all->stray = id;
	all->is_recalled = true;
	mutex_unlock(&all->mutex);
	worker_wake(&all->worker);
}

enum vs_err delegation_end_all(struct fs *fs)
{
	struct delegations *all = delegations_of(fs);
	bool has_changes;
	enum vs_err err;

	if (!all)
		return VS_OK;
	has_changes = queue_has_changes(all->queue);
	err = has_changes || replica_has_leader(fs->replica)
		      ? queue_await(all->queue, queue_end(all->queue))
		      : VS_ERR_NO_QUORUM;
	/* Otherwise they go when the session ends or becomes absent. */
	if (!err && forget_all(fs, true))
		(void)!drop_strays(fs);
	return has_changes ? err : VS_OK;
}

bool delegation_is_idle(struct fs *fs)
{
	struct delegations *all = delegations_of(fs);
	bool idle;

	if (!all)
		return true;
	mutex_lock(&all->mutex);
	idle = is_idle(all);
	mutex_unlock(&all->mutex);
	return idle;
}

bool delegation_refuses_changes(struct fs *fs, uint64_t id)
{
	return delegations_of(fs) && queue_refuses_changes(delegations_of(fs)->queue, id);
}

/* --- recalling --- */

bool delegation_is_foreign(struct fs *fs, uint64_t id)
{
	return capability_is_held(fs, id, RIGHT_NAMES);
}

/* The holder's changes were not announced, so the lease does not replace the barrier (lease.h). */
static enum vs_err VS_MUST_USE recall(struct fs *fs, uint64_t id, enum recall what)
{
	struct capability held;
	enum vs_err err = capability_find(fs, id, RIGHT_NAMES, &held);

	if (err || !held.session)
		return err;
	delegation_note_shared(fs, id);
	err = capability_recall(fs, id, RIGHT_NAMES, what);
	if (err == VS_ERR_BUSY && !replica_has_leader(fs->replica))
		return VS_ERR_NO_QUORUM;
	return err ? err : replica_barrier(fs->replica);
}

enum vs_err delegation_recall(struct fs *fs, uint64_t id)
{
	return recall(fs, id, RECALL_AWAIT);
}

bool delegation_is_withheld(struct fs *fs, uint64_t id)
{
	return recall(fs, id, RECALL_LOOKUP) == VS_ERR_BUSY;
}

/* --- life cycle --- */

enum vs_err delegations_new(struct fs *fs)
{
	static const struct keyspace_ops ops = {.get = get,
						.scan = scan,
						.chunk_read = chunk_read,
						.chunk_len = chunk_len,
						.propose = delegation_follow,
						.sync = sync_index,
						.new_ids = new_ids,
						.new_volume_ids = new_volume_ids,
						.may_have_volumes = may_have_volumes,
						.changes_max = changes_max,
						.now_ns = now_ns,
						.expiry = expiry,
						.date_ns = date_ns};
	struct delegations *all;

	if (!fs->has_owners)
		return VS_OK;
	all = calloc(1, sizeof *all);
	if (!all || !(all->queue = queue_new(fs))) {
		free(all);
		return VS_ERR_NOMEM;
	}
	all->base = fs->keys;
	all->grants = fs->coherence->grants;
	all->keys = (struct keyspace){&ops, fs};
	worker_init(&all->worker);
	mutex_init(&all->order);
	mutex_init(&all->mutex);
	fs->records->delegations = all;
	fs->keys = &all->keys;
	return VS_OK;
}

void delegations_free(struct fs *fs)
{
	struct delegations *all = fs->records ? delegations_of(fs) : NULL;

	if (!all)
		return;
	fs->keys = all->base;
	fs->records->delegations = NULL;
	queue_free(all->queue);
	hash_fini(&all->table);
	worker_fini(&all->worker);
	mutex_fini(&all->order);
	mutex_fini(&all->mutex);
	free(all);
}

enum vs_err delegations_resume(struct fs *fs)
{
	struct delegations *all = delegations_of(fs);
	enum vs_err err;

	if (!all)
		return VS_OK;
	err = queue_resume(all->queue);
	return err ? err : drop_strays(fs);
}

enum vs_err delegations_start(struct fs *fs)
{
	const enum vs_err err = worker_start(&delegations_of(fs)->worker, step, fs);

	delegations_of(fs)->may_take = !err && fs->config.durability != FS_DURABILITY_STRICT;
	return err;
}

bool delegations_stop(struct fs *fs)
{
	struct delegations *all = delegations_of(fs);

	all->may_take = false;
	grants_recall_deferred(all->grants, true);
	return worker_stop(&all->worker);
}
