#include "fs/record/hold.h"

#include "engine/object/object_owner.h"
#include "engine/object/object_recover.h"
#include "engine/object/object_removed.h"

enum vs_err hold_find(struct fs *fs, struct key *k, enum key_kind kind, uint64_t id)
{
	uint8_t none[1];
	size_t len;

	key_u64_u64(k, kind, fs->session, id);
	return keyspace_get(fs->keys, k, none, 0, &len);
}

enum vs_err hold_txn_require(struct fs *fs, struct txn *t, enum key_kind kind, uint64_t id)
{
	struct key k;
	const enum vs_err err = hold_find(fs, &k, kind, id);

	txn_if_present(t, &k);
	return err;
}

void hold_txn_add(struct fs *fs, struct txn *t, enum key_kind kind, uint64_t id, uint64_t file,
		  uint64_t number)
{
	uint8_t v[KEY_HOLD_LEN];
	struct key k;

	key_u64_u64(&k, kind, fs->session, id);
	put_le64(v, file);
	put_le64(v + 8, number);
	txn_put(t, &k, bytes_of(v, sizeof v));
}

uint64_t hold_end_of_grace(struct fs *fs)
{
	const int64_t ns = replica_grace_ns(fs->replica) + fs->grace_ms * INT64_C(1000000);

	return (uint64_t)ns & ~(uint64_t)OBJECT_HOLD_WAS_OPEN;
}

void hold_txn_remove(struct fs *fs, struct txn *t, enum key_kind kind, uint64_t id)
{
	struct key k;

	key_u64_u64(&k, kind, fs->session, id);
	txn_del(t, &k);
}

enum vs_err hold_txn_release(struct fs *fs, struct txn *t, enum key_kind kind, uint64_t id)
{
	struct key k;
	enum vs_err err = fs->is_shared ? VS_ERR_NOENT : hold_find(fs, &k, kind, id);

	vs_assert(kind == KEY_UNLINKED || kind == KEY_PENDING_CONTENT);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	t->use_reserve = true;
	if (kind == KEY_UNLINKED)
		return object_txn_sweep(fs->keys, t, &k);
	txn_del(t, &k);
	return object_txn_drop_content(fs->keys, t, id);
}

enum vs_err hold_release(struct fs *fs, enum key_kind kind, uint64_t id)
{
	struct update u;
	enum vs_err err;

	update_begin(&u, fs, NULL, NULL);
	do
		err = hold_txn_release(fs, &u.txn, kind, id);
	while (update_again(&u, &err));
	return err;
}

void hold_txn_version(struct fs *fs, struct txn *t, uint64_t id, const struct object *o)
{
	struct object old = *o;

	old.flags &= OBJECT_INLINE;
	old.nlink = old.session = old.parent = old.saver = 0;
	object_txn_put(t, o->content, &old, NULL);
	hold_txn_add(fs, t, KEY_UNLINKED, o->content, id, hold_end_of_grace(fs));
}

/* Change the record of file id to what readers see: the saved version, if there is one. */
static enum vs_err VS_MUST_USE show_saved(struct fs *fs, uint64_t id, struct object_raw *raw,
					  struct object *o)
{
	while (S_ISREG(o->mode) && o->saver > OBJECT_UNSAVED) {
		uint64_t change = o->change;
		struct object_saved a;
		enum vs_err err = object_saved_get(fs->keys, o->saver, id, &a);

		if (!err && !a.size &&
		    !o->size) /* the same content, so the record has the latest time */
			a.mtime_ns = o->mtime_ns;
		if (!err && a.kind == SAVED_NEXT)
			err = object_saved_view(fs->keys, o->saver, &a, o);
		if (err != VS_ERR_NOENT)
			return err;
		/* It was committed or given up after the record was read. */
		err = record_get(fs, id, raw, o);
		if (err || o->change == change)
			return err;
	}
	return VS_OK;
}

enum vs_err hold_get_version(struct fs *fs, uint64_t id, uint64_t content, struct object_raw *raw,
			     struct object *o)
{
	enum vs_err err = record_get(fs, id, raw, o);

	if (!err && (!content || o->content != content))
		err = show_saved(fs, id, raw, o);
	if (!err && content && o->content != content)
		err = object_get(fs->keys, content, raw, o);
	return err == VS_ERR_NOENT && content ? VS_ERR_STALE : err;
}
