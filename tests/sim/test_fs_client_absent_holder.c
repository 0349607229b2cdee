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

/* --- what is no conflict --- */

static uint64_t subdir, symbolic;

static struct vfs_attr attr_of(uint32_t id, const char *name)
{
	struct vfs_attr a = {0};

	OK(look_up(g, id, dir, name, &a));
	return a;
}

/* "old", "sub" and "link" are stored, and still delegated. */
static void store_tree(void)
{
	struct vfs_attr a = {0};

	new_dir();
	burst(g, holder, dir);
	file = write_file(g, holder, dir, "old", FILE_LEN);
	OK(make_in_dir(holder, "sub"));
	subdir = attr_of(holder, "sub").id;
	OK(vfs_symlink(g->fs[holder], &g->c, dir, bytes_text("link"), bytes_text("old"), &a));
	symbolic = a.id;
	OK(delegation_flush(g->fs[holder]));
	g->c.index = 0;
}

enum change { REPLACE, MOVE, REMOVE, CHMOD, OVERWRITE, CHANGES };

static void queue_change(enum change change)
{
	const struct vfs_setattr mode = {.set = VFS_SET_MODE, .mode = QUEUED_MODE};
	const struct bytes old = bytes_text("old");
	struct fs *fs = g->fs[holder];

	if (change == REPLACE) {
		(void)write_file(g, holder, dir, "new", FILE_LEN);
		OK(vfs_rename(fs, &g->c, dir, bytes_text("new"), dir, old, 0));
	} else if (change == MOVE) {
		OK(vfs_rename(fs, &g->c, dir, old, dir, bytes_text("moved"), 0));
	} else if (change == REMOVE) {
		OK(vfs_unlink(fs, &g->c, dir, old));
		OK(vfs_unlink(fs, &g->c, dir, bytes_text("link")));
		OK(vfs_rmdir(fs, &g->c, dir, bytes_text("sub")));
	} else if (change == CHMOD) {
		OK(vfs_setattr(fs, &g->c, file, &mode, &(struct vfs_attr){0}));
		OK(vfs_setattr(fs, &g->c, dir, &mode, &(struct vfs_attr){0}));
	} else {
		handle = open_file(g, holder, file, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);
		OK(vfs_write(fs, &g->c, handle, 0, "yy", 2, false));
		OK(finish());
	}
	assert_int_equal(g->c.index, 0);
}

static void expect_change(enum change change)
{
	struct vfs_attr a = {0};

	if (change == REPLACE) {
		assert_int_equal(letter_of(B, "old", FILE_LEN), 'n');
	} else if (change == MOVE) {
		assert_int_equal(letter_of(B, "moved", FILE_LEN), 'o');
	} else if (change == REMOVE) {
		assert_false(exists(B, "old") || exists(B, "link") || exists(B, "sub"));
	} else if (change == CHMOD) {
		assert_int_equal(attr_of(B, "old").mode, S_IFREG | QUEUED_MODE);
		OK(vfs_getattr(g->fs[B], dir, &a));
		assert_int_equal(a.mode, S_IFDIR | QUEUED_MODE);
	} else {
		assert_int_equal(letter_of(B, "old", 2), 'y');
	}
}

static void read_all(void)
{
	struct vfs_handle *h = open_file(g, B, file, 0);
	const int64_t before = attr_of(B, "old").atime_ns;
	char target[OBJECT_TARGET_MAX + 1];

	expect_byte(g, B, h, 0, 'o');
	vfs_release(g->fs[B], h);
	OK(vfs_readlink(g->fs[B], symbolic, target));
	OK(vfs_readdir(g->fs[B], dir, 0, NULL, false, count_entry, &(uint32_t){0}));
	OK(vfs_readdir(g->fs[B], subdir, 0, NULL, false, count_entry, &(uint32_t){0}));
	OK(fs_sync(g->fs[B]));
	assert_true(attr_of(g->other, "old").atime_ns > before);
}

static void lock_and_close(void)
{
	struct vfs_handle *h = open_file(g, B, file, VFS_OPEN_WRITE);

	OK(lock(g, B, h));
	vfs_release(g->fs[B], h);
}

static void add_other_names(void)
{
	OK(make_in_dir(B, "theirs"));
	(void)write_file(g, B, dir, "also theirs", 1);
}

/* The file system's check at the end compares the counts of entries and links. */
static void only_a_conflict_loses_the_queue(void **state)
{
	static void (*const acts[])(void) = {read_all, lock_and_close, add_other_names};

	(void)state;
	for (uint32_t n = 0; n < CHANGES * sizeof acts / sizeof *acts; n++) {
		store_tree();
		queue_change(n % CHANGES);
		leave();
		acts[n / CHANGES]();
		come_back();
		if (delegation_flush(g->fs[holder]))
			fail_msg("change %u is lost to act %u", n % CHANGES, n / CHANGES);
		expect_change(n % CHANGES);
	}
}

/* Compaction counts a change of the record. */
static void count_a_change(void)
{
	struct keyspace *keys = stored_keys();
	struct object_raw raw;
	struct object o;
	struct txn txn;

	OK(object_get(keys, file, &raw, &o));
	txn_init(&txn);
	record_txn_put(&txn, file, &o, &raw);
	OK(keyspace_propose(keys, &txn, &(struct txn_result){0}));
	txn_fini(&txn);
}

static void moved_extents_conflict_only_with_a_write(void **state)
{
	(void)state;
	for (enum change change = 0; change < CHANGES; change++) {
		store_tree();
		queue_change(change);
		leave();
		count_a_change();
		come_back();
		assert_int_equal(delegation_flush(g->fs[holder]),
				 change == OVERWRITE ? VS_ERR_LOST : VS_OK);
		if (change != OVERWRITE)
			expect_change(change);
	}
}

/* The directory is changed by the batch in flight, and removed by the next. */
static void a_directory_that_has_got_a_name_is_not_removed(void **state)
{
	const struct vfs_setattr mode = {.set = VFS_SET_MODE, .mode = 0700};

	(void)state;
	store_tree();
	mesh_cut(g->m, holder, true);
	OK(vfs_setattr(g->fs[holder], &g->c, subdir, &mode, &(struct vfs_attr){0}));
	usleep(20000);
	queue_change(REMOVE);
	leave();
	(void)write_file(g, B, subdir, "theirs", 1);
	mesh_cut(g->m, holder, false);
	come_back();
	assert_int_equal(delegation_flush(g->fs[holder]), VS_ERR_LOST);
	assert_int_equal(attr_of(B, "sub").size, 1);
}

/* What its programs read, other mounts must see too (P4). */
static void a_returned_holder_stores_its_queue_before_it_reads(void **state)
{
	(void)state;
	store_tree();
	queue_change(MOVE);
	assert_true(delegations_stop(g->fs[holder])); /* its thread is late */
	leave();
	assert_false(exists(B, "moved"));
	come_back();
	assert_true(exists(holder, "moved"));
	assert_true(exists(B, "moved"));
	OK(delegations_start(g->fs[holder]));
}

/* --- who is concerned --- */

static void a_name_is_found_without_its_silent_holder(void **state)
{
	const struct vfs_setattr mode = {.set = VFS_SET_MODE, .mode = 0700};
	struct fs *fs = g->fs[B];
	struct vfs_attr a;
	uint64_t began_ms;

	(void)state;
	store_tree();
	OK(vfs_setattr(g->fs[holder], &g->c, dir, &mode, &a));
	cover(g, B, t.own.id);
	coop_pause(holder, 5000 * MS);
	began_ms = fs_now_ms(fs);
	OK(cache_fresh(fs, t.own.id, 0, NULL));
	OK(cache_fresh_entry(fs, t.own.id, bytes_text("d0"), NULL, &(uint64_t){0}));
	OK(vfs_lookup_cached(fs, &(struct lookup){.dir = t.own.id, .name = bytes_text("d0")}, &a));
	assert_true(a.is_withheld);
	assert_true(a.id == dir && !cache_timeouts(fs, &a).attr_ms);
	OK(cache_fresh(fs, dir, 0, NULL));
	OK(cache_fresh_entry(fs, dir, bytes_text("old"), NULL, &(uint64_t){0}));
	assert_in_range(fs_now_ms(fs) - began_ms, 0, 3000);
	OK(cache_getattr(fs, dir, 0, &a));
	assert_int_equal(a.mode, S_IFDIR | 0700);
	store_tree();
	OK(cache_fresh(fs, t.own.id, 0, NULL));
	OK(vfs_lookup_cached(fs, &(struct lookup){.dir = t.own.id, .name = bytes_text("d1")}, &a));
	assert_false(a.is_withheld);
}

static void a_loss_concerns_only_its_volume(void **state)
{
	struct fs *fs = g->fs[holder];
	uint64_t elsewhere, own;

	(void)state;
	add_volume(&t, "other", &t.other);
	OK(vfs_fresh(fs));
	elsewhere = make_dir(g, holder, "elsewhere");
	burst(g, holder, elsewhere);
	store_tree();
	burst(g, holder, elsewhere);
	g->c.index = 0;
	(void)write_file(g, holder, elsewhere, "kept", 1);
	create("f", VFS_OPEN_EXCL);
	assert_true(!queues_all || !g->c.index);
	leave();
	(void)write_file(g, B, dir, "f", 1);
	come_back();
	assert_int_equal(make_in_dir(holder, "refused"), VS_ERR_LOST);
	assert_int_equal(delegation_sync(fs, dir), VS_ERR_LOST);
	assert_int_equal(delegation_sync(fs, OBJECT_ROOT), VS_ERR_LOST);
	own = dir;
	dir = elsewhere;
	assert_int_equal(letter_of(B, "kept", 1), 'k');
	burst(g, holder, elsewhere);
	(void)write_file(g, holder, elsewhere, "later", 1);
	(void)write_file(g, holder, t.other.id, "later", 1);
	OK(delegation_sync(fs, elsewhere));
	assert_int_equal(letter_of(B, "later", 1), 'l');
	dir = own;
	assert_int_equal(finish(), VS_ERR_LOST);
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
		ON(only_a_conflict_loses_the_queue, CLIENT | FSYNC),
		ON(only_a_conflict_loses_the_queue, CONFINED | FSYNC),
		ON(only_a_conflict_loses_the_queue, MEMBER | FSYNC),
		ON(moved_extents_conflict_only_with_a_write, CLIENT | FSYNC),
		ON(a_directory_that_has_got_a_name_is_not_removed, CLIENT | FSYNC),
		ON(a_returned_holder_stores_its_queue_before_it_reads, CLIENT | FSYNC),
		ON(a_returned_holder_stores_its_queue_before_it_reads, MEMBER | FSYNC),
		ON(a_name_is_found_without_its_silent_holder, CLIENT | FSYNC),
		BOTH_WAYS(a_loss_concerns_only_its_volume, CLIENT),
		BOTH_WAYS(a_loss_concerns_only_its_volume, MEMBER),
	};

	cmocka_set_test_filter(getenv("VS_CASE"));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
