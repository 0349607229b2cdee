#include "fs/fuse/subdir.h"

#include "fs/coherence/cache.h"
#include "fs/record/record.h"
#include "fs/snapshot/snapdir.h"

#include <string.h>
#include <sys/stat.h>

static enum vs_err VS_MUST_USE look_up(struct fs *fs, uint64_t dir, struct bytes name,
				       struct vfs_attr *out)
{
	if (name.len > KEY_NAME_MAX)
		return VS_ERR_NAMETOOLONG;
	if (snapdir_owns(dir))
		return snapdir_lookup(fs, dir, name, out);
	if (snapdir_is_named(fs, dir, name))
		return snapdir_getattr(fs, snapdir_in(dir), out);
	return vfs_lookup(fs, dir, name, out);
}

enum vs_err subdir_resolve(struct fs *fs, const char *path, uint64_t *id)
{
	struct vfs_attr a = {.id = object_top_of(replica_volume(fs->replica))};
	enum vs_err err = *path ? cache_fresh(fs, 0, 0, NULL) : VS_OK;

	for (path += strspn(path, "/"); *path && !err; path += strspn(path, "/")) {
		struct bytes name = bytes_of(path, strcspn(path, "/"));

		err = look_up(fs, a.id, name, &a);
		if (!err && !S_ISDIR(a.mode))
			err = VS_ERR_NOTDIR;
		path += name.len;
	}
	if (!err)
		*id = a.id;
	return err;
}

enum vs_err subdir_check(struct fs *fs, uint64_t id, enum subdir_state *out)
{
	struct vfs_attr a = {0};
	enum vs_err err = cache_fresh(fs, snapdir_owns(id) ? 0 : id, 0, NULL);

	if (err)
		return err;
	err = (snapdir_owns(id) ? snapdir_getattr : vfs_getattr)(fs, id, &a);
	if (err && err != VS_ERR_NOENT && err != VS_ERR_STALE)
		return err;
	if (err || !a.nlink)
		*out = SUBDIR_REMOVED;
	else
		*out = subdir_is_recovered(fs, id) ? SUBDIR_RECOVERED : SUBDIR_PRESENT;
	return VS_OK;
}

bool subdir_is_recovered(struct fs *fs, uint64_t id)
{
	struct object_raw raw;
	struct object o;

	return id != OBJECT_ROOT && !snapdir_owns(id) && !record_get(fs, id, &raw, &o) &&
	       (o.flags & OBJECT_IN_RECOVERED);
}
