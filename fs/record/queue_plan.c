#include "fs/record/queue_plan.h"

#include "engine/object/object_delegation.h"
#include "engine/object/object_recover.h"
#include "fs/record/queue.h"
#include "fs/record/traversal.h"

#define MARK_KEY_LEN 17u

/* --- the way --- */

static bool leaves_file_pending(const struct fs *fs, const struct txn *t)
{
	for (const struct txn_effect *e = t->effects; e < t->effects + t->effect_count; e++) {
		struct object o;

		if (e->kind == TXN_RECORD_WRITTEN && !object_decode(e->value, &o) &&
		    o.session == fs->session && !object_is_abandoned(&o))
			return true;
	}
	return false;
}

static enum plan_way way_of(const struct fs *fs, const struct txn *t, const struct vfs_call *c)
{
	if (!c || !c->of_program)
		return t->lazy ? PLAN_MAY_QUEUE : PLAN_SYNCHRONOUS;
	if (fs->config.durability == FS_DURABILITY_FSYNC ||
	    (!t->data.len && leaves_file_pending(fs, t)))
		return PLAN_QUEUES;
	return t->lazy ? PLAN_MAY_QUEUE : PLAN_BATCHED;
}

/* Whether the item's outcome depends only on this mount, if it holds object *id, which may be 0. */
static bool suits_queue(const struct fs *fs, const struct txn *t, const struct txn_item *it,
			uint64_t *id)
{
	const uint8_t kind = it->key.len ? *(const uint8_t *)it->key.p : 0;
	const bool is_condition = txn_is_condition(it->kind);
	const bool is_plain = it->kind == TXN_PUT || it->kind == TXN_DEL;

	*id = delegation_subject(it->key);
	switch (kind) {
	case 0:
		return it->kind == TXN_CHUNK;
	case KEY_CHUNK: /* another file may give up a chunk that would gain a reference */
		return it->kind == TXN_REF && (int32_t)it->refs < 0;
	case KEY_OBJECT:
	case KEY_ENTRY:
	case KEY_DIRENT:
	case KEY_XATTR:
		return it->kind != TXN_PUT_SELF;
	case KEY_EXTENT: /* these change only with their file's record */
		return is_plain || it->kind == TXN_PUT_SELF;
	case KEY_GARBAGE:
		return it->kind == TXN_PUT;
	case KEY_LOCK: /* an absence changes the version of a file's locks */
		return ((key_id(it->key) & OBJECT_OWNER_BIT) && is_plain) ||
		       it->kind == TXN_IF_ABSENT || it->kind == TXN_IF_EMPTY;
	case KEY_PENDING_CONTENT:
		return key_id(it->key) == fs->session && it->kind == TXN_PUT;
	case KEY_RECOVERED: /* an absence may lend any other version, and take it back */
		return it->kind == TXN_PUT ? *(const uint8_t *)it->value.p == SAVED_PREVIOUS
					   : it->kind == TXN_DEL && t->lazy;
	case KEY_PENDING:
	case KEY_UNLINKED:
	case KEY_LOCK_HOLDER:
		if (it->key.len != MARK_KEY_LEN || key_id(it->key) != fs->session)
			return false;
		*id = get_be64((const uint8_t *)it->key.p + 9) & ~OBJECT_OWNER_BIT;
		return is_condition || (*id && is_plain); /* id 0: the lock epoch */
	default:
		return false;
	}
}

/* An object is new if its record is put without a condition on it. */
static bool add_objects(const struct fs *fs, const struct txn *t, struct plan *p)
{
	bool was_read[PLAN_OBJECTS_MAX] = {false};
	struct txn_reader r;
	struct txn_item it;

	if (t->data.len > QUEUE_TXN_DATA_MAX || txn_reader_init(&r, bytes_of(t->buf, t->len)))
		return false;
	while (!txn_reader_next(&r, &it)) {
		uint32_t n = 0;
		uint64_t id;

		if (!suits_queue(fs, t, &it, &id))
			return false;
		while (n < p->count && p->id[n] != id)
			n++;
		if (!id)
			continue;
		if (n == PLAN_OBJECTS_MAX)
			return false;
		p->count += n == p->count;
		p->id[n] = id;
		if (*(const uint8_t *)it.key.p == KEY_OBJECT) {
			was_read[n] |= txn_is_condition(it.kind);
			p->is_new[n] = (p->is_new[n] || it.kind == TXN_PUT) && !was_read[n];
		}
	}
	return p->count || t->lazy;
}

/* The only record that t rewrites, if that is of a settled object which loses no name; or NULL. */
static const struct txn_effect *rewritten_record(const struct txn *t, struct object *o)
{
	const struct txn_effect *found = NULL;

	for (const struct txn_effect *e = t->effects; e < t->effects + t->effect_count; e++) {
		if (e->kind == TXN_NAME_REMOVED || (e->kind == TXN_RECORD_WRITTEN && found))
			return NULL;
		if (e->kind == TXN_RECORD_WRITTEN)
			found = e;
	}
	return found && !found->may_create && !object_decode(found->value, o) && !o->session &&
			       !o->saver
		       ? found
		       : NULL;
}

void plan_make(struct fs *fs, const struct txn *t, const struct vfs_call *c, struct plan *out)
{
	*out = (struct plan){.way = t->bad ? PLAN_SYNCHRONOUS : way_of(fs, t, c)};
	if (out->way != PLAN_SYNCHRONOUS && !add_objects(fs, t, out))
		*out = (struct plan){.way = PLAN_SYNCHRONOUS};
	if (out->way == PLAN_QUEUES && rewritten_record(t, &(struct object){0}))
		traversal_note_change(fs);
}

/* --- what to take --- */

/* All mounts pass through the root, and members move files to .recovered at any time. */
static bool may_take(struct fs *fs, uint64_t id, struct object *o)
{

	return id > OBJECT_HIDDEN_ROOT && !object_is_recovered_root(fs->keys, id) &&
	       !object_get(fs->keys, id, NULL, o) && !(o->flags & OBJECT_IN_RECOVERED);
}

struct search {
	struct fs *fs;
	struct takes *takes;
	uint32_t most;
	uint32_t dir_count;
	uint64_t dir[PLAN_TAKES_MAX]; /* among the takes */
};

/* Take an object that the transaction does not name, unless it is in use. */
static bool take_ahead(void *search, uint64_t id)
{
	struct search *s = search;
	struct object o;
	uint64_t holder;

	if (!may_take(s->fs, id, &o) || (S_ISREG(o.mode) && (o.session || o.saver)) ||
	    delegation_find(s->fs->keys, id, &holder) || (holder && holder != s->fs->session))
		return false;
	s->takes->id[s->takes->count++] = id;
	if (S_ISDIR(o.mode))
		s->dir[s->dir_count++] = id;
	return true;
}

static enum vs_err take_entry(void *arg, struct bytes key, struct bytes value)
{
	struct search *s = arg;
	struct object_entry e;
	struct bytes name;
	const enum vs_err err = object_dirent_decode(key, value, &e, &name);

	if (err || s->takes->count >= s->most)
		return VS_ERR_END;
	(void)take_ahead(s, e.object);
	return VS_OK;
}

/* Files whose content changes are likelier to be shared, so they begin no forecast. */
static void take_forecast(struct search *s, const struct txn *t)
{
	struct object before, after;
	const struct txn_effect *e = rewritten_record(t, &after);

	if (e && may_take(s->fs, e->object, &before) && before.size == after.size &&
	    (!S_ISREG(before.mode) || object_date(&before).time_ns == object_date(&after).time_ns))
		traversal_forecast(s->fs, e->object, s->most - s->takes->count, take_ahead, s);
}

/* Programs work through a directory in the order of its listing, and rm -r through whole trees. */
static void take_next_entries(struct search *s, const struct txn *t)
{
	struct key prefix, first = {.len = 0};
	bool removes_dir = false;
	struct txn_reader r;
	struct txn_item it;

	if (txn_reader_init(&r, bytes_of(t->buf, t->len)))
		return;
	while (!txn_reader_next(&r, &it)) {
		if (it.kind == TXN_DEL && *(const uint8_t *)it.key.p == KEY_DIRENT)
			key_set(&first, it.key);
		removes_dir |= it.kind == TXN_DEL && *(const uint8_t *)it.key.p == KEY_OBJECT;
	}
	if (!first.len || key_id(key_bytes(&first)) == OBJECT_ROOT)
		return;
	key_u64(&prefix, KEY_DIRENT, key_id(key_bytes(&first)));
	key_advance(&first);
	/* After an error, fewer are taken. */
	(void)!keyspace_walk(s->fs->keys, &prefix, &first, take_entry, s);
	for (uint32_t n = 0; removes_dir && n < s->dir_count && s->takes->count < s->most; n++)
		(void)!keyspace_walk_id(s->fs->keys, KEY_DIRENT, s->dir[n], take_entry, s);
}

static void take_new_directories(const struct txn *t, struct takes *takes)
{
	for (const struct txn_effect *e = t->effects; e < t->effects + t->effect_count; e++) {
		struct object o;

		if (e->kind == TXN_RECORD_WRITTEN && e->may_create &&
		    !object_decode(e->value, &o) && S_ISDIR(o.mode) &&
		    !(o.flags & OBJECT_IN_RECOVERED) && takes->count < PLAN_TAKES_MAX)
			takes->id[takes->count++] = e->object;
	}
}

void plan_takes(struct fs *fs, const struct txn *t, const struct plan *plan, struct takes *out)
{
	const uint32_t room = keyspace_changes_max(fs->keys) / 2;
	struct search s = {.fs = fs, .takes = out};

	out->count = 0;
	if (plan->way != PLAN_QUEUES) {
		take_new_directories(t, out);
		return;
	}
	for (uint32_t n = 0; n < plan->count; n++)
		if (plan->is_new[n] || may_take(fs, plan->id[n], &(struct object){0}))
			out->id[out->count++] = plan->id[n];
	if (room <= t->changes + out->count)
		return;
	s.most = room - t->changes < PLAN_TAKES_MAX ? room - t->changes : PLAN_TAKES_MAX;
	take_forecast(&s, t);
	take_next_entries(&s, t);
}
