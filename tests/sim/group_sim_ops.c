/* What users do, as the kernel would ask for it, and what the model hears of it. */
#include "tests/sim/group_sim_int.h"

#include "fs/ops/ops.h"
#include "tests/lib/alloc_sure.h"
#include "tests/lib/coop.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

/* A name is about to be made: false when there may be too many for the model. */
static bool take_room(struct group_sim *s)
{
	if (s->room)
		s->room--;
	return s->room;
}

/* False: the node is down.  Otherwise mesh_leave follows. */
static bool enter(struct call *u)
{
	const struct group_node *n = &u->s->node[u->node];

	if (!mesh_enter(u->s->m, u->node))
		return false;
	u->fs = n->fs;
	u->session = n->session;
	u->kc = (struct km_call){.k = n->kernel, .pid = u->number};
	group_call_begin(u);
	return true;
}

/* --- making --- */

static void op_make(struct call *u)
{
	struct gm_op op = {.kind = GM_MAKE, .tag = u->number, .mode = 0755};
	uint32_t what = (uint32_t)rnd_below(&u->rnd, 4), at;
	struct vfs_attr a;
	enum vs_err err;

	op.dir = group_pick_dir(u);
	op.name = group_pick_name(u);
	if (!group_prepare(u, &op) || !take_room(u->s))
		return;
	op.type = what < 2 ? GM_DIR : what == 2 ? GM_FILE : GM_SYMLINK;
	op.mode = op.type == GM_SYMLINK ? 0777 : 0700 + (uint16_t)rnd_below(&u->rnd, 64);
	at = group_begin(u, &op);
	if (op.type == GM_SYMLINK)
		err = vfs_symlink(u->fs, &u->c, group_id_of(u, op.dir), group_name(op.name),
				  group_text("to"), &a);
	else
		err = vfs_make(u->fs, &u->c, group_id_of(u, op.dir), group_name(op.name),
			       (op.type == GM_DIR ? S_IFDIR : S_IFREG) | op.mode, 0, &a);
	if (group_end(u, at, err) && !err)
		group_learn(u->s, &a);
}

/* Another kernel learns the id of a queued create only from a lookup. */
static bool reaches(struct call *u, const struct group_version *v)
{
	struct vfs_attr a;

	return !v->dir || !u->s->object[v->tag].is_queued ||
	       (!km_lookup(&u->kc, group_id_of(u, v->dir), group_name(v->name), &a) &&
		a.id == group_id_of(u, v->tag));
}

/* Keep a half-written file open, often until it is saved, and read it on the next node. */
static void linger(struct call *u, uint32_t tag)
{
	struct group_sim *s = u->s;
	struct call reader = *u;

	usleep((useconds_t)rnd_between(&u->rnd, 500, 2000) * GROUP_COMMIT_MS);
	reader.node = weather_next_mount(&s->weather, u->node);
	reader.node += !reader.node;
	if (s->peeking)
		return;
	s->peeking = true;
	rwlock_rdlock(&s->node[reader.node].moving);
	if (enter(&reader)) {
		if (reaches(&reader, &s->version[u->number]))
			group_read(&reader, tag);
		mesh_leave(s->m, reader.node);
	}
	rwlock_unlock(&s->node[reader.node].moving);
	s->peeking = false;
	(void)coop_group(u->node);
}

/*
 * Write the content of history entry `at`, close.  When a write fails what came before
 * it may be there all the same: who closes a file commits it.
 */
static enum vs_err write_file(struct call *u, struct vfs_handle *h, uint32_t at)
{
	struct gm_op *op = &u->s->history[at].op;
	struct group_version *v = &u->s->version[u->number];
	uint8_t *buf = alloc_sure(GM_CONTENT_MAX);
	uint32_t len = gm_size(op->value), half = (uint32_t)rnd_between(&u->rnd, 8, len);
	enum vs_err err;

	v->first_len = half;
	gm_fill(op->value, buf);
	err = vfs_write(u->fs, &u->c, h, 0, buf, half, false);
	km_changed(u->kc.k, vfs_handle_id(h));
	group_dawdle(u);
	if (rnd_chance(&u->rnd, 1, 6))
		linger(u, op->tag);
	if (!err)
		err = vfs_write(u->fs, &u->c, h, half, buf + half, len - half, false);
	if (err)
		op->value |= GM_PART;
	else
		err = vfs_flush(u->fs, &u->c, h);
	vfs_release(u->fs, h);
	if (!err && group_is_answer(u, err))
		v->end = ++u->s->moment;
	free(buf);
	return err;
}

static void begin_version(struct call *u, const struct gm_op *op)
{
	u->s->version[u->number] = (struct group_version){.tag = op->tag,
							  .dir = op->dir,
							  .name = op->name,
							  .node = u->node,
							  .opened_ns = coop_now_ns(),
							  .end = UINT64_MAX};
}

/*
 * A queued change of a new file took effect by the time of its close, or maybe never if that
 * failed, although its own node saw it.
 */
static void postpone(struct call *u, uint32_t at, bool closed)
{
	struct group_sim *s = u->s;

	s->history[at].op.known = closed;
	s->history[at].end = closed ? ++s->moment : UINT64_MAX;
	for (uint32_t n = 0; n < s->count; n++) {
		struct gm_op *op = &s->history[n].op;

		if (gm_only_reads(op) && op->session == u->session &&
		    (op->tag == u->number || op->seen.tag == u->number))
			op->kind = GM_KINDS;
	}
}

/* Returns the entry of the history. */
static uint32_t change_mode(struct call *u, const struct gm_op *op)
{
	const struct vfs_setattr a = {.set = VFS_SET_MODE, .mode = op->mode};
	const uint32_t at = group_begin(u, op);
	struct vfs_attr out;

	(void)group_end(u, at, vfs_setattr(u->fs, &u->c, group_id_of(u, op->tag), &a, &out));
	return at;
}

static void op_create(struct call *u)
{
	struct gm_op op = {.kind = GM_CREATE, .tag = u->number, .type = GM_FILE, .mode = 0644};
	struct vfs_handle *h;
	struct vfs_attr a;
	enum vs_err err;
	uint32_t at, created, changed = 0;
	const bool exclusive = u->number % 2;
	uint64_t expiries;
	bool known, is_create_queued, is_change_queued = false;

	op.dir = group_pick_dir(u);
	op.name = group_pick_name(u);
	if (!group_prepare(u, &op) || !take_room(u->s))
		return;
	expiries = replica_expiries(u->fs->replica);
	at = created = group_begin(u, &op);
	begin_version(u, &op);
	u->s->object[op.tag].is_queued = u->s->object[op.tag].is_written = true;
	err = vfs_create(u->fs, &u->c, group_id_of(u, op.dir), group_name(op.name), op.mode,
			 VFS_OPEN_WRITE | VFS_OPEN_TRUNC | (exclusive ? VFS_OPEN_EXCL : 0), &h, &a);
	is_create_queued = u->s->object[op.tag].is_queued = !err && !u->c.index;
	u->s->counts.queued_creates += is_create_queued;
	u->s->counts.client_queued_creates += is_create_queued && mesh_is_client(u->node);
	if (err)
		u->s->version[u->number].tag = 0;
	else
		km_changed(u->kc.k, group_id_of(u, op.dir));
	known = group_end(u, at, err);
	if (!err) {
		group_learn(u->s, &a);
		u->begin = ++u->s->moment;
		if (u->number % 3 != 1) {
			const uint64_t index = u->c.index;

			changed = change_mode(u, &(struct gm_op){.kind = GM_CHMOD,
								 .tag = op.tag,
								 .mode = 0640});
			is_change_queued = u->c.index == index && u->s->history[changed].op.known &&
					   !u->s->history[changed].op.err;
			u->s->counts.queued_changes += is_change_queued;
			km_changed(u->kc.k, a.id);
			u->begin = ++u->s->moment;
		}
		at = group_begin(u, &(struct gm_op){.kind = GM_COMMIT,
						    .tag = op.tag,
						    .value = op.tag});
		err = write_file(u, h, at);
		known = group_end(u, at, err) && !err;
	}
	u->s->object[op.tag].is_queued = u->s->object[op.tag].is_written = false;
	/* Others pass a queue over only if its mount is dead or absent (V37). */
	if (!known || expiries != replica_expiries(u->fs->replica)) {
		if (is_create_queued)
			postpone(u, created, known);
		if (is_change_queued)
			postpone(u, changed, known);
	}
	if (!known)
		(void)group_begin(u, &(struct gm_op){.kind = GM_DISCARD, .tag = op.tag});
}

/* The model does not know that an absent mount's new file is out of reach until it returns. */
static bool is_suspended(struct call *u, uint32_t tag)
{
	struct object o;

	return !object_get(u->fs->keys, group_id_of(u, tag), &(struct object_raw){0}, &o) &&
	       object_is_abandoned(&o) && (o.flags & OBJECT_SUSPENDED);
}

static void op_replace(struct call *u)
{
	struct gm_op op = {.kind = GM_REPLACE, .value = u->number};
	struct vfs_handle *h;
	enum vs_err err;
	uint32_t at;

	op.tag = group_pick(u, 1u << GM_FILE);
	if (!op.tag || !group_prepare(u, &op) || u->s->object[op.tag].is_written)
		return;
	u->s->object[op.tag].is_written = true;
	at = group_begin(u, &op);
	begin_version(u, &op);
	err = vfs_open(u->fs, &u->c, group_id_of(u, op.tag), VFS_OPEN_WRITE | VFS_OPEN_TRUNC, &h);
	if (!err)
		err = write_file(u, h, at);
	else
		u->s->version[u->number].end = ++u->s->moment;
	u->s->object[op.tag].is_written = false;
	if (!group_end(u, at, err))
		(void)group_begin(u, &(struct gm_op){.kind = GM_SETTLE, .tag = op.tag});
	else if (err == VS_ERR_STALE && is_suspended(u, op.tag))
		u->s->history[at].op.kind = GM_KINDS;
}

/* --- names --- */

static void remove_name(struct call *u, const struct gm_op *op)
{
	struct km_removal r = {.kind = op->kind == GM_RMDIR ? KM_RMDIR : KM_UNLINK,
			       .dir = group_id_of(u, op->dir),
			       .name = group_name(op->name),
			       .flags = op->value};
	uint32_t at;

	if (op->kind == GM_RENAME) {
		r.kind = KM_RENAME;
		r.looks_up = true;
		r.gap_us = u->kc.delay_us;
		r.to_dir = group_id_of(u, op->to_dir);
		r.to_name = group_name(op->to_name);
	}
	if (!group_prepare(u, op))
		return;
	at = group_begin(u, op);
	(void)group_end(u, at, km_remove(&u->kc, &u->c, &r));
}

static void op_remove(struct call *u)
{
	struct gm_op op = {.kind = rnd_chance(&u->rnd, 1, 3) ? GM_RMDIR : GM_UNLINK};

	op.dir = group_pick_dir(u);
	op.name = group_pick_name(u);
	remove_name(u, &op);
}

static void op_rename(struct call *u)
{
	static const uint32_t flags[] = {0, 0, 0, VFS_RENAME_NOREPLACE, VFS_RENAME_EXCHANGE};
	struct gm_op op = {.kind = GM_RENAME, .value = flags[rnd_below(&u->rnd, 5)]};

	op.dir = group_pick_dir(u);
	op.name = group_pick_name(u);
	op.to_dir = group_pick_dir(u);
	op.to_name = group_pick_name(u);
	remove_name(u, &op);
}

static void op_link(struct call *u)
{
	struct gm_op op = {.kind = GM_LINK};
	struct vfs_attr a;
	uint32_t at;

	op.tag = group_pick(u, 1u << GM_FILE | 1u << GM_SYMLINK);
	op.dir = group_pick_dir(u);
	op.name = group_pick_name(u);
	if (!op.tag || !group_prepare(u, &op) || !take_room(u->s))
		return;
	at = group_begin(u, &op);
	(void)group_end(u, at,
			vfs_link(u->fs, &u->c, group_id_of(u, op.tag), group_id_of(u, op.dir),
				 group_name(op.name), &a));
}

/* --- attributes --- */

static void op_chmod(struct call *u)
{
	struct gm_op op = {.kind = GM_CHMOD, .mode = 0700 + (uint16_t)rnd_below(&u->rnd, 64)};

	op.tag = group_pick(u, 1u << GM_FILE | 1u << GM_DIR);
	if (op.tag && group_prepare(u, &op))
		(void)change_mode(u, &op);
}

static void op_setxattr(struct call *u)
{
	struct gm_op op = {.kind = GM_SETXATTR, .value = u->number};
	uint32_t at;

	op.tag = group_pick(u, 1u << GM_FILE | 1u << GM_DIR);
	if (!op.tag || !group_prepare(u, &op))
		return;
	at = group_begin(u, &op);
	(void)group_end(u, at,
			vfs_setxattr(u->fs, &u->c, group_id_of(u, op.tag), group_text(GROUP_XATTR),
				     bytes_of(&op.value, sizeof op.value), 0));
}

static void op_check_data(struct call *u)
{
	enum vs_err err;

	if (!group_access(u, u->s->data.log) || !group_access(u, u->s->data.table) ||
	    group_may_be_stale(u))
		return;
	err = group_data_check(u);
	if (group_is_answer(u, err) && err)
		group_wrong(u->s, "P4: operation %u cannot read: %s", u->number, vs_err_name(err));
}

/* --- one operation --- */

static const struct {
	void (*run)(struct call *u);
	uint32_t weight;
	bool moves;    /* alone among the users of its node */
	uint32_t with; /* only in runs with one of these activities; 0: in all */
	bool needs_store;
} ops[] = {
	{op_make, 14, false, 0, false},
	{op_create, 14, true, 0, false},
	{op_replace, 10, true, 0, false},
	{op_remove, 14, true, 0, false},
	{op_rename, 16, true, 0, false},
	{op_link, 5, true, 0, false},
	{op_chmod, 4, false, 0, false},
	{op_setxattr, 3, false, 0, false},
	{group_op_getxattr, 3, false, 0, false},
	{group_op_lookup, 14, false, 0, false},
	{group_op_look, 8, false, 0, false},
	{group_op_read, 10, false, 0, false},
	{group_op_list, 8, false, 0, false},
	{group_op_append, 14, false, 0, false},
	{group_op_update, 14, false, 0, false},
	{group_op_count, 8, false, 0, false},
	{op_check_data, 3, false, 0, false},
	{group_op_burst, 6, false, 0, false},
	{group_op_visit, 12, false, 0, false},
	{group_op_object_get, 6, false, 0, false},
	{group_op_save, 16, false, GROUP_ACTIVITIES, false},
	{group_op_extend, 8, false, GROUP_ACTIVITIES, false},
	{group_op_discard, 4, false, GROUP_ACTIVITIES, false},
	{group_op_snapshot, 5, false, GROUP_SNAPSHOTS, true},
	{group_op_snapshot_read, 2, false, GROUP_SNAPSHOTS, false},
	{group_op_restore, 4, false, GROUP_SNAPSHOTS, true},
	{group_op_sweep, 1, false, GROUP_SNAPSHOTS, true},
	{group_op_backup, 3, false, GROUP_BACKUPS, true},
	{group_op_damage, 10, false, GROUP_DAMAGE, true},
	{group_op_maintain, 4, false, GROUP_DAMAGE, true},
	{group_op_tier, 6, false, GROUP_TIER, true},
	{group_op_copy, 1, false, GROUP_TIER, true},
	{group_op_object, 40, false, GROUP_OBJECTS, true},
	{group_op_volume, 2, false, GROUP_VOLUMES, true},
};
enum { OPS = sizeof ops / sizeof *ops };

static uint32_t weight_of(const struct group_sim *s, uint32_t op)
{
	return !ops[op].with || ops[op].with & s->with ? ops[op].weight : 0;
}

static uint32_t choose(struct call *u)
{
	uint64_t all = 0, at;
	uint32_t i = 0;

	for (uint32_t n = 0; n < OPS; n++)
		all += weight_of(u->s, n);
	at = rnd_below(&u->rnd, all);
	while (at >= weight_of(u->s, i))
		at -= weight_of(u->s, i++);
	return i;
}

static void take(struct rwlock *l, bool alone) NO_TSA
{
	(alone ? rwlock_wrlock : rwlock_rdlock)(l);
}

static void give(struct rwlock *l) NO_TSA
{
	rwlock_unlock(l);
}

void group_operation(struct group_sim *s)
{
	struct call u = {.s = s, .number = s->next++};
	struct group_node *n;
	uint32_t what;

	if (s->o.at)
		*s->o.at = u.number - GM_FIRST_TAG;
	if (s->o.skip && s->o.skip[u.number - GM_FIRST_TAG])
		return;
	u.rnd = rnd_of(s->o.seed ^ (uint64_t)u.number * 0xd1342543de82ef95u);
	u.node = group_pick_mount(s, &u.rnd);
	u.c = (struct vfs_call){.uid = u.number, .of_program = true};
	what = choose(&u);
	if (ops[what].needs_store && mesh_is_client(u.node))
		u.node = 1 + (uint32_t)rnd_below(&u.rnd, s->o.nodes);
	n = &s->node[u.node];
	take(&n->moving, ops[what].moves);
	if (enter(&u)) {
		if (u.node == s->fsync_mount)
			(rnd_chance(&u.rnd, 1, 4) ? group_op_burst : group_op_visit)(&u);
		else
			ops[what].run(&u);
		group_check_memory(&u);
		mesh_leave(s->m, u.node);
	}
	give(&n->moving);
	group_call_end(&u);
}
