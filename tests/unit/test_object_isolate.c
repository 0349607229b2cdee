/* test_object_isolate: files that share a damaged chunk, at any alignment. */
#include "engine/repair/object_isolate.h"
#include "engine/store/manage/gc.h"
#include "tests/unit/test_salvage_util.h"

enum { CHUNK_BLOCKS = 16, CHUNK_LEN = CHUNK_BLOCKS * OBJECT_BLOCK, COPIES = 20 };

static uint8_t data[CHUNK_LEN];

struct fixture {
	struct env_mem *m;
	struct store *s;
	struct object_chunk chunk;
	struct object_extent copy[COPIES]; /* of the contents 1 to COPIES */
	uint32_t damaged;                  /* a bit for each block */
};

static void add_copy(struct fixture *f, uint32_t n, uint32_t seed)
{
	const uint32_t skip = n ? (n * 7919 + seed) % (n % 2 ? CHUNK_LEN / 2 : 8) : 0;
	struct object_extent *e = &f->copy[n];
	struct txn_result result;
	struct key k;
	struct txn t;

	*e = (struct object_extent){.index = f->chunk.index,
				    .skip = n % 2 ? skip : skip * OBJECT_BLOCK};
	e->end = CHUNK_LEN - e->skip - n * 1000;
	txn_init(&t);
	key_chunk(&k, e->index, 0);
	if (n) {
		txn_ref(&t, &k, 1);
	} else {
		t.data = bytes_of(data, sizeof data);
		txn_chunk(&t, 0, CHUNK_LEN, 1);
	}
	assert_int_equal(object_txn_extent(store_keyspace(f->s), &t, n + 1, 0, e->end, e, 1,
					   &(int64_t){0}),
			 VS_OK);
	assert_int_equal(store_propose(f->s, &t, &result), VS_OK);
	txn_fini(&t);
	if (!n)
		f->chunk.index = result.index;
}

static struct fixture damaged_copies(uint32_t damaged)
{
	struct fixture f = {.m = many_objects(0, &(uint64_t){0}), .damaged = damaged};
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record chunk;
	struct log_segment segment;
	char name[16];

	for (uint32_t n = 0; n < CHUNK_LEN; n++)
		data[n] = (uint8_t)(n % 251);
	f.s = open_on(f.m);
	for (uint32_t n = 0; n < COPIES; n++)
		add_copy(&f, n, damaged);
	take_checkpoints(f.s);
	assert_int_equal(store_chunk_get(f.s, f.chunk.index, 0, value, &chunk), VS_OK);
	assert_int_equal(log_segment_get(f.s->log, chunk.place.segment, &segment), VS_OK);
	snprintf(name, sizeof name, "log/%08x", segment.slot);
	for (uint32_t n = 0; n < CHUNK_BLOCKS; n++)
		if (damaged >> n & 1)
			assert_true(env_mem_flip(f.m, name, chunk.place.off + n * OBJECT_BLOCK, 1));
	return f;
}

/* A block of a file is in the damaged chunk exactly if it cannot be read. */
static void expect_isolated(const struct fixture *f, uint32_t n)
{
	const struct object_extent *was = &f->copy[n];
	struct keyspace *ks = store_keyspace(f->s);

	for (uint32_t off = 0; off < was->end; off += OBJECT_BLOCK) {
		const uint32_t left = (uint32_t)was->end - off, at = was->skip + off;
		const uint32_t len = left < OBJECT_BLOCK ? left : OBJECT_BLOCK;
		const bool is_lost = (f->damaged >> at / OBJECT_BLOCK & 1) ||
				     (f->damaged >> (at + len - 1) / OBJECT_BLOCK & 1);
		uint8_t block[OBJECT_BLOCK];
		struct object_extent e;
		uint32_t count;

		assert_int_equal(object_read(ks, n + 1, off, block, len),
				 is_lost ? VS_ERR_CORRUPT_CHUNK : VS_OK);
		if (!is_lost)
			assert_memory_equal(block, data + at, len);
		assert_int_equal(object_extents(ks, n + 1, off, off + len, &e, 1, &count,
						&(bool){false}),
				 VS_OK);
		assert_true(count == 1 && e.start <= off && e.end >= off + len);
		assert_int_equal(e.index == f->chunk.index, is_lost);
	}
}

static enum vs_err wrong_references(void *arg, const struct tally_item *sum)
{
	(void)arg, (void)sum;
	return VS_ERR_CORRUPT_VALUE;
}

static void finish(struct fixture *f)
{
	assert_int_equal(store_check_refs(f->s, NULL, NULL, wrong_references, NULL), VS_OK);
	assert_int_equal(store_close(f->s), VS_OK);
	env_mem_free(f->m);
}

static void copies_share_the_intact_blocks(void **state)
{
	(void)state;
	for (uint32_t n = 0; n < 200; n++) {
		struct fixture f = damaged_copies(n < CHUNK_BLOCKS ? 1u << n : 0xffff - n * 327);
		uint64_t copied = 0;

		assert_int_equal(object_isolate(f.s, &f.chunk, 1, &copied), VS_OK);
		assert_int_equal(copied, CHUNK_LEN - __builtin_popcount(f.damaged) * OBJECT_BLOCK);
		for (uint32_t copy = 0; copy < COPIES; copy++)
			expect_isolated(&f, copy);
		finish(&f);
	}
}

static void the_store_is_not_filled(void **state)
{
	struct fixture f = damaged_copies(1);
	struct store_space space;
	uint64_t copied = 0;

	(void)state;
	env_mem_set_capacity(f.m, 32u << 20);
	for (;;) {
		struct txn t;

		assert_int_equal(store_space(f.s, &space), VS_OK);
		if (space.avail_bytes < space.total_bytes / 12)
			break;
		txn_init(&t);
		t.data = bytes_of(data, sizeof data);
		txn_chunk(&t, 0, CHUNK_LEN, 1);
		assert_int_equal(store_propose(f.s, &t, &(struct txn_result){0}), VS_OK);
		txn_fini(&t);
	}
	assert_true(space.avail_bytes > 2 * (uint64_t)CHUNK_LEN);
	assert_int_equal(object_isolate(f.s, &f.chunk, 1, &copied), VS_ERR_NOSPC);
	assert_int_equal(copied, 0);
	assert_int_equal(store_close(f.s), VS_OK);
	env_mem_free(f.m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(copies_share_the_intact_blocks),
		cmocka_unit_test(the_store_is_not_filled),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
