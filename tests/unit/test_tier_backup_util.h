/*
 * Making and restoring metadata backups of the stores of test_tier_util.h.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TEST_TIER_BACKUP_UTIL_H
#define VS_TEST_TIER_BACKUP_UTIL_H

#include "engine/tier/tier_backup_int.h"
#include "engine/tier/tier_restore.h"
#include "tests/unit/test_tier_util.h"

#define KEEP_S 250u

static char why[OBJSTORE_WHY_MAX];
static struct tier_restore_result restored;

static inline enum vs_err step_backup(struct rig *r)
{
	enum vs_err err;
	bool more;

	do
		err = tier_step_backup(r->tier, &more);
	while (!err && more);
	return err;
}

static inline void live(struct rig *r, uint32_t seconds)
{
	for (uint32_t s = 0; s < seconds; s += GRACE_S / 2) {
		rounds(r, 1);
		(void)step_backup(r);
	}
}

static inline bool drive_backup(void *rig, uint64_t done, uint64_t total)
{
	(void)step_backup(rig);
	return done <= total;
}

static inline enum vs_err back_up(struct rig *r)
{
	return tier_back_up(r->tier, &(struct vs_progress){drive_backup, r});
}

static inline uint32_t manifests(void)
{
	return objstore_mem_count(&bucket, MANIFEST_FOLDER);
}

static inline uint32_t parts(void)
{
	return objstore_mem_count(&bucket, "/metadata/");
}

static inline struct objstore_mem_object *object_with(const char *part)
{
	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++)
		if (strstr(bucket.object[i].name, part))
			return &bucket.object[i];
	fail_msg("no object has %s in its name", part);
	return NULL;
}

/* By its place in the index: parallel uploads reach the bucket in any order. */
static inline struct objstore_mem_object *pack_object(uint32_t n)
{
	static struct pack pack;
	char name[PACK_NAME_MAX];

	ok(pack_from(a.store, (struct chunk_id){0, 0}, &pack));
	while (n--)
		ok(pack_from(a.store, pack_end(&pack), &pack));
	pack_name(status(&a).state.id, &pack.id, name);
	return object_with(name);
}

static inline struct tier_config restore_config(void)
{
	return (struct tier_config){.address = {.url = "s3://b/p"},
				    .pack_bytes = 3 * VALUE,
				    .timeout_ms = NONBLOCK_MS,
				    .open = objstore_mem_open,
				    .arg = &bucket,
				    .keys = keys};
}

/* Start b on the disk if err is VS_OK.  Otherwise the disk must hold no store. */
static inline enum vs_err start_restored(struct env_mem *disk, enum vs_err err)
{
	struct store_report report;
	struct store *s;

	if (!err) {
		start(&b, disk);
		return VS_OK;
	}
	assert_int_not_equal(store_open(&(struct store_config){.env = env_mem_env(disk)}, &report,
					&s),
			     VS_OK);
	env_mem_free(disk);
	return err;
}

/* Restore the newest backup but `back` as b. */
static inline enum vs_err restore(uint32_t back)
{
	static uint64_t seed = 100;
	const struct tier_config config = restore_config();
	struct env_mem *disk = env_mem_new(++seed);
	const struct transfer_import_config import = {.env = env_mem_env(disk),
						      .cache_bytes = 4u << 20,
						      .cluster_id = seed};
	const struct inventory *v;
	struct tier_restore *r;
	enum vs_err err;

	discard(&b);
	ok(tier_restore_open(&config, why, &r));
	v = tier_restore_inventory(r);
	assert_true(back < v->backup_count);
	err = tier_restore_choose(r, &v->backup[v->backup_count - 1 - back]);
	if (!err)
		err = tier_restore_run(r, &import, &(struct vs_progress){go_on, NULL}, &restored);
	tier_restore_close(r);
	return start_restored(disk, err);
}

static inline void restore_whole(uint32_t back)
{
	ok(restore(back));
	assert_int_equal(restored.lost + restored.missing_packs, 0);
	get_all(&b);
}

static inline uint64_t scrub_errors(void)
{
	struct store_scrub_result result = {.errors = 0};

	ok(tier_scrub(a.tier, &(struct vs_progress){go_on, NULL}, &result, no_finding, NULL));
	return result.errors;
}

#endif
