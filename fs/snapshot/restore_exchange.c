/*
 * Putting the copy of a restore in place.
 *
 * The walk first clears a directory: the live entries that the copy lacks move to /.recovered, and
 * the copy's directory gets marked (staging.h).  It then takes the entries of the copy in name
 * order.  Where both sides have a directory, it descends.  Any other entry takes the place of the
 * live one, which moves to /.recovered too.  A transaction takes as many steps as fit.
 *
 * So the copy holds what is left to do, and a resumed walk simply begins again.
 */
#include "engine/base/array.h"
#include "engine/object/object_versions.h"
#include "fs/ops/ops.h"
#include "fs/snapshot/restore_int.h"

#include <stdio.h>
#include <stdlib.h>

#define STEPS_MAX 1024u  /* more than any transaction holds */
#define STRICT_ROUNDS 4u /* attempts that fail if a directory has changed at all */

/* A directory that both trees have. */
struct level {
	uint64_t live, copy;
	uint64_t mirror;      /* stands for it in /.recovered; 0: none yet */
	struct vfs_name name; /* in the level above */
};

/* The walk has passed that name of levels[depth]. */
struct position {
	size_t depth;
	struct vfs_name last;
	bool is_clearing, is_complete;
};

struct exchange {
	struct restore *r;
	struct keyspace *keys;
	struct level *levels;
	size_t levels_cap;
	uint64_t mirror; /* of the first level that is in the volume of the copy */
	uint64_t *made;  /* directories of /.recovered that may have stayed empty */
	size_t made_count, made_cap;
	struct position done; /* by the transactions so far */
	/* The transaction under construction. */
	struct txn txn;
	struct position next;
	struct staging_move out, in; /* in levels[next.depth] */
	uint32_t steps, steps_max, rounds;
	bool replaces;
	uint32_t finished_count;
	uint64_t finished[STEPS_MAX][2]; /* live directories and their copies */
};

static struct bytes name_bytes(const struct vfs_name *name)
{
	return bytes_of(name->text, name->len);
}

/* is_all: t leaves nothing for after a crash. */
static enum vs_err VS_MUST_USE propose(struct restore *r, struct txn *t, bool is_all)
{
	const bool records = !is_all && !r->is_recorded && restore_may_record(r->fs);
	struct txn_result outcome = {.failed_item = UINT32_MAX};
	uint32_t first_check;
	enum vs_err err;

	if (records)
		restore_record_txn_put(t,
				       &(struct restore_record){.top = r->staging.top,
								.volume = r->staging.volume,
								.dir = r->dir,
								.copies = r->staging.copies,
								.lacks_settings = r->lacks_settings,
								.above = r->above,
								.rest = r->rest});
	/* From now on the part is done or has its own record, so the whole must not repeat it. */
	if (r->whole && !r->is_recorded)
		restore_record_txn_put(t, &(struct restore_record){.top = r->whole->top,
								   .snapshot = r->snapshot,
								   .volume = r->part + 1});
	if (restore_may_record(r->fs))
		restore_record_txn_note_change(t);
	first_check = t->items;
	staging_txn_check(&r->staging, t);
	if (r->whole)
		staging_txn_check(r->whole, t);
	err = txn_is_empty(t) ? VS_OK : keyspace_propose(r->fs->keys, t, &outcome);
	r->is_recorded |= records && !err;
	return err == VS_ERR_COND && outcome.failed_item >= first_check &&
			       outcome.failed_item < t->items
		       ? VS_ERR_STALE
		       : err;
}

/* --- directories of /.recovered --- */

/* An empty one may have expired. */
static bool has_mirror(const struct exchange *x, size_t depth)
{
	const uint64_t mirror = x->levels[depth].mirror;

	return mirror && !object_get(x->keys, mirror, NULL, &(struct object){0});
}

/* The first level that is in the volume of the copy. */
static size_t top_depth(const struct exchange *x)
{
	return x->r->dir == OBJECT_ROOT && x->r->staging.volume;
}

static enum vs_err VS_MUST_USE make_top_mirror(struct exchange *x)
{
	struct restore *r = x->r;
	struct level *top = &x->levels[top_depth(x)];
	const struct bytes path = top_depth(x) ? r->name : r->above;
	struct bytes rest = path;
	const struct bytes volume = r->staging.volume ? object_path_next(&rest) : bytes_text("");
	char time_name[OBJECT_TIME_NAME_MAX] = "";
	struct object_entry e;
	const enum vs_err err =
		object_recover_dirs(x->keys, path, top->live, time_name, &x->mirror);

	snprintf(r->result.recovered, sizeof r->result.recovered, "%.*s%s.recovered%s/%s",
		 (int)volume.len, (const char *)volume.p, volume.len ? "/" : "",
		 object_lookup(x->keys, object_top_of(r->staging.volume), bytes_text(".recovered"),
			       &e)
			 ? ""
			 : ".veristore",
		 time_name);
	top->mirror = x->mirror;
	return err;
}

/* Another restore has chosen the same directory, so the next attempt begins a new one. */
static enum vs_err VS_MUST_USE give_up_mirrors(struct exchange *x)
{
	for (size_t depth = 0; depth < x->levels_cap; depth++)
		x->levels[depth].mirror = x->mirror = 0;
	return VS_ERR_COND;
}

/* Create those of the present level and of all above it. */
static enum vs_err VS_MUST_USE make_mirrors(struct exchange *x)
{
	enum vs_err err = VS_OK;
	size_t depth = x->next.depth;

	vs_assert(depth >= top_depth(x));
	while (depth > top_depth(x) && !has_mirror(x, depth))
		depth--;
	if (depth == top_depth(x) && !has_mirror(x, depth))
		err = make_top_mirror(x);
	for (; !err && depth < x->next.depth; depth++) {
		struct level *below = &x->levels[depth + 1];
		uint64_t mirror = x->levels[depth].mirror;

		err = object_recover_subdir(x->keys, below->live, name_bytes(&below->name),
					    &mirror);
		below->mirror = err ? 0 : mirror;
	}
	if (!array_reserve(x->made, x->made_cap, x->made_count + 1))
		return VS_ERR_NOMEM;
	if (!err)
		x->made[x->made_count++] = x->levels[depth].mirror;
	return err == VS_ERR_EXIST ? give_up_mirrors(x) : err;
}

/* For as long as the directory has entries of both versions.  Its mirror gets the present mode. */
static enum vs_err VS_MUST_USE narrow_access(struct exchange *x, uint64_t live, uint64_t copy)
{
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	err = restore_txn_narrow(x->r, &t, live, copy);
	if (!err && !txn_is_empty(&t) && !(err = make_mirrors(x)) &&
	    !(err = propose(x->r, &t, false)))
		vfs_changed(x->r->fs, live, bytes_of("", 0), 0);
	txn_fini(&t);
	return err == VS_ERR_NOENT ? VS_ERR_COND : err;
}

/* --- one entry --- */

static enum vs_err VS_MUST_USE keep_replaced(struct exchange *x, struct bytes name, uint64_t id)
{
	struct object_entry e;
	struct key top;
	enum vs_err err = x->out.to ? VS_OK : make_mirrors(x);

	if (!err && !x->replaces) {
		key_u64(&top, KEY_OBJECT, x->r->staging.top);
		txn_max(&x->txn, &top, OBJECT_OFF_RDEV, (int64_t)x->mirror);
		err = object_txn_seal_begin(x->keys, &x->txn, id);
	}
	if (err)
		return err;
	x->replaces = true;
	x->out.to = x->levels[x->next.depth].mirror;
	if (!object_lookup(x->keys, x->out.to, name, &e))
		return give_up_mirrors(x);
	err = staging_txn_move(x->keys, &x->txn, &x->out, name);
	return err ? err : restore_txn_seal_file(x->r->fs, &x->txn, id);
}

/* Either side may have no object. */
static enum vs_err VS_MUST_USE exchange_entry(struct exchange *x, struct bytes name, uint64_t live,
					      const struct object_entry *copy, bool is_removal)
{
	enum vs_err err = live ? keep_replaced(x, name, live) : VS_OK;
	struct key k;

	key_u64_name(&k, KEY_ENTRY, x->in.to, name);
	if (!live)
		txn_if_absent(&x->txn, &k);
	if (is_removal)
		staging_txn_drop_removal(&x->txn, x->in.from, name, copy);
	else if (!err && copy->object)
		err = staging_txn_move(x->keys, &x->txn, &x->in, name);
	return err == VS_ERR_NOENT ? VS_ERR_COND : err;
}

/* --- one directory --- */

static void begin_moves(struct exchange *x)
{
	const struct level *l = &x->levels[x->next.depth];

	x->out = (struct staging_move){.from = l->live, .to_recovered = true};
	x->in = (struct staging_move){.from = l->copy, .to = l->live};
}

static enum vs_err VS_MUST_USE end_moves(struct exchange *x)
{
	const int64_t now = fs_now(x->r->fs);
	struct key dir;
	enum vs_err err;

	if (!x->in.entries && !x->out.entries)
		return VS_OK;
	err = dir_txn_change(x->r->fs, &x->txn, x->in.to,
			     DIR_ADD | (x->out.entries ? DIR_REMOVE : 0), now);
	staging_txn_move_end(&x->txn, &x->out);
	staging_txn_move_end(&x->txn, &x->in);
	key_u64(&dir, KEY_OBJECT, x->in.to);
	txn_max(&x->txn, &dir, OBJECT_OFF_MTIME, now);
	txn_max(&x->txn, &dir, OBJECT_OFF_CTIME, now);
	txn_add(&x->txn, &dir, OBJECT_OFF_CHANGE, 1);
	return err == VS_ERR_NOENT ? VS_ERR_NOTDIR : err;
}

/* A directory that programs keep changing must not hold the restore off for ever. */
static enum vs_err VS_MUST_USE require_unchanged(struct exchange *x, uint64_t dir)
{
	struct object_raw raw;
	struct object o;
	struct key k;
	const enum vs_err err = object_get(x->keys, dir, &raw, &o);

	key_u64(&k, KEY_OBJECT, dir);
	if (!err && x->rounds < STRICT_ROUNDS)
		txn_if_value(&x->txn, &k, bytes_of(raw.b, raw.len));
	return err == VS_ERR_NOENT ? VS_ERR_COND : err;
}

static enum vs_err VS_MUST_USE descend(struct exchange *x, const struct object_entry *live,
				       uint64_t copy, bool is_marked)
{
	enum vs_err err = end_moves(x);

	object_txn_if_entry(&x->txn, x->in.to, name_bytes(&x->next.last), live);
	if (err || !array_reserve(x->levels, x->levels_cap, x->next.depth + 2))
		return err ? err : VS_ERR_NOMEM;
	x->levels[x->next.depth + 1] =
		(struct level){live->object, copy, x->next.depth < top_depth(x) ? x->mirror : 0,
			       x->next.last};
	x->next = (struct position){.depth = x->next.depth + 1, .is_clearing = !is_marked};
	begin_moves(x);
	err = narrow_access(x, live->object, copy);
	return err ? err : require_unchanged(x, live->object);
}

static enum vs_err VS_MUST_USE ascend(struct exchange *x)
{
	const struct level *l = &x->levels[x->next.depth];
	struct object copy;
	struct key k;
	enum vs_err err = end_moves(x);

	if (!err)
		err = object_get(x->keys, l->copy, NULL, &copy);
	if (!err)
		err = object_get(x->keys, l->live, NULL, &(struct object){0});
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_NOTDIR : err;
	key_u64(&k, KEY_OBJECT, l->live);
	staging_txn_set_time(&x->txn, l->live, OBJECT_OFF_MTIME, copy.mtime_ns);
	staging_txn_set_time(&x->txn, l->live, OBJECT_OFF_ATIME, copy.atime_ns);
	txn_max(&x->txn, &k, OBJECT_OFF_CTIME, fs_now(x->r->fs));
	/* As a rename does, this dates the directory and all that is below it. */
	txn_max(&x->txn, &k, OBJECT_OFF_RDEV, (int64_t)keyspace_date_ns(x->keys));
	txn_add(&x->txn, &k, OBJECT_OFF_CHANGE, 1);
	x->finished[x->finished_count][0] = l->live;
	x->finished[x->finished_count++][1] = l->copy;
	x->next.last = l->name;
	x->next.depth--;
	begin_moves(x);
	return VS_OK;
}

/* --- the walk --- */

/* Advance *name to the next entry of dir.  VS_ERR_END. */
static enum vs_err VS_MUST_USE advance(struct fs *fs, uint64_t dir, struct vfs_name *name)
{
	char after[KEY_NAME_MAX + 1] = "";

	memcpy(after, name->text, name->len);
	return files_next_name(fs, dir, bytes_of(after, name->len + 1u), name);
}

/* The next name of the present level that has to change.  VS_ERR_END. */
static enum vs_err VS_MUST_USE find_next_name(struct exchange *x, struct vfs_name *out)
{
	const struct level *l = &x->levels[x->next.depth];

	*out = x->next.last;
	while (x->next.is_clearing) {
		enum vs_err err = advance(x->r->fs, l->live, out);

		if (!err)
			err = object_lookup(x->keys, l->copy, name_bytes(out),
					    &(struct object_entry){0});
		if (err && err != VS_ERR_END)
			return err == VS_ERR_NOENT ? VS_OK : err;
		if (err) {
			staging_txn_mark(&x->txn, l->copy, l->live, false);
			x->next.is_clearing = false;
			x->next.last.len = out->len = 0;
		}
	}
	return advance(x->r->fs, l->copy, out);
}

static enum vs_err VS_MUST_USE look_up(const struct exchange *x, uint64_t dir, struct bytes name,
				       struct object_entry *out)
{
	const enum vs_err err = object_lookup(x->keys, dir, name, out);

	if (err == VS_ERR_NOENT)
		*out = (struct object_entry){0};
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static bool is_dir(const struct object_entry *e)
{
	return e->type == S_IFDIR >> 12;
}

/* Whether the top entry of the copy only stands for a parent that was missing. */
static bool is_missing_parent(const struct exchange *x)
{
	struct bytes rest = x->r->rest;

	return !x->next.depth && object_path_next(&rest).len && object_path_next(&rest).len;
}

/*
 * For a name in the root, and what has it now.  Each volume has a restore of its own, and one may
 * also have been created or deleted since.  VS_ERR_BUSY, _NOTSUP: it must stay as it is.
 */
static enum vs_err VS_MUST_USE check_top_name(struct exchange *x, struct bytes name, uint64_t live)
{
	uint64_t volume;
	struct key k;
	enum vs_err err = volume_of(x->keys, live, &volume);

	if (!err)
		err = staging_check_unversioned(&x->r->staging, name);
	if (err || volume != x->r->staging.volume)
		return err ? err : VS_ERR_BUSY;
	key_u64_name(&k, KEY_XATTR, live, bytes_text(VERSIONING_XATTR));
	if (live)
		txn_if_absent(&x->txn, &k);
	return VS_OK;
}

/* VS_ERR_END: the step belongs into the next transaction. */
static enum vs_err VS_MUST_USE take_step(struct exchange *x, size_t *lowest_depth)
{
	struct object_entry live = {0}, copy = {0};
	struct restore *r = x->r;
	struct vfs_name name;
	enum staging_role role = STAGING_COMPLETE;
	enum vs_err err = find_next_name(x, &name);

	x->next.is_complete = err == VS_ERR_END && !x->next.depth;
	if (err == VS_ERR_END && x->next.depth) {
		*lowest_depth -= *lowest_depth == x->next.depth;
		return ascend(x);
	}
	if (!err)
		err = look_up(x, x->in.to, name_bytes(&name), &live);
	if (!err)
		err = look_up(x, x->in.from, name_bytes(&name), &copy);
	if (!err && copy.object)
		err = staging_get_role(x->keys, copy.object, live.object, &role);
	if (err)
		return err;
	if (is_dir(&live) && is_dir(&copy) && *lowest_depth < x->done.depth)
		return VS_ERR_END; /* another attempt at this one needs the levels of x->done */
	x->next.last = name;
	if (!x->next.depth && r->name.len && bytes_cmp(name_bytes(&name), r->name) != 0)
		return VS_OK;
	if (x->in.to == OBJECT_ROOT && (err = check_top_name(x, name_bytes(&name), live.object)))
		return !r->name.len && (err == VS_ERR_BUSY || err == VS_ERR_NOTSUP) ? VS_OK : err;
	if (live.object && is_missing_parent(x))
		return VS_ERR_BUSY;
	r->has_missed |= role == STAGING_OUTDATED;
	if (role == STAGING_OUTDATED || role == STAGING_DONE)
		return VS_OK;
	if (is_dir(&live) && is_dir(&copy))
		return descend(x, &live, copy.object, role == STAGING_CHANGES);
	return exchange_entry(x, name_bytes(&name), live.object, &copy, role == STAGING_REMOVAL);
}

static enum vs_err VS_MUST_USE build(struct exchange *x)
{
	size_t lowest_depth = x->done.depth;
	enum vs_err err =
		object_get(x->keys, x->levels[x->done.depth].live, NULL, &(struct object){0});

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_NOTDIR : err;
	txn_reset(&x->txn);
	x->next = x->done;
	x->finished_count = 0;
	x->replaces = false;
	begin_moves(x);
	if (!x->r->name.len && !x->r->result.partial)
		err = require_unchanged(x, OBJECT_ROOT);
	for (x->steps = 0; !err && x->steps < x->steps_max; x->steps += !err)
		err = take_step(x, &lowest_depth);
	return !err || err == VS_ERR_END ? end_moves(x) : err;
}

/* --- the transactions --- */

static enum vs_err VS_MUST_USE finish_directories(struct exchange *x)
{
	enum vs_err err = VS_OK;

	txn_reset(&x->txn);
	for (uint32_t n = 0; n < x->finished_count && !err; n++) {
		const uint64_t live = x->finished[n][0], copy = x->finished[n][1];

		err = restore_attributes(x->r, live, copy);
		vfs_changed(x->r->fs, live, bytes_of("", 0), 0);
		/* A resumed walk has to find an outdated mark again. */
		if (!x->r->has_missed && !x->done.is_complete)
			staging_txn_mark_done(&x->txn, copy);
	}
	return err || txn_is_empty(&x->txn) ? err : propose(x->r, &x->txn, false);
}

static enum vs_err VS_MUST_USE exchange_some(struct exchange *x)
{
	struct restore_result *result = &x->r->result;
	const struct txn *t = &x->txn;
	enum vs_err err;

	x->rounds = 0;
	do {
		err = build(x);
		if (!err)
			err = propose(x->r, &x->txn, x->next.is_complete && !x->finished_count);
		if (err == VS_ERR_TOOBIG && x->steps > 1) {
			x->steps_max = x->steps * 3 / 4;
			err = VS_ERR_COND;
		}
	} while (record_retry(&err, &x->rounds));
	if (err)
		return err;
	for (const struct txn_effect *e = t->effects; e < t->effects + t->effect_count; e++)
		if (e->kind == TXN_NAME_ADDED || e->kind == TXN_NAME_REMOVED)
			vfs_changed(x->r->fs, e->object, e->name, 0);
	x->done = x->next;
	result->replaced |= x->replaces;
	err = finish_directories(x);
	result->partial = err || !x->done.is_complete;
	return err;
}

enum vs_err restore_exchange(struct restore *r)
{
	struct exchange *x = calloc(1, sizeof *x);
	enum staging_role role = STAGING_COMPLETE;
	enum vs_err err;

	if (!x || !array_reserve(x->levels, x->levels_cap, 1)) {
		free(x);
		return VS_ERR_NOMEM;
	}
	x->r = r;
	x->keys = r->fs->keys;
	x->steps_max = STEPS_MAX;
	*x->levels = (struct level){.live = r->dir, .copy = r->staging.copies};
	r->staging.snapshot = 0; /* the copy no longer needs it */
	txn_init(&x->txn);
	err = staging_get_role(x->keys, r->staging.copies, r->dir, &role);
	x->done.is_clearing = !r->name.len && role == STAGING_COMPLETE;
	while (!err && !(err = exchange_some(x)) && !x->done.is_complete)
		err = restore_step(r);
	while (err != VS_ERR_NO_QUORUM && x->made_count)
		object_remove_empty_recovered_dirs(x->keys, x->made[--x->made_count], false);
	if (!r->result.replaced)
		*r->result.recovered = 0;
	txn_fini(&x->txn);
	free(x->made);
	free(x->levels);
	free(x);
	return err;
}
