/* test_fs_stale_locks: the locks beside a mapping that ends without its stores (V34). */
#include "fs/coherence/mapping.h"
#include "fs/draft/guard.h"
#include "tests/fixtures/records.h"
#include "tests/sim/client_group.h"

#define RANGES 50u /* more than one transaction changes */

enum ending { RELEASE, FAILED_COMMIT, EXPIRY };

static struct object_lock range(uint64_t n)
{
	return (struct object_lock){.owner = 1, .start = 2 * n, .end = 2 * n};
}

/* As a commit does that gets no answer. */
static void lose_write(struct group *g, struct vfs_handle *h)
{
	OK(vfs_write(g->fs[A], &g->c, h, 0, "s", 1, true));
	inode_lock(&g->fs[A]->table, h->inode);
	guard_give_up(g->fs[A], h->inode, VS_ERR_NO_QUORUM);
	inode_unlock(&g->fs[A]->table, h->inode);
}

static void end_mapping(struct group *g, struct vfs_handle *h, enum ending how)
{
	struct keyspace *keys = g->fs[g->member]->keys;
	struct session session;

	if (how == FAILED_COMMIT) {
		lose_write(g, h);
	} else if (how == EXPIRY) {
		OK(session_get(keys, status_of(g, A).session, &session));
		OK(session_end(keys, &session, SESSION_EVICTED));
		pass_ms(3000);
	}
	vfs_release(g->fs[A], h);
	OK(vfs_fresh(g->fs[B]));
}

static void only_a_loss_makes_locks_stale(void **state)
{
	const uint32_t flags = VFS_OPEN_WRITE | VFS_OPEN_MAP;
	struct group g;

	(void)state;
	begin(&g);
	for (enum ending how = RELEASE; how <= EXPIRY; how++) {
		const uint64_t file =
			write_file(&g, B, OBJECT_ROOT, (char[]){(char)('a' + how), 0}, 10);
		const enum vs_err refusal = how == RELEASE ? VS_OK : VS_ERR_STALE;
		struct vfs_handle *standby = open_file(&g, B, file, flags), *mapped;
		struct object_lock l;

		for (uint32_t n = 0; n < RANGES; n++) {
			l = range(n);
			OK(lock_take_with(g.fs[B], &g.c, standby, &l));
		}
		mapped = open_file(&g, A, file, flags);
		OK(mapping_begin(g.fs[A], mapped, USE_MAP, false));
		end_mapping(&g, mapped, how);
		for (uint32_t n = 0; n < RANGES; n++) {
			l = range(n);
			assert_int_equal(mapping_begin(g.fs[B], standby, USE_MAP, false), refusal);
			assert_int_equal(lock_take_with(g.fs[B], &g.c, standby, &l), refusal);
			OK(lock_drop(g.fs[B], &g.c, file, &l));
		}
		l.joins = true;
		assert_int_equal(lock_take_with(g.fs[B], &g.c, standby, &l), refusal);
		OK(mapping_begin(g.fs[B], standby, USE_MAP, false));
		vfs_release(g.fs[B], standby);
	}
	mesh_free(g.m);
}

static void a_mapping_that_goes_on_admits_no_lock_beside_older_ones(void **state)
{
	struct object_lock first = range(0), second = range(1);
	struct vfs_handle *h;
	struct group g;
	uint64_t file;

	(void)state;
	begin(&g);
	file = write_file(&g, A, OBJECT_ROOT, "f", 10);
	h = open_file(&g, A, file, VFS_OPEN_WRITE | VFS_OPEN_MAP);
	OK(lock_take_with(g.fs[A], &g.c, h, &first));
	OK(mapping_begin(g.fs[A], h, USE_MAP, false));
	lose_write(&g, h);
	assert_int_equal(lock_take_with(g.fs[A], &g.c, h, &second), VS_ERR_STALE);
	OK(lock_drop(g.fs[A], &g.c, file, &first));
	OK(lock_take_with(g.fs[A], &g.c, h, &first));
	OK(lock_take_with(g.fs[A], &g.c, h, &second));
	vfs_release(g.fs[A], h);
	mesh_free(g.m);
}

/* Propose a stale lock of B on the file, at that byte. */
static enum vs_err outdate(struct group *g, uint64_t file, uint64_t start)
{
	uint8_t value[13] = {[12] = 2};
	struct txn_result result;
	enum vs_err err;
	struct key k;
	struct txn t;

	key_u64(&k, KEY_LOCK, file);
	k.b[9] = 0;
	put_be64(k.b + 10, status_of(g, B).session);
	put_be64(k.b + 18, 1);
	put_be64(k.b + 26, start);
	k.len = 34;
	put_le64(value, start);
	txn_init(&t);
	txn_put(&t, &k, bytes_of(value, sizeof value));
	err = replica_propose(g->fs[A]->replica, &t, &result);
	txn_fini(&t);
	return err;
}

static void only_a_writing_client_outdates_and_only_existing_locks(void **state)
{
	(void)state;
	for (uint32_t read_only = 0; read_only < 2; read_only++) {
		struct object_lock l = range(0);
		struct vfs_handle *h;
		struct group g;
		uint64_t file;

		begin_with(&g, 3, read_only);
		file = write_file(&g, B, OBJECT_ROOT, "f", 10);
		h = open_file(&g, B, file, 0);
		OK(lock_take_with(g.fs[B], &g.c, h, &l));
		pass_ms(100);
		assert_int_equal(outdate(&g, file, 2), VS_ERR_COND);
		assert_int_equal(outdate(&g, file, 0), read_only ? VS_ERR_ROFS : VS_OK);
		vfs_release(g.fs[B], h);
		mesh_free(g.m);
	}
}

static void put_pair(struct keyspace *keys, struct bytes key, struct bytes value)
{
	struct key k;

	key_set(&k, key);
	OK(keyspace_put_from_reserve(keys, &k, value));
}

/* The lock beside that mapping, after the first step of the end of its session. */
static void expect_after_end(struct keyspace *keys, struct bytes mapping, struct bytes expected)
{
	uint8_t value[sizeof RANGE_VALUE - 1];
	struct key k;
	struct txn t;

	put_pair(keys, FIXTURE_BYTES(LOSS_MARK_4_KEY), FIXTURE_BYTES("\1\0\0\0\0\0\0\0"));
	put_pair(keys, FIXTURE_BYTES(MAPPING_KEY), mapping);
	put_pair(keys, FIXTURE_BYTES(RANGE_KEY), FIXTURE_BYTES(RANGE_VALUE));
	txn_init(&t);
	OK(object_txn_unlock_session(keys, &t, 3, 9));
	OK(keyspace_propose(keys, &t, &(struct txn_result){0}));
	txn_fini(&t);
	key_set(&k, FIXTURE_BYTES(RANGE_KEY));
	OK(keyspace_get(keys, &k, value, sizeof value, &(size_t){0}));
	assert_memory_equal(value, expected.p, sizeof value);
}

static void stale_locks_keep_their_format_and_need_level_4(void **state)
{
	struct group g;
	struct keyspace *keys;

	(void)state;
	begin(&g);
	keys = g.fs[g.member]->keys;
	expect_after_end(keys, FIXTURE_BYTES(MAPPING_3_VALUE), FIXTURE_BYTES(RANGE_VALUE));
	expect_after_end(keys, FIXTURE_BYTES(MAPPING_4_VALUE), FIXTURE_BYTES(STALE_RANGE_4_VALUE));
	assert_true(object_is_loss_mark(FIXTURE_BYTES(LOSS_MARK_4_KEY),
					FIXTURE_BYTES(LOSS_MARK_4_VALUE)));
	mesh_free(g.m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_loss_makes_locks_stale),
		cmocka_unit_test(a_mapping_that_goes_on_admits_no_lock_beside_older_ones),
		cmocka_unit_test(only_a_writing_client_outdates_and_only_existing_locks),
		cmocka_unit_test(stale_locks_keep_their_format_and_need_level_4),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
