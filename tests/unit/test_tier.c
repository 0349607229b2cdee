/* The tier, step by step, on a simulated disk and a faulty object store. */
#include "engine/transfer/transfer.h"
#include "tests/unit/test_tier_util.h"

#include <unistd.h>

/* E40, E41 */
static void only_verified_uploads_allow_eviction(void **state)
{
	static const enum objstore_fault faults[] = {OBJSTORE_ABSENT, OBJSTORE_NO_REPLY,
						     OBJSTORE_FORGETFUL, OBJSTORE_WRONG};

	(void)state;
	for (size_t i = 0; i < sizeof faults / sizeof *faults; i++) {
		open_tier(&a, NONBLOCK_MS, NULL);
		bucket.fault = faults[i];
		rounds(&a, 2);
		evict_all(&a);
		assert_int_equal(status(&a).remote_bytes, 0);
		assert_true(status(&a).error[0]);
		get_all(&a);
		if (faults[i] == OBJSTORE_NO_REPLY)
			assert_int_equal(packs(), 4); /* with the control, left to the collector */
	}
	bucket.fault = OBJSTORE_WORKS;
	upload_and_evict(&a);
	rounds(&a, 4);
	assert_int_equal(packs(), 4);
	assert_false(status(&a).error[0]);
}

static void reads_fail_rather_than_return_wrong_bytes(void **state)
{
	(void)state;
	upload_and_evict(&a);
	open_tier(&a, NONBLOCK_MS, NULL);
	bucket.fault = OBJSTORE_SLOW;
	assert_int_equal(get(&a, 0), VS_ERR_TIER_DOWN);
	bucket.fault = OBJSTORE_ABSENT;
	assert_int_equal(get(&a, 6), VS_ERR_TIER_DOWN);
	open_tier(&a, PATIENT_MS, NULL);
	bucket.fault = OBJSTORE_WRONG;
	assert_int_equal(get(&a, 0), VS_ERR_CORRUPT_CHUNK);
	assert_int_equal(status(&a).damaged, 1);
	bucket.fault = OBJSTORE_WORKS;
	get_all(&a);
}

static void garble_next(void *left, const char *name)
{
	(void)name;
	bucket.fault =
		atomic_exchange((atomic_bool *)left, false) ? OBJSTORE_WRONG : OBJSTORE_WORKS;
}

static void an_earlier_bad_download_does_not_use_up_the_retry(void **state)
{
	static atomic_bool left = true;

	(void)state;
	upload_and_evict(&a);
	open_tier(&a, PATIENT_MS, NULL);
	bucket.fault = OBJSTORE_WRONG;
	ok(get(&a, 1)); /* the wrong bit is in the value before it */
	bucket.hook_arg = &left;
	bucket.hook = garble_next;
	ok(get(&a, 0));
	bucket.hook = NULL;
	assert_false(left);
}

static void lost_packs_are_uploaded_again(void **state)
{
	struct store_scrub_result result = {.errors = 0};

	(void)state;
	rounds(&a, 2);
	objstore_mem_lose(&bucket, "/packs/");
	ok(tier_scrub(a.tier, &(struct vs_progress){go_on, NULL}, &result, no_finding, NULL));
	assert_true(result.repaired == VALUES && !result.errors);
	objstore_mem_lose(&bucket, "/packs/");
	rounds(&a, 20);
	upload_and_evict(&a);
	get_all(&a);
	assert_int_equal(status(&a).state.missing, 0);
}

/* Eviction asks this between looking up the chunk's place and dropping it. */
static enum vs_err find_while_cleaning(void *result, const struct store_pin *pin,
				       struct chunk_id id)
{
	struct store_gc_result *gc = result;

	(void)pin;
	(void)id;
	if (!gc->bytes_moved)
		ok(store_gc(a.store, NULL, gc));
	return VS_OK;
}

static void a_chunk_that_the_cleaner_moves_is_evicted(void **state)
{
	static const struct store_tier_ops racing = {.find = find_while_cleaning};
	struct store_gc_result gc = {.bytes_moved = 0};

	(void)state;
	for (uint32_t n = VALUES; n < 3 * VALUES; n++)
		ok(set(&a, n, true));
	rounds(&a, 2);
	for (uint32_t n = 1; n < 3 * VALUES; n++)
		ok(set(&a, n, false));
	ok(store_checkpoint(a.store, NULL));
	ok(store_set_tier(a.store, &racing, &gc));
	ok(tier_walk_chunks(a.tier, (struct chunk_id){0, 0}, evict_one, a.store));
	assert_int_equal(gc.bytes_moved, VALUE);
	assert_int_equal(store_data_bytes(a.store).local, 0);
	open_tier(&a, PATIENT_MS, NULL);
	ok(get(&a, 0));
}

static void eviction_prefers_unused_segments(void **state)
{
	uint64_t requests;
	bool more;

	(void)state;
	for (uint32_t n = VALUES; n < 8 * VALUES; n++)
		ok(set(&a, n, true));
	rounds(&a, 2);
	a.tier->config.cache_bytes = 0;
	ok(tier_step_cache(a.tier, &more));
	ok(get(&a, 0));
	a.tier->config.cache_bytes = UINT64_C(4) * VALUES * VALUE;
	ok(tier_step_cache(a.tier, &more));
	assert_in_range(status(&a).cached_bytes, 2 * VALUES * VALUE, 4 * VALUES * VALUE);
	requests = status(&a).requests;
	ok(get(&a, 0));
	assert_int_equal(status(&a).requests, requests);
	ok(get(&a, 2 * VALUES));
	assert_true(status(&a).requests > requests);
}

/* --- requests and space --- */

static void a_small_read_downloads_little(void **state)
{
	const uint32_t count = 20 * VALUES;
	uint64_t requests;

	(void)state;
	a.tier->config.pack_bytes = PACK_BYTES;
	for (uint32_t n = VALUES; n < count; n++)
		ok(set(&a, n, true));
	rounds(&a, 2);
	evict_all(&a);
	ok(get(&a, 200));
	ok(get(&a, 50));
	ok(get(&a, 230));
	assert_in_range(status(&a).downloaded_bytes, 3 * VALUE, 3 * (64 << 10));
	requests = status(&a).requests;
	for (uint32_t n = 0; n < count; n++)
		ok(get(&a, n));
	assert_in_range(status(&a).requests - requests, 3, 5);
}

static void a_read_within_a_large_chunk_downloads_a_window(void **state)
{
	static uint8_t data[1u << 20], got[8192];
	struct store_config config = {.cache_bytes = 4u << 20,
				      .chunk_bytes = sizeof data,
				      .segment_bytes = 4u << 20,
				      .create = true};
	const uint32_t off = 5 * (64 << 10) - 4096; /* it touches two windows */
	struct rnd rnd = rnd_of(1);
	struct store_report report;
	struct txn_result result;
	struct txn t;

	(void)state;
	b = (struct rig){.disk = env_mem_new(2)};
	config.env = env_mem_env(b.disk);
	ok(store_open(&config, &report, &b.store));
	open_tier(&b, PATIENT_MS, NULL);
	rnd_fill(&rnd, data, sizeof data);
	txn_init(&t);
	t.data = bytes_of(data, sizeof data);
	txn_chunk(&t, 0, sizeof data, 1);
	ok(store_propose(b.store, &t, &result));
	txn_fini(&t);
	rounds(&b, 2);
	evict_all(&b);
	ok(store_chunk_read(b.store, result.index, 0, off, got, sizeof got));
	assert_memory_equal(got, data + off, sizeof got);
	assert_int_equal(status(&b).downloaded_bytes, 128 << 10);
	stop(&b);
	env_mem_free(b.disk);
	b.disk = NULL;
}

static void relent(void *left, const char *name)
{
	(void)name;
	if (atomic_fetch_sub((_Atomic int *)left, 1) == 1)
		bucket.fault = OBJSTORE_WORKS;
}

static void a_read_waits_for_a_refusal_to_pass(void **state)
{
	static _Atomic int left = 3;

	(void)state;
	upload_and_evict(&a);
	open_tier(&a, NONBLOCK_MS, NULL);
	bucket.fault = OBJSTORE_REFUSING;
	assert_int_equal(vs_err_class(get(&a, 0)), VS_CLASS_RETRY);
	open_tier(&a, PATIENT_MS, NULL);
	bucket.hook = relent;
	bucket.hook_arg = &left;
	ok(get(&a, 0));
}

/* Uploads have threads of their own. */
static void delay_uploads(void *collector, const char *name)
{
	(void)name;
	if (!pthread_equal(pthread_self(), *(pthread_t *)collector))
		env_mem_advance(a.disk, TIER_NS_PER_S);
}

static bool is_uploaded(uint32_t n)
{
	struct key_pair pair;
	struct chunk_id id = {0, 0};
	struct key k;

	key_u64(&k, KEY_KV, n);
	ok(store_find(a.store, NULL, &k, &pair));
	assert_true(key_references(key_bytes(&k), pair_value(&pair), &id));
	return store_tier_has(a.store, NULL, id);
}

static void garbage_is_deleted_while_uploads_are_busy(void **state)
{
	const uint32_t count = 10 * VALUES; /* 40 packs */
	static pthread_t collector;
	uint32_t removed = 0;
	bool more;

	(void)state;
	for (uint32_t n = VALUES; n < count; n++)
		ok(set(&a, n, true));
	collector = pthread_self();
	bucket.hook = delay_uploads;
	bucket.hook_arg = &collector;
	/* Each value is deleted as soon as it is uploaded. */
	while (removed < count - VALUES) {
		ok(tier_step_bucket(a.tier, &more));
		while (removed < count && is_uploaded(removed))
			ok(set(&a, removed++, false));
		assert_in_range(packs(), 0, 28);
	}
}

/* The collector may get only one step for every four uploads. */
static void one_step_retires_many_packs(void **state)
{
	bool more;

	(void)state;
	for (uint32_t n = VALUES; n < 4 * VALUES; n++)
		ok(set(&a, n, true));
	rounds(&a, 2);
	for (uint32_t n = 0; n < 4 * VALUES; n++)
		ok(set(&a, n, false));
	env_mem_advance(a.disk, GRACE_S * TIER_NS_PER_S);
	assert_int_equal(status(&a).state.packs, 16);
	do
		ok(tier_step_bucket(a.tier, &more));
	while (more && status(&a).state.packs == 16);
	assert_int_equal(status(&a).state.packs, 0);
}

struct gathering {
	atomic_uint arrived;
	atomic_bool gave_up;
};

/* Hold the first requests for packs until eight are under way. */
static void gather_requests(void *arg, const char *name)
{
	struct gathering *g = arg;

	if (!strstr(name, "/packs/") || g->gave_up)
		return;
	g->arrived++;
	for (uint32_t ms = 0; g->arrived < 8 && ms < PATIENT_MS; ms++)
		usleep(1000);
	if (g->arrived < 8)
		g->gave_up = true;
}

/* One after another, they would hold up uploads for many round trips, or fall behind them. */
static void deletions_share_a_round_trip(void **state)
{
	static struct gathering requests;

	(void)state;
	for (uint32_t n = VALUES; n < 4 * VALUES; n++)
		ok(set(&a, n, true));
	rounds(&a, 2);
	for (uint32_t n = 0; n < 4 * VALUES; n++)
		ok(set(&a, n, false));
	assert_int_equal(packs(), 16);
	bucket.hook = gather_requests;
	bucket.hook_arg = &requests;
	rounds(&a, 4);
	assert_int_equal(packs(), 0);
	assert_false(requests.gave_up);
}

static void small_packs_are_merged(void **state)
{
	(void)state;
	a.tier->config.pack_bytes = 20 * VALUE;
	upload_and_evict(&a);
	for (uint32_t n = VALUES; n < VALUES + 8; n++) {
		assert_int_equal(status(&a).state.packs, 1 + n - VALUES);
		ok(set(&a, n, true));
		rounds(&a, 2);
	}
	evict_all(&a);
	rounds(&a, 4);
	assert_true(packs() == 2 && status(&a).state.bytes == (uint64_t)(VALUES + 8) * VALUE);
	for (uint32_t n = 0; n < VALUES + 8; n++)
		ok(get(&a, n));
}

static void a_disk_full_of_metadata_has_no_space_to_spare(void **state)
{
	struct store_space space = {.avail_bytes = 4096, .live_bytes = a.store->segment_bytes / 2};

	(void)state;
	rounds(&a, 2);
	tier_space(a.tier, &space);
	assert_int_equal(space.avail_bytes, 4096);
	space.live_bytes = UINT64_C(2) * a.store->segment_bytes;
	tier_space(a.tier, &space);
	assert_true(space.avail_bytes > 100 * space.live_bytes);
}

/* --- power loss --- */

/* Upload, evict, delete a pack, repack two, and detach. */
static void life_cycle(struct rig *r)
{
	rounds(r, 2);
	evict_all(r);
	for (uint32_t n = 0; n < 9; n++)
		if (n != 3 && n != 6)
			(void)set(r, n, false);
	rounds(r, 3);
	if (!env_mem_is_off(r->disk))
		assert_true(packs() == 3 && status(r).state.bytes == UINT64_C(5) * VALUE);
	(void)!tier_detach(r->tier, &(struct vs_progress){drive, r});
	rounds(r, 5);
}

static void power_loss_at_every_step_loses_and_leaks_nothing(void **state)
{
	for (uint32_t k = 1;; k++) {
		bool more;

		env_mem_fail_at(a.disk, k, ENV_MEM_FAIL_POWER);
		life_cycle(&a);
		if (!env_mem_is_off(a.disk)) {
			env_mem_fail_at(a.disk, 0, ENV_MEM_FAIL_NONE);
			assert_true(k > 50 && !objstore_mem_count(&bucket, "/"));
			assert_int_equal(status(&a).state.mode, TIER_NONE);
			return;
		}
		stop(&a);
		env_mem_crash(a.disk, k % 3 ? ENV_MEM_LOSE : ENV_MEM_TORN, k);
		start(&a, a.disk);
		ok(tier_step_cache(a.tier, &more));
		rounds(&a, 6);
		for (uint32_t n = 0; n < VALUES; n++) {
			enum vs_err err = get(&a, n);

			assert_true(!err || (err == VS_ERR_NOENT && n < 9 && n != 3 && n != 6));
			if (!err)
				ok(set(&a, n, false));
		}
		rounds(&a, 4);
		assert_int_equal(packs(), 0);
		tear_down(state);
		ok(set_up(state));
	}
}

/* --- fencing (E42) --- */

static _Atomic int countdown;

/* While a request of the old leader is under way, a new one runs for several grace periods. */
static void depose(void *successor, const char *name)
{
	(void)name;
	if (atomic_fetch_sub(&countdown, 1) == 1)
		rounds(successor, 5);
}

static void a_deposed_leader_does_no_harm(void **state)
{
	for (int k = 1; countdown <= 0; k++) {
		struct rig successor = {a.disk, a.store, NULL};

		open_tier(&successor, PATIENT_MS, NULL);
		open_tier(&a, NONBLOCK_MS, NULL);
		countdown = k;
		bucket.hook = depose;
		bucket.hook_arg = &successor;
		rounds(&a, 2);
		ok(set(&a, 0, false));
		ok(set(&a, 1, false));
		rounds(&a, 3);
		bucket.hook = NULL;
		tier_close(successor.tier);
		open_tier(&a, PATIENT_MS, NULL);
		rounds(&a, 4);
		evict_all(&a);
		for (uint32_t n = 2; n < VALUES; n++)
			ok(get(&a, n));
		assert_true(packs() == status(&a).state.packs && !status(&a).state.rival);
		tear_down(state);
		ok(set_up(state));
	}
}

/* Make b from a pin of a, and return the length of the stream. */
static size_t copy_pin(struct store_pin *pin, bool keep_tier)
{
	static uint8_t stream[5 * VALUES * VALUE];
	struct env_mem *disk = env_mem_new(2);
	struct transfer_import_result result;
	struct transfer_import *in;
	struct transfer_export *out;
	size_t len;

	ok(transfer_export_open(a.store, pin,
				&(struct transfer_export_config){.keep_tier = keep_tier}, &out));
	ok(transfer_export_read(out, stream, sizeof stream, &len));
	transfer_export_close(out);
	store_unpin(a.store, pin);
	ok(transfer_import_open(&(struct transfer_import_config){.env = env_mem_env(disk),
								 .cache_bytes = 4u << 20},
				&in));
	ok(transfer_import_write(in, stream, len));
	ok(transfer_import_finish(in, &result));
	transfer_import_close(in);
	start(&b, disk);
	return len;
}

static void a_long_backup_is_complete_and_independent(void **state)
{
	struct store_pin *pin;

	(void)state;
	upload_and_evict(&a);
	ok(store_pin(a.store, true, &pin));
	set_all(&a, false);
	rounds(&a, 40);
	(void)copy_pin(pin, false);
	assert_int_equal(status(&b).state.mode, TIER_NONE);
	upload_and_evict(&b);
	rounds(&a, 40);
	assert_int_equal(packs(), 4);
	get_all(&b);
}

static void waiting_writers_get_the_segments_of_a_backup(void **state)
{
	struct store_pin *pin;
	bool more;

	(void)state;
	for (uint32_t n = VALUES; n < 4 * VALUES; n++)
		ok(set(&a, n, true));
	ok(store_pin(a.store, true, &pin));
	ok(set(&a, 0, false)); /* it reaches no pack, so its segment must stay */
	rounds(&a, 2);
	assert_true(tier_wait_for_space(a.tier, true));
	ok(tier_step_cache(a.tier, &more));
	assert_int_not_equal(status(&a).remote_bytes, 0);
	for (uint32_t n = 0; n < 4 * VALUES; n++)
		ok(set(&a, n, false));
	rounds(&a, 20);
	assert_int_equal(status(&a).state.packs, 0);
	(void)copy_pin(pin, false);
	assert_true(status(&a).downloaded_bytes > VALUE);
	for (uint32_t n = 0; n < 4 * VALUES; n++)
		ok(get(&b, n));
}

static void a_new_replica_gets_only_what_is_not_uploaded(void **state)
{
	struct store_pin *pin;

	(void)state;
	rounds(&a, 2);
	ok(set(&a, VALUES, true));
	ok(store_pin(a.store, true, &pin));
	assert_in_range(copy_pin(pin, true), VALUE, 2 * VALUE);
	get_all(&b);
	ok(get(&b, VALUES));
}

static uint32_t two_members(void *arg, uint32_t ids[TIER_MEMBERS_MAX])
{
	(void)arg;
	ids[0] = 1;
	ids[1] = 2;
	return 2;
}

static bool drive_briefly(void *left, uint64_t done, uint64_t total)
{
	return drive(&a, done, total) && --*(uint32_t *)left;
}

/* E43 */
static void detach_waits_for_every_member(void **state)
{
	uint32_t left = 8;

	(void)state;
	upload_and_evict(&a);
	open_tier(&a, PATIENT_MS, &(struct tier_group){.self = 1, .members = two_members});
	assert_int_equal(tier_detach(a.tier, &(struct vs_progress){drive_briefly, &left}),
			 VS_ERR_INTR);
	assert_true(status(&a).state.mode == TIER_ACTIVE && !status(&a).remote_bytes);
	assert_int_equal(packs(), 4);
}

static enum vs_err note_successor(void *successor, uint32_t to)
{
	*(uint32_t *)successor = to;
	return VS_OK;
}

/* A step of a follower that shares a's store, and then some time for the leader. */
static void follow(struct rig *follower)
{
	bool more;

	store_set_leader(a.store, false);
	ok(tier_step_bucket(follower->tier, &more));
	store_set_leader(a.store, true);
	ok(tier_step_cache(a.tier, &more));
	env_mem_advance(a.disk, NONBLOCK_MS * UINT64_C(1000000) / 2);
}

static void a_cut_off_leader_hands_over_to_a_node_that_can_upload(void **state)
{
	static struct objstore_mem cut_off;
	struct rig follower = {a.disk, a.store, NULL};
	uint32_t successor = 0;
	struct tier_group group = {1, NULL, two_members, &successor, note_successor};

	(void)state;
	rounds(&a, 2);
	objstore_mem_init(&cut_off);
	cut_off.fault = OBJSTORE_ABSENT;
	open_tier(&a, NONBLOCK_MS, &group);
	a.tier->config.arg = &cut_off;
	group.self = 2;
	open_tier(&follower, NONBLOCK_MS, &group);
	rounds(&a, 1);
	bucket.fault = OBJSTORE_FORGETFUL;
	for (uint32_t i = 0; i < 6; i++)
		follow(&follower);
	assert_int_equal(successor, 0);
	bucket.fault = OBJSTORE_WORKS;
	for (uint32_t i = 0; i < 6; i++)
		follow(&follower);
	assert_true(successor == 2 && !objstore_mem_count(&bucket, "/probes/"));
	tier_close(follower.tier);
	open_tier(&a, PATIENT_MS, NULL);
	objstore_mem_fini(&cut_off);
}

static void the_formats_are_fixed(void **state)
{
	static const struct pack p = {.id = {1, 2, {3, 4}},
				      .bytes = 5,
				      .count = 1,
				      .entry = {{{3, 4}, 5}}};
	static const uint8_t block_key[] = {'Y', 'i', [9] = 3, [13] = 4};
	static const uint8_t block[52] = {
		1, [8] = 2, [16] = 3, [24] = 4, [28] = 5, [36] = 3, [44] = 4, [48] = 5};
	static const uint8_t record[] = {
		1,        1,        6,         [10] = 7,  [18] = 8, [26] = 9, [34] = 10,
		[38] = 1, [46] = 5, [54] = 11, [62] = 12, [70] = 1, 0,        'u',
		1,        0,        'e',       1,         0,        'r',      1};
	struct tier_state st = {TIER_ACTIVE,        6,     7, 8,       {9, 10}, 0, 0, 11, 12,
				{"u", "e", "r", 1}, false, 0, {{0, 0}}};
	char name[PACK_NAME_MAX];
	struct txn t;

	(void)state;
	txn_init(&t);
	pack_txn_add(&t, &p, &st);
	tier_state_txn(&t, &st, &st);
	assert_non_null(memmem(t.buf, t.len, block_key, sizeof block_key));
	assert_non_null(memmem(t.buf, t.len, block, sizeof block));
	assert_non_null(memmem(t.buf, t.len, record, sizeof record));
	txn_fini(&t);
	pack_name(6, &p.id, name);
	assert_string_equal(name, "0000000000000006/packs/00000001-0000000000000002-3-4");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_verified_uploads_allow_eviction),
		TEST(reads_fail_rather_than_return_wrong_bytes),
		TEST(an_earlier_bad_download_does_not_use_up_the_retry),
		TEST(lost_packs_are_uploaded_again),
		TEST(a_chunk_that_the_cleaner_moves_is_evicted),
		TEST(eviction_prefers_unused_segments),
		TEST(a_small_read_downloads_little),
		TEST(a_read_within_a_large_chunk_downloads_a_window),
		TEST(a_read_waits_for_a_refusal_to_pass),
		TEST(garbage_is_deleted_while_uploads_are_busy),
		TEST(deletions_share_a_round_trip),
		TEST(one_step_retires_many_packs),
		TEST(small_packs_are_merged),
		TEST(a_disk_full_of_metadata_has_no_space_to_spare),
		TEST(power_loss_at_every_step_loses_and_leaks_nothing),
		TEST(a_deposed_leader_does_no_harm),
		TEST(a_long_backup_is_complete_and_independent),
		TEST(waiting_writers_get_the_segments_of_a_backup),
		TEST(a_new_replica_gets_only_what_is_not_uploaded),
		TEST(detach_waits_for_every_member),
		TEST(a_cut_off_leader_hands_over_to_a_node_that_can_upload),
		cmocka_unit_test(the_formats_are_fixed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
