/* Named snapshots at their limits: the space they hold, a full disk, their number, the schedule. */
#include "engine/object/object_lifetime.h"
#include "engine/object/object_names.h"
#include "engine/repair/salvage.h"
#include "engine/snapshot/snapshot_space.h"
#include "engine/snapshot/snapshots.h"
#include "fs/record/saved.h"
#include "fs/snapshot/restore.h"
#include "tests/fixtures/records.h"
#include "tests/unit/test_fs_util.h"

#define MIB ((size_t)1 << 20)
#define HOUR_NS UINT64_C(3600000000000)

static struct world w;

static int set_up(void **state)
{
	(void)state;
	w = (struct world){.env = env_mem_new(1), .stepped = true, .cache_bytes = 4 * MIB};
	world_up(&w);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	world_free(&w);
	return 0;
}

static const char *number(uint32_t n)
{
	static char text[16];

	snprintf(text, sizeof text, "%u", n);
	return text;
}

static uint64_t take(const char *name)
{
	struct snapshot_record snapshot;

	OK(snapshot_create(w.store, 0, nm(name), SNAPSHOT_MANUAL, true, &snapshot));
	return snapshot.id;
}

static void make_large(const char *name, size_t mib)
{
	static uint8_t data[MIB] = {1};
	struct vfs_handle *h = create(&w, OBJECT_ROOT, name);

	for (size_t i = 0; i < mib; i++)
		OK(vfs_write(w.fs, &w.c, h, i * MIB, data, MIB, false));
	close_handle(&w, h);
}

static uint64_t make_many(uint32_t count)
{
	uint64_t dir = make_dir(&w, OBJECT_ROOT, "dir");
	char text[1500] = "";

	memset(text, 'x', sizeof text - 1);
	for (uint32_t i = 0; i < count; i++)
		make_file(&w, dir, number(i), text);
	return dir;
}

static struct store_stats after_gc(void)
{
	struct store_gc_result gc;
	struct store_stats stats;

	OK(store_gc(w.store, NULL, &gc));
	assert_int_equal(gc.leaked_chunks, 0);
	store_stats(w.store, &stats);
	return stats;
}

static struct snapshot_usage usage_of(uint64_t id)
{
	struct snapshot_space *space;
	struct snapshot_usage usage;

	OK(snapshot_space_measure(w.store, NULL, &space));
	usage = snapshot_space_of(space, id);
	snapshot_space_free(space);
	return usage;
}

static void holds_only_what_it_shows(void **state)
{
	struct restore_result restored;
	struct vfs_handle *open;
	uint64_t first;

	(void)state;
	make_large("kept", 8);
	first = take("first");
	make_large("removed", 2);
	make_large("open", 1);
	open = open_id(&w, id_of(&w, OBJECT_ROOT, "open"), 0);
	OK(vfs_unlink(w.fs, &w.c, OBJECT_ROOT, nm("kept")));
	OK(vfs_unlink(w.fs, &w.c, OBJECT_ROOT, nm("removed")));
	OK(vfs_unlink(w.fs, &w.c, OBJECT_ROOT, nm("open")));
	take("second");
	vfs_release(w.fs, open);
	assert_int_equal(after_gc().live_bytes, 8 * MIB);
	assert_int_equal(usage_of(first).exclusive_bytes / MIB, 8);
	assert_int_equal(usage_of(first + 1).held_bytes / MIB, 0);

	OK(vfs_restore(w.fs, first, nm("kept"), NULL, &restored));
	assert_int_equal(after_gc().live_bytes, 8 * MIB);
	assert_int_equal(usage_of(first).held_bytes / MIB, 0);
	OK(vfs_unlink(w.fs, &w.c, OBJECT_ROOT, nm("kept")));
	OK(snapshot_delete(w.store, 0, nm("first")));
	assert_int_equal(after_gc().live_bytes, 0);
}

static void temporary_files_leave_no_versions(void **state)
{
	uint64_t keys;

	(void)state;
	take("s");
	make_file(&w, OBJECT_ROOT, "first", "");
	keys = after_gc().keys;
	for (uint32_t i = 0; i < 100; i++) {
		make_file(&w, OBJECT_ROOT, number(i), "text");
		OK(vfs_unlink(w.fs, &w.c, OBJECT_ROOT, nm(number(i))));
	}
	assert_int_equal(after_gc().keys, keys);
}

static enum vs_err count_change(void *arg, enum snapshot_change change, struct bytes path,
				uint32_t mode)
{
	(void)path;
	(void)mode;
	((uint32_t *)arg)[change]++;
	return VS_OK;
}

/* Removing every fifth file frees no page, while the versions take more and more (P7). */
static void deleting_works_on_a_full_disk(void **state)
{
	enum { FILES = 16000 };
	uint64_t dir = make_many(FILES), id = take("s");
	uint32_t removed = 0, changes[3] = {0};
	struct env *env = env_mem_env(w.env);
	struct keyspace *view;
	struct env_space disk;
	enum vs_err err = VS_OK;

	(void)state;
	after_gc();
	OK(env->ops->space(env, &disk));
	env_mem_set_capacity(w.env, disk.total_bytes - disk.free_bytes);
	for (uint32_t i = 0; !err; i++)
		err = vfs_make(w.fs, &w.c, OBJECT_ROOT, nm(number(i)), S_IFREG, 0,
			       &(struct vfs_attr){0});
	assert_int_equal(err, VS_ERR_NOSPC);
	while (!(err = vfs_unlink(w.fs, &w.c, dir, nm(number(5 * removed)))))
		removed++;
	assert_int_equal(err, VS_ERR_NOSPC);
	world_crash(&w, ENV_MEM_KEEP);
	OK(snapshot_keyspace_open(w.store, id, &view));
	OK(snapshot_diff(view, store_keyspace(w.store), OBJECT_ROOT, NULL, NULL, count_change,
			 changes));
	assert_true(removed && changes[SNAPSHOT_REMOVED] == removed && !changes[SNAPSHOT_CHANGED]);

	OK(snapshot_delete(w.store, 0, nm("s")));
	assert_int_equal(snapshot_diff(view, store_keyspace(w.store), OBJECT_ROOT, NULL, NULL,
				       count_change, changes),
			 VS_ERR_STALE);
	snapshot_keyspace_close(view);
	while (replica_step_maintain(w.replica))
		;
	for (uint32_t i = 0; i < FILES; i++)
		if (i % 5 || i >= 5 * removed)
			OK(vfs_unlink(w.fs, &w.c, dir, nm(number(i))));
	make_large("large", 16);
}

static bool delete_halfway(void *arg, uint64_t done, uint64_t total)
{
	bool *deleted = arg;

	(void)total;
	if (done > 50 && !*deleted) {
		OK(snapshot_delete(w.store, 0, nm("s")));
		*deleted = true;
	}
	return true;
}

static void a_refused_restore_changes_nothing(void **state)
{
	uint64_t dir = make_many(100), id = take("s"), file = make_file(&w, dir, "new", "text");
	uint64_t objects = after_gc().objects;
	bool deleted = false;
	const struct vs_progress progress = {delete_halfway, &deleted};
	struct restore_result result;

	(void)state;
	OK(vfs_set_flags(w.fs, &w.c, file, OBJECT_IMMUTABLE));
	assert_int_equal(vfs_restore(w.fs, id, nm("dir"), NULL, &result), VS_ERR_PERM);
	OK(vfs_set_flags(w.fs, &w.c, file, 0));
	assert_int_equal(vfs_restore(w.fs, id, nm("dir"), &progress, &result), VS_ERR_STALE);
	assert_int_equal(id_of(&w, OBJECT_ROOT, "dir"), dir);
	assert_int_equal(after_gc().objects, objects);
}

static uint64_t recovered_root_of(const struct restore_result *result)
{
	return id_of(&w, OBJECT_RECOVERED_ROOT, strchr(result->recovered, '/') + 1);
}

static enum vs_err try_mkdir(uint64_t dir)
{
	return vfs_make(w.fs, &w.c, dir, nm("late"), S_IFDIR | 0755, 0, &(struct vfs_attr){0});
}

static enum vs_err try_write(uint64_t file)
{
	struct vfs_handle *h;
	const enum vs_err err = vfs_open(w.fs, &w.c, file, VFS_OPEN_WRITE, &h);

	if (!err)
		vfs_release(w.fs, h);
	return err;
}

/* Ends the restore as soon as the exchange has happened. */
static bool until_exchanged(void *arg, uint64_t done, uint64_t total)
{
	(void)done;
	(void)total;
	return !vfs_lookup(w.fs, *(const uint64_t *)arg, nm("d"), &(struct vfs_attr){0});
}

static void a_deep_tree_is_kept_sealed_and_evicted(void **state)
{
	uint64_t top = make_dir(&w, OBJECT_ROOT, "top"), id = take("s"), bottom = top, file;
	uint64_t objects = after_gc().objects;
	const struct vs_progress progress = {until_exchanged, &top};
	struct restore_result result;

	(void)state;
	for (uint32_t i = 0; i < 3000; i++)
		bottom = make_dir(&w, bottom, "d");
	file = make_file(&w, bottom, "work", "text");
	OK(vfs_restore(w.fs, id, nm("top"), &progress, &result));
	assert_int_equal(id_of(&w, OBJECT_ROOT, "top"), top);
	assert_int_equal(try_mkdir(id_of(&w, id_of(&w, recovered_root_of(&result), "top"), "d")),
			 VS_ERR_PERM);

	world_crash(&w, ENV_MEM_LOSE);
	OK(try_mkdir(bottom));
	OK(vfs_restore_sweep(w.fs, NULL));
	assert_int_equal(try_mkdir(id_of(&w, bottom, "late")), VS_ERR_PERM);
	assert_int_equal(id_of(&w, bottom, "work"), file);
	assert_int_equal(try_write(file), VS_ERR_ROFS);
	OK(try_mkdir(id_of(&w, OBJECT_ROOT, "top")));
	while (recovered_evict(w.fs, 0))
		;
	assert_int_equal(after_gc().objects, objects + 2); /* "late" and /.recovered */
}

static void the_stored_lifetime_of_a_member_applies(void **state)
{
	const uint64_t top = make_dir(&w, OBJECT_ROOT, "top"), snapshot = take("s");
	struct restore_result result;
	struct txn_result done;
	uint32_t upload_s = 1;
	uint64_t objects;
	struct key k;
	struct txn t;

	(void)state;
	make_dir(&w, top, "replaced");
	OK(vfs_restore(w.fs, snapshot, nm("top"), NULL, &result));
	objects = after_gc().objects;
	key_set(&k, FIXTURE_BYTES(LIFETIME_1_KEY));
	txn_init(&t);
	txn_put(&t, &k, FIXTURE_BYTES(LIFETIME_1_VALUE));
	key_set(&k, FIXTURE_BYTES(UPLOAD_EXPIRY_1_KEY));
	txn_put(&t, &k, FIXTURE_BYTES(UPLOAD_EXPIRY_1_VALUE));
	OK(store_propose(w.store, &t, &done));
	txn_fini(&t);
	OK(lifetime_extend(store_keyspace(w.store), LIFETIMES_UPLOAD, &upload_s));
	assert_int_equal(upload_s, 604800);
	w.fs->config.recovered_s = 1;
	for (uint32_t hours = 0; hours <= 25; hours += 5) {
		recovered_expire(w.fs);
		assert_int_equal(after_gc().objects == objects, hours < 24);
		env_mem_advance(w.env, 5 * HOUR_NS);
	}
}

static void a_write_under_a_slow_clock_delays_expiry(void **state)
{
	const uint64_t dir = make_dir(&w, OBJECT_ROOT, "top"), snapshot = take("s");
	const uint64_t id = make_file(&w, dir, "log", "x");
	struct restore_result result;
	uint64_t objects;

	(void)state;
	/* A file with a live name is not sealed. */
	OK(vfs_link(w.fs, &w.c, id, OBJECT_ROOT, nm("live"), &(struct vfs_attr){0}));
	OK(vfs_restore(w.fs, snapshot, nm("top"), NULL, &result));
	OK(vfs_unlink(w.fs, &w.c, OBJECT_ROOT, nm("live")));
	objects = after_gc().objects;
	expiry_set_majority_time(keyspace_expiry(store_keyspace(w.store)), store_now_ns(w.store));
	env_mem_set_skew(w.env, -86400);
	w.fs->config.recovered_s = 2 * 3600;
	for (uint32_t hours = 0; hours < 6; hours++) {
		struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE);

		put(&w, h, hours, "y");
		close_handle(&w, h);
		env_mem_advance(w.env, HOUR_NS);
		recovered_expire(w.fs);
		assert_int_equal(after_gc().objects, objects);
	}
	env_mem_advance(w.env, 4 * HOUR_NS);
	recovered_expire(w.fs);
	assert_true(after_gc().objects < objects);
}

/* V35, with more directories and entries than one transaction takes. */
static void directories_keep_their_identity(void **state)
{
	enum { DEPTH = 40, WIDTH = 30 };
	uint64_t dirs[DEPTH + 1] = {make_dir(&w, OBJECT_ROOT, "top")}, side[DEPTH], snapshot;
	struct vfs_attr before, now;
	struct restore_result result;
	char value[8];
	size_t len;

	(void)state;
	for (uint32_t d = 0; d < DEPTH; d++) {
		dirs[d + 1] = make_dir(&w, dirs[d], "1down");
		side[d] = make_dir(&w, dirs[d], "side");
		for (uint32_t n = 0; n < WIDTH; n++)
			make_file(&w, dirs[d], number(n), "old");
	}
	OK(vfs_setxattr(w.fs, &w.c, dirs[1], nm("user.old"), nm("1"), 0));
	OK(vfs_getattr(w.fs, dirs[1], &before));
	snapshot = take("s");
	env_mem_advance(w.env, HOUR_NS);
	for (uint32_t d = 0; d < DEPTH; d++) {
		make_file(&w, side[d], "new", "text");
		OK(vfs_unlink(w.fs, &w.c, dirs[d], nm(number(d % WIDTH))));
	}
	OK(vfs_removexattr(w.fs, &w.c, dirs[1], nm("user.old")));
	OK(vfs_setxattr(w.fs, &w.c, dirs[1], nm("user.new"), nm("2"), 0));
	OK(vfs_setattr(
		w.fs, &w.c, dirs[1],
		&(struct vfs_setattr){.set = VFS_SET_MODE | VFS_SET_UID, .mode = 0701, .uid = 7},
		&now));
	OK(vfs_restore(w.fs, snapshot, nm("top"), NULL, &result));
	assert_int_equal(id_of(&w, OBJECT_ROOT, "top"), dirs[0]);
	for (uint32_t d = 0; d < DEPTH; d++) {
		assert_int_equal(id_of(&w, dirs[d], "1down"), dirs[d + 1]);
		assert_int_equal(id_of(&w, dirs[d], "side"), side[d]);
		OK(vfs_getattr(w.fs, side[d], &now));
		assert_int_equal(now.size, 0);
		for (uint32_t n = 0; n < WIDTH; n++)
			expect_text(&w, id_of(&w, dirs[d], number(n)), "old");
	}
	OK(vfs_getattr(w.fs, dirs[1], &now));
	assert_true(now.mode == before.mode && now.uid == before.uid &&
		    now.mtime_ns == before.mtime_ns && now.nlink == before.nlink);
	OK(vfs_getxattr(w.fs, dirs[1], nm("user.old"), value, sizeof value, &len));
	assert_int_equal(vfs_getxattr(w.fs, dirs[1], nm("user.new"), value, sizeof value, &len),
			 VS_ERR_NODATA);
}

static void expect_write_to_fail(struct vfs_handle *h)
{
	assert_int_equal(vfs_write(w.fs, &w.c, h, 0, "late", 4, false), VS_ERR_LOST);
	vfs_release(w.fs, h);
}

/* V35: new files, and those in a directory that the snapshot lacks, too. */
static void writes_to_replaced_files_fail(void **state)
{
	const uint64_t top = make_dir(&w, OBJECT_ROOT, "top"), old = make_file(&w, top, "old", "a");
	const uint64_t snapshot = take("s"), later = make_dir(&w, top, "later");
	const uint64_t linked = make_file(&w, later, "linked", "b");
	struct vfs_handle *h[] = {open_id(&w, old, VFS_OPEN_WRITE), create(&w, top, "pending"),
				  create(&w, later, "pending"), open_id(&w, linked, VFS_OPEN_WRITE),
				  open_id(&w, make_file(&w, later, "f", "c"), VFS_OPEN_WRITE)};
	struct vfs_handle *buffered = open_id(&w, make_file(&w, top, "b", "d"), VFS_OPEN_WRITE);
	struct restore_result result;
	struct vfs_attr a;

	(void)state;
	OK(vfs_link(w.fs, &w.c, linked, top, nm("link"), &a));
	put(&w, buffered, 0, "e");
	OK(vfs_restore(w.fs, snapshot, nm("top"), NULL, &result));
	for (size_t i = 0; i < sizeof h / sizeof *h; i++)
		expect_write_to_fail(h[i]);
	assert_int_equal(vfs_fsync(w.fs, &w.c, buffered), VS_ERR_LOST);
	vfs_release(w.fs, buffered);
	OK(vfs_getattr(w.fs, top, &a));
	assert_int_equal(a.size, 1);
	assert_int_equal(try_write(old), VS_ERR_ROFS);
	OK(vfs_rename(w.fs, &w.c, id_of(&w, recovered_root_of(&result), "top"), nm("old"), top,
		      nm("back"), 0));
	OK(try_write(old));
}

static void a_root_of_any_size_is_restored(void **state)
{
	enum { NAMES = 1500 };
	struct restore_result result;
	struct vfs_attr attr;
	uint64_t id, kept;

	(void)state;
	for (uint32_t i = 0; i < NAMES; i++)
		make_file(&w, make_dir(&w, OBJECT_ROOT, number(i)), "old", "text");
	id = take("s");
	for (uint32_t i = 0; i < NAMES; i++) {
		uint64_t dir = i % 2 ? make_dir(&w, OBJECT_ROOT, number(NAMES + i))
				     : id_of(&w, OBJECT_ROOT, number(i));

		make_file(&w, dir, "new", "text");
	}
	OK(vfs_restore(w.fs, id, nm("/"), NULL, &result));
	assert_false(result.partial);
	OK(vfs_getattr(w.fs, OBJECT_ROOT, &attr));
	assert_int_equal(attr.size, NAMES);
	kept = recovered_root_of(&result);
	for (uint32_t i = 0; i < NAMES; i++) {
		uint64_t dir = id_of(&w, OBJECT_ROOT, number(i));

		OK(vfs_lookup(w.fs, dir, nm("old"), &attr));
		assert_int_equal(vfs_lookup(w.fs, dir, nm("new"), &attr), VS_ERR_NOENT);
		OK(vfs_lookup(w.fs, id_of(&w, kept, number(i % 2 ? NAMES + i : i)), nm("new"),
			      &attr));
	}
}

static void add_path(void *paths, const char *path)
{
	size_t len = strlen(paths);

	snprintf((char *)paths + len, 256 - len, "%s ", path);
}

static void a_chunk_is_named_in_every_snapshot(void **state)
{
	struct object_chunk chunk;
	struct object_extent e;
	struct object_raw raw;
	struct object o;
	char paths[256] = "";
	uint32_t count;
	bool more;

	(void)state;
	take("before");
	make_large("a", 1);
	OK(object_get(w.fs->keys, id_of(&w, OBJECT_ROOT, "a"), &raw, &o));
	OK(object_extents(w.fs->keys, o.content, 0, 1, &e, 1, &count, &more));
	chunk = (struct object_chunk){e.index, e.data_off};
	take("1");
	take("2");
	OK(object_names(w.store, NULL, &chunk, 1, add_path, paths));
	assert_string_equal(paths, "a .snapshots/1/a .snapshots/2/a ");
	OK(vfs_rename(w.fs, &w.c, OBJECT_ROOT, nm("a"), make_dir(&w, OBJECT_ROOT, "d"), nm("b"),
		      0));
	take("3");
	OK(vfs_unlink(w.fs, &w.c, id_of(&w, OBJECT_ROOT, "d"), nm("b")));
	make_large("a", 1);
	(void)after_gc();
	take("after");
	paths[0] = 0;
	OK(object_names(w.store, NULL, &chunk, 1, add_path, paths));
	assert_string_equal(paths, ".snapshots/1/a .snapshots/2/a .snapshots/3/d/b ");
}

static void the_number_is_limited(void **state)
{
	struct snapshot_record snapshot;
	struct snapshot_duties duties;

	(void)state;
	for (uint32_t i = 0; i < SNAPSHOTS_MAX; i++)
		take(number(i));
	assert_int_equal(snapshot_create(w.store, 0, nm("more"), SNAPSHOT_MANUAL, true, &snapshot),
			 VS_ERR_MLINK);
	OK(snapshot_delete(w.store, 0, nm("7")));
	take("more");

	OK(snapshot_schedule_set(w.store, 0, &(struct snapshot_schedule){.keep = {0, 0, 1, 0}}));
	assert_int_equal(snapshot_schedule_run(w.store, 0, true), VS_ERR_MLINK);
	OK(snapshot_schedule_check(w.store, 0, &duties));
	assert_true(duties.is_missing);
	OK(snapshot_delete(w.store, 0, nm("more")));
	OK(snapshot_schedule_run(w.store, 0, true));
	OK(snapshot_schedule_check(w.store, 0, &duties));
	assert_false(duties.is_missing);
}

static void the_schedule_keeps_its_counts(void **state)
{
	/* The simulated clock starts on Sunday, 2020-09-13, at 12:26 UTC. */
	static const char *const kept[] = {"manual",
					   "weekly-2020-09-21",
					   "daily-2020-09-22",
					   "daily-2020-09-23",
					   "hourly-2020-09-23T10",
					   "hourly-2020-09-23T11",
					   "hourly-2020-09-23T12"};
	struct snapshot_catalog catalog;

	(void)state;
	take("manual");
	OK(snapshot_schedule_set(w.store, 0, &(struct snapshot_schedule){.keep = {0, 3, 2, 1}}));
	world_crash(&w, ENV_MEM_LOSE);
	for (uint32_t i = 0; i < 2 * 240; i++) {
		env_mem_advance(w.env, HOUR_NS / 2);
		OK(snapshot_schedule_run(w.store, 0, true));
	}
	OK(snapshot_catalog_load(w.store, NULL, 0, &catalog));
	assert_int_equal(catalog.count, sizeof kept / sizeof *kept);
	for (size_t i = 0; i < sizeof kept / sizeof *kept; i++)
		assert_string_equal(catalog.snapshots[i].name, kept[i]);
	snapshot_catalog_free(&catalog);
}

static uint32_t count_after_schedule(void)
{
	struct snapshot_catalog catalog;
	uint32_t count;

	OK(snapshot_schedule_run(w.store, 0, true));
	OK(snapshot_catalog_load(w.store, NULL, 0, &catalog));
	count = catalog.count;
	snapshot_catalog_free(&catalog);
	return count;
}

static void clock_jumps_expire_no_snapshot(void **state)
{
	struct expiry *expiry = keyspace_expiry(store_keyspace(w.store));

	(void)state;
	OK(snapshot_schedule_set(w.store, 0, &(struct snapshot_schedule){.keep = {0, 2, 1, 0}}));
	for (uint32_t i = 0; i < 10; i++) {
		expiry_set_majority_time(expiry, store_now_ns(w.store) + HOUR_NS * 720 * i);
		assert_int_equal(count_after_schedule(), 2 * (i + 1));
	}
	env_mem_advance(w.env, 2 * HOUR_NS);
	assert_int_equal(count_after_schedule(), 2 + 10);
	env_mem_advance(w.env, 22 * HOUR_NS);
	assert_int_equal(count_after_schedule(), 2 + 1);
}

static void note_dropped(void *arg, const char *text)
{
	*(bool *)arg |= strstr(text, "named snapshots") != NULL;
}

/* Whichever page is lost, a salvaged snapshot is whole and never shows newer data (P5). */
static void salvage_drops_incomplete_snapshots(void **state)
{
	uint64_t dir = make_many(60), id = take("s");
	uint32_t outcomes[2] = {0};

	(void)state;
	for (uint32_t i = 0; i < 60; i++) {
		struct vfs_handle *h = open_id(&w, id_of(&w, dir, number(i)), VFS_OPEN_WRITE);

		put(&w, h, 0, "y");
		close_handle(&w, h);
	}
	after_gc();
	for (uint64_t page = 1; page < 32; page++) {
		struct env_mem *from = env_mem_clone(w.env), *to = env_mem_new(page);
		bool dropped = false;
		const struct salvage_config config = {.from = env_mem_env(from),
						      .to = env_mem_env(to),
						      .say = note_dropped,
						      .arg = &dropped};
		struct keyspace *view = NULL;
		struct snapshot_file file;
		struct store *s;

		assert_true(env_mem_flip(from, "tree", page * TREE_PAGE + 100, 1));
		OK(salvage(&config, &(struct salvage_result){0}));
		OK(store_build_release(config.to));
		OK(store_open(&(struct store_config){.env = config.to}, &(struct store_report){0},
			      &s));
		if (snapshot_keyspace_open(s, id, &view) == VS_OK || dropped)
			outcomes[dropped]++;
		for (uint32_t i = 0; view && i < 60; i++) {
			OK(snapshot_file_lookup(view, dir, nm(number(i)), &file));
			assert_int_equal(*(const char *)file.o.tail.p, 'x');
		}
		snapshot_keyspace_close(view);
		OK(store_close(s));
		env_mem_free(from);
		env_mem_free(to);
	}
	assert_true(outcomes[false] && outcomes[true]);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(holds_only_what_it_shows),
		TEST(temporary_files_leave_no_versions),
		TEST(deleting_works_on_a_full_disk),
		TEST(a_refused_restore_changes_nothing),
		TEST(a_deep_tree_is_kept_sealed_and_evicted),
		TEST(the_stored_lifetime_of_a_member_applies),
		TEST(a_write_under_a_slow_clock_delays_expiry),
		TEST(directories_keep_their_identity),
		TEST(writes_to_replaced_files_fail),
		TEST(a_root_of_any_size_is_restored),
		TEST(a_chunk_is_named_in_every_snapshot),
		TEST(the_number_is_limited),
		TEST(the_schedule_keeps_its_counts),
		TEST(clock_jumps_expire_no_snapshot),
		TEST(salvage_drops_incomplete_snapshots),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
