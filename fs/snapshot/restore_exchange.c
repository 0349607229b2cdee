/*
 * Putting the copy of a restore in place.
 *
 * The live tree and the copy are walked together, in name order.  Where both have a directory, the
 * walk descends.  Any other live entry moves to /.recovered, and that of the copy takes its place.
 * A transaction takes as many steps as fit, and records how far the walk has come.  A resumed walk
 * begins again, and up to that position only gives the directories their attributes.
 */
#include "engine/object/object_versions.h"
#include "fs/ops/ops.h"
#include "fs/snapshot/restore_int.h"

#include <stdio.h>
#include <stdlib.h>

#define STEPS_MAX 1024u  /* more than any transaction holds */
#define STRICT_ROUNDS 4u /* attempts that fail if a directory has changed at all */
#define RENEW_MS 2000u
#define DEPTH_MAX (1u << 20) /* a confined client can make a cycle of parents */

struct entry_name {
	uint16_t len;
	char text[KEY_NAME_MAX];
};

/* A directory that both trees have. */
struct level {
	uint64_t live, copy;
	uint64_t mirror;        /* stands for it in /.recovered; 0: none yet */
	struct entry_name name; /* in the level above */
};

/* The walk has passed that name of levels[depth]. */
struct position {
	size_t depth;
	struct entry_name last;
	bool is_complete;
	bool is_behind; /* the position of the record that is resumed */
};

struct exchange {
	struct restore *r;
	struct keyspace *keys;
	struct level *levels;
	size_t levels_cap;
	struct position done; /* by the transactions so far */
	/* The transaction under construction. */
	struct txn txn;
	struct position next;
	struct staging_move out, in; /* in levels[next.depth] */
	uint32_t steps, steps_max, rounds;
	uint64_t renewed_ms; /* the mark of the staging directory */
	bool replaces;
	uint32_t finished_count;
	struct {
		uint64_t live, copy;
	} finished[STEPS_MAX];
};

static struct bytes name_bytes(const struct entry_name *name)
{
	return bytes_of(name->text, name->len);
}

static void name_set(struct entry_name *name, struct bytes text)
{
	vs_assert(text.len <= sizeof name->text);
	memcpy(name->text, text.p, text.len);
	name->len = (uint16_t)text.len;
}

/* --- the record --- */

static bool may_record(const struct restore *r)
{
	return replica_feature_level(r->fs->replica) >= RESTORE_RECORD_LEVEL;
}

/* These come first in a transaction, so that propose can tell them from other conditions. */
static void txn_check_holder(const struct restore *r, struct txn *t)
{
	staging_txn_check(&r->staging, t);
	if (r->whole)
		staging_txn_check(r->whole->staging, t);
}

static void txn_record(const struct exchange *x, struct txn *t, const struct position *at)
{
	const struct restore *r = x->r;

	restore_record_txn_put(t,
			       &(struct restore_record){
				       .top = r->staging.top,
				       .volume = r->staging.volume,
				       .dir = r->dir,
				       .copies = r->staging.copies,
				       .flags = (r->staging.omits_volumes ? RESTORE_OMITS_VOLUMES
									  : 0) |
						(r->lacks_settings ? RESTORE_LACKS_SETTINGS : 0),
				       .above = r->above,
				       .rest = r->rest,
				       .position = at->is_complete ? 0 : x->levels[at->depth].copy,
				       .last = name_bytes(&at->last)});
}

/* With the part's first change, the whole moves on to the next one.  at may be NULL. */
static enum vs_err VS_MUST_USE propose(struct exchange *x, struct txn *t, const struct position *at)
{
	struct txn_result outcome = {.failed_item = UINT32_MAX};
	struct restore *r = x->r;
	enum vs_err err;

	if (at)
		txn_record(x, t, at);
	if (r->whole)
		restore_record_txn_put(t, &(struct restore_record){.top = r->whole->staging->top,
								   .snapshot = r->whole->snapshot,
								   .volume = r->staging.volume});
	err = txn_is_empty(t) ? VS_OK : keyspace_propose(x->keys, t, &outcome);
	if (err)
		return err == VS_ERR_COND && outcome.failed_item <= (r->whole ? 1u : 0u)
			       ? VS_ERR_STALE
			       : err;
	r->is_recorded |= at != NULL;
	if (r->whole)
		r->whole->is_recorded = true;
	return VS_OK;
}

/* After a crash, nothing else would give the directory its permissions back. */
static enum vs_err VS_MUST_USE record_before_narrowing(struct exchange *x, uint64_t live,
						       uint64_t copy)
{
	bool narrows = false;
	struct txn t;
	enum vs_err err = x->r->is_recorded || !may_record(x->r)
				  ? VS_OK
				  : restore_would_narrow(x->r->fs, live, copy, &narrows);

	if (err || !narrows)
		return err;
	txn_init(&t);
	txn_check_holder(x->r, &t);
	err = propose(x, &t, &x->done);
	txn_fini(&t);
	return err;
}

void restore_renew_whole(struct fs *fs, struct restore_whole *w)
{
	if (!w || fs_now_ms(fs) - w->renewed_ms < RENEW_MS)
		return;
	w->renewed_ms = fs_now_ms(fs);
	(void)!staging_finish(w->staging); /* the next exchange finds out */
}

/* --- directories of /.recovered --- */

/* An empty one may have expired. */
static bool has_mirror(const struct exchange *x, size_t depth)
{
	const uint64_t mirror = x->levels[depth].mirror;

	return mirror && !object_get(x->keys, mirror, &(struct object_raw){0}, &(struct object){0});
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
		object_recover_dirs(x->keys, path, top->live, time_name, &r->mirror);

	snprintf(r->result.recovered, sizeof r->result.recovered, "%.*s%s.recovered%s/%s",
		 (int)volume.len, (const char *)volume.p, volume.len ? "/" : "",
		 object_lookup(x->keys, object_top_of(r->staging.volume), bytes_text(".recovered"),
			       &e)
			 ? ""
			 : ".veristore",
		 time_name);
	top->mirror = r->mirror;
	return err;
}

/* Another restore has chosen the same directory, so the next attempt begins a new one. */
static enum vs_err VS_MUST_USE give_up_mirrors(struct exchange *x)
{
	for (size_t depth = 0; depth < x->levels_cap; depth++)
		x->levels[depth].mirror = 0;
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
	return err == VS_ERR_EXIST ? give_up_mirrors(x) : err;
}

/* --- one entry --- */

static enum vs_err VS_MUST_USE keep_replaced(struct exchange *x, struct bytes name, uint64_t id)
{
	struct object_entry e;
	struct key top;
	enum vs_err err = x->out.to ? VS_OK : make_mirrors(x);

	if (!err && !x->replaces) {
		key_u64(&top, KEY_OBJECT, x->r->staging.top);
		txn_max(&x->txn, &top, OBJECT_OFF_RDEV, (int64_t)x->r->mirror);
		err = object_txn_seal_begin(x->keys, &x->txn, id);
	}
	if (err)
		return err;
	x->replaces = true;
	x->out.to = x->levels[x->next.depth].mirror;
	if (!object_lookup(x->keys, x->out.to, name, &e))
		return give_up_mirrors(x);
	err = staging_txn_move(x->keys, &x->txn, &x->out, name);
	if (!err)
		err = restore_txn_seal_file(x->r->fs, &x->txn, id);
	return err == VS_ERR_NOENT ? VS_ERR_COND : err;
}

/* live: the object that has the name, or 0. */
static enum vs_err VS_MUST_USE exchange_entry(struct exchange *x, struct bytes name, uint64_t live)
{
	enum vs_err err = live ? keep_replaced(x, name, live) : VS_OK;
	struct key k;

	key_u64_name(&k, KEY_ENTRY, x->in.to, name);
	if (!live)
		txn_if_absent(&x->txn, &k);
	if (!err)
		err = staging_txn_move(x->keys, &x->txn, &x->in, name);
	return err == VS_ERR_NOENT ? VS_OK : err;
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

static enum vs_err VS_MUST_USE add_level(struct exchange *x)
{
	const size_t cap = 2 * x->levels_cap + 8;
	struct level *more;

	if (x->next.depth + 1 < x->levels_cap)
		return VS_OK;
	more = realloc(x->levels, cap * sizeof *more);
	if (!more)
		return VS_ERR_NOMEM;
	memset(more + x->levels_cap, 0, (cap - x->levels_cap) * sizeof *more);
	x->levels = more;
	x->levels_cap = cap;
	return VS_OK;
}

static enum vs_err VS_MUST_USE descend(struct exchange *x, const struct object_entry *live,
				       uint64_t copy)
{
	enum vs_err err = end_moves(x);

	object_txn_if_entry(&x->txn, x->in.to, name_bytes(&x->next.last), live);
	if (!err)
		err = add_level(x);
	if (err)
		return err;
	x->levels[++x->next.depth] = (struct level){live->object, copy, 0, x->next.last};
	x->next.last.len = 0;
	begin_moves(x);
	/* First, so that /.recovered keeps the present permissions. */
	err = make_mirrors(x);
	if (!err)
		err = record_before_narrowing(x, live->object, copy);
	if (!err)
		err = restore_narrow_access(x->r->fs, live->object, copy);
	return err ? err : require_unchanged(x, live->object);
}

/* There is no operation that sets a field, so it first goes far below any time. */
static void txn_set_time(struct txn *t, const struct key *k, uint16_t off, int64_t was_ns,
			 int64_t time_ns)
{
	const int64_t low_ns = time_ns < INT64_MIN / 4 ? time_ns : INT64_MIN / 2;

	txn_add(t, k, off, (int64_t)((uint64_t)low_ns - (uint64_t)was_ns));
	txn_max(t, k, off, time_ns);
}

static enum vs_err VS_MUST_USE ascend(struct exchange *x)
{
	const struct level *l = &x->levels[x->next.depth];
	struct object_raw raw;
	struct object live, copy;
	struct key k;
	enum vs_err err = end_moves(x);

	if (!err)
		err = object_get(x->keys, l->copy, &raw, &copy);
	if (!err)
		err = object_get(x->keys, l->live, &raw, &live);
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_NOTDIR : err;
	key_u64(&k, KEY_OBJECT, l->live);
	txn_set_time(&x->txn, &k, OBJECT_OFF_MTIME, live.mtime_ns, copy.mtime_ns);
	txn_set_time(&x->txn, &k, OBJECT_OFF_ATIME, live.atime_ns, copy.atime_ns);
	txn_max(&x->txn, &k, OBJECT_OFF_CTIME, fs_now(x->r->fs));
	/* As a rename does, this dates the directory and all that is below it. */
	txn_max(&x->txn, &k, OBJECT_OFF_RDEV, (int64_t)keyspace_date_ns(x->keys));
	txn_add(&x->txn, &k, OBJECT_OFF_CHANGE, 1);
	x->finished[x->finished_count].live = l->live;
	x->finished[x->finished_count++].copy = l->copy;
	x->next.last = l->name;
	x->next.depth--;
	begin_moves(x);
	return VS_OK;
}

/* --- the walk --- */

/* The next name of the present level on either side.  VS_ERR_END. */
static enum vs_err VS_MUST_USE find_next_name(const struct exchange *x, struct entry_name *out)
{
	const struct level *l = &x->levels[x->next.depth];
	const uint64_t dirs[] = {l->live, l->copy};

	if (!x->next.depth && x->r->name.len) {
		name_set(out, x->r->name);
		return x->next.last.len ? VS_ERR_END : VS_OK;
	}
	out->len = 0;
	for (size_t i = 0; i < 2; i++) {
		struct key prefix, k;
		enum vs_err err;

		key_u64(&prefix, KEY_ENTRY, dirs[i]);
		key_u64_name(&k, KEY_ENTRY, dirs[i], name_bytes(&x->next.last));
		key_advance(&k);
		err = object_first_key(x->keys, &prefix, &k);
		if (err && err != VS_ERR_END)
			return err;
		if (!err && (!out->len || bytes_cmp(key_name(key_bytes(&k)), name_bytes(out)) < 0))
			name_set(out, key_name(key_bytes(&k)));
	}
	return out->len ? VS_OK : VS_ERR_END;
}

static enum vs_err VS_MUST_USE look_up(const struct exchange *x, uint64_t dir, struct bytes name,
				       struct object_entry *out)
{
	const enum vs_err err = object_lookup(x->keys, dir, name, out);

	if (err == VS_ERR_NOENT)
		*out = (struct object_entry){0};
	return err == VS_ERR_NOENT ? VS_OK : err;
}

/* Whether the top entry of the copy only stands for a parent that was missing. */
static bool is_missing_parent(const struct exchange *x)
{
	struct bytes rest = x->r->rest;

	return !x->next.depth && object_path_next(&rest).len && object_path_next(&rest).len;
}

/* Pass a name that is done.  If it led to the position, a program has removed that directory. */
static enum vs_err VS_MUST_USE pass_again(struct exchange *x, const struct entry_name *name,
					  uint64_t copy)
{
	uint64_t dir = copy ? x->r->resumed->position : 0;

	for (uint32_t n = 0; dir && dir != copy && dir != x->r->staging.copies && n < DEPTH_MAX;
	     n++) {
		struct object_raw raw;
		struct object o;
		const enum vs_err err = object_get(x->keys, dir, &raw, &o);

		if (err)
			return err;
		dir = o.parent;
	}
	x->next.is_behind = !copy || dir != copy;
	x->next.last = *name;
	return VS_OK;
}

/* name: NULL at the end of the directory. */
static bool has_caught_up(const struct exchange *x, const struct entry_name *name)
{
	const struct restore_record *record = x->r->resumed;

	return x->levels[x->next.depth].copy == record->position &&
	       (!name || bytes_cmp(name_bytes(name), record->last) > 0);
}

/* For a name in the root, and what has it now.  VS_ERR_NOTSUP. */
static enum vs_err VS_MUST_USE require_unversioned(struct exchange *x, struct bytes name,
						   uint64_t live)
{
	const enum vs_err err = staging_check_unversioned(&x->r->staging, name);
	struct key k;

	key_u64_name(&k, KEY_XATTR, live, bytes_text(VERSIONING_XATTR));
	if (!err && live)
		txn_if_absent(&x->txn, &k);
	return err;
}

/* VS_ERR_END: the step belongs into the next transaction. */
static enum vs_err VS_MUST_USE take_step(struct exchange *x, size_t *lowest_depth)
{
	struct object_entry live = {0}, copy = {0};
	uint64_t volume = x->r->staging.volume;
	struct entry_name name;
	bool are_dirs;
	enum vs_err err = find_next_name(x, &name);

	if (x->next.is_behind && has_caught_up(x, err ? NULL : &name))
		x->next.is_behind = false;
	x->next.is_complete = err == VS_ERR_END && !x->next.depth;
	if (err == VS_ERR_END && x->next.depth) {
		*lowest_depth -= *lowest_depth == x->next.depth;
		return ascend(x);
	}
	if (!err)
		err = look_up(x, x->in.to, name_bytes(&name), &live);
	if (!err)
		err = look_up(x, x->in.from, name_bytes(&name), &copy);
	if (!err && x->in.to == OBJECT_ROOT)
		err = volume_of(x->keys, live.object, &volume);
	if (!err && x->in.to == OBJECT_ROOT)
		err = require_unversioned(x, name_bytes(&name), live.object);
	if (err == VS_ERR_NOTSUP && x->r->staging.omits_versioned) {
		x->next.last = name;
		return x->next.is_behind ? pass_again(x, &name, copy.object) : VS_OK;
	}
	if (err)
		return err;
	are_dirs = live.type == S_IFDIR >> 12 && copy.type == S_IFDIR >> 12;
	if (x->next.is_behind && (!are_dirs || volume != x->r->staging.volume))
		return pass_again(x, &name, copy.object);
	/* Each volume has a restore of its own.  One may also have been created or deleted since.
	 */
	if (volume != x->r->staging.volume) {
		x->next.last = name;
		return x->r->staging.omits_volumes ? VS_OK : VS_ERR_BUSY;
	}
	if (live.object && is_missing_parent(x))
		return VS_ERR_BUSY;
	if (!are_dirs) {
		x->next.last = name;
		return exchange_entry(x, name_bytes(&name), live.object);
	}
	/* Another attempt at this transaction needs the levels of x->done. */
	if (*lowest_depth < x->done.depth)
		return VS_ERR_END;
	x->next.last = name;
	return descend(x, &live, copy.object);
}

static enum vs_err VS_MUST_USE build(struct exchange *x)
{
	size_t lowest_depth = x->done.depth;
	enum vs_err err = object_get(x->keys, x->levels[x->done.depth].live,
				     &(struct object_raw){0}, &(struct object){0});

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_NOTDIR : err;
	txn_reset(&x->txn);
	txn_check_holder(x->r, &x->txn);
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

static void tell_kernel(const struct exchange *x)
{
	for (const struct txn_effect *e = x->txn.effects; e < x->txn.effects + x->txn.effect_count;
	     e++)
		if (e->kind == TXN_NAME_ADDED || e->kind == TXN_NAME_REMOVED)
			vfs_changed(x->r->fs, e->object, e->name, 0);
}

static enum vs_err VS_MUST_USE finish_directories(const struct exchange *x)
{
	enum vs_err err = VS_OK;

	for (uint32_t n = 0; n < x->finished_count && !err; n++) {
		err = restore_attributes(x->r, x->finished[n].live, x->finished[n].copy);
		vfs_changed(x->r->fs, x->finished[n].live, bytes_of("", 0), 0);
	}
	return err;
}

/* One transaction that does all needs no record, unless attributes have to follow it. */
static bool needs_record(const struct exchange *x)
{
	return !x->next.is_behind && may_record(x->r) &&
	       (x->r->is_recorded || !x->next.is_complete || x->finished_count);
}

static enum vs_err VS_MUST_USE exchange_some(struct exchange *x)
{
	struct restore_result *result = &x->r->result;
	enum vs_err err;

	x->rounds = 0;
	do {
		err = build(x);
		if (!err)
			err = propose(x, &x->txn, needs_record(x) ? &x->next : NULL);
		if (err == VS_ERR_TOOBIG && x->steps > 1) {
			x->steps_max = x->steps / 2;
			err = VS_ERR_COND;
		}
	} while (record_retry(&err, &x->rounds));
	if (err)
		return err;
	tell_kernel(x);
	x->done = x->next;
	result->replaced = x->r->mirror != 0;
	err = finish_directories(x);
	result->partial = err || !x->done.is_complete;
	return err;
}

/* Between two transactions: show that the restore is alive.  VS_ERR_INTR. */
static enum vs_err VS_MUST_USE renew(struct exchange *x)
{
	struct staging *g = &x->r->staging;

	if (fs_now_ms(x->r->fs) - x->renewed_ms < RENEW_MS)
		return !g->progress || g->progress->step(g->progress->arg, g->files, 0)
			       ? VS_OK
			       : VS_ERR_INTR;
	x->renewed_ms = fs_now_ms(x->r->fs);
	return staging_finish(g);
}

enum vs_err restore_exchange(struct restore *r)
{
	struct exchange *x = calloc(1, sizeof *x);
	enum vs_err err = x ? add_level(x) : VS_ERR_NOMEM;

	if (err) {
		free(x);
		return err;
	}
	x->r = r;
	x->keys = r->fs->keys;
	x->steps_max = STEPS_MAX;
	x->renewed_ms = fs_now_ms(r->fs);
	*x->levels = (struct level){.live = r->dir, .copy = r->staging.copies};
	x->done.is_behind = r->resumed != NULL;
	/* Its caller cannot interrupt it any more, and the copy no longer needs the snapshot. */
	r->staging.progress = r->resumed ? r->progress : NULL;
	r->staging.snapshot = 0;
	txn_init(&x->txn);
	do {
		restore_renew_whole(r->fs, r->whole);
		err = exchange_some(x);
	} while (!err && !x->done.is_complete && !(err = renew(x)));
	txn_fini(&x->txn);
	free(x->levels);
	free(x);
	return err;
}
