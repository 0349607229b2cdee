/* test_revocation: the replicated list of revoked keys, and a member's copy of it. */
#include "consensus/cluster/revocation.h"
#include "consensus/service/key_holder.h"
#include "consensus/service/session.h"
#include "engine/store/store.h"
#include "tests/lib/env_mem.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)

/* Keys in no particular order. */
static struct revocation entry(uint32_t n)
{
	struct revocation r = {.when_ns = 1000 + n, .node = n % 3};

	put_le32(r.fingerprint, n * 2654435761u);
	put_le32(r.fingerprint + 28, n + 1);
	memset(r.name, 'x', n % sizeof r.name);
	return r;
}

static bool has(struct revocation_set *s, uint32_t n)
{
	const struct revocation r = entry(n);

	return revocation_set_has(s, r.fingerprint);
}

static void add(struct revocation_set *s, uint32_t n)
{
	const struct revocation r = entry(n);

	revocation_set_add(s, r.fingerprint);
}

static struct store *new_store(struct env_mem *disk)
{
	struct store_config c = {.env = env_mem_env(disk),
				 .cache_bytes = 4u << 20,
				 .chunk_bytes = 64u << 10,
				 .segment_bytes = 512u << 10,
				 .create = true};
	struct store_report report;
	struct store *s = NULL;

	OK(store_open(&c, &report, &s));
	return s;
}

static void assert_same(const struct revocation *a, const struct revocation *b)
{
	assert_memory_equal(a->fingerprint, b->fingerprint, sizeof a->fingerprint);
	assert_int_equal(a->when_ns, b->when_ns);
	assert_int_equal(a->node, b->node);
	assert_string_equal(a->name, b->name);
}

static enum vs_err propose(struct keyspace *ks, uint32_t count, uint32_t n)
{
	const struct revocation r = entry(n);
	struct revocation seen;
	struct txn_result result;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	revocation_add(&t, count, &r);
	assert_true(revocation_in_txn(bytes_of(t.buf, t.len), &seen));
	assert_same(&seen, &r);
	for (size_t len = 0; len < t.len; len++)
		assert_false(revocation_in_txn(bytes_of(t.buf, len), &seen));
	err = keyspace_propose(ks, &t, &result);
	txn_fini(&t);
	return err;
}

static void of_two_concurrent_revocations_one_fails(void **state)
{
	struct env_mem *disk = env_mem_new(1);
	struct store *store = new_store(disk);
	struct keyspace *ks = store_keyspace(store);

	(void)state;
	for (uint32_t n = 0; n < 70; n++) {
		const struct revocation r = entry(n);
		struct revocation got;
		uint32_t count = 99;

		OK(revocation_count(ks, &count));
		assert_int_equal(count, n);
		assert_int_equal(revocation_get(ks, r.fingerprint, &got), VS_ERR_NOENT);
		OK(propose(ks, count, n));
		assert_int_equal(propose(ks, count, n + 1), VS_ERR_COND);
		OK(revocation_get(ks, r.fingerprint, &got));
		assert_same(&got, &r);
	}
	OK(store_close(store));
	env_mem_free(disk);
}

static void either_copy_stands_in_for_the_other(void **state)
{
	struct env_mem *disk = env_mem_new(1);
	struct env *env = env_mem_env(disk);
	struct store *store = new_store(disk);
	struct keyspace *ks = store_keyspace(store);

	(void)state;
	for (uint32_t n = 0; n < 100; n++)
		OK(propose(ks, n, n));
	/* Only the store; only the file; a damaged file, which is written anew; only that file. */
	for (uint32_t round = 0; round < 4; round++) {
		struct revocation_set *s = revocation_set_new();

		if (round == 2)
			assert_true(env_mem_flip(disk, REVOCATION_FILE, 100, 1));
		assert_int_equal(revocation_set_load(s, env, round % 2 ? NULL : ks),
				 round == 2 ? VS_ERR_CORRUPT_VALUE : VS_OK);
		for (uint32_t n = 0; n < 200; n++)
			assert_int_equal(has(s, n), n < 100);
		OK(revocation_set_save(s, env));
		revocation_set_free(s);
	}
	OK(store_close(store));
	env_mem_free(disk);
}

static void the_file_restores_a_lost_list(void **state)
{
	struct env_mem *old = env_mem_new(1), *disk = env_mem_new(2);
	struct revocation_set *s = revocation_set_new();
	struct store *store = new_store(disk);
	uint32_t count;

	(void)state;
	add(s, 1);
	add(s, 2);
	OK(revocation_set_save(s, env_mem_env(old)));
	revocation_set_free(s);
	for (int twice = 0; twice < 2; twice++)
		OK(revocation_restore(store_keyspace(store), env_mem_env(old)));
	OK(revocation_count(store_keyspace(store), &count));
	assert_int_equal(count, 2);
	s = revocation_set_new();
	OK(revocation_set_load(s, env_mem_env(disk), store_keyspace(store)));
	assert_true(has(s, 1) && has(s, 2));
	revocation_set_free(s);
	OK(store_close(store));
	env_mem_free(disk);
	env_mem_free(old);
}

static void a_power_loss_keeps_what_was_saved(void **state)
{
	(void)state;
	for (uint64_t k = 0; k < 40; k++) {
		struct env_mem *disk = env_mem_new(k);
		struct env *env = env_mem_env(disk);
		struct revocation_set *s = revocation_set_new();
		bool saved;

		add(s, 1);
		OK(revocation_set_save(s, env));
		add(s, 2);
		env_mem_fail_at(disk, k % 10, ENV_MEM_FAIL_POWER);
		saved = !revocation_set_save(s, env);
		revocation_set_free(s);
		env_mem_crash(disk, ENV_MEM_TORN, k);
		s = revocation_set_new();
		OK(revocation_set_load(s, env, NULL));
		assert_true(has(s, 1) && (has(s, 2) || !saved));
		revocation_set_free(s);
		env_mem_free(disk);
	}
}

static void a_key_has_a_limited_number_of_sessions(void **state)
{
	struct env_mem *disk = env_mem_new(1);
	struct store *store = new_store(disk);
	struct keyspace *ks = store_keyspace(store);
	struct session s = {.generation = 1, .peer.certificate = {1}}, first = s;
	struct session other = {.id = UINT32_MAX, .generation = 1, .peer.certificate = {2}};
	struct session_slot slots[WIRE_TOKENS];

	(void)state;
	for (s.id = 1; s.id <= SESSIONS_PER_KEY; s.id++)
		OK(session_attach(ks, &s, WIRE_VERSION, slots));
	assert_int_equal(session_attach(ks, &s, WIRE_VERSION, slots), VS_ERR_MLINK);
	OK(session_attach(ks, &other, WIRE_VERSION, slots));
	first.id = 1;
	first.generation++;
	OK(session_attach(ks, &first, WIRE_VERSION, slots));
	OK(session_end(ks, &first, SESSION_EVICTED));
	snprintf(s.label, sizeof s.label, "host:/mnt");
	OK(session_attach(ks, &s, WIRE_VERSION, slots));
	s.id++; /* that mount returns after a crash */
	OK(session_attach(ks, &s, WIRE_VERSION, slots));
	s.id++;
	assert_int_equal(session_attach(ks, &s, WIRE_VERSION, slots), VS_ERR_MLINK);
	OK(store_close(store));
	env_mem_free(disk);
}

static enum vs_err count_key(void *count, const uint8_t *fingerprint)
{
	assert_int_equal(fingerprint[0], 0xab);
	++*(uint32_t *)count;
	return VS_OK;
}

static void holders_keep_their_format_and_stay_apart(void **state)
{
	static const char stored[] =
		"Sholder/client-a/ab"
		"00000000000000000000000000000000000000000000000000000000000000";
	const struct key_holder a = {.client = "a"}, longer = {.client = "a/b"};
	const uint8_t other[TLS_FINGERPRINT_LEN] = {1};
	struct env_mem *disk = env_mem_new(1);
	struct store *store = new_store(disk);
	struct keyspace *ks = store_keyspace(store);
	struct txn_result result;
	uint32_t count = 0;
	struct key k;
	struct txn t;

	(void)state;
	txn_init(&t);
	key_set(&k, bytes_text(stored));
	txn_put(&t, &k, bytes_text(""));
	key_set(&k, bytes_text("Sholder-revoked/client-a"));
	txn_put(&t, &k, bytes_of((uint8_t[9]){1, 2, 1}, 9));
	OK(keyspace_propose(ks, &t, &result));
	txn_fini(&t);
	OK(key_holder_add(ks, longer, other));
	OK(key_holder_each(ks, a, count_key, &count));
	assert_int_equal(count, 1);
	assert_int_equal(key_holder_revoked_at(ks, a), 258);
	assert_int_equal(key_holder_revoked_at(ks, longer), 0);

	key_set(&k, bytes_text("Sholder-escaped/ab000000000000000000000000000000"
			       "00000000000000000000000000000000"));
	OK(keyspace_put_from_reserve(ks, &k, bytes_text("\1\1")));
	OK(key_holder_each_escaped(ks, count_key, &count));
	assert_int_equal(count, 2);
	for (int64_t issued_by = 259; issued_by >= 258; issued_by--) {
		count = 0;
		OK(key_holder_note_use(ks, a, (uint8_t[TLS_FINGERPRINT_LEN]){0xab}, issued_by));
		OK(key_holder_each_escaped(ks, count_key, &count));
		assert_int_equal(count, issued_by == 258);
	}
	OK(store_close(store));
	env_mem_free(disk);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(of_two_concurrent_revocations_one_fails),
		cmocka_unit_test(a_key_has_a_limited_number_of_sessions),
		cmocka_unit_test(holders_keep_their_format_and_stay_apart),
		cmocka_unit_test(either_copy_stands_in_for_the_other),
		cmocka_unit_test(the_file_restores_a_lost_list),
		cmocka_unit_test(a_power_loss_keeps_what_was_saved),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
