#include "fs/record/deferred.h"

#include "fs/record/record_int.h"

#include <stdlib.h>

#define DEFER_MS 100u
#define CREATES_MAX REPLICA_RESERVATIONS
#define CHANGES_MAX 18u /* of one create: it fits the smallest tree cache */

struct create {
	struct create *next;
	uint64_t dir, due_ms;
	int64_t created_ns;
	uint64_t incarnation, expiries; /* of the session, when it was added */
	struct object_entry entry;
	bool busy; /* being reserved or proposed: it does not change */
	pthread_t proposer;
	struct replica_reservation reservation;
	uint64_t reserved_change; /* of the latest record that a majority has */
	struct object_raw record;
	struct txn txn; /* everything but the record */
	size_t name_len;
	char name[KEY_NAME_MAX];
};

struct deferred {
	struct mutex mutex;
	struct cond done;
	struct worker worker;
	struct inode_table *table;
	deferred_stored_fn stored;
	struct create *first;
	_Atomic uint32_t count;
	_Atomic uint64_t unanswered, rechecked; /* creates; those that a barrier has followed */

	bool ticking; /* the thread wakes by itself */
};

/* --- the list --- */

bool deferred_is_empty(const struct fs *fs)
{
	return !fs->records->deferred || !fs->records->deferred->count;
}

static struct create *find(struct deferred *d, uint64_t id) REQUIRES(d->mutex)
{
	struct create *c = d->first;

	while (c && c->entry.object != id)
		c = c->next;
	return c;
}

static struct create *find_idle(struct deferred *d, uint64_t id) REQUIRES(d->mutex)
{
	struct create *c;

	while ((c = find(d, id)) && c->busy)
		inode_wait_for(d->table, c->proposer, &d->done, &d->mutex);
	return c;
}

static struct create *find_name(struct deferred *d, uint64_t dir, struct bytes name)
	REQUIRES(d->mutex)
{
	struct create *c = d->first;

	while (c &&
	       (c->dir != dir || c->name_len != name.len || memcmp(c->name, name.p, name.len) != 0))
		c = c->next;
	return c;
}

static void forget(struct deferred *d, struct create *c) REQUIRES(d->mutex)
{
	struct create **at = &d->first;

	while (*at != c)
		at = &(*at)->next;
	*at = c->next;
	d->count--;
	txn_fini(&c->txn);
	free(c);
}

/* --- transactions --- */

/* Append the items of `from` to `to`, but for those on the record of id, which goes to *record. */
static void append(struct txn *to, const struct txn *from, uint64_t id, struct object_raw *record)
{
	struct key k;

	key_u64(&k, KEY_OBJECT, id);
	txn_append(to, from, &k);
	for (const struct txn_effect *e = from->effects; e < from->effects + from->effect_count;
	     e++) {
		if (e->kind == TXN_RECORD_WRITTEN && e->object == id) {
			record->len = e->value.len;
			memcpy(record->b, e->value.p, e->value.len);
		}
	}
}

/*
 * The file whose record t replaces, if t involves no other object and no name; else 0.
 * *attributes: t changes only the record and its xattrs, and the file stays pending.
 */
static uint64_t sole_file(const struct txn *t, bool *attributes)
{
	uint64_t id = 0;

	*attributes = true;
	for (const struct txn_effect *e = t->effects; e < t->effects + t->effect_count; e++) {
		switch (e->kind) {
		case TXN_NEEDS_RECORD:
		case TXN_RECORD_WRITTEN:
			if (id && e->object != id)
				return 0;
			id = e->object;
			break;
		case TXN_XATTR_CHANGED:
		case TXN_ACL_CHANGED:
			break;
		case TXN_LOCKS_CHANGED:
		case TXN_OBJECT_HELD:
		case TXN_OTHER_KEYS:
			*attributes = false;
			break;
		default:
			return 0;
		}
	}
	return id;
}

/* The record comes from object_encode, and so is well-formed. */
static struct object decode(struct bytes record)
{
	struct object o;
	const enum vs_err err = object_decode(record, &o);

	vs_assert(!err);
	return o;
}

static struct object record_of(const struct create *c)
{
	return decode(bytes_of(c->record.b, c->record.len));
}

/* Build the create with that record, followed by `with` unless that is NULL. */
static void build(struct txn *t, const struct create *c, struct object_raw *record,
		  const struct txn *with)
{
	struct key k;

	key_u64(&k, KEY_OBJECT, c->entry.object);
	txn_init(t);
	txn_if_absent(t, &k);
	txn_append(t, &c->txn, NULL);
	if (with) {
		t->data = with->data;
		append(t, with, c->entry.object, record);
	}
	txn_put(t, &k, bytes_of(record->b, record->len));
	if (c->txn.bad)
		t->bad = c->txn.bad;
}

static void begin_work(struct deferred *d, struct create *c) RELEASES_LOCK(d->mutex)
{
	vs_assert(!c->busy);
	c->busy = true;
	c->proposer = pthread_self();
	mutex_unlock(&d->mutex);
}

static void end_work(struct deferred *d, struct create *c) ACQUIRES_LOCK(d->mutex)
{
	mutex_lock(&d->mutex);
	c->busy = false;
	cond_broadcast(&d->done);
}

/* --- storing --- */

/*
 * Another node stores the create when its lease ends, and may then remove the file.  The record
 * stays for as long as this session, so its absence proves nothing after that: VS_ERR_LOST.
 */
static enum vs_err VS_MUST_USE propose_once(struct fs *fs, const struct create *c, struct txn *t,
					    struct txn_result *out)
{
	struct object_raw raw;
	struct object o;
	enum vs_err err;

	t->lease = c->reservation.lease;
	t->incarnation = c->incarnation;
	err = replica_propose(fs->replica, t, out);
	if (err != VS_ERR_LOST)
		return err;
	err = object_get(fs->keys, c->entry.object, &raw, &o);
	if (err != VS_ERR_NOENT)
		return err ? err : VS_ERR_COND;
	if (c->expiries != replica_expiries(fs->replica))
		return VS_ERR_LOST;
	t->lease = 0; /* it has ended without storing the create */
	return replica_propose(fs->replica, t, out);
}

/* Whether the create is stored.  Restarts may have left only an earlier reservation of it. */
static bool check_stored(struct fs *fs, const struct create *c)
{
	struct object_raw raw;
	struct object o;
	struct inode *i;

	if (object_get(fs->keys, c->entry.object, &raw, &o))
		return false;
	i = o.change < c->reserved_change ? inode_find(&fs->table, c->entry.object) : NULL;
	if (i) {
		record_note_error(fs, i, VS_ERR_LOST);
		inode_put(&fs->table, i);
	}
	return true;
}

/* Propose the create, followed by `with` unless that is NULL.  Releases the mutex meanwhile. */
static enum vs_err propose(struct fs *fs, struct deferred *d, struct create *c,
			   const struct txn *with, struct txn_result *out) REQUIRES(d->mutex)
{
	struct object_raw record = c->record;
	bool ends, abandons;
	struct txn t;
	enum vs_err err;

	begin_work(d, c);
	build(&t, c, &record, with);
	t.visible = true;
	t.use_reserve = !with || with->use_reserve;
	err = propose_once(fs, c, &t, out);
	txn_fini(&t);
	/* It is tried again only when it is certain not to have happened (V11). */
	ends = !with || (err != VS_ERR_COND && err != VS_ERR_TOOBIG && err != VS_ERR_NOSPC &&
			 err != VS_ERR_DQUOT && err != VS_ERR_NOMEM);
	/* A revocation could otherwise store it long after the name was seen to be free. */
	abandons = err && ends && !check_stored(fs, c) && err != VS_ERR_COND;
	if (abandons)
		replica_lease_abandon(fs->replica);
	d->stored(fs, c->dir);
	end_work(d, c);
	d->unanswered += abandons || err == VS_ERR_NO_QUORUM || err == VS_ERR_DIVERGED;
	if (ends)
		forget(d, c);
	return err;
}

/*
 * A create that concerns id, or with 0 any.  only_outdated: one that another node may have stored
 * or changed.
 */
static struct create *find_to_store(struct fs *fs, struct deferred *d, uint64_t id,
				    bool only_outdated) REQUIRES(d->mutex)
{
	uint64_t dir = 0, lease = 0;

	for (struct create *c = d->first; c; c = c->next) {
		if (id && c->dir != id && c->entry.object != id)
			continue;
		if (!only_outdated)
			return c;
		if (c->dir != dir)
			lease = replica_lease_covers(fs->replica, c->dir).lease;
		dir = c->dir;
		if (c->reservation.lease != lease || (c->busy && c->entry.object == id))
			return c;
	}
	return NULL;
}

static void store(struct fs *fs, uint64_t id, bool only_outdated)
{
	struct deferred *d = fs->records->deferred;
	struct txn_result result;
	struct create *c;

	if (deferred_is_empty(fs))
		return;
	mutex_lock(&d->mutex);
	while ((c = find_to_store(fs, d, id, only_outdated))) {
		if (c->busy)
			inode_wait_for(d->table, c->proposer, &d->done, &d->mutex);
		else
			(void)propose(fs, d, c, NULL, &result);
	}
	mutex_unlock(&d->mutex);
}

void deferred_store(struct fs *fs, uint64_t id)
{
	store(fs, id, false);
}

void deferred_store_outdated(struct fs *fs, uint64_t id)
{
	store(fs, id, true);
}

bool deferred_store_soon(struct fs *fs, uint64_t id)
{
	struct deferred *d = fs->records->deferred;
	bool none = true;

	mutex_lock(&d->mutex);
	for (struct create *c = d->first; c; c = c->next) {
		if (c->dir == id || c->entry.object == id) {
			c->due_ms = 0;
			none = false;
			worker_wake(&d->worker);
		}
	}
	mutex_unlock(&d->mutex);
	return none;
}

/* --- reserving --- */

/*
 * If a reservation fails, another node may store it or the one before it.  An alternating bit tells
 * which.  It is in the number of holds, where 0 and 1 mean the same (object_txn_let_go).
 */
static uint64_t alternating_bit(const struct object *o)
{
	return o->change & 1;
}

/*
 * Have a majority keep the create as it is now, or else store it (V22).  c may be gone afterwards.
 * VS_ERR_COND: its latest change has not happened, and will not.
 */
static enum vs_err VS_MUST_USE reserve(struct fs *fs, struct deferred *d, struct create *c)
	RELEASES_LOCK(d->mutex)
{
	const struct replica_reservation reservation = c->reservation;
	struct object o = record_of(c), stored;
	struct txn_result result;
	struct object_raw raw;
	struct txn t;
	enum vs_err err = VS_OK;
	bool is_kept;

	begin_work(d, c);
	o.parent = alternating_bit(&o);
	raw.len = object_encode(&o, raw.b);
	build(&t, c, &raw, NULL);
	is_kept = replica_lease_reserve(fs->replica, &reservation, &t);
	txn_fini(&t);
	end_work(d, c);
	c->reservation.replaces = true;
	if (is_kept)
		c->reserved_change = o.change;
	else
		err = propose(fs, d, c, NULL, &result);
	mutex_unlock(&d->mutex);
	if (err != VS_ERR_COND)
		return err ? VS_ERR_NO_QUORUM : VS_OK; /* the reservation may still store it */
	err = object_get(fs->keys, reservation.object, &raw, &stored);
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_COND : err;
	return reservation.replaces && stored.parent != o.parent ? VS_ERR_COND : VS_OK;
}

static uint32_t free_slot(const struct deferred *d) REQUIRES(d->mutex)
{
	bool used[CREATES_MAX] = {0};
	uint32_t slot = 0;

	vs_assert(d->count < CREATES_MAX);
	for (const struct create *c = d->first; c; c = c->next)
		used[c->reservation.slot] = true;
	while (used[slot])
		slot++;
	return slot;
}

/* List c, if this node has its name to itself.  False: c is freed. */
static bool add(struct fs *fs, struct deferred *d, struct create *c, uint64_t epoch)
	REQUIRES(d->mutex)
{
	const struct bytes name = bytes_of(c->name, c->name_len);
	bool is_free = !c->txn.bad && d->count < CREATES_MAX && !find_name(d, c->dir, name);
	struct object_entry there;
	struct replica_cover cover;

	c->reservation.slot = is_free ? free_slot(d) : 0;
	c->next = d->first;
	d->first = c;
	d->count++;
	/* Checked after the insertion, so a recall either finds the create or prevents it. */
	cover = replica_lease_covers(fs->replica, c->dir);
	c->reservation.lease = cover.lease;
	is_free = is_free && cover.object && cover.epoch == epoch;
	if (is_free) {
		/* An admin command of this node takes no directory lock in the kernel. */
		begin_work(d, c);
		is_free = object_lookup(fs->keys, c->dir, name, &there) == VS_ERR_NOENT;
		end_work(d, c);
	}
	if (!is_free)
		forget(d, c);
	else if (!d->ticking)
		worker_wake(&d->worker);
	return is_free;
}

bool deferred_create(struct fs *fs, uint64_t epoch, uint64_t dir, struct bytes name,
		     const struct object_entry *e, const struct txn *t, enum vs_err *err)
{
	struct deferred *d = fs->records->deferred;
	struct create *c = epoch && !t->bad && !t->data.len ? calloc(1, sizeof *c) : NULL;

	if (!c)
		return false;
	c->dir = dir;
	c->entry = *e;
	c->reservation.object = e->object;
	c->name_len = name.len;
	memcpy(c->name, name.p, name.len);
	c->due_ms = fs_now_ms(fs) + DEFER_MS * 3 / 4;
	c->incarnation = replica_incarnation(fs->replica);
	c->expiries = replica_expiries(fs->replica);
	txn_init(&c->txn);
	append(&c->txn, t, e->object, &c->record);
	c->created_ns = record_of(c).btime_ns;
	mutex_lock(&d->mutex);
	if (!add(fs, d, c, epoch)) {
		mutex_unlock(&d->mutex);
		return false;
	}
	*err = reserve(fs, d, c);
	return true;
}

/* --- changing --- */

/* Whether t, which changes only the record and its xattrs, can wait with the create. */
static bool can_wait(const struct create *c, const struct txn *t)
{
	const struct object was = record_of(c);
	struct object o = was;

	for (const struct txn_effect *e = t->effects; e < t->effects + t->effect_count; e++)
		if (e->kind == TXN_RECORD_WRITTEN)
			o = decode(e->value);
	return c->txn.changes + t->changes <= CHANGES_MAX && o.change == was.change + 1 &&
	       o.size == was.size && o.content == was.content && !bytes_cmp(o.tail, was.tail);
}

/* The proposer has claimed the file, so t was built on the present record. */
enum vs_err deferred_propose(struct fs *fs, const struct txn *t, struct txn_result *out)
{
	struct deferred *d = fs->records->deferred;
	bool attributes = false;
	const uint64_t id = deferred_is_empty(fs) || t->bad ? 0 : sole_file(t, &attributes);
	enum vs_err err = VS_ERR_COND;
	struct create *c;

	if (id) {
		mutex_lock(&d->mutex);
		c = find_idle(d, id);
		if (c && attributes && can_wait(c, t)) {
			append(&c->txn, t, id, &c->record);
			return reserve(fs, d, c);
		}
		if (c)
			err = propose(fs, d, c, t, out);
		mutex_unlock(&d->mutex);
	}
	/* The recall of what t changes stores the create first. */
	return err == VS_ERR_COND || err == VS_ERR_TOOBIG ? replica_propose(fs->replica, t, out)
							  : err;
}

/* --- reading --- */

bool deferred_record(struct fs *fs, uint64_t id, struct object_raw *raw)
{
	struct deferred *d = fs->records->deferred;
	const struct create *c;

	if (deferred_is_empty(fs))
		return false;
	mutex_lock(&d->mutex);
	c = find(d, id);
	if (c) {
		vs_assert(c->busy || record_of(c).change == c->reserved_change); /* V22 */
		raw->len = c->record.len;
		memcpy(raw->b, c->record.b, raw->len);
	}
	mutex_unlock(&d->mutex);
	return c;
}

bool deferred_entry(struct fs *fs, uint64_t dir, struct bytes name, struct object_entry *out)
{
	struct deferred *d = fs->records->deferred;
	const struct create *c;

	if (deferred_is_empty(fs))
		return false;
	mutex_lock(&d->mutex);
	c = find_name(d, dir, name);
	if (c)
		*out = c->entry;
	mutex_unlock(&d->mutex);
	return c;
}

bool deferred_xattr(struct fs *fs, uint64_t id, struct bytes name, void *buf, size_t cap,
		    size_t *len)
{
	struct deferred *d = fs->records->deferred;
	struct bytes stored = {NULL, 0};
	const struct create *c;
	bool found;

	if (deferred_is_empty(fs))
		return false;
	mutex_lock(&d->mutex);
	c = find(d, id);
	for (uint32_t n = 0; c && n < c->txn.effect_count; n++) {
		const struct txn_effect *e = &c->txn.effects[n];

		if ((e->kind == TXN_XATTR_CHANGED || e->kind == TXN_ACL_CHANGED) &&
		    e->object == id && !bytes_cmp(e->name, name))
			stored = e->value;
	}
	found = object_value_inline(stored, buf, cap, len);
	mutex_unlock(&d->mutex);
	return found;
}

int64_t deferred_dir_time(struct fs *fs, uint64_t dir)
{
	struct deferred *d = fs->records->deferred;
	int64_t latest = INT64_MIN;

	if (deferred_is_empty(fs))
		return latest;
	mutex_lock(&d->mutex);
	for (const struct create *c = d->first; c; c = c->next)
		if (c->dir == dir && c->created_ns > latest)
			latest = c->created_ns;
	mutex_unlock(&d->mutex);
	return latest;
}

uint64_t deferred_mark(const struct fs *fs)
{
	return fs->records->deferred ? fs->records->deferred->rechecked : 0;
}

bool deferred_recheck(struct fs *fs, uint64_t *mark, enum vs_err *err)
{
	struct deferred *d = fs->records->deferred;
	uint64_t unanswered = d ? d->unanswered : 0;
	enum vs_err failed;

	if (!d || unanswered == *mark)
		return false;
	failed = replica_lease_barrier(fs->replica, 0, NULL);
	if (failed)
		*err = failed;
	else
		d->rechecked = *mark = unanswered;
	return !failed;
}

/* --- the thread --- */

static uint32_t store_due(void *arg, bool timed_out)
{
	struct fs *fs = arg;
	struct deferred *d = fs->records->deferred;
	struct txn_result result;
	bool ticking;

	fs->table.background[THREAD_DEFERRED] = pthread_self();
	mutex_lock(&d->mutex);
	while (!worker_is_stopping(&d->worker)) {
		struct create *c = d->first;

		while (c && (c->busy || c->due_ms > fs_now_ms(fs)))
			c = c->next;
		if (!c || !replica_has_leader(fs->replica))
			break;
		(void)propose(fs, d, c, NULL, &result);
	}
	/* One more tick after each wake-up, so that a run of creates wakes it only once. */
	ticking = d->ticking = d->first || !timed_out;
	mutex_unlock(&d->mutex);
	return ticking ? DEFER_MS / 4 : WORKER_IDLE;
}

enum vs_err deferred_start(struct fs *fs, deferred_stored_fn stored)
{
	struct deferred *d = fs->records->deferred;

	if (!d) {
		d = calloc(1, sizeof *d);
		if (!d)
			return VS_ERR_NOMEM;
		mutex_init(&d->mutex);
		worker_init(&d->worker);
		d->table = &fs->table;
		d->stored = stored;
		cond_init(&d->done);
		fs->records->deferred = d;
	}
	return worker_start(&d->worker, store_due, fs);
}

bool deferred_stop(struct fs *fs)
{
	return fs->records->deferred && worker_stop(&fs->records->deferred->worker);
}

void deferred_free(struct fs *fs)
{
	struct deferred *d = fs->records->deferred;

	if (!d)
		return;
	mutex_lock(&d->mutex);
	while (d->first)
		forget(d, d->first);
	mutex_unlock(&d->mutex);
	worker_fini(&d->worker);
	cond_fini(&d->done);
	mutex_fini(&d->mutex);
	free(d);
}
