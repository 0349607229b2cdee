/* recovered: deleting the entries of /.recovered by age or for space. */
#include "fs/record/aside.h"
#include "fs/record/space.h"

#define EXPIRE_MAX 256u /* objects deleted by one call */

struct victim {
	uint64_t dir;
	struct key key; /* of its entry */
	struct object_entry e;
	struct object_raw raw;
	struct object o;
};

static struct bytes name_of(const struct victim *v)
{
	return bytes_of(v->key.b + 9, v->key.len - 9u);
}

/* The first entry of dir by name, which in /.recovered is the oldest.  VS_ERR_END. */
static enum vs_err VS_MUST_USE first_entry(struct fs *fs, uint64_t dir, struct victim *v)
{
	struct key prefix;
	enum vs_err err;

	v->dir = dir;
	key_u64(&prefix, KEY_ENTRY, dir);
	v->key = prefix;
	err = object_first_key(fs->keys, &prefix, &v->key);
	if (!err)
		err = object_lookup(fs->keys, dir, name_of(v), &v->e);
	return err ? err : object_get(fs->keys, v->e.object, &v->raw, &v->o);
}

static enum vs_err VS_MUST_USE delete_entry(struct fs *fs, struct victim *v)
{
	struct inode *in_use = S_ISDIR(v->o.mode) ? NULL : inode_find(&fs->table, v->e.object);
	bool open = in_use && in_use->opens;
	enum vs_err err = VS_OK;
	struct txn t;

	if (in_use)
		inode_put(&fs->table, in_use);
	if ((open && v->o.nlink == 1) || v->o.session)
		return VS_ERR_BUSY;
	txn_init(&t);
	t.use_reserve = true;
	object_txn_unlink(&t, v->dir, name_of(v), &v->e, fs_now(fs));
	record_txn_nlink(&t, v->dir, S_ISDIR(v->o.mode) ? -1 : 0);
	if (S_ISDIR(v->o.mode) || v->o.nlink == 1) {
		err = object_txn_delete(fs->keys, &t, v->e.object, &v->raw, &v->o);
	} else {
		v->o.nlink--;
		v->o.change++;
		object_txn_put(&t, v->e.object, &v->o, &v->raw);
	}
	if (!err)
		err = record_propose(fs, &t, NULL, NULL);
	txn_fini(&t);
	if (!err)
		space_freed(fs, v->o.alloc_bytes);
	return err;
}

/* Where to go on after v was deleted; starting at the top each time is quadratic in the depth. */
static uint64_t next_dir(struct fs *fs, struct victim *v)
{
	/* A directory that is not sealed yet can be moved out. */
	if (v->dir == OBJECT_RECOVERED_ROOT || object_get(fs->keys, v->dir, &v->raw, &v->o) ||
	    !(v->o.flags & OBJECT_IN_RECOVERED))
		return OBJECT_RECOVERED_ROOT;
	return v->o.entries ? v->dir : v->o.parent;
}

/*
 * Delete one file or empty directory that was recovered before the given time.  v is the one
 * deleted last; at first its dir is OBJECT_RECOVERED_ROOT.
 */
static enum vs_err VS_MUST_USE delete_oldest(struct fs *fs, int64_t before_ns, struct victim *v)
{
	enum vs_err err = first_entry(fs, next_dir(fs, v), v);

	if (!err && v->dir == OBJECT_RECOVERED_ROOT && v->o.btime_ns >= before_ns)
		return VS_ERR_END;
	while (!err && S_ISDIR(v->o.mode) && v->o.entries)
		err = first_entry(fs, v->e.object, v);
	return err ? err : delete_entry(fs, v);
}

void recovered_expire(struct fs *fs)
{
	int64_t before_ns = fs_now(fs) - fs->config.recovered_s * INT64_C(1000000000);
	struct victim v = {.dir = OBJECT_RECOVERED_ROOT};

	if (replica_is_read_only(fs->replica))
		return;
	for (uint32_t n = 0;
	     n < EXPIRE_MAX && fs->config.recovered_s && replica_has_leader(fs->replica); n++)
		if (delete_oldest(fs, before_ns, &v))
			break;
}

static enum vs_err VS_MUST_USE drop_kept_version(struct fs *fs)
{
	struct object_aside a;
	struct key prefix, k;

	key_u64(&prefix, KEY_RECOVERED, fs->session);
	for (k = prefix; !object_first_key(fs->keys, &prefix, &k); key_advance(&k)) {
		uint64_t id = get_be64(k.b + 9);

		if (!object_aside_get(fs->keys, fs->session, id, &a) && a.kind == ASIDE_PREVIOUS)
			return aside_drop_previous(fs, id);
	}
	return VS_ERR_END;
}

/* The oldest file, and the empty directories before it.  False: nothing was deleted. */
static bool delete_for_space(struct fs *fs)
{
	struct victim v = {.dir = OBJECT_RECOVERED_ROOT};
	uint32_t n = 0;

	while (n < EXPIRE_MAX && (!n || S_ISDIR(v.o.mode)) && !delete_oldest(fs, INT64_MAX, &v))
		n++;
	return n > 0;
}

bool recovered_evict(struct fs *fs)
{
	uint64_t contents = 0;
	bool more = true;

	if (replica_is_read_only(fs->replica) || (!delete_for_space(fs) && drop_kept_version(fs)))
		return false;
	while (more && !object_gc_step(fs->keys, &more, &contents))
		;
	return true;
}
