/* E9: a transaction whose pages do not fit the cache is applied all the same. */
#include "engine/tree/tree.h"
#include "tests/unit/test_replog_util.h"

#define KEYS 6000u /* on 1,500 or more leaves, below 30 or more branches */
#define SMALL_CACHE (UINT64_C(64) * TREE_PAGE)
#define LARGE_CACHE (UINT64_C(64) << 20)
#define OWN_CHANGES 21u /* the most that the small cache admits */

struct shape {
	uint32_t conditions, changes;
};

static struct store *open_store(struct env_mem *m, uint64_t cache_bytes, bool member)
{
	const struct store_config c = {.env = env_mem_env(m),
				       .cache_bytes = cache_bytes,
				       .segment_bytes = 4u << 20,
				       .create = true,
				       .member = member};
	struct store_report r;
	struct store *s;

	assert_int_equal(store_open(&c, &r, &s), VS_OK);
	return s;
}

/* Key n of `count` that are spread over the tree.  They are long, so a branch has few. */
static struct key key_of(uint32_t n, uint32_t count)
{
	char name[251];
	struct key k;

	snprintf(name, sizeof name, "%0250u", n * (KEYS / count));
	key_text(&k, KEY_KV, bytes_text(name));
	return k;
}

static void propose(struct store *s, struct txn *t)
{
	struct txn_result res;

	assert_int_equal(store_propose(s, t, &res), VS_OK);
	txn_fini(t);
}

static struct env_mem *wide_store(void)
{
	static const uint8_t value[4000];
	struct env_mem *m = env_mem_new(1);
	struct store *s = open_store(m, LARGE_CACHE, false);
	struct txn t;

	for (uint32_t n = 0; n < KEYS; n++) {
		const struct key k = key_of(n, KEYS);

		txn_init(&t);
		txn_put(&t, &k, bytes_of(value, sizeof value));
		propose(s, &t);
	}
	assert_int_equal(store_close(s), VS_OK);
	return m;
}

static void build(struct txn *t, struct shape shape)
{
	txn_init(t);
	for (uint32_t n = 0; n < shape.conditions; n++) {
		const struct key k = key_of(n, shape.conditions);

		txn_if_present(t, &k);
	}
	for (uint32_t n = 0; n < shape.changes; n++) {
		const struct key k = key_of(n, shape.changes);

		txn_put(t, &k, bytes_text("new"));
	}
}

static uint64_t cache_bytes_of(struct store *s)
{
	struct store_stats stats;

	store_stats(s, &stats);
	return stats.tree.frames * TREE_PAGE;
}

static void expect_applied(struct env_mem *m, struct store *s, struct shape shape)
{
	/* a leaf and a branch for each item, a copy and a split for a change, and slack */
	const uint64_t bound = UINT64_C(3) * (shape.conditions + 5 * shape.changes) * TREE_PAGE;

	assert_in_range(cache_bytes_of(s), SMALL_CACHE + 1, bound);
	for (uint32_t n = 0; n < shape.changes; n++) {
		const struct key k = key_of(n, shape.changes);
		char value[3];
		size_t len;

		assert_int_equal(store_get(s, &k, value, sizeof value, &len), VS_OK);
		assert_int_equal(len, sizeof value);
		assert_memory_equal(value, "new", sizeof value);
	}
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
}

static void test_single_node(void **state)
{
	const struct shape *shape = *state;
	struct env_mem *m = wide_store();
	struct store *s = open_store(m, SMALL_CACHE, false);
	struct txn t;

	build(&t, *shape);
	propose(s, &t);
	expect_applied(m, s, *shape);
}

static enum vs_err apply_entry(struct store *s, struct txn *t)
{
	struct replog_outcome out;
	struct replog_boot boot;

	txn_stamp(t->buf, 7, 1);
	assert_int_equal(replog_boot(s, &boot), VS_OK);
	assert_int_equal(member_hard(s, boot.last_term + 1, 0), VS_OK);
	assert_int_equal(member_entry(s, LOG_TXN, boot.last_index + 1, boot.last_term + 1,
				      bytes_of(t->buf, t->len), bytes_of(NULL, 0)),
			 VS_OK);
	txn_fini(t);
	assert_int_equal(replog_sync(s), VS_OK);
	assert_int_equal(replog_apply(s, boot.last_index + 1, NULL, NULL, &out), VS_OK);
	return out.err;
}

static void test_member(void **state)
{
	const struct shape *shape = *state;
	struct env_mem *m = wide_store();
	struct store *s = open_store(m, SMALL_CACHE, true);
	struct txn t;

	build(&t, *shape);
	assert_int_equal(apply_entry(s, &t), VS_OK);
	expect_applied(m, s, *shape);
}

/* Recording the refusal needs no room for the changes before the failed condition. */
static void test_member_refuses(void **state)
{
	const struct key k = key_of(0, 1);
	struct env_mem *m = wide_store();
	struct store *s = open_store(m, SMALL_CACHE, true);
	struct txn t;

	build(&t, *(const struct shape *)*state);
	txn_if_absent(&t, &k);
	assert_int_equal(apply_entry(s, &t), VS_ERR_COND);
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
}

static void test_recovery(void **state)
{
	const struct shape *shape = *state;
	struct env_mem *m = wide_store();
	struct store *s = open_store(m, LARGE_CACHE, false);
	struct txn_result res;
	struct txn t;

	build(&t, *shape);
	assert_int_equal(store_propose(s, &t, &res), VS_OK);
	txn_fini(&t);
	assert_int_equal(store_sync(s, res.index), VS_OK);
	member_crash(m, s, ENV_MEM_LOSE, 1);
	expect_applied(m, open_store(m, SMALL_CACHE, false), *shape);
}

static void test_many_small_ones_fit(void **state)
{
	struct env_mem *m = wide_store();
	struct store *s = open_store(m, SMALL_CACHE, false);
	struct txn_result res;
	struct txn t;

	(void)state;
	for (uint32_t n = 0; n < 2000; n++) {
		const struct key k = key_of(n * 997 % KEYS, KEYS);
		const bool fails = n % 100; /* their pages must not count for the next one */

		txn_init(&t);
		txn_put(&t, &k, bytes_text("new"));
		(fails ? txn_if_absent : txn_if_present)(&t, &k);
		assert_int_equal(store_propose(s, &t, &res), fails ? VS_ERR_COND : VS_OK);
		txn_fini(&t);
	}
	assert_int_equal(cache_bytes_of(s), SMALL_CACHE);
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
}

static void test_checkpoint_comes_first(void **state)
{
	struct env_mem *m = wide_store();
	struct store *s = open_store(m, SMALL_CACHE, false);
	struct txn t;

	(void)state;
	for (uint32_t n = 0; n < 18; n++) { /* most of the cache becomes dirty */
		const struct key k = key_of(n * 300 + 100, KEYS);

		txn_init(&t);
		txn_put(&t, &k, bytes_text("new"));
		propose(s, &t);
	}
	build(&t, (struct shape){.conditions = 20, .changes = 1});
	propose(s, &t);
	assert_int_equal(cache_bytes_of(s), SMALL_CACHE);
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
}

int main(void)
{
	static struct shape scattered = {0, OWN_CHANGES}, conditional = {500, 1}, large = {0, 600};
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_prestate(test_single_node, &scattered),
		cmocka_unit_test_prestate(test_single_node, &conditional),
		cmocka_unit_test_prestate(test_member, &scattered),
		cmocka_unit_test_prestate(test_member, &conditional),
		cmocka_unit_test_prestate(test_member, &large),
		cmocka_unit_test_prestate(test_member_refuses, &scattered),
		cmocka_unit_test_prestate(test_recovery, &conditional),
		cmocka_unit_test_prestate(test_recovery, &large),
		cmocka_unit_test(test_many_small_ones_fit),
		cmocka_unit_test(test_checkpoint_comes_first),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
