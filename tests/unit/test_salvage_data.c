/* test_salvage_data: after a salvage, each block of a file has its data or fails to read. */
#include "tests/unit/test_salvage_util.h"

static struct env_mem *crash_and_lose(struct store *s, struct env_mem *m, const struct key *lost)
{
	struct env_mem *crashed = crash(s, m);

	damage_leaf_of(crashed, lost);
	return crashed;
}

/* Every block has its data or fails.  Returns how many fail. */
static uint32_t count_unreadable(struct env_mem *crashed, uint64_t content, uint64_t blocks,
				 uint64_t lost_pages)
{
	struct env_mem *to = env_mem_new(2);
	struct salvage_result r;
	struct store *s = save(crashed, to, &r);
	uint32_t unreadable = 0;

	assert_int_equal(r.lost_pages, lost_pages);
	for (uint64_t n = 0; n < blocks; n++) {
		uint8_t byte = 0;

		if (object_read(store_keyspace(s), content, n * OBJECT_BLOCK, &byte, 1))
			unreadable++;
		else
			assert_int_equal(byte, 1);
	}
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(to);
	env_mem_free(crashed);
	return unreadable;
}

/* P5: the log changes every third block of a file, some of whose extents are lost. */
static void test_a_change_beside_lost_extents_leaves_no_zeros(void **state)
{
	uint64_t id = 0;
	struct env_mem *m = many_objects(1, &id);
	struct store *s = open_on(m);
	struct key lost;

	(void)state;
	for (uint64_t n = 0; n < BLOCKS; n++)
		write_blocks(s, id, n, 1);
	take_checkpoints(s);
	for (uint64_t n = 0; n < BLOCKS; n += 3)
		write_blocks(s, id, n, 1);
	key_u64_u64(&lost, KEY_EXTENT, id, BLOCKS / 2 * (uint64_t)OBJECT_BLOCK);
	assert_in_range(count_unreadable(crash_and_lose(s, m, &lost), id, BLOCKS, 1), 1,
			BLOCKS / 3);
}

static void test_a_content_without_a_record_has_no_zeros_either(void **state)
{
	uint64_t id = 0;
	struct env_mem *m = many_objects(OBJECTS, &id), *crashed;
	struct store *s = open_on(m);
	struct key lost;

	(void)state;
	id -= OBJECTS / 2;
	for (uint64_t n = 0; n < BLOCKS; n++)
		write_blocks(s, id, n, 1);
	take_checkpoints(s);
	key_u64_u64(&lost, KEY_EXTENT, id, BLOCKS / 2 * (uint64_t)OBJECT_BLOCK);
	crashed = crash_and_lose(s, m, &lost);
	key_u64(&lost, KEY_OBJECT, id);
	damage_leaf_of(crashed, &lost);
	assert_in_range(count_unreadable(crashed, id, BLOCKS, 2), 1, BLOCKS / 2);
}

static void test_an_unfinished_version_has_no_zeros_either(void **state)
{
	enum { SESSION = 7 };
	uint64_t id = 0;
	struct env_mem *m = many_objects(1, &id);
	const struct object_saved saved = {SAVED_NEXT, id, .content = id,
					   .size = BLOCKS * (uint64_t)OBJECT_BLOCK};
	struct store *s = open_on(m);
	struct key lost;
	struct txn t;

	(void)state;
	for (uint64_t n = 0; n < BLOCKS; n++)
		write_blocks(s, id, n, 1);
	txn_init(&t);
	object_txn_put(&t, id, &(struct object){.mode = S_IFREG, .nlink = 1}, NULL);
	object_txn_saved(&t, SESSION, id, &saved);
	assert_int_equal(store_propose(s, &t, &(struct txn_result){0}), VS_OK);
	txn_fini(&t);
	take_checkpoints(s);
	key_u64_u64(&lost, KEY_EXTENT, id, BLOCKS / 2 * (uint64_t)OBJECT_BLOCK);
	assert_in_range(count_unreadable(crash_and_lose(s, m, &lost), id, BLOCKS, 1), 1,
			BLOCKS / 2);
}

/* The repair leaves the snapshot out, so the references that its pruning releases were never taken.
 */
static void test_a_deleted_snapshot_takes_no_live_data(void **state)
{
	uint64_t id = 0;
	struct env_mem *m = many_objects(OBJECTS, &id);
	struct store *s = open_on(m);
	struct key lost;

	(void)state;
	write_blocks(s, id, 0, 2);
	assert_int_equal(snapshot_create(s, 0, bytes_text("s"), 0, true,
					 &(struct snapshot_record){0}),
			 VS_OK);
	take_checkpoints(s);
	write_blocks(s, id, 0, 1);
	assert_int_equal(snapshot_delete(s, 0, bytes_text("s")), VS_OK);
	for (bool more = true; more;)
		assert_int_equal(snapshot_prune_step(s, &more), VS_OK);
	key_u64(&lost, KEY_OBJECT, id - OBJECTS / 2);
	assert_int_equal(count_unreadable(crash_and_lose(s, m, &lost), id, 2, 1), 0);
}

static void test_a_damaged_block_costs_only_itself(void **state)
{
	(void)state;
	for (int is_unreadable = 0; is_unreadable < 2; is_unreadable++)
		for (int is_in_tree = 0; is_in_tree < 2; is_in_tree++) {
			uint64_t id = 0;
			struct env_mem *m = many_objects(1, &id), *crashed;
			struct store *s = open_on(m);
			uint8_t value[CHUNK_VALUE_MAX];
			struct chunk_record chunk;
			struct log_segment segment;
			uint32_t last_byte;
			char name[16];

			write_blocks(s, id, 0, 4);
			assert_int_equal(store_chunk_get(s, store_last_index(s), 0, value, &chunk),
					 VS_OK);
			assert_int_equal(log_segment_get(s->log, chunk.place.segment, &segment),
					 VS_OK);
			snprintf(name, sizeof name, "log/%08x", segment.slot);
			/* A later record shows that the write was not torn. */
			assert_int_equal(store_sync(s, store_last_index(s)), VS_OK);
			write_blocks(s, id, 4, 1);
			if (is_in_tree)
				take_checkpoints(s);
			crashed = crash(s, m);
			last_byte = chunk.place.off + 2 * OBJECT_BLOCK - 1;
			assert_true(is_unreadable ? env_mem_break_block(crashed, name, last_byte)
						  : env_mem_flip(crashed, name, last_byte, 1));
			/* A block of the disk has parts of two blocks of the chunk. */
			assert_int_equal(count_unreadable(crashed, id, 5, 0), 1 + is_unreadable);
		}
}

static void count_findings(void *count, const char *text)
{
	ignore(NULL, text);
	++*(uint32_t *)count;
}

/* A crashed store with one file, whose first half is in the checkpoint.  name gets its segment's.
 */
static struct env_mem *crash_after_writes(uint32_t blocks, uint64_t *id, char name[16])
{
	struct env_mem *m = many_objects(1, id);
	struct store *s = open_on(m);
	struct log_segment segment;

	for (uint32_t n = 0; n < blocks; n++) {
		if (n == blocks / 2)
			take_checkpoints(s);
		write_blocks(s, *id, n, 1);
	}
	assert_int_equal(log_segment_get(s->log, checkpoint_last(s)->log.segment, &segment), VS_OK);
	snprintf(name, 16, "log/%08x", segment.slot);
	return crash(s, m);
}

static uint32_t findings_of(struct env_mem *m)
{
	struct env_mem *to = env_mem_new(2);
	uint32_t findings = 0;
	const struct salvage_config config = {.from = env_mem_env(m),
					      .to = env_mem_env(to),
					      .say = count_findings,
					      .arg = &findings};

	assert_int_equal(salvage(&config, &(struct salvage_result){0}), VS_OK);
	env_mem_free(to);
	return findings;
}

static void test_a_segment_outlasts_its_start(void **state)
{
	static const uint8_t zeros[2 * ENV_MEM_BLOCK];
	uint64_t id = 0;
	char name[16];
	struct env_mem *m = crash_after_writes(8, &id, name);

	(void)state;
	assert_int_equal(findings_of(m), 0);
	assert_true(env_mem_poke(m, name, zeros, sizeof zeros, 0));
	assert_int_equal(findings_of(m), 1);
	assert_int_equal(count_unreadable(m, id, 8, 0), 0);
}

static void test_a_short_segment_is_read_and_reported(void **state)
{
	uint64_t id = 0, size = 0;
	char name[16];
	struct env_mem *m = crash_after_writes(8, &id, name);
	struct env *env = env_mem_env(m);
	struct env_file *f;

	(void)state;
	assert_int_equal(env->ops->open(env, name, ENV_WRITE, &f), VS_OK);
	assert_int_equal(env->ops->size(f, &size), VS_OK);
	assert_int_equal(env->ops->truncate(f, size - 1), VS_OK);
	env->ops->close(f);
	assert_int_equal(findings_of(m), 1);
	assert_int_equal(count_unreadable(m, id, 8, 0), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_a_change_beside_lost_extents_leaves_no_zeros),
		cmocka_unit_test(test_a_content_without_a_record_has_no_zeros_either),
		cmocka_unit_test(test_an_unfinished_version_has_no_zeros_either),
		cmocka_unit_test(test_a_deleted_snapshot_takes_no_live_data),
		cmocka_unit_test(test_a_damaged_block_costs_only_itself),
		cmocka_unit_test(test_a_segment_outlasts_its_start),
		cmocka_unit_test(test_a_short_segment_is_read_and_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
