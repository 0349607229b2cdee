/*
 * test_fs_client_read_errors: a client's read can fail at any time, because it needs a member.
 * What is shared with other mounts must not count as absent then.
 */
#include "engine/object/object_session.h"
#include "fs/coherence/mapping.h"
#include "tests/sim/client_group.h"

static struct {
	struct keyspace *plain, keys;
	struct keyspace_ops ops;
	uint8_t kind;
	uint32_t reads, failing;
} faulty;

static bool fails(const struct key *k)
{
	return k->b[0] == faulty.kind && ++faulty.reads == faulty.failing;
}

static enum vs_err get(void *self, const struct key *k, void *buf, size_t cap, size_t *len)
{
	return fails(k) ? VS_ERR_NOMEM : faulty.plain->ops->get(self, k, buf, cap, len);
}

static enum vs_err scan(void *self, const struct key *prefix, const struct key *first,
			keyspace_scan_fn each, void *arg)
{
	return fails(prefix) ? VS_ERR_NOMEM
			     : faulty.plain->ops->scan(self, prefix, first, each, arg);
}

/* Read number `failing` of the keys of that kind fails. */
static struct keyspace *with_failure(struct keyspace *plain, enum key_kind kind, uint32_t failing)
{
	faulty.plain = plain;
	faulty.ops = *plain->ops;
	faulty.ops.get = get;
	faulty.ops.scan = scan;
	faulty.keys = (struct keyspace){&faulty.ops, plain->self};
	faulty.kind = (uint8_t)kind;
	faulty.reads = 0;
	faulty.failing = failing;
	return &faulty.keys;
}

/* Repeat until the run has fewer reads than the number of the one that is to fail. */
static void fail_each_read(void (*run)(struct group *g, uint32_t failing))
{
	uint32_t failing = 0;

	do {
		struct group g;

		begin(&g);
		run(&g, ++failing);
		mesh_free(g.m);
	} while (faulty.reads >= failing);
	assert_true(failing > 1);
}

static void a_failed_hold_of_a_removed_file_is_repeated(void **state)
{
	struct vfs_handle *h;
	struct group g;

	(void)state;
	begin(&g);
	h = open_file(&g, A, write_file(&g, B, OBJECT_ROOT, "f", 10000), 0);
	g.fs[A]->keys = with_failure(g.fs[A]->keys, KEY_UNLINKED, 1);
	OK(vfs_unlink(g.fs[B], &g.c, OBJECT_ROOT, bytes_text("f")));
	pass_ms(4 * GRACE_MS);
	assert_true(faulty.reads > 0);
	expect_byte(&g, A, h, 9000, 'f');
	vfs_release(g.fs[A], h);
	mesh_free(g.m);
}

/* B's open either fails, or shows the byte that A has not committed. */
static void expect_write_of_a(struct group *g, uint64_t file, enum key_kind kind, uint32_t failing)
{
	struct vfs_handle *h;
	enum vs_err err;

	OK(vfs_fresh(g->fs[B]));
	g->fs[B]->keys = with_failure(g->fs[B]->keys, kind, failing);
	err = vfs_open(g->fs[B], &g->c, file, VFS_OPEN_WRITE | VFS_OPEN_MAP, &h);
	g->fs[B]->keys = faulty.plain;
	if (err == VS_ERR_NOMEM)
		return;
	OK(err);
	expect_byte(g, B, h, 0, 'A');
	vfs_release(g->fs[B], h);
}

static void open_beside_mapping(struct group *g, uint32_t failing)
{
	const uint64_t file = write_file(g, A, OBJECT_ROOT, "f", 10);
	struct vfs_handle *h = open_file(g, A, file, VFS_OPEN_WRITE | VFS_OPEN_MAP);

	OK(mapping_open(g->fs[A], h, &(bool){false}));
	OK(mapping_begin(g->fs[A], h, USE_MAP, false));
	OK(vfs_write_with(g->fs[A], &g->c, h, 0, bytes_text("A"), VFS_WRITE_BACK, &(size_t){0}));
	expect_write_of_a(g, file, KEY_LOCK, failing);
	vfs_release(g->fs[A], h);
}

static void an_open_misses_no_mapping(void **state)
{
	(void)state;
	fail_each_read(open_beside_mapping);
}

static void open_beside_owner(struct group *g, uint32_t failing)
{
	const uint64_t file = write_file(g, A, OBJECT_ROOT, "f", 10);
	struct vfs_handle *h = open_file(g, A, file, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);

	OK(vfs_write(g->fs[A], &g->c, h, 0, "A", 1, false));
	expect_write_of_a(g, file, KEY_OBJECT, failing);
	vfs_release(g->fs[A], h);
}

static void an_open_misses_no_owner(void **state)
{
	(void)state;
	fail_each_read(open_beside_owner);
}

static struct vfs_handle *create_lock_file(struct group *g)
{
	struct vfs_handle *h;
	struct vfs_attr a;

	OK(vfs_create(g->fs[A], &g->c, OBJECT_ROOT, bytes_text("lock"), 0644,
		      VFS_OPEN_WRITE | VFS_OPEN_TRUNC | VFS_OPEN_EXCL, &h, &a));
	OK(look_up(g, B, OBJECT_ROOT, "lock", &a));
	return h;
}

static void expect_lock_file(struct group *g)
{
	OK(vfs_fresh(g->fs[B]));
	OK(look_up(g, B, OBJECT_ROOT, "lock", &(struct vfs_attr){0}));
}

static void end_session(struct group *g, uint32_t failing)
{
	struct vfs_handle *h = create_lock_file(g);
	struct keyspace *keys = with_failure(g->fs[g->other]->keys, KEY_OBJECT, failing);
	const enum vs_err err = object_end_session(keys, g->fs[A]->session, NULL, SESSION_EVICTED);

	assert_true(!err || err == VS_ERR_NOMEM);
	expect_lock_file(g);
	vfs_release(g->fs[A], h);
}

static void a_lock_file_outlasts_its_session(void **state)
{
	(void)state;
	fail_each_read(end_session);
}

static void sweep_after_eviction(struct group *g, uint32_t failing)
{
	struct vfs_handle *h = create_lock_file(g);

	OK(session_evict(g->fs[g->other]->keys, g->fs[A]->session, SESSION_EVICTED));
	pass_ms(5000);
	vfs_release(g->fs[A], h);
	expect_lock_file(g);
	g->fs[A]->keys = with_failure(g->fs[A]->keys, KEY_OBJECT, failing);
	pass_ms(2000);
	expect_lock_file(g);
}

static void the_sweep_leaves_an_abandoned_lock_file(void **state)
{
	(void)state;
	fail_each_read(sweep_after_eviction);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_failed_hold_of_a_removed_file_is_repeated),
		cmocka_unit_test(an_open_misses_no_mapping),
		cmocka_unit_test(an_open_misses_no_owner),
		cmocka_unit_test(a_lock_file_outlasts_its_session),
		cmocka_unit_test(the_sweep_leaves_an_abandoned_lock_file),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
