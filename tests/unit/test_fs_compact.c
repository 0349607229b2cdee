/* Dead bytes come back (V36), what is shared stays shared, and a name keeps one whole version. */
#include "engine/snapshot/snapshots.h"
#include "fs/draft/compact.h"
#include "fs/ops/ops.h"
#include "fs/ops/writeback.h"
#include "fs/record/space.h"
#include "tests/unit/test_fs_util.h"

#define ROOT OBJECT_ROOT

enum { BLOCK = 4096, CHUNKS = 16, SIZE = CHUNKS * CHUNK, DISK = 24 << 20 };

static struct world w;
static uint8_t want[SIZE];

static int begin(void **state)
{
	struct rnd r = rnd_of(1);

	(void)state;
	w = (struct world){.env = env_mem_new(1), .stepped = true};
	env_mem_set_capacity(w.env, DISK);
	world_up(&w);
	rnd_fill(&r, want, SIZE);
	return 0;
}

static int end(void **state)
{
	(void)state;
	env_mem_set_capacity(w.env, 0);
	world_free(&w);
	return 0;
}

static uint64_t live_bytes(void)
{
	struct store_stats stats;

	store_stats(w.store, &stats);
	return stats.live_bytes;
}

static uint64_t write_file(const char *name)
{
	struct vfs_handle *h = create(&w, ROOT, name);
	const uint64_t id = vfs_handle_id(h);

	OK(vfs_write(w.fs, &w.c, h, 0, want, SIZE, false));
	close_handle(&w, h);
	return id;
}

static uint64_t copy_file(uint64_t id, const char *name, uint64_t to_off)
{
	struct vfs_handle *from = open_id(&w, id, 0), *to = create(&w, ROOT, name);
	uint64_t copied;

	OK(vfs_copy(w.fs, &w.c, from, 0, to, to_off, SIZE, &copied));
	assert_int_equal(copied, SIZE);
	close_handle(&w, to);
	vfs_release(w.fs, from);
	return id_of(&w, ROOT, name);
}

/* Write the first bytes of each chunk again, as they are. */
static void overwrite(struct vfs_handle *h, uint64_t base, uint32_t len)
{
	for (uint64_t off = 0; off < SIZE; off += CHUNK)
		OK(vfs_write(w.fs, &w.c, h, base + off, want + off, len, false));
	OK(vfs_fsync(w.fs, &w.c, h));
}

static void overwrite_file(uint64_t id, uint64_t base, uint32_t len)
{
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE);

	overwrite(h, base, len);
	close_handle(&w, h);
	space_collect(w.fs);
}

static void expect_content(uint64_t id, uint64_t base)
{
	static uint8_t got[SIZE];
	struct vfs_handle *h = open_id(&w, id, 0);
	size_t len;

	OK(vfs_read(w.fs, h, base, got, SIZE, &len));
	assert_int_equal(len, SIZE);
	assert_memory_equal(got, want, SIZE);
	vfs_release(w.fs, h);
}

static void compact(void)
{
	OK(compact_all(w.fs, NULL, &(uint64_t){0}));
}

static void V36_a_pass_after_a_restart_takes_what_is_worth_it(void **state)
{
	const uint64_t much = write_file("much"), little = write_file("little");
	struct vfs_attr before, after;

	(void)state;
	overwrite_file(much, 0, CHUNK / 2 - BLOCK); /* too little while it is being changed */
	overwrite_file(little, 0, BLOCK);
	before = attr_of(&w, much);
	world_remount(&w);
	compact_pass(w.fs);
	assert_int_equal(live_bytes(), 2 * SIZE + SIZE / 2);
	env_mem_advance(w.env, UINT64_C(60000000000));
	compact_pass(w.fs);
	assert_int_equal(live_bytes(), 2 * SIZE + CHUNKS * BLOCK);
	compact();
	assert_int_equal(live_bytes(), 2 * SIZE);
	after = attr_of(&w, much);
	assert_true(after.mtime_ns == before.mtime_ns && after.ctime_ns == before.ctime_ns &&
		    after.date.time_ns == before.date.time_ns && after.blocks == before.blocks);
	world_crash(&w, ENV_MEM_LOSE);
	expect_content(much, 0);
	expect_content(little, 0);
}

static void V36_holes_and_a_truncation_give_their_space_back(void **state)
{
	const struct vfs_setattr cut = {.set = VFS_SET_SIZE, .size = SIZE - CHUNK + 100};
	const uint64_t id = write_file("f");
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE);
	struct vfs_attr a;

	(void)state;
	for (uint64_t off = BLOCK; off < SIZE; off += 2 * BLOCK) {
		OK(vfs_fallocate(w.fs, &w.c, h, VFS_FALLOC_PUNCH_HOLE | VFS_FALLOC_KEEP_SIZE, off,
				 BLOCK));
		memset(want + off, 0, BLOCK);
	}
	compact();
	assert_int_equal(live_bytes(), SIZE / 2);
	expect_content(id, 0);
	OK(vfs_setattr(w.fs, &w.c, id, &cut, &a));
	close_handle(&w, h);
	compact();
	assert_int_equal(live_bytes(), (SIZE - CHUNK) / 2 + 100);
}

/* Appends in a cluster leave such extents, and the next one may be a snapshot's or evicted. */
static void a_run_that_ends_inside_a_block_stays_readable(void **state)
{
	const uint64_t id = write_file("f");
	struct keyspace *keys = store_keyspace(w.store);
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE);
	struct object_extent first;
	struct object_raw raw;
	struct object o;
	struct key k;
	struct txn t;

	(void)state;
	OK(vfs_fallocate(w.fs, &w.c, h, VFS_FALLOC_PUNCH_HOLE | VFS_FALLOC_KEEP_SIZE, BLOCK,
			 BLOCK));
	close_handle(&w, h);
	OK(object_get(keys, id, &raw, &o));
	OK(object_extents(keys, o.content, 0, BLOCK, &first, 1, &(uint32_t){0}, &(bool){false}));
	txn_init(&t);
	key_u64_u64(&k, KEY_EXTENT, o.content, first.end);
	txn_del(&t, &k);
	first.end = 100;
	object_txn_put_extent(&t, o.content, &first);
	OK(keyspace_propose(keys, &t, &(struct txn_result){0}));
	txn_fini(&t);
	memset(want + first.end, 0, 2 * BLOCK - first.end);
	compact();
	assert_int_equal(live_bytes(), SIZE - 2 * BLOCK + first.end);
	expect_content(id, 0);
}

static void V36_a_replacement_is_compacted_before_its_commit(void **state)
{
	const uint64_t id = make_file(&w, ROOT, "f", "old");
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);

	(void)state;
	OK(vfs_write(w.fs, &w.c, h, 0, want, SIZE, false));
	for (uint64_t off = 0; off < SIZE; off += CHUNK)
		OK(vfs_write(w.fs, &w.c, h, off, want + off, CHUNK / 2, false));
	writeback_relieve(w.fs, 0, 0);
	assert_int_equal(live_bytes(), SIZE + SIZE / 2);
	compact();
	assert_int_equal(live_bytes(), SIZE);
	close_handle(&w, h);
	expect_content(id, 0);
}

static void what_a_copy_needs_stays_shared(void **state)
{
	const uint64_t id = write_file("f"), copy = copy_file(id, "copy", 0);

	(void)state;
	overwrite_file(id, 0, CHUNK / 2);
	compact();
	assert_int_equal(live_bytes(), SIZE + SIZE / 2);
	OK(vfs_unlink(w.fs, &w.c, ROOT, nm("copy")));
	vfs_forget(w.fs, copy);
	space_collect(w.fs);
	compact();
	assert_int_equal(live_bytes(), SIZE);
	expect_content(id, 0);
}

/* The copy's chunks also straddle its windows. */
static void V36_what_no_copy_needs_comes_back(void **state)
{
	const uint64_t id = write_file("f"), copy = copy_file(id, "copy", 2 * BLOCK);

	(void)state;
	overwrite_file(id, 0, CHUNK - 3 * BLOCK);
	overwrite_file(copy, 2 * BLOCK, CHUNK - 3 * BLOCK);
	compact();
	assert_int_equal(live_bytes(), 2 * SIZE);
	expect_content(id, 0);
	expect_content(copy, 2 * BLOCK);
}

static void what_a_snapshot_has_is_not_copied(void **state)
{
	const uint64_t id = write_file("f");
	struct snapshot_record snapshot;

	(void)state;
	overwrite_file(id, 0, CHUNK / 2);
	OK(snapshot_create(w.store, 0, nm("s"), 0, false, &snapshot));
	compact();
	assert_int_equal(live_bytes(), SIZE + SIZE / 2);
	/* What was written after it is the file's alone. */
	overwrite_file(id, 0, CHUNK / 2);
	overwrite_file(id, 0, CHUNK / 4);
	compact();
	assert_int_equal(live_bytes(), 2 * SIZE);
	expect_content(id, 0);
}

/* Returns the bytes that were written. */
static uint64_t fill(struct vfs_handle *h)
{
	uint64_t off = 0;
	enum vs_err err;

	while (!(err = vfs_write(w.fs, &w.c, h, off, want, CHUNK, false)))
		off += CHUNK;
	assert_int_equal(err, VS_ERR_NOSPC);
	return off;
}

static void V36_holes_in_a_full_disk_can_be_written(void **state)
{
	struct vfs_handle *h = create(&w, ROOT, "f"), *next = create(&w, ROOT, "next");
	const uint64_t size = fill(h);

	(void)state;
	OK(vfs_fsync(w.fs, &w.c, h));
	for (uint64_t off = 0; off < size; off += CHUNK)
		OK(vfs_fallocate(w.fs, &w.c, h, VFS_FALLOC_PUNCH_HOLE | VFS_FALLOC_KEEP_SIZE, off,
				 CHUNK / 4));
	assert_in_range(fill(next), size / 6, size / 3);
	close_handle(&w, next);
	close_handle(&w, h);
}

/* Overwrite up to count random blocks among the first size bytes.  Returns how many have fitted. */
static uint32_t scatter(struct vfs_handle *h, struct rnd *r, uint64_t size, uint32_t count)
{
	for (uint32_t n = 0; n < count; n++) {
		const uint64_t off = rnd_below(r, size / BLOCK) * BLOCK;
		const enum vs_err err = vfs_write(w.fs, &w.c, h, off, want, BLOCK, false);

		if (err) {
			assert_int_equal(err, VS_ERR_NOSPC);
			return n;
		}
		if (n % 16 == 15)
			OK(vfs_fsync(w.fs, &w.c, h));
	}
	return count;
}

/* Overwrite a file until a snapshot of it has filled the disk, and go on without the snapshot. */
static void expect_overwrites_to_resume(uint64_t disk_bytes, uint32_t size, uint64_t seed)
{
	const uint32_t blocks = size / BLOCK;
	struct vfs_handle *h = create(&w, ROOT, "db");
	struct snapshot_record snapshot;
	struct rnd r = rnd_of(seed);

	env_mem_set_capacity(w.env, disk_bytes);
	for (uint64_t off = 0; off < size; off += SIZE)
		OK(vfs_write(w.fs, &w.c, h, off, want, SIZE, false));
	OK(vfs_fsync(w.fs, &w.c, h));
	for (uint32_t round = 0; round < 2; round++) {
		assert_int_equal(scatter(h, &r, size, blocks), blocks);
		OK(snapshot_create(w.store, 0, nm("s"), 0, false, &snapshot));
		assert_in_range(scatter(h, &r, size, 4 * blocks), 1, 4 * blocks - 1);
		OK(snapshot_delete(w.store, 0, nm("s")));
		while (store_maintain(w.store))
			;
		assert_int_equal(scatter(h, &r, size, 256), 256);
	}
	close_handle(&w, h);
}

static void P7_overwrites_under_a_snapshot_leave_room_for_compaction(void **state)
{
	(void)state;
	expect_overwrites_to_resume(DISK, 12 << 20, 2);
}

/* Among so many segments, the first rewrites leave none with an eighth of garbage. */
static void P7_compaction_restarts_from_thinly_spread_garbage(void **state)
{
	(void)state;
	expect_overwrites_to_resume(2 * DISK, 30 << 20, 4);
}

static void P2_a_replacement_that_does_not_fit_leaves_the_old_version(void **state)
{
	const uint64_t id = write_file("f");
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);
	const uint64_t size = fill(h);

	(void)state;
	assert_int_not_equal(vfs_write(w.fs, &w.c, h, size, "x", 1, false), VS_OK);
	assert_int_not_equal(vfs_flush(w.fs, &w.c, h), VS_OK);
	vfs_release(w.fs, h);
	assert_int_equal(attr_of(&w, id).size, SIZE);
	expect_content(id, 0);
	h = create(&w, ROOT, "next");
	assert_in_range(fill(h), size - size / 8, size + size / 8);
	close_handle(&w, h);
}

static void truncating_to_the_present_size_frees_the_reservation(void **state)
{
	const struct vfs_setattr cut = {.set = VFS_SET_SIZE, .size = 2 * BLOCK};
	struct vfs_handle *h = create(&w, ROOT, "log");
	struct vfs_attr a;

	(void)state;
	OK(vfs_fallocate(w.fs, &w.c, h, VFS_FALLOC_KEEP_SIZE, 0, SIZE));
	OK(vfs_write(w.fs, &w.c, h, 0, want, cut.size, false));
	OK(vfs_fsync(w.fs, &w.c, h));
	assert_int_equal(attr_of(&w, vfs_handle_id(h)).blocks, SIZE / 512);
	OK(vfs_setattr(w.fs, &w.c, vfs_handle_id(h), &cut, &a));
	assert_int_equal(a.blocks, cut.size / 512);
	close_handle(&w, h);
}

#define TEST(f) cmocka_unit_test_setup_teardown(f, begin, end)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(V36_a_pass_after_a_restart_takes_what_is_worth_it),
		TEST(V36_holes_and_a_truncation_give_their_space_back),
		TEST(a_run_that_ends_inside_a_block_stays_readable),
		TEST(V36_a_replacement_is_compacted_before_its_commit),
		TEST(what_a_copy_needs_stays_shared),
		TEST(V36_what_no_copy_needs_comes_back),
		TEST(what_a_snapshot_has_is_not_copied),
		TEST(V36_holes_in_a_full_disk_can_be_written),
		TEST(P7_overwrites_under_a_snapshot_leave_room_for_compaction),
		TEST(P7_compaction_restarts_from_thinly_spread_garbage),
		TEST(P2_a_replacement_that_does_not_fit_leaves_the_old_version),
		TEST(truncating_to_the_present_size_frees_the_reservation),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
