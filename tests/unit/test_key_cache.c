/* test_key_cache: a client's cache against an array, under random fetches and transactions. */
#include "consensus/client/key_cache.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { KINDS = 2, IDS = 2, NAMES = 24, STEPS = 200000 };

static const enum key_kind kinds[KINDS] = {KEY_DIRENT, KEY_ENTRY};

struct world {
	struct rnd rnd;
	struct key_cache *cache;
	uint64_t value[KINDS][IDS][NAMES]; /* 0: absent */
	uint32_t kind, id;                 /* of this step */
	uint32_t next;                     /* of a scan: the name after the last one seen */
	uint64_t hits;
};

static uint64_t *values(struct world *w)
{
	return w->value[w->kind][w->id];
}

/* Name NAMES stands for the prefix. */
static struct key key_of(const struct world *w, uint32_t name)
{
	const uint8_t byte = (uint8_t)name;
	struct key k;

	key_u64_name(&k, kinds[w->kind], w->id + 1, bytes_of(&byte, name < NAMES));
	return k;
}

static void fetch(struct world *w)
{
	const uint32_t from =
		rnd_chance(&w->rnd, 1, 8) ? NAMES : (uint32_t)rnd_below(&w->rnd, NAMES);
	const struct key first = key_of(w, from);
	uint64_t left = rnd_between(&w->rnd, 1, 6);
	uint8_t pairs[NAMES * 22];
	struct writer out = writer_of(pairs, sizeof pairs);
	struct wire_range range = {WIRE_RANGE_LAST, key_bytes(&first), {0}};

	for (uint32_t n = from % NAMES; n < NAMES && range.flags; n++) {
		const struct key k = key_of(w, n);

		if (values(w)[n] && !left--) {
			range.flags = 0;
		} else if (values(w)[n]) {
			writer_le16(&out, k.len);
			writer_le16(&out, 8);
			writer_bytes(&out, k.b, k.len);
			writer_le64(&out, values(w)[n]);
		}
	}
	range.pairs = reader_of(pairs, out.len);
	key_cache_add_range(w->cache, range);
}

static void change(struct world *w, uint64_t index)
{
	const uint32_t name = (uint32_t)rnd_below(&w->rnd, NAMES);
	const uint64_t what = rnd_below(&w->rnd, 5), zero = 0;
	const struct key k = key_of(w, name);
	uint64_t *v = &values(w)[name];
	struct txn t;

	txn_init(&t);
	if (what == 0) {
		txn_put_self(&t, &k, bytes_of(&zero, 8), 0);
		*v = index;
	} else if (what == 1 && *v) {
		txn_add(&t, &k, 0, 7);
		*v += 7;
	} else if (what == 2 && *v) {
		txn_max(&t, &k, 0, (int64_t)index);
		*v = *v > index ? *v : index;
	} else if (what == 3) {
		uint8_t value[8];

		*v = index + 1;
		put_le64(value, *v);
		txn_put(&t, &k, bytes_of(value, 8));
	} else {
		txn_del(&t, &k);
		*v = 0;
	}
	if (rnd_chance(&w->rnd, 1, 30))
		key_cache_invalidate(w->cache, bytes_of(t.buf, t.len));
	else
		key_cache_apply(w->cache, index, bytes_of(t.buf, t.len));
	txn_fini(&t);
}

static void expect_absent_until(struct world *w, uint32_t end)
{
	for (; w->next < end; w->next++)
		assert_int_equal(values(w)[w->next], 0);
}

static bool check_pair(void *arg, struct bytes key, struct bytes value)
{
	struct world *w = arg;
	const uint32_t name = ((const uint8_t *)key.p)[9];

	assert_true(name >= w->next);
	expect_absent_until(w, name);
	assert_int_not_equal(values(w)[name], 0);
	assert_int_equal(get_le64(value.p), values(w)[w->next++]);
	w->hits++;
	return true;
}

static void scan(struct world *w)
{
	const struct key prefix = key_of(w, NAMES);
	struct key from;

	w->next = (uint32_t)rnd_below(&w->rnd, NAMES);
	from = key_of(w, w->next);
	if (key_cache_scan(w->cache, &prefix, &from, check_pair, w))
		expect_absent_until(w, NAMES);
	else
		expect_absent_until(w, from.b[9] + (from.len > 10u));
}

static void it_never_contradicts_the_state(void **state)
{
	static const uint64_t limits[] = {1u << 20, 1500};

	(void)state;
	for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
		struct world w = {.rnd = rnd_of(1), .cache = key_cache_new(limits[i])};

		assert_non_null(w.cache);
		key_cache_add_unused(w.cache, 1);
		for (uint64_t step = 1; step <= STEPS; step++) {
			w.kind = (uint32_t)rnd_below(&w.rnd, KINDS);
			w.id = (uint32_t)rnd_below(&w.rnd, IDS);
			if (rnd_chance(&w.rnd, 1, 4))
				fetch(&w);
			else
				change(&w, step);
			scan(&w);
			assert_true(key_cache_bytes(w.cache) <= limits[i]);
		}
		assert_true(w.hits > STEPS / 4);
		key_cache_clear(w.cache);
		assert_int_equal(key_cache_bytes(w.cache), 0);
		key_cache_free(w.cache);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {cmocka_unit_test(it_never_contradicts_the_state)};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
