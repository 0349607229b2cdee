/*
 * test_transfer: a store that was filled by a random workload, written as a
 * transfer and made again from it: whole, in pieces, damaged, interrupted.
 */
#include "engine/transfer/transfer.h"
#include "tests/lib/verify.h"
#include "tests/lib/work.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

struct stream {
	uint8_t *b;
	size_t len, cap;
};

static void stream_add(struct stream *s, const void *p, size_t n)
{
	while (s->cap < s->len + n) {
		s->cap = s->cap ? 2 * s->cap : 1u << 20;
		s->b = realloc(s->b, s->cap);
		assert_non_null(s->b);
	}
	if (n)
		memcpy(s->b + s->len, p, n);
	s->len += n;
}

/* Read to the end in pieces of at most `piece` bytes. */
static enum vs_err read_all(struct transfer_export *x, size_t piece, struct rnd *rnd,
			    struct stream *out)
{
	uint8_t *buf = malloc(piece);
	size_t n, got;
	enum vs_err err;

	assert_non_null(buf);
	do {
		n = 1 + rnd_below(rnd, piece);
		err = transfer_export_read(x, buf, n, &got);
		if (!err)
			stream_add(out, buf, got);
	} while (!err && got == n);
	free(buf);
	return err;
}

static struct stream export_of(struct store *s, const struct transfer_export_config *config)
{
	struct stream out = {NULL, 0, 0};
	struct rnd rnd = rnd_of(1);
	struct store_pin *pin;
	struct transfer_export *x;

	assert_int_equal(store_pin(s, true, &pin), VS_OK);
	assert_int_equal(transfer_export_open(s, pin, config, &x), VS_OK);
	assert_int_equal(read_all(x, 100000, &rnd, &out), VS_OK);
	transfer_export_close(x);
	store_unpin(s, pin);
	return out;
}

/* Push the stream in pieces; the first error. */
static enum vs_err import(struct env_mem *m, const struct transfer_import_config *more,
			  const uint8_t *b, size_t len, size_t piece,
			  struct transfer_import_result *out)
{
	struct transfer_import_config c = more ? *more : (struct transfer_import_config){.env = 0};
	struct transfer_import *im;
	enum vs_err err = VS_OK;

	c.env = env_mem_env(m);
	c.cache_bytes = WORK_CACHE;
	assert_int_equal(transfer_import_open(&c, &im), VS_OK);
	for (size_t off = 0, n; off < len && !err; off += n) {
		n = len - off < piece ? len - off : piece;
		err = transfer_import_write(im, b + off, n);
	}
	if (!err)
		err = transfer_import_finish(im, out);
	transfer_import_close(im);
	return err;
}

static enum vs_err open_copy(struct env_mem *m, struct store **s)
{
	struct store_config c = {.env = env_mem_env(m), .cache_bytes = WORK_CACHE};
	struct store_report r;

	return store_open(&c, &r, s);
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

/* A store with files, links, xattrs, pending things and garbage. */
static struct work *filled(uint64_t seed, int ops)
{
	struct work *w = work_new(seed);

	for (int i = 0; i < ops; i++)
		assert_int_equal(work_do(w, work_random_op(w, 1)), VS_OK);
	return w;
}

static void verify(struct store *s)
{
	char why[256] = "";

	if (!verify_store(s, why, sizeof why))
		fail_msg("%s", why);
}

static void test_round_trip(void **state)
{
	(void)state;
	for (uint64_t seed = 1; seed <= 6; seed++) {
		struct work *w = filled(seed, 60 * (int)seed);
		struct env_mem *m = env_mem_new(seed);
		struct transfer_import_result r;
		struct store_stats was, is;
		struct txn_result res;
		struct store *s;
		struct key k;
		struct txn t;
		uint64_t digest = digest_of(w->s);
		struct stream x = export_of(w->s, NULL);

		store_stats(w->s, &was);
		assert_int_equal(import(m, NULL, x.b, x.len, 1 + 37 * seed * seed, &r), VS_OK);
		assert_int_equal(r.lost, 0);
		assert_int_equal(r.head.index, was.checkpoint_index);
		assert_int_equal(open_copy(m, &s), VS_OK);
		assert_true(digest_of(s) == digest);
		store_stats(s, &is);
		assert_true(is.state_hash == was.state_hash && is.cluster_id == was.cluster_id);
		assert_int_equal(is.chunk_bytes, was.chunk_bytes);
		/* the log goes on behind the transfer: the first record begins a term */
		assert_int_equal(is.last_index, r.head.index + 1);
		assert_int_equal(is.term, r.head.term + 1);
		verify(s);
		key_text(&k, KEY_KV, bytes_of("new", 3));
		txn_init(&t);
		txn_put(&t, &k, bytes_of("value", 5));
		assert_int_equal(store_propose(s, &t, &res), VS_OK);
		txn_fini(&t);
		assert_int_equal(store_sync(s, res.index), VS_OK);
		digest = digest_of(s);
		env_mem_crash(m, ENV_MEM_LOSE, seed);
		store_close(s);
		assert_int_equal(open_copy(m, &s), VS_OK);
		assert_true(digest_of(s) == digest);
		verify(s);
		assert_int_equal(store_close(s), VS_OK);
		env_mem_free(m);
		work_free(w);
		free(x.b);
	}
}

/* The same pin gives the same bytes from any offset, whatever happens to the store meanwhile. */
static void test_resume_while_writing(void **state)
{
	struct work *w = filled(7, 200);
	struct stream all = {NULL, 0, 0};
	struct rnd rnd = rnd_of(3);
	struct store_pin *pin;
	struct transfer_export *x;

	(void)state;
	assert_int_equal(store_pin(w->s, true, &pin), VS_OK);
	assert_int_equal(transfer_export_open(w->s, pin, NULL, &x), VS_OK);
	assert_int_equal(read_all(x, 1u << 20, &rnd, &all), VS_OK);
	transfer_export_close(x);
	for (int round = 0; round < 40; round++) {
		struct stream rest = {NULL, 0, 0};
		uint64_t off = rnd_below(&rnd, all.len + 1);

		for (int i = 0; i < 20; i++)
			assert_int_equal(work_do(w, work_random_op(w, 4)), VS_OK);
		assert_int_equal(transfer_export_open(w->s, pin, NULL, &x), VS_OK);
		assert_int_equal(transfer_export_skip(x, off / 2), VS_OK);
		assert_int_equal(transfer_export_skip(x, off), VS_OK);
		assert_int_equal(read_all(x, 5000, &rnd, &rest), VS_OK);
		assert_int_equal(rest.len, all.len - off);
		if (rest.len)
			assert_memory_equal(rest.b, all.b + off, rest.len);
		assert_int_equal(transfer_export_skip(x, all.len + 1), VS_ERR_RANGE);
		transfer_export_close(x);
		free(rest.b);
	}
	store_unpin(w->s, pin);
	assert_true(work_full_check(w));
	work_free(w);
	free(all.b);
}

/* Cut, flipped, repeated and swapped: never a store, always a clean error. */
static void test_damaged_stream(void **state)
{
	struct work *w = filled(8, 60);
	struct stream x = export_of(w->s, NULL);
	struct env_mem *m = env_mem_new(1);
	struct transfer_import_result r;
	struct rnd rnd = rnd_of(9);
	struct store *s;

	(void)state;
	for (int i = 0; i < 400; i++) {
		size_t at = rnd_below(&rnd, x.len), len = x.len;
		uint8_t flip = (uint8_t)(1u << (i % 8));
		enum vs_err err;

		if (i % 4 == 0)
			len = at; /* cut; the first bytes too: nothing is touched then */
		else
			x.b[at] ^= flip;
		err = import(m, NULL, x.b, len, 1u << 20, &r);
		if (len == x.len)
			x.b[at] ^= flip;
		assert_int_equal(err, VS_ERR_BAD_SNAPSHOT);
		err = open_copy(m, &s);
		assert_true(err == VS_ERR_UNFINISHED || err == VS_ERR_NOENT);
	}
	/* more than the end */
	stream_add(&x, "x", 1);
	assert_int_equal(import(m, NULL, x.b, x.len, x.len, &r), VS_ERR_BAD_SNAPSHOT);
	x.len--;
	/* the directory is free for another attempt, then it is not */
	assert_int_equal(import(m, NULL, x.b, x.len, x.len, &r), VS_OK);
	assert_int_equal(import(m, NULL, x.b, x.len, x.len, &r), VS_ERR_EXIST);
	assert_int_equal(open_copy(m, &s), VS_OK);
	assert_true(digest_of(s) == digest_of(w->s));
	verify(s);
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
	work_free(w);
	free(x.b);
}

/* Power loss at every step of an import: it is unfinished or whole, and can be done again. */
static void test_crash(void **state)
{
	struct work *w = filled(10, 25);
	struct stream x = export_of(w->s, NULL);
	uint64_t digest = digest_of(w->s), whole = 0, unfinished = 0;
	struct transfer_import_result r;
	enum vs_err err = VS_ERR_STOPPED;

	(void)state;
	for (uint64_t k = 1; err; k++) {
		enum env_mem_crash mode = k % 3 == 0   ? ENV_MEM_LOSE
					  : k % 3 == 1 ? ENV_MEM_KEEP
						       : ENV_MEM_TORN;
		struct env_mem *m = env_mem_new(k);
		struct store *s;
		enum vs_err found;

		env_mem_fail_at(m, k, ENV_MEM_FAIL_POWER);
		err = import(m, NULL, x.b, x.len, x.len, &r);
		env_mem_crash(m, mode, k);
		found = open_copy(m, &s);
		if (!err)
			assert_int_equal(found, VS_OK);
		if (found) {
			assert_true(found == VS_ERR_UNFINISHED || found == VS_ERR_NOENT);
			unfinished++;
			assert_int_equal(import(m, NULL, x.b, x.len, x.len, &r), VS_OK);
			assert_int_equal(open_copy(m, &s), VS_OK);
		} else {
			whole++;
		}
		assert_true(digest_of(s) == digest);
		verify(s);
		assert_int_equal(store_close(s), VS_OK);
		env_mem_free(m);
	}
	assert_true(unfinished > 20 && whole >= 1);
	work_free(w);
	free(x.b);
}

/* --- damaged chunks --- */

struct loss {
	uint64_t index;
	uint32_t count, data_off;
};

static void note_loss(void *arg, const struct store_chunk *c, enum vs_err err)
{
	struct loss *l = arg;

	assert_int_equal(err, VS_ERR_CORRUPT_CHUNK);
	l->index = c->index;
	l->data_off = c->data_off;
	l->count++;
}

/* Put one pair with 64 KiB of data beside it; the chunk's index. */
static uint64_t put_chunk(struct store *s, uint8_t fill)
{
	uint8_t *data = malloc(WORK_CHUNK);
	struct txn_result res;
	struct txn t;

	assert_non_null(data);
	memset(data, fill, WORK_CHUNK);
	txn_init(&t);
	t.data = bytes_of(data, WORK_CHUNK);
	txn_chunk(&t, 0, WORK_CHUNK, 1);
	assert_int_equal(store_propose(s, &t, &res), VS_OK);
	txn_fini(&t);
	free(data);
	return res.index;
}

/* Flip a byte in the middle of the first run of 64 KiB of `fill` in the log's files. */
static void damage_run(struct env_mem *m, uint8_t fill)
{
	uint8_t *b = malloc(WORK_SEGMENT);
	bool found = false;

	assert_non_null(b);
	for (unsigned slot = 0; slot < 64 && !found; slot++) {
		size_t n, run = 0;
		char name[32];

		snprintf(name, sizeof name, "log/%08x", slot);
		n = env_mem_peek(m, name, b, WORK_SEGMENT, 0);
		for (size_t i = 0; i < n && i < WORK_SEGMENT && !found; i++) {
			run = b[i] == fill ? run + 1 : 0;
			if (run == WORK_CHUNK)
				found = env_mem_flip(m, name, i - 9999, 4);
		}
	}
	assert_true(found);
	free(b);
}

static void test_lost_chunk(void **state)
{
	struct work *w = filled(11, 40);
	struct loss loss = {0, 0, 0};
	struct transfer_export_config lenient = {.lost = note_loss, .arg = &loss};
	uint64_t good = put_chunk(w->s, 0xa1), bad = put_chunk(w->s, 0xb2);
	uint8_t *buf = malloc(WORK_CHUNK);
	struct stream x, out = {NULL, 0, 0};
	struct env_mem *m = env_mem_new(1);
	struct transfer_import_result r;
	struct rnd rnd = rnd_of(1);
	struct store_pin *pin;
	struct transfer_export *strict;
	struct store *s;

	(void)state;
	assert_int_equal(store_sync(w->s, bad), VS_OK);
	damage_run(w->m, 0xb2);
	assert_int_equal(store_pin(w->s, true, &pin), VS_OK);
	assert_int_equal(transfer_export_open(w->s, pin, NULL, &strict), VS_OK);
	assert_int_equal(read_all(strict, 4096, &rnd, &out), VS_ERR_CORRUPT_CHUNK);
	transfer_export_close(strict);
	store_unpin(w->s, pin);
	x = export_of(w->s, &lenient);
	assert_int_equal(loss.count, 1);
	assert_true(loss.index == bad && loss.data_off == 0);
	assert_int_equal(import(m, NULL, x.b, x.len, 1000, &r), VS_OK);
	assert_int_equal(r.lost, 1);
	assert_int_equal(open_copy(m, &s), VS_OK);
	assert_int_equal(store_chunk_read(s, good, 0, 0, buf, WORK_CHUNK), VS_OK);
	assert_int_equal(buf[WORK_CHUNK - 1], 0xa1);
	assert_int_equal(store_chunk_read(s, bad, 0, 0, buf, WORK_CHUNK), VS_ERR_CORRUPT_CHUNK);
	/* what is lost stays lost, and says so, in a transfer of the copy */
	free(x.b);
	x = export_of(s, &lenient);
	assert_int_equal(loss.count, 2);
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
	work_free(w);
	free(x.b);
	free(out.b);
	free(buf);
}

/* --- with a base --- */

struct base {
	struct store *s;
	uint64_t last_index, asked;
	uint32_t last_off;
	bool refuse;
};

static enum vs_err from_base(void *arg, const struct store_chunk *c, void *buf)
{
	struct base *b = arg;

	assert_true(!b->asked || c->index > b->last_index ||
		    (c->index == b->last_index && c->data_off > b->last_off));
	b->last_index = c->index;
	b->last_off = c->data_off;
	b->asked++;
	if (b->refuse)
		return VS_ERR_NOENT;
	return store_chunk_read(b->s, c->index, c->data_off, 0, buf, c->len);
}

static void test_base(void **state)
{
	struct work *w = filled(12, 150);
	struct stream first = export_of(w->s, NULL), second, again;
	struct env_mem *m1 = env_mem_new(1), *m2 = env_mem_new(2), *m3 = env_mem_new(3);
	struct transfer_export_config since = {.base_index = 0};
	struct base base = {.s = NULL};
	struct transfer_import_config c = {.base = from_base, .arg = &base};
	struct transfer_import_result r;
	struct store *s;

	(void)state;
	assert_int_equal(import(m1, NULL, first.b, first.len, 100000, &r), VS_OK);
	assert_int_equal(open_copy(m1, &base.s), VS_OK);
	since.base_index = r.head.index;
	for (int i = 0; i < 30; i++)
		assert_int_equal(work_do(w, work_random_op(w, 1)), VS_OK);
	(void)put_chunk(w->s, 1);
	second = export_of(w->s, &since);
	again = export_of(w->s, NULL);
	assert_true(second.len < again.len);
	assert_int_equal(import(m2, NULL, second.b, second.len, 100000, &r), VS_ERR_BAD_SNAPSHOT);
	assert_int_equal(import(m2, &c, second.b, second.len, 100000, &r), VS_OK);
	assert_true(base.asked > 0 && r.lost == 0);
	assert_int_equal(open_copy(m2, &s), VS_OK);
	assert_true(digest_of(s) == digest_of(w->s));
	assert_int_equal(store_close(s), VS_OK);
	base.refuse = true;
	base.asked = 0;
	assert_int_equal(import(m3, &c, second.b, second.len, 100000, &r), VS_OK);
	assert_int_equal(r.lost, base.asked);
	assert_int_equal(store_close(base.s), VS_OK);
	env_mem_free(m1);
	env_mem_free(m2);
	env_mem_free(m3);
	work_free(w);
	free(first.b);
	free(second.b);
	free(again.b);
}

/* A replica replaces its store: term and vote stay, its log goes on behind the transfer. */
static void test_member(void **state)
{
	struct work *w = filled(14, 100);
	struct stream x = export_of(w->s, NULL);
	struct replog_hard hard = {.term = 77, .vote = 3, .era = 2};
	struct transfer_import_config c = {.hard = &hard};
	struct env_mem *m = env_mem_new(1);
	struct transfer_import_result r;
	struct replog_entry e = {.type = LOG_NOOP, .term = 77};
	struct replog_write write = {.entries = &e, .count = 1};
	struct replog_outcome out;
	struct store_report report;
	struct replog_boot boot;
	struct store *s;

	(void)state;
	assert_int_equal(import(m, &c, x.b, x.len, x.len, &r), VS_OK);
	e.index = r.head.index + 1;
	for (int round = 0; round < 3; round++) {
		struct store_config sc = {.env = env_mem_env(m),
					  .cache_bytes = WORK_CACHE,
					  .member = true};

		assert_int_equal(store_open(&sc, &report, &s), VS_OK);
		assert_int_equal(replog_boot(s, &boot), VS_OK);
		assert_true(boot.hard.term == 77 && boot.hard.vote == 3 && boot.hard.era == 2);
		assert_true(boot.base_index == r.head.index && boot.base_term == r.head.term);
		assert_true(boot.applied_index == r.head.index && !boot.damage_from);
		assert_true(boot.last_index == r.head.index + (round == 2));
		if (round == 1) {
			assert_int_equal(replog_write(s, &write), VS_OK);
			assert_int_equal(replog_sync(s), VS_OK);
		}
		if (round == 2)
			assert_int_equal(replog_apply(s, e.index, NULL, NULL, &out), VS_OK);
		assert_true(digest_of(s) == digest_of(w->s));
		env_mem_crash(m, ENV_MEM_LOSE, 1);
		(void)!store_close(s);
	}
	env_mem_free(m);
	work_free(w);
	free(x.b);
}

/* Directories that are no place for a new store are left as they are. */
static void test_places(void **state)
{
	struct work *w = filled(13, 10);
	struct stream x = export_of(w->s, NULL);
	struct env_mem *m = env_mem_new(1);
	struct transfer_import_result r;
	struct env_file *f;

	(void)state;
	assert_int_equal(env_mem_env(m)->ops->open(env_mem_env(m), "letters",
						   ENV_WRITE | ENV_CREATE, &f),
			 VS_OK);
	env_mem_env(m)->ops->close(f);
	assert_int_equal(import(m, NULL, x.b, x.len, x.len, &r), VS_ERR_NOT_STORE);
	assert_int_equal(import(w->m, NULL, x.b, x.len, x.len, &r), VS_ERR_EXIST);
	assert_true(work_full_check(w));
	env_mem_free(m);
	/* a disk too small for it: an error, unfinished, and more room helps */
	m = env_mem_new(2);
	env_mem_set_capacity(m, 4 * WORK_SEGMENT);
	assert_int_equal(import(m, NULL, x.b, x.len, x.len, &r), VS_ERR_NOSPC);
	env_mem_set_capacity(m, 0);
	assert_int_equal(import(m, NULL, x.b, x.len, x.len, &r), VS_OK);
	env_mem_free(m);
	work_free(w);
	free(x.b);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_round_trip),     cmocka_unit_test(test_resume_while_writing),
		cmocka_unit_test(test_damaged_stream), cmocka_unit_test(test_crash),
		cmocka_unit_test(test_lost_chunk),     cmocka_unit_test(test_base),
		cmocka_unit_test(test_member),         cmocka_unit_test(test_places),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
