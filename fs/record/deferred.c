#include "fs/record/deferred.h"

#include "engine/object/object_session.h"
#include "fs/record/date.h"
#include "fs/record/record_int.h"
#include "fs/state/ledger.h"

#include <stdlib.h>

#define DEFER_MS 100u
#define STALL_MS 1000u /* far less than a session lasts without its mount */
#define CREATES_MAX REPLICA_RESERVATIONS
#define CHANGES_MAX 18u /* of one create: it fits the smallest tree cache */

struct create {
	struct create *next;
	uint64_t dir, added_ms, due_ms;
	uint64_t expiries; /* replica_expiries when it was added */

	struct object_entry entry;
	bool busy; /* being proposed: it does not change */
	pthread_t proposer;
	bool reserved;
	uint32_t slot;         /* of the reservation */
	struct object created; /* the first record */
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

/* The create of file id, or with `or_dir` one in directory id. */
static struct create *find(struct deferred *d, uint64_t id, bool or_dir) REQUIRES(d->mutex)
{
	struct create *c = d->first;

	while (c && c->entry.object != id && !(or_dir && c->dir == id))
		c = c->next;
	return c;
}

static struct create *find_idle(struct deferred *d, uint64_t id, bool or_dir) REQUIRES(d->mutex)
{
	struct create *c;

	while ((c = find(d, id, or_dir)) && c->busy)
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

static bool has_content_of(const struct object *a, const struct object *b)
{
	return a->size == b->size && a->content == b->content && a->alloc_bytes == b->alloc_bytes &&
	       !bytes_cmp(a->tail, b->tail);
}

/* Another node's change of a field is the later one, and stays. */
static void merge_field(uint32_t *stored, uint32_t created, uint32_t own, bool *conflicts)
{
	if (*stored == created)
		*stored = own;
	else if (own != created && own != *stored)
		*conflicts = true;
}

/* Add to the stored record *o what memory has changed since the create.  True: not all of it. */
static bool merge_record(struct object *o, const struct object *created, const struct object *own)
{
	const uint32_t changed = (own->flags ^ created->flags) & ~(uint32_t)OBJECT_INLINE;
	bool conflicts = false;

	merge_field(&o->mode, created->mode, own->mode, &conflicts);
	merge_field(&o->uid, created->uid, own->uid, &conflicts);
	merge_field(&o->gid, created->gid, own->gid, &conflicts);
	o->flags = (o->flags & ~changed) | (own->flags & changed);
	o->atime_ns = o->atime_ns == created->atime_ns ? own->atime_ns : o->atime_ns;
	o->mtime_ns = o->mtime_ns == created->mtime_ns ? own->mtime_ns : o->mtime_ns;
	o->ctime_ns = o->ctime_ns > own->ctime_ns ? o->ctime_ns : own->ctime_ns;
	/* A draft that is based on the record in memory must not take this one for it (V10). */
	o->change += own->change;
	if (has_content_of(own, created) || !has_content_of(o, created))
		return conflicts || !has_content_of(own, created);
	o->flags = (o->flags & ~(uint32_t)OBJECT_INLINE) | (own->flags & OBJECT_INLINE);
	o->size = own->size;
	o->content = own->content;
	o->alloc_bytes = own->alloc_bytes;
	o->tail = own->tail;
	return conflicts;
}

/*
 * Build the changes that followed a create which another node has stored from its reservation.
 * *conflicts: some are left out, because another node has changed the same.
 */
static enum vs_err txn_later_changes(struct fs *fs, const struct create *c, struct txn *t,
				     bool *conflicts)
{
	struct object o, own;
	struct object_raw raw;
	struct key k;
	bool keeps_acl;
	enum vs_err err = object_decode(bytes_of(c->record.b, c->record.len), &own);

	if (!err)
		err = object_get(fs->keys, c->entry.object, &raw, &o);
	if (err || own.change == c->created.change)
		return err;
	if (o.flags & (OBJECT_ABANDONED | OBJECT_SUPERSEDED))
		return VS_ERR_LOST;
	/* The ACL and the mode belong together. */
	keeps_acl = o.mode != c->created.mode;
	if (keeps_acl)
		own.flags = (own.flags & ~(uint32_t)OBJECT_HAS_ACL) |
			    (c->created.flags & OBJECT_HAS_ACL);
	*conflicts = merge_record(&o, &c->created, &own);
	for (uint32_t n = 0; n < c->txn.effect_count; n++) {
		const struct txn_effect *e = &c->txn.effects[n];

		if (e->kind != TXN_XATTR_CHANGED && e->kind != TXN_ACL_CHANGED)
			continue;
		key_u64_name(&k, KEY_XATTR, e->object, e->name);
		if (e->kind == TXN_ACL_CHANGED && keeps_acl)
			*conflicts = true;
		else if (e->value.p)
			txn_put(t, &k, e->value);
		else
			txn_del(t, &k);
	}
	date_content(fs, &o);
	record_txn_put(t, c->entry.object, &o, &raw);
	return VS_OK;
}

/* The file's next close or fsync reports that its changes in memory were not stored. */
static void report_changes(struct fs *fs, const struct create *c, enum vs_err err)
{
	struct object own;
	struct inode *i;

	if (!object_decode(bytes_of(c->record.b, c->record.len), &own) &&
	    own.change == c->created.change)
		return;
	i = inode_find(&fs->table, c->entry.object);
	if (i) {
		record_note_error(fs, i, err);
		inode_put(&fs->table, i);
	}
}

static void store_later_changes(struct fs *fs, const struct create *c)
{
	struct txn_result result;
	uint32_t rounds = 0;
	bool conflicts = false;
	enum vs_err err;

	do {
		struct txn t;

		txn_init(&t);
		t.visible = t.use_reserve = true;
		err = txn_later_changes(fs, c, &t, &conflicts);
		if (!err && !txn_is_empty(&t))
			err = replica_propose(fs->replica, &t, &result);
		txn_fini(&t);
	} while (record_retry(&err, &rounds));
	if (!err && conflicts)
		err = VS_ERR_LOST;
	if (err && err != VS_ERR_NOENT)
		report_changes(fs, c, err);
}

static bool is_stored(struct fs *fs, uint64_t id)
{
	struct object_raw raw;
	struct object o;

	return !object_get(fs->keys, id, &raw, &o);
}

/*
 * Another node may have stored the create from its reservation, and the file may have lost its name
 * since.  Its record then stays for as long as this session.  VS_ERR_LOST: that has ended.
 */
static enum vs_err txn_if_unstored(struct fs *fs, const struct create *c, struct txn *t)
{
	const enum vs_err err =
		fs_now_ms(fs) - c->added_ms > STALL_MS ? replica_barrier(fs->replica) : VS_OK;
	struct key k;

	key_u64(&k, KEY_OBJECT, c->entry.object);
	txn_if_absent(t, &k);
	return !err && c->expiries != replica_expiries(fs->replica) ? VS_ERR_LOST : err;
}

/* Propose the create, followed by `with` unless that is NULL.  Releases the mutex meanwhile. */
static enum vs_err propose(struct fs *fs, struct deferred *d, struct create *c,
			   const struct txn *with, struct txn_result *out) REQUIRES(d->mutex)
{
	struct object_raw record = c->record;
	enum vs_err err = c->txn.bad;
	bool ends, abandons;
	struct key k;
	struct txn t;

	c->busy = true;
	c->proposer = pthread_self();
	mutex_unlock(&d->mutex);
	txn_init(&t);
	t.visible = true;
	t.use_reserve = !with || with->use_reserve;
	if (!err && c->reserved)
		err = txn_if_unstored(fs, c, &t);
	append(&t, &c->txn, c->entry.object, &record);
	if (with) {
		t.data = with->data;
		append(&t, with, c->entry.object, &record);
	}
	key_u64(&k, KEY_OBJECT, c->entry.object);
	txn_put(&t, &k, bytes_of(record.b, record.len));
	if (!err)
		err = replica_propose(fs->replica, &t, out);
	txn_fini(&t);
	if (err == VS_ERR_COND && !with && c->reserved)
		store_later_changes(fs, c);
	/* It is tried again only when it is certain not to have happened (V11). */
	ends = !with || (err != VS_ERR_COND && err != VS_ERR_TOOBIG && err != VS_ERR_NOSPC &&
			 err != VS_ERR_NOMEM);
	if (err && err != VS_ERR_COND && ends && c->reserved)
		report_changes(fs, c, VS_ERR_LOST); /* the reservation may still store the create */
	/* A revocation could otherwise store it long after the name was seen to be free. */
	abandons =
		err && err != VS_ERR_COND && ends && c->reserved && !is_stored(fs, c->entry.object);
	if (abandons)
		replica_lease_abandon(fs->replica);
	d->stored(fs, c->dir);
	mutex_lock(&d->mutex);
	c->busy = false;
	d->unanswered += abandons || err == VS_ERR_NO_QUORUM || err == VS_ERR_DIVERGED;
	if (ends)
		forget(d, c);
	cond_broadcast(&d->done);
	return err;
}

/* The proposer has claimed the file, so t was built on the present record. */
enum vs_err deferred_propose(struct fs *fs, const struct txn *t, struct txn_result *out)
{
	struct deferred *d = fs->records->deferred;
	bool attributes = false;
	uint64_t id = deferred_is_empty(fs) || t->bad ? 0 : sole_file(t, &attributes);
	enum vs_err err = VS_ERR_COND;
	struct create *c;

	if (id) {
		mutex_lock(&d->mutex);
		c = find_idle(d, id, false);
		/* Only the create is reserved, and a supervised program outlives this memory. */
		if (c && attributes && !ledger_is_open() &&
		    c->txn.changes + t->changes <= CHANGES_MAX) {
			append(&c->txn, t, id, &c->record);
			err = c->txn.bad;
		} else if (c) {
			err = propose(fs, d, c, t, out);
		}
		mutex_unlock(&d->mutex);
	}
	/* The recall of what t changes stores the create first. */
	return err == VS_ERR_COND || err == VS_ERR_TOOBIG ? replica_propose(fs->replica, t, out)
							  : err;
}

void deferred_store(struct fs *fs, uint64_t id)
{
	struct deferred *d = fs->records->deferred;
	struct txn_result result;
	struct create *c;

	if (deferred_is_empty(fs))
		return;
	mutex_lock(&d->mutex);
	while ((c = find_idle(d, id, true)))
		(void)propose(fs, d, c, NULL, &result);
	mutex_unlock(&d->mutex);
}

static struct create *find_overdue(struct fs *fs, struct deferred *d, uint64_t id)
	REQUIRES(d->mutex)
{
	const uint64_t now_ms = fs_now_ms(fs);
	struct create *c = d->first;

	while (c &&
	       (now_ms <= c->added_ms + DEFER_MS || (id && c->dir != id && c->entry.object != id)))
		c = c->next;
	return c;
}

void deferred_store_overdue(struct fs *fs, uint64_t id)
{
	struct deferred *d = fs->records->deferred;
	struct txn_result result;
	struct create *c;

	if (deferred_is_empty(fs))
		return;
	mutex_lock(&d->mutex);
	while ((c = find_overdue(fs, d, id))) {
		if (c->busy)
			inode_wait_for(d->table, c->proposer, &d->done, &d->mutex);
		else
			(void)propose(fs, d, c, NULL, &result);
	}
	mutex_unlock(&d->mutex);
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

/* --- creating --- */

bool deferred_add(struct fs *fs, uint64_t epoch, uint64_t dir, struct bytes name,
		  const struct object_entry *e, const struct txn *t)
{
	struct deferred *d = fs->records->deferred;
	struct create *c = epoch && !t->bad && !t->data.len ? calloc(1, sizeof *c) : NULL;
	struct object_entry there;
	struct replica_cover cover;
	struct object o = {0};
	bool added;

	if (!c)
		return false;
	c->dir = dir;
	c->entry = *e;
	c->name_len = name.len;
	memcpy(c->name, name.p, name.len);
	c->added_ms = fs_now_ms(fs);
	c->due_ms = c->added_ms + DEFER_MS * 3 / 4;
	c->expiries = replica_expiries(fs->replica);
	txn_init(&c->txn);
	append(&c->txn, t, e->object, &c->record);
	added = !c->txn.bad && !object_decode(bytes_of(c->record.b, c->record.len), &o);
	c->created = o;
	c->created.tail = bytes_of(NULL, 0);
	mutex_lock(&d->mutex);
	added = added && d->count < CREATES_MAX && !find_name(d, dir, name);
	c->next = d->first;
	d->first = c;
	d->count++;
	/* Checked after the insertion, so a recall either finds the create or prevents it. */
	cover = replica_lease_covers(fs->replica, dir);
	added = added && cover.object && cover.epoch == epoch;
	if (!added)
		forget(d, c);
	else if (!d->ticking)
		worker_wake(&d->worker);
	mutex_unlock(&d->mutex);
	/* An admin command of this node takes no directory lock in the kernel. */
	if (added && !object_lookup(fs->keys, dir, name, &there) && there.object != e->object) {
		(void)deferred_cancel(fs, e->object);
		return false;
	}
	return added;
}

static uint32_t free_slot(const struct deferred *d) REQUIRES(d->mutex)
{
	bool used[CREATES_MAX] = {0};
	uint32_t slot = 0;

	for (const struct create *c = d->first; c; c = c->next)
		used[c->slot] |= c->reserved;
	while (used[slot])
		slot++;
	return slot;
}

enum vs_err deferred_reserve(struct fs *fs, uint64_t epoch, uint64_t id, const struct txn *t)
{
	struct deferred *d = fs->records->deferred;
	const uint64_t unanswered = d->unanswered;
	struct object_raw raw;
	struct object o;
	struct create *c;
	uint32_t slot = 0;
	enum vs_err err;

	mutex_lock(&d->mutex);
	c = find_idle(d, id, false);
	if (c) {
		slot = c->slot = free_slot(d);
		c->reserved = true;
	}
	mutex_unlock(&d->mutex);
	if (c && replica_lease_reserve(fs->replica, epoch, slot, id, t))
		return VS_OK;
	deferred_store(fs, id);
	err = object_get(fs->keys, id, &raw, &o);
	if (err != VS_ERR_NOENT)
		return err;
	return d->unanswered == unanswered ? VS_ERR_COND : VS_ERR_NO_QUORUM; /* V11 */
}

bool deferred_cancel(struct fs *fs, uint64_t id)
{
	struct deferred *d = fs->records->deferred;
	struct txn_result result;
	struct create *c;
	bool cancelled;

	if (deferred_is_empty(fs))
		return false;
	mutex_lock(&d->mutex);
	c = find_idle(d, id, false);
	cancelled = c && !c->reserved; /* only storing it ends a reservation */
	if (cancelled)
		forget(d, c);
	else if (c)
		(void)propose(fs, d, c, NULL, &result);
	mutex_unlock(&d->mutex);
	return cancelled;
}

/* --- reading --- */

bool deferred_record(struct fs *fs, uint64_t id, struct object_raw *raw)
{
	struct deferred *d = fs->records->deferred;
	const struct create *c;

	if (deferred_is_empty(fs))
		return false;
	mutex_lock(&d->mutex);
	c = find(d, id, false);
	if (c) {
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
	c = find(d, id, false);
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
		if (c->dir == dir && c->created.btime_ns > latest)
			latest = c->created.btime_ns;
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
