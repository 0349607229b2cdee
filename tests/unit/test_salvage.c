/*
 * test_salvage: stores damaged in every file, in every way, and what is saved:
 * everything when nothing is damaged, what verifies otherwise, and never a
 * wrong byte.
 */
#include "engine/base/env_overlay.h"
#include "engine/object/object_date.h"
#include "engine/object/object_recover.h"
#include "engine/repair/object_check.h"
#include "engine/repair/salvage.h"
#include "engine/snapshot/snapshots.h"
#include "engine/store/read/read.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/store_files.h"
#include "engine/tree/tree_page.h"
#include "tests/lib/verify.h"
#include "tests/lib/work.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <cmocka.h>

#define FILES_MAX 64
#define DATE_NS (1000 * OBJECT_DATE_TICK_NS)

static void ignore(void *arg, const char *text)
{
	(void)arg;
	if (getenv("VS_VERBOSE"))
		print_message("  %s\n", text);
}

/* Salvage m into a new store and mend it; it is then open and sound.  NULL:
 * nothing was saved. */
static struct store *save(struct env_mem *m, struct env_mem *to, struct salvage_result *r)
{
	const struct object_check_config check = {.mend = true, .say = ignore};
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

static uint64_t digest_of(struct store *s)
{
	struct model model;
	uint64_t digest;

	model_init(&model);
	assert_int_equal(model_load(&model, s), VS_OK);
	digest = model_digest(&model);
	model_fini(&model);
	return digest;
}

/* A store in the middle of its work, with a checkpoint and a log behind it. */
static struct work *busy(uint64_t seed)
{
	struct work *w = work_new(seed);

	for (int i = 0; i < 250; i++)
		assert_int_equal(work_do(w, i == 150 ? WORK_CHECKPOINT : work_random_op(w, 1)),
				 VS_OK);
	assert_int_equal(store_sync(w->s, store_last_index(w->s)), VS_OK);
	return w;
}

/* What the store holds once its sessions are over. */
static struct model expected(struct work *w)
{
	const struct object_check_config check = {.mend = true, .say = ignore};
	struct object_check_result r;
	struct work *copy = work_fork(w);
	struct model model;
	enum vs_err err;

	assert_true(work_open(copy, true, &err));
	assert_int_equal(err, VS_OK);
	assert_int_equal(object_sweep_sessions(store_keyspace(copy->s), 0), VS_OK);
	assert_int_equal(object_check(copy->s, &check, &r), VS_OK);
	model_init(&model);
	assert_int_equal(model_load(&model, copy->s), VS_OK);
	work_free(copy);
	return model;
}

static void test_whole(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 8; seed++) {
		struct work *w = busy(seed);
		struct env_mem *to = env_mem_new(seed);
		struct model want = expected(w);
		struct salvage_result r;
		struct store *s;

		work_crash(w, ENV_MEM_KEEP, 1);
		s = save(w->m, to, &r);
		assert_non_null(s);
		assert_true(!r.lost_pages && !r.lost_chunks && r.entries > 0);
		if (digest_of(s) != model_digest(&want))
			fail_msg("seed %d: something else was saved", (int)seed);
		assert_int_equal(store_close(s), VS_OK);
		model_fini(&want);
		env_mem_free(to);
		work_free(w);
	}
}

/* --- damage --- */

struct files {
	char name[FILES_MAX][64];
	uint64_t size[FILES_MAX];
	uint32_t count;
};

static void note_file(void *arg, const char *name, uint64_t size)
{
	struct files *f = arg;

	if (f->count < FILES_MAX && size && strlen(name) < 64) {
		memcpy(f->name[f->count], name, strlen(name) + 1);
		f->size[f->count++] = size;
	}
}

/*
 * Every file that was saved under its name is as it was at some time: whole, or
 * its damaged part cannot be read.  Counts those that are as they were last.
 */
static uint32_t compare(struct store *s, struct model *want)
{
	uint32_t same = 0;

	for (uint32_t i = 0; i < want->entries; i++) {
		const struct model_entry *e = &want->entry[i];
		struct model_object *o = model_object(want, e->object);
		struct model_content *c =
			o && o->o.content ? model_content(want, o->o.content) : NULL;
		struct object_entry found;
		struct object_raw raw;
		struct object now;
		uint8_t *b;
		enum vs_err err;

		if (!o || !S_ISREG(o->o.mode) ||
		    object_lookup(store_keyspace(s), e->bucket, bytes_of(e->name, e->len),
				  &found) ||
		    found.object != e->object ||
		    object_get(store_keyspace(s), found.object, &raw, &now))
			continue;
		if (now.change != o->o.change || now.content != o->o.content)
			continue; /* an older state, from before the damage */
		if (!c || !now.size) {
			same++;
			continue;
		}
		b = malloc(now.size);
		assert_non_null(b);
		err = object_read(store_keyspace(s), now.content, 0, b, now.size);
		if (!err) {
			size_t n = now.size < c->blocks * OBJECT_BLOCK ? now.size
								       : c->blocks * OBJECT_BLOCK;

			if (memcmp(b, c->data, n) != 0)
				fail_msg("object %d was saved with other bytes", (int)e->object);
			same++;
		} else {
			assert_int_equal(err, VS_ERR_CORRUPT_CHUNK);
		}
		free(b);
	}
	return same;
}

static void test_damaged(void **state)
{
	uint64_t saved = 0, all = 0, none = 0, runs = 0;
	struct rnd rnd = rnd_of(4);

	(void)state;
	for (uint64_t seed = 1; seed <= 4; seed++) {
		struct work *w = busy(seed);
		struct files files = {.count = 0};
		struct model want = expected(w);
		uint32_t most;

		work_crash(w, ENV_MEM_KEEP, 1);
		{
			struct env_mem *to = env_mem_new(1);
			struct salvage_result r;
			struct store *s = save(w->m, to, &r);

			most = compare(s, &want);
			assert_int_equal(store_close(s), VS_OK);
			env_mem_free(to);
		}
		env_mem_each_file(w->m, note_file, &files);
		for (uint32_t i = 0; i < files.count * 4; i++) {
			struct env_mem *m = env_mem_clone(w->m), *to = env_mem_new(i);
			const char *name = files.name[i / 4];
			struct salvage_result r;
			struct store *s;

			if (i % 4 == 0)
				assert_int_equal(env_mem_env(m)->ops->unlink(env_mem_env(m), name),
						 VS_OK);
			for (uint32_t n = 0; n < (i % 4 == 1 ? 1 : i % 4 == 2 ? 10 : 0); n++)
				assert_true(env_mem_flip(m, name,
							 rnd_below(&rnd, files.size[i / 4]), 0x10));
			if (i % 4 == 3)
				assert_true(env_mem_flip(m, name,
							 rnd_below(&rnd, files.size[i / 4] < 8192
										 ? files.size[i / 4]
										 : 8192),
							 0xff));
			if (getenv("VS_VERBOSE"))
				print_message("seed %d: %s in way %u\n", (int)seed, name, i % 4);
			s = save(m, to, &r);
			runs++;
			if (s) {
				saved += compare(s, &want);
				all += most;
				assert_int_equal(store_close(s), VS_OK);
			} else {
				/* only the tree says what belongs where */
				assert_string_equal(name, "tree");
				none++;
			}
			env_mem_free(to);
			env_mem_free(m);
		}
		model_fini(&want);
		work_free(w);
	}
	print_message("%d stores: %d of %d files as they were; nothing of %d\n", (int)runs,
		      (int)saved, (int)all, (int)none);
	assert_true(saved > all * 8 / 10 && none <= runs / 16);
}

/* A segment's first record repeats what its header says. */
static void test_unreadable_segment_header_loses_nothing(void **state)
{
	struct work *w = busy(1);
	struct files files = {.count = 0};
	struct model want = expected(w);
	struct env_mem *to = env_mem_new(1);
	struct salvage_result r;
	struct store *s;
	uint32_t broken = 0;
	enum vs_err err;

	(void)state;
	work_crash(w, ENV_MEM_KEEP, 1);
	env_mem_each_file(w->m, note_file, &files);
	for (uint32_t i = 0; i < files.count; i++) {
		uint64_t first = 0;

		env_mem_peek(w->m, files.name[i], &first, sizeof first, ENV_MEM_BLOCK);
		if (first && !strncmp(files.name[i], "log/", 4))
			broken += env_mem_break_block(w->m, files.name[i], 0);
	}
	assert_true(broken > 1);
	s = save(w->m, to, &r);
	assert_non_null(s);
	assert_true(!r.lost_chunks && r.entries > 0);
	assert_int_equal(digest_of(s), model_digest(&want));
	assert_int_equal(store_close(s), VS_OK);
	assert_true(work_open(w, true, &err));
	assert_int_equal(err, VS_OK);
	assert_false(store_start_is_damaged(w->s, env_mem_env(w->m)));
	for (uint32_t i = 0; i < files.count; i++)
		if (!strncmp(files.name[i], "log/", 4)) {
			env_mem_break_block(w->m, files.name[i], 0);
			env_mem_poke(w->m, files.name[i], (char[8]){0}, 8, ENV_MEM_BLOCK);
		}
	assert_true(store_start_is_damaged(w->s, env_mem_env(w->m)));
	model_fini(&want);
	env_mem_free(to);
	work_free(w);
}

/* A closed store of many leaves, and its last checkpoint. */
static struct env_mem *many_keys(uint32_t count, struct superblock *sb)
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

/* The first leaf is damaged too, so the others need the references in their parent. */
static void test_damaged_branch(void **state)
{
	static const struct {
		uint32_t off, lost_leaves;
	} flips[] = {{0, 0},
		     {4, 0},
		     {7, 0},
		     {TPAGE_HEAD + 7, 1},
		     {TREE_PAGE / 2, 0},
		     {TREE_PAGE - 1, 1}};
	const uint32_t count = 300, leaf_keys = TREE_PAGE / 1000;
	static uint8_t root[TREE_PAGE];

	(void)state;
	for (size_t i = 0; i < sizeof flips / sizeof *flips; i++) {
		struct superblock sb;
		struct env_mem *m = many_keys(count, &sb), *to = env_mem_new(2);
		struct salvage_result r;
		struct store *s;

		assert_int_equal(sb.tree.height, 2);
		assert_true(
			env_mem_peek(m, "tree", root, TREE_PAGE, sb.tree.root.page * TREE_PAGE));
		assert_true(env_mem_flip(m, "tree",
					 tpage_child(root, 0).page * TREE_PAGE + TPAGE_HEAD, 1));
		assert_true(env_mem_flip(m, "tree", sb.tree.root.page * TREE_PAGE + flips[i].off,
					 0x40));
		s = save(m, to, &r);
		assert_int_equal(r.lost_pages, 1);
		assert_in_range(r.pairs, count - (1 + flips[i].lost_leaves) * leaf_keys,
				sb.counters.keys - 1);
		assert_int_equal(store_close(s), VS_OK);
		env_mem_free(to);
		env_mem_free(m);
	}
}

static void test_leaves_survive_a_lost_root(void **state)
{
	(void)state;
	for (int bitmap_too = 0; bitmap_too < 2; bitmap_too++) {
		struct superblock sb;
		struct env_mem *m = many_keys(300, &sb), *to = env_mem_new(2);
		struct salvage_result r;
		struct store *s;

		for (uint32_t off = 0; off < TREE_PAGE; off++)
			assert_true(
				env_mem_flip(m, "tree", sb.tree.root.page * TREE_PAGE + off, 0x55));
		if (bitmap_too)
			assert_true(env_mem_flip(m, "tree", sb.tree.bitmap[0].page * TREE_PAGE + 40,
						 1));
		s = save(m, to, &r);
		assert_int_equal(r.pairs, sb.counters.keys);
		assert_int_equal(store_close(s), VS_OK);
		env_mem_free(to);
		env_mem_free(m);
	}
}

/* A closed store whose objects fill several leaves; *last is the highest of their ids. */
static struct env_mem *many_objects(uint32_t count, uint64_t *last)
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

		assert_int_equal(store_new_ids(s, 1, last), VS_OK);
		object_set_date(&o, DATE_NS, OBJECT_ORIGIN_CURRENT);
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
static void damage_leaf_of(struct env_mem *m, const struct key *k)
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

static void log_as_member(struct store *s, const struct txn *t)
{
	struct store_stats stats;
	struct replog_entry e = {.type = LOG_TXN, .meta = bytes_of(t->buf, t->len)};

	store_stats(s, &stats);
	e.index = stats.last_index + 1;
	e.term = stats.term;
	assert_int_equal(replog_room(s, replog_payload_len((uint32_t)t->len, 0), 1, false), VS_OK);
	assert_int_equal(replog_write(s, &(struct replog_write){.entries = &e, .count = 1}), VS_OK);
	assert_int_equal(replog_sync(s), VS_OK);
}

/* The log has a chmod of two objects, and then the first one's page is lost. */
static struct env_mem *crash_after_change(bool member, uint64_t *last)
{
	struct env_mem *closed = many_objects(OBJECTS, last), *crashed;
	const struct store_config sc = {.env = env_mem_env(closed),
					.cache_bytes = WORK_CACHE,
					.member = member};
	struct txn_result result;
	struct store *s;
	struct key lost;
	struct txn t;

	assert_int_equal(store_open(&sc, &(struct store_report){0}, &s), VS_OK);
	txn_init(&t);
	for (uint64_t id = *last - OBJECTS / 2; id <= *last; id += OBJECTS / 2) {
		struct object_raw raw;
		struct object o;

		assert_int_equal(object_get(store_keyspace(s), id, &raw, &o), VS_OK);
		o.mode |= 0600;
		object_txn_put(&t, id, &o, &raw);
	}
	if (member) {
		log_as_member(s, &t);
	} else {
		assert_int_equal(store_propose(s, &t, &result), VS_OK);
		assert_int_equal(keyspace_sync(store_keyspace(s), result.index), VS_OK);
	}
	txn_fini(&t);
	crashed = env_mem_clone(closed);
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(closed);
	key_u64(&lost, KEY_OBJECT, *last - OBJECTS / 2);
	damage_leaf_of(crashed, &lost);
	return crashed;
}

static void test_a_change_of_a_lost_key_spares_the_others(void **state)
{
	uint64_t last = 0;
	struct env_mem *m = crash_after_change(false, &last), *to = env_mem_new(2);
	struct store *s = save(m, to, &(struct salvage_result){0});
	struct object_raw raw;
	struct object o;

	(void)state;
	for (uint64_t id = last - OBJECTS / 2; id <= last; id += OBJECTS / 2) {
		assert_int_equal(object_get(store_keyspace(s), id, &raw, &o), VS_OK);
		assert_int_equal(o.mode, S_IFREG | 0600);
	}
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(to);
	env_mem_free(m);
}

enum { BLOCKS = 1200 };

/* Store up to four blocks of the file from block n on, with a byte that is not 0. */
static void write_blocks(struct store *s, uint64_t id, uint64_t n, uint32_t count)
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
static void take_checkpoints(struct store *s)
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
static struct env_mem *crash(struct store *s, struct env_mem *m)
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

static struct env_mem *crash_and_lose(struct store *s, struct env_mem *m, const struct key *lost)
{
	struct env_mem *crashed = crash(s, m);

	damage_leaf_of(crashed, lost);
	return crashed;
}

static struct store *open_on(struct env_mem *m)
{
	struct store *s;

	assert_int_equal(store_open(&(struct store_config){.env = env_mem_env(m)},
				    &(struct store_report){0}, &s),
			 VS_OK);
	return s;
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
	const struct object_aside saved = {ASIDE_NEXT, id, .content = id,
					   .size = BLOCKS * (uint64_t)OBJECT_BLOCK};
	struct store *s = open_on(m);
	struct key lost;
	struct txn t;

	(void)state;
	for (uint64_t n = 0; n < BLOCKS; n++)
		write_blocks(s, id, n, 1);
	txn_init(&t);
	object_txn_put(&t, id, &(struct object){.mode = S_IFREG, .nlink = 1}, NULL);
	object_txn_aside(&t, SESSION, id, &saved);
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
	assert_int_equal(snapshot_create(s, bytes_text("s"), 0, &(struct snapshot_record){0}),
			 VS_OK);
	take_checkpoints(s);
	write_blocks(s, id, 0, 1);
	assert_int_equal(snapshot_delete(s, bytes_text("s")), VS_OK);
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

/* With all keys, the log's changes release their chunks as usual. */
static void test_a_lost_root_leaves_no_wrong_counts(void **state)
{
	uint64_t id = 0;
	struct env_mem *m = many_objects(OBJECTS, &id), *to = env_mem_new(2);
	struct salvage_config config = {.to = env_mem_env(to), .say = ignore};
	static const uint8_t zeros[TREE_PAGE];
	static uint8_t page[TREE_PAGE];
	struct store *s = open_on(m);
	struct salvage_result r;
	struct store_stats stats;

	(void)state;
	write_blocks(s, id, 0, 1);
	take_checkpoints(s);
	write_blocks(s, id, 0, 1);
	m = crash(s, m);
	for (uint64_t n = 0; env_mem_peek(m, "tree", page, TREE_PAGE, n * TREE_PAGE); n++)
		if (!tpage_verify(page, n) && tpage_level(page))
			assert_true(env_mem_poke(m, "tree", zeros, TREE_PAGE, n * TREE_PAGE));
	config.from = env_mem_env(m);
	assert_int_equal(salvage(&config, &r), VS_OK);
	assert_int_equal(r.lost_pages, 1);
	assert_int_equal(store_build_release(config.to), VS_OK);
	s = open_on(to);
	store_stats(s, &stats);
	assert_int_equal(stats.live_bytes, OBJECT_BLOCK);
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(to);
	env_mem_free(m);
}

static void note_failed_changes(void *arg, const char *text)
{
	*(bool *)arg |= strstr(text, "because of lost pages (1)") != NULL;
}

static void test_a_member_reports_changes_that_fail(void **state)
{
	struct env_mem *m = crash_after_change(true, &(uint64_t){0}), *to = env_mem_new(2);
	bool is_reported = false;
	const struct salvage_config config = {.from = env_mem_env(m),
					      .to = env_mem_env(to),
					      .say = note_failed_changes,
					      .arg = &is_reported};

	(void)state;
	assert_int_equal(salvage(&config, &(struct salvage_result){0}), VS_OK);
	assert_true(is_reported);
	env_mem_free(to);
	env_mem_free(m);
}

static void test_lost_attributes_end_public_read(void **state)
{
	static const uint8_t value[1000];

	(void)state;
	for (int loses_attributes = 0; loses_attributes < 2; loses_attributes++) {
		uint64_t last = 0;
		struct env_mem *m = many_objects(OBJECTS, &last), *to = env_mem_new(2);
		const struct store_config sc = {.env = env_mem_env(m), .cache_bytes = WORK_CACHE};
		struct key_pair pair;
		struct key grant, lost;
		struct store *s;

		assert_int_equal(store_open(&sc, &(struct store_report){0}, &s), VS_OK);
		key_u64_name(&grant, KEY_XATTR, OBJECT_ROOT, bytes_text(KEY_XATTR_PUBLIC));
		assert_int_equal(keyspace_put_from_reserve(store_keyspace(s), &grant,
							   bytes_of(value, 2)),
				 VS_OK);
		for (uint64_t id = last - 50; id <= last; id++) {
			key_u64_name(&lost, KEY_XATTR, id, bytes_text("user.s3.private"));
			assert_int_equal(keyspace_put_from_reserve(store_keyspace(s), &lost,
								   bytes_of(value, sizeof value)),
					 VS_OK);
		}
		assert_int_equal(store_checkpoint(s, NULL), VS_OK);
		assert_int_equal(store_close(s), VS_OK);
		if (!loses_attributes)
			key_u64(&lost, KEY_OBJECT, last - OBJECTS / 2);
		damage_leaf_of(m, &lost);
		s = save(m, to, &(struct salvage_result){0});
		assert_int_equal(keyspace_find(store_keyspace(s), &grant, &pair),
				 loses_attributes ? VS_ERR_NOENT : VS_OK);
		assert_int_equal(store_close(s), VS_OK);
		env_mem_free(to);
		env_mem_free(m);
	}
}

static void test_no_id_is_given_out_again(void **state)
{
	const uint32_t count = 400;
	uint64_t last = 0, lost_pages = 0;
	struct env_mem *whole = many_objects(count, &last);
	uint8_t byte;

	(void)state;
	for (uint64_t off = 0; env_mem_peek(whole, "tree", &byte, 1, off); off += TREE_PAGE) {
		struct env_mem *m = env_mem_clone(whole), *to = env_mem_new(2);
		struct salvage_result r;
		struct object_raw raw;
		struct object o;
		struct store *s;

		assert_true(env_mem_flip(m, "tree", off + TREE_PAGE - 1, 0x40));
		s = save(m, to, &r);
		assert_non_null(s);
		lost_pages += r.lost_pages;
		/* The repair makes lost+found for them, which must take the place of none. */
		if (!object_get(store_keyspace(s), last - count + 1, &raw, &o))
			assert_true(S_ISREG(o.mode));
		assert_int_equal(store_close(s), VS_OK);
		env_mem_free(to);
		env_mem_free(m);
	}
	assert_true(lost_pages > 2);
	env_mem_free(whole);
}

static void test_lost_and_found_keeps_the_date(void **state)
{
	uint64_t id = 0;
	struct env_mem *m = many_objects(1, &id), *to = env_mem_new(2);
	struct salvage_result r;
	struct store *s = save(m, to, &r);
	struct object_raw raw;
	struct object o;

	(void)state;
	assert_non_null(s);
	assert_int_equal(object_get(store_keyspace(s), id, &raw, &o), VS_OK);
	assert_true(o.change > 0);
	assert_true(object_date(&o).is_stored);
	assert_int_equal(object_date(&o).time_ns, DATE_NS);
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(to);
	env_mem_free(m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_whole),
		cmocka_unit_test(test_damaged),
		cmocka_unit_test(test_unreadable_segment_header_loses_nothing),
		cmocka_unit_test(test_damaged_branch),
		cmocka_unit_test(test_leaves_survive_a_lost_root),
		cmocka_unit_test(test_a_change_of_a_lost_key_spares_the_others),
		cmocka_unit_test(test_a_change_beside_lost_extents_leaves_no_zeros),
		cmocka_unit_test(test_a_content_without_a_record_has_no_zeros_either),
		cmocka_unit_test(test_an_unfinished_version_has_no_zeros_either),
		cmocka_unit_test(test_a_deleted_snapshot_takes_no_live_data),
		cmocka_unit_test(test_a_damaged_block_costs_only_itself),
		cmocka_unit_test(test_a_segment_outlasts_its_start),
		cmocka_unit_test(test_a_short_segment_is_read_and_reported),
		cmocka_unit_test(test_a_lost_root_leaves_no_wrong_counts),
		cmocka_unit_test(test_a_member_reports_changes_that_fail),
		cmocka_unit_test(test_lost_attributes_end_public_read),
		cmocka_unit_test(test_no_id_is_given_out_again),
		cmocka_unit_test(test_lost_and_found_keeps_the_date),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
