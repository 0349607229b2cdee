#include "fs/record/delegation.h"

#include "fs/record/deferred.h"
#include "fs/record/record_int.h"

#include <stdlib.h>

#define DELEGATIONS_MAX 64u
#define BURST_MS 1000u /* creates are delegated for so long after a change of a pending file */
#define RETRY_MS 20u

struct delegation {
	uint64_t id; /* 0: the slot is free */
	uint64_t due_ms;
	bool is_open; /* the queue may still change */
	bool has_queue;
	struct ledger_attributes queue;
	struct ledger_entry *entry; /* or NULL */
};

struct delegations {
	struct mutex mutex;
	struct delegation v[DELEGATIONS_MAX] GUARDED_BY(mutex);
	bool is_ticking GUARDED_BY(mutex); /* delegation_end_due will be called without a wake-up */
	_Atomic uint32_t count;
	_Atomic uint64_t burst_end_ms;
	delegation_recall_fn recall;
};

/* --- the table --- */

static struct delegation *find(struct delegations *all, uint64_t id) REQUIRES(all->mutex)
{
	for (struct delegation *d = all->v; d < all->v + DELEGATIONS_MAX; d++)
		if (d->id == id)
			return d;
	return NULL;
}

static void forget(struct delegations *all, uint64_t id) EXCLUDES(all->mutex)
{
	struct delegation *d;

	mutex_lock(&all->mutex);
	d = find(all, id);
	if (d) {
		ledger_remove(d->entry);
		*d = (struct delegation){0};
		all->count--;
	}
	mutex_unlock(&all->mutex);
}

/* A copy, whose id is 0 if there is none.  closes: nothing more may be queued. */
static struct delegation look(struct delegations *all, uint64_t id, bool closes)
	EXCLUDES(all->mutex)
{
	struct delegation copy = {0}, *d;

	if (!all->count || !id)
		return copy;
	mutex_lock(&all->mutex);
	d = find(all, id);
	if (d && closes)
		d->is_open = false;
	if (d)
		copy = *d;
	mutex_unlock(&all->mutex);
	return copy;
}

enum vs_err delegations_new(struct fs *fs)
{
	struct delegations *all = calloc(1, sizeof *all);

	if (!all)
		return VS_ERR_NOMEM;
	mutex_init(&all->mutex);
	fs->records->delegations = all;
	mutex_lock(&all->mutex);
	for (struct ledger_entry *e = NULL; ledger_is_open() && (e = ledger_next(e));) {
		if (e->kind != LEDGER_QUEUE)
			continue;
		vs_assert(all->count < DELEGATIONS_MAX);
		all->v[all->count++] = (struct delegation){.id = e->queue.id,
							   .has_queue = true,
							   .queue = e->queue.copy[e->queue.current],
							   .entry = e};
	}
	mutex_unlock(&all->mutex);
	return VS_OK;
}

void delegations_free(struct fs *fs)
{
	struct delegations *all = fs->records->delegations;

	if (!all)
		return;
	mutex_fini(&all->mutex);
	free(all);
}

/* --- reading --- */

void delegation_set_recall(struct fs *fs, delegation_recall_fn recall)
{
	fs->records->delegations->recall = recall;
}

static bool is_suspended(const struct object *o)
{
	return object_is_abandoned(o) && (o->flags & OBJECT_SUSPENDED);
}

static void apply_queue(const struct ledger_attributes *queue, struct object *o)
{
	/* Another mount has changed the file, so it took the queue for lost. */
	if (o->ctime_ns != o->btime_ns) {
		object_abandon(o);
		return;
	}
	o->mode = queue->mode;
	o->uid = queue->uid;
	o->gid = queue->gid;
	o->atime_ns = queue->atime_ns;
	o->mtime_ns = queue->mtime_ns;
	o->ctime_ns = queue->ctime_ns;
}

enum vs_err delegation_get(struct fs *fs, uint64_t id, struct object_raw *raw, struct object *o)
{
	struct delegations *all = fs->records->delegations;
	/* First, because the queue goes once it is stored. */
	const struct delegation d = look(all, id, false);
	const enum vs_err err = object_get(fs->keys, id, raw, o);

	if (err || !object_is_delegated(o))
		return err;
	if (delegation_is_foreign(fs, o))
		return all->recall ? all->recall(fs, id, raw, o) : VS_OK;
	if (o->session != fs->session || is_suspended(o))
		return VS_OK;
	o->flags &= ~(uint32_t)OBJECT_DELEGATED;
	if (d.has_queue)
		apply_queue(&d.queue, o);
	return VS_OK;
}

/* --- queueing --- */

bool delegation_is_wanted(struct fs *fs)
{
	return fs_now_ms(fs) < fs->records->delegations->burst_end_ms &&
	       replica_is_upgraded(fs->replica);
}

bool delegation_begin(struct fs *fs, uint64_t id)
{
	struct delegations *all = fs->records->delegations;
	const uint64_t now_ms = fs_now_ms(fs);
	struct delegation *d;
	bool wakes;

	mutex_lock(&all->mutex);
	d = find(all, 0);
	if (d) {
		*d = (struct delegation){.id = id,
					 .due_ms = now_ms + DELEGATION_MS,
					 .is_open = true};
		all->count++;
	}
	wakes = !all->is_ticking;
	all->is_ticking = true;
	mutex_unlock(&all->mutex);
	if (wakes)
		worker_wake(&fs->handover);
	return d;
}

/* The worker can die between any two stores.  False: the ledger is full. */
static bool keep_for_next_worker(struct delegation *d, const struct ledger_attributes *queue)
{
	if (!ledger_is_open())
		return true;
	if (d->entry) {
		d->entry->queue.copy[!d->entry->queue.current] = *queue;
		d->entry->queue.current ^= 1;
	} else {
		d->entry = ledger_add(
			&(struct ledger_entry){.kind = LEDGER_QUEUE,
					       .queue = {.id = d->id, .copy = {*queue}}});
	}
	return d->entry;
}

/* False unless t is just the condition and the put of record_txn_put. */
static bool find_sole_record(const struct txn *t, struct object *o)
{
	for (uint32_t n = 0; !t->bad && t->items == 2 && n < t->effect_count; n++)
		if (t->effects[n].kind == TXN_RECORD_WRITTEN)
			return !object_decode(t->effects[n].value, o);
	return false;
}

bool delegation_queue(struct fs *fs, const struct vfs_call *c, const struct inode *i,
		      const struct txn *t)
{
	struct delegations *all = fs->records->delegations;
	struct ledger_attributes queue;
	struct delegation *d;
	struct object o;
	bool is_queued;

	/* Under a lock, each change is conditional on it (V17). */
	if (!all->recall || !fs->config.lease_ms || fs->config.stepped ||
	    fs->config.durability == FS_DURABILITY_STRICT || !c->of_program || fs->lock_epoch ||
	    i->name != NAME_PENDING || !find_sole_record(t, &o) || o.session != fs->session ||
	    object_is_abandoned(&o))
		return false;
	all->burst_end_ms = fs_now_ms(fs) + BURST_MS;
	/* Without a lease the mount may be cut off, and then accepts no change (P6). */
	if (!all->count || fs->require_locks(fs, NULL, i->id) ||
	    !replica_lease_covers(fs->replica, i->id).object)
		return false;
	queue = (struct ledger_attributes){o.mode,     o.uid,      o.gid,
					   o.atime_ns, o.mtime_ns, o.ctime_ns};
	mutex_lock(&all->mutex);
	d = find(all, i->id);
	is_queued = d && d->is_open && fs_now_ms(fs) < d->due_ms && keep_for_next_worker(d, &queue);
	if (is_queued) {
		d->queue = queue;
		d->has_queue = true;
	}
	mutex_unlock(&all->mutex);
	return is_queued;
}

/* --- ending --- */

static enum vs_err VS_MUST_USE txn_end(struct fs *fs, struct txn *t, uint64_t id)
{
	struct object_raw raw;
	struct object o;
	enum vs_err err = object_get(fs->keys, id, &raw, &o);

	if (err || !object_is_delegated(&o))
		return err;
	if (is_suspended(&o))
		return VS_ERR_BUSY;
	err = delegation_get(fs, id, &raw, &o);
	if (!err)
		record_txn_put(t, id, &o, &raw);
	t->use_reserve = true; /* the changes were accepted */
	return err;
}

/* It can be repeated after an unknown outcome, because the record shows that. */
static enum vs_err VS_MUST_USE end(struct fs *fs, uint64_t id)
{
	struct delegations *all = fs->records->delegations;
	uint32_t rounds = 0;
	enum vs_err err;

	(void)look(all, id, true);
	do {
		struct txn t;

		txn_init(&t);
		err = txn_end(fs, &t, id);
		if (!err && !txn_is_empty(&t))
			err = replica_propose(fs->replica, &t, &(struct txn_result){0});
		txn_fini(&t);
	} while (record_retry(&err, &rounds));
	if (err && err != VS_ERR_NOENT)
		return err;
	forget(all, id);
	return VS_OK;
}

enum vs_err delegation_propose(struct fs *fs, const struct txn *t, const struct inode *i,
			       struct txn_result *out)
{
	struct delegations *all = fs->records->delegations;
	bool carries = false;
	enum vs_err err;

	for (uint32_t n = 0; all->count && !t->bad && n < t->effect_count; n++) {
		const struct txn_effect *e = &t->effects[n];
		struct delegation d;
		struct object o;

		if (e->may_create ||
		    (e->kind != TXN_RECORD_WRITTEN && e->kind != TXN_RECORD_UPDATED))
			continue;
		d = look(all, e->object, true);
		/* Only the claim keeps the queue as it was when t was built. */
		if (d.id && i && i->id == d.id && e->kind == TXN_RECORD_WRITTEN &&
		    !object_decode(e->value, &o) && !object_is_delegated(&o))
			carries = true;
		else if (d.has_queue && (err = end(fs, d.id)))
			return err;
	}
	err = deferred_propose(fs, t, out);
	if (!err && carries)
		forget(all, i->id);
	return err;
}

/* Returns the first error. */
static enum vs_err VS_MUST_USE end_until(struct fs *fs, uint64_t until_ms)
{
	struct delegations *all = fs->records->delegations;
	enum vs_err first = VS_OK;

	for (uint32_t n = 0; n < DELEGATIONS_MAX && all->count; n++) {
		enum vs_err err;
		uint64_t id;

		mutex_lock(&all->mutex);
		id = all->v[n].due_ms <= until_ms ? all->v[n].id : 0;
		mutex_unlock(&all->mutex);
		err = id ? end(fs, id) : VS_OK;
		if (err == VS_ERR_NO_QUORUM)
			return err;
		first = first ? first : err;
	}
	return first;
}

enum vs_err delegation_end_all(struct fs *fs)
{
	return end_until(fs, UINT64_MAX);
}

uint32_t delegation_end_due(struct fs *fs)
{
	struct delegations *all = fs->records->delegations;
	bool is_ticking;

	if (all->count && (!replica_has_leader(fs->replica) || end_until(fs, fs_now_ms(fs))))
		return RETRY_MS;
	mutex_lock(&all->mutex);
	/* So that a run of creates wakes the thread only once. */
	is_ticking = all->is_ticking = all->count || fs_now_ms(fs) < all->burst_end_ms;
	mutex_unlock(&all->mutex);
	return is_ticking ? DELEGATION_MS / 4 : WORKER_IDLE;
}

enum delegation_answer delegation_answer(struct fs *fs, uint64_t id)
{
	struct delegations *all = fs->records->delegations;
	struct delegation *d;
	bool has_queue;

	mutex_lock(&all->mutex);
	d = id ? find(all, id) : NULL;
	has_queue = d && d->has_queue;
	if (d) {
		d->is_open = false;
		d->due_ms = 0;
		worker_wake(&fs->handover);
	}
	mutex_unlock(&all->mutex);
	return has_queue ? DELEGATION_QUEUED : DELEGATION_OVER;
}
