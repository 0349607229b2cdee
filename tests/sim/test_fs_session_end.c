/*
 * test_fs_session_end: a client's session ends at each step of a write and its commit.
 * test-suite: long, ci
 */
#include "fs/background/background.h"
#include "fs/ops/writeback.h"
#include "tests/sim/client_group.h"

enum { CHUNK = 64 << 10, DIRTY = 32 << 20, SIZE = 2 * CHUNK + 100, OLD_SIZE = 10 };

static struct {
	struct group g;
	struct keyspace *plain;
	pthread_t thread;
	uint32_t calls_left; /* 0: the session goes on */
} run;

/* As if the client had been evicted. */
static void renew_session(void)
{
	struct keyspace *keys = run.g.fs[run.g.member]->keys;
	const uint64_t id = status_of(&run.g, A).session;
	const uint64_t incarnation = replica_incarnation(run.g.fs[A]->replica);
	struct session session;

	OK(session_get(keys, id, &session));
	OK(session_end(keys, &session, SESSION_EVICTED));
	while (replica_incarnation(run.g.fs[A]->replica) == incarnation)
		pass_ms(100);
	pass_ms(100);
}

static void count_call(void)
{
	if (pthread_equal(pthread_self(), run.thread) && run.calls_left && !--run.calls_left)
		renew_session();
}

static enum vs_err get(void *self, const struct key *k, void *buf, size_t cap, size_t *len)
{
	count_call();
	return run.plain->ops->get(self, k, buf, cap, len);
}

static enum vs_err scan(void *self, const struct key *prefix, const struct key *first,
			keyspace_scan_fn each, void *arg)
{
	count_call();
	return run.plain->ops->scan(self, prefix, first, each, arg);
}

static enum vs_err propose(void *self, const struct txn *t, struct txn_result *out)
{
	count_call();
	return run.plain->ops->propose(self, t, out);
}

static void expect_file(uint64_t id, uint64_t size, char first, char rest)
{
	struct vfs_handle *h = open_file(&run.g, B, id, 0);
	struct vfs_attr a;

	OK(vfs_getattr(run.g.fs[B], id, &a));
	assert_int_equal(a.size, size);
	expect_byte(&run.g, B, h, 0, first);
	for (uint64_t off = CHUNK; off < size; off += CHUNK)
		expect_byte(&run.g, B, h, off, rest);
	vfs_release(run.g.fs[B], h);
}

/* The session ends at that call of the keyspace, from the first write on.  False: there are fewer.
 */
static bool change_file(uint32_t flags, bool in_background, uint32_t calls)
{
	static char data[SIZE];
	const uint64_t start = flags & VFS_OPEN_APPEND ? OLD_SIZE : 0;
	struct fs *fs = run.g.fs[A];
	struct vfs_handle *h;
	enum vs_err err;
	char name[40];
	uint64_t id;
	bool has_ended;

	snprintf(name, sizeof name, "old%u.%d.%u", flags, in_background, calls);
	if (flags & VFS_OPEN_EXCL) {
		struct vfs_attr a;

		OK(vfs_create(fs, &run.g.c, OBJECT_ROOT, bytes_text(name), 0644,
			      VFS_OPEN_WRITE | flags, &h, &a));
	} else {
		h = open_file(&run.g, A, write_file(&run.g, B, OBJECT_ROOT, name, OLD_SIZE),
			      VFS_OPEN_WRITE | flags);
	}
	id = vfs_handle_id(h);
	memset(data, 'n', sizeof data);
	run.calls_left = calls;
	err = vfs_write(fs, &run.g.c, h, start, data, sizeof data, start);
	if (in_background) {
		(void)!writeback_run(fs, false);
		(void)save_run(fs);
	} else if (!err) {
		err = vfs_fsync(fs, &run.g.c, h);
	}
	has_ended = !run.calls_left;
	run.calls_left = 0;
	if (!err)
		err = vfs_write(fs, &run.g.c, h, start + SIZE, "n", 1, start);
	if (!err)
		err = vfs_fsync(fs, &run.g.c, h);
	vfs_release(fs, h);
	assert_true(!err || has_ended);
	if (!err)
		expect_file(id, start + SIZE + 1, start ? 'o' : 'n', 'n');
	else if (flags == VFS_OPEN_TRUNC)
		expect_file(id, OLD_SIZE, 'o', 0);
	return has_ended;
}

/* P1, P2.  The full chunks are staged, and the session holds them. */
static void writes_are_stored_or_reported_lost(void **state)
{
	struct keyspace_ops ops;
	struct keyspace keys;

	(void)state;
	begin_sized(&run.g, (struct mesh_config){.count = 3, .chunk_bytes = CHUNK}, false, DIRTY);
	mesh_stop(run.g.m, A);
	run.g.recovered_s = 3600;
	mesh_start(run.g.m, A);
	run.thread = pthread_self();
	run.plain = run.g.fs[A]->keys;
	ops = *run.plain->ops;
	ops.get = get;
	ops.scan = scan;
	ops.propose = propose;
	keys = (struct keyspace){&ops, run.plain->self};
	run.g.fs[A]->keys = &keys;
	for (uint32_t n = 0; n < 8; n++) {
		const uint32_t flags[] = {VFS_OPEN_TRUNC, VFS_OPEN_TRUNC | VFS_OPEN_EXCL,
					  VFS_OPEN_APPEND, 0};
		uint32_t calls = 1;

		while (change_file(flags[n / 2], n % 2, calls))
			calls++;
		assert_true(calls > SIZE / CHUNK);
	}
	mesh_free(run.g.m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(writes_are_stored_or_reported_lost),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
