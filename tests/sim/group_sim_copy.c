/*
 * Other stores that use the cluster's bucket: copied directories, old disk images, repaired stores
 * and restored metadata backups.  Each of them deletes all its files and runs for many grace
 * periods; group_sim_bucket.c checks that it deletes nothing in the bucket.
 */
#include "tests/sim/group_sim_tier.h"

#include "consensus/cluster/datadir.h"
#include "engine/repair/object_check.h"
#include "engine/repair/salvage.h"
#include "engine/snapshot/snapshots.h"
#include "engine/tier/tier_restore.h"
#include "fs/ops/ops.h"
#include "tests/lib/coop.h"

#define LIFE_S 100u /* longer than a backup's hold on the packs */
#define STEPS_MAX 50u
/* A fence that was under way when an image was taken does not make the image an old one. */
#define MARKERS_LATER 3u

static enum vs_err VS_MUST_USE open_store(struct env_mem *disk, struct store **out)
{
	const struct store_config config = {.env = env_mem_env(disk),
					    .cache_bytes = GROUP_CACHE_BYTES};
	struct store_report report;

	return store_open(&config, &report, out);
}

static enum vs_err delete_snapshot(void *store, const struct snapshot_entry *e)
{
	return snapshot_delete(store, 0, e->name);
}

static enum vs_err VS_MUST_USE delete_everything(struct group_sim *s, struct replica *r)
{
	const struct fs_config config = {.replica = r,
					 .dirty_bytes = FS_DIRTY_MIN,
					 .stepped = true};
	struct store_gc_result gc;
	struct call u = {.s = s};
	enum vs_err err = fs_new(&config, &u.fs);

	if (err)
		return err;
	err = snapshot_list(replica_keyspace(r), 0, delete_snapshot, replica_store(r));
	if (!err)
		err = group_volumes_delete(&u);
	if (!err)
		err = group_delete_all(&u);
	(void)fs_free(u.fs);
	return err ? err : store_gc(replica_store(r), NULL, &gc);
}

/* Its clock runs so fast that the original has no time to answer its marker. */
static void live_long(struct env_mem *disk, struct tier *tier)
{
	for (uint32_t second = 0; second < LIFE_S; second += 2 * TIER_GRACE_S) {
		bool more = true;

		for (uint32_t i = 0; i < STEPS_MAX && more && !tier_step_bucket(tier, &more); i++)
			;
		(void)!tier_step_backup(tier, &more);
		env_mem_advance(disk, 2 * TIER_GRACE_S * UINT64_C(1000000000));
	}
}

/* Mount it as a single node. */
static enum vs_err VS_MUST_USE run_copy(struct group_sim *s, struct env_mem *disk)
{
	struct replica_config config = {.stepped = true, .tier = &s->tier->copy.config};
	struct replica *r;
	enum vs_err err = open_store(disk, &config.store);

	if (err)
		return err;
	err = replica_open(&config, &r);
	if (!err) {
		err = delete_everything(s, r);
		live_long(disk, replica_tier(r));
		replica_close(r);
	}
	(void)store_close(config.store);
	return err;
}

/* What a snapshot of the running node's disk holds, on a machine without faults. */
static struct env_mem *take_image(struct call *u)
{
	struct env_mem *image = env_mem_clone(mesh_disk(u->s->m, u->node));

	env_mem_kill(image);
	env_mem_set_capacity(image, 0);
	env_mem_set_sync_hook(image, NULL, NULL);
	env_mem_reseed(image, rnd_next(&u->s->tier->rnd));
	return image;
}

/* --- copies and images --- */

static bool misuse(struct call *u, struct env_mem *disk, const char *what)
{
	char why[256];
	enum vs_err err = datadir_force_new_cluster(env_mem_env(disk));

	group_event(u->s, "%u %s becomes a cluster of its own: %s", u->number, what,
		    vs_err_name(err));
	if (!err)
		err = datadir_check_standalone(env_mem_env(disk), why, sizeof why);
	if (!err)
		err = run_copy(u->s, disk);
	env_mem_free(disk);
	return !err;
}

void group_op_copy(struct call *u)
{
	struct group_tier *t = u->s->tier;
	struct env_mem *disk;

	if (t->copy_runs || !(u->s->with & GROUP_OFFLINE))
		return;
	t->copy_runs = true;
	(void)coop_group(0);
	if (t->image && t->markers >= t->image_markers + MARKERS_LATER) {
		u->s->counts.images_run += misuse(u, t->image, "an old disk image");
		t->image = NULL;
	} else if (!t->image && rnd_chance(&u->rnd, 1, 2)) {
		t->image = take_image(u);
		t->image_markers = t->markers;
	} else {
		disk = take_image(u);
		env_mem_mark_copied(disk);
		u->s->counts.copies_run += misuse(u, disk, "a copied directory");
	}
	(void)coop_group(u->node);
	t->copy_runs = false;
}

/* --- repair --- */

static void repair_says(void *sim, const char *text)
{
	group_event(sim, "repair: %s", text);
}

static void damage_a_page(struct group_sim *s, struct env_mem *disk)
{
	uint64_t pages = 0;
	uint8_t byte;

	while (env_mem_peek(disk, "tree", &byte, 1, pages * TREE_PAGE))
		pages++;
	for (uint64_t i = 0; i <= pages / 4; i++)
		(void)env_mem_flip(disk, "tree", rnd_below(&s->tier->rnd, pages * TREE_PAGE), 1);
}

static enum vs_err VS_MUST_USE finish_repair(struct group_sim *s, struct store *store,
					     struct env *from, bool damaged)
{
	const struct object_check_config fsck = {.repair = true, .say = repair_says, .arg = s};
	struct tier_rebuild_result rebuilt;
	struct object_check_result checked;
	struct tier *tier;
	enum vs_err err = tier_open(store, &s->tier->copy.config, NULL, &tier);

	if (err)
		return err;
	err = tier_rebuild(tier, from, damaged, &rebuilt);
	tier_close(tier);
	s->counts.pack_indexes_rebuilt += rebuilt.packs;
	if (!err)
		err = cluster_forget(store);
	if (!err)
		err = object_sweep_sessions(store_keyspace(store), 0);
	if (!err)
		err = object_check(store, &fsck, &checked);
	if (!err && checked.left)
		group_wrong(s, "E5: a repaired store is not in order");
	return err;
}

/* As `veristore-admin repair` does. */
static enum vs_err VS_MUST_USE repair(struct group_sim *s, struct env *from, struct env_mem *to)
{
	const struct salvage_config config = {.from = from,
					      .to = env_mem_env(to),
					      .say = repair_says,
					      .arg = s};
	struct salvage_result result;
	struct store *store;
	enum vs_err err = salvage(&config, &result);

	if (!err)
		err = store_build_release(config.to);
	if (!err)
		err = open_store(to, &store);
	if (err)
		return err;
	err = finish_repair(s, store, from, result.lost_pages || result.lost_chunks);
	(void)store_close(store);
	return err;
}

enum vs_err group_repair_copy(struct call *u)
{
	struct group_sim *s = u->s;
	struct env_mem *from, *to = env_mem_new(rnd_next(&s->tier->rnd));
	enum vs_err err;

	(void)coop_group(0);
	from = take_image(u);
	damage_a_page(s, from);
	err = repair(s, env_mem_env(from), to);
	group_event(s, "a damaged copy of node %u is repaired: %s", u->node, vs_err_name(err));
	if (err && err != VS_ERR_CORRUPT_SUPER)
		group_wrong(s, "P5: repair fails: %s", vs_err_name(err));
	if (!err)
		s->counts.repairs_run += run_copy(s, to) == VS_OK;
	env_mem_free(from);
	env_mem_free(to);
	return VS_OK;
}

/* --- restoring from the bucket --- */

static bool go_on(void *arg, uint64_t done, uint64_t total)
{
	(void)arg;
	(void)done;
	(void)total;
	return true;
}

static enum vs_err VS_MUST_USE restore_newest(struct group_sim *s, struct env_mem *disk)
{
	const struct transfer_import_config config = {.env = env_mem_env(disk),
						      .cache_bytes = GROUP_CACHE_BYTES,
						      .cluster_id = s->moment};
	struct tier_restore_result result = {.lost = 0};
	const struct inventory *all;
	char why[OBJSTORE_WHY_MAX];
	struct tier_restore *r;
	enum vs_err err = tier_restore_open(&s->tier->reader.config, why, &r);

	if (err)
		return err;
	all = tier_restore_inventory(r);
	err = all->backup_count ? tier_restore_choose(r, &all->backup[all->backup_count - 1])
				: VS_ERR_NOENT;
	if (!err)
		err = tier_restore_run(r, &config, &(struct vs_progress){go_on, NULL}, &result);
	tier_restore_close(r);
	return !err && result.missing_packs ? VS_ERR_CORRUPT_CHUNK : err;
}

static enum vs_err VS_MUST_USE check_restored(struct group_sim *s, struct env_mem *disk)
{
	const struct archive_span when = {s->tier->backup_begin, ++s->moment};
	struct store *store;
	struct tier *tier;
	enum vs_err err = open_store(disk, &store);

	if (err)
		return err;
	err = tier_open(store, &s->tier->reader.config, NULL, &tier);
	if (!err) {
		err = cluster_forget(store);
		if (!err)
			err = tier_restore_settle(tier);
		if (!err)
			err = archive_check(s, store_keyspace(store), when, "a metadata backup");
		tier_close(tier);
	}
	(void)store_close(store);
	return err;
}

void group_restore_from_bucket(struct group_sim *s)
{
	struct env_mem *disk;
	enum vs_err err;

	if (!s->tier->backup_begin || s->failed)
		return;
	disk = env_mem_new(rnd_next(&s->tier->rnd));
	err = restore_newest(s, disk);
	if (!err)
		err = check_restored(s, disk);
	if (!err && s->with & GROUP_OFFLINE && rnd_chance(&s->tier->rnd, 1, 3))
		err = run_copy(s, disk);
	if (err)
		group_wrong(s, "E47: the newest metadata backup cannot be restored: %s",
			    vs_err_name(err));
	s->counts.bucket_restores++;
	env_mem_free(disk);
}
