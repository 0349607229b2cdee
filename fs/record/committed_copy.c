/* committed_copy: copies a committed version to /.recovered.  The copy shares its chunks. */
#include "engine/object/object_owner.h"
#include "fs/record/aside.h"
#include "fs/record/hold.h"
#include "fs/record/record_int.h"

#define BATCH_EXTENTS 256u

struct copy {
	struct object_aside saved;
	const struct object *from;
	struct object to;
	uint64_t done,
		next; /* offsets: the end of what is stored, and of the present transaction */
	bool has_more;
};

/* Identifies the bytes of a file. */
static uint64_t version_of(const struct object *o)
{
	const uint64_t fields[] = {o->content, o->size,
				   (uint64_t)(object_date(o).time_ns / OBJECT_DATE_TICK_NS)};

	return checksum_xxh3(fields, sizeof fields);
}

static void txn_share(struct txn *t, uint64_t content, const struct object_extent *e)
{
	uint8_t value[OBJECT_EXTENT_BYTES];
	struct key k;

	object_extent_encode(e, value);
	key_u64_u64(&k, KEY_EXTENT, content, e->end);
	txn_put(t, &k, bytes_of(value, sizeof value));
	key_chunk(&k, e->index, e->data_off);
	txn_ref(t, &k, 1);
}

/* VS_ERR_CHANGED: the file has, so its extents may have been removed while they were read. */
static enum vs_err VS_MUST_USE txn_extents(struct fs *fs, struct txn *t, struct copy *c)
{
	const uint32_t fitting = keyspace_changes_max(fs->keys) / 4;
	struct object_extent e[BATCH_EXTENTS];
	struct object_raw raw;
	struct object now;
	uint32_t count = 0;
	enum vs_err err = object_extents(fs->keys, c->from->content, c->done, UINT64_MAX, e,
					 fitting < BATCH_EXTENTS ? fitting : BATCH_EXTENTS, &count,
					 &c->has_more);

	if (!err)
		err = record_get(fs, c->saved.file, &raw, &now);
	if (err || version_of(&now) != version_of(c->from))
		return err && err != VS_ERR_NOENT ? err : VS_ERR_CHANGED;
	for (uint32_t n = 0; n < count; n++) {
		txn_share(t, c->to.content, &e[n]);
		c->next = e[n].end;
	}
	return VS_OK;
}

/* Until the copy has its name, a hold lets the sweep remove it.  VS_ERR_CHANGED: start again. */
static enum vs_err VS_MUST_USE txn_batch(struct fs *fs, struct txn *t, struct copy *c)
{
	struct key hold;
	enum vs_err err = txn_extents(fs, t, c);

	if (!err && c->done) {
		err = hold_find(fs, &hold, KEY_PENDING_CONTENT, c->to.content);
		txn_if_present(t, &hold);
	}
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_CHANGED : err;
	if (c->has_more && !c->done)
		hold_txn_add(fs, t, KEY_PENDING_CONTENT, c->to.content, c->saved.file, false);
	if (c->has_more)
		return VS_OK;
	if (c->done)
		txn_del(t, &hold);
	t->use_reserve = true;
	return object_txn_recover_copy(fs->keys, t, &c->saved, &c->to);
}

static enum vs_err VS_MUST_USE make_copy(struct fs *fs, struct copy *c)
{
	enum vs_err err = keyspace_new_ids(fs->keys, 1, &c->to.content);

	for (c->has_more = true; !err && c->has_more; c->done = c->next) {
		struct update u;

		update_begin(&u, fs, NULL, NULL);
		do
			err = txn_batch(fs, &u.txn, c);
		while (update_again(&u, &err));
	}
	return err == VS_ERR_CHANGED ? VS_ERR_COND : err;
}

enum vs_err aside_recover_committed(struct fs *fs, uint64_t id, const struct object *o)
{
	/* The caller repeats its transaction after a conflict, as with each save of the owner. */
	_Atomic uint64_t *copied = &fs->records->copied[id % COPIED_VERSIONS];
	struct object_aside saved;
	enum vs_err err;

	if (!S_ISREG(o->mode) || o->saver <= OBJECT_UNSAVED || o->saver == fs->session ||
	    !o->size || !o->nlink || *copied == version_of(o))
		return VS_OK;
	err = object_aside_get(fs->keys, o->saver, id, &saved);
	if (err || saved.kind != ASIDE_NEXT)
		return err == VS_ERR_NOENT ? VS_OK : err;
	err = make_copy(fs, &(struct copy){.saved = saved, .from = o, .to = *o});
	if (!err)
		*copied = version_of(o);
	return vs_err_class(err) == VS_CLASS_SPACE ? VS_OK : err;
}
