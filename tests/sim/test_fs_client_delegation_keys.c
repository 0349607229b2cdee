/* test_fs_client_delegation_keys: the keys of delegations that a confined client may write. */
#include "engine/object/object_delegation.h"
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_confined_client_changes_only_its_own_keys),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
