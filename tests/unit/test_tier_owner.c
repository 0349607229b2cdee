/* Which store may delete packs, and which bucket it may write to. */
#include "tests/unit/test_tier_util.h"

#include "engine/base/clock.h"

static void a_copied_store_deletes_nothing(void **state)
{
	char marker[PACK_NAME_MAX];

	(void)state;
	upload_and_evict(&a);
	start_copy(env_mem_clone(a.disk), false);
	set_all(&b, false);
	ok(set(&a, VALUES, true));
	for (uint32_t i = 0; i < 20; i++) {
		rounds(&b, 1);
		rounds(&a, 1);
	}
	assert_true(status(&a).state.rival && status(&b).state.rival);
	assert_int_equal(packs(), 5);
	get_all(&a);
	pack_marker_name(status(&a).state.id, status(&a).state.rival, marker);
	objstore_mem_lose(&bucket, marker);
	set_all(&a, false);
	rounds(&a, 4);
	assert_int_equal(packs(), 1);
}

static bool drive_once(void *rig, uint64_t done, uint64_t total)
{
	bool more;

	(void)!tier_step_bucket(((struct rig *)rig)->tier, &more);
	return done <= total;
}

/* E44 */
static void a_copy_of_a_stopped_store_deletes_only_after_taking_over(void **state)
{
	(void)state;
	upload_and_evict(&a);
	start_copy(env_mem_clone(a.disk), true);
	set_all(&b, false);
	rounds(&b, 40);
	stop(&b);
	start(&b, b.disk);
	rounds(&b, 4);
	assert_true(status(&b).copy && packs() == 4);
	ok(tier_take_over(b.tier));
	rounds(&b, 1);
	assert_true(!status(&b).copy && packs() == 4);
	rounds(&b, 2);
	assert_true(!packs() && objstore_mem_count(&bucket, "/owners/") == 1);
	rounds(&a, 1);
	assert_true(status(&a).state.rival);
}

static void detaching_a_copy_leaves_the_packs(void **state)
{
	(void)state;
	upload_and_evict(&a);
	start_copy(env_mem_clone(a.disk), true);
	ok(tier_detach(b.tier, &(struct vs_progress){drive, &b}));
	rounds(&b, 8);
	assert_true(status(&b).state.mode == TIER_NONE && packs() == 4);
	rounds(&a, 1);
	assert_false(status(&a).state.rival || *status(&a).error);
	get_all(&a);
}

/* E44 */
static void an_image_in_another_place_deletes_nothing(void **state)
{
	(void)state;
	upload_and_evict(&a);
	place = 7;
	for (uint32_t starts = 0; starts < 2; starts++) {
		stop(&a);
		start(&a, a.disk);
		rounds(&a, 4);
		assert_false(status(&a).copy);
	}
	place = 8;
	start_copy(env_mem_clone(a.disk), false);
	place = 0;
	set_all(&b, false);
	rounds(&b, 40);
	assert_true(status(&b).copy);
	get_all(&a);
}

static void a_rolled_back_store_keeps_the_later_packs(void **state)
{
	struct env_mem *image;

	(void)state;
	upload_and_evict(&a);
	image = env_mem_clone(a.disk);
	ok(set(&a, VALUES, true));
	ok(tier_flush(a.tier, &(struct vs_progress){drive_once, &a}));
	start_copy(image, false);
	rounds(&b, 40);
	assert_true(status(&b).state.rival && packs() == 5);
	ok(tier_take_over(b.tier));
	rounds(&b, 4);
	assert_true(!status(&b).state.rival && packs() == 4);
	get_all(&b);
}

static void a_read_only_store_leaves_the_bucket_alone(void **state)
{
	uint64_t epoch;

	(void)state;
	upload_and_evict(&a);
	epoch = status(&a).state.epoch;
	set_all(&a, false);
	ok(set(&a, VALUES, true));
	tier_set_read_only(a.tier, true);
	rounds(&a, 20);
	assert_int_equal(tier_flush(a.tier, &(struct vs_progress){go_on, NULL}), VS_ERR_ROFS);
	assert_true(packs() == 4 && status(&a).state.epoch == epoch);
	tier_set_read_only(a.tier, false);
	rounds(&a, 4);
	assert_int_equal(packs(), 1);
}

static enum vs_err caught_up(void *arg)
{
	(void)arg;
	return VS_OK;
}

static enum vs_err win_election(void *rig)
{
	store_set_leader(((struct rig *)rig)->store, true);
	return VS_OK;
}

static void a_read_only_member_writes_to_the_bucket_unless_it_is_a_copy(void **state)
{
	uint64_t uploads;

	(void)state;
	open_tier(&a, PATIENT_MS, &(struct tier_group){.self = 1, .prepare = caught_up});
	tier_set_read_only(a.tier, true);
	upload_and_evict(&a);
	ok(store_checkpoint(a.store, NULL));
	start_copy(env_mem_clone(a.disk), true);
	open_tier(&b, PATIENT_MS,
		  &(struct tier_group){.self = 1, .prepare = win_election, .arg = &b});
	store_set_leader(b.store, false);
	tier_set_read_only(b.tier, true);
	uploads = bucket.uploads;
	rounds(&b, 4);
	get_all(&b);
	assert_true(status(&b).copy && bucket.uploads == uploads);
	tier_set_read_only(b.tier, false);
	rounds(&b, 1);
	assert_true(bucket.uploads > uploads);
}

static void only_a_leader_with_copied_files_makes_a_copy(void **state)
{
	const struct tier_group member = {.self = 1, .prepare = caught_up};

	(void)state;
	rounds(&a, 1);
	open_tier(&a, PATIENT_MS, &member);
	rounds(&a, 1);
	env_mem_mark_copied(a.disk);
	open_tier(&a, PATIENT_MS, &member);
	store_set_leader(a.store, false);
	rounds(&a, 2);
	store_set_leader(a.store, true);
	rounds(&a, 1);
	assert_false(status(&a).copy);
	env_mem_mark_copied(a.disk);
	open_tier(&a, PATIENT_MS, &member);
	/* All members are copies, and this one wins the election. */
	store_set_leader(a.store, false);
	rounds(&a, 1);
	store_set_leader(a.store, true);
	rounds(&a, 1);
	assert_true(status(&a).copy);
}

static void the_grace_period_is_stored(void **state)
{
	(void)state;
	a.tier->config.grace_s = 100 * GRACE_S;
	upload_and_evict(&a);
	open_tier(&a, PATIENT_MS, NULL);
	a.tier->config.grace_s = 0;
	rounds(&a, 1);
	assert_int_equal(status(&a).grace_s, 100 * GRACE_S);
	/* An image with a short period waits for its original, which answers when it probes. */
	start_copy(env_mem_clone(a.disk), false);
	set_all(&b, false);
	rounds(&b, TIER_PROBE_MS / 1000 / (GRACE_S / 2) + 2);
	a.tier->probed_ms = 0;
	rounds(&a, 1);
	rounds(&b, 40);
	assert_true(status(&b).state.rival && packs() == 4);
	open_tier(&a, PATIENT_MS, NULL);
	ok(tier_take_over(a.tier));
	assert_int_equal(status(&a).grace_s, GRACE_S);
}

static void a_shorter_grace_period_applies_after_a_minute(void **state)
{
	(void)state;
	a.tier->config.grace_s = 100 * GRACE_S;
	rounds(&a, 2);
	open_tier(&a, PATIENT_MS, NULL);
	set_all(&a, false);
	rounds(&a, 120 / GRACE_S);
	assert_int_equal(packs(), 4);
	rounds(&a, 1);
	assert_int_equal(packs(), 0);
}

/* E45 */
static void nothing_is_written_to_another_bucket(void **state)
{
	struct store_scrub_result result = {.errors = 0};
	static struct objstore_mem other;
	struct tier_state stored;
	char why[OBJSTORE_WHY_MAX];

	(void)state;
	objstore_mem_init(&other);
	upload_and_evict(&a);
	open_tier(&a, NONBLOCK_MS, NULL);
	a.tier->config.arg = &other;
	memcpy(a.tier->config.address.endpoint, "other", sizeof "other");
	assert_int_equal(tier_check_bucket(a.store, &a.tier->config, &a.tier->stop, why),
			 VS_ERR_TIER_REFUSED);
	ok(set(&a, VALUES, true));
	rounds(&a, 4);
	assert_int_equal(tier_scrub(a.tier, &(struct vs_progress){go_on, NULL}, &result, no_finding,
				    NULL),
			 VS_ERR_TIER_REFUSED);
	assert_int_equal(vs_err_class(get(&a, 0)), VS_CLASS_RETRY);
	assert_non_null(strstr(status(&a).error, "not the bucket"));
	assert_string_equal(status(&a).state.address.endpoint, "other");
	ok(tier_state_get(a.store, NULL, &stored));
	assert_false(objstore_mem_count(&other, "/") || *stored.address.endpoint);
	ok(tier_take_over(a.tier));
	rounds(&a, 2);
	assert_int_equal(objstore_mem_count(&other, "/packs/"), 1);
	open_tier(&a, PATIENT_MS, NULL);
	objstore_mem_fini(&other);
}

/* Begin an epoch whose marker does not reach the bucket. */
static void fail_a_fence(void)
{
	const uint64_t epoch = status(&a).state.epoch;

	a.tier->config.timeout_ms = NONBLOCK_MS;
	bucket.fault = OBJSTORE_FORGETFUL;
	rounds(&a, 1);
	bucket.fault = OBJSTORE_WORKS;
	a.tier->config.timeout_ms = PATIENT_MS;
	assert_int_equal(status(&a).state.epoch, epoch + 1);
}

static enum vs_err check_bucket(void)
{
	char why[OBJSTORE_WHY_MAX];

	return tier_check_bucket(a.store, &a.tier->config, &a.tier->stop, why);
}

/* E40 */
static void a_scrub_records_no_pack_in_an_epoch_without_a_marker(void **state)
{
	struct store_scrub_result result = {.errors = 0};

	(void)state;
	rounds(&a, 2);
	fail_a_fence();
	objstore_mem_lose(&bucket, "/packs/");
	ok(tier_scrub(a.tier, &(struct vs_progress){go_on, NULL}, &result, no_finding, NULL));
	assert_int_equal(result.repaired, VALUES);
	ok(check_bucket());
	upload_and_evict(&a);
	assert_false(status(&a).state.rival || *status(&a).error);
	assert_int_equal(objstore_mem_count(&bucket, "/owners/"), 1);
	get_all(&a);
}

static void a_deposed_leader_leaves_later_markers(void **state)
{
	struct tier_collector deposed;
	struct tier_state before;
	uint64_t marked_epoch;

	(void)state;
	rounds(&a, 2);
	fail_a_fence();
	before = status(&a).state;
	deposed = a.tier->collector;
	marked_epoch = a.tier->marked_epoch;
	open_tier(&a, PATIENT_MS, NULL);
	ok(set(&a, VALUES, true));
	rounds(&a, 2);
	assert_int_equal(packs(), 5);
	/* It stood still after reading the state, and now repeats its fence. */
	a.tier->collector = deposed;
	a.tier->marked_epoch = marked_epoch;
	ok(tier_fence(a.tier, &before));
	ok(check_bucket());
}

static uint64_t trim(struct rig *r)
{
	bool more;

	ok(tier_step_cache(r->tier, &more));
	return status(r).remote_bytes;
}

static void nothing_is_evicted_while_the_bucket_lacks_packs(void **state)
{
	const struct vs_progress progress = {go_on, NULL};
	uint64_t bytes = 0;

	(void)state;
	ok(object_format(store_keyspace(a.store), 0, 0, 0755));
	rounds(&a, 2);
	objstore_mem_lose(&bucket, "/");
	open_tier(&a, PATIENT_MS, NULL);
	assert_int_equal(trim(&a), 0);
	assert_int_equal(tier_evict(a.tier, OBJECT_ROOT, &progress, &bytes), VS_ERR_TIER_REFUSED);
	assert_int_equal(trim(&a), 0);
	ok(tier_take_over(a.tier));
	for (bool more; !packs() || status(&a).state.missing;) {
		assert_int_equal(trim(&a), 0);
		env_mem_advance(a.disk, TIER_NS_PER_S);
		ok(tier_step_bucket(a.tier, &more));
	}
	assert_int_not_equal(trim(&a), 0);
	get_all(&a);
}

/* E41 */
static void eviction_notices_lost_packs_before_a_listing_does(void **state)
{
	(void)state;
	rounds(&a, 2);
	objstore_mem_lose(&bucket, "/packs/");
	assert_int_equal(trim(&a), 0);
	assert_int_not_equal(status(&a).state.missing, 0);
	rounds(&a, 2);
	assert_true(packs() == 4 && !status(&a).state.missing);
	open_tier(&a, PATIENT_MS, NULL);
	rounds(&a, 1);
	assert_int_not_equal(trim(&a), 0);
	get_all(&a);
}

static void a_hanging_bucket_stops_a_follower_until_writers_wait(void **state)
{
	const uint32_t timeout_ms = 2000;
	uint64_t unasked = 0, evicted = 0;

	(void)state;
	rounds(&a, 2);
	store_set_leader(a.store, false);
	a.tier->config.timeout_ms = timeout_ms;
	bucket.fault = OBJSTORE_SLOW;
	for (uint64_t end = clock_mono_ms() + timeout_ms; clock_mono_ms() < end;
	     tier_sleep(a.tier, 10))
		unasked += trim(&a);
	while (!evicted && tier_wait_for_space(a.tier, true))
		evicted = trim(&a);
	bucket.fault = OBJSTORE_WORKS;
	store_set_leader(a.store, true);
	assert_int_equal(unasked, 0);
	assert_int_not_equal(evicted, 0);
}

static void a_store_can_be_marked_as_a_copy(void **state)
{
	(void)state;
	upload_and_evict(&a);
	ok(tier_mark_copy(a.store));
	set_all(&a, false);
	rounds(&a, 8);
	assert_true(status(&a).copy && packs() == 4);
}

static void an_address_that_never_worked_does_not_stick(void **state)
{
	bool more;

	(void)state;
	open_tier(&a, NONBLOCK_MS, NULL);
	bucket.fault = OBJSTORE_ABSENT;
	rounds(&a, 4);
	assert_true(status(&a).state.mode == TIER_NONE && *status(&a).error);
	/* It answers once, and takes no pack. */
	bucket.fault = OBJSTORE_WORKS;
	ok(tier_step_bucket(a.tier, &more));
	bucket.fault = OBJSTORE_ABSENT;
	ok(tier_detach(a.tier, &(struct vs_progress){drive, &a}));
	rounds(&a, 1);
	assert_int_equal(status(&a).state.mode, TIER_NONE);
	get_all(&a);
}

static bool copy_while_detaching(void *image, uint64_t done, uint64_t total)
{
	struct env_mem **copy = image;
	char marker[PACK_NAME_MAX];
	bool more;

	if (*copy)
		return drive(&a, done, total);
	/* Until the data is here, the marker is needed. */
	pack_marker_name(status(&a).state.id, a.tier->collector.marker, marker);
	objstore_mem_lose(&bucket, marker);
	assert_int_equal(check_bucket(), VS_ERR_TIER_REFUSED);
	ok(tier_put_marker(a.tier, &(struct tier_state){.id = status(&a).state.id},
			   a.tier->collector.marker));
	ok(tier_step_cache(a.tier, &more));
	*copy = env_mem_clone(a.disk);
	return true;
}

/* A member checks the bucket with the state of its checkpoint, before it applies the log. */
static void a_member_that_missed_the_end_of_a_detach_starts(void **state)
{
	struct env_mem *image = NULL;
	char why[OBJSTORE_WHY_MAX];

	(void)state;
	upload_and_evict(&a);
	ok(tier_detach(a.tier, &(struct vs_progress){copy_while_detaching, &image}));
	rounds(&a, 8);
	assert_int_equal(objstore_mem_count(&bucket, "/"), 0);
	start_copy(image, false);
	assert_true(status(&b).state.mode == TIER_DETACHING && status(&b).state.packs);
	ok(tier_check_bucket(b.store, &b.tier->config, &b.tier->stop, why));
	get_all(&b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_copied_store_deletes_nothing),
		TEST(a_copy_of_a_stopped_store_deletes_only_after_taking_over),
		TEST(detaching_a_copy_leaves_the_packs),
		TEST(an_image_in_another_place_deletes_nothing),
		TEST(a_rolled_back_store_keeps_the_later_packs),
		TEST(a_read_only_store_leaves_the_bucket_alone),
		TEST(a_read_only_member_writes_to_the_bucket_unless_it_is_a_copy),
		TEST(only_a_leader_with_copied_files_makes_a_copy),
		TEST(the_grace_period_is_stored),
		TEST(a_shorter_grace_period_applies_after_a_minute),
		TEST(nothing_is_written_to_another_bucket),
		TEST(a_scrub_records_no_pack_in_an_epoch_without_a_marker),
		TEST(a_deposed_leader_leaves_later_markers),
		TEST(nothing_is_evicted_while_the_bucket_lacks_packs),
		TEST(eviction_notices_lost_packs_before_a_listing_does),
		TEST(a_hanging_bucket_stops_a_follower_until_writers_wait),
		TEST(a_store_can_be_marked_as_a_copy),
		TEST(an_address_that_never_worked_does_not_stick),
		TEST(a_member_that_missed_the_end_of_a_detach_starts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
