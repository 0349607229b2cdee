/* Metadata backups in the bucket, and stores that are restored from a bucket or into one. */
#include "tests/fixtures/records.h"
#include "tests/unit/test_tier_backup_util.h"

#include <stdlib.h>

#define EVERY_S 100u
#define SECRET "a-name-that-the-bucket-must-not-show"

static struct keyring *key_of(char digit)
{
	char text[2 * KEYRING_KEY_LEN], reason[KEYRING_WHY_MAX];
	struct keyring *ring;

	for (size_t i = 0; i < sizeof text; i++)
		text[i] = i % 3 ? "0123456789abcdef"[i * 7 % 16] : digit;
	ok(keyring_parse(bytes_of(text, sizeof text), &ring, reason));
	return ring;
}

static void schedule(struct rig *r)
{
	r->tier->config.backup_s = EVERY_S;
	r->tier->config.backup_keep_s = KEEP_S;
}

static void put_small(struct rig *r, uint32_t n, uint32_t version)
{
	char value[200];
	struct txn_result result;
	struct key k;
	struct txn t;

	key_u64_name(&k, KEY_KV, 1000 + n, bytes_text(SECRET));
	snprintf(value, sizeof value, "%0150u", version);
	txn_init(&t);
	ok(object_txn_value(store_keyspace(r->store), &t, &k, bytes_text(value)));
	ok(store_propose(r->store, &t, &result));
	txn_fini(&t);
}

static void forbid_packs(void *arg, const char *name)
{
	(void)arg;
	assert_null(strstr(name, "/packs/"));
}

static void a_backup_has_what_is_in_no_pack(void **state)
{
	uint32_t objects;

	(void)state;
	upload_and_evict(&a);
	ok(set(&a, VALUES, true));
	ok(back_up(&a));
	assert_true(packs() == 4 && status(&a).backups.count == 1);
	discard(&a);
	objects = objstore_mem_count(&bucket, "/");
	bucket.failing = "/packs/"; /* a restore reads one byte of each */
	bucket.failing_above = 1;
	ok(restore(0));
	assert_int_equal(restored.unreadable_packs, 0);
	bucket.failing = NULL;
	bucket.hook = forbid_packs;
	ok(get(&b, VALUES));
	bucket.hook = NULL;
	assert_int_equal(objstore_mem_count(&bucket, "/"), objects);
	assert_true(status(&b).copy && status(&b).remote_bytes == VALUES * VALUE);
	get_all(&b);
}

static void backups_share_parts_but_stand_alone(void **state)
{
	char first[PACK_NAME_MAX];
	uint32_t full;

	(void)state;
	for (uint32_t n = 0; n < 2000; n++)
		put_small(&a, 2 * n, 1);
	upload_and_evict(&a);
	ok(back_up(&a));
	full = parts();
	assert_true(full > 30);
	memcpy(first, object_with(MANIFEST_FOLDER)->name, sizeof first);
	put_small(&a, 1, 1);
	put_small(&a, 2000, 2);
	ok(back_up(&a));
	assert_in_range(parts(), full + 3, full + 8);
	objstore_mem_lose(&bucket, first);
	restore_whole(0);
	objstore_mem_lose(&bucket, "/metadata/");
	assert_int_equal(restore(0), VS_ERR_BAD_SNAPSHOT);
	ok(back_up(&a));
	restore_whole(0);
}

static void a_damaged_part_is_not_shared(void **state)
{
	(void)state;
	for (uint32_t n = 0; n < 200; n++)
		put_small(&a, n, 1);
	upload_and_evict(&a);
	ok(back_up(&a));
	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++)
		if (strstr(bucket.object[i].name, "/metadata/"))
			bucket.object[i].data[20] ^= 1;
	assert_int_equal(restore(0), VS_ERR_BAD_SNAPSHOT);
	ok(back_up(&a));
	restore_whole(0);
}

static void an_unreadable_part_is_not_shared(void **state)
{
	char name[sizeof bucket.object->name];

	(void)state;
	for (uint32_t n = 0; n < 500; n++)
		put_small(&a, n, 1);
	upload_and_evict(&a);
	ok(back_up(&a));
	for (uint32_t i = 0, left = parts(); left; i++) {
		if (!strstr(bucket.object[i].name, "/metadata/"))
			continue;
		left--;
		bucket.unreadable = memcpy(name, bucket.object[i].name, sizeof name);
		ok(back_up(&a));
		restore_whole(0);
		discard(&b);
	}
	bucket.unreadable = NULL;
}

static void a_scrub_has_damaged_backups_replaced(void **state)
{
	static const char *const objects[] = {"/metadata/", MANIFEST_FOLDER};

	(void)state;
	for (uint32_t n = 0; n < 200; n++)
		put_small(&a, n, 1);
	upload_and_evict(&a);
	ok(back_up(&a));
	for (size_t i = 0; i < sizeof objects / sizeof *objects; i++) {
		assert_int_equal(scrub_errors(), 0);
		object_with(objects[i])->data[20] ^= 1;
		assert_int_equal(scrub_errors(), 1);
		assert_true(status(&a).backups.damaged == 1 && !status(&a).backups.count);
		live(&a, GRACE_S);
		assert_true(!status(&a).backups.damaged && status(&a).backups.count == 1);
		restore_whole(0);
		discard(&b);
		assert_int_equal(scrub_errors(), 0);
		assert_int_equal(status(&a).backups.replaced, manifests() - 1);
		a.tier->config.backup_keep_s = KEEP_S;
		live(&a, KEEP_S + GRACE_S);
		assert_int_equal(manifests(), 1);
	}
	/* A read-only node reports the backup, and has it replaced once it is writable. */
	tier_set_read_only(a.tier, true);
	object_with(objects[0])->data[20] ^= 1;
	assert_int_equal(scrub_errors(), 1);
	assert_true(status(&a).backups.damaged == 1 && !status(&a).backups.count);
	tier_set_read_only(a.tier, false);
	assert_true(status(&a).backups.damaged == 1 && !status(&a).backups.count);
	live(&a, GRACE_S);
	assert_false(status(&a).backups.damaged);
	restore_whole(0);
}

static void the_leader_replaces_missing_backups(void **state)
{
	static const char *const objects[] = {"/metadata/", MANIFEST_FOLDER, "/packs/"};

	(void)state;
	rounds(&a, 2);
	ok(back_up(&a));
	for (size_t i = 0; i < sizeof objects / sizeof *objects; i++) {
		objstore_mem_lose(&bucket, objects[i]);
		live(&a, 10 * GRACE_S);
		restore_whole(0);
		discard(&b);
	}
}

static void plan_after_the_retention(const struct tier_state *st, const struct catalog *c,
				     struct catalog *next)
{
	schedule(&a);
	ok(tier_backup_plan(a.tier, st, c, next));
	env_mem_advance(a.disk, KEEP_S * TIER_NS_PER_S);
	ok(tier_backup_plan(a.tier, st, c, next));
}

/* The verdict may come from a bad download, and a damaged backup is better than none. */
static void the_last_backup_stays_although_it_is_damaged(void **state)
{
	const struct tier_state st = {.mode = TIER_ACTIVE};
	struct catalog c = {.count = 2}, next;

	(void)state;
	c.entry[0] = (struct catalog_entry){.number = 1, .state = BACKUP_DAMAGED};
	c.entry[1] = (struct catalog_entry){.number = 2, .state = BACKUP_DAMAGED};
	plan_after_the_retention(&st, &c, &next);
	assert_int_equal(next.entry[0].state, BACKUP_EXPIRED);
	assert_int_equal(next.entry[1].state, BACKUP_DAMAGED);
	c.entry[c.count++] = (struct catalog_entry){.number = 3, .state = BACKUP_COMPLETE};
	plan_after_the_retention(&st, &c, &next);
	assert_int_equal(next.entry[1].state, BACKUP_EXPIRED);
}

static void an_older_backup_does_not_replace_a_damaged_one(void **state)
{
	const struct tier_state st = {.mode = TIER_ACTIVE};
	struct catalog c = {.count = 3}, next;

	(void)state;
	c.entry[0] = (struct catalog_entry){.number = 1, .state = BACKUP_COMPLETE};
	c.entry[1] = (struct catalog_entry){.number = 2, .state = BACKUP_COMPLETE};
	c.entry[2] = (struct catalog_entry){.number = 3, .state = BACKUP_DAMAGED};
	plan_after_the_retention(&st, &c, &next);
	assert_int_equal(next.entry[0].state, BACKUP_EXPIRED);
	assert_int_equal(next.entry[1].state, BACKUP_COMPLETE);
	assert_int_equal(next.entry[2].state, BACKUP_DAMAGED);
}

/* arg points to a part of the object's name, and to NULL once the download was garbled. */
static void garble_once(void *arg, const char *name)
{
	const char **part = arg;
	bool garble = *part && !strcmp(name, object_with(*part)->name);

	bucket.fault = garble ? OBJSTORE_WRONG : OBJSTORE_WORKS;
	if (garble)
		*part = NULL;
}

static void one_bad_download_condemns_no_backup(void **state)
{
	static const char *const objects[] = {"/metadata/", MANIFEST_FOLDER};

	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	for (size_t i = 0; i < sizeof objects / sizeof *objects; i++) {
		const char *part = objects[i];
		uint64_t errors;

		bucket.hook_arg = &part;
		bucket.hook = garble_once;
		errors = scrub_errors();
		bucket.hook = NULL;
		assert_null(part);
		assert_int_equal(errors, 0);
		part = objects[i];
		bucket.hook = garble_once;
		restore_whole(0);
		discard(&b);
		bucket.hook = NULL;
		assert_null(part);
		assert_true(!status(&a).backups.damaged && status(&a).backups.count == 1);
	}
}

static struct tier_risks risks(struct rig *r)
{
	struct tier_risks found;

	ok(tier_take_over_risks(r->tier, &found));
	return found;
}

static void a_stale_copy_sees_what_a_take_over_would_delete(void **state)
{
	(void)state;
	upload_and_evict(&a);
	start_copy(env_mem_clone(a.disk), true);
	assert_true(!risks(&b).missing_packs && !risks(&b).newer_backup);
	for (uint32_t n = 0; n < VALUES; n++)
		ok(set(&a, n, n % 3 == 0));
	rounds(&a, 6);
	assert_true(risks(&b).missing_packs == 4 && !risks(&b).newer_backup);
	ok(back_up(&a));
	assert_int_equal(risks(&b).newer_backup, 1);
	assert_true(!risks(&a).missing_packs && !risks(&a).newer_backup);
	ok(restore(0));
	assert_true(!risks(&b).missing_packs && !risks(&b).newer_backup);
}

static void a_restored_store_sees_data_from_after_its_backup(void **state)
{
	(void)state;
	upload_and_evict(&a);
	ok(set(&a, VALUES, true));
	ok(back_up(&a));
	ok(set(&a, 0, false));
	ok(set(&a, 1, false));
	rounds(&a, 3); /* an upload and a rewrite of what the backup has */
	assert_int_equal(packs(), 6);
	ok(restore(0));
	assert_false(risks(&b).later_data);
	ok(set(&a, VALUES + 1, true));
	rounds(&a, 3);
	assert_true(risks(&b).later_data);
	assert_false(risks(&a).later_data);
}

/* E47 */
static void packs_are_kept_until_their_backups_expire(void **state)
{
	(void)state;
	schedule(&a);
	upload_and_evict(&a);
	live(&a, EVERY_S);
	assert_int_equal(manifests(), 1);
	/* Two packs become empty, and two are rewritten. */
	for (uint32_t n = 0; n < VALUES; n++)
		ok(set(&a, n, n == 0 || n == 3));
	live(&a, 2 * EVERY_S);
	assert_true(manifests() == 3 && packs() > 4);
	restore_whole(2);
	live(&a, 2 * EVERY_S);
	assert_true(manifests() == 3 && packs() == status(&a).state.packs);
	assert_true(parts() < 12);
	ok(restore(2));
	ok(get(&b, 3));
	assert_int_equal(get(&b, 4), VS_ERR_NOENT);
}

static void jump(int64_t days)
{
	expiry_set_majority_time(a.store->expiry,
				 tier_now_ns(a.tier) + (uint64_t)days * 86400 * TIER_NS_PER_S);
}

static void a_jump_of_the_clock_is_no_age(void **state)
{
	(void)state;
	a.tier->config.backup_keep_s = KEEP_S;
	for (int64_t days = -400; days <= 400; days += 800) {
		set_all(&a, true);
		rounds(&a, 6);
		set_all(&a, false);
		rounds(&a, 1);
		jump(days);
		rounds(&a, 1);
		assert_int_equal(packs(), 4);
		rounds(&a, 1);
		assert_int_equal(packs(), 0);

		ok(back_up(&a));
		ok(back_up(&a));
		ok(tier_take_over(a.tier));
		jump(days);
		assert_true(tier_is_held(a.tier));
		live(&a, KEEP_S / 2);
		assert_int_equal(manifests(), 2);
		live(&a, KEEP_S);
		assert_int_equal(manifests(), 1);
	}
}

static void packs_that_no_backup_names_are_deleted(void **state)
{
	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	rounds(&a, 1);
	ok(set(&a, VALUES, true));
	rounds(&a, 3);
	assert_int_equal(packs(), 5);
	ok(set(&a, VALUES, false));
	rounds(&a, 2);
	ok(back_up(&a)); /* during the pack's grace period */
	assert_int_equal(packs(), 5);
	rounds(&a, 2);
	assert_int_equal(packs(), 4);
	set_all(&a, false);
	live(&a, 20 * GRACE_S);
	assert_int_equal(packs(), 4);
	ok(tier_drop_backups(a.tier));
	live(&a, 3 * GRACE_S);
	assert_int_equal(packs() + manifests() + parts(), 0);
}

/* E48 */
static void a_retained_manifest_keeps_only_what_it_needs(void **state)
{
	static char name[PACK_NAME_MAX];

	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	memcpy(name, object_with(MANIFEST_FOLDER)->name, sizeof name);
	bucket.undeletable = name;
	rounds(&a, 1);
	ok(set(&a, VALUES, true));
	rounds(&a, 3);
	ok(back_up(&a));
	set_all(&a, false);
	ok(set(&a, VALUES, false));
	bucket.unwritable = "/";
	ok(tier_drop_backups(a.tier));
	live(&a, 4 * GRACE_S);
	assert_true(manifests() == 1 && packs() == 4);
	restore_whole(0);
	bucket.undeletable = NULL;
	live(&a, 8 * GRACE_S);
	assert_int_equal(packs() + manifests() + parts(), 0);
}

static void delete_and_collect(void *arg, const char *name)
{
	(void)arg;
	if (!strstr(name, "/metadata/"))
		return;
	bucket.hook = NULL;
	set_all(&a, false);
	rounds(&a, 40);
	assert_int_equal(status(&a).state.packs, 0);
}

static void a_running_backup_keeps_its_packs(void **state)
{
	(void)state;
	upload_and_evict(&a);
	bucket.hook = delete_and_collect;
	ok(back_up(&a));
	assert_null(bucket.hook);
	live(&a, 10 * GRACE_S);
	restore_whole(0);
}

static void a_detached_tier_keeps_its_backups_for_the_retention(void **state)
{
	(void)state;
	schedule(&a);
	upload_and_evict(&a);
	ok(back_up(&a));
	ok(tier_detach(a.tier, &(struct vs_progress){drive, &a}));
	live(&a, KEEP_S / 2);
	assert_int_equal(back_up(&a), VS_ERR_INVAL);
	restore_whole(0);
	live(&a, KEEP_S);
	assert_int_equal(status(&a).state.mode, TIER_NONE);
	assert_int_equal(objstore_mem_count(&bucket, "/"), 0);
}

static uint32_t requests_left;

static void go_absent(void *arg, const char *name)
{
	(void)arg;
	(void)name;
	if (requests_left && !--requests_left)
		bucket.fault = OBJSTORE_ABSENT;
}

/* E48: the bucket goes away at each request in turn, of the backup and of the sweep after it. */
static void an_interruption_leaves_every_manifest_usable(void **state)
{
	(void)state;
	open_tier(&a, NONBLOCK_MS, NULL);
	a.tier->config.backup_s = a.tier->config.backup_keep_s = 1;
	upload_and_evict(&a);
	ok(step_backup(&a));
	for (uint32_t at = 1; !requests_left; at++) {
		put_small(&a, 0, at);
		rounds(&a, 1);
		requests_left = at;
		bucket.hook = go_absent;
		(void)step_backup(&a);
		bucket.hook = NULL;
		bucket.fault = OBJSTORE_WORKS;
		assert_true(manifests() > 0);
		for (uint32_t i = 0; i < manifests(); i++)
			restore_whole(i);
		live(&a, GRACE_S / 2);
		assert_true(manifests() == 1 && parts() <= 4);
	}
}

static void take_long(void *arg, const char *name)
{
	(void)arg;
	if (!strstr(name, "/metadata/"))
		return;
	env_mem_advance(a.disk, EVERY_S * TIER_NS_PER_S);
	bucket.hook = NULL;
}

static void slow_backups_leave_time_for_other_work(void **state)
{
	uint64_t time_s;

	(void)state;
	a.tier->config.backup_s = a.tier->config.backup_keep_s = 1;
	upload_and_evict(&a);
	ok(back_up(&a));
	rounds(&a, 1);
	bucket.hook = take_long;
	ok(step_backup(&a));
	assert_true(manifests() == 1 && status(&a).backups.age_s >= EVERY_S);
	time_s = status(&a).backups.time_s;
	live(&a, EVERY_S / 2);
	assert_int_equal(status(&a).backups.time_s, time_s);
	live(&a, EVERY_S);
	assert_true(status(&a).backups.time_s > time_s);
}

static void lose_the_lead(void *arg, const char *name)
{
	(void)arg;
	if (strstr(name, "/metadata/"))
		a.store->follows = true;
}

static uint32_t two_members(void *arg, uint32_t ids[TIER_MEMBERS_MAX])
{
	(void)arg;
	ids[0] = 1;
	ids[1] = 2;
	return 2;
}

static void the_shortest_interval_of_the_members_applies(void **state)
{
	uint64_t announced = 0;

	(void)state;
	upload_and_evict(&a);
	open_tier(&a, PATIENT_MS, &(struct tier_group){.self = 1, .members = two_members});
	live(&a, 120);
	assert_false(manifests() || status(&a).backups.scheduled);
	put_record(FIXTURE_BYTES(INTERVAL_1_KEY), FIXTURE_BYTES(INTERVAL_1_VALUE));
	for (uint32_t own_s = 0; own_s <= 3600; own_s += 3600) {
		a.tier->config.backup_s = own_s;
		live(&a, 150);
		assert_true(status(&a).backups.scheduled && status(&a).backups.count);
		assert_true(status(&a).backups.age_s <= 60 + GRACE_S);
		ok(tier_drop_backups(a.tier));
		live(&a, 2 * GRACE_S);
		assert_true(status(&a).backups.dropped);
	}
	ok(tier_number_get(a.store, TIER_INTERVAL, 1, &announced));
	assert_int_equal(announced, 3600);
}

static void a_member_without_a_retention_wants_the_stored_one(void **state)
{
	struct txn txn;

	(void)state;
	schedule(&a);
	upload_and_evict(&a);
	ok(back_up(&a));
	open_tier(&a, PATIENT_MS, &(struct tier_group){.self = 1, .members = two_members});
	a.tier->config.backup_keep_s = 1;
	rounds(&a, 2);
	ok(back_up(&a));
	live(&a, 4 * GRACE_S);
	assert_true(status(&a).backups.keep_s == KEEP_S && manifests() == 2);
	txn_init(&txn);
	tier_retention_put(&txn, 2, 1);
	ok(tier_commit(a.tier, &txn, NULL, NULL));
	live(&a, 4 * GRACE_S);
	assert_true(status(&a).backups.keep_s == 1 && manifests() == 1);

	ok(back_up(&a));
	a.tier->config.backup_keep_s = KEEP_S;
	a.store->follows = true;
	assert_int_equal(status(&a).backups.keep_s, KEEP_S);
	a.store->follows = false;
}

static void the_next_leader_goes_on(void **state)
{
	struct catalog c;

	(void)state;
	schedule(&a);
	upload_and_evict(&a);
	ok(back_up(&a));
	rounds(&a, 2 * EVERY_S / GRACE_S);
	bucket.hook = lose_the_lead;
	assert_int_equal(step_backup(&a), VS_ERR_COND);
	bucket.hook = NULL;
	ok(step_backup(&a));
	ok(tier_catalog_get(a.store, NULL, &c));
	assert_true(catalog_count(&c, BACKUP_RUNNING) == 1 && manifests() == 1);
	a.store->follows = false;
	open_tier(&a, PATIENT_MS, NULL);
	schedule(&a);
	live(&a, GRACE_S);
	ok(tier_catalog_get(a.store, NULL, &c));
	assert_true(c.count == 2 && catalog_count(&c, BACKUP_COMPLETE) == 2 && manifests() == 2);
	restore_whole(0);
	restore_whole(1);
}

static void expect_no_change(struct rig *r, enum vs_err refusal)
{
	const uint32_t before[] = {manifests(), parts()};

	schedule(r);
	live(r, 2 * KEEP_S);
	assert_int_equal(back_up(r), refusal);
	assert_int_equal(tier_drop_backups(r->tier), refusal);
	assert_true(manifests() == before[0] && parts() == before[1]);
}

/* E44 */
static void only_the_owner_writes_and_deletes_backups(void **state)
{
	struct env_mem *image;

	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	ok(back_up(&a));
	image = env_mem_clone(a.disk);
	rounds(&a, 1);
	ok(back_up(&a));
	tier_set_read_only(a.tier, true);
	expect_no_change(&a, VS_ERR_ROFS);
	assert_true(status(&a).backups.overdue);
	start_copy(env_mem_clone(a.disk), true);
	expect_no_change(&b, VS_ERR_PERM);
	assert_true(status(&b).backups.overdue);
	discard(&b);
	start_copy(image, false);
	expect_no_change(&b, VS_ERR_PERM);
}

static void a_restored_store_deletes_only_after_taking_over(void **state)
{
	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	rounds(&a, 500); /* so many epochs */
	ok(set(&a, VALUES, true));
	rounds(&a, 3);
	ok(back_up(&a));
	restore_whole(1);
	set_all(&b, false);
	expect_no_change(&b, VS_ERR_PERM);
	evict_all(&a);
	get_all(&a);
	ok(get(&a, VALUES));
	discard(&a);
	ok(tier_take_over(b.tier));
	live(&b, 2 * KEEP_S);
	assert_int_equal(packs(), 0);
	assert_int_equal(manifests(), status(&b).backups.count);
	assert_in_range(manifests(), 2, 3);
	assert_false(status(&b).backups.overdue);
}

static void missing_packs_are_counted(void **state)
{
	char name[PACK_NAME_MAX];

	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	memcpy(name, object_with("/packs/")->name, sizeof name);
	objstore_mem_lose(&bucket, name);
	ok(restore(0));
	assert_int_equal(restored.missing_packs, 1);
}

/* Change a byte, as somebody who can write to the bucket and knows the checksum would. */
static void forge(struct objstore_mem_object *o)
{
	o->data[o->len - 30] ^= 1;
	put_le32(o->data + o->len - 4, checksum_crc32c(o->data, o->len - 4));
}

static void a_key_hides_and_authenticates_the_metadata(void **state)
{
	struct keyring *right = key_of('1'), *wrong = key_of('2');

	(void)state;
	put_small(&a, 0, 0);
	upload_and_evict(&a);
	ok(back_up(&a));
	keys = right;
	assert_int_equal(restore(0), VS_ERR_ACCES);
	open_tier(&a, PATIENT_MS, NULL);
	live(&a, 4 * GRACE_S);
	ok(tier_drop_backups(a.tier));
	ok(back_up(&a));
	live(&a, 4 * GRACE_S);
	assert_int_equal(manifests(), 1);
	for (const struct objstore_mem_object *o = bucket.object;
	     o < bucket.object + OBJSTORE_MEM_OBJECTS; o++)
		assert_true(!o->data || (!memmem(o->data, o->len, SECRET, strlen(SECRET)) &&
					 !memmem(o->data, o->len, "\x28\xb5\x2f\xfd", 4)));
	restore_whole(0);
	forge(object_with("/metadata/"));
	assert_int_equal(restore(0), VS_ERR_BAD_SNAPSHOT);
	forge(object_with("/metadata/"));
	forge(object_with(MANIFEST_FOLDER));
	assert_int_equal(restore(0), VS_ERR_BAD_SNAPSHOT);
	forge(object_with(MANIFEST_FOLDER));
	keys = wrong;
	assert_int_equal(restore(0), VS_ERR_NO_KEY);
	keys = NULL;
	assert_int_equal(restore(0), VS_ERR_NO_KEY);
	open_tier(&a, PATIENT_MS, NULL);
	expect_no_change(&a, VS_ERR_NO_KEY);
	keyring_free(right);
	keyring_free(wrong);
}

#define OLD_KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n"
#define NEW_KEY "ff0102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n"

static void a_rotation_ends_with_a_backup_for_the_new_key(void **state)
{
	struct keyring *old, *both, *fresh;
	char reason[KEYRING_WHY_MAX];
	struct txn txn;
	bool more;

	(void)state;
	ok(keyring_parse(bytes_text(OLD_KEY), &old, reason));
	ok(keyring_parse(bytes_text(NEW_KEY OLD_KEY), &both, reason));
	ok(keyring_parse(bytes_text(NEW_KEY), &fresh, reason));
	keys = old;
	open_tier(&a, PATIENT_MS, NULL);
	upload_and_evict(&a);
	ok(back_up(&a));
	assert_false(status(&a).rotating || status(&a).backups.old_key_count);
	keys = both;
	open_tier(&a, PATIENT_MS, NULL);
	ok(tier_step_bucket(a.tier, &more));
	ok(back_up(&a)); /* it has the new key, and its packs have the old one */
	keys = fresh;
	assert_int_equal(restore(0), VS_ERR_NO_KEY);
	rounds(&a, 2);
	assert_true(status(&a).backups.needs_old_key && status(&a).rotating);
	txn_init(&txn); /* a leader of release 0.3.0 leaves no record */
	tier_number_del(&txn, TIER_SOLE_KEY, keyring_id(fresh, 0));
	ok(tier_commit(a.tier, &txn, NULL, NULL));
	assert_true(status(&a).backups.needs_old_key);
	store_set_leader(a.store, false);
	assert_true(!status(&a).backups.needs_old_key && status(&a).rotating);
	tier_set_read_only(a.tier, true);
	assert_true(status(&a).backups.needs_old_key);
	tier_set_read_only(a.tier, false);
	store_set_leader(a.store, true);
	live(&a, 2 * GRACE_S);
	assert_false(status(&a).backups.needs_old_key || status(&a).rotating);
	assert_true(status(&a).backups.old_key_count == 2 && manifests() == 3);
	restore_whole(0);
	discard(&a);
	discard(&b);
	keys = NULL;
	keyring_free(old);
	keyring_free(both);
	keyring_free(fresh);
}

static void a_full_catalog_is_thinned_out(void **state)
{
	uint8_t buf[CATALOG_BYTES_MAX];
	struct catalog c = {.next = 0}, decoded;

	(void)state;
	for (uint64_t n = 1; n <= 1000; n++) {
		catalog_begin(&c, n, 3600 * n, n);
		catalog_complete(&c, n);
		ok(catalog_decode(catalog_encode(&c, buf), &decoded));
	}
	c.count = 0;
	for (uint32_t i = 0; i < decoded.count; i++)
		if (catalog_is_kept(&decoded.entry[i]))
			c.entry[c.count++] = decoded.entry[i];
	assert_true(c.count == CATALOG_COMPLETE_MAX && c.entry[0].number == 1 &&
		    c.entry[c.count - 1].number == 1000);
	for (uint32_t i = 1; i < c.count; i++)
		assert_in_range(c.entry[i].number - c.entry[i - 1].number, 1, 20);
}

/* Import an ordinary backup of a into b, whose data goes to the bucket.  cut: bytes to leave out.
 */
static enum vs_err import_into_tier(size_t cut)
{
	static uint8_t stream[2 * VALUES * VALUE];
	const struct tier_config config = restore_config();
	struct env_mem *disk = env_mem_new(7);
	struct transfer_import_config import = {.env = env_mem_env(disk), .cache_bytes = 4u << 20};
	struct transfer_import_result result;
	struct transfer_export *x;
	struct transfer_import *im;
	struct tier_import *upload;
	struct store_pin *pin;
	enum vs_err err;
	size_t len;

	ok(store_pin(a.store, true, &pin));
	ok(transfer_export_open(a.store, pin, NULL, &x));
	ok(transfer_export_read(x, stream, sizeof stream, &len));
	transfer_export_close(x);
	store_unpin(a.store, pin);
	ok(tier_import_open(&config, why, &import, &upload));
	ok(transfer_import_open(&import, &im));
	err = transfer_import_write(im, stream, len - cut);
	if (!err)
		err = transfer_import_finish(im, &result);
	assert_int_equal(tier_import_close(upload) != 0, bucket.fault == OBJSTORE_ABSENT);
	transfer_import_close(im);
	return start_restored(disk, err);
}

static void a_backup_is_imported_into_a_tier(void **state)
{
	(void)state;
	assert_int_equal(import_into_tier(1), VS_ERR_BAD_SNAPSHOT);
	assert_int_equal(objstore_mem_count(&bucket, "/"), 0);
	bucket.fault = OBJSTORE_ABSENT;
	assert_int_equal(import_into_tier(0), VS_ERR_TIER_DOWN);
	bucket.fault = OBJSTORE_WORKS;
	ok(import_into_tier(0));
	assert_true(packs() == 4 && status(&b).remote_bytes == VALUES * VALUE);
	rounds(&b, 8);
	assert_false(status(&b).copy || status(&b).state.rival || *status(&b).error);
	get_all(&b);
	set_all(&b, false);
	rounds(&b, 4);
	assert_int_equal(packs(), 0);
}

static void the_wait_after_a_drop_includes_the_pause_after_a_failure(void **state)
{
	(void)state;
	rounds(&a, 2);
	ok(back_up(&a));
	a.tier->config.backup_s = 3600;
	a.tier->backups.write_ns = store_mono_ns(a.store) + 60 * TIER_NS_PER_S;
	ok(tier_drop_backups(a.tier));
	live(&a, 2 * GRACE_S + 60);
	assert_int_equal(manifests(), 0);
	live(&a, 2 * GRACE_S);
	assert_int_equal(manifests(), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_wait_after_a_drop_includes_the_pause_after_a_failure),
		TEST(a_backup_has_what_is_in_no_pack),
		TEST(backups_share_parts_but_stand_alone),
		TEST(a_damaged_part_is_not_shared),
		TEST(an_unreadable_part_is_not_shared),
		TEST(a_scrub_has_damaged_backups_replaced),
		TEST(the_leader_replaces_missing_backups),
		TEST(the_last_backup_stays_although_it_is_damaged),
		TEST(an_older_backup_does_not_replace_a_damaged_one),
		TEST(one_bad_download_condemns_no_backup),
		TEST(a_stale_copy_sees_what_a_take_over_would_delete),
		TEST(a_restored_store_sees_data_from_after_its_backup),
		TEST(packs_are_kept_until_their_backups_expire),
		TEST(a_jump_of_the_clock_is_no_age),
		TEST(packs_that_no_backup_names_are_deleted),
		TEST(a_retained_manifest_keeps_only_what_it_needs),
		TEST(a_running_backup_keeps_its_packs),
		TEST(a_detached_tier_keeps_its_backups_for_the_retention),
		TEST(an_interruption_leaves_every_manifest_usable),
		TEST(slow_backups_leave_time_for_other_work),
		TEST(the_shortest_interval_of_the_members_applies),
		TEST(a_member_without_a_retention_wants_the_stored_one),
		TEST(the_next_leader_goes_on),
		TEST(only_the_owner_writes_and_deletes_backups),
		TEST(a_restored_store_deletes_only_after_taking_over),
		TEST(missing_packs_are_counted),
		TEST(a_key_hides_and_authenticates_the_metadata),
		TEST(a_rotation_ends_with_a_backup_for_the_new_key),
		TEST(a_backup_is_imported_into_a_tier),
		cmocka_unit_test(a_full_catalog_is_thinned_out),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
