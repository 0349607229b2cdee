/* The transaction codec: what is built comes back, limits hold, hostile bytes are refused. */
#include "engine/store/txn.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct key kv(const char *text)
{
	struct key k;

	key_text(&k, KEY_KV, bytes_of(text, strlen(text)));
	return k;
}

/* One item of each kind. */
static void build(struct txn *t)
{
	struct key k = kv("key"), chunk;

	key_chunk(&chunk, 77, 4096);
	txn_init(t);
	txn_stamp(t->buf, 5, 6);
	txn_if_absent(t, &k);
	txn_if_present(t, &k);
	txn_if_value(t, &k, bytes_of("value", 5));
	txn_if_empty(t, &k);
	txn_put(t, &k, bytes_of("value", 5));
	txn_put_self(t, &k, bytes_of("12345678abcd", 12), 4);
	txn_del(t, &k);
	txn_add(t, &k, 8, -3);
	txn_max(t, &k, 16, 99);
	txn_chunk(t, 8192, 5000, 2);
	txn_ref(t, &chunk, -1);
}

static void test_round_trip(void **state)
{
	static const uint8_t kinds[] = {TXN_IF_ABSENT, TXN_IF_PRESENT, TXN_IF_VALUE, TXN_IF_EMPTY,
					TXN_PUT,       TXN_PUT_SELF,   TXN_DEL,      TXN_ADD,
					TXN_MAX,       TXN_CHUNK,      TXN_REF};
	struct txn_item it[sizeof kinds];
	struct txn_reader r;
	struct txn t;

	(void)state;
	build(&t);
	assert_int_equal(t.bad, VS_OK);
	assert_int_equal(t.items, sizeof kinds);
	assert_int_equal(t.changes, 7);
	assert_int_equal(txn_reader_init(&r, bytes_of(t.buf, t.len)), VS_OK);
	assert_int_equal(r.session, 5);
	assert_int_equal(r.sequence, 6);
	for (size_t i = 0; i < sizeof kinds; i++) {
		assert_int_equal(txn_reader_next(&r, &it[i]), VS_OK);
		assert_int_equal(it[i].kind, kinds[i]);
	}
	assert_int_equal(txn_reader_next(&r, &it[0]), VS_ERR_END);
	assert_int_equal(it[2].number, checksum_xxh3("value", 5));
	assert_int_equal(it[4].value.len, 5);
	assert_int_equal(it[5].off, 4);
	assert_int_equal(it[7].number, (uint64_t)-3);
	assert_int_equal(it[8].off, 16);
	assert_int_equal(it[9].len, 5000);
	assert_int_equal(it[9].refs, 2);
	assert_int_equal(it[10].refs, UINT32_MAX);
	txn_fini(&t);
}

static void test_limits(void **state)
{
	uint8_t value[TREE_VALUE_MAX] = {0};
	struct key k = kv("k");
	struct txn t;

	(void)state;
	txn_init(&t);
	for (uint32_t i = 0; i < TXN_ITEMS_MAX; i++)
		txn_del(&t, &k);
	assert_int_equal(t.bad, VS_OK);
	txn_del(&t, &k);
	assert_int_equal(t.bad, VS_ERR_TOOBIG);
	assert_int_equal(t.items, TXN_ITEMS_MAX);
	/* sticky until the reset */
	txn_reset(&t);
	assert_int_equal(t.bad, VS_OK);
	while (!t.bad)
		txn_put(&t, &k, bytes_of(value, sizeof value));
	assert_int_equal(t.bad, VS_ERR_TOOBIG);
	assert_true(t.len <= TXN_META_MAX);
	assert_true(t.len > TXN_META_MAX - sizeof value - 64);
	txn_fini(&t);
}

/* Read all items; the end, or an error. */
static enum vs_err read_all(const uint8_t *p, size_t len)
{
	struct txn_reader r;
	struct txn_item it;
	uint64_t sum = 0;
	enum vs_err err = txn_reader_init(&r, bytes_of(p, len));

	while (!err) {
		err = txn_reader_next(&r, &it);
		/* what is pointed at must be inside: ASan looks */
		if (!err && it.key.len)
			sum += checksum_crc32c(it.key.p, it.key.len);
		if (!err && it.value.len)
			sum += checksum_crc32c(it.value.p, it.value.len);
	}
	return sum == 1 ? VS_ERR_END : err;
}

static void test_F87_hostile_bytes(void **state)
{
	struct rnd r = rnd_of(3);
	struct txn t;

	(void)state;
	build(&t);
	/* cut anywhere */
	for (size_t len = 0; len < t.len; len++) {
		uint8_t *p = malloc(len ? len : 1);

		memcpy(p, t.buf, len);
		assert_int_equal(read_all(p, len), VS_ERR_CORRUPT_VALUE);
		free(p);
	}
	/* a byte too many */
	uint8_t *longer = malloc(t.len + 1);

	memcpy(longer, t.buf, t.len);
	longer[t.len] = 0;
	assert_int_equal(read_all(longer, t.len + 1), VS_ERR_CORRUPT_VALUE);
	free(longer);
	/* any bytes at all: an end or an error, and it ends */
	for (int i = 0; i < 20000; i++) {
		uint8_t *p = malloc(t.len);

		memcpy(p, t.buf, t.len);
		for (uint64_t n = 1 + rnd_below(&r, 4); n; n--)
			p[rnd_below(&r, t.len)] = (uint8_t)rnd_next(&r);
		enum vs_err err = read_all(p, t.len);

		assert_true(err == VS_ERR_END || err == VS_ERR_CORRUPT_VALUE);
		free(p);
	}
	txn_fini(&t);
}

/* Keys that a transaction may not touch that way. */
static void test_forbidden_keys(void **state)
{
	struct key local = {.len = 2, .b = {'a', 'x'}}, chunk, shorter;
	struct txn t;

	(void)state;
	key_chunk(&chunk, 1, 0);
	txn_init(&t);
	txn_put(&t, &local, bytes_of("x", 1));
	assert_int_equal(read_all(t.buf, t.len), VS_ERR_CORRUPT_VALUE);
	txn_reset(&t);
	txn_del(&t, &chunk);
	assert_int_equal(read_all(t.buf, t.len), VS_ERR_CORRUPT_VALUE);
	txn_reset(&t);
	shorter = chunk;
	shorter.len = 5;
	txn_ref(&t, &shorter, 1);
	assert_int_equal(read_all(t.buf, t.len), VS_ERR_CORRUPT_VALUE);
	txn_reset(&t);
	txn_if_present(&t, &chunk);
	assert_int_equal(read_all(t.buf, t.len), VS_ERR_END);
	txn_fini(&t);
}

/* --- effects --- */

#define TEXT(s)                  \
	{                        \
		s, sizeof(s) - 1 \
	}

static struct key named(enum key_kind kind, uint64_t id, const char *name)
{
	struct key k;

	key_u64_name(&k, kind, id, bytes_of(name, strlen(name)));
	return k;
}

static void build_every_effect(struct txn *t)
{
	const struct key record = named(KEY_OBJECT, 7, ""), fresh = named(KEY_OBJECT, 8, ""),
			 dir = named(KEY_OBJECT, 1, ""), entry = named(KEY_ENTRY, 1, "name"),
			 xattr = named(KEY_XATTR, 7, "user.a"), lock = named(KEY_LOCK, 7, ""),
			 acl = named(KEY_XATTR, 8, "system.posix_acl_access"), other = kv("key");
	const uint8_t file[KEY_HOLD_LEN] = {7};
	struct key hold;

	key_u64_u64(&hold, KEY_UNLINKED, 99, 9);
	txn_init(t);
	txn_if_value(t, &record, bytes_of("old", 3));
	txn_put(t, &record, bytes_of("new", 3));
	txn_put(t, &fresh, bytes_of("first", 5));
	txn_put(t, &acl, bytes_of("acl", 3));
	txn_if_value(t, &xattr, bytes_of("old", 3));
	txn_del(t, &xattr);
	txn_if_present(t, &dir);
	txn_if_absent(t, &entry);
	txn_put(t, &entry, bytes_of("entry", 5));
	txn_del(t, &entry);
	txn_add(t, &dir, KEY_OBJECT_ATIME_OFF, 1);
	txn_max(t, &dir, KEY_OBJECT_ATIME_OFF + 8, 1);
	txn_max(t, &dir, KEY_OBJECT_ATIME_OFF, 1);
	txn_if_absent(t, &lock);
	txn_put(t, &lock, bytes_of("", 0));
	txn_del(t, &lock);
	txn_put(t, &hold, bytes_of(file, sizeof file));
	txn_put(t, &hold, bytes_of("", 0));
	txn_del(t, &hold);
	txn_del(t, &other);
	txn_chunk(t, 0, 1, 1);
	txn_del(t, &record);
}

static const struct txn_effect every_effect[] = {
	{.kind = TXN_NEEDS_RECORD, .object = 7},
	{.kind = TXN_RECORD_WRITTEN, .object = 7, .value = TEXT("new")},
	{.kind = TXN_RECORD_WRITTEN, .object = 8, .value = TEXT("first"), .may_create = true},
	{.kind = TXN_ACL_CHANGED,
	 .object = 8,
	 .name = TEXT("system.posix_acl_access"),
	 .value = TEXT("acl"),
	 .may_create = true},
	{.kind = TXN_XATTR_CHANGED, .object = 7, .name = TEXT("user.a")},
	{.kind = TXN_NEEDS_EXISTENCE, .object = 1},
	{.kind = TXN_NEEDS_EXISTENCE, .object = 1},
	{.kind = TXN_NAME_ADDED, .object = 1, .name = TEXT("name"), .value = TEXT("entry")},
	{.kind = TXN_NAME_REMOVED, .object = 1, .name = TEXT("name")},
	{.kind = TXN_RECORD_UPDATED, .object = 1},
	{.kind = TXN_ATIME_UPDATED, .object = 1},
	{.kind = TXN_OTHER_KEYS},
	{.kind = TXN_LOCKS_CHANGED, .object = 7},
	{.kind = TXN_OBJECT_HELD, .object = 9, .file = 7},
	{.kind = TXN_OBJECT_HELD, .object = 9},
	{.kind = TXN_OTHER_KEYS},
	{.kind = TXN_RECORD_DELETED, .object = 7},
};
#define EVERY_EFFECT_COUNT (sizeof every_effect / sizeof *every_effect)

/* arg counts the effects, which must be every_effect, repeated any number of times. */
static void expect_next(void *arg, const struct txn_effect *e)
{
	const struct txn_effect *want = &every_effect[(*(size_t *)arg)++ % EVERY_EFFECT_COUNT];

	assert_int_equal(e->kind, want->kind);
	assert_int_equal(e->may_create, want->may_create);
	assert_int_equal(e->object, want->object);
	assert_int_equal(e->file, want->file);
	assert_int_equal(bytes_cmp(e->name, want->name), 0);
	assert_int_equal(bytes_cmp(e->value, want->value), 0);
	assert_int_equal(!e->value.p, !want->value.p);
}

/* Both the list that was built and the one that another node derives. */
static void expect_every_effect(const struct txn *t, size_t times)
{
	size_t built = 0, decoded = 0;

	assert_int_equal(t->bad, VS_OK);
	for (uint32_t i = 0; i < t->effect_count; i++)
		expect_next(&built, &t->effects[i]);
	txn_decode_effects(bytes_of(t->buf, t->len), expect_next, &decoded);
	assert_int_equal(built, times * EVERY_EFFECT_COUNT);
	assert_int_equal(decoded, built);
}

static void test_effects(void **state)
{
	struct txn t;

	(void)state;
	build_every_effect(&t);
	expect_every_effect(&t, 1);
	assert_ptr_equal(t.buf, t.local);
	assert_ptr_equal(t.effects, t.local_effects);
	txn_reset(&t);
	expect_every_effect(&t, 0);
	txn_fini(&t);
}

static void test_effects_survive_growth(void **state)
{
	struct txn part, t;

	(void)state;
	build_every_effect(&part);
	txn_init(&t);
	for (int i = 0; i < 40; i++)
		txn_append(&t, &part, NULL);
	txn_fini(&part);
	memset(t.local, 0xff, sizeof t.local);
	expect_every_effect(&t, 40);
	txn_fini(&t);
}

static void test_append(void **state)
{
	const struct key record = named(KEY_OBJECT, 7, "");
	struct txn from, t;

	(void)state;
	build(&from);
	txn_init(&t);
	txn_stamp(t.buf, 5, 6);
	txn_append(&t, &from, &record);
	assert_int_equal(t.len, from.len);
	assert_memory_equal(t.buf, from.buf, t.len);
	txn_fini(&from);

	build_every_effect(&from);
	txn_reset(&t);
	txn_append(&t, &from, &record);
	assert_int_equal(t.items, from.items - 3);
	assert_int_equal(t.effect_count, from.effect_count - 3);
	assert_int_equal(t.effects[0].object, 8);

	from.bad = VS_ERR_NOMEM;
	txn_append(&t, &from, NULL);
	assert_int_equal(t.bad, VS_ERR_NOMEM);
	txn_fini(&from);
	txn_fini(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_round_trip),
		cmocka_unit_test(test_limits),
		cmocka_unit_test(test_F87_hostile_bytes),
		cmocka_unit_test(test_forbidden_keys),
		cmocka_unit_test(test_effects),
		cmocka_unit_test(test_effects_survive_growth),
		cmocka_unit_test(test_append),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
