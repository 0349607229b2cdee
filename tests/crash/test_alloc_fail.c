/*
 * test_alloc_fail: allocation number k of the engine fails, for k = 1..n.
 *
 * The call it happens in returns an error or does without; nothing crashes,
 * the accounts stay exact, the same call made again succeeds unless the store
 * stopped, and after power loss everything acknowledged as synced is there.
 *
 * They fail only inside a step, and never inside the simulated disk.
 */
#include "engine/object/object.h"
#include "engine/store/store.h"
#include "engine/store/store_volume.h"
#include "tests/lib/alloc_fail.h"
#include "tests/lib/env_mem.h"
#include "tests/lib/rand.h"
#include "tests/lib/verify.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

#include <cmocka.h>

#define CHUNK (64u << 10)

/* --- steps --- */

static struct env *disk;
static struct store *s;
static uint64_t content, other, synced;
static uint8_t data[CHUNK], back[CHUNK];
static char sentence[300];

static enum vs_err open_it(bool create)
{
	struct store_config c = {.env = disk,
				 .cache_bytes = 1u << 20,
				 .chunk_bytes = CHUNK,
				 .segment_bytes = 256u << 10,
				 .create = create};
	struct store_report r;
	enum vs_err err = store_open(&c, &r, &s);

	if (!err)
		store_set_collector(s, object_gc_step);

	snprintf(sentence, sizeof sentence, "%s", r.text);
	return err;
}

static enum vs_err do_create(void)
{
	return open_it(true);
}
static enum vs_err do_format(void)
{
	return object_format(store_keyspace(s), 0, 0, 0755);
}
static enum vs_err do_ids(void)
{
	enum vs_err err = store_new_volume_ids(s, 0, 2, &content);

	other = content + 1;
	return err;
}

/* Write a chunk at a chunk's distance; the second time over the middle of the first. */
static enum vs_err put_range(uint64_t c, uint64_t off, uint32_t len)
{
	struct object_extent e = {off, off + len, 0, 0, 0};
	struct txn_result res;
	struct key k;
	struct txn t;
	int64_t alloc = 0;
	enum vs_err err;

	txn_init(&t);
	t.data = bytes_of(data, len);
	txn_chunk(&t, 0, len, 1);
	key_u64_u64(&k, KEY_PENDING_CONTENT, 7, c);
	txn_put(&t, &k, bytes_of(NULL, 0));
	err = object_txn_extent(store_keyspace(s), &t, c, off, off + len, &e, 8, &alloc);
	if (!err)
		err = store_propose(s, &t, &res);
	txn_fini(&t);
	return err;
}
static enum vs_err do_write(void)
{
	return put_range(content, 0, CHUNK);
}
static enum vs_err do_write_more(void)
{
	return put_range(content, CHUNK, CHUNK);
}
static enum vs_err do_overwrite(void)
{
	return put_range(content, 8192, 16384);
}
static enum vs_err do_write_other(void)
{
	return put_range(other, 0, 50000);
}
static enum vs_err do_big_txn(void)
{
	struct txn_result res;
	struct key k;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	for (uint32_t i = 0; i < 12; i++) {
		uint8_t name[4];

		put_be32(name, i);
		key_text(&k, KEY_KV, bytes_of(name, sizeof name));
		txn_put(&t, &k, bytes_of(data, 4000));
	}
	err = store_propose(s, &t, &res);
	txn_fini(&t);
	return err;
}
static enum vs_err do_read(void)
{
	enum vs_err err = object_read(store_keyspace(s), content, 100, back, 20000);

	if (!err && (memcmp(back, data + 100, 8092) != 0 || memcmp(back + 8092, data, 11908) != 0))
		return VS_ERR_INTERNAL;
	return err;
}
static enum vs_err do_xattr(void)
{
	struct txn_result res;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	err = object_txn_xattr(store_keyspace(s), &t, OBJECT_ROOT, bytes_of("user.a", 6),
			       bytes_of(data, 30000));
	if (!err)
		err = store_propose(s, &t, &res);
	txn_fini(&t);
	return err;
}
static enum vs_err do_checkpoint(void)
{
	return store_checkpoint(s, NULL);
}
static enum vs_err do_sync(void)
{
	uint64_t index = store_last_index(s);
	enum vs_err err = store_sync(s, index);

	if (!err)
		synced = index;
	return err;
}
static enum vs_err do_scrub(void)
{
	struct store_scrub_result r;
	enum vs_err err = store_scrub(s, NULL, &r);

	return !err && r.errors ? VS_ERR_INTERNAL : err;
}
static enum vs_err do_sweep(void)
{
	return object_sweep_session(store_keyspace(s), 7, NULL);
}
static enum vs_err do_gc(void)
{
	struct store_gc_result r;

	return store_gc(s, NULL, &r);
}
static enum vs_err do_maintain(void)
{
	for (int i = 0; i < 8 && store_maintain(s); i++)
		;
	return VS_OK;
}
static enum vs_err do_close(void)
{
	struct store *closed = s;

	s = NULL;
	return store_close(closed);
}
static enum vs_err do_open(void)
{
	return open_it(false);
}

static const struct step {
	const char *name;
	enum vs_err (*run)(void);
} steps[] = {
	{"create", do_create},
	{"format", do_format},
	{"ids", do_ids},
	{"write", do_write},
	{"write more", do_write_more},
	{"overwrite", do_overwrite},
	{"read", do_read},
	{"big transaction", do_big_txn},
	{"xattr", do_xattr},
	{"sync", do_sync},
	{"maintain", do_maintain},
	{"checkpoint", do_checkpoint},
	{"xattr again", do_xattr},
	{"write other", do_write_other},
	{"close", do_close},
	{"open", do_open},
	{"read again", do_read},
	{"scrub", do_scrub},
	{"sweep", do_sweep},
	{"gc", do_gc},
	{"sync again", do_sync},
};

/* --- the enumeration --- */

static void complain(const struct step *step, const char *what, enum vs_err err)
{
	print_error("allocation %llu, in %s: %s: %s\n", (unsigned long long)alloc_fail_at,
		    step->name, what, vs_err_name(err));
	fail();
}

static void check_state(const struct step *step)
{
	char why[256];

	if (s && !verify_accounts(s, why, sizeof why)) {
		print_error("%s\n", why);
		complain(step, "accounts", VS_OK);
	}
}

/* One step with its allocation failing, then again without.  False: the store stopped. */
static bool run_step(const struct step *step)
{
	uint64_t before = alloc_fail_count;
	enum vs_err err;

	alloc_fail_armed = true;
	err = step->run();
	alloc_fail_armed = false;
	if (before >= alloc_fail_at || alloc_fail_count < alloc_fail_at) {
		if (err)
			complain(step, "without a failure", err);
		return true;
	}
	if (err && err != VS_ERR_NOMEM && err != VS_ERR_STOPPED)
		complain(step, "wrong error", err);
	check_state(step);
	if (!err || step->run == do_close)
		return true;
	err = step->run();
	if (err == VS_ERR_STOPPED)
		return false;
	if (err)
		complain(step, "tried again", err);
	return true;
}

/* After everything, and after power loss in the middle: a sound store. */
static void reopen(struct env_mem *m, const struct step *step)
{
	char why[256];
	enum vs_err err;

	env_mem_crash(m, ENV_MEM_TORN, alloc_fail_at);
	if (s)
		(void)store_close(s);
	s = NULL;
	err = open_it(true);
	if (err)
		complain(step, sentence, err);
	if (store_last_index(s) - 1 < synced)
		complain(step, "something synced is lost", VS_OK);
	if (!verify_store(s, why, sizeof why)) {
		print_error("%s\n", why);
		complain(step, "after recovery", VS_OK);
	}
	assert_int_equal(store_close(s), VS_OK);
	s = NULL;
}

/* False: the steps allocate less than k times. */
static bool one(uint64_t k, bool *stopped)
{
	const size_t n = sizeof steps / sizeof *steps;
	struct env_mem *m = env_mem_new(k);
	bool reached;
	size_t i = 0;

	disk = env_mem_env(m);
	alloc_fail_count = synced = 0;
	alloc_fail_at = k;
	*stopped = false;
	for (; i < n && !*stopped; i++) {
		/* what failed to close in order is opened as after a crash */
		*stopped = !run_step(&steps[i]);
		check_state(&steps[i]);
	}
	reached = alloc_fail_count >= k;
	reopen(m, &steps[i - 1]);
	env_mem_free(m);
	return reached;
}

static void test_allocation_k_fails(void **state)
{
	struct rnd r = rnd_of(1);
	uint64_t k = 1, stops = 0;
	bool stopped;

	(void)state;
	rnd_fill(&r, data, sizeof data);
	for (; one(k, &stopped); k++)
		stops += stopped;
	print_message("%llu allocations, %llu stopped the store\n", (unsigned long long)k - 1,
		      (unsigned long long)stops);
	assert_true(k > 50);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_allocation_k_fails),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
