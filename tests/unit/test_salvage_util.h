/* Stores to damage, and their salvage. */
#ifndef VS_TESTS_TEST_SALVAGE_UTIL_H
#define VS_TESTS_TEST_SALVAGE_UTIL_H

#include "engine/base/env_overlay.h"
#include "engine/object/object_date.h"
#include "engine/object/object_recover.h"
#include "engine/repair/object_check.h"
#include "engine/repair/salvage.h"
#include "engine/snapshot/snapshots.h"
#include "engine/store/read/read.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/store_files.h"
#include "engine/store/store_volume.h"
#include "engine/tree/tree_page.h"
#include "tests/lib/verify.h"
#include "tests/lib/work.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <cmocka.h>

#define DATE_NS (1000 * OBJECT_DATE_TICK_NS)

static inline void ignore(void *arg, const char *text)
{
	(void)arg;
	if (getenv("VS_VERBOSE"))
		print_message("  %s\n", text);
}

/* Salvage m into a new store and repair it; it is then open and sound.  NULL: nothing was saved. */
static inline struct store *save(struct env_mem *m, struct env_mem *to, struct salvage_result *r)
{
	const struct object_check_config check = {.repair = true, .say = ignore};
	struct store_config sc = {.env = env_mem_env(to), .cache_bytes = WORK_CACHE};
	struct salvage_config config = {.to = env_mem_env(to), .say = ignore};
	uint64_t changes = env_mem_io_count(m);
	struct object_check_result checked;
	struct store_report report;
	struct store *s = NULL;
	char why[256] = "";
	enum vs_err err;

	assert_int_equal(env_overlay_open(env_mem_env(m), &config.from), VS_OK);
	err = salvage(&config, r);
	env_overlay_close(config.from);
	assert_int_equal(env_mem_io_count(m), changes); /* the damaged store stays as it is */
	if (err == VS_ERR_CORRUPT_SUPER)
		return NULL;
	assert_int_equal(err, VS_OK);
	assert_int_equal(store_open(&sc, &report, &s), VS_ERR_UNFINISHED);
	assert_int_equal(store_build_release(config.to), VS_OK);
	assert_int_equal(store_open(&sc, &report, &s), VS_OK);
	assert_int_equal(object_sweep_sessions(store_keyspace(s), 0), VS_OK);
	assert_int_equal(object_check(s, &check, &checked), VS_OK);
	if (!r->lost_pages && !r->lost_chunks && !verify_store(s, why, sizeof why))
		fail_msg("%s", why);
	return s;
}

/* A closed store of many leaves, and its last checkpoint. */
static inline struct env_mem *many_keys(uint32_t count, struct superblock *sb)
{
	static const uint8_t value[1000];
	struct env_mem *m = env_mem_new(1);
	struct store_config sc = {.env = env_mem_env(m),
				  .cache_bytes = WORK_CACHE,
				  .segment_bytes = 1u << 20,
				  .chunk_bytes = 64u << 10,
				  .create = true};
	struct store_report report;
	struct txn_result result;
	struct store *s;

	assert_int_equal(store_open(&sc, &report, &s), VS_OK);
	assert_int_equal(object_format(store_keyspace(s), 0, 0, 0755), VS_OK);
	for (uint32_t n = 0; n < count; n++) {
		struct key k;
		struct txn t;

		key_u64(&k, KEY_KV, n);
		txn_init(&t);
		assert_int_equal(object_txn_value(store_keyspace(s), &t, &k,
						  bytes_of(value, sizeof value)),
				 VS_OK);
		assert_int_equal(store_propose(s, &t, &result), VS_OK);
		txn_fini(&t);
	}
	assert_int_equal(store_checkpoint(s, NULL), VS_OK);
	*sb = *checkpoint_last(s);
	assert_int_equal(store_close(s), VS_OK);
	return m;
}

static inline struct env_mem *many_objects(uint32_t count, uint64_t *last)
{
	struct superblock sb;
	struct env_mem *m = many_keys(0, &sb);
	struct store_config sc = {.env = env_mem_env(m), .cache_bytes = WORK_CACHE};
	struct store_report report;
	struct store *s;

	assert_int_equal(store_open(&sc, &report, &s), VS_OK);
	for (uint32_t n = 0; n < count; n++) {
		struct object o = {.mode = S_IFREG, .nlink = 1};
		struct txn_result result;
		struct txn t;

		assert_int_equal(store_new_volume_ids(s, 0, 1, last), VS_OK);
		object_set_date(&o, DATE_NS);
		txn_init(&t);
		object_txn_put(&t, *last, &o, NULL);
		assert_int_equal(store_propose(s, &t, &result), VS_OK);
		txn_fini(&t);
	}
	assert_int_equal(store_checkpoint(s, NULL), VS_OK);
	assert_int_equal(store_close(s), VS_OK);
	return m;
}

enum { OBJECTS = 400 };

/* Damage the leaf that has key k in the checkpoint, and any older copy of it. */
static inline void damage_leaf_of(struct env_mem *m, const struct key *k)
{
	static uint8_t page[TREE_PAGE];

	for (uint64_t id = 0; env_mem_peek(m, "tree", page, TREE_PAGE, id * TREE_PAGE); id++) {
		bool has_key = false;

		if (!tpage_verify(page, id) && !tpage_level(page))
			(void)tpage_find(page, key_bytes(k), &has_key);
		if (has_key)
			assert_true(env_mem_flip(m, "tree", id * TREE_PAGE + TREE_PAGE - 1, 0x40));
	}
}

enum { BLOCKS = 1200 };

/* Store up to four blocks of the file from block n on, with a byte that is not 0. */
static inline void write_blocks(struct store *s, uint64_t id, uint64_t n, uint32_t count)
{
	static uint8_t block[4 * OBJECT_BLOCK];
	const struct object_extent e = {.start = n * OBJECT_BLOCK,
					.end = (n + count) * OBJECT_BLOCK};
	struct txn_result result;
	struct object_raw raw;
	int64_t added = 0;
	struct object o;
	struct txn t;

	memset(block, 1, sizeof block);
	assert_int_equal(object_get(store_keyspace(s), id, &raw, &o), VS_OK);
	o.content = id;
	o.size = BLOCKS * (uint64_t)OBJECT_BLOCK;
	txn_init(&t);
	t.data = bytes_of(block, count * (size_t)OBJECT_BLOCK);
	txn_chunk(&t, 0, count * OBJECT_BLOCK, 1);
	assert_int_equal(object_txn_extent(store_keyspace(s), &t, id, e.start, e.end, &e, 1,
					   &added),
			 VS_OK);
	o.alloc_bytes += (uint64_t)added;
	object_txn_put(&t, id, &o, &raw);
	assert_int_equal(store_propose(s, &t, &result), VS_OK);
	txn_fini(&t);
}

/* Twice, so that no older checkpoint can stand in for a damaged one. */
static inline void take_checkpoints(struct store *s)
{
	struct key k;

	key_u64(&k, KEY_KV, 0);
	for (uint8_t twice = 0; twice < 2; twice++) {
		assert_int_equal(keyspace_put_from_reserve(store_keyspace(s), &k,
							   bytes_of((uint8_t[]){0, twice}, 2)),
				 VS_OK);
		assert_int_equal(store_checkpoint(s, NULL), VS_OK);
	}
}

/* Returns the disk as a crash leaves it.  Frees the arguments. */
static inline struct env_mem *crash(struct store *s, struct env_mem *m)
{
	struct store_stats stats;
	struct env_mem *crashed;

	store_stats(s, &stats);
	assert_int_equal(keyspace_sync(store_keyspace(s), stats.last_index), VS_OK);
	crashed = env_mem_clone(m);
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
	return crashed;
}

static inline struct store *open_on(struct env_mem *m)
{
	struct store *s;

	assert_int_equal(store_open(&(struct store_config){.env = env_mem_env(m)},
				    &(struct store_report){0}, &s),
			 VS_OK);
	return s;
}

#endif
