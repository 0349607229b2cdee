/* Removing the staging directory of a restore, with the unfinished copy if there is one. */
#include "fs/ops/ops.h"
#include "fs/snapshot/restore_int.h"

/* Another node's restore counts as dead after this long.  A wrong guess only makes it fail. */
#define ABANDONED_NS (60ull * 1000000000u)

struct sweep {
	struct fs *fs;
	const struct vs_progress *progress;
	uint64_t removed;
	uint64_t volume; /* of vfs_restore_check_idle */
};

/* A program may still be working in the copy.  What it holds up is left for the next sweep. */
static enum vs_err count_removal(struct sweep *w, enum vs_err err)
{
	if (err && vs_err_class(err) != VS_CLASS_USER)
		return err;
	return !w->progress || w->progress->step(w->progress->arg, ++w->removed, 0) ? VS_OK
										    : VS_ERR_INTR;
}

static enum vs_err remove_file(void *arg, struct snapshot_visit *v)
{
	struct sweep *w = arg;
	const struct snapshot_file *f = &v->file[0];
	const uint64_t dir = v->tag;
	struct vfs_call call = {.uid = 0};
	enum vs_err err = f->id && (f->o.flags & OBJECT_PROTECTED)
				  ? vfs_set_flags(w->fs, &call, f->id, 0)
				  : VS_OK;

	v->tag = f->id;
	if (!err && (!f->id || !S_ISDIR(f->o.mode)) &&
	    !(err = vfs_unlink(w->fs, &call, dir, v->name)))
		vfs_changed(w->fs, dir, v->name, f->id);
	return count_removal(w, err);
}

static enum vs_err remove_dir(void *arg, uint64_t parent, struct bytes name, uint64_t dir)
{
	struct sweep *w = arg;
	const enum vs_err err = vfs_rmdir(w->fs, &(struct vfs_call){.uid = 0}, parent, name);

	if (!err) {
		vfs_changed(w->fs, parent, name, dir);
		/* The kernel may never have known the directory, and then sends no FORGET. */
		vfs_forget(w->fs, dir);
	}
	return count_removal(w, err);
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
	const struct snapshot_walk removal = {.view = {fs->keys},
					      .dir = {top},
					      .tag = top,
					      .visit = remove_file,
					      .leave = remove_dir,
					      .arg = &(struct sweep){fs, progress, 0, 0},
					      .visits_hidden = true};
	enum vs_err err = staging_revoke(fs->keys, top);

	/* Only now, when its holder can no longer write one. */
	if (!err)
		err = require_no_record(fs, top);
	if (!err)
		err = restore_seal(fs, top, progress, &(uint64_t){0});
	if (err == VS_ERR_NOENT || err == VS_ERR_EXIST)
		return VS_OK;
	if (!err)
		err = snapshot_walk(&removal);
	if (!err)
		err = staging_remove(fs->keys, top);
	return err == VS_ERR_COND ? VS_ERR_BUSY : err;
}

bool restore_is_in_use(struct fs *fs, const struct staging_mark *mark, uint64_t within_ns)
{
	return mark->session && coherence_session_may_live(fs, mark->session) &&
	       !keyspace_has_expired(fs->keys, EXPIRY_STAGING, mark->top, mark->used_ns, within_ns);
}

static enum vs_err check_mark(void *arg, const struct staging_mark *mark)
{
	const struct sweep *c = arg;
	uint64_t volume;
	const enum vs_err err = volume_of(c->fs->keys, mark->top, &volume);

	return !err && volume == c->volume && restore_is_in_use(c->fs, mark, ABANDONED_NS)
		       ? VS_ERR_BUSY
		       : err;
}

enum vs_err vfs_restore_check_idle(struct fs *fs, uint64_t volume)
{
	return staging_list(fs->keys, check_mark, &(struct sweep){.fs = fs, .volume = volume});
}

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
	return staging_list(fs->keys, sweep_mark, &(struct sweep){fs, progress, 0, 0});
}
