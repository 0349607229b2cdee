#include "fs/snapshot/snapdir.h"

#include "engine/object/object_versions.h"
#include "engine/snapshot/snapshot_file.h"
#include "engine/store/volume_record.h"
#include "fs/draft/metadata.h"
#include "fs/ops/ops.h"

#define OF_VOLUME (UINT64_C(1) << VOLUME_SNAPSHOT_BITS) /* in the number of an inode */

static uint64_t ino_of(uint64_t snapshot, uint64_t object)
{
	const uint64_t number =
		snapshot_number(snapshot) | (snapshot_volume(snapshot) ? OF_VOLUME : 0);

	return SNAPDIR_INO | number << SNAPSHOT_OBJECT_BITS | object;
}

static uint64_t object_of(uint64_t ino)
{
	return ino % (UINT64_C(1) << SNAPSHOT_OBJECT_BITS);
}

static uint64_t number_of(uint64_t ino)
{
	return (ino & ~SNAPDIR_INO) >> SNAPSHOT_OBJECT_BITS;
}

/* Whether it is a directory .snapshots.  Its object is then the volume, or 0. */
static bool is_top(uint64_t ino)
{
	return !number_of(ino);
}

/* The snapshot that ino is in.  One of the store that has such a high number has no volumes. */
static enum vs_err find_snapshot(struct fs *fs, uint64_t ino, uint64_t *id)
{
	uint64_t volume = 0;
	const enum vs_err err = is_top(ino) || (number_of(ino) & OF_VOLUME)
					? volume_of(fs->keys, object_of(ino), &volume)
					: VS_OK;

	*id = snapshot_id(volume, volume ? number_of(ino) % OF_VOLUME : number_of(ino));
	return err;
}

uint64_t snapdir_live_object(struct fs *fs, uint64_t ino)
{
	uint64_t id;

	if (!snapdir_owns(ino))
		return ino;
	return find_snapshot(fs, ino, &id) ? OBJECT_ROOT : object_top_of(snapshot_volume(id));
}

/* An inode, for the time of one request.  Close its view after an error, too. */
struct opened {
	uint64_t snapshot;
	uint64_t created_ns; /* of the snapshot; this and the next only from open_dated */
	bool is_listed;
	struct keyspace *view;
	struct snapshot_file file;
};

static enum vs_err open_ino(struct fs *fs, uint64_t ino, struct opened *n)
{
	enum vs_err err = find_snapshot(fs, ino, &n->snapshot);

	n->view = NULL;
	if (!err)
		err = replica_snapshot_open(fs->replica, n->snapshot, &n->view);
	return err ? err : snapshot_file_get(n->view, object_of(ino), &n->file);
}

static enum vs_err note_creation(void *arg, const struct snapshot_entry *e)
{
	struct opened *n = arg;

	n->is_listed = e->id == n->snapshot;
	n->created_ns = e->created_ns;
	return VS_ERR_END;
}

/* open_ino, for attr_of. */
static enum vs_err open_dated(struct fs *fs, uint64_t ino, struct opened *n)
{
	enum vs_err err = open_ino(fs, ino, n);

	if (err)
		return err;
	n->is_listed = false;
	err = snapshot_list(fs->keys, n->snapshot - 1, note_creation, n);
	return err || n->is_listed ? err : VS_ERR_STALE;
}

/*
 * Backup programs take another inode number for a change, and diff and cp take the same one for the
 * same content.  So a version of a file has one number in all snapshots, and another than the live
 * file.
 */
static uint64_t version_ino(const struct snapshot_file *f)
{
	const uint64_t fields[] = {f->id, f->o.size, (uint64_t)f->o.mtime_ns,
				   (uint64_t)f->o.ctime_ns};

	return SNAPDIR_INO | checksum_xxh3(fields, sizeof fields) % SNAPDIR_INO;
}

static bool is_root(const struct opened *n)
{
	return n->file.id == object_top_of(snapshot_volume(n->snapshot));
}

static void attr_of(const struct opened *n, struct vfs_attr *out)
{
	record_attr(&n->file.o, ino_of(n->snapshot, n->file.id), out);
	if (S_ISREG(out->mode))
		out->ino = version_ino(&n->file);
	/* An old version gives no privileges: the live one may have been removed to end them. */
	if (S_ISREG(out->mode))
		out->mode &= ~(uint32_t)(S_ISUID | S_ISGID);
	out->rdev = 0;
	out->snapshot_ns = n->created_ns;
	/* People choose a snapshot by the date that ls -l or a file manager shows. */
	if (is_root(n))
		out->mtime_ns = out->ctime_ns = out->btime_ns = (int64_t)n->created_ns;
	/* A snapshot can be deleted, and its name used again, without the kernel's knowledge. */
	out->volatile_ = is_root(n);
}

static uint64_t parent_of(const struct opened *n)
{
	return is_root(n) ? snapdir_in(n->file.id) : ino_of(n->snapshot, n->file.o.parent);
}

bool snapdir_is_named(struct fs *fs, uint64_t dir, struct bytes name)
{
	struct object_entry e;

	return dir_is_reserved(fs, dir, name, ".snapshots") &&
	       object_lookup(fs->keys, dir, name, &e) == VS_ERR_NOENT;
}

static enum vs_err count_snapshot(void *arg, const struct snapshot_entry *e)
{
	struct vfs_attr *top = arg;

	top->nlink++;
	top->atime_ns = top->mtime_ns = top->ctime_ns = (int64_t)e->created_ns;
	return VS_OK;
}

static enum vs_err top_attr(struct fs *fs, uint64_t volume, struct vfs_attr *out)
{
	enum vs_err err = vfs_getattr(fs, object_top_of(volume), out);

	if (err)
		return err;
	out->id = snapdir_in(object_top_of(volume));
	out->mode = S_IFDIR | 0755;
	if (fs->config.old_versions != FS_OLD_VERSIONS_ALL) {
		out->mode = S_IFDIR | 0700;
		out->uid = out->gid = 0;
	}
	out->flags = 0;
	out->nlink = 2;
	out->atime_ns = out->mtime_ns = out->ctime_ns = out->btime_ns;
	out->volatile_ = true;
	return snapshot_list(fs->keys, snapshot_id(volume, 0), count_snapshot, out);
}

enum vs_err snapdir_getattr(struct fs *fs, uint64_t ino, struct vfs_attr *out)
{
	struct opened n;
	enum vs_err err;

	if (is_top(ino))
		return top_attr(fs, object_of(ino), out);
	err = open_dated(fs, ino, &n);
	if (!err)
		attr_of(&n, out);
	replica_snapshot_close(fs->replica, n.view);
	return err;
}

static enum vs_err match_name(void *arg, const struct snapshot_entry *e)
{
	struct snapshot_entry *wanted = arg;

	wanted->id = bytes_cmp(e->name, wanted->name) ? 0 : e->id;
	return wanted->id ? VS_ERR_END : VS_OK;
}

static enum vs_err lookup_snapshot(struct fs *fs, uint64_t volume, struct bytes name,
				   struct vfs_attr *out)
{
	struct snapshot_entry wanted = {.name = name};
	/* Read leases do not cover the list of snapshots. */
	enum vs_err err = replica_barrier(fs->replica);

	if (!err)
		err = snapshot_list(fs->keys, snapshot_id(volume, 0), match_name, &wanted);
	if (!err)
		err = wanted.id ? snapdir_getattr(fs, ino_of(wanted.id, object_top_of(volume)), out)
				: VS_ERR_NOENT;
	return err == VS_ERR_STALE ? VS_ERR_NOENT : err;
}

enum vs_err snapdir_lookup(struct fs *fs, uint64_t dir, struct bytes name, struct vfs_attr *out)
{
	bool up = name.len == 2 && !memcmp(name.p, "..", 2);
	struct opened n;
	enum vs_err err;

	if (!bytes_cmp(name, bytes_of(".", 1)))
		return snapdir_getattr(fs, dir, out);
	if (is_top(dir))
		return up ? vfs_getattr(fs, object_top_of(object_of(dir)), out)
			  : lookup_snapshot(fs, object_of(dir), name, out);
	err = open_dated(fs, dir, &n);
	if (!err && up)
		err = snapdir_getattr(fs, parent_of(&n), out);
	else if (!err && !(err = snapshot_file_lookup(n.view, n.file.id, name, &n.file)))
		attr_of(&n, out);
	replica_snapshot_close(fs->replica, n.view);
	return err;
}

struct listing {
	struct fs *fs;
	struct opened n;
	vfs_dirent_fn each;
	void *arg;
};

static enum vs_err list(struct listing *l, struct bytes name, uint64_t position,
			const struct vfs_attr *attr)
{
	const struct vfs_dirent d = {.id = attr->id,
				     .off = position + DIR_DOTS,
				     .type = (uint8_t)((attr->mode & S_IFMT) >> 12),
				     .name = name,
				     .attr = attr};

	return l->each(l->arg, &d) ? VS_OK : VS_ERR_END;
}

static enum vs_err list_snapshot(void *arg, const struct snapshot_entry *e)
{
	struct listing *l = arg;
	struct vfs_attr attr;
	enum vs_err err =
		snapdir_getattr(l->fs, ino_of(e->id, object_top_of(snapshot_volume(e->id))), &attr);

	if (err)
		return err == VS_ERR_STALE ? VS_OK : err;
	return list(l, e->name, snapshot_number(e->id), &attr);
}

static enum vs_err list_entry(void *arg, struct bytes key, struct bytes value)
{
	struct listing *l = arg;
	struct object_entry e;
	struct vfs_attr attr;
	struct bytes name;
	enum vs_err err = object_dirent_decode(key, value, &e, &name);

	if (!err)
		err = snapshot_file_get(l->n.view, e.object, &l->n.file);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	attr_of(&l->n, &attr);
	return list(l, name, e.cookie, &attr);
}

enum vs_err snapdir_readdir(struct fs *fs, uint64_t dir, uint64_t off, vfs_dirent_fn each,
			    void *arg)
{
	struct listing l = {.fs = fs, .each = each, .arg = arg};
	bool top = is_top(dir);
	struct key prefix, first;
	enum vs_err err = top ? replica_barrier(fs->replica) : open_dated(fs, dir, &l.n);

	if (!err && !top)
		err = object_check_unversioned(l.n.view, l.n.file.id, &l.n.file.o);
	if (!err && !dir_list_dots(dir, top ? object_top_of(object_of(dir)) : parent_of(&l.n), &off,
				   each, arg))
		err = VS_ERR_END;
	key_u64(&prefix, KEY_DIRENT, l.n.file.id);
	key_u64_u64(&first, KEY_DIRENT, l.n.file.id, off - DIR_DOTS + 1);
	if (!err && !top)
		err = keyspace_walk(l.n.view, &prefix, &first, list_entry, &l);
	/* A program may seek to any position, which must not lead into another volume's list. */
	else if (!err && !((off - DIR_DOTS) >> SNAPSHOT_ID_BITS))
		err = snapshot_list(fs->keys, snapshot_id(object_of(dir), off - DIR_DOTS),
				    list_snapshot, &l);
	replica_snapshot_close(fs->replica, l.n.view);
	return err == VS_ERR_END ? VS_OK : err;
}

enum vs_err snapdir_open(struct fs *fs, const struct vfs_call *c, uint64_t ino)
{
	struct opened n;
	enum vs_err err = open_dated(fs, ino, &n);

	if (!err)
		err = open_check_former_access(fs, c, n.view, n.file.id, &n.file.o);
	replica_snapshot_close(fs->replica, n.view);
	return err;
}

enum vs_err snapdir_readlink(struct fs *fs, uint64_t ino, char *buf)
{
	struct opened n;
	enum vs_err err = open_ino(fs, ino, &n);

	replica_snapshot_close(fs->replica, n.view);
	if (err || !S_ISLNK(n.file.o.mode))
		return err ? err : VS_ERR_INVAL;
	memcpy(buf, n.file.o.tail.p, n.file.o.tail.len);
	buf[n.file.o.tail.len] = 0;
	return VS_OK;
}

enum vs_err snapdir_read(struct fs *fs, uint64_t ino, uint64_t off, void *buf, size_t len,
			 size_t *got)
{
	struct opened n;
	enum vs_err err = open_ino(fs, ino, &n);

	if (!err)
		err = snapshot_file_read(n.view, &n.file.o, off, buf, len, got);
	replica_snapshot_close(fs->replica, n.view);
	return err;
}

enum vs_err snapdir_seek(struct fs *fs, uint64_t ino, uint64_t off, bool hole, uint64_t *out)
{
	struct opened n;
	enum vs_err err = open_ino(fs, ino, &n);

	if (!err)
		err = snapshot_file_seek(n.view, &n.file.o, off, hole, out);
	replica_snapshot_close(fs->replica, n.view);
	return err;
}

enum vs_err snapdir_getxattr(struct fs *fs, uint64_t ino, struct bytes name, void *buf, size_t cap,
			     size_t *len)
{
	struct opened n;
	enum vs_err err;

	if (is_top(ino) || !bytes_cmp(name, bytes_text(XATTR_CAPS)))
		return VS_ERR_NODATA;
	err = open_ino(fs, ino, &n);
	if (!err)
		err = snapshot_file_xattr(n.view, n.file.id, name, buf, cap, len);
	if (!err)
		err = metadata_check_current(n.view, n.file.id, name);
	replica_snapshot_close(fs->replica, n.view);
	return !err && cap && *len > cap ? VS_ERR_RANGE : err;
}

enum vs_err snapdir_listxattr(struct fs *fs, uint64_t ino, bool privileged, void *buf, size_t cap,
			      size_t *len)
{
	struct opened n;
	enum vs_err err;

	*len = 0;
	if (is_top(ino))
		return VS_OK;
	err = open_ino(fs, ino, &n);
	if (!err)
		err = xattr_list(n.view, n.file.id, &n.file.o, privileged, true, buf, cap, len);
	replica_snapshot_close(fs->replica, n.view);
	return err;
}
