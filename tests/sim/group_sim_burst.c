/*
 * Bursts of changes in a directory of their own, which are queued (fs/record/delegation.h), and
 * visitors from all mounts.  Step n of a burst writes a new file, renames it to "target", and makes
 * the directory "n".
 *
 *   P2  "target" is the whole file of one step
 *   P3  what is there is a prefix of the steps
 *   P4  it has all acknowledged steps.  With durability=fsync, those after the last sync may be
 *       missing, but only if their mount has died or has been absent.
 */
#include "tests/sim/group_sim_int.h"

#include "engine/snapshot/snapshot_file.h"
#include "fs/coherence/cache.h"
#include "fs/record/delegation.h"
#include "tests/lib/alloc_sure.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define STEPS_MAX 12u
#define CONTENT_MAX 100000u
#define MARK 0xb0u /* each byte of a file is this and its step */
#define NAME_MAX_LEN 24u

/* In the record, in one chunk, or in two. */
static uint32_t size_of(uint32_t step)
{
	return step % 7 == 0 ? CONTENT_MAX : step % 2 ? step : 3000 * step;
}

static struct bytes name_of(const char *prefix, uint32_t number, char out[NAME_MAX_LEN])
{
	snprintf(out, NAME_MAX_LEN, "%s%u", prefix, number);
	return group_text(out);
}

static enum vs_err VS_MUST_USE make_dir(struct call *u, uint64_t dir, struct bytes name,
					uint64_t *id)
{
	struct vfs_attr a = {0};
	enum vs_err err = cache_fresh(u->fs, dir, 0, NULL);

	if (!err)
		err = vfs_make(u->fs, &u->c, dir, name, S_IFDIR | 0755, 0, &a);
	*id = a.id;
	return err;
}

static bool has_succeeded(struct call *u, enum vs_err err)
{
	bool is_known;

	/* After the loss of its queue, a mount may report what that has left instead of the loss.
	 */
	if ((err == VS_ERR_EXIST || err == VS_ERR_NOENT) && delegation_refuses_changes(u->fs, 0))
		err = VS_ERR_LOST;
	is_known = group_is_write_answer(u, err);

	if (is_known && err)
		group_wrong(u->s, "P6: operation %u fails in a burst: %s", u->number,
			    vs_err_name(err));
	return is_known && !err;
}

/* --- the writer --- */

static enum vs_err VS_MUST_USE write_step(struct call *u, uint64_t dir, uint32_t step)
{
	const struct vfs_setattr mode = {.set = VFS_SET_MODE, .mode = 0600};
	struct vfs_handle *h;
	struct vfs_attr a;
	uint8_t *data;
	enum vs_err err = cache_fresh(u->fs, dir, 0, NULL);

	u->c.index = 0;
	if (!err)
		err = vfs_create(u->fs, &u->c, dir, group_text("new"), 0644,
				 VFS_OPEN_WRITE | (step % 2 ? VFS_OPEN_EXCL : 0), &h, &a);
	if (err)
		return err;
	u->s->counts.queued_creates += !u->c.index;
	u->s->counts.client_queued_creates += !u->c.index && mesh_is_client(u->node);
	data = memset(alloc_sure(size_of(step)), (int)(MARK | step), size_of(step));
	err = vfs_write(u->fs, &u->c, h, 0, data, size_of(step), false);
	if (!err)
		err = vfs_setattr(u->fs, &u->c, a.id, &mode, &a);
	if (rnd_chance(&u->rnd, 1, 4))
		group_dawdle(u);
	if (!err)
		err = vfs_flush(u->fs, &u->c, h);
	vfs_release(u->fs, h);
	free(data);
	return err;
}

static bool take_step(struct call *u, struct group_burst *b)
{
	const uint32_t step = ++b->begun;
	char name[NAME_MAX_LEN];
	enum vs_err err = write_step(u, b->dir, step);

	u->c.index = 0;
	if (!err)
		err = vfs_rename(u->fs, &u->c, b->dir, group_text("new"), b->dir,
				 group_text("target"), 0);
	u->s->counts.queued_renames += !err && !u->c.index;
	if (!err)
		err = make_dir(u, b->dir, name_of("", step, name), &(uint64_t){0});
	group_event(u->s, "%u node %u takes step %u of a burst: %s", u->number, u->node, step,
		    vs_err_name(err));
	if (!has_succeeded(u, err))
		return false;
	b->acknowledged = step;
	if (u->node != u->s->fsync_mount ||
	    (rnd_chance(&u->rnd, 1, 8) && has_succeeded(u, delegation_flush(u->fs))))
		b->durable = step;
	return true;
}

void group_op_burst(struct call *u)
{
	struct group_burst *b = &u->s->burst[u->number % GROUP_ROUND];
	const uint32_t steps = (uint32_t)rnd_between(&u->rnd, 2, STEPS_MAX);
	const uint64_t expiries = replica_expiries(u->fs->replica);
	char name[NAME_MAX_LEN];
	uint64_t dir;

	if (!has_succeeded(u, make_dir(u, u->s->work, name_of("burst", u->number, name), &dir)))
		return;
	*b = (struct group_burst){.dir = dir,
				  .expiries = expiries,
				  .number = u->number,
				  .node = u->node,
				  .session = u->session};
	u->s->last_burst = b;
	while (b->begun < steps && take_step(u, b))
		usleep((useconds_t)rnd_below(&u->rnd, 4000));
}

/* --- visitors --- */

static bool note_step(void *steps, const struct vfs_dirent *d)
{
	char name[NAME_MAX_LEN];

	for (uint32_t step = 1; step <= STEPS_MAX; step++)
		if (!bytes_cmp(d->name, name_of("", step, name)))
			*(uint32_t *)steps |= 1u << (step - 1);
	return true;
}

/* The last step that has made its directory. */
static enum vs_err VS_MUST_USE list_steps(struct call *u, const struct group_burst *b,
					  uint32_t *last)
{
	uint32_t steps = 0;
	enum vs_err err = cache_fresh(u->fs, b->dir, 0, NULL);

	if (!err)
		err = vfs_readdir(u->fs, b->dir, 0, NULL, false, note_step, &steps);
	*last = (uint32_t)__builtin_popcount(steps);
	if (!err && (steps & (steps + 1)))
		group_wrong(u->s, "P3: burst %u has left the steps %#x", b->number, steps);
	return err;
}

/* *step is 0 if there is no target.  VS_ERR_NOENT, VS_ERR_STALE: it was replaced meanwhile. */
static enum vs_err VS_MUST_USE read_target(struct call *u, const struct group_burst *b,
					   uint64_t *id, uint32_t *step)
{
	struct vfs_handle *h;
	struct vfs_attr a;
	uint8_t *data;
	size_t len = 0;
	enum vs_err err =
		cache_fresh_entry(u->fs, b->dir, group_text("target"), NULL, &(uint64_t){0});

	*step = 0;
	if (!err && (err = vfs_lookup(u->fs, b->dir, group_text("target"), &a)) == VS_ERR_NOENT)
		return VS_OK;
	if (!err)
		err = vfs_open(u->fs, &u->c, *id = a.id, VFS_OPEN_NOATIME, &h);
	if (err)
		return err;
	data = alloc_sure(CONTENT_MAX + 1);
	err = vfs_read(u->fs, h, 0, data, CONTENT_MAX + 1, &len);
	vfs_release(u->fs, h);
	*step = err || !len ? 0 : data[0] ^ MARK;
	if (!err && (!*step || len != size_of(*step) || memcmp(data, data + 1, len - 1) != 0))
		group_wrong(u->s, "P2: the target of burst %u has %zu bytes of step %u", b->number,
			    len, *step);
	free(data);
	return err;
}

/* *target is 0 if there is none. */
static enum vs_err VS_MUST_USE inspect(struct call *u, struct group_burst *b, uint64_t *target)
{
	const struct group_burst before = *b;
	uint32_t listed, read = 0;
	enum vs_err err = list_steps(u, b, &listed);

	*target = 0;
	if (!err)
		err = read_target(u, b, target, &read);
	group_event(u->s, "%u node %u finds steps %u and %u of burst %u: %s", u->number, u->node,
		    listed, read, b->number, vs_err_name(err));
	if (err || group_may_be_stale(u) || !group_is_answer(u, err))
		return err;
	if (listed < before.durable || read < before.durable || read > b->begun)
		group_wrong(u->s, "P1, P4: node %u finds steps %u and %u of burst %u, not %u",
			    u->node, listed, read, b->number, before.durable);
	/* The holder itself may lose its queue between the two. */
	if (read < listed && u->node != b->node)
		group_wrong(u->s, "P3: burst %u has made directory %u before its target", b->number,
			    listed);
	b->was_missed |= listed < before.acknowledged || read < listed;
	return VS_OK;
}

/* A visitor's changes conflict with the queue of an absent holder. */
void group_op_visit(struct call *u)
{
	const struct vfs_setattr mode = {.set = VFS_SET_MODE, .mode = 0640};
	struct group_burst *b = u->s->last_burst;
	char name[NAME_MAX_LEN];
	uint64_t target;
	enum vs_err err;

	if (!b)
		return;
	u->s->counts.recalled_bursts += delegation_is_foreign(u->fs, b->dir);
	err = inspect(u, b, &target);
	if (!err && target && rnd_chance(&u->rnd, 1, 2))
		err = vfs_setattr(u->fs, &u->c, target, &mode, &(struct vfs_attr){0});
	else if (!err && rnd_chance(&u->rnd, 1, 2))
		err = make_dir(u, b->dir, name_of("visit", u->number, name), &target);
	if (err != VS_ERR_NOENT && err != VS_ERR_STALE)
		(void)has_succeeded(u, err);
}

/* --- between the rounds --- */

enum vs_err group_is_burst_file(struct call *u, uint64_t id, bool *is)
{
	uint8_t *data = alloc_sure(CONTENT_MAX + 1);
	struct snapshot_file f;
	size_t len = 0;
	enum vs_err err = snapshot_file_get(u->fs->keys, id, &f);

	if (!err)
		err = snapshot_file_read(u->fs->keys, &f.o, 0, data, CONTENT_MAX + 1, &len);
	*is = !err && len && (data[0] ^ MARK) <= STEPS_MAX && len <= size_of(data[0] ^ MARK) &&
	      !memcmp(data, data + 1, len - 1);
	free(data);
	return err;
}

static bool was_away(struct group_sim *s, const struct group_burst *b)
{
	const struct group_node *n = &s->node[b->node];

	return n->session != b->session || !n->fs ||
	       replica_expiries(n->fs->replica) != b->expiries;
}

enum vs_err group_bursts_check(struct call *u)
{
	struct group_sim *s = u->s;

	s->last_burst = NULL;
	for (struct group_burst *b = s->burst; b < s->burst + GROUP_ROUND; b++) {
		const enum vs_err err = b->dir ? inspect(u, b, &(uint64_t){0}) : VS_OK;

		if (err)
			return err;
		if (b->was_missed && !was_away(s, b))
			group_wrong(s, "P4: steps of burst %u were missing, but node %u was there",
				    b->number, b->node);
		s->counts.missed_bursts += b->was_missed;
		*b = (struct group_burst){0};
	}
	return VS_OK;
}
