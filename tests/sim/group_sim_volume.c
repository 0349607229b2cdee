/*
 * group_sim_volume: the model's tree is one volume, and the data files and bursts are in another.
 * Each may begin as an old one, which is then upgraded beside the users and the faults.
 * group_check_store compares their usage with a recount (E60).
 */
#include "tests/sim/group_sim_int.h"

#include "engine/volume/volume.h"
#include "engine/volume/volume_upgrade.h"
#include "fs/coherence/notify.h"
#include "fs/record/record.h"

#include <stdio.h>
#include <sys/stat.h>

#define SIZE (UINT64_C(1) << 30) /* no run fills it */

static const char *const names[] = {"root", "work"};

static enum vs_err VS_MUST_USE commit(struct call *u, struct txn *t, const char *name, uint64_t id,
				      enum vs_err err)
{
	struct txn_result result;

	if (!err)
		err = replica_propose(u->fs->replica, t, &result);
	txn_fini(t);
	if (!err)
		vfs_changed(u->fs, OBJECT_ROOT, group_text(name), id);
	return err;
}

static enum vs_err VS_MUST_USE make_volume(struct call *u, uint32_t n, uint64_t *id)
{
	const struct object dir = {.mode = S_IFDIR | 0755,
				   .nlink = 2,
				   .parent = OBJECT_ROOT,
				   .uid = GM_ROOT};
	struct volume v = {.limit = {.bytes = SIZE, .files = UINT64_MAX},
			   .is_old = u->s->o.seed >> n & 1};
	uint64_t cookie = 0;
	struct txn t;
	enum vs_err err;

	snprintf(v.name, sizeof v.name, "%s", names[n]);
	err = volume_begin(replica_store(u->fs->replica), &v);
	*id = v.id;
	if (err == VS_ERR_EXIST && v.state == VOLUME_READY)
		return VS_OK;
	if (!err || err == VS_ERR_EXIST)
		err = keyspace_new_ids(u->fs->keys, 1, &cookie);
	if (err)
		return err;
	txn_init(&t);
	volume_txn_publish(&t, &v, &dir, cookie, 1);
	return commit(u, &t, v.name, 0, VS_OK);
}

enum vs_err group_volumes_make(struct call *u)
{
	const enum vs_err err = make_volume(u, 0, &u->s->root);

	return err ? err : make_volume(u, 1, &u->s->work);
}

static enum vs_err count_upgrade(void *sim, const struct volume *v)
{
	struct group_sim *s = sim;

	group_event(s, "volume %s is upgraded", v->name);
	s->counts.volume_upgrades++;
	return VS_OK;
}

void group_op_volume(struct call *u)
{
	struct volume v;
	enum vs_err err;

	if (rnd_chance(&u->rnd, 1, 2)) {
		err = volume_upgrade_all(replica_store(u->fs->replica), NULL, count_upgrade, u->s);
	} else if (!(err = volume_find(u->fs->keys, names[rnd_below(&u->rnd, 2)], &v))) {
		v.limit = (struct volume_usage){.bytes = SIZE + rnd_below(&u->rnd, SIZE),
						.files = UINT64_MAX};
		err = volume_resize(u->fs->keys, &v);
		u->s->counts.volume_resizes += !err;
	}
	group_event(u->s, "%u node %u changes a volume: %s", u->number, u->node, vs_err_name(err));
	if (err == VS_ERR_DQUOT)
		group_wrong(u->s, "E60: a volume seems to use more than a run writes");
}

static enum vs_err delete_volume(void *call, const struct volume *found)
{
	struct call *u = call;
	struct store *store = replica_store(u->fs->replica);
	struct volume v = *found;
	enum vs_err err = VS_OK;
	struct txn t;

	if (v.state != VOLUME_DELETING) {
		txn_init(&t);
		err = commit(u, &t, v.name, v.id, volume_txn_retire(store, &t, &v, 1));
	}
	v.state = VOLUME_DELETING;
	return err ? err : volume_purge(store, &v, NULL);
}

enum vs_err group_volumes_delete(struct call *u)
{
	return volume_each(u->fs->keys, delete_volume, u);
}
