/*
 * test_fs_space: space that fallocate keeps for a file: what was promised can be
 * written on a full disk, is not offered to others, and comes back. P7.
 */
#include "engine/object/object_reserve.h"
#include "tests/lib/rand.h"
#include "tests/unit/test_fs_util.h"

enum { ROOT = OBJECT_ROOT, BLOCK = 4096, KEEP = VFS_FALLOC_KEEP_SIZE };

/* --- ranges against a map of blocks */

static void ranges(void **state)
{
	enum { BLOCKS = 200 };
	bool map[BLOCKS + 1] = {false};
	struct reserve r = {.count = 0};
	struct rnd rng = rnd_of(1);

	(void)state;
	for (int round = 0; round < 20000; round++) {
		uint32_t from = (uint32_t)rnd_below(&rng, BLOCKS), n = 0;
		uint32_t to = from + 1 + (uint32_t)rnd_below(&rng, round % 7 ? 3 : BLOCKS - from);
		bool add = rnd_below(&rng, 2);

		to = to < BLOCKS ? to : BLOCKS;
		if (add)
			reserve_add(&r, from, to);
		else
			reserve_cut(&r, from, to);
		for (uint32_t i = from; i < to; i++)
			map[i] = add;
		for (uint32_t i = 0; i < BLOCKS; n++) {
			uint32_t end;

			while (i < BLOCKS && !map[i])
				i++;
			if (i == BLOCKS)
				break;
			for (end = i; map[end];)
				end++;
			assert_true(n < r.count);
			assert_int_equal(r.range[n].start, i);
			assert_int_equal(r.range[n].end, end);
			i = end;
		}
		assert_int_equal(n, r.count);
	}
}

/* Of too many the nearest become one, or the shortest goes. */
static void too_many_ranges(void **state)
{
	struct reserve r = {.count = 0};

	(void)state;
	for (uint64_t n = 0; n < RESERVE_RANGES; n++)
		reserve_add(&r, n * 100, n * 100 + 50);
	reserve_add(&r, 5060, 5065);
	assert_int_equal(r.count, RESERVE_RANGES);
	assert_int_equal(r.range[50].start, 5000);
	assert_int_equal(r.range[50].end, 5065);
	reserve_cut(&r, 5010, 5012);
	assert_int_equal(r.count, RESERVE_RANGES);
	assert_int_equal(r.range[50].start, 5012);
}

/* --- on a disk */

static uint8_t bytes[CHUNK];

/* Fill the disk with a file until there is no room. */
static uint64_t fill(struct world *w, const char *name)
{
	struct vfs_handle *h = create(w, ROOT, name);
	uint64_t off = 0;
	enum vs_err err = VS_OK;

	for (size_t len = CHUNK; len >= BLOCK; len /= 2) {
		for (err = VS_OK; !err; off += err ? 0 : len)
			err = vfs_write(w->fs, &w->c, h, off, bytes, len, false);
		assert_int_equal(err, VS_ERR_NOSPC);
	}
	close_handle(w, h);
	return off;
}

static uint64_t free_bytes(struct world *w)
{
	struct vfs_statfs s;

	OK(vfs_statfs(w->fs, &s));
	return s.free_bytes;
}

static void write_all(struct world *w, struct vfs_handle *h, uint64_t from, uint64_t to, size_t len)
{
	for (uint64_t off = from; off < to; off += len)
		OK(vfs_write(w->fs, &w->c, h, off, bytes, len, false));
}

static void kept_on_a_full_disk(void **state)
{
	enum { SIZE = 4 << 20 };
	struct vfs_handle *h;
	struct world w;
	uint64_t id, before;

	(void)state;
	world_new(&w, 1);
	env_mem_set_capacity(w.env, 24u << 20);
	before = free_bytes(&w);
	h = create(&w, ROOT, "kept");
	id = vfs_handle_id(h);
	OK(vfs_fallocate(w.fs, &w.c, h, 0, 0, SIZE));
	assert_int_equal(vfs_fallocate(w.fs, &w.c, h, KEEP, 0, 64u << 20), VS_ERR_NOSPC);
	assert_int_equal(attr_of(&w, id).size, SIZE);
	assert_int_equal(attr_of(&w, id).blocks, SIZE / 512);
	assert_true(free_bytes(&w) <= before - SIZE);
	close_handle(&w, h);
	assert_true(fill(&w, "big") > SIZE);
	world_remount(&w);
	h = open_id(&w, id, VFS_OPEN_WRITE);
	assert_int_equal(vfs_write(w.fs, &w.c, h, SIZE, bytes, CHUNK, false), VS_ERR_NOSPC);
	write_all(&w, h, 0, SIZE / 2, CHUNK);
	OK(vfs_fsync(w.fs, &w.c, h));
	write_all(&w, h, SIZE / 2, SIZE, BLOCK);
	close_handle(&w, h);
	assert_int_equal(attr_of(&w, id).blocks, SIZE / 512);
	/* and what is there can be written again */
	h = open_id(&w, id, VFS_OPEN_WRITE);
	for (uint64_t off = 0; off < 3 * SIZE; off += 2 * CHUNK) {
		write_all(&w, h, off % SIZE, off % SIZE + 2 * CHUNK, BLOCK);
		OK(vfs_fsync(w.fs, &w.c, h));
	}
	close_handle(&w, h);
	OK(vfs_unlink(w.fs, &w.c, ROOT, nm("kept")));
	env_mem_set_capacity(w.env, 0);
	world_free(&w);
}

/* du rounds up from the sectors, and has to agree with a volume's usage. */
static void a_partial_sector_counts_beside_a_reservation(void **state)
{
	struct vfs_handle *h;
	struct world w;

	(void)state;
	world_new(&w, 1);
	h = create(&w, ROOT, "f");
	OK(vfs_write(w.fs, &w.c, h, 0, bytes, BLOCK + 1, false));
	OK(vfs_fallocate(w.fs, &w.c, h, KEEP, 2 * BLOCK, BLOCK));
	close_handle(&w, h);
	assert_int_equal(attr_of(&w, id_of(&w, ROOT, "f")).blocks, 2 * BLOCK / 512 + 1);
	world_free(&w);
}

/* Files get this far when df counts garbage that is spread too thinly to be cleaned. */
static void fill_store(struct world *w)
{
	enum vs_err err;
	struct txn t;

	txn_init(&t);
	t.data = bytes_of(bytes, CHUNK);
	txn_chunk(&t, 0, CHUNK, 1);
	while (!(err = store_propose(w->store, &t, &(struct txn_result){0})))
		;
	assert_int_equal(err, VS_ERR_NOSPC);
	txn_fini(&t);
}

/* Also inside a block, and when other calls have used up what is kept for accepted writes. */
static void truncation_works_on_a_full_disk(void **state)
{
	struct vfs_attr a;
	struct world w;
	uint64_t id, size;

	(void)state;
	world_new(&w, 1);
	env_mem_set_capacity(w.env, 24u << 20);
	size = fill(&w, "big");
	id = id_of(&w, ROOT, "big");
	fill_store(&w);
	for (uint32_t round = 0; round < 400; round++) {
		struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE);

		size--;
		OK(vfs_setattr(w.fs, &w.c, id,
			       &(struct vfs_setattr){.set = VFS_SET_SIZE, .size = size}, &a));
		OK(vfs_fsync(w.fs, &w.c, h));
		close_handle(&w, h);
	}
	OK(store_gc(w.store, NULL, &(struct store_gc_result){0}));
	world_remount(&w);
	assert_int_equal(attr_of(&w, id).size, size);
	OK(vfs_unlink(w.fs, &w.c, ROOT, nm("big")));
	env_mem_set_capacity(w.env, 0);
	world_free(&w);
}

static enum vs_err punch(struct world *w, struct vfs_handle *h, uint64_t off, uint64_t len)
{
	return vfs_fallocate(w->fs, &w->c, h, KEEP | VFS_FALLOC_PUNCH_HOLE, off, len);
}

static void the_edges_of_a_hole_fail_early_on_a_full_disk(void **state)
{
	enum vs_err err = VS_OK;
	struct vfs_handle *h;
	struct world w;
	uint64_t size;

	(void)state;
	world_new(&w, 1);
	env_mem_set_capacity(w.env, 24u << 20);
	size = fill(&w, "big");
	fill_store(&w);
	h = open_id(&w, id_of(&w, ROOT, "big"), VFS_OPEN_WRITE);
	for (uint64_t off = 1; !err && off < size; off += CHUNK) {
		err = punch(&w, h, off, 1);
		OK(vfs_fsync(w.fs, &w.c, h));
	}
	assert_int_equal(err, VS_ERR_NOSPC);
	OK(punch(&w, h, 0, CHUNK));
	close_handle(&w, h);
	env_mem_set_capacity(w.env, 0);
	OK(store_gc(w.store, NULL, &(struct store_gc_result){0}));
	world_free(&w);
}

/* It cannot be taken back, so it must not report a failure. */
static void a_truncation_waits_with_writes_that_do_not_fit(void **state)
{
	const struct vfs_setattr shorter = {.set = VFS_SET_SIZE, .size = 10 * CHUNK};
	struct vfs_handle *h;
	struct vfs_attr a;
	struct world w;
	uint64_t id;

	(void)state;
	world_new(&w, 1);
	env_mem_set_capacity(w.env, 24u << 20);
	id = make_file(&w, ROOT, "f", "old");
	h = open_id(&w, id, VFS_OPEN_WRITE);
	for (uint64_t off = 0; off < 12 * CHUNK; off += CHUNK)
		write_all(&w, h, off, off + CHUNK - BLOCK, BLOCK);
	fill_store(&w);
	OK(vfs_setattr(w.fs, &w.c, id, &shorter, &a));
	assert_int_equal(a.size, shorter.size);
	assert_int_equal(vfs_fsync(w.fs, &w.c, h), VS_ERR_NOSPC);
	env_mem_set_capacity(w.env, 0);
	close_handle(&w, h);
	OK(store_gc(w.store, NULL, &(struct store_gc_result){0}));
	world_remount(&w);
	assert_int_equal(attr_of(&w, id).size, shorter.size);
	world_free(&w);
}

/* What is kept is what is not stored of what was asked for, whatever happens to the file. */
static void check_held(struct world *w, uint64_t id)
{
	struct object_raw raw;
	struct reserve r;
	struct object o;
	uint64_t holes = 0, at;

	OK(object_get(store_keyspace(w->store), id, &raw, &o));
	OK(object_reserve_get(store_keyspace(w->store), id, &r));
	for (uint32_t n = 0; n < r.count; n++)
		for (uint64_t off = r.range[n].start; off < r.range[n].end; off += BLOCK)
			if (!o.content || object_seek(store_keyspace(w->store), o.content,
						      off + BLOCK, off, false, &at))
				holes += BLOCK;
	assert_int_equal(r.held, holes);
}

static void random_changes(void **state)
{
	enum { BLOCKS = 600, ROUNDS = 3000 };
	struct vfs_handle *h;
	struct rnd rng = rnd_of(1);
	struct world w;
	uint64_t id;

	(void)state;
	world_new(&w, 2);
	id = make_file(&w, ROOT, "f", "some text");
	h = open_id(&w, id, VFS_OPEN_WRITE);
	for (int round = 0; round < ROUNDS; round++) {
		uint64_t off = rnd_below(&rng, BLOCKS * BLOCK), got;
		size_t len = 1 + (size_t)rnd_below(&rng, rnd_below(&rng, 4) ? 20000 : CHUNK);
		struct vfs_setattr s = {.set = VFS_SET_SIZE, .size = off};
		struct vfs_attr a;

		switch (rnd_below(&rng, 10)) {
		case 0:
			OK(vfs_fallocate(w.fs, &w.c, h, rnd_below(&rng, 2) ? KEEP : 0, off, len));
			break;
		case 1:
			OK(vfs_fallocate(w.fs, &w.c, h, VFS_FALLOC_PUNCH_HOLE | KEEP, off, len));
			break;
		case 2:
			OK(vfs_fallocate(w.fs, &w.c, h, VFS_FALLOC_ZERO_RANGE, off, len));
			break;
		case 3:
			s.size = rnd_below(&rng, 10) ? off : 0;
			OK(vfs_setattr(w.fs, &w.c, id, &s, &a));
			break;
		case 4:
			OK(vfs_copy(w.fs, &w.c, h, off, h, off + 2 * CHUNK, len, &got));
			break;
		case 5:
			OK(vfs_fsync(w.fs, &w.c, h));
			check_held(&w, id);
			break;
		case 6:
			if (rnd_below(&rng, 10))
				break;
			close_handle(&w, h);
			check_held(&w, id);
			h = open_id(&w, id, VFS_OPEN_WRITE | VFS_OPEN_TRUNC);
			break;
		default:
			OK(vfs_write(w.fs, &w.c, h, off, bytes, len, false));
		}
	}
	close_handle(&w, h);
	check_held(&w, id);
	OK(vfs_unlink(w.fs, &w.c, ROOT, nm("f")));
	world_free(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ranges),
		cmocka_unit_test(too_many_ranges),
		cmocka_unit_test(kept_on_a_full_disk),
		cmocka_unit_test(a_partial_sector_counts_beside_a_reservation),
		cmocka_unit_test(truncation_works_on_a_full_disk),
		cmocka_unit_test(the_edges_of_a_hole_fail_early_on_a_full_disk),
		cmocka_unit_test(a_truncation_waits_with_writes_that_do_not_fit),
		cmocka_unit_test(random_changes),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
