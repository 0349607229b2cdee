/* test_tools_hasher: which files get an MD5 before the tier evicts them, and what that may cost. */
#include "engine/tier/tier_int.h"
#include "tests/lib/objstore_mem.h"
#include "tests/unit/test_fs_util.h"
#include "tools/gateway/hasher.h"

#define MIB (1u << 20)
#define SECOND_NS UINT64_C(1000000000)

static struct objstore_mem bucket;
static struct world w;
static struct tier_guard guard;
static struct md5_cache md5s;
static struct hasher hasher;

static void restart_hasher(void)
{
	static const struct actor_gate gate = {.timeout_ms = 60000};

	guard.index = 0;
	hasher = (struct hasher){.fs = w.fs, .gate = &gate, .md5s = &md5s, .guard = &guard};
}

static void upload_and_trim(void)
{
	struct tier *t = replica_tier(w.replica);
	bool more;

	for (uint32_t n = 0; n < 8; n++) {
		t->hurry = true;
		OK(tier_step_bucket(t, &more));
		OK(tier_step_cache(t, &more));
	}
}

static int set_up(void **state)
{
	static const struct tier_config tier = {.address = {.url = "s3://b/p"},
						.cache_bytes = 1,
						.timeout_ms = 60000,
						.open = objstore_mem_open,
						.arg = &bucket,
						.guard = &guard};

	(void)state;
	objstore_mem_init(&bucket);
	w = (struct world){.env = env_mem_new(1), .stepped = true, .tier = &tier};
	world_up(&w);
	memset(&md5s, 0, sizeof md5s);
	md5_cache_init(&md5s);
	restart_hasher();
	upload_and_trim();
	return 0;
}

static enum vs_err fetch_chunk(void *tier, struct chunk_id id, const struct chunk_record *c)
{
	return tier_fetch(tier, id, c->len);
}

/* The accounting at the end of a mount expects every chunk to be local. */
static int tear_down(void **state)
{
	struct tier *t = replica_tier(w.replica);

	(void)state;
	OK(tier_walk_chunks(t, (struct chunk_id){0, 0}, fetch_chunk, t));
	md5_cache_fini(&md5s);
	world_free(&w);
	objstore_mem_fini(&bucket);
	return 0;
}

static void write_at(uint64_t id, uint64_t off, size_t len)
{
	static uint8_t data[4 * MIB];
	struct vfs_handle *h = open_id(&w, id, VFS_OPEN_WRITE);

	OK(vfs_write(w.fs, &w.c, h, off, data, len, false));
	close_handle(&w, h);
}

static uint64_t new_file(const char *name, uint64_t off, size_t len)
{
	close_handle(&w, create(&w, OBJECT_ROOT, name));
	write_at(id_of(&w, OBJECT_ROOT, name), off, len);
	return id_of(&w, OBJECT_ROOT, name);
}

static bool has_md5(uint64_t id)
{
	struct actor a = {.fs = w.fs, .privileged = true};
	struct source s = {.actor = &a};
	struct vfs_attr file;

	OK(vfs_stat_committed(w.fs, id, &file));
	OK(meta_version_load(&a, &file, &s.version));
	return md5_cache_find(&s, 0, (uint8_t[META_MD5_LEN]){0});
}

/* Two passes that are far apart release all that has been written. */
static void passes(void)
{
	for (uint32_t n = 0; n < 2; n++) {
		hasher.due_ns = 0;
		hasher.held_ns = opstats_now_ns() - 3600 * SECOND_NS;
		(void)hasher_step(&hasher, true);
	}
}

static uint64_t evicted_bytes(void)
{
	return store_data_bytes(w.store).absent;
}

static void eviction_waits_for_the_hasher(void **state)
{
	const uint64_t id = new_file("f", 0, 4 * MIB);

	(void)state;
	upload_and_trim();
	assert_int_equal(evicted_bytes(), 0);
	passes();
	assert_true(has_md5(id));
	while (!evicted_bytes())
		upload_and_trim();
}

static void a_waiting_writer_does_not_wait_for_the_hasher(void **state)
{
	const uint64_t id = new_file("f", 0, 4 * MIB);
	struct tier_status before, after;

	(void)state;
	assert_true(store_tier_wait(w.store, true));
	while (!evicted_bytes())
		upload_and_trim();

	/* Nor does the hasher download what it has missed. */
	tier_status(replica_tier(w.replica), &before);
	passes();
	tier_status(replica_tier(w.replica), &after);
	assert_false(has_md5(id));
	assert_int_equal(after.downloaded_bytes, before.downloaded_bytes);
}

static void a_growing_file_is_hashed_again_only_when_it_rests(void **state)
{
	const uint64_t id = new_file("f", 0, 4 * MIB);

	(void)state;
	passes();
	for (uint32_t n = 0; n < 5; n++) {
		write_at(id, 4 * MIB + n, 1);
		env_mem_advance(w.env, SECOND_NS);
		passes();
		assert_false(has_md5(id));
	}
	env_mem_advance(w.env, 5 * SECOND_NS);
	passes();
	assert_true(has_md5(id));

	write_at(id, 0, 4 * MIB);
	write_at(id, 4 * MIB, CHUNK);
	passes();
	assert_true(has_md5(id));
}

static bool is_patient(void *answer, uint64_t done, uint64_t total)
{
	return *(const bool *)answer && done <= total;
}

static void a_huge_hole_holds_up_nothing(void **state)
{
	const uint64_t sparse = new_file("sparse", UINT64_C(1) << 50, CHUNK);
	const uint64_t id = new_file("f", 0, CHUNK);

	(void)state;
	passes();
	assert_true(has_md5(id));
	OK(hasher_prepare(&hasher, sparse, &(struct vs_progress){is_patient, &(bool){true}}));
	assert_false(has_md5(sparse));
}

static void the_command_hashes_at_once_and_can_be_interrupted(void **state)
{
	const uint64_t id = new_file("f", 4 * MIB, CHUNK);
	bool answer = false;
	const struct vs_progress p = {is_patient, &answer};

	(void)state;
	assert_int_equal(hasher_prepare(&hasher, id, &p), VS_ERR_INTR);
	answer = true;
	OK(hasher_prepare(&hasher, id, &p));
	assert_true(has_md5(id));
}

static void a_restart_finds_new_files_and_stores_nothing_twice(void **state)
{
	uint64_t id, index;

	(void)state;
	new_file("before", 0, CHUNK);
	passes();
	id = new_file("missed", 0, CHUNK);
	index = replica_last_index(w.replica);
	restart_hasher();
	passes();
	assert_true(has_md5(id));
	assert_int_equal(replica_last_index(w.replica), index + 1);
}

static enum vs_err count_key(void *count, struct bytes key, struct bytes value)
{
	(void)key;
	(void)value;
	++*(uint32_t *)count;
	return VS_OK;
}

static void the_md5s_of_deleted_chunks_are_removed(void **state)
{
	const uint64_t id = new_file("f", 0, CHUNK);
	uint32_t count = 0;
	struct key k;

	(void)state;
	for (uint32_t n = 0; n < 5; n++) {
		write_at(id, 0, CHUNK);
		passes();
		assert_true(has_md5(id));
	}
	key_text(&k, KEY_SYSTEM, nm("chunk-md5/"));
	OK(keyspace_walk(replica_keyspace(w.replica), &k, &k, count_key, &count));
	assert_int_equal(count, 1);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
	const struct CMUnitTest tests[] = {
		TEST(eviction_waits_for_the_hasher),
		TEST(a_waiting_writer_does_not_wait_for_the_hasher),
		TEST(a_growing_file_is_hashed_again_only_when_it_rests),
		TEST(a_huge_hole_holds_up_nothing),
		TEST(the_command_hashes_at_once_and_can_be_interrupted),
		TEST(a_restart_finds_new_files_and_stores_nothing_twice),
		TEST(the_md5s_of_deleted_chunks_are_removed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
