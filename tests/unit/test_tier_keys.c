/* Compressed and encrypted packs, and what a tier does with wrong, missing and new keys. */
#include "engine/tier/pack/pack_trailer.h"
#include "engine/tier/tier_keys.h"
#include "tests/fixtures/records.h"
#include "tests/unit/test_tier_backup_util.h"

#define KEY_A "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f\n"
#define KEY_B "f0e1d2c3b4a5968778695a4b3c2d1e0ff0e1d2c3b4a5968778695a4b3c2d1e0f\n"
#define ALL_BYTES ((uint64_t)VALUES * VALUE)

static struct keyring *key_a, *key_b, *b_then_a;
static const struct vs_progress onward = {go_on, NULL};

static void use_keys(const struct keyring *ring, const struct tier_group *group)
{
	keys = ring;
	open_tier(&a, PATIENT_MS, group);
}

static bool bucket_has(const void *bytes, size_t len)
{
	for (const struct objstore_mem_object *o = bucket.object;
	     o < bucket.object + OBJSTORE_MEM_OBJECTS; o++)
		if (o->data && memmem(o->data, o->len, bytes, len))
			return true;
	return false;
}

/* How many values show in the bucket, by their content or by a checksum. */
static uint32_t readable_values(void)
{
	uint8_t data[VALUE], table[8];
	uint32_t count = 0;
	struct key k;

	for (uint32_t n = 0; n < VALUES; n++) {
		(void)value_of(n, &k, data);
		checksum_table(data, (size_t)2 * CHECKSUM_BLOCK, table);
		count += bucket_has(data, 16) || bucket_has(table, sizeof table);
	}
	return count;
}

static uint64_t bucket_hash(void)
{
	uint64_t hash = 0;

	for (const struct objstore_mem_object *o = bucket.object;
	     o < bucket.object + OBJSTORE_MEM_OBJECTS; o++)
		if (o->data)
			hash += checksum_xxh3(o->name, strlen(o->name)) ^
				checksum_xxh3(o->data, o->len);
	return hash;
}

static void no_damaged_file(void *arg, const char *path)
{
	(void)arg;
	fail_msg("%s", path);
}

static void use_text(void)
{
	set_all(&a, false);
	compressible = true;
	set_all(&a, true);
}

static void text_is_compressed_and_random_data_keeps_the_old_format(void **state)
{
	(void)state;
	upload_and_evict(&a);
	assert_false(status(&a).state.framed);
	assert_int_equal(readable_values(), VALUES);
	use_text();
	rounds(&a, 6);
	upload_and_evict(&a);
	assert_true(status(&a).state.framed && status(&a).state.bytes == ALL_BYTES);
	assert_in_range(status(&a).state.stored_bytes, 1, ALL_BYTES / 2);
	get_all(&a);
}

static void nothing_is_readable_with_a_key(void **state)
{
	struct store_scrub_result scrubbed = {.errors = 0};

	(void)state;
	use_keys(key_a, NULL);
	upload_and_evict(&a);
	assert_int_equal(readable_values(), 0);
	get_all(&a);
	ok(tier_scrub(a.tier, &onward, &scrubbed, no_damaged_file, NULL));
	assert_true(!scrubbed.errors && scrubbed.bytes == ALL_BYTES);
}

static void a_small_read_is_one_small_request(void **state)
{
	struct tier_status before;

	(void)state;
	use_keys(key_a, NULL);
	a.tier->config.pack_bytes = PACK_BYTES;
	upload_and_evict(&a);
	before = status(&a);
	assert_int_equal(before.state.packs, 1);
	ok(get(&a, 1));
	assert_int_equal(status(&a).requests, before.requests + 1);
	assert_int_equal(status(&a).downloaded_bytes - before.downloaded_bytes,
			 PACK_FRAME_BYTES + CIPHER_TAG_LEN);
}

static void a_window_in_a_large_chunk_is_one_frame(void **state)
{
	static uint8_t data[1000 + (1u << 20)], got[4096];
	struct store_config config = {.cache_bytes = 4u << 20,
				      .chunk_bytes = 1u << 20,
				      .segment_bytes = 4u << 20,
				      .create = true};
	static const uint32_t offsets[] = {0, 5 * PACK_FRAME_BYTES, (1u << 20) - 2 * sizeof got};
	struct rnd rnd = rnd_of(1);
	struct store_report report;
	struct txn_result result;
	struct txn t;

	(void)state;
	b = (struct rig){.disk = env_mem_new(2)};
	config.env = env_mem_env(b.disk);
	ok(store_open(&config, &report, &b.store));
	keys = key_a;
	open_tier(&b, PATIENT_MS, NULL);
	b.tier->config.pack_bytes = PACK_BYTES;
	rnd_fill(&rnd, data, sizeof data);
	/* The short chunk shifts the large one against the frames. */
	for (uint32_t off = 0, len = 1000; off < sizeof data; off += len, len = 1u << 20) {
		txn_init(&t);
		t.data = bytes_of(data + off, len);
		txn_chunk(&t, 0, len, 1);
		ok(store_propose(b.store, &t, &result));
		txn_fini(&t);
	}
	rounds(&b, 2);
	evict_all(&b);
	assert_int_equal(status(&b).state.packs, 1);
	for (size_t i = 0; i < sizeof offsets / sizeof *offsets; i++) {
		open_tier(&b, PATIENT_MS, NULL);
		ok(store_chunk_read(b.store, result.index, 0, offsets[i], got, sizeof got));
		assert_memory_equal(got, data + 1000 + offsets[i], sizeof got);
		assert_int_equal(status(&b).downloaded_bytes, PACK_FRAME_BYTES + CIPHER_TAG_LEN);
	}
	stop(&b);
	env_mem_free(b.disk);
	b.disk = NULL;
}

static void an_altered_frame_costs_only_its_own_chunks(void **state)
{
	(void)state;
	use_keys(key_a, NULL);
	a.tier->config.pack_bytes = PACK_BYTES;
	upload_and_evict(&a);
	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++)
		if (bucket.object[i].data && strstr(bucket.object[i].name, "/packs/"))
			bucket.object[i].data[0] ^= 1;
	for (uint32_t n = 0; n < VALUES; n++)
		assert_int_equal(get(&a, n),
				 n * VALUE < PACK_FRAME_BYTES ? VS_ERR_CORRUPT_CHUNK : VS_OK);
}

static void expect_no_change_with(const struct keyring *ring, const char *message)
{
	const uint64_t hash = bucket_hash(), cached = store_data_bytes(a.store).local;
	struct store_scrub_result scrubbed = {.errors = 0};
	struct chunk_id damaged[STORE_DAMAGED_MAX];
	struct tier_rebuild_result rebuilt;
	uint64_t bytes = 0;

	use_keys(ring, NULL);
	for (int i = 0; i < 40; i++)
		(void)drive(&a, 0, 0);
	assert_non_null(strstr(status(&a).error, message));
	assert_int_equal(get(&a, VALUES - 1), VS_ERR_NO_KEY);
	ok(get(&a, VALUES));
	assert_int_equal(tier_flush(a.tier, &onward), VS_ERR_NO_KEY);
	assert_int_equal(tier_scrub(a.tier, &onward, &scrubbed, no_damaged_file, NULL),
			 VS_ERR_NO_KEY);
	assert_int_equal(tier_detach(a.tier, &onward), VS_ERR_NO_KEY);
	assert_int_equal(tier_take_over(a.tier), VS_ERR_NO_KEY);
	assert_int_equal(tier_cache_evict_chunk(a.tier, status(&a).state.next, &bytes),
			 VS_ERR_NO_KEY);
	assert_int_equal(tier_rebuild(a.tier, a.store->env, true, &rebuilt), VS_ERR_NO_KEY);
	assert_int_equal(tier_require_keys_of(a.store->env, ring, NULL), VS_ERR_NO_KEY);
	assert_true(bucket_hash() == hash && store_data_bytes(a.store).local == cached);
	assert_true(!status(&a).damaged && !store_damaged_chunks(a.store, damaged));
	assert_true(status(&a).state.mode == TIER_ACTIVE && !status(&a).copy);
}

/* E46 */
static void a_wrong_or_missing_key_changes_nothing(void **state)
{
	(void)state;
	use_keys(key_a, NULL);
	upload_and_evict(&a);
	/* Now there is garbage to delete, and data to upload. */
	for (uint32_t n = 0; n < 3; n++)
		ok(set(&a, n, false));
	ok(set(&a, VALUES, true));
	expect_no_change_with(key_b, "is not in the key file");
	expect_no_change_with(NULL, "no key file was given");
	use_keys(key_a, NULL);
	rounds(&a, 6);
	assert_true(!*status(&a).error && !status(&a).pending_bytes);
	ok(get(&a, VALUES - 1));
}

static enum vs_err has_no_majority(void *arg)
{
	(void)arg;
	return VS_ERR_NO_QUORUM;
}

/* Its log may hold the end of a rotation. */
static void a_member_catches_up_before_it_logs_a_missing_key(void **state)
{
	bool more;

	(void)state;
	use_keys(key_a, NULL);
	upload_and_evict(&a);
	use_keys(key_b, &(struct tier_group){.self = 1, .prepare = has_no_majority});
	assert_int_equal(tier_step_bucket(a.tier, &more), VS_ERR_NO_QUORUM);
	assert_false(bucket_failing(a.tier, NULL));
}

static void a_new_key_replaces_plaintext_and_older_keys(void **state)
{
	bool more;

	(void)state;
	upload_and_evict(&a);
	use_keys(key_a, NULL);
	rounds(&a, 6);
	assert_true(packs() == 4 && !readable_values());
	use_keys(b_then_a, NULL);
	ok(tier_step_bucket(a.tier, &more));
	assert_int_equal(status(&a).state.key[0].id, keyring_id(key_b, 0));
	assert_int_equal(status(&a).state.key[1].packs, 4);
	/* The old key was dropped too early. */
	use_keys(key_b, NULL);
	assert_int_equal(get(&a, 0), VS_ERR_NO_KEY);
	assert_non_null(strstr(status(&a).error, "is not in the key file"));
	use_keys(b_then_a, NULL);
	rounds(&a, 6);
	use_keys(key_b, NULL);
	rounds(&a, 1);
	assert_true(!*status(&a).error && status(&a).state.key[0].packs == 4 && packs() == 4);
	get_all(&a);
}

static void small_packs_are_merged_and_a_detach_decrypts(void **state)
{
	(void)state;
	use_text();
	use_keys(key_a, NULL);
	a.tier->config.pack_bytes = VALUE;
	upload_and_evict(&a);
	assert_int_equal(packs(), VALUES);
	a.tier->config.pack_bytes = PACK_BYTES;
	a.tier->collector.scanned = false;
	rounds(&a, 6);
	assert_true(packs() == 1 && !readable_values());
	ok(tier_detach(a.tier, &(struct vs_progress){drive, &a}));
	use_keys(NULL, NULL);
	rounds(&a, 6);
	assert_int_equal(packs(), 0);
	get_all(&a);
}

static uint32_t two_members(void *arg, uint32_t ids[TIER_MEMBERS_MAX])
{
	(void)arg;
	ids[0] = 1;
	ids[1] = 2;
	return 2;
}

static const struct tier_group pair = {.self = 1, .members = two_members};

static void other_member_has(const struct keyring *ring)
{
	const struct tier_state st = status(&a).state;
	struct txn txn;

	txn_init(&txn);
	tier_number_put(&txn, TIER_KEY, 2, keyring_id(ring, 0));
	ok(tier_commit(a.tier, &txn, &st, NULL));
}

static void expect_waiting(const char *message)
{
	const uint64_t hash = bucket_hash();

	rounds(&a, 4);
	assert_non_null(strstr(status(&a).error, message));
	assert_true(bucket_hash() == hash && !status(&a).state.key[0].id);
}

static void a_rotation_begins_when_the_last_member_agrees(void **state)
{
	bool more;

	(void)state;
	use_keys(key_a, &pair);
	rounds(&a, 1);
	other_member_has(key_a);
	rounds(&a, 2);
	assert_false(tier_may_have_rotated(a.store, 1, key_b));
	use_keys(b_then_a, &pair);
	rounds(&a, 2);
	assert_true(tier_may_have_rotated(a.store, 1, key_b));
	other_member_has(key_b);
	while (!tier_step_bucket(a.tier, &more) && more)
		;
	assert_false(status(&a).rotating);
}

static void a_member_that_crashes_while_it_agrees_starts_with_the_new_key(void **state)
{
	(void)state;
	use_keys(key_a, &pair);
	rounds(&a, 1);
	other_member_has(key_a);
	rounds(&a, 2);
	use_keys(b_then_a, &pair);
	rounds(&a, 2);
	/* Its checkpoint is from before the announcement. */
	ok(tier_commit_number(a.tier, NULL, TIER_KEY, 1, keyring_id(key_a, 0)));
	assert_true(tier_may_have_rotated(a.store, 1, key_b));

	rounds(&a, 1);
	use_keys(key_a, &pair);
	rounds(&a, 1);
	assert_false(tier_may_have_rotated(a.store, 1, key_b));
	put_record(FIXTURE_BYTES(NEXT_KEY_1_KEY), FIXTURE_BYTES(NEXT_KEY_1_VALUE));
	assert_true(tier_may_have_rotated(a.store, 1, key_b));
}

static void the_backups_of_a_detached_tier_keep_their_key(void **state)
{
	(void)state;
	use_keys(key_a, NULL);
	upload_and_evict(&a);
	ok(back_up(&a));
	ok(tier_detach(a.tier, &(struct vs_progress){drive, &a}));
	assert_false(status(&a).rotating || status(&a).backups.old_key_count);
	use_keys(b_then_a, NULL);
	live(&a, 2 * GRACE_S);
	assert_true(status(&a).rotating && status(&a).backups.old_key_count == 1);
	ok(tier_drop_backups(a.tier));
	live(&a, 2 * GRACE_S);
	assert_false(status(&a).rotating || status(&a).backups.old_key_count);
}

static void only_a_key_added_after_the_rotation_counts_as_appended(void **state)
{
	(void)state;
	use_keys(key_b, NULL);
	rounds(&a, 2);
	assert_false(tier_has_appended_key(a.store, key_b));
	assert_true(tier_has_appended_key(a.store, b_then_a));
}

static void the_stored_list_of_older_keys_is_read(void **state)
{
	(void)state;
	use_keys(NULL, NULL);
	rounds(&a, 2);
	assert_false(tier_has_appended_key(a.store, b_then_a));
	put_record(FIXTURE_BYTES(NOTED_KEYS_1_KEY), FIXTURE_BYTES(NOTED_KEYS_1_VALUE));
	assert_true(tier_has_appended_key(a.store, b_then_a));
	put_record(FIXTURE_BYTES(OLDER_KEY_1_KEY), FIXTURE_BYTES(OLDER_KEY_1_VALUE));
	assert_false(tier_has_appended_key(a.store, b_then_a));
}

static void spare_keys_and_absent_members_are_not_reported(void **state)
{
	(void)state;
	use_keys(b_then_a, NULL);
	rounds(&a, 2);
	assert_false(tier_has_appended_key(a.store, b_then_a));
	use_keys(b_then_a, &pair);
	rounds(&a, 2);
	assert_int_equal(status(&a).other_key_node, 0);
	other_member_has(key_a);
	assert_int_equal(status(&a).other_key_node, 2);
}

static void no_pack_is_written_that_a_member_cannot_read(void **state)
{
	(void)state;
	use_text();
	use_keys(NULL, &pair);
	upload_and_evict(&a);
	ok(set(&a, VALUES, true));
	other_member_has(key_a);
	expect_waiting("node 2 differs");
	use_keys(key_a, &pair);
	other_member_has(key_b);
	expect_waiting("node 2 differs");
	other_member_has(key_a);
	rounds(&a, 6);
	assert_true(!*status(&a).error && !status(&a).pending_bytes && !readable_values());
	/* During a rotation, uploads go on with the old key. */
	use_keys(b_then_a, &pair);
	ok(set(&a, VALUES + 1, true));
	rounds(&a, 2);
	assert_true(!status(&a).pending_bytes &&
		    status(&a).state.key[0].id == keyring_id(key_a, 0));
	other_member_has(b_then_a);
	rounds(&a, 2);
	assert_int_equal(status(&a).state.key[0].id, keyring_id(key_b, 0));
	get_all(&a);
}

static void every_part_of_a_mixed_pack_reads_back(void **state)
{
	enum { LEN = 3 * PACK_FRAME_BYTES + 1 };
	static const uint32_t cuts[] = {0, 1, 65535, 65536, 65537, 131072, LEN - 1, LEN};
	static struct pack p = {.id = {1, 2, {3, 4}},
				.bytes = LEN,
				.count = 1,
				.entry = {{{3, 4}, LEN}}};
	static uint8_t data[LEN], object[LEN + PACK_OVERHEAD_MAX], frames[sizeof object], got[LEN];
	struct rnd rnd = rnd_of(1);

	(void)state;
	memset(data, 'x', LEN);
	rnd_fill(&rnd, data + PACK_FRAME_BYTES, PACK_FRAME_BYTES + 100);
	for (int keyed = 0; keyed < 2; keyed++) {
		const struct pack_encoding how = {6, true, key_a, keyed ? keyring_id(key_a, 0) : 0};
		struct cipher *opener;
		size_t len;

		ok(pack_encode(&how, &p, data, object, &len));
		ok(pack_opener(6, &p.id, key_a, &p.layout, &opener));
		for (const uint32_t *from = cuts; *from < LEN; from++) {
			for (const uint32_t *to = from + 1; to[-1] < LEN; to++) {
				struct pack_span span =
					pack_frames_span(&p.layout, *from, *to - *from);

				memcpy(frames, object + span.off, span.len);
				ok(pack_frames_decode(&p.layout, opener, frames, *from, got,
						      *to - *from));
				assert_memory_equal(got, data + *from, *to - *from);
			}
		}
		cipher_free(opener);
	}
}

/* Encode PACK_BYTES of data in the place of their object, and check that they read back. */
static struct pack_layout encode_in_place(const uint8_t *data, bool keyed)
{
	static struct pack p = {.id = {1, 2, {3, 4}},
				.bytes = PACK_BYTES,
				.count = 1,
				.entry = {{{3, 4}, PACK_BYTES}}},
			   parsed;
	static uint8_t object[PACK_LEAD_BYTES + PACK_BYTES + PACK_OVERHEAD_MAX], got[PACK_BYTES];
	const struct pack_encoding how = {6, true, key_a, keyed ? keyring_id(key_a, 0) : 0};
	const uint8_t *tables[PACK_CHUNKS];
	struct cipher *opener;
	size_t len;

	memcpy(object + PACK_LEAD_BYTES, data, PACK_BYTES);
	ok(pack_encode(&how, &p, object + PACK_LEAD_BYTES, object, &len));
	ok(pack_trailer_parse(6, &p.id, key_a, (struct pack_tail){object, len, len}, &parsed,
			      tables));
	assert_true(chunk_matches(data, PACK_BYTES, tables[0]));
	ok(pack_opener(6, &p.id, key_a, &p.layout, &opener));
	if (p.layout.form != PACK_PLAIN)
		ok(pack_frames_decode(&p.layout, opener, object, 0, got, PACK_BYTES));
	assert_memory_equal(p.layout.form == PACK_PLAIN ? object : got, data, PACK_BYTES);
	cipher_free(opener);
	return p.layout;
}

static void what_can_shrink_among_random_frames_is_compressed(void **state)
{
	enum { FRAME = PACK_FRAME_BYTES, SPARSE = 5, REPEATING = 32, END = 40 };
	static uint8_t data[PACK_BYTES];
	struct rnd rnd = rnd_of(1);

	(void)state;
	for (int keyed = 0; keyed < 2; keyed++) {
		struct pack_layout l;

		rnd_fill(&rnd, data, PACK_BYTES);
		assert_int_equal(encode_in_place(data, keyed).form,
				 keyed ? PACK_ENCRYPTED : PACK_PLAIN);
		memset(data + (size_t)SPARSE * FRAME + 999, 0, FRAME / 16);
		for (size_t i = REPEATING; i < END; i++)
			memcpy(data + i * FRAME, data + i * FRAME + FRAME / 2, FRAME / 2 - 9);
		l = encode_in_place(data, keyed);
		for (uint32_t i = 0; i < PACK_FRAMES; i++)
			assert_int_equal(l.frame[i] + 1 < FRAME,
					 i == SPARSE || (i >= REPEATING && i < END));
	}
}

static int forget_keys(void **state)
{
	keys = NULL;
	compressible = false;
	return tear_down(state);
}

#define KEY_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, forget_keys)

int main(void)
{
	const struct CMUnitTest tests[] = {
		KEY_TEST(text_is_compressed_and_random_data_keeps_the_old_format),
		KEY_TEST(nothing_is_readable_with_a_key),
		KEY_TEST(a_small_read_is_one_small_request),
		KEY_TEST(a_window_in_a_large_chunk_is_one_frame),
		KEY_TEST(an_altered_frame_costs_only_its_own_chunks),
		KEY_TEST(a_wrong_or_missing_key_changes_nothing),
		KEY_TEST(a_member_catches_up_before_it_logs_a_missing_key),
		KEY_TEST(a_new_key_replaces_plaintext_and_older_keys),
		KEY_TEST(only_a_key_added_after_the_rotation_counts_as_appended),
		KEY_TEST(the_stored_list_of_older_keys_is_read),
		KEY_TEST(spare_keys_and_absent_members_are_not_reported),
		KEY_TEST(small_packs_are_merged_and_a_detach_decrypts),
		KEY_TEST(a_rotation_begins_when_the_last_member_agrees),
		KEY_TEST(the_backups_of_a_detached_tier_keep_their_key),
		KEY_TEST(a_member_that_crashes_while_it_agrees_starts_with_the_new_key),
		KEY_TEST(no_pack_is_written_that_a_member_cannot_read),
		cmocka_unit_test(every_part_of_a_mixed_pack_reads_back),
		cmocka_unit_test(what_can_shrink_among_random_frames_is_compressed),
	};
	char reason[KEYRING_WHY_MAX];
	int failed;

	if (keyring_parse(bytes_text(KEY_A), &key_a, reason) ||
	    keyring_parse(bytes_text(KEY_B), &key_b, reason) ||
	    keyring_parse(bytes_text(KEY_B KEY_A), &b_then_a, reason))
		return 1;
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	keyring_free(key_a);
	keyring_free(key_b);
	keyring_free(b_then_a);
	return failed;
}
