/* Removing the staging directory of a restore, with the unfinished copy if there is one. */
#include "engine/base/array.h"
#include "fs/ops/ops.h"
#include "fs/snapshot/restore_int.h"

#include <stdlib.h>

/* Another node's restore counts as dead after this long.  A wrong guess only makes it fail. */
#define ABANDONED_NS (60ull * 1000000000u)
#define CONFLICTS_MAX 1000u /* in a row; a program may still be working in the copy */

/* Remove the first entry of *dir, or move *dir down to it.  VS_ERR_END: there is none. */
static enum vs_err remove_first(struct fs *fs, uint64_t *dir)
{
	struct vfs_call call = {.uid = 0};
	struct key_pair pair;
	struct object_entry e = {0};
	struct object_raw raw;
	struct object o;
	struct bytes name;
	struct key prefix;
	enum vs_err err;

	key_u64(&prefix, KEY_ENTRY, *dir);
	err = keyspace_first(fs->keys, &prefix, &prefix, &pair);
	if (!err)
		err = object_entry_decode(pair_value(&pair), &e);
	if (!err)
		err = object_get(fs->keys, e.object, &raw, &o);
	if (err)
		return err;
	if (o.flags & OBJECT_PROTECTED)
		return vfs_set_flags(fs, &call, e.object, 0);
	if (S_ISDIR(o.mode) && o.entries) {
		*dir = e.object;
		return VS_OK;
	}
	name = key_name(key_bytes(&pair.key));
	err = S_ISDIR(o.mode) ? vfs_rmdir(fs, &call, *dir, name)
			      : vfs_unlink(fs, &call, *dir, name);
	if (err)
		return err;
	vfs_changed(fs, *dir, name, e.object);
	/* The kernel may never have known the directory, and then sends no FORGET. */
	if (S_ISDIR(o.mode))
		vfs_forget(fs, e.object);
	return VS_OK;
}

/* The directories above the present one.  Its `parent` will not do: it may have been moved out. */
struct ancestors {
	uint64_t *id;
	size_t count, cap;
};

/* VS_ERR_BUSY: the way down is a cycle, which a confined client has made. */
static enum vs_err push(struct ancestors *a, uint64_t id)
{
	if (a->count && a->id[a->count / 2] == id)
		return VS_ERR_BUSY;
	if (!array_reserve(a->id, a->cap, a->count + 1))
		return VS_ERR_NOMEM;
	a->id[a->count++] = id;
	return VS_OK;
}

static enum vs_err remove_entries(struct fs *fs, uint64_t top, struct ancestors *above,
				  const struct vs_progress *progress)
{
	uint64_t dir = top, removed = 0;
	uint32_t conflicts = 0;

	while (conflicts < CONFLICTS_MAX) {
		uint64_t before = dir;
		enum vs_err err;

		if (progress && !progress->step(progress->arg, removed, 0))
			return VS_ERR_INTR;
		err = remove_first(fs, &dir);
		if (err == VS_ERR_END && !above->count)
			return VS_OK;
		if (err == VS_ERR_END) {
			dir = above->id[--above->count];
			conflicts++;
		} else if (err == VS_ERR_COND || vs_err_class(err) == VS_CLASS_USER) {
			dir = top;
			above->count = 0;
			conflicts++;
		} else if (err || (dir != before && (err = push(above, before)))) {
			return err;
		} else if (dir == before) {
			removed++;
			conflicts = 0;
		}
	}
	return VS_ERR_BUSY;
}

enum vs_err restore_seal_replaced(struct fs *fs, uint64_t top, const struct object *o,
				  const struct vs_progress *progress)
{
	/* A confined client can change this record. */
	return o->rdev && !dir_check_same_volume(fs, top, o->rdev)
		       ? vfs_restore_seal(fs, o->rdev, progress)
		       : VS_OK;
}

/* VS_ERR_EXIST: a restore has to be finished from that directory. */
static enum vs_err require_no_record(struct fs *fs, uint64_t top)
{
	struct key_pair pair;
	struct key k;
	enum vs_err err;

	restore_record_key(&k, top);
	err = keyspace_find(fs->keys, &k, &pair);
	return err == VS_ERR_NOENT ? VS_OK : err ? err : VS_ERR_EXIST;
}

enum vs_err vfs_restore_discard(struct fs *fs, uint64_t top, const struct vs_progress *progress)
{
	struct ancestors above = {NULL, 0, 0};
	struct object_raw raw;
	struct object o;
	enum vs_err err = staging_revoke(fs->keys, top);

	/* Only now, when its holder can no longer write one. */
	if (!err)
		err = require_no_record(fs, top);
	if (!err)
		err = object_get(fs->keys, top, &raw, &o);
	if (err)
		return err == VS_ERR_NOENT || err == VS_ERR_EXIST ? VS_OK : err;
	err = restore_seal_replaced(fs, top, &o, progress);
	if (!err)
		err = remove_entries(fs, top, &above, progress);
	free(above.id);
	return err ? err : staging_remove(fs->keys, top);
}

bool restore_is_in_use(struct fs *fs, const struct staging_mark *mark, uint64_t within_ns)
{
	return mark->session && coherence_session_may_live(fs, mark->session) &&
	       !keyspace_has_expired(fs->keys, EXPIRY_STAGING, mark->top, mark->used_ns, within_ns);
}

struct idle_check {
	struct fs *fs;
	uint64_t volume;
};

static enum vs_err check_mark(void *arg, const struct staging_mark *mark)
{
	const struct idle_check *c = arg;
	uint64_t volume;
	const enum vs_err err = volume_of(c->fs->keys, mark->top, &volume);

	return !err && volume == c->volume && restore_is_in_use(c->fs, mark, ABANDONED_NS)
		       ? VS_ERR_BUSY
		       : err;
}

enum vs_err vfs_restore_check_idle(struct fs *fs, uint64_t volume)
{
	return staging_list(fs->keys, check_mark, &(struct idle_check){fs, volume});
}

struct sweep {
	struct fs *fs;
	const struct vs_progress *progress;
};

static enum vs_err sweep_mark(void *arg, const struct staging_mark *mark)
{
	const struct sweep *w = arg;
	enum vs_err err;

	if (restore_is_in_use(w->fs, mark, ABANDONED_NS) || require_no_record(w->fs, mark->top))
		return VS_OK;
	err = vfs_restore_discard(w->fs, mark->top, w->progress);
	/* One that is held up by a program must not hold up the others. */
	return err == VS_ERR_BUSY || err == VS_ERR_PERM ? VS_OK : err;
}

enum vs_err restore_discard_abandoned(struct fs *fs, const struct vs_progress *progress)
{
	struct sweep w = {fs, progress};

	return staging_list(fs->keys, sweep_mark, &w);
}
