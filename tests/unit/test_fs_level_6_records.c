/* The records of commands, rights, rollbacks and restores are read as version 1 stored them. */
#include "consensus/cluster/cluster_int.h"
#include "consensus/cluster/cluster_witness.h"
#include "consensus/cluster/command_history.h"
#include "consensus/service/key_holder.h"
#include "fs/snapshot/restore_record.h"
#include "tests/fixtures/records.h"
#include "tests/unit/test_fs_util.h"

static struct world w;
static struct keyspace *keys;

static int set_up(void **state)
{
	(void)state;
	world_new(&w, 1);
	keys = store_keyspace(w.store);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	world_free(&w);
	return 0;
}

static void put_pair(struct bytes key, struct bytes value)
{
	struct key k;

	key_set(&k, key);
	OK(keyspace_put_from_reserve(keys, &k, value));
}

#define PUT(name) put_pair(FIXTURE_BYTES(name##_KEY), FIXTURE_BYTES(name##_VALUE))

static enum vs_err keep_command(void *out, const struct command_record *r)
{
	*(struct command_record *)out = *r;
	return VS_OK;
}

static void a_command_is_read_and_followed(void **state)
{
	struct command_record r = {0};

	(void)state;
	PUT(COMMAND_COUNT_1);
	PUT(COMMAND_1);
	OK(command_history_each(keys, 1, keep_command, &r));
	assert_int_equal(r.when_ns, 5);
	assert_int_equal(r.node, 2);
	assert_string_equal(r.caller, "ann");
	assert_string_equal(r.command, "gc");
	assert_string_equal(r.failure, "busy");
	OK(command_history_add(keys, &r));
	assert_int_equal(r.number, 2);
}

static void a_loss_is_read(void **state)
{
	(void)state;
	PUT(CLUSTER_LOSS_1);
	assert_int_equal(witness_loss_get(keys).node, 2);
	assert_int_equal(witness_loss_get(keys).when_ns, 5);
}

static void stored_rights_bind_the_next_key(void **state)
{
	struct channel_peer peer = {.name = "ci", .certificate = {2}, .read_only = true};
	uint8_t narrower[TLS_FINGERPRINT_LEN];

	(void)state;
	PUT(RIGHTS_1);
	assert_int_equal(key_holder_keep_rights(keys, &peer, narrower), VS_ERR_NOTSUP);
	assert_int_equal(narrower[0], 0x11);
	peer.volume = 7;
	peer.read_only = false;
	assert_int_equal(key_holder_keep_rights(keys, &peer, narrower), VS_ERR_NOTSUP);
	peer.read_only = true;
	OK(key_holder_keep_rights(keys, &peer, narrower));
}

static void an_unfinished_restore_is_read(void **state)
{
	struct restore_record r;
	struct key_pair pair;
	struct txn t;

	(void)state;
	PUT(RESTORE_1);
	OK(restore_record_next(keys, 0, &pair, &r));
	assert_int_equal(r.top, 9);
	assert_true(r.lacks_settings);
	assert_int_equal(r.snapshot, 2);
	assert_int_equal(r.volume, 3);
	assert_int_equal(r.dir, 4);
	assert_int_equal(r.copies, 5);
	assert_int_equal(bytes_cmp(r.above, bytes_text("up")), 0);
	assert_int_equal(bytes_cmp(r.rest, bytes_text("/to")), 0);
	/* And it is still written so. */
	txn_init(&t);
	restore_record_txn_put(&t, &r);
	OK(keyspace_propose(keys, &t, &(struct txn_result){0}));
	txn_fini(&t);
	OK(restore_record_next(keys, 0, &pair, &r));
	assert_int_equal(bytes_cmp(pair_value(&pair), FIXTURE_BYTES(RESTORE_1_VALUE)), 0);
}

static bool keep_body(void *out, uint32_t to, uint16_t kind, uint64_t token,
		      const struct iovec *body, int n)
{
	(void)to;
	(void)kind;
	(void)token;
	assert_int_equal(n, 1);
	assert_int_equal(body->iov_len, 32);
	memcpy(out, body->iov_base, body->iov_len);
	return true;
}

static void what_a_member_has_seen_is_read(void **state)
{
	static struct cluster c;
	uint8_t file[1024] = SEEN_1_APPLIED, told[32] = {0};

	(void)state;
	memcpy(file + 512, SEEN_1_PEERS, sizeof SEEN_1_PEERS - 1);
	memcpy(file + 844, SEEN_1_PEERS_CRC, sizeof SEEN_1_PEERS_CRC - 1);
	c.cfg.disk = env_mem_env(w.env);
	c.identity.store = 9;
	c.net.request = keep_body;
	c.net.arg = told;
	OK(env_replace_file(c.cfg.disk, "veristore.seen", &(struct iovec){file, sizeof file}, 1));
	OK(cluster_witness_open(&c));
	cluster_witness_tell(&c, 2);
	cluster_witness_close(&c);
	c.net.arg = NULL;
	assert_int_equal(get_le64(told + 16), 5);
	assert_int_equal(get_le64(told + 24), 7);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_command_is_read_and_followed, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_loss_is_read, set_up, tear_down),
		cmocka_unit_test_setup_teardown(stored_rights_bind_the_next_key, set_up, tear_down),
		cmocka_unit_test_setup_teardown(an_unfinished_restore_is_read, set_up, tear_down),
		cmocka_unit_test_setup_teardown(what_a_member_has_seen_is_read, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
