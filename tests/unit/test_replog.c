/*
 * The store as member of a group, driven as a node drives it: entries in and
 * out, the state machine, checkpoints that keep the log, and the ways from a
 * store of its own and back.
 */
#include "tests/unit/test_replog_util.h"

/* F11: hard state; entries are read back, but not applied before they are committed. */
static void test_reopen(void **state)
{
	struct env_mem *m = env_mem_new(1);
	struct store *s = member_open(m, true);
	struct replog_outcome out;
	struct replog_boot boot;

	(void)state;
	assert_int_equal(replog_boot(s, &boot), VS_OK);
	assert_int_equal(boot.last_index, 0);
	assert_int_equal(boot.hard.term, 0);
	assert_int_equal(boot.members_len, 0);
	assert_int_equal(member_hard(s, 3, 2), VS_OK);
	assert_int_equal(member_put(s, 1, 3, "a", "one", 0, 0), VS_OK);
	assert_int_equal(member_put(s, 2, 3, "b", "two", 0, 0), VS_OK);
	assert_int_equal(replog_sync(s), VS_OK);
	expect_text(s, "a", NULL);
	member_apply(s, 1);
	expect_text(s, "a", "one");
	assert_int_equal(replog_apply(s, 3, NULL, NULL, &out), VS_ERR_NOENT);
	member_crash(m, s, ENV_MEM_LOSE, 1);
	s = member_open(m, true);
	assert_int_equal(replog_boot(s, &boot), VS_OK);
	assert_int_equal(boot.hard.term, 3);
	assert_int_equal(boot.hard.vote, 2);
	assert_int_equal(boot.applied_index, 0);
	assert_int_equal(boot.last_index, 2);
	assert_int_equal(boot.last_term, 3);
	expect_text(s, "a", NULL);
	member_apply(s, 1);
	member_apply(s, 2);
	expect_text(s, "b", "two");
	assert_int_equal(store_close(s), VS_OK);
	s = member_open(m, true);
	assert_int_equal(replog_boot(s, &boot), VS_OK);
	assert_int_equal(boot.applied_index, 2);
	assert_int_equal(boot.applied_term, 3);
	assert_int_equal(boot.base_index, 2);
	expect_text(s, "b", "two");
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
}

/* A payload comes back as it went in, and every changed bit is noticed (F87). */
static void test_payload(void **state)
{
	struct env_mem *m = env_mem_new(2);
	struct store *s = member_open(m, true);
	uint32_t data_len = 3 * CHECKSUM_BLOCK + 77, len = 0, want;
	uint8_t *data = malloc(data_len), *buf, type;
	struct replog_entry e;
	uint64_t term;

	(void)state;
	for (uint32_t i = 0; i < data_len; i++)
		data[i] = (uint8_t)(i * 7 + i / 256);
	assert_int_equal(member_hard(s, 9, 0), VS_OK);
	assert_int_equal(member_entry(s, LOG_TXN, 1, 8, bytes_of("meta", 4),
				      bytes_of(data, data_len)),
			 VS_OK);
	assert_int_equal(member_entry(s, LOG_CHECKPOINT, 2, 9, bytes_of(NULL, 0),
				      bytes_of(NULL, 0)),
			 VS_OK);
	want = replog_payload_len(4, data_len);
	assert_int_equal(replog_info(s, 1, &term, &type, &len), VS_OK);
	assert_int_equal(term, 8);
	assert_int_equal(type, LOG_TXN);
	assert_int_equal(len, want);
	assert_int_equal(replog_info(s, 3, NULL, NULL, NULL), VS_ERR_NOENT);
	assert_int_equal(replog_info(s, 0, NULL, NULL, NULL), VS_ERR_NOENT);
	buf = malloc(want);
	assert_int_equal(replog_read(s, 1, buf, want - 1, &len), VS_ERR_RANGE);
	assert_int_equal(replog_read(s, 1, buf, want, &len), VS_OK);
	assert_int_equal(replog_decode(bytes_of(buf, len), LOG_TXN, 1, 8, &e), VS_OK);
	assert_int_equal(e.meta.len, 4);
	assert_int_equal(e.data.len, data_len);
	assert_memory_equal(e.meta.p, "meta", 4);
	assert_memory_equal(e.data.p, data, data_len);
	for (uint32_t i = 0; i < len; i += i < 64 ? 1 : 61) {
		buf[i] ^= (uint8_t)(1u << i % 8);
		if (replog_decode(bytes_of(buf, len), LOG_TXN, 1, 8, &e) == VS_OK)
			fail_msg("byte %u is not covered", i);
		buf[i] ^= (uint8_t)(1u << i % 8);
	}
	assert_int_equal(replog_decode(bytes_of(buf, len - 1), LOG_TXN, 1, 8, &e),
			 VS_ERR_BAD_FRAME);
	assert_int_equal(replog_decode(bytes_of(buf, 15), LOG_TXN, 1, 8, &e), VS_ERR_BAD_FRAME);
	/* its type travels with it */
	assert_int_equal(replog_read(s, 2, buf, want, &len), VS_OK);
	assert_int_equal(replog_decode(bytes_of(buf, len), LOG_TXN, 2, 9, &e), VS_OK);
	assert_int_equal(e.type, LOG_CHECKPOINT);
	free(buf);
	free(data);
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
}

/* F16, F23, F49: a superseded suffix never comes back, wherever the power goes. */
static void test_cut(void **state)
{
	struct replog_boot boot;
	uint64_t term;

	(void)state;
	for (int synced = 0; synced < 2; synced++) {
		struct env_mem *m = env_mem_new(3);
		struct store *s = member_open(m, true);

		assert_int_equal(member_hard(s, 1, 0), VS_OK);
		for (uint64_t i = 1; i <= 6; i++)
			assert_int_equal(member_put(s, i, 1, "x", "old", 0, 0), VS_OK);
		assert_int_equal(replog_sync(s), VS_OK);
		assert_int_equal(member_hard(s, 2, 0), VS_OK);
		assert_int_equal(member_cut(s, 3), VS_OK);
		if (synced)
			assert_int_equal(replog_sync(s), VS_OK);
		assert_int_equal(replog_info(s, 3, NULL, NULL, NULL), VS_ERR_NOENT);
		assert_int_equal(member_put(s, 3, 2, "x", "new", 0, 0), VS_OK);
		assert_int_equal(replog_sync(s), VS_OK);
		member_crash(m, s, ENV_MEM_LOSE, 1);
		s = member_open(m, true);
		assert_int_equal(replog_boot(s, &boot), VS_OK);
		assert_int_equal(boot.last_index, 3);
		assert_int_equal(boot.last_term, 2);
		assert_int_equal(replog_info(s, 2, &term, NULL, NULL), VS_OK);
		assert_int_equal(term, 1);
		for (uint64_t i = 1; i <= 3; i++)
			member_apply(s, i);
		expect_text(s, "x", "new");
		assert_int_equal(store_close(s), VS_OK);
		env_mem_free(m);
	}
}

/* An entry that puts "x" if it is absent. */
static void put_absent(struct store *s, uint64_t index, uint64_t sequence)
{
	struct key k;
	struct txn t;

	key_text(&k, KEY_KV, bytes_of("x", 1));
	txn_init(&t);
	txn_stamp(t.buf, 7, sequence);
	txn_if_absent(&t, &k);
	txn_put(&t, &k, bytes_of("v", 1));
	assert_int_equal(member_entry(s, LOG_TXN, index, 1, bytes_of(t.buf, t.len),
				      bytes_of(NULL, 0)),
			 VS_OK);
	txn_fini(&t);
}

static void note(void *arg, const struct log_record *rec, bool happened)
{
	uint64_t *v = arg;

	v[0] = rec->index;
	v[1] = happened;
}

/* F76, F97: a repeated proposal gets the first answer, a refusal too; a late copy does nothing. */
static void test_sessions(void **state)
{
	static const struct {
		uint64_t sequence;
		enum vs_err err;
		uint64_t index;
		bool happened;
	} steps[] = {
		{1, VS_OK, 1, true},        {1, VS_OK, 1, false},        {2, VS_ERR_COND, 3, false},
		{2, VS_ERR_COND, 3, false}, {1, VS_ERR_STALE, 5, false},
	};
	struct env_mem *m = env_mem_new(4);
	struct store *s = member_open(m, true);
	struct replog_outcome out;
	uint64_t seen[2];

	(void)state;
	assert_int_equal(member_hard(s, 1, 0), VS_OK);
	for (uint64_t i = 0; i < 5; i++) {
		put_absent(s, i + 1, steps[i].sequence);
		assert_int_equal(replog_apply(s, i + 1, note, seen, &out), VS_OK);
		assert_int_equal(out.err, steps[i].err);
		assert_int_equal(out.index, steps[i].index);
		assert_int_equal(out.session, 7);
		assert_int_equal(out.sequence, steps[i].sequence);
		assert_int_equal(seen[0], i + 1);
		assert_int_equal(seen[1], steps[i].happened);
	}
	/* x goes away: the refused proposal must stay refused */
	struct key k;
	struct txn t;

	key_text(&k, KEY_KV, bytes_of("x", 1));
	txn_init(&t);
	txn_del(&t, &k);
	assert_int_equal(member_entry(s, LOG_TXN, 6, 1, bytes_of(t.buf, t.len), bytes_of(NULL, 0)),
			 VS_OK);
	txn_fini(&t);
	member_apply(s, 6);
	put_absent(s, 7, 2);
	assert_int_equal(replog_apply(s, 7, NULL, NULL, &out), VS_OK);
	assert_int_equal(out.err, VS_ERR_COND);
	assert_int_equal(out.failed_item, 0);
	expect_text(s, "x", NULL);
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
}

/* F72, F74: checkpoints at the applied index keep the entries that others need, and no more. */
static void test_keep(void **state)
{
	struct env_mem *m = env_mem_new(5);
	struct store *s = member_open(m, true);
	uint8_t *data = calloc(1, MEMBER_CHUNK);
	struct store_stats before, after;
	struct replog_boot boot;
	uint64_t n = 60, term;

	(void)state;
	assert_int_equal(member_hard(s, 1, 0), VS_OK);
	for (uint64_t i = 1; i <= n; i++) {
		assert_int_equal(member_put(s, i, 1, "k", "v", 0, 0), VS_OK);
		i++;
		assert_int_equal(member_entry(s, LOG_TXN, i, 1, bytes_of("\1\0\0\0", 4),
					      bytes_of(data, MEMBER_CHUNK)),
				 VS_OK);
	}
	for (uint64_t i = 1; i <= 40; i++) {
		struct replog_outcome out;

		assert_int_equal(replog_apply(s, i, NULL, NULL, &out), VS_OK);
		assert_int_equal(out.err, i % 2 ? VS_OK : VS_ERR_CORRUPT_VALUE);
	}
	store_stats(s, &before);
	replog_keep(s, 10);
	assert_int_equal(store_checkpoint(s, NULL), VS_OK);
	assert_int_equal(replog_base(s), 10);
	member_crash(m, s, ENV_MEM_LOSE, 1);
	s = member_open(m, true);
	assert_int_equal(replog_boot(s, &boot), VS_OK);
	assert_int_equal(boot.base_index, 10);
	assert_int_equal(boot.base_term, 1);
	assert_int_equal(boot.applied_index, 40);
	assert_int_equal(boot.last_index, n);
	assert_int_equal(replog_info(s, 10, NULL, NULL, NULL), VS_ERR_NOENT);
	for (uint64_t i = 11; i <= n; i++) {
		uint8_t *buf = malloc(MEMBER_CHUNK * 2);
		uint32_t len;

		assert_int_equal(replog_info(s, i, &term, NULL, NULL), VS_OK);
		assert_int_equal(replog_read(s, i, buf, MEMBER_CHUNK * 2, &len), VS_OK);
		free(buf);
	}
	for (uint64_t i = 41; i <= n; i++) {
		struct replog_outcome out;

		assert_int_equal(replog_apply(s, i, NULL, NULL, &out), VS_OK);
	}
	assert_int_equal(store_checkpoint(s, NULL), VS_OK);
	assert_int_equal(replog_base(s), n);
	store_stats(s, &after);
	assert_true(after.log.segments < before.log.segments);
	assert_int_equal(store_close(s), VS_OK);
	free(data);
	env_mem_free(m);
}

/* F75: a replica whose state differs at a mark says so. */
static void test_marks(void **state)
{
	struct env_mem *m = env_mem_new(6);
	struct store *s = member_open(m, true);
	uint8_t meta[REPLOG_MARK_LEN];
	struct replog_outcome out;

	(void)state;
	assert_int_equal(member_hard(s, 1, 0), VS_OK);
	for (uint64_t i = 1; i <= 6; i += 2) {
		assert_int_equal(member_put(s, i, 1, "k", i == 1 ? "v" : "w", 0, 0), VS_OK);
		member_apply(s, i);
		assert_int_equal(replog_mark(s, meta), REPLOG_MARK_LEN);
		if (i == 5)
			meta[9] ^= 1;
		assert_int_equal(member_entry(s, LOG_CHECKPOINT, i + 1, 1,
					      bytes_of(meta, sizeof meta), bytes_of(NULL, 0)),
				 VS_OK);
		assert_int_equal(replog_apply(s, i + 1, NULL, NULL, &out), VS_OK);
		assert_int_equal(out.err, i == 5 ? VS_ERR_DIVERGED : VS_OK);
	}
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
}

/* A store of its own joins a group with its data, and leaves it again. */
static void test_grow_and_back(void **state)
{
	struct env_mem *m = env_mem_new(7);
	struct store *s = member_open(m, false);
	struct replog_boot boot;
	struct txn_result res;
	uint64_t before, next;
	struct key k;
	struct txn t;

	(void)state;
	txn_init(&t);
	for (char name = 'a'; name <= 'd'; name++) {
		key_text(&k, KEY_KV, bytes_of(&name, 1));
		txn_reset(&t);
		txn_put(&t, &k, bytes_of("own", 3));
		assert_int_equal(store_propose(s, &t, &res), VS_OK);
	}
	txn_fini(&t);
	assert_int_equal(store_sync(s, res.index), VS_OK);
	member_crash(m, s, ENV_MEM_LOSE, 1);
	s = member_open(m, true);
	assert_int_equal(replog_boot(s, &boot), VS_OK);
	assert_int_equal(boot.last_index, res.index);
	assert_true(boot.hard.term > boot.last_term);
	assert_int_equal(boot.hard.vote, 0);
	for (uint64_t i = boot.applied_index + 1; i <= boot.last_index; i++)
		member_apply(s, i);
	expect_text(s, "d", "own");
	next = boot.last_index + 1;
	assert_int_equal(member_entry(s, LOG_CONFIG, next, boot.hard.term, bytes_of("members", 7),
				      bytes_of(NULL, 0)),
			 VS_OK);
	member_apply(s, next);
	assert_int_equal(member_put(s, next + 1, boot.hard.term, "e", "group", 0, 0), VS_OK);
	assert_int_equal(replog_sync(s), VS_OK);
	before = boot.hard.term;
	member_crash(m, s, ENV_MEM_LOSE, 2);
	s = member_open(m, false);
	expect_text(s, "a", "own");
	expect_text(s, "e", "group");
	assert_int_equal(store_close(s), VS_OK);
	s = member_open(m, true);
	assert_int_equal(replog_boot(s, &boot), VS_OK);
	assert_true(boot.hard.term > before);
	assert_int_equal(boot.config_index, next);
	assert_int_equal(boot.members_len, 7);
	assert_memory_equal(boot.members, "members", 7);
	assert_int_equal(store_close(s), VS_OK);
	env_mem_free(m);
}

struct other {
	const uint8_t *data;
	uint32_t calls;
	bool lies;
};

static enum vs_err fetch(void *arg, uint64_t index, uint32_t data_off, void *buf, uint32_t len)
{
	struct other *o = arg;

	assert_int_equal(index, 1);
	assert_int_equal(data_off, 0);
	o->calls++;
	memcpy(buf, o->data, len);
	if (o->lies)
		((uint8_t *)buf)[len - 1] ^= 1;
	return VS_OK;
}

/* F59: damaged file data comes back from another replica, verified, and stays. */
static void test_chunk_repair(void **state)
{
	struct env_mem *m = env_mem_new(8);
	struct store *s = member_open(m, true);
	uint8_t *data = malloc(MEMBER_CHUNK), *back = malloc(MEMBER_CHUNK);
	struct other other = {.data = data, .lies = true};
	struct store_stats st;
	struct txn t;

	(void)state;
	for (uint32_t i = 0; i < MEMBER_CHUNK; i++)
		data[i] = (uint8_t)(i * 11 + i / 300);
	assert_int_equal(member_hard(s, 1, 0), VS_OK);
	txn_init(&t);
	txn_chunk(&t, 0, MEMBER_CHUNK, 1);
	assert_int_equal(member_entry(s, LOG_TXN, 1, 1, bytes_of(t.buf, t.len),
				      bytes_of(data, MEMBER_CHUNK)),
			 VS_OK);
	txn_fini(&t);
	member_apply(s, 1);
	assert_int_equal(store_chunk_read(s, 1, 0, 0, back, MEMBER_CHUNK), VS_OK);
	assert_true(env_mem_flip(m, "log/00000000", 30000, 4));
	assert_int_equal(store_chunk_read(s, 1, 0, 0, back, MEMBER_CHUNK), VS_ERR_CORRUPT_CHUNK);
	store_set_fetch(s, fetch, &other);
	assert_int_equal(store_chunk_read(s, 1, 0, 0, back, MEMBER_CHUNK), VS_ERR_CORRUPT_CHUNK);
	other.lies = false;
	memset(back, 0, MEMBER_CHUNK);
	assert_int_equal(store_chunk_read(s, 1, 0, 4096, back, 32768), VS_OK);
	assert_memory_equal(back, data + 4096, 32768);
	assert_int_equal(other.calls, 2);
	store_stats(s, &st);
	assert_int_equal(st.corrupt_chunks, 2);
	assert_int_equal(st.repaired_chunks, 1);
	assert_int_equal(store_close(s), VS_OK);
	s = member_open(m, true);
	assert_int_equal(store_chunk_read(s, 1, 0, 0, back, MEMBER_CHUNK), VS_OK);
	assert_memory_equal(back, data, MEMBER_CHUNK);
	assert_int_equal(store_close(s), VS_OK);
	free(data);
	free(back);
	env_mem_free(m);
}

/* F59: an entry that a peer sent again is put back in its place, and only the right one. */
static void test_repair(void **state)
{
	struct env_mem *m = env_mem_new(9);
	struct store *s = member_open(m, true);
	uint32_t data_len = 20000, cap = 30000, len;
	uint8_t *data = calloc(1, data_len), *buf = malloc(cap), *good = malloc(cap);
	struct replog_entry e;

	(void)state;
	assert_int_equal(member_hard(s, 1, 0), VS_OK);
	for (uint64_t i = 1; i <= 3; i++)
		assert_int_equal(member_entry(s, LOG_TXN, i, 1, bytes_of("meta", 4),
					      bytes_of(data, data_len)),
				 VS_OK);
	assert_int_equal(replog_sync(s), VS_OK);
	assert_int_equal(replog_read(s, 2, good, cap, &len), VS_OK);
	assert_true(env_mem_flip(m, "log/00000000", 40000, 16));
	assert_int_equal(replog_read(s, 2, buf, cap, &len), VS_ERR_CORRUPT_RECORD);
	assert_int_equal(replog_decode(bytes_of(good, len), LOG_TXN, 2, 1, &e), VS_OK);
	assert_int_equal(replog_write(s, &(struct replog_write){.repair = &e, .repair_count = 1}),
			 VS_OK);
	member_crash(m, s, ENV_MEM_LOSE, 1);
	s = member_open(m, true);
	for (uint64_t i = 1; i <= 3; i++) {
		assert_int_equal(replog_read(s, i, buf, cap, &len), VS_OK);
		assert_memory_equal(buf, good, len);
	}
	e.meta = bytes_of("mete", 4);
	assert_int_equal(replog_write(s, &(struct replog_write){.repair = &e, .repair_count = 1}),
			 VS_ERR_CORRUPT_RECORD);
	assert_int_equal(replog_sync(s), VS_ERR_STOPPED);
	(void)!store_close(s);
	free(data);
	free(buf);
	free(good);
	env_mem_free(m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_reopen),        cmocka_unit_test(test_payload),
		cmocka_unit_test(test_cut),           cmocka_unit_test(test_sessions),
		cmocka_unit_test(test_keep),          cmocka_unit_test(test_marks),
		cmocka_unit_test(test_grow_and_back), cmocka_unit_test(test_chunk_repair),
		cmocka_unit_test(test_repair),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
