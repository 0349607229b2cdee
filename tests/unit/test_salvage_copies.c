/* Salvage from the stores of several members. */
#include "tests/unit/test_salvage_util.h"

enum { KEYS = 300, FILE_ID = 1000 };

/* Salvage up to three disks, which it frees, into *to. */
static struct store *merge(struct env_mem *from[3], struct env_mem **to, struct salvage_result *r)
{
	struct salvage_config config = {.to = env_mem_env(*to = env_mem_new(2)), .say = ignore};
	struct env *env[3] = {0};

	for (int i = 0; i < 3 && from[i]; i++)
		assert_int_equal(env_overlay_open(env_mem_env(from[i]), &env[i]), VS_OK);
	config.from = env[0];
	config.others[0] = env[1];
	config.others[1] = env[2];
	assert_int_equal(salvage(&config, r), VS_OK);
	for (int i = 0; i < 3 && from[i]; i++) {
		env_overlay_close(env[i]);
		env_mem_free(from[i]);
	}
	assert_int_equal(store_build_release(config.to), VS_OK);
	return open_on(*to);
}

static void finish(struct store *s, struct env_mem *m)
{
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
}

static void damage_key(struct env_mem *m, uint64_t n)
{
	struct key k;

	key_u64(&k, KEY_KV, n);
	damage_leaf_of(m, &k);
}

static uint32_t count_keys(struct store *s)
{
	uint32_t count = 0;

	for (uint32_t n = 0; n < KEYS; n++) {
		struct key k;

		key_u64(&k, KEY_KV, n);
		count += !store_get(s, &k, &(uint8_t){0}, 0, &(size_t){0});
	}
	return count;
}

static void three_disks(struct env_mem *m[3])
{
	struct store *s;

	m[0] = many_keys(KEYS, &(struct superblock){0});
	s = open_on(m[0]);
	take_checkpoints(s);
	assert_int_equal(store_close(s), VS_OK);
	m[1] = env_mem_clone(m[0]);
	m[2] = env_mem_clone(m[0]);
}

/* Each leaf is intact on exactly one disk, so the second has gaps within those of the first. */
static void every_key_that_one_copy_has_is_saved(void **state)
{
	struct salvage_result r;
	struct env_mem *m[3], *to;
	char why[256] = "";
	struct store *s;

	(void)state;
	three_disks(m);
	for (uint64_t n = 50; n < KEYS; n += 50) {
		damage_key(m[n / 50 % 3], n);
		damage_key(m[(n / 50 + 1) % 3], n);
	}
	s = merge(m, &to, &r);
	assert_true(r.lost_pages && r.borrowed_pairs);
	assert_int_equal(count_keys(s), KEYS);
	assert_true(verify_store(s, why, sizeof why));
	finish(s, to);
}

static void a_leaf_that_all_have_lost_costs_only_its_keys(void **state)
{
	struct salvage_result r;
	struct env_mem *m[3], *to;
	struct store *s;

	(void)state;
	three_disks(m);
	for (int i = 0; i < 3; i++) {
		damage_key(m[i], 100);
		damage_key(m[i], 150 + 50 * (uint64_t)i);
	}
	s = merge(m, &to, &r);
	assert_in_range(count_keys(s), KEYS - TREE_PAGE / 1000, KEYS - 1);
	finish(s, to);
}

/* A disk with one file of many extents. */
static struct env_mem *one_file(void)
{
	struct env_mem *m = many_keys(1, &(struct superblock){0});
	struct store *s = open_on(m);
	struct txn t;

	txn_init(&t);
	object_txn_put(&t, FILE_ID, &(struct object){.mode = S_IFREG, .nlink = 1}, NULL);
	assert_int_equal(store_propose(s, &t, &(struct txn_result){0}), VS_OK);
	txn_fini(&t);
	for (uint64_t n = 0; n < BLOCKS; n++)
		write_blocks(s, FILE_ID, n, 1);
	take_checkpoints(s);
	assert_int_equal(store_close(s), VS_OK);
	return m;
}

static uint64_t chunk_of_block(struct store *s, const struct key *k)
{
	uint8_t value[OBJECT_EXTENT_BYTES];
	struct chunk_id id = {0};
	size_t len;

	if (!store_get(s, k, value, sizeof value, &len))
		assert_true(key_references(key_bytes(k), bytes_of(value, len), &id));
	return id.index;
}

/* The later copy is the base, wherever it stands in the list. */
static void extents_are_borrowed_only_from_the_same_version(void **state)
{
	(void)state;
	for (int changes_file = 0; changes_file < 2; changes_file++) {
		struct env_mem *m[3] = {one_file()}, *to;
		struct salvage_result r;
		struct object_raw raw;
		struct store_stats st;
		struct object o;
		struct store *s;
		uint64_t old;
		struct key k;
		struct txn t;

		s = open_on(m[1] = env_mem_clone(m[0]));
		key_u64_u64(&k, KEY_EXTENT, FILE_ID, BLOCKS / 2 * (uint64_t)OBJECT_BLOCK);
		old = chunk_of_block(s, &k);
		if (changes_file) {
			write_blocks(s, FILE_ID, BLOCKS / 2 - 1, 1);
			assert_int_equal(object_get(store_keyspace(s), FILE_ID, &raw, &o), VS_OK);
			o.mtime_ns++;
			txn_init(&t);
			object_txn_put(&t, FILE_ID, &o, &raw);
			assert_int_equal(store_propose(s, &t, &(struct txn_result){0}), VS_OK);
			txn_fini(&t);
		}
		assert_int_equal(keyspace_put_from_reserve(store_keyspace(s),
							   &(struct key){2, "Kx"}, bytes_of("", 1)),
				 VS_OK);
		take_checkpoints(s);
		store_stats(s, &st);
		assert_int_equal(store_close(s), VS_OK);
		damage_leaf_of(m[1], &k);
		s = merge(m, &to, &r);
		assert_true(r.index >= st.last_index);
		assert_int_equal(chunk_of_block(s, &k) == old, !changes_file);
		finish(s, to);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_key_that_one_copy_has_is_saved),
		cmocka_unit_test(a_leaf_that_all_have_lost_costs_only_its_keys),
		cmocka_unit_test(extents_are_borrowed_only_from_the_same_version),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
