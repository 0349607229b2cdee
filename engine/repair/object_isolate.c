#include "engine/repair/object_isolate.h"

#include "engine/object/object_api.h"
#include "engine/store/walk.h"

#include <stdlib.h>

struct isolation {
	struct store *s;
	const struct object_chunk *damaged;
	uint32_t count;
	uint8_t *data; /* of the store's chunk size */
	uint32_t data_max;
	uint64_t moved;
};

/* Store x->data as [start, end) of the content, which lies within one extent. */
static enum vs_err move_run(struct isolation *x, uint64_t content, uint64_t start, uint64_t end)
{
	const struct object_extent e = {.start = start, .end = end};
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.data = bytes_of(x->data, (size_t)(end - start));
	txn_chunk(&t, 0, (uint32_t)t.data.len, 1);
	err = object_txn_extent(store_keyspace(x->s), &t, content, start, end, &e, 1,
				&(int64_t){0});
	if (!err)
		err = store_propose(x->s, &t, &(struct txn_result){0});
	txn_fini(&t);
	x->moved += err ? 0 : end - start;
	return err;
}

static uint64_t end_of_block(const struct object_extent *e, uint64_t off)
{
	const uint64_t end = (off / OBJECT_BLOCK + 1) * OBJECT_BLOCK;

	return end < e->end ? end : e->end;
}

/* Read the intact blocks from `start` on into x->data.  *end: where they end, or no more fit. */
static enum vs_err read_run(struct isolation *x, const struct object_extent *e, uint64_t start,
			    uint64_t *end)
{
	for (*end = start; *end < e->end && end_of_block(e, *end) - start <= x->data_max;
	     *end = end_of_block(e, *end)) {
		const enum vs_err err =
			object_read_extent(store_keyspace(x->s), e, *end, x->data + (*end - start),
					   (size_t)(end_of_block(e, *end) - *end));

		if (err)
			return err == VS_ERR_CORRUPT_CHUNK || err == VS_ERR_IO_READ ? VS_OK : err;
	}
	return VS_OK;
}

static enum vs_err see_extent(void *arg, struct bytes key, struct bytes value)
{
	struct isolation *x = arg;
	struct object_extent e;
	enum vs_err err = VS_OK;

	if (object_extent_decode(key, value, &e) ||
	    !bsearch(&(struct object_chunk){e.index, e.data_off}, x->damaged, x->count,
		     sizeof *x->damaged, object_chunk_compare))
		return VS_OK;
	for (uint64_t start = e.start, end; start < e.end && !err; start = end) {
		err = read_run(x, &e, start, &end);
		if (end == start)
			end = end_of_block(&e, start);
		else if (!err)
			err = move_run(x, key_id(key), start, end);
	}
	return err;
}

enum vs_err object_isolate(struct store *s, const struct object_chunk *damaged, uint32_t count,
			   uint64_t *moved)
{
	struct isolation x = {s, damaged, count, NULL, store_chunk_bytes(s), 0};
	enum vs_err err;

	if (!count)
		return VS_OK;
	x.data = malloc(x.data_max);
	err = x.data ? store_walk_kind(s, NULL, KEY_EXTENT, see_extent, &x) : VS_ERR_NOMEM;
	free(x.data);
	*moved += x.moved;
	return err;
}
