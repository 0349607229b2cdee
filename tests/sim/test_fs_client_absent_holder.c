/*
 * test_fs_client_absent_holder: what becomes of a queue whose holder has been absent (V38).
 *
 * test-suite: long, ci
 */
#include "tests/sim/holder.h"

static void leave(void)
{
	coop_pause(holder, PAUSE_MS * MS);
	pass_ms(AWAY_MS);
	assert_int_equal(keys_of(g->fs[holder]->session).delegations, 0);
}

static void come_back(void)
{
	pass_ms(PAUSE_MS - AWAY_MS + 5000);
	OK(vfs_fresh(g->fs[holder]));
}

static void absence_alone_loses_nothing(void **state)
{
	(void)state;
	queue();
	leave();
	assert_false(exists(B, "f"));
	come_back();
	see_by_lookup(B);
	OK(finish());
	expect_complete(QUEUED_MODE);
}

static void another_name_during_the_absence_loses_nothing(void **state)
{
	(void)state;
	queue();
	leave();
	OK(make_in_dir(B, "other"));
	come_back();
	OK(finish());
	see_by_lookup(B);
	see_by_reading(B);
	assert_true(exists(holder, "other"));
}

static void absence_keeps_what_is_queued_for_a_stored_pending_file(void **state)
{
	(void)state;
	for (uint32_t n = 0; n < 4; n++) {
		struct vfs_attr a = {0};

		new_dir();
		burst(g, holder, dir);
		create("f", n % 2 ? VFS_OPEN_EXCL : 0);
		OK(vfs_write(g->fs[holder], &g->c, handle, 0, "x", 1, false));
		OK(delegation_flush(g->fs[holder]));
		OK(set_mode(holder, QUEUED_MODE));
		if (n < 2)
			OK(finish());
		leave();
		come_back();
		if (n >= 2)
			OK(finish());
		assert_int_equal(letter_of(B, "f", 1), 'x');
		OK(look_up(g, B, dir, "f", &a));
		assert_int_equal(a.mode, S_IFREG | QUEUED_MODE);
	}
}

static void absence_keeps_the_queued_commit_of_an_owner(void **state)
{
	(void)state;
	new_dir();
	burst(g, holder, dir);
	handle = open_file(g, holder, write_file(g, holder, dir, "f", 1), VFS_OPEN_WRITE);
	OK(vfs_write(g->fs[holder], &g->c, handle, 0, "yy", 2, false));
	OK(delegation_flush(g->fs[holder]));
	OK(finish());
	leave();
	assert_int_equal(letter_of(B, "f", queues_all ? 1 : 2), queues_all ? 'f' : 'y');
	come_back();
	OK(fs_sync(g->fs[holder]));
	assert_int_equal(letter_of(B, "f", 2), 'y');
}

/* The first batch commits the file and has no answer, and the second one changes it again. */
static void absence_keeps_two_batches(void **state)
{
	struct vfs_attr a = {0};

	(void)state;
	queue();
	OK(delegation_flush(g->fs[holder]));
	OK(finish());
	mesh_cut(g->m, holder, true);
	usleep(20000);
	OK(set_mode(holder, LATER_MODE));
	leave();
	mesh_cut(g->m, holder, false);
	come_back();
	OK(fs_sync(g->fs[holder]));
	OK(look_up(g, B, dir, "f", &a));
	assert_int_equal(a.mode, S_IFREG | LATER_MODE);
}

static void a_conflict_during_the_absence_loses_the_queue_and_stops_changes(void **state)
{
	struct fs_stats stats;
	uint64_t theirs;

	(void)state;
	queue();
	leave();
	theirs = write_file(g, B, dir, "f", FILE_LEN);
	come_back();
	assert_int_equal(letter_of(holder, "f", FILE_LEN), 'f');
	assert_int_equal(make_in_dir(holder, "refused"), VS_ERR_LOST);
	fs_local_stats(g->fs[holder], &stats);
	assert_true(stats.has_lost_queue);
	assert_int_equal(finish(), VS_ERR_LOST);
	assert_int_equal(make_in_dir(holder, "later"), queues_all ? VS_ERR_LOST : VS_OK);
	assert_int_equal(exists(B, "done"), !queues_all);
	assert_int_not_equal(theirs, file);
	assert_int_equal(letter_of(B, "f", FILE_LEN), 'f');
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		ON_ALL(absence_alone_loses_nothing),
		ON_ALL(another_name_during_the_absence_loses_nothing),
		ON_ALL(absence_keeps_what_is_queued_for_a_stored_pending_file),
		ON_ALL(absence_keeps_the_queued_commit_of_an_owner),
		ON(absence_keeps_two_batches, CLIENT | FSYNC),
		ON_ALL(a_conflict_during_the_absence_loses_the_queue_and_stops_changes),
	};

	cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
