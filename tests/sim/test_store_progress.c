/* A proposal on a full disk returns (P7): each step of reclaiming gains something, or it fails. */
#include "tests/sim/shelf.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define OK(e) assert_int_equal(e, VS_OK)
#define SEGMENT (8u << 20)
#define KEYS 300u /* in one transaction: it reserves more pages than a shrunken tree has free */
#define CHECKPOINTS_MAX 30u

static void count_checkpoint(void *count)
{
	assert_in_range(++*(uint32_t *)count, 1, CHECKPOINTS_MAX);
}

static enum vs_err put(struct shelf *f, uint32_t keys)
{
	static const uint8_t data[SHELF_CHUNK];
	struct txn_result res;
	struct key k;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.data = bytes_of(data, sizeof data);
	txn_chunk(&t, 0, sizeof data, 1);
	for (uint32_t n = 0; n < keys; n++) {
		key_u64(&k, KEY_KV, n);
		txn_put(&t, &k, bytes_text("value"));
	}
	err = store_propose(f->s, &t, &res);
	txn_fini(&t);
	if (!err)
		f->chunk[f->count++].index = res.index;
	return err;
}

static void delete_every_other_chunk(struct shelf *f)
{
	for (uint32_t n = 0; n < f->count; n += 2) {
		struct key k;
		struct txn t;

		key_chunk(&k, f->chunk[n].index, 0);
		txn_init(&t);
		t.use_reserve = true;
		txn_ref(&t, &k, -1);
		OK(store_propose(f->s, &t, &(struct txn_result){0}));
		txn_fini(&t);
	}
}

/* Shrinking the tree file gives less than a segment, and the transaction grows it again. */
static void F84_a_transaction_that_grows_the_tree_gets_a_cleaned_segment(void **state)
{
	struct shelf *f = shelf_blank(false);
	uint32_t checkpoints;

	(void)state;
	f->config.segment_bytes = SEGMENT;
	f->config.cache_bytes = 64u << 20;
	env_mem_set_capacity(f->disk, 11 * SEGMENT + SEGMENT / 8);
	OK(shelf_open(f));
	OK(put(f, KEYS));
	while (!put(f, 0))
		;
	delete_every_other_chunk(f);
	store_observe_checkpoints(f->s, count_checkpoint, &checkpoints);
	for (uint32_t n = 0; n < 64; n++) {
		checkpoints = 0;
		OK(put(f, KEYS));
	}
	store_observe_checkpoints(f->s, NULL, NULL);
	shelf_free(f);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(F84_a_transaction_that_grows_the_tree_gets_a_cleaned_segment),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
