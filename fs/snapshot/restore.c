#include "fs/snapshot/restore.h"

#include "engine/snapshot/staging.h"
#include "fs/ops/ops.h"
#include "fs/record/space.h"

#include <stdio.h>
#include <stdlib.h>

#define EXCHANGE_NAMES_MAX 1024u /* more than any transaction holds */

struct restore {
	struct fs *fs;
	const struct vs_progress *progress;
	struct staging staging;
	struct restore_result result;
	/* Where the copy goes: the deepest directory of the path that exists now. */
	uint64_t dir;
	struct bytes above; /* the path of dir */
	struct bytes name;  /* empty: all entries of the root */
	uint64_t source;    /* the same directory in the snapshot */
	struct bytes rest;  /* the path from name on */
	/* The exchange. */
	struct txn txn;
	struct staging_move out, in;
	struct key done; /* the last entry of the root that was exchanged */
	struct key last; /* the last one in txn */
	uint32_t names, names_max;
	bool complete; /* with txn */
	struct snapshot_file file;
};

static enum vs_err locate(struct restore *r, struct bytes path)
{
	struct object_entry live = {.object = OBJECT_ROOT, .type = S_IFDIR >> 12};
	uint64_t source = OBJECT_ROOT;
	const struct bytes whole = path;

	r->dir = r->source = OBJECT_ROOT;
	r->above = r->rest = r->name = bytes_of("", 0);
	for (;;) {
		struct bytes rest = path, name = object_path_next(&path);
		enum vs_err err;

		if (!name.len)
			return VS_OK;
		err = dir_check_name(name);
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

static enum vs_err count_replaced(void *arg, struct snapshot_visit *v)
{
	((struct restore_result *)arg)->replaced_files++;
	return v->file[0].o.flags & OBJECT_PROTECTED ? VS_ERR_PERM : VS_OK;
}

static enum vs_err check_replaceable(struct restore *r)
{
	struct snapshot_walk w = {.view = {r->fs->keys},
				  .dir = {OBJECT_ROOT},
				  .visit = count_replaced,
				  .arg = &r->result,
				  .progress = r->progress};

	if (r->name.len) {
		enum vs_err err = snapshot_file_lookup(r->fs->keys, r->dir, r->name, &r->file);

		if (err)
			return err == VS_ERR_NOENT ? VS_OK : err;
		if (r->file.o.flags & OBJECT_PROTECTED)
			return VS_ERR_PERM;
		r->result.replaced_files++;
		w.dir[0] = r->file.id;
	}
	return snapshot_walk(&w);
}

static void count_file(struct restore_result *result, const struct object *o)
{
	result->files++;
	result->bytes += S_ISREG(o->mode) ? o->size : 0;
}

static enum vs_err count_visited(void *arg, struct snapshot_visit *v)
{
	count_file(arg, &v->file[0].o);
	return VS_OK;
}

static enum vs_err count_restored(struct restore *r)
{
	struct snapshot_walk w = {.view = {r->staging.view},
				  .dir = {r->source},
				  .visit = count_visited,
				  .arg = &r->result,
				  .progress = r->progress};
	struct bytes rest = r->rest, name;

	while ((name = object_path_next(&rest)).len) {
		enum vs_err err = snapshot_file_lookup(w.view[0], w.dir[0], name, &r->file);

		if (err)
			return err;
		count_file(&r->result, &r->file.o);
		w.dir[0] = r->file.id;
	}
	return snapshot_walk(&w);
}

static enum vs_err copy(struct restore *r)
{
	struct staging *g = &r->staging;
	enum vs_err err = staging_begin(g);
	uint64_t from = r->source, to = g->copies;
	struct bytes rest = r->rest, name;

	while (!err && (name = object_path_next(&rest)).len) {
		err = snapshot_file_lookup(g->view, from, name, &r->file);
		if (!err)
			err = staging_copy(g, &r->file, name, &to);
		from = r->file.id;
	}
	if (!err)
		err = staging_copy_entries(g, from, to);
	return err ? err : staging_finish(g);
}

static enum vs_err make_recovered_dirs(struct restore *r)
{
	static const struct bytes usual = {".recovered", 10};
	char time_name[OBJECT_TIME_NAME_MAX] = "";
	struct object_entry e;
	enum vs_err err = object_recover_dirs(r->fs->keys, r->above, r->dir, time_name, &r->out.to);

	snprintf(r->result.recovered, sizeof r->result.recovered, ".recovered%s/%s",
		 object_lookup(r->fs->keys, OBJECT_ROOT, usual, &e) ? "" : ".veristore", time_name);
	return err;
}

/* Before the first entry of a transaction goes to /.recovered. */
static enum vs_err begin_keeping(struct restore *r)
{
	struct object_raw raw;
	struct object o;
	struct key k;
	/* The directory of an earlier attempt may have expired. */
	enum vs_err err = r->out.to ? object_get(r->fs->keys, r->out.to, &raw, &o) : VS_ERR_NOENT;

	if (err == VS_ERR_NOENT)
		err = make_recovered_dirs(r);
	if (err)
		return err;
	key_u64(&k, KEY_OBJECT, r->staging.top);
	txn_max(&r->txn, &k, OBJECT_OFF_RDEV, (int64_t)r->out.to);
	return object_txn_seal_begin(r->fs->keys, &r->txn);
}

static enum vs_err keep_replaced(struct restore *r, struct bytes name)
{
	struct object_entry e;
	enum vs_err err = r->out.entries ? VS_OK : begin_keeping(r);

	if (err)
		return err;
	/* Another restore has chosen the same directory. */
	if (!object_lookup(r->fs->keys, r->out.to, name, &e)) {
		r->out.to = 0;
		return VS_ERR_COND;
	}
	err = staging_txn_move(r->fs->keys, &r->txn, &r->out, name);
	if (err == VS_ERR_BUSY)
		snprintf(r->result.busy, sizeof r->result.busy, "%.*s", (int)name.len,
			 (const char *)name.p);
	return err == VS_ERR_NOENT ? VS_ERR_COND : err;
}

/* A pending file comes into being at its commit, which is after the restore. */
static bool stays(struct restore *r, struct bytes name, uint64_t id)
{
	struct object_entry copy;
	struct object_raw raw;
	struct object o;

	return !object_get(r->fs->keys, id, &raw, &o) && o.session &&
	       object_lookup(r->fs->keys, r->staging.copies, name, &copy) == VS_ERR_NOENT;
}

static enum vs_err exchange_name(struct restore *r, struct bytes name)
{
	struct object_entry e;
	struct key k;
	enum vs_err err = object_lookup(r->fs->keys, r->dir, name, &e);

	if (!err && stays(r, name, e.object))
		return VS_OK;
	r->names++;
	if (err == VS_ERR_NOENT) {
		key_u64_name(&k, KEY_ENTRY, r->dir, name);
		txn_if_absent(&r->txn, &k);
	} else if (err || (err = keep_replaced(r, name))) {
		return err;
	}
	err = staging_txn_move(r->fs->keys, &r->txn, &r->in, name);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

/* Advance r->last to the next name of the root or of its copy.  VS_ERR_END. */
static enum vs_err next_root_name(struct restore *r)
{
	const uint64_t dirs[] = {r->dir, r->staging.copies};
	struct key next = {.len = 0};

	for (size_t i = 0; i < 2; i++) {
		struct key prefix, k;
		enum vs_err err;

		key_u64(&prefix, KEY_ENTRY, dirs[i]);
		key_u64_name(&k, KEY_ENTRY, dirs[i], key_name(key_bytes(&r->last)));
		key_advance(&k);
		err = object_first_key(r->fs->keys, &prefix, &k);
		if (err && err != VS_ERR_END)
			return err;
		if (!err && (!next.len ||
			     bytes_cmp(key_name(key_bytes(&k)), key_name(key_bytes(&next))) < 0))
			next = k;
	}
	r->last = next;
	return next.len ? VS_OK : VS_ERR_END;
}

static enum vs_err exchange_root_names(struct restore *r)
{
	enum vs_err err = VS_OK;

	r->last = r->done;
	while (!err && r->names < r->names_max && !(err = next_root_name(r)))
		err = exchange_name(r, key_name(key_bytes(&r->last)));
	r->complete = err == VS_ERR_END;
	return r->complete ? VS_OK : err;
}

static enum vs_err build_exchange(struct restore *r)
{
	struct bytes rest = r->rest;
	int64_t now = fs_now(r->fs);
	struct object_raw raw;
	struct object o;
	struct key dir;
	enum vs_err err = object_get(r->fs->keys, r->dir, &raw, &o);

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_NOTDIR : err;
	txn_reset(&r->txn);
	staging_txn_check(&r->staging, &r->txn);
	r->out = (struct staging_move){.from = r->dir, .to = r->out.to, .to_recovered = true};
	r->in = (struct staging_move){.from = r->staging.copies, .to = r->dir};
	r->names = 0;
	r->complete = true;
	err = r->name.len ? exchange_name(r, r->name) : exchange_root_names(r);
	/* A missing parent directory was created meanwhile; it is not ours to replace. */
	if (!err && r->out.entries && object_path_next(&rest).len && object_path_next(&rest).len)
		err = VS_ERR_BUSY;
	if (!err)
		err = dir_txn_change(r->fs, &r->txn, r->dir,
				     DIR_ADD | (r->out.entries ? DIR_REMOVE : 0), now);
	key_u64(&dir, KEY_OBJECT, r->dir);
	if (!r->name.len && r->complete && !r->result.partial)
		txn_if_value(&r->txn, &dir, bytes_of(raw.b, raw.len));
	if (r->complete)
		staging_txn_release(&r->staging, &r->txn);
	staging_txn_move_end(&r->txn, &r->out);
	staging_txn_move_end(&r->txn, &r->in);
	txn_max(&r->txn, &dir, OBJECT_OFF_MTIME, now);
	txn_max(&r->txn, &dir, OBJECT_OFF_CTIME, now);
	txn_add(&r->txn, &dir, OBJECT_OFF_CHANGE, 1);
	return err;
}

/* Tell the kernel about each name of the directory that the exchange changed. */
static void invalidate_names(struct restore *r)
{
	for (uint32_t i = 0; i < r->txn.effect_count; i++)
		if (r->txn.effects[i].kind == TXN_NAME_ADDED)
			vfs_changed(r->fs, r->dir, r->txn.effects[i].name, 0);
}

static enum vs_err exchange_some(struct restore *r, struct txn_result *result)
{
	uint32_t rounds = 0;
	enum vs_err err;

	do {
		*result = (struct txn_result){.failed_item = UINT32_MAX};
		err = build_exchange(r);
		if (!err)
			err = replica_propose(r->fs->replica, &r->txn, result);
		if (err == VS_ERR_COND && !result->failed_item)
			err = VS_ERR_STALE;
		if (err == VS_ERR_TOOBIG && r->names > 1) {
			r->names_max = r->names / 2;
			err = VS_ERR_COND;
		}
	} while (record_retry(&err, &rounds));
	if (err)
		return err;
	invalidate_names(r);
	r->done = r->last;
	r->result.replaced |= r->out.entries > 0;
	r->result.partial = !r->complete;
	return VS_OK;
}

static enum vs_err exchange(struct restore *r)
{
	struct txn_result result;
	enum vs_err err;

	/* An interruption now would leave the root half restored. */
	r->staging.progress = NULL;
	r->names_max = EXCHANGE_NAMES_MAX;
	txn_init(&r->txn);
	do
		err = exchange_some(r, &result);
	while (!err && !r->complete && !(err = staging_finish(&r->staging)));
	txn_fini(&r->txn);
	return err ? err : replica_sync(r->fs->replica, result.index);
}

static bool step_of_total(void *arg, uint64_t done, uint64_t total)
{
	const struct restore *r = arg;

	(void)total;
	return !r->progress || r->progress->step(r->progress->arg, done, r->result.files);
}

static enum vs_err perform(struct restore *r)
{
	const struct vs_progress copying = {step_of_total, r};
	enum vs_err err;

	r->staging.progress = &copying;
	err = copy(r);
	if (!err)
		err = exchange(r);
	r->staging.progress = NULL;
	staging_fini(&r->staging);
	r->result.bytes = r->staging.bytes; /* counts hard links once */
	/* If these fail, vfs_restore_sweep finishes them.  That of release 0.2.0 does not seal. */
	if (!err && r->result.replaced)
		(void)!vfs_restore_seal(r->fs, r->out.to, r->progress);
	if (r->staging.top && err != VS_ERR_NO_QUORUM)
		(void)!vfs_restore_discard(r->fs, r->staging.top, r->progress);
	return err;
}

static enum vs_err run(struct fs *fs, uint64_t snapshot, struct bytes path, bool only_plan,
		       const struct vs_progress *progress, struct restore_result *out)
{
	struct restore *r = calloc(1, sizeof *r);
	enum vs_err err;

	out->partial = false;
	if (!r)
		return VS_ERR_NOMEM;
	r->fs = fs;
	r->progress = progress;
	r->staging =
		(struct staging){.live = fs->keys, .snapshot = snapshot, .session = fs->session};
	err = replica_snapshot_open(fs->replica, snapshot, &r->staging.view);
	if (!err)
		err = locate(r, path);
	if (!err)
		err = check_replaceable(r);
	if (!err)
		err = count_restored(r);
	if (!err && only_plan)
		r->result.replaced = r->result.replaced_files > 0;
	else if (!err)
		err = perform(r);
	r->result.space_short = r->result.replaced && space_evicts(fs, fs->chunk_bytes);
	*out = r->result;
	replica_snapshot_close(fs->replica, r->staging.view);
	free(r);
	return err;
}

enum vs_err vfs_restore(struct fs *fs, uint64_t snapshot, struct bytes path,
			const struct vs_progress *progress, struct restore_result *out)
{
	return run(fs, snapshot, path, false, progress, out);
}

enum vs_err vfs_restore_plan(struct fs *fs, uint64_t snapshot, struct bytes path,
			     const struct vs_progress *progress, struct restore_result *out)
{
	return run(fs, snapshot, path, true, progress, out);
}
