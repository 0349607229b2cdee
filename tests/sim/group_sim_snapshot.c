/* Named snapshots of the archive: taking, reading, restoring and deleting them. */
#include "tests/sim/group_sim_archive.h"

#include "engine/snapshot/snapshots.h"
#include "fs/ops/ops.h"
#include "fs/snapshot/restore.h"

#include <stdio.h>
#include <stdlib.h>

#define SNAPSHOTS_KEPT 3u

static bool may_exist(const struct archive_op *op)
{
	return op->kind == ARCHIVE_SNAPSHOT && !op->deleted;
}

static uint32_t snapshot_count(const struct group_archive *a)
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < a->count; i++)
		count += may_exist(&a->op[i]) && a->op[i].acknowledged;
	return count;
}

struct archive_op *archive_pick_snapshot(struct call *u)
{
	struct group_archive *a = u->s->archive;
	struct archive_op *chosen = NULL;
	uint32_t seen = 0;

	for (uint32_t i = 0; i < a->count; i++)
		if (may_exist(&a->op[i]) && !rnd_below(&u->rnd, ++seen))
			chosen = &a->op[i];
	return chosen;
}

struct search {
	struct bytes name;
	uint64_t id;
};

static enum vs_err match_name(void *arg, const struct snapshot_entry *e)
{
	struct search *s = arg;

	if (!bytes_cmp(e->name, s->name))
		s->id = e->id;
	return VS_OK;
}

/* A client learns the id only. */
static enum vs_err find_by_name(struct call *u, struct bytes name, struct snapshot_record *out)
{
	struct search s = {.name = name};
	enum vs_err err;

	if (!mesh_is_client(u->node))
		return snapshot_find(replica_store(u->fs->replica), 0, name, out);
	err = snapshot_list(u->fs->keys, 0, match_name, &s);
	*out = (struct snapshot_record){.id = s.id};
	return err || s.id ? err : VS_ERR_NOENT;
}

enum vs_err archive_find_snapshot(struct call *u, const struct archive_op *snapshot,
				  struct snapshot_record *out)
{
	char name[ARCHIVE_NAME_MAX];
	enum vs_err err = find_by_name(u, archive_name(snapshot->number, name), out);

	if (err == VS_ERR_NOENT && snapshot->acknowledged && snapshot->end < u->begin &&
	    !snapshot->deleting)
		group_wrong(u->s, "P1: node %u has lost snapshot %u", u->node, snapshot->number);
	return err;
}

enum vs_err archive_check_snapshot(struct group_sim *s, struct archive_op *snapshot,
				   struct keyspace *keys, const char *what)
{
	struct archive_view view;
	enum vs_err err = archive_read(s, keys, &view);

	if (!err && !snapshot->view.has) {
		archive_check_view(s, &view, (struct archive_span){snapshot->begin, snapshot->end},
				   what);
		snapshot->view = view;
		return VS_OK;
	}
	if (!err && view.digest != snapshot->view.digest)
		group_wrong(s, "P2: %s: snapshot %u has changed", what, snapshot->number);
	free(view.has);
	return err;
}

static enum vs_err VS_MUST_USE read_snapshot(struct call *u, struct archive_op *snapshot,
					     uint64_t *id)
{
	struct snapshot_record record;
	struct keyspace *view;
	enum vs_err err = archive_find_snapshot(u, snapshot, &record);

	if (!err)
		err = replica_snapshot_open(u->fs->replica, record.id, &view);
	if (err)
		return err;
	*id = record.id;
	err = archive_check_snapshot(u->s, snapshot, view, "a snapshot");
	replica_snapshot_close(u->fs->replica, view);
	u->s->counts.snapshot_reads += !err;
	return err;
}

/* Only a snapshot that is being deleted, or was never taken, may fail to serve. */
static void expect_success(struct call *u, const struct archive_op *snapshot, enum vs_err err)
{
	bool uncertain = snapshot->deleting || !snapshot->acknowledged || snapshot->end > u->begin;

	if (group_is_answer(u, err) && err &&
	    !(uncertain && (err == VS_ERR_NOENT || err == VS_ERR_STALE)))
		group_wrong(u->s, "P5: operation %u on snapshot %u fails: %s", u->number,
			    snapshot->number, vs_err_name(err));
}

/* As veristore-admin begins a change.  False: it gives up. */
static bool may_change(struct call *u)
{
	return !replica_barrier(u->fs->replica);
}

static void take(struct call *u)
{
	struct archive_op *op = archive_begin(u, ARCHIVE_SNAPSHOT, 0);
	struct snapshot_record record;
	char name[ARCHIVE_NAME_MAX];
	enum vs_err err =
		snapshot_create(replica_store(u->fs->replica), 0, archive_name(u->number, name),
				SNAPSHOT_MANUAL, true, &record);

	u->s->counts.snapshots += archive_end(u, op, "snapshot create", err);
	/* A transaction that keeps losing races gives up. */
	if (err != VS_ERR_COND && op->end != ARCHIVE_OPEN && err)
		group_wrong(u->s, "P6: snapshot %u is refused: %s", u->number, vs_err_name(err));
}

static enum vs_err VS_MUST_USE drop(struct call *u, struct archive_op *snapshot)
{
	char name[ARCHIVE_NAME_MAX];
	enum vs_err err;

	snapshot->deleting = true;
	err = snapshot_delete(replica_store(u->fs->replica), 0,
			      archive_name(snapshot->number, name));
	group_event(u->s, "%u node %u snapshot delete %u: %s", u->number, u->node, snapshot->number,
		    vs_err_name(err));
	if (group_is_answer(u, err) && !err) {
		snapshot->deleted = true;
		u->s->counts.snapshot_deletes++;
	}
	return err;
}

void group_op_snapshot(struct call *u)
{
	struct archive_op *old;

	if (!may_change(u))
		return;
	old = snapshot_count(u->s->archive) < SNAPSHOTS_KEPT ? NULL : archive_pick_snapshot(u);
	if (old)
		expect_success(u, old, drop(u, old));
	else
		take(u);
}

void group_op_snapshot_read(struct call *u)
{
	struct archive_op *snapshot = archive_pick_snapshot(u);
	uint64_t id;
	enum vs_err err;

	if (!snapshot || replica_barrier(u->fs->replica))
		return;
	err = read_snapshot(u, snapshot, &id);
	group_event(u->s, "%u node %u reads snapshot %u: %s", u->number, u->node, snapshot->number,
		    vs_err_name(err));
	expect_success(u, snapshot, err);
}

/* The whole archive, one directory, or one file that the snapshot has. */
static void choose_path(struct call *u, struct archive_op *op, char *path, size_t cap)
{
	uint32_t file = archive_pick_file(u), dir = file % ARCHIVE_DIRS;

	if (op->source->view.has[file] && rnd_chance(&u->rnd, 1, 2)) {
		op->file = file;
		snprintf(path, cap, ARCHIVE_NAME "/%u/%u", dir, file);
	} else if (rnd_chance(&u->rnd, 2, 3)) {
		op->dirs = 1u << dir;
		snprintf(path, cap, ARCHIVE_NAME "/%u", dir);
	} else {
		op->dirs = (1u << ARCHIVE_DIRS) - 1;
		snprintf(path, cap, ARCHIVE_NAME);
	}
}

static bool is_overlapped(const struct group_archive *a, const struct archive_op *restore)
{
	for (const struct archive_op *op = a->op; op < a->op + a->count; op++)
		if (op != restore && op->kind == ARCHIVE_RESTORE && op->end > restore->begin)
			return true;
	return false;
}

void group_op_restore(struct call *u)
{
	struct archive_op *snapshot = archive_pick_snapshot(u), *op;
	struct restore_result result;
	char path[40], what[80];
	uint64_t id = 0;
	enum vs_err err;

	if (!snapshot || !may_change(u) || read_snapshot(u, snapshot, &id))
		return;
	op = archive_begin(u, ARCHIVE_RESTORE, 0);
	op->source = snapshot;
	choose_path(u, op, path, sizeof path);
	snprintf(what, sizeof what, "snapshot restore %u %s", snapshot->number, path);
	group_event(u->s, "%u node %u begins %s", u->number, u->node, what);
	err = vfs_restore(u->fs, id, group_text(path), NULL, &result);
	u->s->counts.restores += archive_end(u, op, what, err);
	if (result.goes_on)
		op->end = ARCHIVE_OPEN;
	/* A sweep may take this one for dead, and another restore may replace its parent. */
	if (err != VS_ERR_STALE &&
	    !((err == VS_ERR_PERM || err == VS_ERR_NOTDIR || err == VS_ERR_LOCKED) &&
	      is_overlapped(u->s->archive, op)))
		expect_success(u, snapshot, err);
}

/* The daemon does this periodically. */
void group_op_sweep(struct call *u)
{
	group_event(u->s, "%u node %u sweeps restores: %s", u->number, u->node,
		    vs_err_name(vfs_restore_sweep(u->fs, NULL)));
}

enum vs_err group_restores_finish(struct call *u)
{
	enum vs_err err = vfs_restore_sweep(u->fs, NULL);

	if (!err)
		err = vfs_restore_find_unfinished(u->fs, 0, NULL, 0);
	return err == VS_ERR_NOENT ? VS_OK : err ? err : VS_ERR_BUSY;
}

enum vs_err group_snapshots_check(struct call *u)
{
	const struct group_archive *a = u->s->archive;

	for (struct archive_op *op = a->op; op < a->op + a->count; op++) {
		uint64_t id;
		enum vs_err err =
			op->kind == ARCHIVE_SNAPSHOT ? read_snapshot(u, op, &id) : VS_ERR_NOENT;

		if (!err && op->deleted)
			group_wrong(u->s, "P1: snapshot %u is back", op->number);
		if (err && (err != VS_ERR_NOENT ||
			    (op->kind == ARCHIVE_SNAPSHOT && op->acknowledged && !op->deleting)))
			return err;
		op->deleted |= err == VS_ERR_NOENT;
	}
	return VS_OK;
}

enum vs_err group_snapshots_delete(struct call *u)
{
	const struct group_archive *a = u->s->archive;
	enum vs_err err = VS_OK;

	for (struct archive_op *op = a->op; op < a->op + a->count && !err; op++)
		if (may_exist(op))
			err = drop(u, op);
	if (!err)
		err = vfs_restore_sweep(u->fs, NULL);
	return err ? err : group_none_of(u, "B");
}
