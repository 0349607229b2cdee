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

static uint64_t secret_dir;

/* It acts once, when the restore has passed the first subdirectory, but not their parent. */
static bool add_a_secret(void *is_added, uint64_t done, uint64_t total)
{
	(void)done;
	(void)total;
	if (!*(bool *)is_added && holds(subdir(0, 0), false)) {
		assert_int_equal(attr_of(&w, id_of(&w, OBJECT_ROOT, tops[0])).mode & 0777, 0700);
		env_mem_advance(w.env, 1000);
		make_file(&w, secret_dir, "0secret", "text");
		*(bool *)is_added = true;
	}
	return true;
}

static bool add_a_secret_and_cut(void *is_added, uint64_t done, uint64_t total)
{
	(void)add_a_secret(is_added, done, total);
	if (*(bool *)is_added) {
		OK(fs_sync(w.fs));
		env_mem_fail_at(w.env, 1, ENV_MEM_FAIL_POWER);
	}
	return true;
}

/* The file is in the directory or below it, and the restore runs through or is resumed. */
static void a_directory_is_not_opened_over_a_new_file(void **state)
{
	(void)state;
	for (uint32_t n = 0; n < 4; n++) {
		const uint64_t snapshot = build(1), top = id_of(&w, OBJECT_ROOT, tops[0]);
		const bool is_cut = n & 2;
		bool is_added = false;
		const struct vs_progress progress = {is_cut ? add_a_secret_and_cut : add_a_secret,
						     &is_added};
		struct restore_result result;
		enum vs_err err;

		secret_dir = n & 1 ? subdir(0, 0) : top;
		err = vfs_restore(w.fs, snapshot, nm(tops[0]), &progress, &result);
		if (is_cut) {
			env_mem_power_off(w.env);
			world_revive(&w, ENV_MEM_KEEP);
			err = vfs_restore_sweep(w.fs, NULL);
		}
		assert_true(id_of(&w, secret_dir, "0secret"));
		assert_int_equal(attr_of(&w, top).mode & 0777, 0700);
		assert_int_equal(err, VS_ERR_BUSY);
		finish();
		OK(vfs_restore(w.fs, snapshot, nm(tops[0]), NULL, &result));
		assert_true(all_hold(1, false) && !id_of(&w, secret_dir, "0secret"));
		world_free(&w);
	}
}

static bool add_a_file(void *is_added, uint64_t done, uint64_t total)
{
	(void)done;
	(void)total;
	if (!*(bool *)is_added && holds(subdir(0, 0), false)) {
		env_mem_advance(w.env, 1000);
		make_file(&w, subdir(0, 0), "0new", "text");
		*(bool *)is_added = true;
	}
	return true;
}

static void a_new_file_stops_no_restore_that_admits_nobody_more(void **state)
{
	const struct vfs_setattr shared = {.set = VFS_SET_MODE, .mode = 02777};
	const uint64_t snapshot = build(1), top = id_of(&w, OBJECT_ROOT, tops[0]);
	bool is_added = false;

	(void)state;
	OK(vfs_setattr(w.fs, &w.c, top, &shared, &(struct vfs_attr){0}));
	OK(vfs_restore(w.fs, snapshot, nm(tops[0]), &(struct vs_progress){add_a_file, &is_added},
		       &(struct restore_result){0}));
	assert_true(is_added);
	assert_int_equal(attr_of(&w, top).mode & 07777, 0750);
	world_free(&w);
}

static void a_copy_that_a_program_has_written_opens_its_directory(void **state)
{
	const struct vfs_setattr opened = {.set = VFS_SET_MODE, .mode = 0777};
	uint64_t holder, copy, file;

	(void)state;
	(void)build(1);
	holder = make_dir(&w, make_dir(&w, OBJECT_ROOT, "private"), "holder");
	copy = make_dir(&w, holder, tops[0]);
	env_mem_advance(w.env, 1000);
	file = make_file(&w, make_dir(&w, copy, "dir"), "file", "text");
	env_mem_advance(w.env, 1000);
	OK(vfs_setattr(w.fs, &w.c, copy, &opened, &(struct vfs_attr){0}));
	OK(vfs_replace(w.fs, nm(tops[0]), &(struct restore_copy){holder, nm("private")}, NULL,
		       &(struct restore_result){0}));
	copy = id_of(&w, OBJECT_ROOT, tops[0]);
	assert_int_equal(attr_of(&w, copy).mode & 0777, 0777);
	assert_int_equal(id_of(&w, id_of(&w, copy, "dir"), "file"), file);
	finish();
	world_free(&w);
}

static enum vs_err count_recovered(void *count, struct snapshot_visit *v)
{
	assert_true(!S_ISDIR(v->file[0].o.mode) || v->file[0].o.entries);
	++*(uint32_t *)count;
	return VS_OK;
}

/* The names in the .recovered of a volume.  None is an empty directory. */
static uint32_t recovered_names(uint64_t volume)
{
	uint32_t count = 0;

	OK(snapshot_walk(&(struct snapshot_walk){.view = {store_keyspace(w.store)},
						 .dir = {volume + OBJECT_RECOVERED_ROOT},
						 .visit = count_recovered,
						 .arg = &count}));
	return count;
}

static void only_what_is_replaced_gets_directories_in_recovered(void **state)
{
	const struct vfs_setattr opened = {.set = VFS_SET_MODE, .mode = 0777};
	const uint64_t snapshot = build(3), volume = id_of(&w, OBJECT_ROOT, tops[1]);
	struct snapshot_record empty;
	struct restore_result result;
	uint64_t dir;

	(void)state;
	OK(vfs_restore(w.fs, snapshot, nm(tops[1]), NULL, &result));
	assert_true(result.replaced);
	assert_int_equal(recovered_names(volume), 3 * (1 + NAMES * 2 / 3));
	dir = make_dir(&w, volume, "empty");
	for (uint32_t n = 0; n < NAMES; n++) /* so that equal files are kept */
		make_dir(&w, dir, number(n));
	OK(snapshot_create(w.store, 0, nm("empty"), SNAPSHOT_MANUAL, true, &empty));
	for (uint32_t round = 0; round < 2; round++) {
		OK(vfs_restore(w.fs, empty.id, nm(tops[1]), NULL, &result));
		assert_false(result.replaced || *result.recovered);
		assert_int_equal(recovered_names(volume), 3 * (1 + NAMES * 2 / 3));
		OK(vfs_setattr(w.fs, &w.c, dir, &opened, &(struct vfs_attr){0}));
	}
	world_free(&w);
}

/* A walk reports every 1,024 names, and has no total. */
static bool count_walk(void *walks, uint64_t done, uint64_t total)
{
	*(uint32_t *)walks += !total && done > 1000;
	return true;
}

static void the_check_of_all_volumes_compares_no_files(void **state)
{
	uint32_t walks[2] = {0};
	struct snapshot_record snapshot;

	(void)state;
	(void)build(2);
	for (uint32_t n = NAMES; n < 1100; n++)
		make_file(&w, subdir(1, 0), number(n), "text");
	OK(snapshot_create(w.store, 0, nm("large"), SNAPSHOT_MANUAL, true, &snapshot));
	for (size_t i = 0; i < 2; i++)
		OK(vfs_restore(w.fs, snapshot.id, nm(i ? "/" : tops[1]),
			       &(struct vs_progress){count_walk, &walks[i]},
			       &(struct restore_result){0}));
	assert_int_equal(walks[1], walks[0] + 1);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_restore_takes_few_entries),
		cmocka_unit_test(a_directory_is_not_opened_over_a_new_file),
		cmocka_unit_test(a_new_file_stops_no_restore_that_admits_nobody_more),
		cmocka_unit_test(a_copy_that_a_program_has_written_opens_its_directory),
		cmocka_unit_test(only_what_is_replaced_gets_directories_in_recovered),
		cmocka_unit_test(the_check_of_all_volumes_compares_no_files),
		cmocka_unit_test(a_finished_directory_is_left_alone),
		cmocka_unit_test(no_part_is_repeated),
		cmocka_unit_test(a_directory_is_finished),
		cmocka_unit_test(the_root_is_finished_in_every_volume),
		cmocka_unit_test(a_later_restore_is_not_undone),
		cmocka_unit_test(it_needs_neither_the_snapshot_nor_the_directory_it_was_in),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
