/* Finding what a restore is to replace, and making its copy. */
#include "engine/snapshot/staging_delta.h"
#include "fs/coherence/open_files.h"
#include "fs/ops/ops.h"
#include "fs/snapshot/restore_int.h"

#include <stdlib.h>

/* A tree up to this size may fit one transaction, and keeping a file is no part of that. */
#define ATOMIC_NAMES_MAX 250u

static enum vs_err locate(struct restore *r, struct bytes path)
{
	struct object_entry live = {.object = OBJECT_ROOT, .type = S_IFDIR >> 12};
	uint64_t source = OBJECT_ROOT;
	const struct bytes whole = path;

	r->dir = r->source = OBJECT_ROOT;
	r->above = r->rest = r->name = bytes_of("", 0);
	if (path.len > RESTORE_PATH_MAX)
		return VS_ERR_NAMETOOLONG;
	for (;;) {
		struct bytes rest = path, name = object_path_next(&path);
		enum vs_err err;

		if (!name.len)
			return VS_OK;
		err = dir_check_name(name);
		if (!err && source == OBJECT_ROOT)
			err = staging_check_unversioned(&r->staging, name);
		if (!err)
			err = snapshot_file_lookup(r->staging.view, source, name, &r->file);
		if (err)
			return err == VS_ERR_EXIST ? VS_ERR_INVAL : err;
		if (live.object) {
			if (live.type != S_IFDIR >> 12)
				return VS_ERR_NOTDIR;
			r->dir = live.object;
			r->source = source;
			r->name = name;
			r->rest = rest;
			r->above = bytes_of(whole.p, whole.len - rest.len);
			err = object_lookup(r->fs->keys, r->dir, name, &live);
			if (err && err != VS_ERR_NOENT)
				return err;
			live.object = err ? 0 : live.object;
		}
		source = r->file.id;
	}
}

/* Whether f of the snapshot can get its name in the root again, and in which volume. */
static enum vs_err find_volume_of_name(struct restore *r, struct bytes name,
				       const struct snapshot_file *f, uint64_t *volume)
{
	struct object_entry live;
	struct key_pair owner;
	struct key k;
	enum vs_err err = object_lookup(r->fs->keys, OBJECT_ROOT, name, &live);

	*volume = 0;
	if (!err) {
		err = volume_of(r->fs->keys, live.object, volume);
		return !err && *volume && !S_ISDIR(f->o.mode) ? VS_ERR_ISDIR : err;
	}
	if (err != VS_ERR_NOENT || f->id % VOLUME_ID_BLOCK ||
	    !keyspace_may_have_volumes(r->fs->keys))
		return err == VS_ERR_NOENT ? VS_OK : err;
	/* A directory in place of the volume would silently have no limits. */
	volume_owner_key(&k, f->id);
	err = keyspace_find(r->staging.view, &k, &owner);
	return err == VS_ERR_NOENT ? VS_OK : err ? err : VS_ERR_NXIO;
}

/* Each name of a file counts as its share, which is exact if the tree has them all. */
static enum vs_err count_cost(struct restore *r, const struct snapshot_file *f, bool is_replaced)
{
	const double share = (is_replaced ? -1.0 : 1.0) /
			     (S_ISDIR(f->o.mode) || !f->o.nlink ? 1.0 : (double)f->o.nlink);
	uint8_t record[OBJECT_RECORD_MAX];
	const struct bytes value = bytes_of(record, object_encode(&f->o, record));
	struct volume_usage cost =
		volume_file_cost(value, bytes_text("")); /* a copy reserves nothing */
	const enum vs_err err = is_replaced && r->staging.volume
					? volume_get_file_cost(r->fs->keys, f->id, value, &cost)
					: VS_OK;

	r->added_bytes += share * (double)cost.bytes;
	r->added_files += share * (double)cost.files;
	return err;
}

static bool passes_limit(double added, uint64_t used, uint64_t limit)
{
	return added > 0.5 && (double)used + added > (double)limit + 0.5;
}

/* A whole volume may always go back.  VS_ERR_DQUOT. */
static enum vs_err check_limits(struct restore *r)
{
	struct volume_usage used;
	struct volume v;
	enum vs_err err;

	if (!r->staging.volume || r->dir == OBJECT_ROOT)
		return VS_OK;
	err = volume_get(r->fs->keys, r->staging.volume, &v);
	if (!err)
		err = volume_get_usage(r->fs->keys, v.id, &used);
	return !err && (passes_limit(r->added_bytes, used.bytes, v.limit.bytes) ||
			passes_limit(r->added_files, used.files, v.limit.files))
		       ? VS_ERR_DQUOT
		       : err;
}

static enum vs_err count_name(void *arg, struct snapshot_visit *v)
{
	struct restore *r = arg;
	const struct snapshot_file *then = &v->file[0], *now = &v->file[1];
	enum vs_err err = VS_OK;

	if (!r->name.len && v->path.len == v->name.len) {
		if (staging_check_unversioned(&r->staging, v->name) == VS_ERR_NOTSUP)
			r->result.versioned++;
		else if (then->id)
			err = find_volume_of_name(r, v->name, then, &(uint64_t){0});
	}
	if (err || staging_omits(&r->staging, v))
		return err;
	if (then->id) {
		r->result.files++;
		r->result.bytes += S_ISREG(then->o.mode) ? then->o.size : 0;
		err = count_cost(r, then, false);
	}
	if (err || !now->id)
		return err;
	r->result.replaced_files++;
	r->lowest_id = r->lowest_id && r->lowest_id < now->id ? r->lowest_id : now->id;
	r->highest_id = r->highest_id > now->id ? r->highest_id : now->id;
	return now->o.flags & OBJECT_PROTECTED ? VS_ERR_PERM : count_cost(r, now, true);
}

enum vs_err restore_survey(struct restore *r, struct bytes path)
{
	enum vs_err err = locate(r, path);

	if (err || (!r->name.len && !r->snapshot))
		return err ? err : VS_ERR_INVAL;
	r->staging.omits_volumes = !r->name.len && keyspace_may_have_volumes(r->fs->keys);
	r->staging.omits_versioned = !r->name.len;
	if (r->dir != OBJECT_ROOT || !r->name.len)
		err = volume_of(r->fs->keys, r->dir, &r->staging.volume);
	else if (!(err = snapshot_file_lookup(r->staging.view, OBJECT_ROOT, r->name, &r->file)))
		err = find_volume_of_name(r, r->name, &r->file, &r->staging.volume);
	if (!err)
		err = snapshot_walk(
			&(struct snapshot_walk){.view = {r->staging.view, r->fs->keys},
						.dir = {r->snapshot ? r->source : 0, r->dir},
						.visit = count_name,
						.arg = r,
						.progress = r->progress,
						.only = r->rest});
	return err ? err : check_limits(r);
}

static void tell_kernel(void *fs, uint64_t id)
{
	vfs_changed(fs, id, bytes_of("", 0), 0);
}

/* An open file is replaced even if it is equal, so that its program cannot change the result. */
enum vs_err restore_make_copy(struct restore *r)
{
	struct staging *g = &r->staging;
	struct open_files open = {.lowest = r->lowest_id, .highest = r->highest_id};
	struct staging_delta d = {.from = r->source,
				  .only = r->rest,
				  .only_counts = r->only_plan,
				  .time_changed = tell_kernel,
				  .arg = r->fs};
	enum vs_err err = r->only_plan ? VS_OK : staging_begin(g);

	r->copies_all = r->copies_all || err || r->result.files <= ATOMIC_NAMES_MAX ||
			!r->result.replaced_files || !restore_may_record(r->fs) ||
			restore_record_last_change(g->live, &r->compared_at) ||
			!open_files_find(r->fs, g->volume, &open);
	d.live = r->copies_all ? 0 : r->dir;
	d.in_use = open.ids;
	d.in_use_count = open.count;
	if (!err && (d.live || !r->only_plan))
		err = staging_copy_delta(g, &d);
	free(open.ids);
	/* Programs may have added files since they were counted. */
	r->result.replaced_files -=
		d.kept < r->result.replaced_files ? d.kept : r->result.replaced_files;
	if (err || r->only_plan || (err = staging_finish(g)))
		return err;
	return d.live ? staging_check_delta(g, d.live) : VS_OK;
}

/* Move the private directory into the hidden one, so that it goes away with that. */
enum vs_err restore_adopt_copy(struct restore *r)
{
	const struct restore_copy *written = r->written;
	struct staging *g = &r->staging;
	struct object_entry e;
	struct object copies = {0}, private = {0};
	struct staging_move move;
	uint64_t volume = 0;
	enum vs_err err = staging_begin(g);

	if (!err)
		err = object_lookup(g->live, written->dir, r->name, &e);
	if (!err)
		err = object_get(g->live, written->dir, NULL, &copies);
	if (!err)
		err = object_get(g->live, copies.parent, NULL, &private);
	if (!err)
		err = object_lookup(g->live, private.parent, written->private_name, &e);
	if (!err)
		err = e.object == copies.parent ? volume_of(g->live, e.object, &volume)
						: VS_ERR_STALE;
	if (err || volume != g->volume)
		return err ? err : VS_ERR_ISDIR;
	move = (struct staging_move){.from = private.parent, .to = g->top};
	err = staging_txn_move(g->live, &g->txn, &move, written->private_name);
	staging_txn_move_end(&g->txn, &move);
	if (err || (err = staging_finish(g)))
		return err == VS_ERR_COND ? VS_ERR_STALE : err;
	vfs_changed(r->fs, move.from, written->private_name, 0);
	g->copies = written->dir;
	return staging_stamp(g, tell_kernel, r->fs);
}
