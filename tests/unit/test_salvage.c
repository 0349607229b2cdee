/*
 * test_salvage: stores damaged in every file, in every way, and what is saved:
 * everything when nothing is damaged, what verifies otherwise, and never a
 * wrong byte.
 */
#include "tests/unit/test_salvage_util.h"

#define FILES_MAX 64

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
	const struct object_check_config check = {.repair = true, .say = ignore};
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
		const char *const names[] = {KEY_XATTR_PUBLIC, KEY_XATTR_POLICY, KEY_XATTR_MARK};
		struct key grant[3], lost;
		struct store *s;

		assert_int_equal(store_open(&sc, &(struct store_report){0}, &s), VS_OK);
		for (size_t n = 0; n < 3; n++) {
			key_u64_name(&grant[n], KEY_XATTR, OBJECT_ROOT, bytes_text(names[n]));
			assert_int_equal(keyspace_put_from_reserve(store_keyspace(s), &grant[n],
								   bytes_of(value, 2)),
					 VS_OK);
		}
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
		for (size_t n = 0; n < 3; n++)
			assert_int_equal(keyspace_find(store_keyspace(s), &grant[n], &pair),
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
		cmocka_unit_test(test_a_lost_root_leaves_no_wrong_counts),
		cmocka_unit_test(test_a_member_reports_changes_that_fail),
		cmocka_unit_test(test_lost_attributes_end_public_read),
		cmocka_unit_test(test_no_id_is_given_out_again),
		cmocka_unit_test(test_lost_and_found_keeps_the_date),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
