#include "fs/coherence/pending.h"

#include "fs/coherence/cache.h"
#include "fs/coherence/coherence_int.h"
#include "fs/coherence/notify.h"
#include "fs/record/deferred.h"
#include "fs/record/hold.h"

bool pending_is_foreign(struct fs *fs, uint64_t id)
{
	struct object_raw raw;
	struct object o;

	return coherence_is_shared(fs) && !object_get(fs->keys, id, &raw, &o) &&
	       !record_is_visible(fs, &o);
}

static void txn_touch_dir(struct fs *fs, struct txn *t, uint64_t dir)
{
	struct key k;

	key_u64(&k, KEY_OBJECT, dir);
	txn_max(t, &k, OBJECT_OFF_MTIME, fs_now(fs));
	txn_max(t, &k, OBJECT_OFF_CTIME, fs_now(fs));
}

/* A deferred create has no 'P' key yet.  It goes with this transaction, and sets the times itself.
 */
void pending_txn_appear(struct fs *fs, struct txn *t, uint64_t id, const struct object *o)
{
	struct object_raw raw;
	struct object dir;
	uint8_t v[8];
	struct key k;
	size_t len;

	if (!coherence_is_shared(fs) || !o->session || (o->flags & OBJECT_SHOWN))
		return;
	key_u64_u64(&k, KEY_PENDING, o->session, id);
	if (keyspace_get(fs->keys, &k, v, sizeof v, &len) || len < sizeof v ||
	    (!cache_is_current(fs, get_le64(v)) &&
	     (!replica_has_leader(fs->replica) || vfs_fresh(fs))))
		return;
	/* An mtime that a program has set since the create stays. */
	if (!object_get(fs->keys, get_le64(v), &raw, &dir) && o->btime_ns <= dir.mtime_ns &&
	    dir.mtime_ns <= dir.ctime_ns)
		txn_touch_dir(fs, t, get_le64(v));
}

static enum vs_err VS_MUST_USE txn_reveal(struct fs *fs, struct txn *t, uint64_t id, bool settle)
{
	struct object_raw raw;
	struct object o;
	enum vs_err err = record_get(fs, id, &raw, &o);

	if (err == VS_ERR_NOENT)
		err = object_get(fs->keys, id, &raw, &o);
	if (err || !o.session || o.session == fs->session || (!settle && record_is_visible(fs, &o)))
		return err;
	t->use_reserve = true;
	pending_txn_appear(fs, t, id, &o);
	o.flags |= OBJECT_SHOWN;
	if (settle)
		record_txn_settle(t, id, &o);
	record_txn_put(t, id, &o, &raw);
	return VS_OK;
}

enum vs_err pending_reveal(struct fs *fs, uint64_t id, bool settle)
{
	struct update u;
	enum vs_err err;

	update_begin(&u, fs, NULL, NULL);
	do
		err = txn_reveal(fs, &u.txn, id, settle);
	while (update_again(&u, &err));
	return err;
}

enum vs_err pending_refuse_existing(struct fs *fs, uint64_t id)
{
	enum vs_err err = coherence_is_shared(fs) ? pending_reveal(fs, id, false) : VS_OK;

	if (!err)
		return VS_ERR_EXIST;
	return err == VS_ERR_NOENT ? VS_ERR_COND : err;
}

enum vs_err pending_refuse_not_empty(struct fs *fs, uint64_t dir)
{
	struct object_entry e = {0};
	struct key prefix, k;
	enum vs_err err;

	if (!coherence_is_shared(fs))
		return VS_ERR_NOTEMPTY;
	key_u64(&prefix, KEY_ENTRY, dir);
	k = prefix;
	err = object_first_key(fs->keys, &prefix, &k);
	if (!err)
		err = object_lookup(fs->keys, dir, bytes_of(k.b + prefix.len, k.len - prefix.len),
				    &e);
	if (!err)
		err = pending_reveal(fs, e.object, false);
	if (!err)
		return VS_ERR_NOTEMPTY;
	return err == VS_ERR_NOENT || err == VS_ERR_END ? VS_ERR_COND : err;
}

enum vs_err pending_confirm_refusal(struct fs *fs, uint64_t dir, struct bytes name,
				    const struct object_entry *e, enum vs_err err)
{
	struct object_entry now = {0};
	enum vs_err lookup_err;

	if (!err || !coherence_is_shared(fs))
		return err;
	lookup_err = record_lookup(fs, dir, name, &now);
	if (lookup_err && lookup_err != VS_ERR_NOENT)
		return lookup_err;
	return now.object == (e ? e->object : 0) ? err : VS_ERR_COND;
}

enum vs_err pending_reread(struct fs *fs, uint64_t dir, struct bytes name, struct object_entry *e)
{
	return coherence_is_shared(fs) ? record_lookup(fs, dir, name, e) : VS_OK;
}

enum vs_err pending_make_way(struct fs *fs, uint64_t id)
{
	enum vs_err err = pending_reveal(fs, id, false);

	/* it may have gone with its session */
	return err && err != VS_ERR_NOENT ? err : VS_ERR_COND;
}

enum vs_err vfs_reveal(struct fs *fs, uint64_t dir, struct bytes name)
{
	struct object_entry e = {0};
	enum vs_err err = record_lookup(fs, dir, name, &e);

	return err ? err : pending_reveal(fs, e.object, true);
}

void pending_txn_show(struct fs *fs, struct txn *t, uint64_t id, struct object *o,
		      const struct object_raw *raw)
{
	if (!coherence_is_shared(fs))
		return;
	pending_txn_appear(fs, t, id, o);
	o->flags |= o->session ? OBJECT_SHOWN : 0;
	record_txn_put(t, id, o, raw);
}

enum vs_err pending_remove(struct fs *fs, uint64_t id)
{
	uint8_t v[16 + KEY_NAME_MAX]; /* directory, cookie, name */
	struct update u;
	struct key k;
	size_t len = 0;
	enum vs_err err;

	if (deferred_cancel(fs, id))
		return VS_OK;
	key_u64_u64(&k, KEY_PENDING, fs->session, id);
	update_begin(&u, fs, NULL, NULL);
	do {
		err = keyspace_get(fs->keys, &k, v, sizeof v, &len);
		if (!err)
			err = len <= 16 || len > sizeof v ? VS_ERR_CORRUPT_VALUE
							  : object_txn_sweep(fs->keys, &u.txn, &k);
		if (!err)
			txn_touch_dir(fs, &u.txn, get_le64(v));
	} while (update_again(&u, &err));
	if (!err)
		notify_entry(fs, get_le64(v), bytes_of(v + 16, len - 16));
	/* Without the key, it was recovered, or another node has committed it. */
	return err == VS_ERR_NOENT ? VS_OK : err;
}
