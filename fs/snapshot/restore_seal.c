/* Sealing the tree that a restore has moved to /.recovered. */
#include "fs/snapshot/restore.h"

#include "engine/snapshot/snapshot_file.h"
#include "fs/ops/ops.h"

#define PASSES_MAX 100u
#define BATCH_DIRS 64u

struct sealing {
	struct fs *fs;
	struct txn txn;
	bool changed; /* in this pass */
};

static enum vs_err flush(struct sealing *s)
{
	enum vs_err err;

	s->txn.use_reserve = true;
	err = txn_is_empty(&s->txn) ? VS_OK : record_propose(s->fs, &s->txn, NULL, NULL);
	txn_reset(&s->txn);
	return err;
}

/* The seal depends on the entry, so a directory that a program has just moved out gets none. */
static enum vs_err seal_dir(struct sealing *s, uint64_t parent, struct bytes name)
{
	struct keyspace *keys = s->fs->keys;
	struct object_entry e = {0};
	struct key_pair entry;
	struct object_raw raw;
	struct object o;
	struct key k;
	enum vs_err err = txn_is_empty(&s->txn) ? object_txn_seal_begin(keys, &s->txn) : VS_OK;

	key_u64_name(&k, KEY_ENTRY, parent, name);
	if (!err)
		err = keyspace_find(keys, &k, &entry);
	if (!err)
		err = object_entry_decode(pair_value(&entry), &e);
	if (!err)
		err = object_get(keys, e.object, &raw, &o);
	if (err || !S_ISDIR(o.mode))
		return err ? err : VS_ERR_COND;
	txn_if_value(&s->txn, &k, pair_value(&entry));
	object_txn_seal(&s->txn, e.object, &o);
	return s->txn.changes >= BATCH_DIRS || s->txn.changes >= keyspace_changes_max(keys) / 2
		       ? flush(s)
		       : VS_OK;
}

/* Whether it is an unsealed directory, or a file that gives privileges. */
static enum vs_err needs_seal(struct fs *fs, const struct snapshot_file *f, bool *out)
{
	const uint32_t mode = f->o.mode;

	if (S_ISREG(mode) && !(mode & (S_ISUID | S_ISGID)))
		return xattr_find_caps(fs, f->id, &f->o, out);
	*out = S_ISDIR(mode) ? !(f->o.flags & OBJECT_IN_RECOVERED)
			     : S_ISREG(mode) || S_ISCHR(mode) || S_ISBLK(mode);
	return VS_OK;
}

/* A file with a second name may be a live one, which must not change; it loses this name. */
static enum vs_err drop_privileges(struct fs *fs, uint64_t dir, const struct snapshot_visit *v)
{
	static const struct bytes capability = {"security.capability", 19};
	const struct snapshot_file *f = &v->file[0];
	const struct vfs_setattr plain = {.set = VFS_SET_MODE, .mode = f->o.mode & 0777};
	struct vfs_call call = {.uid = 0};
	struct vfs_attr attr;
	enum vs_err err;

	if (!S_ISREG(f->o.mode) || f->o.nlink > 1)
		err = vfs_unlink(fs, &call, dir, v->name);
	else if (f->o.mode & (S_ISUID | S_ISGID))
		err = vfs_setattr(fs, &call, f->id, &plain, &attr);
	else
		err = vfs_removexattr(fs, &call, f->id, capability);
	if (!err)
		vfs_changed(fs, dir, v->name, f->id);
	return err;
}

static enum vs_err seal_entry(void *arg, struct snapshot_visit *v)
{
	struct sealing *s = arg;
	const struct snapshot_file *f = &v->file[0];
	uint64_t dir = v->tag;
	bool is_needed;
	enum vs_err err = needs_seal(s->fs, f, &is_needed);

	v->tag = f->id;
	if (err || !is_needed)
		return err;
	s->changed = true;
	if (S_ISDIR(f->o.mode))
		return seal_dir(s, dir, v->name);
	/* Once the directories above it are sealed, they cannot be moved back among live files. */
	err = flush(s);
	return err ? err : drop_privileges(s->fs, dir, v);
}

/* Programs may add to a directory until it is sealed, so the last pass must find nothing to do. */
enum vs_err vfs_restore_seal(struct fs *fs, uint64_t dir, const struct vs_progress *progress)
{
	struct sealing s = {.fs = fs, .changed = true};
	const struct snapshot_walk w = {.view = {fs->keys},
					.dir = {dir},
					.tag = dir,
					.visit = seal_entry,
					.arg = &s,
					.progress = progress};
	enum vs_err err = VS_OK;

	txn_init(&s.txn);
	for (uint32_t pass = 0; !err && s.changed && pass < PASSES_MAX; pass++) {
		s.changed = false;
		txn_reset(&s.txn);
		err = snapshot_walk(&w);
		if (!err)
			err = flush(&s);
		if (err == VS_ERR_COND || err == VS_ERR_NOENT)
			err = VS_OK;
	}
	txn_fini(&s.txn);
	return err ? err : s.changed ? VS_ERR_BUSY : VS_OK;
}
