#include "tests/sim/named_model.h"
#include "consensus/replica/replica_host.h"

#include "engine/snapshot/snapshots.h"
#include "fs/ops/vfs.h"
#include "fs/record/saved.h"
#include "fs/snapshot/restore.h"
#include "fs/snapshot/snapdir.h"

#define BLOCK ((size_t)4096)
#define XATTR_LEN 6000u /* long enough to be stored as a chunk */

static const struct bytes xattr_name = {"user.a", 6};
static uint8_t data[NM_BLOCKS * BLOCK];

/* Each name is a prefix of the next, which is the hard case for the order of versions. */
static struct bytes name_of(uint64_t i)
{
	return bytes_of("aaaa", i + 1);
}

struct op {
	struct named_model *m;
	struct fs *fs;
	struct rnd *rnd;
	struct vfs_call call;
	uint64_t d, f, dir_id, file_id;
	struct nm_file *file;
	uint8_t fill;
};

static enum vs_err op_replace(struct op *o)
{
	struct vfs_handle *h;
	struct vfs_attr attr;
	struct vfs_placement p = {.dir = o->dir_id, .path = name_of(o->f), .mode = S_IFREG | 0644};
	enum vs_err err = vfs_tmpfile(o->fs, &o->call, o->dir_id, 0644, VFS_OPEN_WRITE, &h, &attr);

	*o->file =
		(struct nm_file){.exists = 1, .blocks = rnd_chance(o->rnd, 1, 4) ? NM_BLOCKS : 3};
	memset(o->file->block, o->fill, o->file->blocks);
	memset(data, o->fill, o->file->blocks * BLOCK);
	if (err)
		return err;
	err = vfs_write(o->fs, &o->call, h, 0, data, o->file->blocks * BLOCK, false);
	p.file = h;
	if (!err)
		err = vfs_place(o->fs, &o->call, &p);
	files_let_go(o->fs, p.replaced);
	vfs_release(o->fs, h);
	return err;
}

static enum vs_err op_overwrite(struct op *o)
{
	uint8_t at = (uint8_t)rnd_below(o->rnd, NM_BLOCKS);
	struct vfs_handle *h;
	enum vs_err err = vfs_open(o->fs, &o->call, o->file_id, VFS_OPEN_WRITE, &h);

	o->file->block[at] = o->fill;
	if (at >= o->file->blocks)
		o->file->blocks = (uint8_t)(at + 1);
	memset(data, o->fill, BLOCK);
	if (err)
		return err;
	err = vfs_write(o->fs, &o->call, h, at * BLOCK, data, BLOCK, false);
	if (!err)
		err = vfs_fsync(o->fs, &o->call, h);
	vfs_release(o->fs, h);
	return err;
}

static enum vs_err op_xattr(struct op *o)
{
	o->file->xattr = o->fill;
	memset(data, o->fill, XATTR_LEN);
	return vfs_setxattr(o->fs, &o->call, o->file_id, xattr_name, bytes_of(data, XATTR_LEN), 0);
}

static enum vs_err op_unlink(struct op *o)
{
	*o->file = (struct nm_file){0};
	return vfs_unlink(o->fs, &o->call, o->dir_id, name_of(o->f));
}

static enum vs_err op_rename(struct op *o)
{
	uint64_t to = (o->f + 1) % NM_FILES;

	o->m->live.dir[o->d].file[to] = *o->file;
	*o->file = (struct nm_file){0};
	return vfs_rename(o->fs, &o->call, o->dir_id, name_of(o->f), o->dir_id, name_of(to), 0);
}

static enum vs_err change_files(struct op *o)
{
	static enum vs_err (*const ops[])(struct op *) = {op_replace, op_overwrite, op_overwrite,
							  op_xattr,   op_unlink,    op_rename};
	struct vfs_attr attr;
	enum vs_err err;

	if (!o->m->live.dir[o->d].exists) {
		o->m->live.dir[o->d].exists = 1;
		return vfs_make(o->fs, &o->call, OBJECT_ROOT, name_of(o->d), S_IFDIR | 0755, 0,
				&attr);
	}
	err = vfs_lookup(o->fs, OBJECT_ROOT, name_of(o->d), &attr);
	if (err)
		return err;
	o->dir_id = attr.id;
	if (!o->file->exists)
		return op_replace(o);
	err = vfs_lookup(o->fs, o->dir_id, name_of(o->f), &attr);
	o->file_id = attr.id;
	return err ? err : ops[rnd_below(o->rnd, sizeof ops / sizeof *ops)](o);
}

/* A file, a directory or the root. */
static enum vs_err restore(struct op *o, uint64_t n)
{
	const struct nm_dir *from = &o->m->snapshot[n].dir[o->d];
	char path[] = "aaaaaaaa";
	struct snapshot_record snapshot;
	struct restore_result result;
	size_t len = 0;
	enum vs_err err = snapshot_find(replica_store(o->fs->replica), 0, name_of(n), &snapshot);

	path[o->d + 1] = '/';
	if (from->file[o->f].exists && rnd_chance(o->rnd, 1, 2)) {
		o->m->live.dir[o->d].exists = 1;
		*o->file = from->file[o->f];
		len = o->d + o->f + 3;
	} else if (from->exists && rnd_chance(o->rnd, 3, 4)) {
		o->m->live.dir[o->d] = *from;
		len = o->d + 1;
	} else {
		o->m->live = o->m->snapshot[n];
	}
	return err ? err : vfs_restore(o->fs, snapshot.id, bytes_of(path, len), NULL, &result);
}

static enum vs_err change_snapshots(struct op *o)
{
	uint64_t n = rnd_below(o->rnd, NM_SNAPSHOTS);
	struct snapshot_record snapshot;

	if (!o->m->snapshot[n].exists) {
		o->m->snapshot[n] = o->m->live;
		return snapshot_create(replica_store(o->fs->replica), 0, name_of(n),
				       SNAPSHOT_MANUAL, true, &snapshot);
	}
	if (rnd_chance(o->rnd, 1, 2))
		return restore(o, n);
	o->m->snapshot[n] = (struct nm_tree){0};
	return snapshot_delete(replica_store(o->fs->replica), 0, name_of(n));
}

enum vs_err nm_operate(struct named_model *m, struct fs *fs, struct rnd *rnd)
{
	struct op o = {.m = m, .fs = fs, .rnd = rnd};
	enum vs_err err = replica_barrier(fs->replica);

	o.d = rnd_below(rnd, NM_DIRS);
	o.f = rnd_below(rnd, NM_FILES);
	o.fill = (uint8_t)rnd_between(rnd, 1, UINT8_MAX);
	o.file = &m->live.dir[o.d].file[o.f];
	if (!err)
		err = rnd_chance(rnd, 1, 3) ? change_snapshots(&o) : change_files(&o);
	return err || !o.call.index ? err : replica_sync(fs->replica, o.call.index);
}

static uint8_t filling(const uint8_t *p, size_t len)
{
	vs_assert(!memcmp(p, p + 1, len - 1));
	return p[0];
}

static enum vs_err load_file(struct fs *fs, uint64_t id, struct nm_file *file)
{
	struct vfs_call call = {0};
	struct vfs_handle *h;
	size_t len = 0;
	enum vs_err err;

	if (snapdir_owns(id)) {
		err = snapdir_read(fs, id, 0, data, sizeof data, &len);
	} else if (!(err = vfs_open(fs, &call, id, VFS_OPEN_NOATIME, &h))) {
		err = vfs_read(fs, h, 0, data, sizeof data, &len);
		vfs_release(fs, h);
	}
	if (err)
		return err;
	vs_assert(len % BLOCK == 0);
	*file = (struct nm_file){.exists = 1, .blocks = (uint8_t)(len / BLOCK)};
	for (size_t i = 0; i < file->blocks; i++)
		file->block[i] = filling(data + i * BLOCK, BLOCK);
	err = (snapdir_owns(id) ? snapdir_getxattr : vfs_getxattr)(fs, id, xattr_name, data,
								   XATTR_LEN, &len);
	file->xattr = err ? 0 : filling(data, XATTR_LEN);
	return err == VS_ERR_NODATA ? VS_OK : err;
}

static bool note_entry(void *arg, const struct vfs_dirent *d)
{
	uint64_t *ids = arg;

	if (*(const char *)d->name.p != '.') {
		vs_assert(d->name.len <= NM_SNAPSHOTS && !ids[d->name.len - 1]);
		ids[d->name.len - 1] = d->id;
	}
	return true;
}

/* The id of each name, or 0.  The listing and lookups must agree. */
static enum vs_err list(struct fs *fs, uint64_t dir, uint64_t ids[NM_SNAPSHOTS])
{
	enum vs_err err;

	memset(ids, 0, NM_SNAPSHOTS * sizeof *ids);
	if (!snapdir_owns(dir))
		return dir ? vfs_readdir(fs, dir, 0, NULL, false, note_entry, ids) : VS_OK;
	err = snapdir_readdir(fs, dir, 0, note_entry, ids);
	for (uint64_t i = 0; i < NM_SNAPSHOTS && !err; i++) {
		struct vfs_attr attr = {0};

		err = snapdir_lookup(fs, dir, name_of(i), &attr);
		err = err == VS_ERR_NOENT ? VS_OK : err;
		vs_assert(err || attr.id == ids[i]);
	}
	return err;
}

static enum vs_err load_tree(struct fs *fs, uint64_t root, struct nm_tree *tree)
{
	uint64_t dirs[NM_SNAPSHOTS], files[NM_SNAPSHOTS];
	enum vs_err err = list(fs, root, dirs);

	*tree = (struct nm_tree){.exists = root != 0};
	for (size_t d = 0; d < NM_DIRS && !err; d++) {
		tree->dir[d].exists = dirs[d] != 0;
		err = list(fs, dirs[d], files);
		for (size_t f = 0; f < NM_FILES && !err; f++)
			if (files[f])
				err = load_file(fs, files[f], &tree->dir[d].file[f]);
	}
	return err;
}

enum vs_err nm_load(struct named_model *m, struct fs *fs)
{
	uint64_t roots[NM_SNAPSHOTS];
	enum vs_err err = list(fs, SNAPDIR_INO, roots);

	for (size_t n = 0; n < NM_SNAPSHOTS && !err; n++)
		err = load_tree(fs, roots[n], &m->snapshot[n]);
	return err ? err : load_tree(fs, OBJECT_ROOT, &m->live);
}

static enum vs_err gone(enum vs_err err)
{
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static enum vs_err left_over(void *arg, struct bytes key, struct bytes value)
{
	(void)arg;
	(void)key;
	(void)value;
	return VS_ERR_BUSY;
}

static enum vs_err empty_directory(struct fs *fs, uint64_t dir)
{
	struct vfs_call call = {0};
	struct key prefix, k;
	enum vs_err err = VS_OK;

	key_u64(&prefix, KEY_ENTRY, dir);
	for (k = prefix; !err && !(err = object_first_key(fs->keys, &prefix, &k));) {
		const struct bytes name = bytes_of(k.b + prefix.len, k.len - prefix.len);
		struct vfs_attr a;

		err = vfs_lookup(fs, dir, name, &a);
		if (!err && S_ISDIR(a.mode))
			err = empty_directory(fs, a.id);
		if (!err)
			err = (S_ISDIR(a.mode) ? vfs_rmdir : vfs_unlink)(fs, &call, dir, name);
	}
	return err == VS_ERR_END ? VS_OK : err;
}

enum vs_err nm_delete_all(struct fs *fs)
{
	struct store_gc_result gc = {0};
	struct vfs_call call = {0};
	uint64_t dirs[NM_SNAPSHOTS];
	struct inode *i;
	enum vs_err err = list(fs, OBJECT_ROOT, dirs);

	for (uint64_t d = 0; d < NM_DIRS; d++) {
		for (uint64_t f = 0; f < NM_FILES && !err; f++)
			err = gone(vfs_unlink(fs, &call, dirs[d], name_of(f)));
		if (!err)
			err = gone(vfs_rmdir(fs, &call, OBJECT_ROOT, name_of(d)));
	}
	for (uint64_t n = 0; n < NM_SNAPSHOTS && !err; n++)
		err = gone(snapshot_delete(replica_store(fs->replica), 0, name_of(n)));
	for (i = NULL; (i = inode_next(&fs->table, i));)
		vfs_forget(fs, i->id);
	if (!err)
		err = vfs_restore_sweep(fs, NULL);
	while (!err && recovered_evict(fs, 0))
		;
	if (!err) /* files that share their data are left */
		err = empty_directory(fs, OBJECT_RECOVERED_ROOT);
	if (!err)
		err = store_gc(replica_store(fs->replica), NULL, &gc);
	vs_assert(!gc.leaked_chunks);
	for (const char *kind = "ABCDEGHJNUX"; *kind && !err; kind++)
		err = store_walk_kind(replica_store(fs->replica), NULL, (enum key_kind)kind[0],
				      left_over, NULL);
	return err;
}
