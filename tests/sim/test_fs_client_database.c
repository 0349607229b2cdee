/* test_fs_client_database: a program that locks and rereads its own file waits only for commits. */
#include "fs/coherence/lock_cache.h"
#include "tests/sim/client_group.h"

#define PAGE 4096u

static enum vs_err lock_byte(struct group *g, uint32_t id, struct vfs_handle *h)
{
	return lock_take_with(g->fs[id], &g->c, h,
			      &(struct object_lock){.write = true, .owner = 7, .pid = 1});
}

/* One lock and its end in each 100 ms, with the stat that keeps the lease in use. */
static void lock_repeatedly(struct group *g, struct vfs_handle *h, uint32_t count)
{
	for (uint32_t n = 0; n < count; n++) {
		OK(cache_fresh(g->fs[A], vfs_handle_id(h), 0, NULL));
		OK(lock_byte(g, A, h));
		OK(vfs_unlock(g->fs[A], &g->c, h, &(struct object_lock){.owner = 7}));
		pass_ms(100);
	}
}

static void cached_locks_last_until_another_mount_asks(void **state)
{
	struct vfs_handle *mine, *other;
	uint64_t file, proposals, began_ms;
	struct group g;

	(void)state;
	begin(&g);
	file = write_file(&g, A, OBJECT_ROOT, "db", PAGE);
	mine = open_file(&g, A, file, VFS_OPEN_WRITE);
	OK(vfs_fresh(g.fs[B]));
	other = open_file(&g, B, file, VFS_OPEN_WRITE);
	lock_repeatedly(&g, mine, 50);
	proposals = status_of(&g, A).proposals;
	lock_repeatedly(&g, mine, 30);
	assert_int_equal(status_of(&g, A).proposals, proposals);

	began_ms = fs_now_ms(g.fs[B]);
	OK(lock_byte(&g, B, other));
	assert_in_range(fs_now_ms(g.fs[B]) - began_ms, 0, LOCK_CACHE_IDLE_MS / 2);
	assert_int_equal(lock_byte(&g, A, mine), VS_ERR_BUSY);
	mesh_free(g.m);
}

static void a_client_rereads_its_last_writes_without_its_member(void **state)
{
	uint8_t written[2 * PAGE], got[100];
	struct vfs_handle *h;
	struct group g;
	size_t len;

	(void)state;
	for (size_t n = 0; n < sizeof written; n++)
		written[n] = (uint8_t)(n % 251);
	begin(&g);
	h = open_file(&g, A, write_file(&g, A, OBJECT_ROOT, "db", 4 * PAGE), VFS_OPEN_WRITE);
	OK(vfs_write(g.fs[A], &g.c, h, 0, written, PAGE, false));
	OK(vfs_write(g.fs[A], &g.c, h, 2 * PAGE, written + PAGE, PAGE, false));
	OK(vfs_flush(g.fs[A], &g.c, h));
	for (uint32_t is_late = 0; is_late < 2; is_late++) {
		const uint64_t before = status_of(&g, A).bytes_read;

		OK(vfs_read(g.fs[A], h, 2 * PAGE + 24, got, sizeof got, &len));
		assert_int_equal(len, sizeof got);
		assert_memory_equal(got, written + PAGE + 24, sizeof got);
		assert_int_equal(status_of(&g, A).bytes_read != before, is_late);
		pass_ms(2000);
	}
	mesh_free(g.m);
}

static void few_journals_cost_a_fetch(void **state)
{
	enum { JOURNALS = 50 };
	static const uint8_t page[PAGE];
	uint64_t dir, fetches;
	struct group g;

	(void)state;
	begin(&g);
	dir = make_dir(&g, A, "d");
	fetches = status_of(&g, A).fetches;
	for (uint32_t n = 0; n < JOURNALS; n++) {
		struct vfs_handle *h;
		struct vfs_attr a;

		OK(vfs_create(g.fs[A], &g.c, dir, bytes_text("journal"), 0644,
			      VFS_OPEN_WRITE | VFS_OPEN_MAP, &h, &a));
		for (uint32_t len = PAGE; len >= PAGE / 2; len /= 2) {
			OK(vfs_write(g.fs[A], &g.c, h, 0, page, len, false));
			OK(vfs_fsync(g.fs[A], &g.c, h));
		}
		vfs_release(g.fs[A], h);
		OK(vfs_unlink(g.fs[A], &g.c, dir, bytes_text("journal")));
	}
	fetches = status_of(&g, A).fetches - fetches;
	mesh_free(g.m);
	assert_in_range(fetches, 0, JOURNALS / 3);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(cached_locks_last_until_another_mount_asks),
		cmocka_unit_test(a_client_rereads_its_last_writes_without_its_member),
		cmocka_unit_test(few_journals_cost_a_fetch),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
