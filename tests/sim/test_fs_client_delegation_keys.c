/* test_fs_client_delegation_keys: the keys of delegations, and who may write them. */
#include "engine/object/object_delegation.h"
#include "tests/fixtures/records.h"
#include "tests/sim/tenant.h"

static struct tenant t;

static bool is_accepted(struct key k, bool puts)
{
	const uint8_t number[8] = {1};
	struct txn txn;
	enum vs_err err;

	txn_init(&txn);
	if (puts)
		txn_put(&txn, &k,
			bytes_of(number, k.len == DELEGATION_KEY_LEN ? 0 : sizeof number));
	else
		txn_del(&txn, &k);
	if (!t.wire)
		OK(tenant_attach(&t));
	err = tenant_propose(&t, bytes_of(txn.buf, txn.len), bytes_of(NULL, 0), false);
	txn_fini(&txn);
	return !err;
}

static struct key key_of(uint64_t id, uint64_t session)
{
	struct key k;

	if (id)
		key_u64_u64(&k, KEY_LEASE, id, session);
	else
		key_u64(&k, KEY_LEASE, session);
	return k;
}

static void a_confined_client_changes_only_its_own_keys(void **state)
{
	(void)state;
	tenant_begin(&t, 1);
	for (uint32_t puts = 0; puts < 2; puts++) {
		assert_false(is_accepted(key_of(t.secret_file, t.session), puts));
		assert_false(is_accepted(key_of(t.other.id, t.session), puts));
		assert_false(is_accepted(key_of(OBJECT_ROOT, t.session), puts));
		assert_false(is_accepted(key_of(t.own.id, STRANGER), puts));
		assert_false(is_accepted(key_of(0, STRANGER), puts));
		assert_false(is_accepted(key_of(0, t.own.id), puts));
		assert_true(is_accepted(key_of(t.own.id, t.session), puts));
	}
	assert_false(is_accepted(key_of(t.own.id + OBJECT_RECOVERED_ROOT, t.session), true));
	assert_true(is_accepted(key_of(0, t.session), true));
	tenant_disconnect(&t);
	mesh_free(t.g.m);
}

static bool is_stored(struct key k)
{
	return !keyspace_find(t.keys, &k, &(struct key_pair){0});
}

static void the_keys_keep_their_format(void **state)
{
	uint64_t session;
	struct txn txn;
	struct key k;

	(void)state;
	tenant_begin(&t, 1);
	txn_init(&txn);
	key_set(&k, FIXTURE_BYTES(DELEGATION_1_KEY));
	txn_put(&txn, &k, bytes_of(NULL, 0));
	key_set(&k, FIXTURE_BYTES(BATCH_NUMBER_1_KEY));
	txn_put(&txn, &k, FIXTURE_BYTES(BATCH_NUMBER_1_VALUE));
	commit(&t, &txn);
	OK(delegation_find(t.keys, 5, &session));
	assert_int_equal(session, 7);
	OK(delegation_drop_all(t.keys, 7, false, NULL));
	assert_false(is_stored(key_of(5, 7)));
	assert_true(is_stored(key_of(0, 7)));
	OK(delegation_drop_all(t.keys, 7, true, NULL));
	assert_false(is_stored(key_of(0, 7)));
	mesh_free(t.g.m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_confined_client_changes_only_its_own_keys),
		cmocka_unit_test(the_keys_keep_their_format),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
