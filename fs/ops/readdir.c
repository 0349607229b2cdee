/*
 * readdir: listing a directory in order of cookies, in constant memory.
 *
 * An entry keeps its cookie while it lasts and new ones get higher cookies, so
 * the cookie is a position that stays right whatever else comes and goes.  A
 * listing leaves out the cookies that were unused when it began; else renaming
 * what is listed would make it endless.  "." and ".." stand at 1 and 2.
 */
#include "engine/object/object_versions.h"
#include "fs/ops/ops.h"
#include "fs/record/atime.h"
#include "fs/record/saved.h"
#include "fs/record/traversal.h"

struct listing {
	struct fs *fs;
	uint64_t dir;
	const struct replica_ids *end;
	bool plus;
	vfs_dirent_fn each;
	void *arg;
};

bool dir_list_dots(uint64_t dir, uint64_t parent, uint64_t *off, vfs_dirent_fn each, void *arg)
{
	for (; *off < DIR_DOTS; ++*off) {
		const struct vfs_dirent d = {.id = *off ? parent : dir,
					     .off = *off + 1,
					     .type = S_IFDIR >> 12,
					     .name = {"..", *off + 1}};

		if (!each(arg, &d))
			return false;
	}
	return true;
}

static enum vs_err list_entry(void *arg, struct bytes key, struct bytes value)
{
	const struct listing *l = arg;
	struct vfs_dirent d = {0};
	struct object_entry e;
	struct vfs_attr attr;
	enum vs_err err = object_dirent_decode(key, value, &e, &d.name);

	if (err || (l->end && e.cookie >= l->end->end))
		return err ? err : VS_ERR_END;
	if (l->end && e.cookie >= l->end->unused_from && e.cookie < l->end->unused_to)
		return VS_OK;
	saved_note_dir(l->fs, e.object, l->dir);
	traversal_note_entry(l->fs, l->dir, &e);
	d.id = e.object;
	d.off = e.cookie;
	d.type = e.type;
	if (l->plus && !vfs_getattr(l->fs, e.object, &attr))
		d.attr = &attr;
	return l->each(l->arg, &d) ? VS_OK : VS_ERR_END;
}

enum vs_err vfs_dir_end(struct fs *fs, uint64_t dir, struct replica_ids *end)
{
	uint64_t volume;
	const enum vs_err err = volume_of(fs->keys, dir, &volume);

	return err ? err : replica_ids(fs->replica, volume, end);
}

enum vs_err vfs_readdir(struct fs *fs, uint64_t dir, uint64_t off, const struct replica_ids *end,
			bool plus, vfs_dirent_fn each, void *arg)
{
	struct object o;
	struct listing l = {fs, dir, end, plus, each, arg};
	struct key prefix, first;
	enum vs_err err = record_get(fs, dir, NULL, &o);

	if (err) /* one that was removed is empty */
		return err == VS_ERR_NOENT ? VS_OK : err;
	if (!S_ISDIR(o.mode))
		return VS_ERR_NOTDIR;
	err = object_check_unversioned(fs->keys, dir, &o);
	if (err)
		return err;
	traversal_note_listing(fs, dir);
	if (!off)
		atime_note(fs, dir, &o, NULL);
	if (!dir_list_dots(dir, o.parent, &off, each, arg))
		return VS_OK;
	l.plus &= !(o.flags & OBJECT_IN_RECOVERED);
	key_u64(&prefix, KEY_DIRENT, dir);
	key_u64_u64(&first, KEY_DIRENT, dir, off + 1);
	return keyspace_walk(fs->keys, &prefix, &first, list_entry, &l);
}
