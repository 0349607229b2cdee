#include "engine/store/state/references.h"

#include "engine/store/state/state.h"

#include <stdlib.h>

#define OF_KEY UINT32_MAX
#define COUNT_MAX (INT64_C(1) << 31) /* far from the end of a count's 32 bits */

static void add(struct references *r, struct chunk_id chunk, int32_t delta, uint32_t item)
{
	vs_assert(r->count < sizeof r->v / sizeof *r->v);
	r->v[r->count++] = (struct reference){chunk, delta, item};
}

void references_count_pair(struct references *r, struct bytes key, struct bytes value, int sign)
{
	struct chunk_id chunk;

	if (key_references(key, value, &chunk))
		add(r, chunk, sign, OF_KEY);
	if (*(const uint8_t *)key.p == KEY_RESERVE && value.len >= 8)
		r->reserved_bytes += (uint64_t)sign * get_le64(value.p);
}

static int by_chunk_and_item(const void *a, const void *b)
{
	const struct reference *x = a, *y = b;
	const int order = chunk_id_cmp(x->chunk, y->chunk);

	return order ? order : (x->item > y->item) - (x->item < y->item);
}

/* *count is 0 if the chunk does not exist. */
static enum vs_err stored_count(struct store *s, struct chunk_id chunk, int64_t *count,
				struct tree_ref *miss) REQUIRES(s->lock)
{
	struct chunk_record record;
	struct bytes value;
	struct key k;
	enum vs_err err;

	key_chunk(&k, chunk.index, chunk.data_off);
	err = tree_look(s->tree, key_bytes(&k), &value, miss);
	*count = !err && !chunk_decode(value, &record) ? record.refs : 0;
	return err == VS_ERR_NOENT ? VS_OK : err;
}

/* The changes [first, end) are those of one chunk. */
static enum vs_err check_chunk(struct store *s, const struct reference *first,
			       const struct reference *end, bool is_confined, struct tree_ref *miss)
	REQUIRES(s->lock)
{
	int64_t stored, counted = 0, needed = 0;
	bool is_freed = false;
	const enum vs_err err = stored_count(s, first->chunk, &stored, miss);

	if (err)
		return err;
	for (const struct reference *r = first; r < end; r++) {
		if (r->item == OF_KEY) {
			needed += r->delta;
			continue;
		}
		/* A chunk is gone as soon as an item has brought its count to 0. */
		if (is_confined && is_freed)
			return VS_ERR_COND;
		counted += r->delta;
		is_freed = stored + counted <= 0 || stored + counted > COUNT_MAX;
	}
	/* After damage, keys refer to chunks that do not exist. */
	if (!is_confined)
		return counted == needed || !stored ? VS_OK : VS_ERR_COND;
	if (!stored && first->item == OF_KEY)
		return needed <= 0 ? VS_OK : VS_ERR_COND;
	return counted == needed && stored + counted <= COUNT_MAX ? VS_OK : VS_ERR_COND;
}

/* Subtract from r->reserved_bytes what an item does to their sum, which is *sum before it. */
static void count_sum(struct references *r, const struct txn_item *it, uint64_t *sum)
{
	const uint64_t before = *sum;

	if (it->kind == TXN_ADD)
		*sum += it->number;
	else if (it->kind == TXN_PUT && it->value.len == 8)
		*sum = get_le64(it->value.p);
	r->reserved_bytes -= *sum - before;
}

static enum vs_err add_items(struct store *s, struct references *r, struct txn_reader items,
			     uint64_t index, struct tree_ref *miss) REQUIRES(s->lock)
{
	const struct bytes sum_key = bytes_text(KEY_RESERVED_SUM);
	struct bytes value = bytes_of(NULL, 0);
	const enum vs_err err =
		items.is_confined ? tree_look(s->tree, sum_key, &value, miss) : VS_ERR_NOENT;
	uint64_t sum = !err && value.len == 8 ? get_le64(value.p) : 0;
	struct txn_item it;

	if (err && err != VS_ERR_NOENT)
		return err;
	for (uint32_t n = 0; !txn_reader_next(&items, &it); n++) {
		if (it.kind == TXN_CHUNK)
			add(r, (struct chunk_id){index, it.data_off}, (int32_t)it.refs, n);
		else if (it.kind == TXN_REF)
			add(r, key_chunk_id(it.key), (int32_t)it.refs, n);
		else if (!bytes_cmp(it.key, sum_key))
			count_sum(r, &it, &sum);
	}
	return VS_OK;
}

enum vs_err references_check(struct store *s, struct references *r, struct bytes meta,
			     uint64_t index, struct tree_ref *miss)
{
	struct txn_reader items;
	enum vs_err err = txn_reader_init(&items, meta);

	if (!err)
		err = add_items(s, r, items, index, miss);
	if (err || (items.is_confined && r->reserved_bytes))
		return err ? err : VS_ERR_COND;
	qsort(r->v, r->count, sizeof *r->v, by_chunk_and_item);
	for (uint32_t first = 0, end = 0; !err && first < r->count; first = end) {
		while (end < r->count && !chunk_id_cmp(r->v[first].chunk, r->v[end].chunk))
			end++;
		err = check_chunk(s, r->v + first, r->v + end, items.is_confined, miss);
	}
	return err;
}
