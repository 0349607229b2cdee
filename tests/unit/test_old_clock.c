/* test_old_clock: which proposals of a member without a reported clock a leader refuses. */
#include "consensus/cluster_int.h"
#include "engine/object/object_lifetime.h"
#include "tests/lib/env_mem.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define DAY_NS INT64_C(86400000000000)

static bool is_vetoed(struct cluster *c, uint64_t dir, int64_t ahead_ns, bool is_rename)
{
	const int64_t date_ns = (int64_t)store_now_ns(c->store) + ahead_ns;
	struct keyspace *ks = store_keyspace(c->store);
	const uint8_t record[OBJECT_OFF_CTIME + 8] = {0};
	struct txn_result result;
	struct txn t, instead;
	struct key k, entry;
	bool vetoed;

	txn_init(&t);
	txn_init(&instead);
	key_u64(&k, KEY_OBJECT, dir);
	txn_put(&t, &k, bytes_of(record, sizeof record));
	assert_int_equal(keyspace_propose(ks, &t, &result), VS_OK);
	txn_reset(&t);
	key_u64_name(&entry, KEY_ENTRY, dir, bytes_text("file"));
	txn_del(&t, &entry);
	txn_max(&t, &k, OBJECT_OFF_CTIME, date_ns);
	key_u64_name(&entry, KEY_ENTRY, OBJECT_ROOT, bytes_text("rescued"));
	if (is_rename)
		txn_put(&t, &entry, bytes_text("entry"));
	vetoed = cluster_old_clock_veto(c, bytes_of(t.buf, t.len), &instead);
	if (vetoed)
		assert_int_equal(keyspace_propose(ks, &instead, &result), VS_ERR_COND);
	assert_int_equal(keyspace_propose(ks, &t, &result), VS_OK);
	txn_fini(&instead);
	txn_fini(&t);
	return vetoed;
}

static void only_future_deletions_in_recovered_fail(void **state)
{
	struct env_mem *disk = env_mem_new(1);
	const struct store_config config = {.env = env_mem_env(disk),
					    .cache_bytes = 4u << 20,
					    .chunk_bytes = 64u << 10,
					    .segment_bytes = 512u << 10,
					    .create = true};
	static struct cluster c;
	struct store_report report;

	(void)state;
	assert_int_equal(store_open(&config, &report, &c.store), VS_OK);
	assert_true(is_vetoed(&c, OBJECT_RECOVERED_ROOT, DAY_NS, false));
	assert_false(is_vetoed(&c, OBJECT_RECOVERED_ROOT, 0, false));
	assert_false(is_vetoed(&c, OBJECT_RECOVERED_ROOT, -DAY_NS, false));
	assert_false(is_vetoed(&c, OBJECT_RECOVERED_ROOT, DAY_NS, true));
	assert_false(is_vetoed(&c, OBJECT_ROOT, DAY_NS, false));
	for (uint32_t is_old = 0, seconds = 1; is_old < 2; is_old++) {
		expiry_set_old_member(keyspace_expiry(store_keyspace(c.store)), is_old);
		assert_int_equal(lifetime_extend(store_keyspace(c.store), LIFETIMES_RECOVERED,
						 &seconds),
				 is_old ? VS_ERR_BUSY : VS_OK);
	}
	assert_int_equal(store_close(c.store), VS_OK);
	env_mem_free(disk);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_future_deletions_in_recovered_fail)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
