/* What listings, single reads and lost replies prove, and what must be kept without a proof. */
#include "tests/unit/test_tier_backup_util.h"

#define PASS_S (30u * 86400) /* in which the scrub downloads all packs */

/* Only the older of two backups has the values. */
static void back_up_before_and_after_deleting(void)
{
	upload_and_evict(&a);
	ok(back_up(&a));
	set_all(&a, false);
	live(&a, 2 * GRACE_S);
	ok(back_up(&a));
}

static void absence_from_a_listing_condemns_no_backup(void **state)
{
	static const char *const objects[] = {"/metadata/", MANIFEST_FOLDER, "/packs/", "/"};

	(void)state;
	back_up_before_and_after_deleting();
	for (size_t i = 0; i < sizeof objects / sizeof *objects; i++) {
		bucket.unlisted = objects[i];
		live(&a, 20 * GRACE_S);
		bucket.unlisted = NULL;
		assert_true(status(&a).backups.count == 2 && manifests() == 2);
		restore_whole(1);
	}
}

static void a_backup_that_seemed_damaged_is_retained(void **state)
{
	struct objstore_mem_object *part;

	(void)state;
	back_up_before_and_after_deleting();
	part = object_with("/metadata/");
	part->len--;
	assert_true(scrub_errors() > 0);
	ok(back_up(&a));
	live(&a, 20 * GRACE_S);
	part->len++;
	restore_whole(manifests() - 1);
}

/* E48 */
static void an_unlisted_manifest_goes_before_its_packs(void **state)
{
	(void)state;
	back_up_before_and_after_deleting();
	bucket.unlisted = bucket.undeletable = MANIFEST_FOLDER;
	ok(tier_drop_backups(a.tier));
	live(&a, 4 * GRACE_S);
	assert_int_equal(packs(), 4);
	bucket.undeletable = NULL;
	live(&a, 10 * GRACE_S);
	assert_int_equal(packs() + manifests() + parts(), 0);
}

static void unlisted_markers_still_count(void **state)
{
	(void)state;
	upload_and_evict(&a);
	bucket.unlisted = "/owners/";
	rounds(&a, 2);
	assert_string_equal(status(&a).error, "");
	ok(tier_check_bucket(a.store, &a.tier->config, &a.tier->stop, why));
	bucket.unlisted = NULL;
	start_copy(env_mem_clone(a.disk), true);
	rounds(&b, 1);
	set_all(&a, false);
	rounds(&a, 4);
	bucket.unlisted = "/owners/";
	rounds(&a, 8);
	get_all(&b);
}

static void a_truncated_pack_is_a_missing_one(void **state)
{
	bool more;

	(void)state;
	for (uint32_t n = VALUES; n < 3 * VALUES; n++)
		ok(set(&a, n, true));
	rounds(&a, 3);
	ok(back_up(&a));
	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++)
		if (strstr(bucket.object[i].name, "/packs/"))
			bucket.object[i].len /= 2;
	ok(tier_step_cache(a.tier, &more));
	assert_true(!status(&a).remote_bytes && status(&a).state.missing);
	ok(restore(0));
	assert_int_equal(restored.missing_packs, packs());
	live(&a, 4 * GRACE_S);
	assert_int_equal(status(&a).state.missing, 0);
	restore_whole(0);
}

static void a_scrub_finds_a_truncated_trailer(void **state)
{
	struct store_scrub_result result = {.errors = 0};

	(void)state;
	upload_and_evict(&a);
	pack_object(1)->len -= 10;
	tier_set_read_only(a.tier, true);
	assert_int_equal(scrub_errors(), 1);
	tier_set_read_only(a.tier, false);
	ok(tier_scrub(a.tier, &(struct vs_progress){go_on, NULL}, &result, no_finding, NULL));
	assert_int_equal(result.repaired, 1);
	assert_int_equal(scrub_errors(), 0);
	get_all(&a);
}

static void a_pack_that_rots_is_found_in_turn(void **state)
{
	bool more;

	(void)state;
	upload_and_evict(&a);
	pack_object(2)->data[100] ^= 1;
	ok(tier_step_watch(a.tier, &more));
	assert_int_equal(status(&a).damaged, 0);
	for (uint32_t i = 0; i < 4; i++) {
		env_mem_advance(a.disk, PASS_S / 4 * TIER_NS_PER_S);
		ok(tier_step_watch(a.tier, &more));
	}
	assert_true(status(&a).damaged > 0);
}

static void a_start_downloads_no_pack(void **state)
{
	bool more;

	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	open_tier(&a, PATIENT_MS, NULL);
	rounds(&a, 1);
	pack_object(2)->data[100] ^= 1;
	ok(tier_scrub_listing(a.tier));
	for (uint32_t hour = 0; hour < 24; hour++) {
		const uint64_t before = status(&a).downloaded_bytes;

		ok(tier_step_watch(a.tier, &more));
		assert_true(hour || status(&a).downloaded_bytes - before <
					    3 * (uint64_t)OBJSTORE_PACKET_BYTES);
		env_mem_advance(a.disk, 3600 * TIER_NS_PER_S);
	}
	assert_int_equal(status(&a).damaged, 0);
}

static void the_listing_after_a_start_finds_every_missing_pack(void **state)
{
	(void)state;
	upload_and_evict(&a);
	objstore_mem_lose(&bucket, "/packs/");
	ok(tier_scrub_listing(a.tier));
	assert_int_equal(status(&a).damaged, 4);
}

static uint64_t requests_of_watching(uint32_t seconds)
{
	const uint64_t before = status(&a).requests;
	bool more;

	for (uint32_t ms = 0; ms < seconds * 1000; ms += TIER_PROBE_MS) {
		env_mem_advance(a.disk, TIER_PROBE_MS / 1000 * TIER_NS_PER_S);
		ok(tier_step_watch(a.tier, &more));
	}
	return status(&a).requests - before;
}

static void an_idle_bucket_costs_little_and_a_lost_pack_is_found(void **state)
{
	enum { DAY_S = 86400, SAMPLES = DAY_S / (TIER_PROBE_MS / 1000) };
	struct key at = {.len = 0};
	struct tier_fault fault;
	bool more;

	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	a.tier->listed = true;
	assert_true(requests_of_watching(60) >= 2 * packs());
	(void)requests_of_watching(3600);
	assert_in_range(requests_of_watching(DAY_S), SAMPLES, SAMPLES + 800);

	/* One sample could find only one of them. */
	env_mem_advance(a.disk, 1800 * TIER_NS_PER_S);
	objstore_mem_lose(&bucket, "/packs/");
	ok(tier_step_watch(a.tier, &more));
	for (uint32_t i = 0; i < 4; i++)
		ok(tier_fault_next(a.tier, &at, &fault));
	assert_true(status(&a).state.missing);
}

static void metadata_that_rots_is_found_in_turn(void **state)
{
	bool more;

	(void)state;
	rounds(&a, 2);
	ok(back_up(&a));
	object_with("/metadata/")->data[20] ^= 1;
	a.tier->backups.verify_ns = UINT64_MAX;
	for (uint32_t i = 0; i <= parts(); i++) {
		env_mem_advance(a.disk, 600 * TIER_NS_PER_S);
		ok(tier_step_watch(a.tier, &more));
	}
	live(&a, GRACE_S);
	assert_true(status(&a).backups.count == 1 && status(&a).backups.replaced == 1);
	restore_whole(0);
}

/* One turn of the background work, in which every check is due and the last request succeeds. */
static bool checks_fail(void)
{
	const struct tier_state st = status(&a).state;
	bool more;

	env_mem_advance(a.disk, PASS_S / 4 * TIER_NS_PER_S);
	(void)!tier_step_watch(a.tier, &more);
	ok(tier_probe(a.tier, &st, &more));
	(void)step_backup(&a);
	ok(tier_probe(a.tier, &st, &more));
	return *status(&a).error;
}

static void only_its_own_success_cures_a_failed_check(void **state)
{
	const char *pages[] = {MANIFEST_FOLDER, "/metadata/", "/packs/"};

	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	for (size_t i = 0; i < sizeof pages / sizeof *pages; i++) {
		assert_false(checks_fail());
		bucket.unlistable = pages[i];
		for (uint32_t turn = 0; turn < 8; turn++)
			assert_true(checks_fail() || turn < 2);
		bucket.unlistable = NULL;
		(void)checks_fail();
	}
	assert_false(checks_fail());
}

static enum vs_err is_caught_up(void *arg)
{
	(void)arg;
	return VS_OK;
}

static void handing_over_does_not_cure_a_failed_check(void **state)
{
	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	assert_false(checks_fail());
	bucket.unlistable = "/packs/";
	for (uint32_t turn = 0; turn < 3; turn++)
		assert_true(checks_fail() || turn < 2);
	a.tier->group.prepare = is_caught_up;
	store_set_leader(a.store, false);
	for (uint32_t turn = 0; turn < 4; turn++)
		assert_true(checks_fail());
	bucket.unlistable = NULL;
	assert_false(checks_fail());
	/* From then on, that check is left to the leader. */
	bucket.unlistable = "/packs/";
	assert_false(checks_fail());
	bucket.unlistable = NULL;
	store_set_leader(a.store, true);
}

static void count_unproven_reads(void *count, const char *name)
{
	*(_Atomic uint32_t *)count += strstr(name, "/packs/0") && tier_is_unproven(a.tier);
}

/* Each request may take seconds, and health is degraded meanwhile. */
static void the_proof_after_a_start_reads_one_pack(void **state)
{
	static _Atomic uint32_t reads;

	(void)state;
	upload_and_evict(&a);
	open_tier(&a, PATIENT_MS, NULL);
	/* Sampling has its own thread, which may run meanwhile and delays nothing. */
	a.tier->watch.samples.due_ns = UINT64_MAX;
	bucket.hook = count_unproven_reads;
	bucket.hook_arg = &reads;
	ok(tier_start(a.tier));
	while (tier_is_unproven(a.tier))
		(void)tier_sleep(a.tier, 1);
	tier_join(a.tier);
	bucket.hook = NULL;
	assert_int_equal(reads, 1);
	open_tier(&a, PATIENT_MS, NULL);
}

static void a_download_does_not_cure_a_failed_probe(void **state)
{
	(void)state;
	upload_and_evict(&a);
	bucket.unlistable = "/owners/";
	a.tier->probed_ms = 0;
	rounds(&a, 1);
	get_all(&a);
	assert_true(*status(&a).error);
	bucket.unlistable = NULL;
	a.tier->probed_ms = 0;
	rounds(&a, 1);
	assert_false(*status(&a).error);
}

static void a_refused_listing_clears_no_suspect(void **state)
{
	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	assert_false(checks_fail());
	object_with("/metadata/")->data[20] ^= 1;
	bucket.unlistable = MANIFEST_FOLDER;
	for (uint32_t i = 0; i < parts(); i++)
		assert_true(checks_fail());
	bucket.unlistable = NULL;
	env_mem_advance(a.disk, 60 * TIER_NS_PER_S);
	(void)step_backup(&a);
	live(&a, GRACE_S);
	restore_whole(0);
}

static void a_lost_reply_does_not_stop_a_write_once_bucket(void **state)
{
	(void)state;
	bucket.write_once = true;
	bucket.fault = OBJSTORE_NO_REPLY;
	upload_and_evict(&a);
	get_all(&a);
}

static void a_full_disk_with_nothing_to_evict_is_not_writable(void **state)
{
	(void)state;
	upload_and_evict(&a);
	assert_true(status(&a).writable);
	env_mem_set_capacity(a.disk, 1);
	assert_false(status(&a).writable);
	env_mem_set_capacity(a.disk, 0);
}

static void a_longer_retention_is_remembered_at_once(void **state)
{
	(void)state;
	a.tier->config.backup_keep_s = KEEP_S;
	back_up_before_and_after_deleting();
	a.tier->config.backup_keep_s = 10 * KEEP_S;
	ok(step_backup(&a));
	open_tier(&a, PATIENT_MS, NULL);
	live(&a, 2 * KEEP_S);
	restore_whole(1);
}

static uint32_t two_members(void *arg, uint32_t ids[TIER_MEMBERS_MAX])
{
	(void)arg;
	ids[0] = 1;
	ids[1] = 2;
	return 2;
}

static void lead_as(uint32_t node, uint32_t keep_s)
{
	open_tier(&a, PATIENT_MS, &(struct tier_group){.self = node, .members = two_members});
	a.tier->config.backup_keep_s = keep_s;
	live(&a, 2 * KEEP_S);
}

static void the_longest_retention_of_the_members_applies(void **state)
{
	(void)state;
	back_up_before_and_after_deleting();
	lead_as(1, 10 * KEEP_S);
	lead_as(2, KEEP_S);
	restore_whole(1);
	lead_as(1, KEEP_S);
	assert_int_equal(manifests(), 1);
}

static void flip_packs(void)
{
	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++)
		if (strstr(bucket.object[i].name, "/packs/"))
			bucket.object[i].data[100] ^= 1;
}

static void a_pack_that_any_member_found_altered_keeps_its_copy(void **state)
{
	struct store_scrub_result result = {.errors = 0};
	bool more;

	(void)state;
	for (uint32_t n = VALUES; n < 3 * VALUES; n++)
		ok(set(&a, n, true));
	rounds(&a, 3);
	flip_packs();
	bucket.unwritable = "/packs/";
	assert_int_equal(tier_scrub(a.tier, &(struct vs_progress){go_on, NULL}, &result, NULL,
				    NULL),
			 VS_ERR_TIER_REFUSED);
	assert_true(status(&a).damaged);
	flip_packs();
	pack_object(1)->data[100] ^= 1;
	/* The failing repair ends a step, wherever its pack is in the list. */
	for (uint32_t i = 0; i < 2; i++) {
		env_mem_advance(a.disk, 2 * TIER_NS_PER_S);
		ok(tier_step_watch(a.tier, &more));
	}
	open_tier(&a, PATIENT_MS, &(struct tier_group){.self = 2, .members = two_members});
	rounds(&a, 1);
	ok(tier_step_cache(a.tier, &more));
	assert_true(status(&a).remote_bytes && status(&a).damaged);
	get_all(&a);
}

static void a_failed_backup_is_repeated(void **state)
{
	(void)state;
	a.tier->config.backup_s = 3600;
	upload_and_evict(&a);
	ok(back_up(&a));
	bucket.unwritable = "/metadata/";
	assert_int_equal(back_up(&a), VS_ERR_TIER_REFUSED);
	bucket.unwritable = NULL;
	live(&a, 7 * GRACE_S);
	assert_true(!status(&a).backups.error && manifests() == 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(absence_from_a_listing_condemns_no_backup),
		TEST(a_backup_that_seemed_damaged_is_retained),
		TEST(an_unlisted_manifest_goes_before_its_packs),
		TEST(unlisted_markers_still_count),
		TEST(a_truncated_pack_is_a_missing_one),
		TEST(a_scrub_finds_a_truncated_trailer),
		TEST(a_pack_that_rots_is_found_in_turn),
		TEST(a_start_downloads_no_pack),
		TEST(the_listing_after_a_start_finds_every_missing_pack),
		TEST(an_idle_bucket_costs_little_and_a_lost_pack_is_found),
		TEST(metadata_that_rots_is_found_in_turn),
		TEST(only_its_own_success_cures_a_failed_check),
		TEST(handing_over_does_not_cure_a_failed_check),
		TEST(the_proof_after_a_start_reads_one_pack),
		TEST(a_download_does_not_cure_a_failed_probe),
		TEST(a_refused_listing_clears_no_suspect),
		TEST(a_lost_reply_does_not_stop_a_write_once_bucket),
		TEST(a_full_disk_with_nothing_to_evict_is_not_writable),
		TEST(a_longer_retention_is_remembered_at_once),
		TEST(the_longest_retention_of_the_members_applies),
		TEST(a_pack_that_any_member_found_altered_keeps_its_copy),
		TEST(a_failed_backup_is_repeated),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
