/* test_fs_client_serving: the log entries of overwriting files, as a file server does. */
#include "tests/sim/holder.h"

enum { FILES = 60 };

static uint64_t files[FILES];

static uint64_t last_entry(void)
{
	OK(vfs_fresh(g->fs[g->other]));
	return replica_last_index(mesh_replica(g->m, g->other));
}

static void make_files(void)
{
	mesh_stop(g->m, holder);
	g->recovered_s = 3600;
	mesh_start(g->m, holder);
	new_dir();
	for (uint32_t n = 0; n < FILES; n++) {
		char name[16];

		snprintf(name, sizeof name, "f%u", n);
		files[n] = write_file(g, holder, dir, name, FILE_LEN);
	}
	pass_ms(2000);
	cover(g, holder, dir);
}

/* It stays open. */
static void overwrite(uint64_t id)
{
	static char data[FILE_LEN];

	memset(data, 'n', sizeof data);
	handle = open_file(g, holder, id, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);
	OK(vfs_write(g->fs[holder], &g->c, handle, 0, data, sizeof data, false));
	OK(vfs_flush(g->fs[holder], &g->c, handle));
}

static void overwrite_all(void)
{
	for (uint32_t n = 0; n < FILES; n++) {
		overwrite(files[n]);
		vfs_release(g->fs[holder], handle);
	}
}

static enum vs_err count_any(void *count, struct bytes key, struct bytes value)
{
	(void)key;
	(void)value;
	++*(uint32_t *)count;
	return VS_OK;
}

static uint32_t stored(enum key_kind kind)
{
	uint32_t count = 0;

	OK(keyspace_walk_kind(stored_keys(), kind, count_any, &count));
	return count;
}

/* One makes the mount the owner.  By default the close and the release need one each. */
static void an_overwrite_costs_three_entries_at_most(void **state)
{
	uint64_t first;

	(void)state;
	make_files();
	first = last_entry();
	overwrite_all();
	pass_ms(200);
	assert_int_equal(stored(KEY_RECOVERED), 0);
	assert_in_range(last_entry() - first, FILES, (queues_all ? 1 : 3) * FILES + FILES / 2);
	assert_int_equal(letter_of(B, "f7", FILE_LEN), 'n');
}

static void old_versions_are_deleted_together(void **state)
{
	uint64_t first;

	(void)state;
	make_files();
	overwrite_all();
	pass_ms(1000);
	assert_int_equal(stored(KEY_UNLINKED), FILES);
	first = last_entry();
	pass_ms(GRACE_MS + 2000);
	assert_int_equal(stored(KEY_UNLINKED), 0);
	assert_in_range(last_entry() - first, 1, FILES / 4);
}

static void a_burst_keeps_the_previous_version_until_the_release(void **state)
{
	(void)state;
	make_files();
	overwrite_all();
	overwrite(files[FILES - 1]);
	pass_ms(2000);
	assert_int_equal(stored(KEY_RECOVERED), 1);
	vfs_release(g->fs[holder], handle);
	pass_ms(200);
	assert_int_equal(stored(KEY_RECOVERED), 0);
}

/* P3: after a crash, a finished overwrite must not look interrupted. */
static void the_end_of_a_previous_version_precedes_later_changes(void **state)
{
	(void)state;
	make_files();
	overwrite_all();
	(void)make_dir(g, holder, "later");
	OK(vfs_fresh(g->fs[g->other]));
	assert_int_equal(stored(KEY_RECOVERED), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		ON_ALL(an_overwrite_costs_three_entries_at_most),
		BOTH_WAYS(old_versions_are_deleted_together, CLIENT),
		ON_ALL(a_burst_keeps_the_previous_version_until_the_release),
		BOTH_WAYS(the_end_of_a_previous_version_precedes_later_changes, CLIENT),
		BOTH_WAYS(the_end_of_a_previous_version_precedes_later_changes, MEMBER),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
