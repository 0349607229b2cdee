/*
 * test_object_check: a store is broken in many small ways, one transaction
 * each; each is found and repaired, and what was not broken stays as it is.
 */
#include "engine/object/object_acl.h"
#include "engine/repair/object_check.h"
#include "engine/store/store_count.h"
#include "tests/lib/verify.h"
#include "tests/lib/work.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <cmocka.h>

struct said {
	char text[512]; /* the last one */
	uint32_t count;
};

static void say(void *arg, const char *text)
{
	struct said *s = arg;

	snprintf(s->text, sizeof s->text, "%s", text);
	s->count++;
}

static struct object_check_result check(struct store *s, bool repair, struct said *said)
{
	const struct object_check_config config = {.repair = repair, .say = say, .arg = said};
	struct object_check_result r;

	said->count = 0;
	assert_int_equal(object_check(s, &config, &r), VS_OK);
	return r;
}

static void sound(struct store *s)
{
	struct said said = {.count = 0};
	struct object_check_result r = check(s, false, &said);
	char why[256];

	if (r.errors)
		fail_msg("%s", said.text);
	assert_int_equal(store_count(s, say, &said), VS_OK);
	if (said.count)
		fail_msg("%s", said.text);
	if (!verify_store(s, why, sizeof why))
		fail_msg("%s", why);
}

/* --- ways to break it: a key of a kind is changed by one transaction --- */

struct pick {
	struct key k;
	uint8_t v[OBJECT_RECORD_MAX];
	size_t len, left;
	bool file; /* 'O': only files that have a name */
};

static bool take(void *arg, struct bytes key, struct bytes value)
{
	struct pick *p = arg;
	struct object o;

	if (p->file && (object_decode(value, &o) || !S_ISREG(o.mode) || !o.nlink || o.session))
		return true;
	if (value.len > sizeof p->v)
		return true;
	memcpy(p->k.b, key.p, key.len);
	p->k.len = (uint16_t)key.len;
	memcpy(p->v, value.p, value.len);
	p->len = value.len;
	return p->left-- > 0;
}

static bool pick(struct store *s, enum key_kind kind, size_t nth, bool file, struct pick *p)
{
	struct key prefix;

	*p = (struct pick){.left = nth, .file = file};
	key_kind(&prefix, kind);
	assert_int_equal(store_scan(s, NULL, &prefix, &prefix, take, p), VS_OK);
	return p->k.len != 0;
}

static void change(struct store *s, const struct key *k, struct bytes value)
{
	struct txn_result res;
	struct txn t;

	txn_init(&t);
	if (value.p)
		txn_put(&t, k, value);
	else
		txn_del(&t, k);
	assert_int_equal(store_propose(s, &t, &res), VS_OK);
	txn_fini(&t);
}

static void drop_pair(struct store *s, const struct pick *p)
{
	change(s, &p->k, bytes_of(NULL, 0));
}

static void change_field(struct store *s, const struct pick *p, uint32_t off)
{
	uint8_t v[OBJECT_RECORD_MAX];

	memcpy(v, p->v, p->len);
	put_le64(v + off, get_le64(v + off) + 3);
	change(s, &p->k, bytes_of(v, p->len));
}

static void change_links(struct store *s, const struct pick *p)
{
	change_field(s, p, OBJECT_OFF_NLINK);
}

static void change_alloc(struct store *s, const struct pick *p)
{
	change_field(s, p, OBJECT_OFF_ALLOC);
}

static void change_entries(struct store *s, const struct pick *p)
{
	struct key k;

	(void)p;
	key_u64(&k, KEY_OBJECT, OBJECT_ROOT);
	{
		struct pick root = {.k = k};

		assert_int_equal(store_get(s, &k, root.v, sizeof root.v, &root.len), VS_OK);
		change_field(s, &root, OBJECT_OFF_ENTRIES);
	}
}

/* One reference too many, or the last one gone. */
static void change_refs(struct store *s, const struct pick *p)
{
	struct txn_result res;
	struct txn t;

	txn_init(&t);
	txn_ref(&t, &p->k, 2);
	assert_int_equal(store_propose(s, &t, &res), VS_OK);
	txn_fini(&t);
}

static void add_nonsense(struct store *s, const struct pick *p)
{
	struct key k;

	(void)p;
	key_u64_u64(&k, KEY_DIRENT, OBJECT_ROOT, 77);
	change(s, &k, bytes_of("\x01\0\0\0\0\0\0\0\x08name", 13));
}

enum { CONTENT = 1 << 30, BLOCKS = 5 };

/* Store a chunk with one extent.  Returns its index. */
static uint64_t add_blocks(struct store *s, uint64_t first, uint32_t count)
{
	static const uint8_t data[BLOCKS * OBJECT_BLOCK];
	struct object_extent e = {first * OBJECT_BLOCK, (first + count) * OBJECT_BLOCK, 0, 0, 0};
	uint8_t v[OBJECT_EXTENT_BYTES];
	struct txn_result res;
	struct key k;
	struct txn t;

	txn_init(&t);
	t.data = bytes_of(data, count * (size_t)OBJECT_BLOCK);
	txn_chunk(&t, 0, (uint32_t)t.data.len, 1);
	assert_int_equal(store_propose(s, &t, &res), VS_OK);
	txn_fini(&t);
	e.index = res.index;
	object_extent_encode(&e, v);
	key_u64_u64(&k, KEY_EXTENT, CONTENT, e.end);
	change(s, &k, bytes_of(v, sizeof v));
	return res.index;
}

/* The repair of an earlier release marked a hole as lost, and then applied a write to it. */
static void the_older_of_overlapping_extents_gives_way(void **state)
{
	struct work *w = work_new(1);
	struct said said = {.count = 0};
	uint64_t index[BLOCKS];
	struct key k;

	(void)state;
	key_u64(&k, KEY_GARBAGE, CONTENT); /* its owner */
	change(w->s, &k, bytes_of("", 0));
	index[0] = index[2] = index[4] = add_blocks(w->s, 0, BLOCKS);
	index[1] = add_blocks(w->s, 1, 1);
	index[3] = add_blocks(w->s, 3, 1);
	assert_true(check(w->s, false, &said).errors > 0);
	assert_int_equal(check(w->s, true, &said).left, 0);
	sound(w->s);
	for (uint32_t n = 0; n < BLOCKS; n++) {
		struct object_extent e;
		struct pick p;

		assert_true(pick(w->s, KEY_EXTENT, n, false, &p));
		assert_int_equal(object_extent_decode(key_bytes(&p.k), bytes_of(p.v, p.len), &e),
				 VS_OK);
		assert_true(e.start == n * OBJECT_BLOCK && e.end == e.start + OBJECT_BLOCK);
		assert_true(e.index == index[n] && e.skip == (n % 2 ? 0 : e.start));
	}
	work_free(w);
}

/* A repair has lost the record of the directory that a pending file is in. */
static void a_session_key_that_cannot_be_swept_is_dropped(void **state)
{
	enum { SESSION = 7, DIR = 1 << 30, ID };
	const struct object o = {.mode = S_IFREG, .nlink = 1, .session = SESSION};
	const struct object_entry e = {ID, ID + 1, S_IFREG >> 12};
	struct work *w = work_new(1);
	struct txn_result res;
	struct key_pair pair;
	uint8_t place[17] = {[16] = 'f'};
	struct key k;
	struct txn t;

	(void)state;
	put_le64(place, DIR);
	key_u64_u64(&k, KEY_PENDING, SESSION, ID);
	txn_init(&t);
	object_txn_put(&t, ID, &o, NULL);
	object_txn_entry(&t, DIR, bytes_text("f"), &e);
	txn_put(&t, &k, bytes_of(place, sizeof place));
	assert_int_equal(store_propose(w->s, &t, &res), VS_OK);
	txn_fini(&t);
	assert_int_equal(object_sweep_sessions(store_keyspace(w->s), 0), VS_OK);
	assert_int_equal(keyspace_find(store_keyspace(w->s), &k, &pair), VS_ERR_NOENT);
	work_free(w);
}

enum { DIR_ID = 1 << 30, FILE_ID, OWNER = 1000 };

/* /dir/file, each with the ACLs that it can have. */
static struct work *small_tree(void)
{
	const struct object dir = {.flags = OBJECT_HAS_ACL | OBJECT_HAS_DEFACL,
				   .mode = S_IFDIR | 0775,
				   .nlink = 2,
				   .btime_ns = 1,
				   .parent = OBJECT_ROOT};
	const struct object file = {.flags = OBJECT_HAS_ACL, .mode = S_IFREG | 0664, .nlink = 1};
	const struct bytes acl = bytes_text("opaque");
	struct work *w = work_new(1);
	struct keyspace *ks = store_keyspace(w->s);
	struct txn t;

	txn_init(&t);
	object_txn_put(&t, DIR_ID, &dir, NULL);
	object_txn_put(&t, FILE_ID, &file, NULL);
	object_txn_entry(&t, OBJECT_ROOT, bytes_text("dir"),
			 &(struct object_entry){DIR_ID, DIR_ID + 10, S_IFDIR >> 12});
	object_txn_entry(&t, DIR_ID, bytes_text("file"),
			 &(struct object_entry){FILE_ID, FILE_ID + 10, S_IFREG >> 12});
	assert_int_equal(object_txn_xattr(ks, &t, DIR_ID, bytes_text(ACL_ACCESS), acl), VS_OK);
	assert_int_equal(object_txn_xattr(ks, &t, DIR_ID, bytes_text(ACL_DEFAULT), acl), VS_OK);
	assert_int_equal(object_txn_xattr(ks, &t, FILE_ID, bytes_text(ACL_ACCESS), acl), VS_OK);
	assert_int_equal(store_propose(w->s, &t, &(struct txn_result){0}), VS_OK);
	txn_fini(&t);
	assert_int_equal(check(w->s, true, &(struct said){.count = 0}).left, 0); /* the counts */
	return w;
}

static void lose(struct store *s, enum key_kind kind, uint64_t id, const char *name)
{
	struct key k;

	if (name)
		key_u64_name(&k, kind, id, bytes_text(name));
	else
		key_u64(&k, kind, id);
	change(s, &k, bytes_of(NULL, 0));
}

static struct object record_of(struct store *s, uint64_t id)
{
	struct object_raw raw;
	struct object o;

	assert_int_equal(object_get(store_keyspace(s), id, &raw, &o), VS_OK);
	o.tail = bytes_of(NULL, 0);
	return o;
}

static void expect_entry(struct store *s, uint64_t dir, const char *name, uint64_t id)
{
	struct object_entry e;

	assert_int_equal(object_lookup(store_keyspace(s), dir, bytes_text(name), &e), VS_OK);
	assert_int_equal(e.object, id);
}

static void paths_survive_lost_records_and_entries(void **state)
{
	enum { ROOT_RECORD = 1, DIR_RECORD = 2, DIR_ENTRY = 4, FILE_ENTRY = 8, ALL = 15 };

	(void)state;
	for (int lost = 1; lost <= ALL; lost++) {
		const struct object_check_config config = {.repair = true,
							   .uid = OWNER,
							   .say = say,
							   .arg = &(struct said){.count = 0}};
		struct work *w = small_tree();
		struct object_check_result r;
		struct object dir;

		if (lost & ROOT_RECORD)
			lose(w->s, KEY_OBJECT, OBJECT_ROOT, NULL);
		if (lost & DIR_RECORD)
			lose(w->s, KEY_OBJECT, DIR_ID, NULL);
		if (lost & DIR_ENTRY)
			lose(w->s, KEY_ENTRY, OBJECT_ROOT, "dir");
		if (lost & FILE_ENTRY)
			lose(w->s, KEY_ENTRY, DIR_ID, "file");
		assert_int_equal(object_check(w->s, &config, &r), VS_OK);
		assert_true(r.errors && !r.left);
		sound(w->s);
		expect_entry(w->s, OBJECT_ROOT, "dir", DIR_ID);
		expect_entry(w->s, DIR_ID, "file", FILE_ID);
		assert_int_equal(record_of(w->s, OBJECT_ROOT).entries, 1);
		dir = record_of(w->s, DIR_ID);
		assert_int_equal(dir.mode & 0777, lost & DIR_RECORD ? 0700 : 0775);
		assert_int_equal(dir.uid, lost & DIR_RECORD ? OWNER : 0);
		assert_true(dir.flags & OBJECT_HAS_DEFACL);
		work_free(w);
	}
}

static void a_content_without_a_record_goes_into_lost_and_found(void **state)
{
	struct work *w = small_tree();
	struct keyspace *ks = store_keyspace(w->s);
	struct said said = {.count = 0};
	struct object_entry dir, e;
	struct key_pair entry;
	struct object o;
	struct key k;

	(void)state;
	lose(w->s, KEY_OBJECT, FILE_ID, NULL);
	lose(w->s, KEY_XATTR, FILE_ID, ACL_ACCESS);
	(void)add_blocks(w->s, 0, 1);
	(void)add_blocks(w->s, 2, 3);
	assert_int_equal(check(w->s, true, &said).left, 0);
	sound(w->s);
	assert_int_equal(object_lookup(ks, OBJECT_ROOT, bytes_text("lost+found"), &dir), VS_OK);
	key_u64(&k, KEY_ENTRY, dir.object);
	assert_int_equal(keyspace_first(ks, &k, &k, &entry), VS_OK);
	assert_int_equal(object_entry_decode(pair_value(&entry), &e), VS_OK);
	o = record_of(w->s, e.object);
	assert_int_equal(o.content, CONTENT);
	assert_int_equal(o.size, 5 * OBJECT_BLOCK);
	assert_int_equal(o.mode, S_IFREG | 0600);
	work_free(w);
}

/* Nobody could change its mode afterwards. */
static void the_root_of_recovered_files_is_rebuilt_as_it_was(void **state)
{
	struct work *w = small_tree();
	struct txn t;

	(void)state;
	txn_init(&t);
	object_txn_entry(&t, OBJECT_RECOVERED_ROOT, bytes_text("link"),
			 &(struct object_entry){FILE_ID, FILE_ID + 11, S_IFREG >> 12});
	assert_int_equal(store_propose(w->s, &t, &(struct txn_result){0}), VS_OK);
	txn_fini(&t);
	assert_int_equal(check(w->s, true, &(struct said){.count = 0}).left, 0);
	expect_entry(w->s, OBJECT_RECOVERED_ROOT, "link", FILE_ID);
	assert_int_equal(record_of(w->s, OBJECT_RECOVERED_ROOT).mode, S_IFDIR | 0755);
	assert_int_equal(record_of(w->s, OBJECT_RECOVERED_ROOT).parent, OBJECT_ROOT);
	work_free(w);
}

static void nameless_files_go_only_into_a_private_directory(void **state)
{
	struct work *w = small_tree();
	struct object_entry e = {DIR_ID, DIR_ID + 10, S_IFDIR >> 12};
	struct key listed;
	struct txn t;
	char name[32];

	(void)state;
	lose(w->s, KEY_ENTRY, OBJECT_ROOT, "dir");
	txn_init(&t);
	object_txn_entry(&t, OBJECT_ROOT, bytes_text("lost+found"), &e);
	assert_int_equal(store_propose(w->s, &t, &(struct txn_result){0}), VS_OK);
	txn_fini(&t);
	lose(w->s, KEY_ENTRY, DIR_ID, "file");
	key_u64_u64(&listed, KEY_DIRENT, DIR_ID, FILE_ID + 10);
	change(w->s, &listed, bytes_of(NULL, 0));
	assert_int_equal(check(w->s, true, &(struct said){.count = 0}).left, 0);
	assert_int_equal(object_lookup(store_keyspace(w->s), OBJECT_ROOT,
				       bytes_text("lost+found.1"), &e),
			 VS_OK);
	snprintf(name, sizeof name, "#%d", FILE_ID);
	expect_entry(w->s, e.object, name, FILE_ID);
	work_free(w);
}

static void a_taken_name_in_lost_and_found_hides_no_file(void **state)
{
	struct work *w = small_tree();
	struct object_entry dir;
	struct key listed;
	struct txn t;
	char name[32];

	(void)state;
	lose(w->s, KEY_ENTRY, OBJECT_ROOT, "dir");
	key_u64_u64(&listed, KEY_DIRENT, OBJECT_ROOT, DIR_ID + 10);
	change(w->s, &listed, bytes_of(NULL, 0));
	assert_int_equal(check(w->s, true, &(struct said){.count = 0}).left, 0);
	assert_int_equal(object_lookup(store_keyspace(w->s), OBJECT_ROOT, bytes_text("lost+found"),
				       &dir),
			 VS_OK);
	lose(w->s, KEY_ENTRY, DIR_ID, "file");
	key_u64_u64(&listed, KEY_DIRENT, DIR_ID, FILE_ID + 10);
	change(w->s, &listed, bytes_of(NULL, 0));
	snprintf(name, sizeof name, "#%d", FILE_ID);
	txn_init(&t);
	object_txn_put(&t, FILE_ID + 1, &(struct object){.mode = S_IFREG, .nlink = 1}, NULL);
	object_txn_entry(&t, dir.object, bytes_text(name),
			 &(struct object_entry){FILE_ID + 1, FILE_ID + 11, S_IFREG >> 12});
	assert_int_equal(store_propose(w->s, &t, &(struct txn_result){0}), VS_OK);
	txn_fini(&t);
	assert_int_equal(check(w->s, true, &(struct said){.count = 0}).left, 0);
	expect_entry(w->s, dir.object, name, FILE_ID + 1);
	snprintf(name, sizeof name, "#%d.1", FILE_ID);
	expect_entry(w->s, dir.object, name, FILE_ID);
	work_free(w);
}

/* It could be neither found nor removed. */
static void a_pending_file_without_its_key_goes(void **state)
{
	struct work *w = small_tree();
	struct object o = record_of(w->s, FILE_ID);
	struct txn t;

	(void)state;
	o.session = 7;
	txn_init(&t);
	object_txn_put(&t, FILE_ID, &o, NULL);
	assert_int_equal(store_propose(w->s, &t, &(struct txn_result){0}), VS_OK);
	txn_fini(&t);
	assert_int_equal(check(w->s, true, &(struct said){.count = 0}).left, 0);
	sound(w->s);
	assert_int_equal(record_of(w->s, DIR_ID).entries, 0);
	work_free(w);
}

static void a_lost_acl_widens_no_access(void **state)
{
	struct work *w = small_tree();
	struct said said = {.count = 0};

	(void)state;
	lose(w->s, KEY_XATTR, FILE_ID, ACL_ACCESS);
	lose(w->s, KEY_XATTR, DIR_ID, ACL_DEFAULT);
	assert_int_equal(check(w->s, false, &said).errors, 2);
	assert_int_equal(check(w->s, true, &said).left, 0);
	sound(w->s);
	assert_int_equal(record_of(w->s, FILE_ID).mode, S_IFREG | 0600);
	assert_int_equal(record_of(w->s, FILE_ID).flags, 0);
	assert_int_equal(record_of(w->s, DIR_ID).mode, S_IFDIR | 0775);
	assert_int_equal(record_of(w->s, DIR_ID).flags, OBJECT_HAS_ACL);
	work_free(w);
}

static void test_broken_and_repaired(void **state)
{
	static const struct {
		enum key_kind kind;
		bool file;
		void (*how)(struct store *s, const struct pick *p);
		bool same; /* a repair brings back what was */
	} ways[] = {
		{KEY_ENTRY, false, drop_pair, true},    {KEY_DIRENT, false, drop_pair, true},
		{KEY_OBJECT, true, drop_pair, false},   {KEY_OBJECT, true, change_links, true},
		{KEY_OBJECT, true, change_alloc, true}, {KEY_OBJECT, true, change_entries, true},
		{KEY_CHUNK, false, change_refs, true},  {KEY_OBJECT, true, add_nonsense, true},
	};
	struct said said = {.count = 0};

	(void)state;
	for (uint64_t seed = 1; seed <= 12; seed++) {
		struct work *w = work_new(seed);

		for (int i = 0; i < 150; i++)
			assert_int_equal(work_do(w, work_random_op(w, 1)), VS_OK);
		assert_int_equal(object_sweep_sessions(store_keyspace(w->s), 0), VS_OK);
		/* links of directories are the file system's, which is not at work here */
		(void)check(w->s, true, &said);
		sound(w->s);
		for (size_t i = 0; i < sizeof ways / sizeof *ways; i++) {
			struct object_check_result r;
			struct model before, after;
			struct pick p;

			if (!pick(w->s, ways[i].kind, seed % 7, ways[i].file, &p))
				continue;
			model_init(&before);
			assert_int_equal(model_load(&before, w->s), VS_OK);
			ways[i].how(w->s, &p);
			r = check(w->s, false, &said);
			assert_true(r.errors > 0 && r.left == r.errors);
			r = check(w->s, true, &said);
			if (r.left)
				fail_msg("way %zu of seed %d: %s", i, (int)seed, said.text);
			sound(w->s);
			model_init(&after);
			assert_int_equal(model_load(&after, w->s), VS_OK);
			if (ways[i].same)
				assert_true(model_digest(&before) == model_digest(&after));
			model_fini(&before);
			model_fini(&after);
		}
		work_free(w);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_broken_and_repaired),
		cmocka_unit_test(paths_survive_lost_records_and_entries),
		cmocka_unit_test(a_content_without_a_record_goes_into_lost_and_found),
		cmocka_unit_test(the_root_of_recovered_files_is_rebuilt_as_it_was),
		cmocka_unit_test(nameless_files_go_only_into_a_private_directory),
		cmocka_unit_test(a_taken_name_in_lost_and_found_hides_no_file),
		cmocka_unit_test(a_pending_file_without_its_key_goes),
		cmocka_unit_test(a_lost_acl_widens_no_access),
		cmocka_unit_test(the_older_of_overlapping_extents_gives_way),
		cmocka_unit_test(a_session_key_that_cannot_be_swept_is_dropped),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
