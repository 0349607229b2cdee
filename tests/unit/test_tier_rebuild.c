/* Repairing a store with a tier. */
#include "engine/base/env_overlay.h"
#include "engine/repair/salvage.h"
#include "engine/tier/pack/pack_trailer.h"
#include "tests/unit/test_tier_util.h"

static void ignore(void *arg, const char *text)
{
	(void)arg;
	(void)text;
}

/* Make b by salvaging disk. */
static enum vs_err repair(struct env_mem *disk, struct tier_rebuild_result *result)
{
	struct env_mem *to = env_mem_new(3);
	struct salvage_config config = {.to = env_mem_env(to), .say = ignore};
	struct salvage_result salvaged;
	enum vs_err err;

	ok(env_overlay_open(env_mem_env(disk), &config.from));
	ok(salvage(&config, &salvaged));
	ok(store_build_release(config.to));
	start(&b, to);
	open_tier(&b, bucket.fault ? NONBLOCK_MS : PATIENT_MS, NULL);
	err = tier_rebuild(b.tier, config.from, salvaged.lost_pages > 0, result);
	env_overlay_close(config.from);
	return err;
}

/* Repair a after damage to every page, of any checkpoint, that contains some bytes. */
static struct tier_rebuild_result repair_without(const void *bytes, size_t len, uint32_t values)
{
	static uint8_t page[TREE_PAGE];
	struct env_mem *disk = env_mem_clone(a.disk);
	struct tier_rebuild_result result;
	uint32_t before = packs();

	for (uint64_t off = 0; env_mem_peek(disk, "tree", page, TREE_PAGE, off) == TREE_PAGE;
	     off += TREE_PAGE)
		if (memmem(page, TREE_PAGE, bytes, len))
			assert_true(env_mem_flip(disk, "tree", off + TREE_PAGE / 2, 1));
	ok(repair(disk, &result));
	env_mem_free(disk);
	assert_true(!result.placeholders && !result.unindexed);
	rounds(&b, 4);
	assert_true(status(&b).copy && packs() == before);
	for (uint32_t n = 0; n < values; n += 61)
		ok(get(&b, n));
	stop(&b);
	env_mem_free(b.disk);
	b.disk = NULL;
	return result;
}

static void a_damaged_page_loses_no_data_that_is_in_a_pack(void **state)
{
	const uint32_t count = 600;
	uint8_t data[VALUE], table[4 * (VALUE / CHECKSUM_BLOCK + 1)];
	struct tier_rebuild_result result;
	struct key k;

	(void)state;
	/* Inline values keep the other keys out of the page with the tier's records. */
	later_len = 900;
	for (uint32_t n = count; n < count + 40; n++)
		ok(set(&a, n, true));
	later_len = TREE_VALUE_MAX; /* too large to be inline */
	a.tier->config.pack_bytes = 20 * VALUE;
	for (uint32_t n = VALUES; n < count; n++)
		ok(set(&a, n, true));
	rounds(&a, 2);
	evict_all(&a);
	rounds(&a, 1);
	ok(store_checkpoint(a.store, NULL));
	result = repair_without("s3://b/p", strlen("s3://b/p"), count);
	assert_true(result.address && result.packs);
	checksum_table(data, value_of(0, &k, data), table);
	result = repair_without(table, sizeof table, count);
	assert_true(result.chunks > VALUES && !result.packs);
}

static enum vs_err lose_key(void *txn, struct bytes key, struct bytes value)
{
	struct key k;

	(void)value;
	key_set(&k, key);
	txn_del(txn, &k);
	return VS_OK;
}

static void lose_records(struct rig *r, enum tier_record record)
{
	struct txn_result result;
	struct key prefix;
	struct txn t;

	txn_init(&t);
	tier_key(&prefix, record);
	ok(store_walk(r->store, NULL, &prefix, &prefix, lose_key, &t));
	ok(store_propose(r->store, &t, &result));
	txn_fini(&t);
	ok(store_checkpoint(r->store, NULL));
}

static void packs_without_a_trailer_are_indexed_by_their_checksums(void **state)
{
	struct tier_rebuild_result result;

	(void)state;
	upload_and_evict(&a);
	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++)
		if (strstr(bucket.object[i].name, "/packs/"))
			bucket.object[i].len = (size_t)3 * VALUE;
	/* The first, the middle and the last chunk of a pack. */
	for (uint32_t n = 0; n < 9; n += 4)
		ok(set(&a, n, false));
	lose_records(&a, TIER_INDEX);
	ok(repair(a.disk, &result));
	assert_true(result.packs == 4 && !result.unindexed);
	ok(tier_take_over(b.tier));
	rounds(&b, 6);
	for (uint32_t n = 0; n < VALUES; n++)
		assert_int_equal(get(&b, n), n % 4 ? VS_OK : VS_ERR_NOENT);
}

static void a_repair_is_not_misled_by_failed_uploads_or_a_copy(void **state)
{
	struct tier_rebuild_result result;
	struct env_mem *image;

	(void)state;
	/* Failed uploads of two chunks each overlap the later packs. */
	open_tier(&a, NONBLOCK_MS, NULL);
	a.tier->config.pack_bytes = 2 * VALUE;
	bucket.fault = OBJSTORE_NO_REPLY;
	rounds(&a, 1);
	bucket.fault = OBJSTORE_WORKS;
	open_tier(&a, PATIENT_MS, NULL);
	rounds(&a, 2);
	ok(store_checkpoint(a.store, NULL));
	image = env_mem_clone(a.disk);
	start_copy(image, false);
	ok(set(&b, VALUES + 1, true));
	rounds(&b, 2);
	discard(&b);
	ok(set(&a, VALUES, true));
	rounds(&a, 2);
	evict_all(&a);
	lose_records(&a, TIER_INDEX);
	lose_records(&a, TIER_DEAD);
	ok(repair(a.disk, &result));
	get_all(&b);
	ok(get(&b, VALUES));
}

static void packs_that_a_repair_could_not_reach_are_kept(void **state)
{
	struct tier_rebuild_result result;

	(void)state;
	upload_and_evict(&a);
	lose_records(&a, TIER_INDEX);
	bucket.fault = OBJSTORE_ABSENT;
	assert_int_equal(repair(a.disk, &result), VS_ERR_TIER_DOWN);
	bucket.fault = OBJSTORE_WORKS;
	ok(tier_take_over(b.tier));
	rounds(&b, 40);
	assert_int_equal(packs(), 4);
}

static void the_index_of_encrypted_packs_is_rebuilt(void **state)
{
	struct tier_rebuild_result result;
	char why[KEYRING_WHY_MAX];
	struct keyring *ring;

	(void)state;
	ok(keyring_parse(
		bytes_text("000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"),
		&ring, why));
	keys = ring;
	open_tier(&a, PATIENT_MS, NULL);
	upload_and_evict(&a);
	lose_records(&a, TIER_INDEX);
	lose_records(&a, TIER_STATE);
	start_copy(env_mem_clone(a.disk), true);
	ok(tier_rebuild(b.tier, b.store->env, true, &result));
	assert_true(result.address && result.packs == 4 && !result.unindexed);
	assert_true(status(&b).state.key[0].id == keyring_id(ring, 0) &&
		    status(&b).state.key[0].packs == 4);
	get_all(&b);
	discard(&b);
	/* With a damaged address file too, repair saves what is local. */
	start_copy(env_mem_clone(a.disk), true);
	assert_true(env_mem_flip(b.disk, "veristore.tier", 10, 1));
	ok(tier_rebuild(b.tier, b.store->env, true, &result));
	assert_false(result.address || result.tier);
	discard(&a);
	discard(&b);
	keys = NULL;
	keyring_free(ring);
}

static void a_trailer_is_fixed_and_checked(void **state)
{
	static const uint8_t expected[69] = {'x',      3,        [9] = 4,   [13] = 1, [17] = 0x93,
					     0x5f,     0x3c,     0xa9,      6,        [29] = 1,
					     [37] = 2, [45] = 1, [49] = 20, [53] = 1, [61] = 'V',
					     'S',      'P',      'A',       'C',      'K'};
	static struct pack p = {.id = {1, 2, {3, 4}},
				.bytes = 1,
				.count = 1,
				.entry = {{{3, 4}, 1}}};
	static uint8_t object[1 + PACK_OVERHEAD_MAX];
	static const uint8_t *tables[PACK_CHUNKS];
	static struct pack out;
	const struct pack_tail all = {object, sizeof expected, sizeof expected};
	size_t len;

	(void)state;
	ok(pack_encode(&(struct pack_encoding){.tier = 6, .framed = true}, &p, expected, object,
		       &len));
	assert_int_equal(len, all.len);
	assert_memory_equal(object, expected, 57);
	assert_memory_equal(object + 61, expected + 61, 8);
	ok(pack_trailer_parse(6, &p.id, NULL, all, &out, tables));
	assert_true(out.count == 1 && out.bytes == 1 && chunk_matches(object, 1, tables[0]));
	for (size_t i = 1; i < all.len; i++) {
		object[i] ^= 0x80;
		assert_int_not_equal(pack_trailer_parse(6, &p.id, NULL, all, &out, tables), 0);
		object[i] ^= 0x80;
	}
	object[55] = 4; /* an unknown flag */
	put_le32(object + 57, checksum_crc32c(object + 1, 56));
	assert_int_equal(pack_trailer_parse(6, &p.id, NULL, all, &out, tables),
			 VS_ERR_NEWER_FORMAT);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_damaged_page_loses_no_data_that_is_in_a_pack),
		TEST(packs_without_a_trailer_are_indexed_by_their_checksums),
		TEST(a_repair_is_not_misled_by_failed_uploads_or_a_copy),
		TEST(packs_that_a_repair_could_not_reach_are_kept),
		TEST(the_index_of_encrypted_packs_is_rebuilt),
		cmocka_unit_test(a_trailer_is_fixed_and_checked),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
