/* committed_copy: copies a committed version to /.recovered.  The copy shares its chunks. */
#include "engine/store/volume_record.h"
#include "fs/record/hold.h"
#include "fs/record/owner.h"
#include "fs/record/record_int.h"
#include "fs/record/saved.h"

#define BATCH_EXTENTS 256u
#define KEEP_MS 5000u /* for the next attempt of the transaction that names the copy */

struct copy {
	uint64_t file, version;
	uint64_t from, to; /* contents */
	uint64_t done;     /* the offset up to which the copy is stored */
	uint64_t next;     /* the same after the present transaction */
	bool has_more;
};

/* Identifies the bytes of a file. */
static uint64_t version_of(const struct object *o)
{
	const uint64_t fields[] = {o->content, o->size, owner_date_of(o)};

	return checksum_xxh3(fields, sizeof fields);
}

/* VS_ERR_CHANGED: the file has, so its extents may have been removed while they were read. */
static enum vs_err VS_MUST_USE txn_extents(struct fs *fs, struct txn *t, struct copy *c)
{
	const uint32_t fitting = keyspace_changes_max(fs->keys) / 4;
	struct object_extent e[BATCH_EXTENTS];
	struct object now;
	uint32_t count = 0;
	enum vs_err err = object_extents(fs->keys, c->from, c->done, UINT64_MAX, e,
					 fitting < BATCH_EXTENTS ? fitting : BATCH_EXTENTS, &count,
					 &c->has_more);

	if (!err)
		err = record_get(fs, c->file, NULL, &now);
	if (err || version_of(&now) != c->version)
		return err && err != VS_ERR_NOENT ? err : VS_ERR_CHANGED;
	for (uint32_t n = 0; n < count; n++) {
		struct key k;

		object_txn_put_extent(t, c->to, &e[n]);
		key_chunk(&k, e[n].index, e[n].data_off);
		txn_ref(t, &k, 1);
		c->next = e[n].end;
	}
	/* Until the copy has its name, a hold lets the sweep remove it.  VS_ERR_NOENT: it has. */
	if (c->done)
		return hold_txn_require(fs, t, KEY_PENDING_CONTENT, c->to);
	hold_txn_add(fs, t, KEY_PENDING_CONTENT, c->to, c->file, 0);
	t->use_reserve = !c->has_more; /* a large copy would leave none for deletions */
	return VS_OK;
}

static enum vs_err VS_MUST_USE copy_extents(struct fs *fs, struct copy *c)
{
	enum vs_err err = volume_new_ids_beside(fs->keys, c->file, 1, &c->to);

	for (c->has_more = true; !err && c->has_more; c->done = c->next) {
		struct update u;

		update_begin(&u, fs, NULL, NULL);
		do
			err = txn_extents(fs, &u.txn, c);
		while (update_again(&u, &err));
	}
	return err;
}

static struct kept_copy *slot_of(struct fs *fs, uint64_t file)
{
	return &fs->records->kept_copy[file % KEPT_COPIES];
}

/*
 * Each save of the owner fails the caller's transaction.  If the next attempt copied a large file
 * again, it would meet the next save.
 */
static enum vs_err VS_MUST_USE find_or_copy(struct fs *fs, struct copy *c)
{
	struct kept_copy *kept = slot_of(fs, c->file);
	enum vs_err err = VS_OK;
	struct key k;

	c->to = kept->content;
	if (kept->check != (c->version ^ c->to) || hold_find(fs, &k, KEY_PENDING_CONTENT, c->to))
		err = copy_extents(fs, c);
	if (err)
		return err;
	kept->content = c->to;
	kept->check = c->version ^ c->to;
	kept->until_ms = fs_now_ms(fs) + KEEP_MS;
	return VS_OK;
}

bool saved_keeps_copy(struct fs *fs, uint64_t file, uint64_t content)
{
	const struct kept_copy *kept = slot_of(fs, file);

	return kept->content == content && fs_now_ms(fs) < kept->until_ms;
}

enum vs_err saved_txn_recover_committed(struct fs *fs, struct txn *t, uint64_t id, uint64_t dir,
					const struct object *o)
{
	struct copy c = {.file = id, .from = o->content};
	struct object_saved saved;
	struct object record;
	enum vs_err err;

	if (!S_ISREG(o->mode) || o->saver <= OBJECT_UNSAVED || o->saver == fs->session ||
	    !o->size || !o->nlink)
		return VS_OK;
	err = object_saved_get(fs->keys, o->saver, id, &saved);
	if (err || saved.kind != SAVED_NEXT)
		return err == VS_ERR_NOENT ? VS_OK : err;
	c.version = version_of(o);
	err = find_or_copy(fs, &c);
	if (vs_err_class(err) == VS_CLASS_SPACE)
		return VS_OK;
	if (!err)
		err = hold_txn_require(fs, t, KEY_PENDING_CONTENT, c.to);
	if (err)
		return err == VS_ERR_CHANGED || err == VS_ERR_NOENT ? VS_ERR_COND : err;
	hold_txn_remove(fs, t, KEY_PENDING_CONTENT, c.to);
	saved.dir = dir ? dir : saved.dir;
	record = *o;
	record.content = c.to;
	return object_txn_recover_copy(fs->keys, t, &saved, &record);
}
