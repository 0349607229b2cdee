/* A restore that is interrupted has no effect, or is finished by the next sweep. */
#include "engine/repair/object_check.h"
#include "engine/snapshot/snapshots.h"
#include "engine/volume/volume.h"
#include "fs/snapshot/restore.h"
#include "tests/unit/test_fs_util.h"

#define NAMES 120u /* in each directory; they take several transactions */
#define CUTS 40u

static const char *const tops[] = {"plain", "ci", "web"}, *const subdirs[] = {"1x", "7x"};
static struct world w;

static const char *number(uint32_t n)
{
	static char text[16];

	snprintf(text, sizeof text, "%u", n);
	return text;
}

static void make_volume(const char *name)
{
	const struct object dir = {.mode = S_IFDIR | 0755, .nlink = 2, .parent = OBJECT_ROOT};
	struct volume v = {.limit = {.bytes = 64u << 20, .files = UINT64_MAX}};
	uint64_t cookie;
	struct txn t;

	snprintf(v.name, sizeof v.name, "%s", name);
	OK(volume_begin(w.store, &v));
	OK(store_new_volume_ids(w.store, 0, 1, &cookie));
	txn_init(&t);
	volume_txn_publish(&t, &v, &dir, cookie, 1);
	OK(store_propose(w.store, &t, &(struct txn_result){0}));
	txn_fini(&t);
}

/* The versions share a third of their names, and the size of a file tells its version. */
static bool has_name(uint32_t n, bool is_new)
{
	return n % 3 != (is_new ? 1u : 2u);
}

static void fill(uint64_t dir, bool is_new)
{
	const struct vfs_setattr mode = {.set = VFS_SET_MODE, .mode = is_new ? 0705 : 0750};

	for (uint32_t n = 0; n < NAMES; n++) {
		if (is_new && has_name(n, false))
			OK(vfs_unlink(w.fs, &w.c, dir, nm(number(n))));
		if (has_name(n, is_new))
			make_file(&w, dir, number(n), is_new ? "newer" : "old");
	}
	OK(vfs_setattr(w.fs, &w.c, dir, &mode, &(struct vfs_attr){0}));
}

static bool holds(uint64_t dir, bool is_new)
{
	struct vfs_attr a;

	for (uint32_t n = 0; n < NAMES; n++) {
		const bool exists = !vfs_lookup(w.fs, dir, nm(number(n)), &a);

		if (exists != has_name(n, is_new) || (exists && a.size != (is_new ? 5 : 3)))
			return false;
	}
	return (attr_of(&w, dir).mode & 0777) == (is_new ? 0705 : 0750);
}

static uint64_t subdir(size_t top, size_t sub)
{
	return id_of(&w, id_of(&w, OBJECT_ROOT, tops[top]), subdirs[sub]);
}

static bool all_hold(size_t top_count, bool is_new)
{
	for (size_t t = 0; t < top_count; t++)
		if (!holds(id_of(&w, OBJECT_ROOT, tops[t]), is_new) ||
		    !holds(subdir(t, 0), is_new) || !holds(subdir(t, 1), is_new))
			return false;
	return true;
}

/* Returns the snapshot of the old version. */
static uint64_t build(size_t top_count)
{
	struct snapshot_record snapshot;

	w = (struct world){.env = env_mem_new(1), .stepped = true, .cache_bytes = 4u << 20};
	world_up(&w);
	make_dir(&w, OBJECT_ROOT, tops[0]);
	for (size_t t = 1; t < top_count; t++)
		make_volume(tops[t]);
	for (int is_new = 0; is_new < 2; is_new++) {
		for (size_t t = 0; t < top_count; t++) {
			const uint64_t top = id_of(&w, OBJECT_ROOT, tops[t]);

			fill(top, is_new);
			for (size_t s = 0; s < 2; s++)
				fill(is_new ? subdir(t, s) : make_dir(&w, top, subdirs[s]), is_new);
		}
		if (!is_new)
			OK(snapshot_create(w.store, 0, nm("s"), SNAPSHOT_MANUAL, true, &snapshot));
	}
	world_remount(&w);
	return snapshot.id;
}

static bool is_unfinished(void)
{
	return !vfs_restore_find_unfinished(w.fs, 0, NULL, 0);
}

/* Cut the power at the k-th write of a restore, or with no snapshot, of a sweep. */
static void interrupt(uint64_t snapshot, const char *path, uint64_t k)
{
	env_mem_fail_at(w.env, k, ENV_MEM_FAIL_POWER);
	(void)!(snapshot ? vfs_restore(w.fs, snapshot, nm(path), NULL, &(struct restore_result){0})
			 : vfs_restore_sweep(w.fs, NULL));
	env_mem_power_off(w.env);
	world_revive(&w, ENV_MEM_KEEP);
}

static void inconsistent(void *arg, const char *text)
{
	(void)arg;
	fail_msg("%s", text);
}

static void finish(void)
{
	struct key staging;

	OK(vfs_restore_sweep(w.fs, NULL));
	assert_false(is_unfinished());
	key_kind(&staging, KEY_STAGING);
	assert_int_equal(keyspace_first(store_keyspace(w.store), &staging, &staging,
					&(struct key_pair){0}),
			 VS_ERR_END);
	OK(object_check(w.store, &(struct object_check_config){.say = inconsistent},
			&(struct object_check_result){0}));
}

static uint64_t writes_of(size_t top_count, const char *path)
{
	const uint64_t snapshot = build(top_count), before = env_mem_io_count(w.env);
	uint64_t writes;

	OK(vfs_restore(w.fs, snapshot, nm(path), NULL, &(struct restore_result){0}));
	writes = env_mem_io_count(w.env) - before;
	assert_false(is_unfinished());
	assert_true(all_hold(top_count, false));
	world_free(&w);
	return writes;
}

static void cut_everywhere(size_t top_count, const char *path)
{
	const uint64_t writes = writes_of(top_count, path);
	uint32_t mixtures = 0;

	for (uint64_t k = 1; k < writes; k += 1 + writes / CUTS) {
		bool was_untouched;

		interrupt(build(top_count), path, k);
		was_untouched = !is_unfinished() && all_hold(top_count, true);
		if (!all_hold(top_count, true) && !all_hold(top_count, false)) {
			assert_true(is_unfinished());
			mixtures++;
		}
		interrupt(0, NULL, 1 + k % 23);
		finish();
		assert_true(all_hold(top_count, was_untouched));
		world_free(&w);
	}
	assert_true(mixtures >= 5);
}

static void a_directory_is_finished(void **state)
{
	(void)state;
	cut_everywhere(1, "plain");
}

static void the_root_is_finished_in_every_volume(void **state)
{
	(void)state;
	cut_everywhere(3, "/");
}

/* Leave the first subdirectory half restored. */
static uint64_t build_mixture(void)
{
	for (uint64_t k = 1;; k++) {
		const uint64_t snapshot = build(1);

		interrupt(snapshot, "plain", k);
		assert_false(all_hold(1, false));
		if (!vfs_lookup(w.fs, subdir(0, 0), nm("1"), &(struct vfs_attr){0})) {
			assert_false(holds(subdir(0, 0), false));
			return snapshot;
		}
		world_free(&w);
	}
}

static void a_later_restore_is_not_undone(void **state)
{
	const uint64_t snapshot = build_mixture();
	struct restore_result result;
	uint64_t later;

	(void)state;
	assert_int_equal(vfs_restore(w.fs, snapshot, nm("plain/7x"), NULL, &result), VS_ERR_LOCKED);
	OK(vfs_restore(w.fs, snapshot, nm("plain"), NULL, &result));
	later = make_file(&w, subdir(0, 1), "later", "text");
	finish();
	assert_true(all_hold(1, false));
	assert_int_equal(id_of(&w, subdir(0, 1), "later"), later);
	world_free(&w);
}

static void it_needs_neither_the_snapshot_nor_the_directory_it_was_in(void **state)
{
	(void)state;
	build_mixture();
	OK(snapshot_delete(w.store, 0, nm("s")));
	OK(vfs_rename(w.fs, &w.c, id_of(&w, OBJECT_ROOT, "plain"), nm(subdirs[0]), OBJECT_ROOT,
		      nm("moved"), 0));
	assert_int_equal(vfs_restore_sweep(w.fs, NULL), VS_ERR_BUSY);
	finish();
	assert_true(holds(id_of(&w, OBJECT_ROOT, "plain"), false));
	assert_true(holds(subdir(0, 1), false));
	world_free(&w);
}

static bool cut_after_first_subdir(void *arg, uint64_t done, uint64_t total)
{
	(void)arg;
	(void)done;
	(void)total;
	if (holds(subdir(0, 0), false))
		env_mem_fail_at(w.env, 1, ENV_MEM_FAIL_POWER);
	return true;
}

static void a_finished_directory_is_left_alone(void **state)
{
	const struct vfs_setattr closed = {.set = VFS_SET_MODE, .mode = 0700};
	const uint64_t snapshot = build(1);

	(void)state;
	assert_int_not_equal(vfs_restore(w.fs, snapshot, nm("plain"),
					 &(struct vs_progress){cut_after_first_subdir, NULL},
					 &(struct restore_result){0}),
			     VS_OK);
	env_mem_power_off(w.env);
	world_revive(&w, ENV_MEM_KEEP);
	assert_true(is_unfinished() && holds(subdir(0, 0), false));
	OK(vfs_setattr(w.fs, &w.c, subdir(0, 0), &closed, &(struct vfs_attr){0}));
	finish();
	assert_int_equal(attr_of(&w, subdir(0, 0)).mode & 0777, 0700);
	assert_true(holds(subdir(0, 1), false));
	world_free(&w);
}

static uint64_t locked_file(size_t top)
{
	return id_of(&w, id_of(&w, OBJECT_ROOT, tops[top]), "locked");
}

/* Only the snapshot has an immutable file, in each part. */
static uint64_t build_immutable(void)
{
	struct vfs_call root = {.uid = 0};
	struct snapshot_record snapshot;

	w = (struct world){.env = env_mem_new(1), .stepped = true, .cache_bytes = 4u << 20};
	world_up(&w);
	make_dir(&w, OBJECT_ROOT, tops[0]);
	for (size_t t = 0; t < 3; t++) {
		if (t)
			make_volume(tops[t]);
		make_file(&w, id_of(&w, OBJECT_ROOT, tops[t]), "locked", "text");
		OK(vfs_set_flags(w.fs, &root, locked_file(t), OBJECT_IMMUTABLE));
	}
	OK(snapshot_create(w.store, 0, nm("s"), SNAPSHOT_MANUAL, true, &snapshot));
	for (size_t t = 0; t < 3; t++) {
		OK(vfs_set_flags(w.fs, &root, locked_file(t), 0));
		OK(vfs_unlink(w.fs, &w.c, id_of(&w, OBJECT_ROOT, tops[t]), nm("locked")));
	}
	world_remount(&w);
	return snapshot.id;
}

static void no_part_is_repeated(void **state)
{
	bool is_done = false;

	(void)state;
	for (uint64_t k = 1; !is_done; k++) {
		bool is_begun;

		interrupt(build_immutable(), "/", k);
		is_done = !is_unfinished() && locked_file(0);
		is_begun = is_done || is_unfinished();
		finish();
		for (size_t t = 0; t < 3; t++)
			assert_int_equal(locked_file(t) != 0, is_begun);
		world_free(&w);
	}
}

static void a_restore_takes_few_entries(void **state)
{
	enum { ENTRIES_MAX = 115 };
	const uint64_t snapshot = build(1), before = store_last_index(w.store);

	(void)state;
	OK(vfs_restore(w.fs, snapshot, nm(tops[0]), NULL, &(struct restore_result){0}));
	assert_true(all_hold(1, false));
	assert_in_range(store_last_index(w.store) - before, 1, ENTRIES_MAX);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_restore_takes_few_entries),
		cmocka_unit_test(a_finished_directory_is_left_alone),
		cmocka_unit_test(no_part_is_repeated),
		cmocka_unit_test(a_directory_is_finished),
		cmocka_unit_test(the_root_is_finished_in_every_volume),
		cmocka_unit_test(a_later_restore_is_not_undone),
		cmocka_unit_test(it_needs_neither_the_snapshot_nor_the_directory_it_was_in),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
