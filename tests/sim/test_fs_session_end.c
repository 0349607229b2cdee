/* test_fs_session_end: a client's session ends at each read of a save or a commit. */
#include "fs/background/background.h"
#include "tests/sim/client_group.h"

enum { CHUNK = 64 << 10, DIRTY = 32 << 20, SIZE = 3 * CHUNK + 100 };

static struct {
	struct group g;
	struct keyspace *plain;
	pthread_t thread;
	uint32_t reads_left; /* 0: the session goes on */
} run;

/* As if the client had been suspended for longer than its session lasts. */
static void renew_session(void)
{
	struct keyspace *keys = run.g.fs[run.g.member]->keys;
	const uint64_t id = status_of(&run.g, A).session;
	const uint64_t incarnation = replica_incarnation(run.g.fs[A]->replica);
	struct session session;

	OK(session_get(keys, id, &session));
	OK(session_end(keys, &session, SESSION_EXPIRED));
	while (replica_incarnation(run.g.fs[A]->replica) == incarnation)
		pass_ms(100);
	pass_ms(1000);
}

static enum vs_err get(void *self, const struct key *k, void *buf, size_t cap, size_t *len)
{
	(void)self;
	if (pthread_equal(pthread_self(), run.thread) && run.reads_left && !--run.reads_left)
		renew_session();
	return keyspace_get(run.plain, k, buf, cap, len);
}

static void expect_file(uint64_t id, uint64_t size, char byte)
{
	struct vfs_handle *h = open_file(&run.g, B, id, 0);
	struct vfs_attr a;

	OK(vfs_getattr(run.g.fs[B], id, &a));
	assert_int_equal(a.size, size);
	for (uint64_t off = 0; off < size; off += CHUNK)
		expect_byte(&run.g, B, h, off, byte);
	vfs_release(run.g.fs[B], h);
}

/* False: the save or commit has fewer reads. */
static bool replace_file(bool saves, uint32_t reads)
{
	static char data[SIZE];
	struct fs *fs = run.g.fs[A];
	struct vfs_handle *h;
	enum vs_err err = VS_OK;
	char name[32];
	uint64_t id;
	bool has_ended;

	snprintf(name, sizeof name, "old%d.%u", saves, reads);
	id = write_file(&run.g, B, OBJECT_ROOT, name, 10);
	h = open_file(&run.g, A, id, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);
	memset(data, 'n', sizeof data);
	OK(vfs_write(fs, &run.g.c, h, 0, data, sizeof data, false));
	run.reads_left = reads;
	if (saves)
		(void)save_run(fs);
	else
		err = vfs_fsync(fs, &run.g.c, h);
	has_ended = !run.reads_left;
	run.reads_left = 0;
	if (!err)
		err = vfs_write(fs, &run.g.c, h, SIZE, "n", 1, false);
	if (!err)
		err = vfs_fsync(fs, &run.g.c, h);
	vfs_release(fs, h);
	if (err) {
		assert_true(has_ended);
		pass_ms(GRACE_MS);
		expect_file(id, 10, 'o');
	} else {
		expect_file(id, SIZE + 1, 'n');
	}
	return has_ended;
}

/* P1, P2.  Its full chunks are staged, and the session holds them. */
static void a_new_version_is_whole_or_reported_lost(void **state)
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
	keys = (struct keyspace){&ops, run.plain->self};
	run.g.fs[A]->keys = &keys;
	for (int saves = 0; saves < 2; saves++) {
		uint32_t reads = 1;

		while (replace_file(saves, reads))
			reads++;
		assert_true(reads > SIZE / CHUNK);
	}
	mesh_free(run.g.m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_version_is_whole_or_reported_lost),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
