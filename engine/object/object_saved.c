#include "engine/object/object_saved.h"

#include "engine/object/object_date.h"
#include "engine/object/object_recover.h"
#include "engine/object/object_session.h"

#define CLIP_EXTENTS 4u /* removed by one transaction, which then fits the smallest cache */

/* VS_ERR_NOENT: readers see no saved version of the file. */
static enum vs_err VS_MUST_USE find_saved(struct keyspace *ks, uint64_t id, const struct object *o,
					  uint64_t *session, struct object_saved *saved)
{
	enum vs_err err;

	if (!S_ISREG(o->mode) || object_is_abandoned(o))
		return VS_ERR_NOENT;
	*session = o->saver > OBJECT_UNSAVED ? o->saver : o->session;
	err = *session ? object_saved_get(ks, *session, id, saved) : VS_ERR_NOENT;
	return !err && saved->moved.object ? VS_ERR_NOENT : err;
}

static enum vs_err VS_MUST_USE show(struct keyspace *ks, uint64_t session,
				    const struct object_saved *saved, struct object *o)
{
	const enum vs_err err =
		saved->kind == SAVED_NEXT ? object_saved_view(ks, session, saved, o) : VS_OK;

	if (err)
		return err;
	o->flags &= ~(OBJECT_SUSPENDED | OBJECT_EXCLUSIVE | OBJECT_UNFILLED);
	o->session = o->saver = 0;
	if (saved->kind == SAVED_NEXT) {
		o->ctime_ns = o->ctime_ns > o->mtime_ns ? o->ctime_ns : o->mtime_ns;
		object_set_date(o, o->ctime_ns);
	}
	return VS_OK;
}

enum vs_err object_show_saved(struct keyspace *ks, uint64_t id, struct object *o)
{
	struct object_saved saved;
	uint64_t session = 0;
	enum vs_err err = find_saved(ks, id, o, &session, &saved);

	if (!err)
		err = show(ks, session, &saved, o);
	return err == VS_ERR_NOENT && !o->session ? VS_OK : err;
}

/* --- committing --- */

static enum vs_err VS_MUST_USE propose(struct keyspace *ks, struct txn *t, enum vs_err err)
{
	struct txn_result result;

	t->use_reserve = t->overdraws = true;
	if (!err && !txn_is_empty(t))
		err = keyspace_propose(ks, t, &result);
	txn_fini(t);
	return err;
}

/* Remove what a content has behind size. */
static enum vs_err VS_MUST_USE clip(struct keyspace *ks, uint64_t content, uint64_t size)
{
	struct object_extent e[CLIP_EXTENTS];
	enum vs_err err = VS_OK;
	uint32_t count;
	struct txn t;

	for (bool more = true; more && !err;) {
		err = object_extents(ks, content, size, UINT64_MAX, e, CLIP_EXTENTS, &count, &more);
		if (err || !count)
			break;
		txn_init(&t);
		err = propose(ks, &t,
			      more ? object_txn_hole(ks, &t, content, e[1].start, e[count - 1].end,
						     2 * CLIP_EXTENTS, &(int64_t){0})
				   : object_txn_extents(ks, &t, content, NULL, 0, size,
							2 * CLIP_EXTENTS, &(int64_t){0}));
	}
	return err;
}

static enum vs_err VS_MUST_USE txn_switch_content(struct keyspace *ks, struct txn *t,
						  uint64_t session,
						  const struct object_saved *saved,
						  const struct object *old, struct object *o)
{
	struct key k;
	enum vs_err err = o->content ? clip(ks, o->content, o->size)
				     : volume_new_ids_beside(ks, saved->file, 1, &o->content);

	key_u64_u64(&k, KEY_PENDING_CONTENT, session, o->content);
	txn_del(t, &k);
	if (!err)
		err = object_count_allocated(ks, o->content, &o->alloc_bytes);
	if (err)
		return err;
	if (old->size)
		return object_txn_recover_copy(ks, t, saved, old);
	return old->content ? object_txn_drop_content(ks, t, old->content) : VS_OK;
}

/* VS_ERR_NOENT: it is not the version that readers see. */
static enum vs_err VS_MUST_USE txn_commit(struct keyspace *ks, struct txn *t, uint64_t holder,
					  uint64_t id)
{
	struct object_saved saved;
	struct object_raw raw;
	struct object old, o;
	uint64_t session = 0;
	struct key k;
	enum vs_err err = object_get(ks, id, &raw, &old);

	if (!err)
		err = find_saved(ks, id, &old, &session, &saved);
	if (err || session != holder || !old.nlink)
		return err ? err : VS_ERR_NOENT;
	o = old;
	err = show(ks, session, &saved, &o);
	if (!err && saved.kind == SAVED_NEXT)
		err = txn_switch_content(ks, t, session, &saved, &old, &o);
	if (err)
		return err;
	key_u64_u64(&k, KEY_PENDING, old.session, id);
	txn_del(t, &k);
	object_txn_saved(t, session, id, NULL);
	object_count_change(&o, &raw);
	object_txn_put(t, id, &o, &raw);
	return VS_OK;
}

/* A snapshot may lack the data of a version without a name. */
static bool has_all_data(struct keyspace *ks, uint64_t id)
{
	struct object_raw raw;
	struct object o;
	uint64_t bytes;

	return !object_get(ks, id, &raw, &o) && !object_count_allocated(ks, o.content, &bytes) &&
	       bytes >= o.alloc_bytes;
}

static enum vs_err commit_version(void *ks, struct bytes key, struct bytes value)
{
	const uint64_t session = key_id(key), id = get_be64((const uint8_t *)key.p + 9);
	enum vs_err err = VS_OK;
	uint64_t volume;
	struct txn t;

	txn_init(&t);
	/* The sweep of the session recovers a previous version, as after a crash. */
	if (!value.len || *(const uint8_t *)value.p != SAVED_PREVIOUS)
		err = txn_commit(ks, &t, session, id);
	else if (!has_all_data(ks, id))
		object_txn_saved(&t, session, id, NULL);
	err = propose(ks, &t, err);
	/* Its volume is being deleted, or a confined client has left keys that do not fit. */
	if ((err == VS_ERR_STALE || err == VS_ERR_COND || err == VS_ERR_TOOBIG) &&
	    !volume_of(ks, id, &volume) && volume)
		return VS_OK;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err object_commit_saved(struct keyspace *ks)
{
	return keyspace_walk_kind(ks, KEY_RECOVERED, commit_version, ks);
}
