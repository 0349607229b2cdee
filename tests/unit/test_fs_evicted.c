/* Changing files whose data is only in the tier, also while that is unreachable. */
#include "engine/repair/object_check.h"
#include "engine/store/state/checkpoint.h"
#include "engine/tier/tier_int.h"
#include "engine/transfer/transfer.h"
#include "engine/transfer/transfer_format.h"
#include "fs/background/background.h"
#include "fs/draft/compact.h"
#include "tests/lib/objstore_mem.h"
#include "tests/unit/test_fs_util.h"

#define FILE_MAX (4 * CHUNK)
#define SEEDS 60u
#define ROUNDS 12u

static struct objstore_mem bucket;
static struct world w;
static struct rnd rnd;

/* The file under test, and what it must hold. */
static struct vfs_handle *file;
static uint8_t want[FILE_MAX];
static uint64_t size;

static enum vs_err evict_chunk(void *arg, struct chunk_id id, const struct chunk_record *c)
{
	uint64_t bytes = 0;

	(void)arg;
	(void)c;
	return store_evict_chunk(w.store, id, &bytes);
}

static enum vs_err fetch_chunk(void *tier, struct chunk_id id, const struct chunk_record *c)
{
	return tier_fetch(tier, id, c->len);
}

static void evict(void)
{
	struct tier *t = replica_tier(w.replica);
	bool more;

	OK(vfs_fsync(w.fs, &w.c, file));
	downloads_drop(t->downloads);
	while (store_data_bytes(w.store).local) {
		t->hurry = true;
		OK(tier_step_bucket(t, &more));
		OK(tier_walk_chunks(t, (struct chunk_id){0, 0}, evict_chunk, NULL));
	}
}

static void write_at(uint64_t off, size_t len)
{
	len = len < FILE_MAX - off ? len : FILE_MAX - off;
	rnd_fill(&rnd, want + off, len);
	OK(vfs_write(w.fs, &w.c, file, off, want + off, len, false));
	size = len && off + len > size ? off + len : size;
}

static void resize(uint64_t to)
{
	const struct vfs_setattr s = {.set = VFS_SET_SIZE, .size = to < FILE_MAX ? to : FILE_MAX};
	struct vfs_attr a;

	OK(vfs_setattr(w.fs, &w.c, vfs_handle_id(file), &s, &a));
	size = s.size;
	memset(want + size, 0, FILE_MAX - size);
}

static void expect_content(struct vfs_handle *h)
{
	static uint8_t got[FILE_MAX];
	size_t len;

	OK(vfs_read(w.fs, h, 0, got, sizeof got, &len));
	assert_int_equal(len, size);
	assert_true(!memcmp(got, want, len));
}

static void begin(uint64_t seed, size_t len)
{
	static const struct tier_config tier = {.address = {.url = "s3://b/p"},
						.timeout_ms = 60000,
						.open = objstore_mem_open,
						.arg = &bucket};

	objstore_mem_init(&bucket);
	rnd = rnd_of(seed);
	w = (struct world){.env = env_mem_new(seed), .stepped = true, .tier = &tier};
	world_up(&w);
	memset(want, 0, sizeof want);
	size = 0;
	file = create(&w, OBJECT_ROOT, "f");
	write_at(0, len);
	evict();
}

static void no_finding(void *arg, const char *text)
{
	(void)arg;
	fail_msg("%s", text);
}

/* The accounting at the end of a mount expects every chunk to be local. */
static void remount(void)
{
	struct tier *t = replica_tier(w.replica);

	close_handle(&w, file);
	OK(tier_walk_chunks(t, (struct chunk_id){0, 0}, fetch_chunk, t));
	world_remount(&w);
	file = open_id(&w, id_of(&w, OBJECT_ROOT, "f"), 0);
}

static void end(void)
{
	struct object_check_result result;

	remount();
	expect_content(file);
	vfs_release(w.fs, file);
	OK(object_check(w.store, &(struct object_check_config){.say = no_finding}, &result));
	world_free(&w);
	objstore_mem_fini(&bucket);
}

/* Mostly within a block or two, so that the changes meet. */
static uint64_t distance(void)
{
	static const uint32_t limits[] = {3, 300, 3000, 9000, 2 * CHUNK};

	return rnd_below(&rnd, limits[rnd_below(&rnd, sizeof limits / sizeof *limits)]);
}

static uint64_t before_the_end(void)
{
	uint64_t back = distance();

	return back < size ? size - back : size;
}

static void change_the_end(void)
{
	switch (rnd_below(&rnd, 6)) {
	case 0:
		resize(before_the_end());
		break;
	case 1:
		resize(size + distance());
		break;
	case 2:
		write_at(size + distance() % (FILE_MAX - size + 1), 1);
		break;
	case 3:
		OK(vfs_fsync(w.fs, &w.c, file));
		break;
	default:
		write_at(size, distance());
	}
}

static void expect_clone(void)
{
	struct vfs_handle *copy = create(&w, OBJECT_ROOT, "copy");
	uint64_t copied;

	for (uint64_t at = 0; at < size; at += copied)
		OK(vfs_copy(w.fs, &w.c, file, at, copy, at, size - at, &copied));
	expect_content(copy);
	close_handle(&w, copy);
	OK(vfs_unlink(w.fs, &w.c, OBJECT_ROOT, nm("copy")));
}

static void change_anything(void)
{
	const uint64_t off = before_the_end(), len = 1 + distance();

	switch (rnd_below(&rnd, 8)) {
	case 0:
		OK(vfs_fallocate(w.fs, &w.c, file, VFS_FALLOC_KEEP_SIZE | VFS_FALLOC_PUNCH_HOLE,
				 off, len));
		memset(want + off, 0, len < FILE_MAX - off ? len : FILE_MAX - off);
		break;
	case 1:
		OK(vfs_fallocate(w.fs, &w.c, file, VFS_FALLOC_KEEP_SIZE, off, len));
		break;
	case 2:
		expect_clone();
		break;
	case 3:
		change_the_end();
		break;
	default:
		write_at(off, len);
	}
}

static void appending_and_truncating_need_no_bucket(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		begin(seed, CHUNK + 1000 * seed);
		for (uint32_t round = 0; round < ROUNDS; round++) {
			bucket.fault = OBJSTORE_ABSENT;
			for (uint64_t n = 1 + rnd_below(&rnd, 4); n--;)
				change_the_end();
			bucket.fault = OBJSTORE_WORKS;
			for (uint64_t n = rnd_below(&rnd, 3); n--;)
				change_anything();
			expect_content(file);
			evict();
		}
		end();
	}
}

static bool go_on(void *arg, uint64_t done, uint64_t total)
{
	(void)arg;
	return done <= total;
}

static void the_command_keeps_a_chunk_whose_pack_is_lost(void **state)
{
	uint64_t bytes = 0;

	(void)state;
	begin(1, CHUNK);
	remount();
	objstore_mem_lose(&bucket, "/packs/");
	assert_int_equal(tier_evict(replica_tier(w.replica), OBJECT_ROOT,
				    &(struct vs_progress){go_on, NULL}, &bytes),
			 VS_ERR_BUSY);
	end();
}

static uint32_t backup_features(void)
{
	static uint8_t stream[TRANSFER_PART_MAX];
	const struct transfer_export_config config = {.features = FRAME_FEATURES, .part_bytes = 1};
	struct transfer_export *x;
	struct store_pin *pin;
	size_t len;

	OK(store_pin(w.store, true, &pin));
	OK(transfer_export_open(w.store, pin, &config, &x));
	OK(transfer_export_part(x, stream, &len));
	transfer_export_close(x);
	store_unpin(w.store, pin);
	return get_le32(stream + FRAME_HEADER + 4);
}

/* An older release would fail an assertion on such a file. */
static void only_a_split_block_sets_the_feature_bits(void **state)
{
	(void)state;
	begin(1, CHUNK);
	write_at(size, 100);
	evict();
	assert_int_equal(backup_features(), FRAME_FEATURES);
	assert_int_equal(checkpoint_last(w.store)->features, SUPERBLOCK_FEATURES);
	write_at(size, 100);
	remount();
	assert_int_equal(backup_features(), FRAME_FEATURES | FRAME_SPLIT_BLOCKS);
	assert_int_equal(checkpoint_last(w.store)->features,
			 SUPERBLOCK_FEATURES | SUPERBLOCK_SPLIT_BLOCKS);
	end();
}

/* The kernel writes back a mapping so, and discards its stores if that fails. */
static void writing_whole_pages_needs_no_bucket(void **state)
{
	(void)state;
	for (uint64_t off = 0; off <= 8192; off += 4096) {
		begin(1, 8192 + 100);
		bucket.fault = OBJSTORE_ABSENT;
		write_at(off, size - off);
		OK(vfs_fsync(w.fs, &w.c, file));
		bucket.fault = OBJSTORE_WORKS;
		end();
	}
}

static void no_request(void *arg, const char *name)
{
	(void)arg;
	fail_msg("a request for %s", name);
}

/* It would wait for the bucket with the inode lock. */
static void compaction_needs_no_bucket(void **state)
{
	(void)state;
	begin(1, CHUNK);
	for (uint64_t off = 0; off < CHUNK; off += 8192) {
		write_at(off, 4096);
		OK(vfs_fsync(w.fs, &w.c, file));
	}
	downloads_drop(replica_tier(w.replica)->downloads);
	bucket.hook = no_request;
	OK(compact_all(w.fs, NULL, &(uint64_t){0}));
	bucket.hook = NULL;
	end();
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(appending_and_truncating_need_no_bucket),
		cmocka_unit_test(writing_whole_pages_needs_no_bucket),
		cmocka_unit_test(compaction_needs_no_bucket),
		cmocka_unit_test(the_command_keeps_a_chunk_whose_pack_is_lost),
		cmocka_unit_test(only_a_split_block_sets_the_feature_bits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
