/* A bucket that is slow, or refuses some requests while the others work. */
#include "tests/unit/test_tier_util.h"

#include <unistd.h>

static const char *first_pack(void)
{
	static char name[PACK_NAME_MAX];
	static struct pack pack;

	ok(pack_from(a.store, (struct chunk_id){0, 0}, &pack));
	pack_name(status(&a).state.id, &pack.id, name);
	return name;
}

static void set_range(uint32_t from, uint32_t to, bool present)
{
	for (uint32_t n = from; n < to; n++)
		ok(set(&a, n, present));
}

static void probe(void)
{
	bool more;

	a.tier->probed_ms = 0;
	rounds(&a, 1);
	ok(tier_step_watch(a.tier, &more));
	rounds(&a, 1);
}

static void watch(void)
{
	env_mem_advance(a.disk, TIER_PROBE_MS / 1000 * TIER_NS_PER_S);
	probe();
}

static void packs_that_nobody_reads_are_watched(void **state)
{
	(void)state;
	upload_and_evict(&a);
	open_tier(&a, NONBLOCK_MS, NULL);
	for (uint32_t explicit = 0; explicit < 2; explicit ++) {
		*(explicit ? &bucket.unreadable : &bucket.failing) = first_pack();
		watch();
		assert_non_null(strstr(status(&a).error, first_pack()));
		assert_true(status(&a).writable);
		bucket.unreadable = bucket.failing = NULL;
		watch();
		assert_string_equal(status(&a).error, "");
	}
}

/* Its first byte can be read, so the samples do not show it. */
static void a_pack_that_breaks_off_stays_reported(void **state)
{
	struct store_scrub_result result = {.errors = 0};

	(void)state;
	upload_and_evict(&a);
	open_tier(&a, NONBLOCK_MS, NULL);
	bucket.failing = first_pack();
	bucket.failing_above = 1;
	assert_int_equal(tier_scrub(a.tier, &(struct vs_progress){go_on, NULL}, &result, no_finding,
				    NULL),
			 VS_ERR_TIER_REFUSED);
	assert_int_equal(result.bytes, (VALUES - 3) * VALUE);
	for (uint32_t starts = 0; starts < 2; starts++) {
		watch();
		watch();
		assert_non_null(strstr(status(&a).error, first_pack()));
		open_tier(&a, NONBLOCK_MS, NULL);
	}
	bucket.failing = NULL;
	watch();
	assert_string_equal(status(&a).error, "");
}

static bool step_backup(void *arg, uint64_t done, uint64_t total)
{
	bool more;

	(void)arg;
	(void)!tier_step_backup(a.tier, &more);
	return done <= total;
}

static void the_newest_manifest_is_watched(void **state)
{
	(void)state;
	rounds(&a, 2);
	ok(tier_back_up(a.tier, &(struct vs_progress){step_backup, NULL}));
	objstore_mem_lose(&bucket, "backups/");
	probe();
	step_backup(NULL, 0, 0);
	assert_int_equal(objstore_mem_count(&bucket, "backups/"), 1);
}

static void live(uint32_t count)
{
	while (count--) {
		rounds(&a, 1);
		step_backup(NULL, 0, 0);
	}
}

/* With the default grace period, the leader's own listing comes only after 80 minutes. */
static void the_parts_of_the_newest_backup_are_watched(void **state)
{
	(void)state;
	rounds(&a, 2);
	ok(tier_back_up(a.tier, &(struct vs_progress){step_backup, NULL}));
	a.tier->backups.verify_ns = UINT64_MAX;
	objstore_mem_lose(&bucket, "/metadata/");
	watch();
	step_backup(NULL, 0, 0);
	assert_int_equal(objstore_mem_count(&bucket, "-00000002-"), 1);
	bucket.unreadable = "/metadata/";
	watch();
	assert_non_null(strstr(status(&a).error, "/metadata/"));
	bucket.unreadable = NULL;
	watch();
	assert_string_equal(status(&a).error, "");
}

static void packs_that_only_the_newest_backup_needs_are_watched(void **state)
{
	const char *name;

	(void)state;
	rounds(&a, 2);
	name = first_pack();
	ok(tier_back_up(a.tier, &(struct vs_progress){step_backup, NULL}));
	set_all(&a, false);
	live(4);
	watch();
	live(1);
	assert_true(!status(&a).state.packs && status(&a).backups.count == 1);
	objstore_mem_lose(&bucket, name);
	for (uint32_t i = 0; i < 3; i++) {
		watch();
		live(1);
		assert_int_equal(objstore_mem_count(&bucket, "backups/"), 2);
		assert_true(status(&a).backups.count == 1 && !status(&a).backups.damaged);
	}
}

static void the_first_backup_does_not_wait_for_the_interval(void **state)
{
	(void)state;
	a.tier->config.backup_s = 86400;
	rounds(&a, 2);
	env_mem_advance(a.disk, 620 * TIER_NS_PER_S);
	assert_true(status(&a).backups.overdue);
	for (uint32_t i = 0; i < 2; i++) {
		live(2);
		env_mem_advance(a.disk, 620 * TIER_NS_PER_S);
		assert_true(status(&a).backups.count == 1 && !status(&a).backups.overdue);
	}
}

static void dropped_backups_are_reported_and_replaced(void **state)
{
	(void)state;
	a.tier->config.backup_s = 3600;
	rounds(&a, 2);
	ok(tier_back_up(a.tier, &(struct vs_progress){step_backup, NULL}));
	assert_false(status(&a).backups.dropped);
	set_all(&a, false);
	ok(tier_drop_backups(a.tier));
	assert_true(status(&a).backups.dropped);
	live(8);
	assert_int_equal(objstore_mem_count(&bucket, "backups/") + packs(), 0);
	assert_true(status(&a).backups.dropped);
	live(12);
	assert_int_equal(objstore_mem_count(&bucket, "backups/"), 1);
	assert_false(status(&a).backups.dropped);
}

static void a_backup_from_the_future_can_be_overdue(void **state)
{
	(void)state;
	rounds(&a, 2);
	ok(tier_back_up(a.tier, &(struct vs_progress){step_backup, NULL}));
	a.tier->config.backup_s = GRACE_S;
	expiry_set_majority_time(a.store->expiry, tier_now_ns(a.tier) + (uint64_t)(int64_t)-400 *
										86400 *
										TIER_NS_PER_S);
	rounds(&a, 6);
	assert_true(status(&a).backups.overdue);
}

static void set_stack_bytes(size_t bytes)
{
	pthread_attr_t attr;

	assert_int_equal(pthread_attr_init(&attr), 0);
	assert_int_equal(pthread_attr_setstacksize(&attr, bytes), 0);
	assert_int_equal(pthread_setattr_default_np(&attr), 0);
	pthread_attr_destroy(&attr);
}

static void a_lack_of_threads_is_no_outage_and_passes(void **state)
{
	enum vs_err err;

	(void)state;
	upload_and_evict(&a);
	open_tier(&a, NONBLOCK_MS, NULL);
	set_stack_bytes(SIZE_MAX / 4);
	err = get(&a, 0);
	set_stack_bytes(8u << 20);
	assert_int_equal(err, VS_ERR_NOMEM);
	assert_string_equal(status(&a).error, "");
	a.tier->config.timeout_ms = PATIENT_MS;
	ok(get(&a, 0));
}

static void an_altered_pack_is_reported_after_a_restart(void **state)
{
	(void)state;
	upload_and_evict(&a);
	watch();
	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++)
		if (!strcmp(bucket.object[i].name, first_pack()))
			bucket.object[i].data[100] ^= 1;
	assert_int_not_equal(get(&a, 0), VS_OK);
	watch();
	open_tier(&a, PATIENT_MS, NULL);
	watch();
	assert_int_equal(status(&a).damaged, 1);
}

static void an_unreadable_pack_keeps_its_local_copy(void **state)
{
	bool more;

	(void)state;
	set_range(VALUES, 4 * VALUES, true);
	rounds(&a, 2);
	bucket.unreadable = first_pack();
	assert_true(tier_wait_for_space(a.tier, true));
	ok(tier_step_cache(a.tier, &more));
	assert_int_not_equal(status(&a).remote_bytes, 0);
	get_all(&a);
	probe();
	assert_non_null(strstr(status(&a).error, bucket.unreadable));
	assert_true(status(&a).writable && !status(&a).state.missing);
	bucket.unreadable = NULL;
	probe();
	assert_string_equal(status(&a).error, "");
}

static _Atomic(const char *) silent_pack;

static void hang(void *arg, const char *name)
{
	(void)arg;
	for (const char *silent; (silent = silent_pack) && !strcmp(name, silent);)
		usleep(1000);
}

static void evict_for_writers(void)
{
	for (uint32_t i = 0; i < 30; i++) {
		bool more;

		(void)tier_wait_for_space(a.tier, true);
		(void)!tier_step_cache(a.tier, &more);
	}
}

static void a_silent_pack_keeps_its_local_copy_while_others_go(void **state)
{
	struct tier_status during;

	(void)state;
	set_range(VALUES, 4 * VALUES, true);
	rounds(&a, 2);
	a.tier->config.timeout_ms = PATIENT_MS / 4;
	silent_pack = first_pack();
	bucket.hook = hang;
	evict_for_writers();
	during = status(&a);
	bucket.unreadable = silent_pack;
	silent_pack = NULL;
	assert_int_not_equal(during.remote_bytes, 0);
	assert_non_null(strstr(during.error, bucket.unreadable));
	get_all(&a);
}

static void trickle(void *arg, const char *name)
{
	(void)arg;
	for (const char *slow; (slow = silent_pack) && !strcmp(name, slow); usleep(1000))
		bucket.base.received++;
}

static void a_trickling_pack_holds_up_no_other_eviction(void **state)
{
	static struct pack pack;
	bool more;

	(void)state;
	set_range(VALUES, 4 * VALUES, true);
	rounds(&a, 2);
	ok(pack_from(a.store, (struct chunk_id){0, 0}, &pack));
	a.tier->config.timeout_ms = PATIENT_MS / 10;
	silent_pack = first_pack();
	bucket.hook = trickle;
	while (!status(&a).remote_bytes)
		ok(tier_step_cache(a.tier, &more));
	silent_pack = NULL;
	assert_false(store_chunk_is_evicted(a.store, pack.id.first));
	while (!store_chunk_is_evicted(a.store, pack.id.first)) {
		bucket_recheck(a.tier);
		(void)tier_wait_for_space(a.tier, true);
		ok(tier_step_cache(a.tier, &more));
	}
}

static void an_outage_does_not_take_the_copy_of_an_unreadable_pack(void **state)
{
	(void)state;
	set_range(VALUES, 4 * VALUES, true);
	rounds(&a, 2);
	bucket.unreadable = first_pack();
	watch();
	bucket.fault = OBJSTORE_ABSENT;
	a.tier->config.timeout_ms = 1; /* any outage is a long one */
	store_set_leader(a.store, false);
	evict_for_writers();
	store_set_leader(a.store, true);
	assert_int_not_equal(status(&a).remote_bytes, 0);
	ok(get(&a, 0));
}

static uint32_t one_member(void *arg, uint32_t ids[TIER_MEMBERS_MAX])
{
	(void)arg;
	ids[0] = 1;
	return 1;
}

/* The bucket may be gone for good, so the leader keeps its copies, and so do those it warns. */
static void an_outage_for_all_nodes_takes_no_copy(void **state)
{
	(void)state;
	set_range(VALUES, 4 * VALUES, true);
	rounds(&a, 2);
	bucket.fault = OBJSTORE_ABSENT;
	a.tier->config.timeout_ms = 1;
	evict_for_writers();
	assert_int_equal(status(&a).remote_bytes, 0);
	a.tier->group.members = one_member;
	while (!bucket_failing(a.tier, NULL))
		probe();
	evict_for_writers();
	store_set_leader(a.store, false);
	evict_for_writers();
	store_set_leader(a.store, true);
	assert_int_equal(status(&a).remote_bytes, 0);
	get_all(&a);
}

static void a_brief_outage_takes_no_copy(void **state)
{
	bool more;

	(void)state;
	set_range(VALUES, 4 * VALUES, true);
	rounds(&a, 2);
	bucket.fault = OBJSTORE_ABSENT;
	store_set_leader(a.store, false);
	assert_true(tier_wait_for_space(a.tier, true));
	ok(tier_step_cache(a.tier, &more));
	store_set_leader(a.store, true);
	assert_int_equal(status(&a).remote_bytes, 0);
}

/* The failure lasts longer than half the timeout. */
static enum vs_err fail_listing(struct objstore *o, struct objstore_listing *listing, char *why)
{
	(void)o;
	(void)listing;
	snprintf(why, OBJSTORE_WHY_MAX, "injected fault");
	a.tier->config.timeout_ms = 1;
	return VS_ERR_TIER_DOWN;
}

static void failing_listings_are_no_outage_while_packs_are_returned(void **state)
{
	bool more;

	(void)state;
	set_range(VALUES, 4 * VALUES, true);
	rounds(&a, 2);
	bucket.failing = first_pack();
	bucket.base.list = fail_listing;
	store_set_leader(a.store, false);
	assert_true(tier_wait_for_space(a.tier, true));
	ok(tier_step_cache(a.tier, &more));
	store_set_leader(a.store, true);
	ok(get(&a, 0));
}

static void a_silent_pack_is_no_outage_for_a_backup(void **state)
{
	static struct pack pack;
	uint8_t data[VALUE];
	enum vs_err err;

	(void)state;
	upload_and_evict(&a);
	open_tier(&a, NONBLOCK_MS, NULL);
	ok(pack_from(a.store, (struct chunk_id){0, 0}, &pack));
	silent_pack = first_pack();
	bucket.hook = hang;
	bucket_note_silent(a.tier, silent_pack);
	err = tier_load(a.tier, pack.id.first, data, VALUE);
	silent_pack = NULL;
	assert_true(err == VS_ERR_TIER_REFUSED && !bucket_is_down(a.tier));
}

static void an_unreadable_pack_does_not_stop_the_scan(void **state)
{
	(void)state;
	upload_and_evict(&a);
	open_tier(&a, NONBLOCK_MS, NULL);
	bucket.unreadable = first_pack();
	set_range(1, VALUES, false);
	rounds(&a, 5);
	assert_int_equal(packs(), 1);
	bucket.unreadable = NULL;
	a.tier->config.timeout_ms = PATIENT_MS;
	probe();
	assert_int_equal(status(&a).state.bytes, VALUE);
}

static void a_refused_check_is_repeated_without_the_upload(void **state)
{
	uint32_t uploads;
	bool more;

	(void)state;
	rounds(&a, 2);
	uploads = bucket.uploads;
	set_range(VALUES, 2 * VALUES - 2, true); /* three full packs */
	bucket.unreadable = "/";
	for (uint32_t i = 0; i < 5; i++)
		assert_int_equal(tier_step_bucket(a.tier, &more), VS_ERR_TIER_REFUSED);
	assert_int_equal(status(&a).state.packs, 4);
	bucket.unreadable = NULL;
	ok(tier_step_bucket(a.tier, &more));
	assert_int_equal(status(&a).state.packs, 7);
	assert_int_equal(bucket.uploads - uploads, 3);
}

static void a_retained_pack_stays_alone_and_is_reported(void **state)
{
	(void)state;
	set_range(VALUES, 6 * VALUES, true);
	rounds(&a, 2);
	bucket.undeletable = first_pack();
	set_range(0, 6 * VALUES, false);
	rounds(&a, 4);
	probe();
	assert_int_equal(packs(), 1);
	assert_non_null(strstr(status(&a).error, bucket.undeletable));
	assert_true(status(&a).writable);
	bucket.undeletable = NULL;
	rounds(&a, 1);
	assert_int_equal(packs(), 0);
	assert_string_equal(status(&a).error, "");
}

static void deleting_frees_a_full_bucket(void **state)
{
	static const char *const refused[] = {"/", "/packs/"};

	(void)state;
	for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
		set_all(&a, true);
		rounds(&a, 6);
		bucket.unwritable = refused[i];
		set_range(1, VALUES, false); /* the first pack would be rewritten */
		rounds(&a, 6);
		assert_int_equal(packs(), 1);
		bucket.unwritable = NULL;
	}
}

static void a_failed_upload_is_reported_until_it_succeeds_or_is_not_needed(void **state)
{
	(void)state;
	for (uint32_t removes = 0; removes < 2; removes++) {
		rounds(&a, 2);
		bucket.quota = objstore_mem_bytes(&bucket) + VALUE / 2; /* markers fit */
		ok(set(&a, VALUES + removes, true));
		rounds(&a, 3);
		ok(tier_fence(a.tier, (struct tier_state[]){status(&a).state}));
		assert_string_equal(status(&a).error, "the bucket is full");
		if (removes)
			ok(set(&a, VALUES + removes, false));
		else
			bucket.quota = 0;
		rounds(&a, 2);
		assert_string_equal(status(&a).error, "");
	}
}

static void rounds_with_cache(uint32_t count)
{
	for (bool more; count--; rounds(&a, 1))
		(void)!tier_step_cache(a.tier, &more);
}

/* Each pack loses one of its three values, and one new value waits for space. */
static void fragment_full_bucket(void)
{
	upload_and_evict(&a);
	bucket.quota = objstore_mem_bytes(&bucket);
	for (uint32_t n = 0; n < VALUES; n += 3)
		ok(set(&a, n, false));
	ok(set(&a, VALUES, true));
}

static void get_remaining(void)
{
	for (uint32_t n = 1; n <= VALUES; n++)
		if (n % 3 || n == VALUES)
			ok(get(&a, n));
}

static void deleting_frees_a_full_bucket_whose_packs_all_stay_in_use(void **state)
{
	(void)state;
	fragment_full_bucket();
	for (uint32_t i = 0; i < 20; i++) {
		rounds_with_cache(1);
		get_remaining();
	}
	assert_int_equal(status(&a).pending_bytes, 0);
	assert_string_equal(status(&a).error, "");
}

static void a_full_bucket_is_freed_although_the_disk_is_full_too(void **state)
{
	struct store_space space;

	(void)state;
	fragment_full_bucket();
	ok(store_space(a.store, &space));
	env_mem_set_capacity(a.disk, space.file_bytes + (3u << 20));
	for (uint32_t n = VALUES + 1; !store_space(a.store, &space) && space.ready_bytes > VALUE;
	     n++)
		ok(set(&a, n, true));
	rounds_with_cache(20);
	assert_true(status(&a).state.bytes >= (VALUES * 2 / 3 + 1) * VALUE);
	assert_true(status(&a).remote_bytes + status(&a).cached_bytes == status(&a).state.bytes);
	get_remaining();
}

static uint32_t two_members(void *arg, uint32_t ids[TIER_MEMBERS_MAX])
{
	(void)arg;
	ids[0] = 1;
	ids[1] = 2;
	return 2;
}

/* E49 */
static void no_pack_is_given_up_before_every_member_has_its_data(void **state)
{
	struct tier_group group = {.self = 1, .members = two_members};
	struct rig follower = {a.disk, a.store, NULL};
	struct tier_recall recall;
	uint64_t evicted = 0;
	bool more;

	(void)state;
	open_tier(&a, PATIENT_MS, &group);
	fragment_full_bucket();
	rounds_with_cache(12);
	assert_true(packs() == 4 && status(&a).state.packs == 4);
	ok(tier_step_cache(a.tier, &more));
	ok(tier_recall_get(a.store, &recall));
	assert_true(recall.count > 0);
	for (uint64_t i = recall.pack[0].first.index; i <= recall.pack[0].end.index; i++)
		ok(tier_cache_evict_chunk(a.tier, (struct chunk_id){i, 0}, &evicted));
	assert_int_equal(evicted, 0);
	group.self = 2;
	open_tier(&follower, PATIENT_MS, &group);
	ok(tier_step_cache(follower.tier, &more));
	tier_close(follower.tier);
	group.self = 1;
	open_tier(&a, PATIENT_MS, &group);
	rounds(&a, 1);
	assert_int_equal(status(&a).state.packs, 4 - recall.count);
	get_remaining();
}

/* A transfer that takes three timeouts. */
static void crawl(void *counter, const char *name)
{
	(void)name;
	for (uint32_t ms = 0; ms < 3 * a.tier->config.timeout_ms; ms += 10) {
		++*(_Atomic uint64_t *)counter;
		usleep(10000);
	}
}

static void a_read_waits_while_data_arrives(void **state)
{
	(void)state;
	upload_and_evict(&a);
	open_tier(&a, 1500, NULL);
	bucket.hook_arg = &bucket.base.received;
	bucket.hook = crawl;
	ok(get(&a, VALUES - 1));
}

static uint64_t evict_on_a_full_disk(void)
{
	bool more;

	env_mem_set_capacity(a.disk, 1);
	store_set_leader(a.store, false);
	for (uint32_t i = 0; i < 30; i++) {
		(void)!tier_step_cache(a.tier, &more);
		usleep(20000);
	}
	store_set_leader(a.store, true);
	env_mem_set_capacity(a.disk, 0);
	return status(&a).remote_bytes;
}

static void a_full_member_drops_unverified_copies_only_for_writers(void **state)
{
	struct rig other = {a.disk, a.store, NULL};

	(void)state;
	open_tier(&other, 2000, &(struct tier_group){.self = 2, .members = one_member});
	open_tier(&a, PATIENT_MS, NULL);
	set_range(VALUES, 30 * VALUES, true); /* more than the store's reserve */
	rounds(&a, 2);
	bucket.fault = OBJSTORE_ABSENT;
	a.tier->config.timeout_ms = 1; /* any outage is a long one */
	a.tier->group.members = one_member;
	(void)tier_wait_for_space(a.tier, false);
	assert_int_equal(evict_on_a_full_disk(), 0);
	while (tier_wait_for_space(other.tier, true))
		;
	ok(tier_cache_announce_writers(other.tier));
	assert_int_not_equal(evict_on_a_full_disk(), 0);
	tier_close(other.tier);
	bucket.fault = OBJSTORE_WORKS;
	open_tier(&a, PATIENT_MS, NULL);
}

static void no_unverified_copy_goes_if_that_cannot_make_space(void **state)
{
	(void)state;
	set_range(VALUES, 4 * VALUES, true);
	rounds(&a, 2);
	bucket.fault = OBJSTORE_ABSENT;
	a.tier->config.timeout_ms = 1;
	assert_true(tier_wait_for_space(a.tier, true));
	assert_int_equal(evict_on_a_full_disk(), 0);
}

static void a_writer_waits_although_another_change_has_given_up(void **state)
{
	(void)state;
	rounds(&a, 2);
	open_tier(&a, NONBLOCK_MS, NULL);
	while (tier_wait_for_space(a.tier, false))
		;
	assert_true(tier_wait_for_space(a.tier, true));
	while (tier_wait_for_space(a.tier, true))
		;
	assert_false(tier_wait_for_space(a.tier, true));
	open_tier(&a, PATIENT_MS, NULL);
}

static void writers_on_every_node_wait_while_data_leaves(void **state)
{
	struct rig follower = {a.disk, a.store, NULL};

	(void)state;
	open_tier(&follower, NONBLOCK_MS, NULL);
	open_tier(&a, NONBLOCK_MS, &(struct tier_group){.self = 1, .members = one_member});
	rounds(&a, 2);
	while (tier_wait_for_space(a.tier, true) || tier_wait_for_space(follower.tier, true))
		;
	/* Nothing is sent, then a backup, then a pack. */
	for (uint64_t sent = 0; sent < 3; sent++) {
		if (sent == 2) {
			tier_cache_note_pack(a.tier, false);
			usleep(1000 * NONBLOCK_MS); /* until the next announcement is due */
		}
		bucket.base.sent = sent;
		ok(tier_cache_watch_uploads(a.tier));
		ok(tier_cache_watch_uploads(follower.tier));
		assert_int_equal(tier_stalled(a.tier), sent < 2);
		assert_int_equal(tier_stalled(follower.tier), sent < 2);
	}
	tier_close(follower.tier);
	open_tier(&a, PATIENT_MS, NULL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(packs_that_nobody_reads_are_watched),
		TEST(a_pack_that_breaks_off_stays_reported),
		TEST(the_newest_manifest_is_watched),
		TEST(a_backup_from_the_future_can_be_overdue),
		TEST(the_parts_of_the_newest_backup_are_watched),
		TEST(packs_that_only_the_newest_backup_needs_are_watched),
		TEST(the_first_backup_does_not_wait_for_the_interval),
		TEST(dropped_backups_are_reported_and_replaced),
		TEST(a_lack_of_threads_is_no_outage_and_passes),
		TEST(an_altered_pack_is_reported_after_a_restart),
		TEST(an_unreadable_pack_keeps_its_local_copy),
		TEST(a_silent_pack_keeps_its_local_copy_while_others_go),
		TEST(a_trickling_pack_holds_up_no_other_eviction),
		TEST(an_outage_for_all_nodes_takes_no_copy),
		TEST(a_brief_outage_takes_no_copy),
		TEST(no_unverified_copy_goes_if_that_cannot_make_space),
		TEST(a_writer_waits_although_another_change_has_given_up),
		TEST(a_full_member_drops_unverified_copies_only_for_writers),
		TEST(failing_listings_are_no_outage_while_packs_are_returned),
		TEST(a_silent_pack_is_no_outage_for_a_backup),
		TEST(an_outage_does_not_take_the_copy_of_an_unreadable_pack),
		TEST(an_unreadable_pack_does_not_stop_the_scan),
		TEST(a_refused_check_is_repeated_without_the_upload),
		TEST(a_retained_pack_stays_alone_and_is_reported),
		TEST(a_failed_upload_is_reported_until_it_succeeds_or_is_not_needed),
		TEST(deleting_frees_a_full_bucket),
		TEST(deleting_frees_a_full_bucket_whose_packs_all_stay_in_use),
		TEST(a_full_bucket_is_freed_although_the_disk_is_full_too),
		TEST(no_pack_is_given_up_before_every_member_has_its_data),
		TEST(a_read_waits_while_data_arrives),
		TEST(writers_on_every_node_wait_while_data_leaves),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
