/*
 * test_tools_gateway: objects above the vfs: a put is one transaction, a listing has the order of
 * whole keys and a cost that depends on the page alone, and a reader gets one version.
 */
#include "tests/unit/test_fs_util.h"

#include "consensus/replica/replica_capture.h"
#include "engine/object/object_names.h"
#include "engine/store/store_int.h"
#include "fs/ops/vfs.h"
#include "fs/record/record.h"
#include "tools/s3/server/change.h"
#include "tools/s3/server/inspect.h"
#include "tools/s3/server/lifecycle.h"
#include "tools/s3/server/listing.h"
#include "tools/s3/server/sum.h"
#include "tools/s3/server/versions.h"

#include <stdlib.h>

#define BIG (3 * CHUNK + 100)
#define KEYS_MAX 200u
#define HOUR_NS INT64_C(3600000000000)

struct site {
	struct world w;
	struct actor a;
	uint64_t bucket;
};

static uint8_t data[BIG];

static void site_new(struct site *s, uint64_t seed)
{
	struct rnd r = rnd_of(seed);
	struct vfs_attr bucket;

	world_new(&s->w, seed);
	rnd_fill(&r, data, sizeof data);
	OK(vfs_make(s->w.fs, &s->w.c, OBJECT_ROOT, nm("bucket"), S_IFDIR | 0755, 0, &bucket));
	s->a = (struct actor){.fs = s->w.fs,
			      .call = {.uid = s->w.c.uid,
				       .gid = s->w.c.gid,
				       .umask = s->w.c.umask}};
	s->bucket = bucket.id;
	OK(actor_sync(&s->a));
}

static enum vs_err put_if(struct site *s, const char *key, size_t len, const char *if_match)
{
	const struct digest digest = {.md5 = {(uint8_t)len}};
	const struct change c = {.bucket = nm("bucket"),
				 .key = nm(key),
				 .if_match = if_match,
				 .digest = &digest};
	struct version v;
	struct sink sink;
	enum vs_err err;

	sink_init(&sink, &s->a, s->bucket);
	err = sink_write(&sink, bytes_of(data, len));
	if (!err)
		err = change_put(&s->a, &c, &sink, &v);
	sink_fini(&sink);
	return err ? err : actor_sync(&s->a);
}

/* -1: there is no such object. */
static int64_t size_of(struct site *s, const char *key)
{
	static uint8_t buf[BIG];
	struct source source;
	enum vs_err err = source_open(&s->a, s->bucket, nm(key), &source);

	if (err == VS_ERR_NOENT)
		return -1;
	OK(err);
	OK(source_read(&source, 0, buf, source.version.attr.size));
	assert_memory_equal(buf, data, source.version.attr.size);
	assert_true(source.version.has_digest);
	source_close(&source);
	return (int64_t)source.version.attr.size;
}

static uint64_t entries_of(struct site *s)
{
	struct files_attr attr;

	OK(files_stat(s->w.fs, s->bucket, &attr));
	return attr.size;
}

/* --- changes --- */

static void a_put_is_one_transaction(void **state)
{
	struct site s;
	uint64_t before;

	(void)state;
	site_new(&s, 1);
	before = replica_last_index(s.w.replica);
	assert_int_equal(put_if(&s, "a/b/c", 10, "*"), VS_ERR_NOENT);
	assert_int_equal(entries_of(&s), 0);
	OK(put_if(&s, "a/b/c", CHUNK, NULL));
	assert_int_equal(replica_last_index(s.w.replica), before + 1);
	assert_int_equal(put_if(&s, "a/b/c", 10, "\"other\""), VS_ERR_EXIST);
	assert_int_equal(put_if(&s, "a/b", 10, NULL), VS_ERR_ISDIR);
	assert_int_equal(put_if(&s, "a/b/c/d", 10, NULL), VS_ERR_NOTDIR);
	assert_int_equal(size_of(&s, "a/b/c"), CHUNK);
	OK(change_delete(&s.a, &(struct change){.bucket = nm("bucket"), .key = nm("a/b/c")}));
	assert_int_equal(entries_of(&s), 0);
	world_free(&s.w);
}

/* P1 and P2: the power fails at each write or sync of a put in turn. */
static void a_put_survives_power_loss_or_leaves_nothing(void **state)
{
	enum vs_err err = VS_ERR_STOPPED;

	(void)state;
	for (uint64_t at = 1; err; at++) {
		struct site s;
		int64_t size;

		site_new(&s, at);
		env_mem_fail_mask(s.w.env, ENV_MEM_CHANGES);
		env_mem_fail_at(s.w.env, at, ENV_MEM_FAIL_POWER);
		err = put_if(&s, "a/b/c", BIG, NULL);
		if (env_mem_is_off(s.w.env))
			world_revive(&s.w, ENV_MEM_LOSE);
		else
			world_crash(&s.w, ENV_MEM_LOSE);
		s.a.fs = s.w.fs;
		size = size_of(&s, "a/b/c");
		assert_true(size == BIG || (err && size == -1));
		assert_int_equal(entries_of(&s), size == BIG);
		world_free(&s.w);
	}
}

static void a_reader_gets_one_version(void **state)
{
	static uint8_t buf[BIG];
	struct source pinned, plain, later;
	struct vfs_handle *h;
	struct site s;

	(void)state;
	site_new(&s, 2);
	OK(put_if(&s, "k", BIG, NULL));
	OK(source_open(&s.a, s.bucket, nm("k"), &pinned));
	OK(source_open(&s.a, s.bucket, nm("k"), &plain));
	OK(source_pin(&pinned, s.bucket, 5000, BIG - 5000));
	OK(vfs_open(s.w.fs, &s.w.c, plain.version.attr.id, VFS_OPEN_WRITE, &h));
	OK(vfs_write(s.w.fs, &s.w.c, h, 6000, "new", 3, false));
	/* A draft does not show, but it has removed the MD5, and it holds off If-Match. */
	OK(source_open(&s.a, s.bucket, nm("k"), &later));
	OK(source_read(&later, 0, buf, BIG));
	assert_memory_equal(buf, data, BIG);
	assert_false(later.version.has_digest);
	assert_int_equal(put_if(&s, "k", 1, plain.version.etag), VS_ERR_EXIST);
	assert_int_equal(put_if(&s, "k", 1, later.version.etag), VS_ERR_BUSY);
	OK(vfs_flush(s.w.fs, &s.w.c, h));
	vfs_release(s.w.fs, h);
	assert_int_equal(put_if(&s, "k", 1, later.version.etag), VS_ERR_EXIST);
	assert_int_equal(source_read(&plain, 0, buf, BIG), VS_ERR_STALE);
	OK(put_if(&s, "k", 1, NULL));
	OK(source_read(&pinned, 5000, buf, BIG - 5000));
	assert_memory_equal(buf, data + 5000, BIG - 5000);
	source_close(&pinned);
	source_close(&plain);
	source_close(&later);
	world_free(&s.w);
}

static void no_write_follows_a_conditional_put(void **state)
{
	struct vfs_handle *h;
	struct files_attr attr;
	struct site s;

	(void)state;
	site_new(&s, 8);
	OK(put_if(&s, "k", 1, NULL));
	for (int conditional = 0; conditional < 2; conditional++) {
		OK(files_find(s.w.fs, s.bucket, nm("k"), &attr));
		OK(vfs_open(s.w.fs, &s.w.c, attr.id, VFS_OPEN_WRITE, &h));
		OK(put_if(&s, "k", 1, conditional ? "*" : NULL));
		assert_int_equal(vfs_write(s.w.fs, &s.w.c, h, 0, "x", 1, false),
				 conditional ? VS_ERR_LOST : VS_OK);
		vfs_release(s.w.fs, h);
	}
	world_free(&s.w);
}

static bool holds_segments(struct store *store)
{
	uint32_t count, holds = 0;
	struct log_segment *all = store_segments(store, &count);

	for (uint32_t n = 0; n < count; n++)
		holds += all[n].holds;
	free(all);
	return holds;
}

static void a_pin_of_many_extents_falls_back_to_a_file(void **state)
{
	enum { EXTENTS = CAPTURE_BYTES / 64, STEP = 2 * OBJECT_BLOCK, OFF = STEP + 1 };
	struct budget budget;
	struct vfs_handle *h;
	struct files_attr attr;
	struct source source[2];
	struct site s;
	char got[2];

	(void)state;
	site_new(&s, 9);
	OK(put_if(&s, "k", 0, NULL));
	OK(files_find(s.w.fs, s.bucket, nm("k"), &attr));
	OK(vfs_open(s.w.fs, &s.w.c, attr.id, VFS_OPEN_WRITE, &h));
	for (uint64_t n = 0; n < EXTENTS; n++)
		OK(vfs_write(s.w.fs, &s.w.c, h, n * STEP, "old", 3, false));
	OK(vfs_flush(s.w.fs, &s.w.c, h));
	budget_init(&budget, 1 << 20);
	for (int n = 0; n < 2; n++) {
		s.a.budget = n ? &budget : NULL;
		OK(source_open(&s.a, s.bucket, nm("k"), &source[n]));
		OK(source_pin(&source[n], s.bucket, OFF, source[n].version.attr.size - OFF));
	}
	assert_true(source[0].copy && source[1].pin && budget.used_bytes);
	OK(vfs_write(s.w.fs, &s.w.c, h, STEP, "new", 3, false));
	OK(vfs_flush(s.w.fs, &s.w.c, h));
	vfs_release(s.w.fs, h);
	for (int n = 0; n < 2; n++) {
		OK(source_read(&source[n], OFF, got, 2));
		assert_memory_equal(got, "ld", 2);
		source_close(&source[n]);
	}
	assert_int_equal(budget.used_bytes, 0);
	budget_fini(&budget);
	world_free(&s.w);
}

static void a_pin_outlasts_collection_and_writes_nothing(void **state)
{
	static uint8_t buf[BIG];
	struct source source;
	struct vfs_handle *h;
	struct site s;
	uint64_t before;

	(void)state;
	site_new(&s, 5);
	OK(put_if(&s, "k", BIG, NULL));
	before = replica_last_index(s.w.replica);
	OK(source_open(&s.a, s.bucket, nm("k"), &source));
	OK(source_pin(&source, s.bucket, 0, BIG));
	OK(source_read(&source, 0, buf, BIG));
	assert_int_equal(replica_last_index(s.w.replica), before);
	OK(vfs_open(s.w.fs, &s.w.c, source.version.attr.id, VFS_OPEN_WRITE | VFS_OPEN_TRUNC, &h));
	vfs_release(s.w.fs, h);
	for (uint32_t n = 0; n < 20; n++) { /* this would reuse the space of the deleted chunks */
		OK(put_if(&s, "other", BIG, NULL));
		OK(store_checkpoint(s.w.store, NULL));
	}
	memset(buf, 0, BIG);
	before = replica_last_index(s.w.replica);
	OK(source_read(&source, 0, buf, BIG));
	assert_memory_equal(buf, data, BIG);
	assert_int_equal(replica_last_index(s.w.replica), before);
	source_close(&source);
	assert_false(holds_segments(s.w.store));
	world_free(&s.w);
}

static void unaligned_ranges_share_their_chunks(void **state)
{
	static uint8_t buf[3 * BIG], wanted[3 * BIG];
	struct object_extent first, shared;
	struct source source;
	struct vfs_handle *h;
	struct version v;
	struct sink sink;
	struct site s;
	size_t got;

	(void)state;
	site_new(&s, 6);
	OK(put_if(&s, "part", BIG, NULL));
	OK(source_open(&s.a, s.bucket, nm("part"), &source));
	sink_init(&sink, &s.a, s.bucket);
	for (size_t off = 0; off < 3; off++) {
		memcpy(wanted + sink.size, data + off, BIG - off);
		OK(sink_copy(&sink, &source, off, BIG - off));
	}
	memcpy(wanted + sink.size, data, 3);
	OK(sink_copy(&sink, &source, 0, 3));
	OK(change_put(&s.a, &(struct change){.bucket = nm("bucket"), .key = nm("k")}, &sink, &v));
	sink_fini(&sink);
	source_close(&source);
	OK(object_extents(s.w.fs->keys, source.version.attr.content, 0, 1, &first, 1,
			  &(uint32_t){0}, &(bool){false}));
	OK(object_extents(s.w.fs->keys, v.attr.content, BIG, BIG + 1, &shared, 1, &(uint32_t){0},
			  &(bool){false}));
	assert_int_equal(shared.index, first.index);
	OK(change_delete(&s.a, &(struct change){.bucket = nm("bucket"), .key = nm("part")}));
	/* It is an ordinary file. */
	OK(vfs_open(s.w.fs, &s.w.c, v.attr.id, VFS_OPEN_WRITE, &h));
	for (size_t off = BIG - 10; off < sizeof wanted - 5000; off += CHUNK / 2) {
		memcpy(wanted + off, data, 5000);
		OK(vfs_write(s.w.fs, &s.w.c, h, off, data, 5000, false));
		OK(vfs_flush(s.w.fs, &s.w.c, h));
		OK(vfs_read(s.w.fs, h, 0, buf, sizeof buf, &got));
		assert_int_equal(got, sizeof buf);
		assert_memory_equal(buf, wanted, got);
	}
	vfs_release(s.w.fs, h);
	world_free(&s.w);
}

static void many_keys_go_in_few_transactions(void **state)
{
	static struct change changes[KEYS_MAX];
	static char keys[KEYS_MAX][32];
	enum vs_err outcomes[KEYS_MAX];
	struct site s;
	uint64_t before;

	(void)state;
	site_new(&s, 7);
	for (uint32_t n = 0; n < KEYS_MAX; n++) {
		snprintf(keys[n], sizeof *keys, n % 2 ? "job%u/out/k" : "job%u/", n / 2);
		changes[n] = (struct change){.bucket = nm("bucket"), .key = nm(keys[n])};
		OK(put_if(&s, keys[n], 1, NULL));
	}
	changes[1].if_match = "other";
	changes[3] = changes[5];
	before = replica_last_index(s.w.replica);
	OK(change_delete_many(&s.a, changes, KEYS_MAX, outcomes));
	assert_in_range(replica_last_index(s.w.replica) - before, 1, KEYS_MAX / 2);
	for (uint32_t n = 0; n < KEYS_MAX; n++) {
		assert_int_equal(outcomes[n], n == 1 ? VS_ERR_EXIST : VS_OK);
		assert_int_equal(size_of(&s, keys[n]), n == 1 || n == 3 ? 1 : -1);
	}
	assert_int_equal(entries_of(&s), 2);
	world_free(&s.w);
}

/* --- listings --- */

struct names {
	uint32_t count;
	char name[KEYS_MAX][16];
};

static void take_name(void *arg, struct bytes key, const struct version *v)
{
	struct names *n = arg;

	assert_true(n->count < KEYS_MAX);
	snprintf(n->name[n->count++], sizeof *n->name, "%s%s", (const char *)key.p, v ? "" : "*");
}

static void draw(struct rnd *r, char *out, uint64_t max_len)
{
	uint64_t len = rnd_below(r, max_len + 1);

	for (out[len] = 0; len; len--)
		out[len - 1] = "ab/-.0\xff/"[rnd_below(r, 8)];
}

static int compare_names(const void *a, const void *b)
{
	return strcmp(a, b);
}

/* S3's definition, on the sorted keys. */
static void expect(const struct names *keys, const struct listing_query *q, struct names *out)
{
	char last[16] = "";

	for (uint32_t n = 0; n < keys->count; n++) {
		struct bytes key = nm(keys->name[n]);
		size_t common;

		if (!bytes_starts(key, q->prefix))
			continue;
		common = listing_common_prefix(key, q->prefix, q->delimiter);
		key.len = common ? common : key.len;
		if (bytes_cmp(key, q->after) <= 0 || !bytes_cmp(key, nm(last)))
			continue;
		snprintf(last, sizeof last, "%.*s", (int)key.len, keys->name[n]);
		take_name(out, nm(last), common ? NULL : &(struct version){0});
	}
}

static void lists_as_s3_does(void **state)
{
	static const char *const delimiters[] = {"", "/", "-", "a/", "/b", "\xff"};
	static struct names keys, got, wanted;
	struct rnd r = rnd_of(3);
	char prefix[8], after[8];
	struct site s;
	bool more;

	(void)state;
	site_new(&s, 3);
	while (keys.count < KEYS_MAX) {
		char *key = keys.name[keys.count];

		draw(&r, key, 7);
		keys.count += !path_check_key(nm(key)) && size_of(&s, key) < 0 &&
			      !put_if(&s, key, 1, NULL);
	}
	qsort(keys.name, keys.count, sizeof *keys.name, compare_names);
	for (uint32_t round = 0; round < 3000; round++) {
		struct listing_query q = {.bucket = s.bucket, .each = take_name, .arg = &got};

		draw(&r, prefix, round % 4);
		draw(&r, after, round % 7);
		q.prefix = nm(prefix);
		q.after = nm(after);
		q.delimiter = nm(delimiters[rnd_below(&r, 6)]);
		q.max = (uint32_t)rnd_below(&r, KEYS_MAX);
		got.count = wanted.count = 0;
		OK(listing_run(&s.a, &q, &more));
		expect(&keys, &q, &wanted);
		assert_int_equal(more, wanted.count > q.max);
		assert_int_equal(got.count, more ? q.max : wanted.count);
		for (uint32_t n = 0; n < got.count; n++)
			assert_string_equal(got.name[n], wanted.name[n]);
	}
	world_free(&s.w);
}

/* Exchange the trees "a" and "z", and delete from the one that is being listed. */
static void exchange_trees(void *arg, struct bytes key, const struct version *v)
{
	struct site *s = arg;

	(void)v;
	if (key.len != 5 || memcmp(key.p, "a/d/1", 5) != 0)
		return;
	OK(vfs_rename(s->w.fs, &s->w.c, s->bucket, nm("a"), s->bucket, nm("z"),
		      VFS_RENAME_EXCHANGE));
	OK(change_delete(&s->a, &(struct change){.bucket = nm("bucket"), .key = nm("z/d/2")}));
}

static void remake_directory(void *arg, struct bytes key, const struct version *v)
{
	struct site *s = arg;

	(void)v;
	OK(change_delete(&s->a, &(struct change){.bucket = nm("bucket"), .key = key}));
	OK(put_if(s, key.p, 1, NULL));
}

static void a_listing_notices_a_replaced_directory(void **state)
{
	static const char *const keys[] = {"a/d/1", "a/d/2", "a/d/3", "a/d/4", "m/d/1",
					   "z/d/1", "z/d/2", "z/d/3", "z/d/4"};
	static const char *const prefixes[] = {"", "a/", "a/d/"};

	(void)state;
	for (uint32_t round = 0; round < 6; round++) {
		struct site s;
		struct listing_query q = {.prefix = nm(prefixes[round / 2]),
					  .max = round % 2 ? 2 : KEYS_MAX,
					  .each = remake_directory,
					  .arg = &s};
		bool more;

		site_new(&s, round);
		q.bucket = s.bucket;
		for (size_t n = 0; n < sizeof keys / sizeof *keys; n++)
			OK(put_if(&s, keys[n], 1, NULL));
		OK(listing_run(&s.a, &q, &more));
		q.each = exchange_trees;
		assert_int_equal(listing_run(&s.a, &q, &more), VS_ERR_CHANGED);
		world_free(&s.w);
	}
}

static void move_behind(void *arg, struct bytes key, const struct version *v)
{
	struct site *s = arg;
	struct files_attr to;

	(void)v;
	OK(files_find(s->w.fs, s->bucket, nm("a"), &to));
	if (!strcmp(key.p, "m"))
		OK(vfs_rename(s->w.fs, &s->w.c, s->bucket, nm("z"), to.id, nm("z"), 0));
}

static void a_listing_notices_a_move_behind_it(void **state)
{
	(void)state;
	for (uint32_t round = 0; round < 4; round++) {
		struct site s;
		struct listing_query q = {.prefix = nm(""),
					  .max = KEYS_MAX,
					  .each = move_behind,
					  .arg = &s,
					  .is_strict = round / 2};

		site_new(&s, round);
		q.bucket = s.bucket;
		OK(put_if(&s, "a/", 0, NULL));
		OK(put_if(&s, "m", 1, NULL));
		OK(put_if(&s, round % 2 ? "y/k" : "y", 1, NULL));
		OK(vfs_rename(s.w.fs, &s.w.c, s.bucket, nm("y"), s.bucket, nm("z"), 0));
		assert_int_equal(listing_run(&s.a, &q, &(bool){false}), VS_ERR_CHANGED);
		world_free(&s.w);
	}
}

static void a_date_of_an_unknown_version_is_void(void **state)
{
	struct object o = {.mode = S_IFREG, .ctime_ns = 7, .change = UINT64_MAX};

	(void)state;
	object_set_date(&o, OBJECT_DATE_TICK_NS);
	assert_int_equal(o.entries, 0x47fff);
	assert_int_equal(object_date(&o).time_ns, OBJECT_DATE_TICK_NS);
	o.entries |= 0x8000;
	assert_int_equal(object_date(&o).time_ns, 7);
}

static void version_2_of_a_digest_dates_a_copy_onto_itself(void **state)
{
	static const uint8_t unknown[] = {2, 0, 0, 9, 0, 0, 0, 0, 0, 0};
	static const uint8_t known[9 + 53] = {2, [3] = 9, [9] = 1, 5, [20] = 1, [26] = 0xab};
	const struct files_attr file = {.mode = S_IFREG,
					.size = 5,
					.date = {OBJECT_DATE_TICK_NS, .is_stored = true}};
	const int64_t copied_ns = 9 * OBJECT_DATE_TICK_NS;
	uint8_t buf[META_DIGEST_MAX];
	struct version v;

	(void)state;
	meta_version_of(&file, bytes_of(unknown, sizeof unknown), &v);
	assert_true(!v.has_digest && v.modified_ns == copied_ns);
	assert_int_equal(meta_digest_redated(NULL, &file, copied_ns, buf).len, sizeof unknown);
	assert_memory_equal(buf, unknown, sizeof unknown);
	meta_version_of(&file, bytes_of(known, sizeof known), &v);
	assert_true(v.has_digest && v.is_dated && v.modified_ns == copied_ns);
	assert_string_equal(v.etag, "\"ab000000000000000000000000000000\"");
	assert_int_equal(meta_digest_redated(&v.digest, &file, copied_ns, buf).len, sizeof known);
	assert_memory_equal(buf, known, sizeof known);
}

/* A keyspace that counts its gets, its seeks and the pairs that it shows. */
struct counter {
	struct keyspace *below;
	uint64_t count;
	keyspace_scan_fn each;
	void *arg;
};

static enum vs_err count_get(void *self, const struct key *k, void *buf, size_t cap, size_t *len)
{
	struct counter *c = self;

	c->count++;
	return keyspace_get(c->below, k, buf, cap, len);
}

static bool count_pair(void *self, struct bytes key, struct bytes value)
{
	struct counter *c = self;

	c->count++;
	return c->each(c->arg, key, value);
}

static enum vs_err count_scan(void *self, const struct key *prefix, const struct key *first,
			      keyspace_scan_fn each, void *arg)
{
	struct counter *c = self;

	*c = (struct counter){c->below, c->count + 1, each, arg};
	return keyspace_scan(c->below, prefix, first, count_pair, c);
}

static uint64_t cost_of_page(struct site *s, const char *prefix, const char *after)
{
	static const struct keyspace_ops ops = {.get = count_get, .scan = count_scan};
	static struct names got;
	struct counter c = {.below = s->w.fs->keys};
	struct keyspace counting = {&ops, &c};
	const struct listing_query q = {.bucket = s->bucket,
					.prefix = nm(prefix),
					.delimiter = nm("/"),
					.after = nm(after),
					.max = 99,
					.each = take_name,
					.arg = &got,
					.is_strict = true};
	bool more;

	got.count = 0;
	s->w.fs->keys = &counting;
	OK(listing_run(&s->a, &q, &more));
	s->w.fs->keys = c.below;
	assert_true(more && got.count == q.max);
	return c.count;
}

/* Only the index of names grows: all entries stand for one file. */
static void add_names(struct site *s, const struct key_pair *entry, uint32_t from, uint32_t to)
{
	struct txn_result result;
	struct txn t;

	txn_init(&t);
	for (uint32_t n = from; n < to; n++) {
		char name[16];
		struct key k;

		snprintf(name, sizeof name, "k%07u", n);
		key_u64_name(&k, KEY_ENTRY, s->bucket, nm(name));
		txn_put(&t, &k, pair_value(entry));
		if (n % 100 == 99) {
			OK(replica_propose(s->w.replica, &t, &result));
			txn_reset(&t);
		}
	}
	txn_fini(&t);
}

static void a_page_costs_the_same_among_a_million(void **state)
{
	struct key_pair entry;
	struct site s;
	struct key k;
	uint64_t cost;

	(void)state;
	site_new(&s, 4);
	world_down(&s.w);
	s.w.stepped = true; /* nobody else uses the keyspace */
	s.w.cache_bytes = 256u << 20;
	world_up(&s.w);
	s.a.fs = s.w.fs;
	OK(put_if(&s, "z", 1, NULL));
	key_u64_name(&k, KEY_ENTRY, s.bucket, nm("z"));
	OK(keyspace_find(s.w.fs->keys, &k, &entry));
	add_names(&s, &entry, 0, 1000);
	cost = cost_of_page(&s, "", "k0000500");
	assert_true(cost < 1000);
	add_names(&s, &entry, 1000, 1000000);
	assert_int_equal(cost_of_page(&s, "", "k0000500"), cost);
	assert_int_equal(cost_of_page(&s, "", "k0987654"), cost);
	assert_true(cost_of_page(&s, "k05", "") <= cost);
	OK(fs_free(s.w.fs));
	replica_close(s.w.replica);
	OK(store_close(s.w.store));
	env_mem_free(s.w.env);
}

/* --- versions --- */

static struct objects objects_of(struct site *s)
{
	struct files_attr dir;
	struct objects o;

	s->a.fs = s->w.fs;
	OK(files_stat(s->a.fs, s->bucket, &dir));
	OK(objects_load(&s->a, "bucket", &dir, &o));
	return o;
}

static struct objects versioned(struct site *s)
{
	const struct objects plain = objects_of(s);

	OK(versions_configure(&plain, (struct versioning){.state = VERSIONING_ENABLED}));
	OK(actor_sync(&s->a));
	return objects_of(s);
}

static enum vs_err put_version(struct objects *o, const char *key, size_t len, struct version *out)
{
	struct sink sink;
	enum vs_err err;

	*out = (struct version){.attr.id = 0};
	sink_init(&sink, o->actor, o->dir.id);
	err = sink_write(&sink, bytes_of(data, len));
	if (!err)
		err = objects_put(o, &(struct change){.bucket = nm("bucket"), .key = nm(key)},
				  &sink, out);
	sink_fini(&sink);
	return err;
}

static const char *long_key(void)
{
	static char key[600];

	return memset(key, '/', sizeof key - 1);
}

static void a_put_follows_its_bucket_into_versioning(void **state)
{
	struct objects stale;
	struct version v;
	struct site s;

	(void)state;
	site_new(&s, 1);
	stale = objects_of(&s);
	(void)versioned(&s);
	OK(put_version(&stale, "a/b", BIG, &v));
	assert_true(v.note.number == 1 && v.attr.size == BIG && !entries_of(&s));
	world_free(&s.w);
}

static void power_loss_leaves_a_whole_version_or_a_removable_bucket(void **state)
{
	enum vs_err err = VS_ERR_STOPPED;

	(void)state;
	for (uint64_t at = 1; err; at++) {
		char id[VERSIONS_ID_MAX];
		struct change c = {.key = nm(long_key())};
		struct objects o;
		struct version v;
		struct site s;
		bool is_acknowledged;

		site_new(&s, at);
		o = versioned(&s);
		env_mem_fail_mask(s.w.env, ENV_MEM_CHANGES);
		env_mem_fail_at(s.w.env, at, ENV_MEM_FAIL_POWER);
		err = put_version(&o, long_key(), BIG, &v);
		is_acknowledged = !err && !(err = actor_sync(&s.a));
		if (env_mem_is_off(s.w.env))
			world_revive(&s.w, ENV_MEM_LOSE);
		else
			world_crash(&s.w, ENV_MEM_LOSE);
		env_mem_fail_mask(s.w.env, 0);
		o = objects_of(&s);
		if (!o.ops->find(&o, c.key, NULL, &v)) {
			assert_int_equal(v.attr.size, BIG);
			assert_int_equal(o.ops->clear(&o), VS_ERR_NOTEMPTY);
			c.version = versions_id(&v.note, id);
			OK(o.ops->remove(&o, &c, &v.note));
		}
		assert_true(c.version || !is_acknowledged);
		OK(o.ops->clear(&o));
		assert_int_equal(put_version(&o, "k", 1, &v), VS_ERR_NXIO);
		OK(actor_remove(&s.a, OBJECT_ROOT, nm("bucket"), true, (struct vfs_condition){0}));
		world_free(&s.w);
	}
}

static void only_a_report_of_damage_names_a_version(void **state)
{
	char path[4096], wanted[4096];
	struct vfs_name next = {.is_dir = true};
	struct vfs_attr attr;
	struct objects o;
	struct version v;
	struct site s;
	uint64_t dir;

	(void)state;
	site_new(&s, 1);
	o = versioned(&s);
	OK(put_version(&o, long_key(), 1, &v));
	OK(vfs_lookup(s.w.fs, s.bucket, nm("."), &attr));
	for (next.id = dir = o.versioning.top; next.is_dir;) {
		dir = next.id;
		assert_int_equal(vfs_lookup(s.w.fs, dir, nm("."), &attr), VS_ERR_NOENT);
		OK(files_next_name(s.w.fs, dir, nm(""), &next));
	}
	assert_int_equal(next.id, v.attr.id);
	assert_int_equal(vfs_lookup(s.w.fs, v.attr.id, nm("."), &attr), VS_ERR_NOENT);
	OK(object_path_of(s.w.store, NULL, dir, bytes_of(next.text, next.len), path, sizeof path));
	snprintf(wanted, sizeof wanted, "(versions)/bucket/%s", long_key());
	assert_string_equal(path, wanted);
	world_free(&s.w);
}

static uint64_t cost_of_get(struct site *s, const struct objects *o)
{
	static const struct keyspace_ops ops = {.get = count_get, .scan = count_scan};
	struct counter c = {.below = s->w.fs->keys};
	struct keyspace counting = {&ops, &c};
	struct version v;

	s->w.fs->keys = &counting;
	OK(o->ops->find(o, nm("k"), NULL, &v));
	s->w.fs->keys = c.below;
	return c.count;
}

static void the_latest_version_costs_the_same_among_many(void **state)
{
	uint64_t among_ten = 0;
	struct objects o;
	struct version v;
	struct site s;

	(void)state;
	site_new(&s, 1);
	o = versioned(&s);
	for (uint32_t n = 1; n <= 2000; n++) {
		OK(put_version(&o, "k", 1, &v));
		if (n == 10)
			among_ten = cost_of_get(&s, &o);
	}
	assert_true(among_ten && v.note.number == 2000);
	assert_int_equal(cost_of_get(&s, &o), among_ten);
	world_free(&s.w);
}

/* --- lifecycle rules --- */

static void run_rules_for(struct site *s, struct lifecycle_worker *w, uint32_t hours)
{
	for (uint32_t n = 0; n < hours; n++) {
		(void)lifecycle_step(w, true);
		env_mem_advance(s->w.env, HOUR_NS);
	}
	(void)lifecycle_step(w, true);
}

/* The clocks of the world begin shortly after noon. */
static void rules_follow_running_time_but_no_jump(void **state)
{
	static const char rules[] = "<LifecycleConfiguration><Rule><Status>Enabled</Status>"
				    "<Expiration><Days>1</Days></Expiration></Rule>"
				    "</LifecycleConfiguration>";
	const struct actor_gate gate = {.timeout_ms = 0};
	struct lifecycle_worker w = {.actor.gate = &gate};
	struct site s;

	(void)state;
	site_new(&s, 1);
	w.actor.fs = s.w.fs;
	OK(buckets_set(&s.a, s.bucket, "bucket", BUCKET_LIFECYCLE, nm(rules)));
	OK(put_if(&s, "k", 1, NULL));
	run_rules_for(&s, &w, 35);
	assert_int_equal(size_of(&s, "k"), 1);
	run_rules_for(&s, &w, 1);
	assert_int_equal(size_of(&s, "k"), -1);
	OK(put_if(&s, "k", 1, NULL));
	env_mem_set_skew(s.w.env, 400 * VERSIONS_DAY_S);
	run_rules_for(&s, &w, 11);
	assert_int_equal(size_of(&s, "k"), 1);
	run_rules_for(&s, &w, 1);
	assert_int_equal(size_of(&s, "k"), -1);
	world_free(&s.w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_put_is_one_transaction),
		cmocka_unit_test(a_put_survives_power_loss_or_leaves_nothing),
		cmocka_unit_test(a_reader_gets_one_version),
		cmocka_unit_test(no_write_follows_a_conditional_put),
		cmocka_unit_test(a_pin_of_many_extents_falls_back_to_a_file),
		cmocka_unit_test(a_pin_outlasts_collection_and_writes_nothing),
		cmocka_unit_test(unaligned_ranges_share_their_chunks),
		cmocka_unit_test(many_keys_go_in_few_transactions),
		cmocka_unit_test(lists_as_s3_does),
		cmocka_unit_test(a_listing_notices_a_replaced_directory),
		cmocka_unit_test(a_listing_notices_a_move_behind_it),
		cmocka_unit_test(a_date_of_an_unknown_version_is_void),
		cmocka_unit_test(version_2_of_a_digest_dates_a_copy_onto_itself),
		cmocka_unit_test(a_page_costs_the_same_among_a_million),
		cmocka_unit_test(a_put_follows_its_bucket_into_versioning),
		cmocka_unit_test(power_loss_leaves_a_whole_version_or_a_removable_bucket),
		cmocka_unit_test(only_a_report_of_damage_names_a_version),
		cmocka_unit_test(the_latest_version_costs_the_same_among_many),
		cmocka_unit_test(rules_follow_running_time_but_no_jump),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
