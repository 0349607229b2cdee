#include "fs/coherence/pending.h"

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/notify.h"
#include "fs/record/hold.h"

static void txn_touch_dir(struct fs *fs, struct txn *t, uint64_t dir)
{
	struct key k;

	key_u64(&k, KEY_OBJECT, dir);
	txn_max(t, &k, OBJECT_OFF_MTIME, fs_now(fs));
	txn_max(t, &k, OBJECT_OFF_CTIME, fs_now(fs));
}

enum vs_err pending_settle(struct fs *fs, struct vfs_call *c, uint64_t id)
{
	struct object_raw raw;
	struct object o;
	struct update u;
	enum vs_err err;

	update_begin(&u, fs, c, NULL);
	do {
		u.txn.use_reserve = true;
		err = record_get(fs, id, &raw, &o);
		if (!err && o.session) {
			record_txn_settle(fs, &u.txn, id, &o);
			record_txn_put(&u.txn, id, &o, &raw);
		}
	} while (update_again(&u, &err));
	return err;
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

enum vs_err pending_remove(struct fs *fs, uint64_t id)
{
	uint8_t v[16 + KEY_NAME_MAX]; /* directory, cookie, name */
	struct update u;
	struct key k;
	size_t len = 0;
	enum vs_err err;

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
