#include "tests/sim/shelf.h"

#include "tests/lib/alloc_fail.h"
#include "tests/lib/alloc_sure.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)

struct shelf *shelf_blank(bool member)
{
	struct shelf *f = alloc_zeroed(1, sizeof *f);

	f->disk = env_mem_new(1);
	f->config = (struct store_config){.env = env_mem_env(f->disk),
					  .cache_bytes = 2u << 20,
					  .chunk_bytes = SHELF_CHUNK,
					  .segment_bytes = LOG_SEGMENT_MIN,
					  .create = true,
					  .member = member};
	return f;
}

struct shelf *shelf_new(bool member)
{
	struct shelf *f = shelf_blank(member);

	OK(shelf_open(f));
	return f;
}

struct shelf *shelf_clone(const struct shelf *from)
{
	struct shelf *f = alloc_sure(sizeof *f);

	*f = *from;
	f->s = NULL;
	f->disk = env_mem_clone(from->disk);
	f->config.env = env_mem_env(f->disk);
	return f;
}

void shelf_free(struct shelf *f)
{
	shelf_crash(f);
	env_mem_free(f->disk);
	free(f);
}

static enum vs_err order(void *store, const struct txn *t, const uint8_t *table,
			 struct txn_result *out)
{
	struct store *s = store;
	struct replog_entry e = {log_last_index(s->log) + 1, 1,       LOG_TXN,
				 bytes_of(t->buf, t->len),   t->data, table};
	enum vs_err err = replog_write(s, &(struct replog_write){.entries = &e, .count = 1});
	struct replog_outcome o;

	out->index = e.index;
	if (!err)
		err = replog_apply(s, e.index, NULL, NULL, &o);
	return err ? err : o.err;
}

enum vs_err shelf_open(struct shelf *f)
{
	enum vs_err err = store_open(&f->config, &f->report, &f->s);
	struct replog_outcome o;

	if (err || !f->config.member)
		return err;
	store_set_order(f->s, order, f->s);
	while (!err && store_last_index(f->s) < log_last_index(f->s->log))
		err = replog_apply(f->s, store_last_index(f->s) + 1, NULL, NULL, &o);
	return err;
}

void shelf_close(struct shelf *f)
{
	OK(store_close(f->s));
	f->s = NULL;
}

void shelf_crash(struct shelf *f)
{
	env_mem_crash(f->disk, ENV_MEM_LOSE, 0);
	if (f->s)
		store_free(f->s);
	f->s = NULL;
}

/* --- chunks --- */

static void fill(uint64_t number, void *buf, uint32_t len)
{
	struct rnd r = rnd_of(number);

	rnd_fill(&r, buf, len);
}

void shelf_put(struct shelf *f, uint32_t count, uint32_t len)
{
	uint8_t data[SHELF_CHUNK];

	for (; count; count--) {
		struct txn_result res;
		struct txn t;

		assert_true(f->count < SHELF_MAX);
		fill(f->count, data, len);
		txn_init(&t);
		t.data = bytes_of(data, len);
		txn_chunk(&t, 0, len, 1);
		OK(store_propose(f->s, &t, &res));
		txn_fini(&t);
		f->chunk[f->count].index = res.index;
		f->chunk[f->count++].len = len;
	}
	OK(log_sync(f->s->log, log_last_index(f->s->log)));
}

void shelf_drop(struct shelf *f, uint32_t first, uint32_t keep, uint32_t of)
{
	for (uint32_t i = first; i < f->count; i++) {
		struct txn_result res;
		struct txn t;
		struct key k;

		if ((i - first) % of < keep || !f->chunk[i].index)
			continue;
		key_chunk(&k, f->chunk[i].index, 0);
		txn_init(&t);
		txn_ref(&t, &k, -1);
		OK(store_propose(f->s, &t, &res));
		txn_fini(&t);
		f->chunk[i].index = 0;
	}
	OK(log_sync(f->s->log, log_last_index(f->s->log)));
}

enum vs_err shelf_set(struct shelf *f, const struct key *k, uint32_t len)
{
	static const uint8_t zeros[TREE_VALUE_MAX];
	struct txn_result res;
	enum vs_err err;
	struct txn t;

	txn_init(&t);
	t.use_reserve = true;
	txn_put(&t, k, bytes_of(zeros, len));
	err = store_propose(f->s, &t, &res);
	txn_fini(&t);
	return err;
}

struct log_place shelf_place(struct shelf *f, uint32_t number)
{
	uint8_t v[CHUNK_VALUE_MAX];
	struct chunk_record c;

	OK(store_chunk_get(f->s, f->chunk[number].index, 0, v, &c));
	return c.place;
}

const char *shelf_file(struct shelf *f, uint64_t segment)
{
	static char name[32];
	struct log_segment g;

	OK(log_segment_get(f->s->log, segment, &g));
	snprintf(name, sizeof name, "log/%08x", g.slot);
	return name;
}

enum vs_err shelf_fetch(void *f, uint64_t index, uint32_t data_off, void *buf, uint32_t len)
{
	const struct shelf *shelf = f;
	uint32_t number = 0;

	assert_int_equal(data_off, 0);
	while (shelf->chunk[number].index != index)
		number++;
	fill(number, buf, len);
	return VS_OK;
}

void shelf_check(struct shelf *f)
{
	uint8_t want[SHELF_CHUNK], have[SHELF_CHUNK];

	if (!f->s)
		OK(shelf_open(f));
	for (uint32_t i = 0; i < f->count; i++) {
		if (!f->chunk[i].index)
			continue;
		fill(i, want, f->chunk[i].len);
		OK(store_chunk_read_own(f->s, f->chunk[i].index, 0, 0, have, f->chunk[i].len));
		assert_true(!memcmp(have, want, f->chunk[i].len));
	}
}

/* --- faults --- */

/* calls 0: an allocation.  False: there were fewer than k. */
static bool fail_once(const struct shelf *from, int calls, uint64_t k,
		      enum vs_err (*act)(struct shelf *f))
{
	struct shelf *f = shelf_clone(from);
	uint64_t before = env_mem_io_count(f->disk);
	enum vs_err err;
	bool struck;

	env_mem_fail_mask(f->disk, calls);
	env_mem_fail_at(f->disk, k, ENV_MEM_FAIL_ONCE);
	alloc_fail_count = 0;
	alloc_fail_at = k;
	alloc_fail_armed = !calls;
	err = act(f);
	alloc_fail_armed = false;
	struck = env_mem_io_count(f->disk) - before + alloc_fail_count >= k;
	if (!struck)
		OK(err);
	shelf_crash(f);
	shelf_check(f);
	shelf_free(f);
	return struck;
}

void shelf_sweep(const struct shelf *f, int calls, enum vs_err (*act)(struct shelf *f))
{
	for (uint64_t k = 1; fail_once(f, calls, k, act); k++)
		;
	for (uint64_t k = 1; fail_once(f, 0, k, act); k++)
		;
}
