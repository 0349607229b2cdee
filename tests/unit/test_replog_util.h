/*
 * test_replog_util: entries for a store that is a member of a group, without a
 * group: the test plays the consensus core.
 */
#ifndef VS_TESTS_TEST_REPLOG_UTIL_H
#define VS_TESTS_TEST_REPLOG_UTIL_H

#include "engine/base/assert.h"
#include "engine/store/replog.h"
#include "tests/lib/env_mem.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define MEMBER_CHUNK (64u << 10)

static inline enum vs_err member_try(struct env_mem *m, bool member, struct store_report *r,
				     struct store **out)
{
	struct store_config c = {.env = env_mem_env(m),
				 .cache_bytes = 4u << 20,
				 .chunk_bytes = MEMBER_CHUNK,
				 .segment_bytes = 512u << 10,
				 .create = true,
				 .member = member};

	*out = NULL;
	return store_open(&c, r, out);
}

static inline struct store *member_open(struct env_mem *m, bool member)
{
	struct store_report r;
	struct store *s;
	enum vs_err err = member_try(m, member, &r, &s);

	if (err)
		fprintf(stderr, "open: %s: %s\n", vs_err_name(err), r.text);
	assert_int_equal(err, VS_OK);
	return s;
}

/* Power loss without a last word. */
static inline void member_crash(struct env_mem *m, struct store *s, enum env_mem_crash mode,
				uint64_t seed)
{
	env_mem_crash(m, mode, seed);
	(void)!store_close(s);
}

static inline enum vs_err member_hard(struct store *s, uint64_t term, uint32_t vote)
{
	struct replog_write w = {.hard_set = true, .hard = {.term = term, .vote = vote}};

	return replog_write(s, &w);
}

static inline enum vs_err member_cut(struct store *s, uint64_t from)
{
	return replog_write(s, &(struct replog_write){.truncate_from = from});
}

/* Write one entry; its checksums are made here. */
static inline enum vs_err member_entry(struct store *s, uint8_t type, uint64_t index, uint64_t term,
				       struct bytes meta, struct bytes data)
{
	uint8_t *table = malloc(4u * checksum_blocks(data.len) + 1);
	struct replog_entry e = {index, term, type, meta, data, table};
	enum vs_err err;

	checksum_table(data.p, data.len, table);
	err = replog_write(s, &(struct replog_write){.entries = &e, .count = 1});
	free(table);
	return err;
}

/* An entry that puts text under a name; session 0: none. */
static inline enum vs_err member_put(struct store *s, uint64_t index, uint64_t term,
				     const char *name, const char *value, uint64_t session,
				     uint64_t sequence)
{
	struct key k;
	struct txn t;
	enum vs_err err;

	key_text(&k, KEY_KV, bytes_of(name, strlen(name)));
	txn_init(&t);
	txn_stamp(t.buf, session, sequence);
	txn_put(&t, &k, bytes_of(value, strlen(value)));
	err = member_entry(s, LOG_TXN, index, term, bytes_of(t.buf, t.len), bytes_of(NULL, 0));
	txn_fini(&t);
	return err;
}

static inline void member_apply(struct store *s, uint64_t index)
{
	struct replog_outcome out;

	assert_int_equal(replog_apply(s, index, NULL, NULL, &out), VS_OK);
	assert_int_equal(out.err, VS_OK);
}

static inline void expect_text(struct store *s, const char *name, const char *value)
{
	char buf[128];
	struct key k;
	size_t len;
	enum vs_err err;

	key_text(&k, KEY_KV, bytes_of(name, strlen(name)));
	err = store_get(s, &k, buf, sizeof buf, &len);
	assert_int_equal(err, value ? VS_OK : VS_ERR_NOENT);
	if (!value)
		return;
	assert_int_equal(len, strlen(value));
	assert_memory_equal(buf, value, len);
}

#endif
