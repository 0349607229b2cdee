/*
 * test_fs_update: files changed in place: after a crash at any moment all
 * ranges of an update are there or none, however many there are; and every
 * update works with the smallest cache.  Files that were torn into pieces are
 * put together.
 */
#include "fs/background/background.h"
#include "fs/draft/compact.h"
#include "fs/ops/ops.h"
#include "fs/ops/writeback.h"
#include "fs/record/atime.h"
#include "fs/record/space.h"
#include "tests/unit/test_fs_util.h"

#define ROOT OBJECT_ROOT

enum { BLOCK = 4096 };

/* An update: count ranges of len bytes, one every stride, from the first byte on. */
struct pattern {
	const char *what;
	uint32_t count, len, stride;
	bool has_shadow;    /* it is too large for the buffer */
	uint32_t dirty_mib; /* 0: the least */
};

static const struct pattern updates[] = {
	{"a few blocks", 5, BLOCK, 10 * BLOCK, false, 0},
	{"blocks of one chunk", 8, BLOCK, 2 * BLOCK, false, 0},
	{"parts of blocks", 40, 100, 3 * BLOCK + 50, false, 0},
	{"more ranges than fit", 300, 2000, 2 * BLOCK, false, 0},
	{"whole chunks", 6, CHUNK, CHUNK, false, 0},
	{"more chunks than a step carries", 66, CHUNK, CHUNK, false, 16},
	{"more bytes than the buffer takes", 70, CHUNK + BLOCK, 2 * CHUNK, true, 0},
};

static uint64_t size_of(const struct pattern *u)
{
	return (uint64_t)u->count * u->stride + u->len + 3 * CHUNK + 77;
}

/* Write version over the ranges; stops when the power is off.  False: that was before the first. */
static bool write_ranges(struct world *w, struct vfs_handle *h, const struct pattern *u,
			 char version)
{
	char *b = malloc(u->len);
	bool written = false;

	memset(b, version, u->len);
	for (uint32_t n = 0; n < u->count && !env_mem_is_off(w->env); n++) {
		enum vs_err err =
			vfs_write(w->fs, &w->c, h, (uint64_t)n * u->stride, b, u->len, false);

		assert_true(!err || env_mem_is_off(w->env));
		written |= !err;
	}
	free(b);
	return written;
}

/* The one version all ranges have; what lies between them is 'o'. */
static char version_of(struct world *w, uint64_t id, const struct pattern *u, uint32_t k)
{
	size_t size = size_of(u), got = 0;
	struct vfs_handle *h = open_id(w, id, 0);
	char *b = malloc(size + 1), v;

	OK(vfs_read(w->fs, h, 0, b, size + 1, &got));
	assert_int_equal(got, size);
	v = b[0];
	for (size_t i = 0; i < size; i++) {
		char want = i / u->stride < u->count && i % u->stride < u->len ? v : 'o';

		if (b[i] != want)
			fail_msg("%s, power off at %u: byte %zu is %c, not %c", u->what, k, i, b[i],
				 want);
	}
	free(b);
	vfs_release(w->fs, h);
	return v;
}

static void begin_world(struct world *w, const struct pattern *u, uint64_t seed)
{
	*w = (struct world){.env = env_mem_new(seed), .dirty_bytes = (uint64_t)u->dirty_mib << 20};
	w->cache_bytes = u->dirty_mib ? 32u << 20 : 0;
	world_up(w);
}

static uint64_t old_file(struct world *w, const struct pattern *u)
{
	struct vfs_handle *h = create(w, ROOT, "f");
	uint64_t id = vfs_handle_id(h);
	size_t size = size_of(u);
	char *b = malloc(size);

	memset(b, 'o', size);
	OK(vfs_write(w->fs, &w->c, h, 0, b, size, false));
	free(b);
	close_handle(w, h);
	return id;
}

/* One update with the power going at the k-th change of the disk.  True: it came to its end. */
static bool update_once(const struct pattern *u, uint32_t k, enum env_mem_crash mode)
{
	struct vfs_handle *h;
	struct world w;
	bool written, done;
	char v;
	uint64_t id;

	begin_world(&w, u, k);
	id = old_file(&w, u);
	h = open_id(&w, id, VFS_OPEN_WRITE);
	env_mem_fail_at(w.env, k, ENV_MEM_FAIL_POWER);
	written = write_ranges(&w, h, u, 'n');
	w.c.index = 0;
	done = !vfs_flush(w.fs, &w.c, h) && !replica_sync(w.replica, w.c.index) && written;
	env_mem_fail_at(w.env, 0, ENV_MEM_FAIL_POWER);
	if (env_mem_is_off(w.env)) {
		world_revive(&w, mode);
	} else {
		vfs_release(w.fs, h);
		world_crash(&w, mode);
	}
	v = version_of(&w, id, u, k);
	assert_true(v == 'n' || (v == 'o' && !done));
	world_free(&w);
	return done;
}

/* P2 for files that were not truncated. */
static void updates_are_atomic(void **state)
{
	(void)state;
	for (size_t n = 0; n < sizeof updates / sizeof *updates; n++) {
		uint32_t k = 1;

		while (!update_once(&updates[n], k, k % 2 ? ENV_MEM_KEEP : ENV_MEM_LOSE))
			k += 1 + k / 16;
		assert_true(k > 1);
	}
}

/* An update that is not closed has not happened, even when most of it was stored early. */
static void updates_wait_for_the_commit(void **state)
{
	(void)state;
	for (size_t n = 0; n < sizeof updates / sizeof *updates; n++) {
		struct vfs_handle *h;
		struct world w;
		uint64_t id;

		begin_world(&w, &updates[n], n + 1);
		id = old_file(&w, &updates[n]);
		h = open_id(&w, id, VFS_OPEN_WRITE);
		write_ranges(&w, h, &updates[n], 'n');
		assert_int_equal(inode_draft(h->inode)->state == DATA_SHADOW,
				 updates[n].has_shadow);
		world_crash(&w, ENV_MEM_KEEP);
		assert_int_equal(version_of(&w, id, &updates[n], 0), 'o');
		world_free(&w);
	}
}

/* The log entries of one update, with those that collect its garbage. */
static uint64_t entries_for(uint32_t file_chunks, uint32_t chunks, bool copies)
{
	static const uint8_t data[CHUNK];
	struct world w = {.env = env_mem_new(1),
			  .cache_bytes = 64u << 20,
			  .dirty_bytes = 16u << 20,
			  .stepped = true};
	struct vfs_handle *seed, *h;
	uint64_t entries, copied;

	world_up(&w);
	seed = create(&w, ROOT, "seed");
	for (uint64_t n = 0; n < 100; n++)
		OK(vfs_write(w.fs, &w.c, seed, n * CHUNK, data, CHUNK, false));
	h = create(&w, ROOT, "f");
	for (uint64_t n = 0; n < file_chunks; n += 100)
		OK(vfs_copy(w.fs, &w.c, seed, 0, h, n * CHUNK, 100 * CHUNK, &copied));
	OK(vfs_fsync(w.fs, &w.c, h));
	entries = replica_last_index(w.replica);
	if (copies)
		OK(vfs_copy(w.fs, &w.c, seed, 0, h, CHUNK, chunks * CHUNK, &copied));
	for (uint64_t n = 1; n <= chunks && !copies; n++)
		OK(vfs_write(w.fs, &w.c, h, n * CHUNK, data, CHUNK, false));
	close_handle(&w, h);
	space_collect(w.fs);
	entries = replica_last_index(w.replica) - entries;
	close_handle(&w, seed);
	world_free(&w);
	return entries;
}

static void an_update_costs_the_same_in_a_large_file(void **state)
{
	(void)state;
	assert_int_equal(entries_for(7000, 1, false), 1);
	assert_int_equal(entries_for(7000, 4, true), 1);
	assert_int_equal(entries_for(7000, 80, false), entries_for(100, 80, false));
}

/* With the smallest cache a transaction takes few changes: truncating, overwriting, copying and
 * punching a file of many small extents goes on in steps. */
static void small_cache(void **state)
{
	const struct pattern pieces = {"every second block", 600, BLOCK, 2 * BLOCK, false, 0};
	struct vfs_setattr s = {.set = VFS_SET_SIZE, .size = BLOCK + 1};
	struct vfs_handle *h, *to;
	struct vfs_attr a;
	struct world w;
	uint64_t id, copied;

	(void)state;
	world_new(&w, 1);
	id = old_file(&w, &pieces);
	h = open_id(&w, id, VFS_OPEN_WRITE);
	for (int round = 0; round < 4; round++) {
		write_ranges(&w, h, &pieces, 'n');
		close_handle(&w, h);
		w.cache_bytes = 4u << 20;
		world_remount(&w);
		assert_int_equal(version_of(&w, id, &pieces, 0), 'n');
		h = open_id(&w, id, VFS_OPEN_WRITE);
		if (round == 0) {
			char *b = calloc(1, CHUNK);

			memset(b, 'o', CHUNK);
			for (uint64_t off = 0; off < size_of(&pieces) - CHUNK; off += CHUNK)
				OK(vfs_write(w.fs, &w.c, h, off, b, CHUNK, false));
			free(b);
		} else if (round == 1) {
			to = create(&w, ROOT, "copy");
			OK(vfs_copy(w.fs, &w.c, h, 0, to, 0, size_of(&pieces), &copied));
			assert_int_equal(copied, size_of(&pieces));
			close_handle(&w, to);
			assert_int_equal(version_of(&w, id_of(&w, ROOT, "copy"), &pieces, 0), 'n');
		} else if (round == 2) {
			OK(vfs_fallocate(w.fs, &w.c, h,
					 VFS_FALLOC_PUNCH_HOLE | VFS_FALLOC_KEEP_SIZE, 0,
					 size_of(&pieces)));
		} else {
			OK(vfs_setattr(w.fs, &w.c, id, &s, &a));
			assert_int_equal(a.size, s.size);
		}
		close_handle(&w, h);
		h = open_id(&w, id, VFS_OPEN_WRITE);
		if (round == 2) { /* holes all over: make it 'o' again */
			close_handle(&w, h);
			OK(vfs_unlink(w.fs, &w.c, ROOT, nm("f")));
			id = old_file(&w, &pieces);
			h = open_id(&w, id, VFS_OPEN_WRITE);
		}
	}
	vfs_release(w.fs, h);
	world_free(&w);
}

static uint32_t extents_of(struct world *w, uint64_t id)
{
	struct object_extent e[512];
	struct object_raw raw;
	struct object o;
	uint32_t count;
	bool more;

	OK(object_get(store_keyspace(w->store), id, &raw, &o));
	OK(object_extents(w->fs->keys, o.content, 0, UINT64_MAX, e, 512, &count, &more));
	assert_false(more);
	return count;
}

/* Everything is as it was written, also after a crash. */
static void expect_bytes(struct world *w, uint64_t id, const uint8_t *want, size_t size)
{
	uint8_t *got = malloc(size);
	size_t len;

	for (int round = 0; round < 2; round++) {
		struct vfs_handle *h = open_id(w, id, 0);

		OK(vfs_read(w->fs, h, 0, got, size, &len));
		assert_int_equal(len, size);
		assert_memory_equal(got, want, size);
		vfs_release(w->fs, h);
		if (round == 0)
			world_crash(w, ENV_MEM_LOSE);
	}
	free(got);
}

/* A file torn by small updates is put together again while they go on. */
static void pieces_are_joined(void **state)
{
	enum { CHUNKS = 8, SIZE = CHUNKS * CHUNK, UPDATES = 600 };
	struct rnd r = rnd_of(5);
	struct vfs_handle *h;
	struct world w = {.env = env_mem_new(1), .stepped = true};
	uint8_t *want = malloc(SIZE);
	uint64_t id;

	(void)state;
	world_up(&w);
	h = create(&w, ROOT, "database");
	id = vfs_handle_id(h);
	rnd_fill(&r, want, SIZE);
	OK(vfs_write(w.fs, &w.c, h, 0, want, SIZE, false));
	for (int n = 0; n < UPDATES; n++) {
		uint64_t off = rnd_below(&r, SIZE / BLOCK) * BLOCK;

		rnd_fill(&r, want + off, BLOCK);
		OK(vfs_write(w.fs, &w.c, h, off, want + off, BLOCK, false));
		if (n % 7)
			OK(vfs_fsync(w.fs, &w.c, h));
		if (n % 100 == 50)
			compact_pass(w.fs);
	}
	close_handle(&w, h);
	assert_true(extents_of(&w, id) > CHUNKS * CHUNK / 8192);
	compact_pass(w.fs);
	assert_true(extents_of(&w, id) <= CHUNKS * CHUNK / 8192);
	expect_bytes(&w, id, want, SIZE);
	world_free(&w);
	free(want);
}

/* Each update leaves two blocks of the one before, and with them its whole chunk. */
static void old_chunks_go(void **state)
{
	struct store_stats stats;
	struct rnd r = rnd_of(5);
	struct vfs_handle *h;
	struct world w = {.env = env_mem_new(1), .stepped = true};
	uint8_t *want = malloc(CHUNK);
	uint64_t id;

	(void)state;
	world_up(&w);
	h = create(&w, ROOT, "f");
	id = vfs_handle_id(h);
	for (uint32_t off = 0; off < CHUNK; off += 2 * BLOCK) {
		rnd_fill(&r, want + off, CHUNK - off);
		OK(vfs_write(w.fs, &w.c, h, off, want + off, CHUNK - off, false));
		OK(vfs_fsync(w.fs, &w.c, h));
	}
	close_handle(&w, h);
	store_stats(w.store, &stats);
	assert_true(stats.live_bytes > 4 * CHUNK);
	compact_pass(w.fs);
	store_stats(w.store, &stats);
	assert_int_equal(stats.live_bytes, CHUNK);
	expect_bytes(&w, id, want, CHUNK);
	world_free(&w);
	free(want);
}

static uint64_t make_torn_file(struct world *w, const char *name, uint64_t off)
{
	static const uint8_t block[BLOCK];
	struct vfs_handle *h = create(w, ROOT, name);
	const uint64_t id = vfs_handle_id(h);

	for (uint32_t n = 0; n < CHUNK / BLOCK; n++) {
		OK(vfs_write(w->fs, &w->c, h, off + n * BLOCK, block, BLOCK, false));
		OK(vfs_fsync(w->fs, &w->c, h));
	}
	close_handle(w, h);
	assert_int_equal(extents_of(w, id), CHUNK / BLOCK);
	return id;
}

static void a_large_file_holds_up_no_other(void **state)
{
	struct vfs_handle *h;
	struct world w = {.env = env_mem_new(1), .stepped = true};
	uint64_t sparse, small;

	(void)state;
	world_up(&w);
	h = create(&w, ROOT, "large");
	for (uint64_t n = 0; n < 3000; n++) /* more windows than one step looks at */
		put(&w, h, n * CHUNK, "x");
	OK(vfs_fsync(w.fs, &w.c, h));
	sparse = make_torn_file(&w, "sparse", UINT64_C(1) << 40);
	small = make_torn_file(&w, "small", 0);
	compact_pass(w.fs);
	assert_int_equal(extents_of(&w, sparse), 1);
	assert_int_equal(extents_of(&w, small), 1);
	close_handle(&w, h);
	world_free(&w);
}

/* Each is torn once, and no restart makes it forget one. */
static void many_files_are_joined(void **state)
{
	enum { FILES = 300 }; /* more than a batch */
	struct world w = {.env = env_mem_new(1), .stepped = true};
	uint64_t ids[FILES];

	(void)state;
	world_up(&w);
	for (int n = 0; n < FILES; n++) {
		char name[16];

		snprintf(name, sizeof name, "%d", n);
		ids[n] = make_torn_file(&w, name, 0);
	}
	world_remount(&w);
	compact_pass(w.fs);
	for (int n = 0; n < FILES; n++)
		assert_int_equal(extents_of(&w, ids[n]), 1);
	world_free(&w);
}

/* An inode lock can be held for timeout=, as when a write waits for the tier. */
static void a_locked_inode_holds_up_no_other(void **state)
{
	struct vfs_handle *h[2];
	struct world w = {.env = env_mem_new(1), .stepped = true};

	(void)state;
	world_up(&w);
	for (int n = 0; n < 2; n++) {
		h[n] = open_id(&w, make_file(&w, ROOT, n ? "free" : "claimed", "old"),
			       VFS_OPEN_WRITE);
		put(&w, h[n], 0, "new");
	}
	inode_lock(&w.fs->table, h[0]->inode);
	assert_false(committer_tick(w.fs, true));
	inode_unlock(&w.fs->table, h[0]->inode);
	assert_true(writeback_commits(h[0]->inode));
	assert_false(writeback_commits(h[1]->inode));

	/* It does not wait for the next period, but the other file does. */
	put(&w, h[1], 0, "NEW");
	assert_true(committer_tick(w.fs, false));
	assert_false(writeback_commits(h[0]->inode));
	assert_true(writeback_commits(h[1]->inode));
	close_handle(&w, h[0]);
	close_handle(&w, h[1]);
	world_free(&w);
}

/* A writer can lock the inode while the pass goes on to the others of the batch. */
static void access_times_wait_for_no_inode_lock(void **state)
{
	struct world w = {.env = env_mem_new(1), .stepped = true};
	struct vfs_handle *h;
	struct inode *i;
	char byte;
	size_t len;

	(void)state;
	world_up(&w);
	vfs_set_atime(w.fs, VFS_ATIME_STRICT, false);
	h = open_id(&w, make_file(&w, ROOT, "f", "x"), 0);
	OK(vfs_read(w.fs, h, 0, &byte, 1, &len));
	OK(inode_get(&w.fs->table, vfs_handle_id(h), &i));
	inode_lock(&w.fs->table, h->inode);
	atime_flush(w.fs, &i, 1);
	inode_unlock(&w.fs->table, h->inode);
	assert_int_equal(w.fs->table.dirty_count, 1);
	OK(writeback_run(w.fs, false));
	assert_int_equal(w.fs->table.dirty_count, 0);
	close_handle(&w, h);
	world_free(&w);
}

/* Each of two who go through what is dirty at once meets every file (and a third who commits). */
static void walks_meet_all(void **state)
{
	enum { COUNT = 5 };
	struct inode_walk a = {0}, b = {0};
	struct vfs_handle *h[COUNT];
	struct world w;

	(void)state;
	world_new(&w, 1);
	for (int n = 0; n < COUNT; n++) {
		char name[2] = {(char)('a' + n), 0};

		h[n] = create(&w, ROOT, name);
		put(&w, h[n], 0, name);
	}
	for (int n = 0; n < COUNT; n++) {
		struct inode *i = inode_next_dirty(&w.fs->table, &a);
		struct inode *j = inode_next_dirty(&w.fs->table, &b);

		assert_ptr_equal(i, h[n]->inode);
		assert_ptr_equal(j, i);
		inode_put(&w.fs->table, i);
		inode_put(&w.fs->table, j);
		close_handle(&w, h[n]);
	}
	h[0] = create(&w, ROOT, "later");
	assert_null(inode_next_dirty(&w.fs->table, &a));
	assert_null(inode_next_dirty(&w.fs->table, &b));
	close_handle(&w, h[0]);
	world_free(&w);
}

/* The write and the truncation are one transaction, and both change the same extent. */
static void a_truncation_follows_a_write(void **state)
{
	static uint8_t want[CHUNK], got[CHUNK];
	const struct vfs_setattr cut = {.set = VFS_SET_SIZE, .size = CHUNK / 2};
	struct vfs_handle *h;
	struct vfs_attr a;
	struct world w;
	size_t len;

	(void)state;
	world_new(&w, 1);
	memset(want, 'a', sizeof want);
	h = create(&w, ROOT, "f");
	OK(vfs_write(w.fs, &w.c, h, 0, want, sizeof want, false));
	OK(vfs_fsync(w.fs, &w.c, h));
	put(&w, h, 8192, "b");
	want[8192] = 'b';
	OK(vfs_setattr(w.fs, &w.c, vfs_handle_id(h), &cut, &a));
	OK(vfs_read(w.fs, h, 0, got, sizeof got, &len));
	assert_int_equal(len, cut.size);
	assert_memory_equal(got, want, len);
	close_handle(&w, h);
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(updates_are_atomic),
		cmocka_unit_test(updates_wait_for_the_commit),
		cmocka_unit_test(an_update_costs_the_same_in_a_large_file),
		cmocka_unit_test(small_cache),
		cmocka_unit_test(pieces_are_joined),
		cmocka_unit_test(old_chunks_go),
		cmocka_unit_test(a_large_file_holds_up_no_other),
		cmocka_unit_test(many_files_are_joined),
		cmocka_unit_test(a_locked_inode_holds_up_no_other),
		cmocka_unit_test(access_times_wait_for_no_inode_lock),
		cmocka_unit_test(walks_meet_all),
		cmocka_unit_test(a_truncation_follows_a_write),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
