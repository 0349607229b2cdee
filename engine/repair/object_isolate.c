#include "engine/repair/object_isolate.h"

#include "engine/base/array.h"
#include "engine/store/walk.h"

#include <stdlib.h>

#define FREE_SHARE 10u /* of the store's size stays free */

/* The intact bytes [start, end) of a damaged chunk. */
struct run {
	uint32_t start, end;
	uint64_t index; /* of their new chunk; 0: there is none yet */
};

struct runs {
	bool are_known;
	uint32_t count, cap;
	struct run *run;
};

struct isolation {
	struct store *s;
	const struct object_chunk *damaged;
	struct runs *runs; /* for each of them */
	uint32_t count;
	uint8_t *data; /* of the store's chunk size */
	uint64_t copied;
};

static enum vs_err add_block(struct runs *r, uint32_t start, uint32_t end, uint32_t len_max)
{
	struct run *last = r->count ? &r->run[r->count - 1] : NULL;

	if (last && last->end == start && end - last->start <= len_max) {
		last->end = end;
		return VS_OK;
	}
	if (!array_reserve(r->run, r->cap, r->count + 1))
		return VS_ERR_NOMEM;
	r->run[r->count++] = (struct run){start, end, 0};
	return VS_OK;
}

static enum vs_err find_runs(struct isolation *x, const struct object_chunk *c, struct runs *r)
{
	uint32_t len = 0;
	enum vs_err err = store_chunk_len(x->s, c->index, c->data_off, &len);

	r->are_known = true;
	for (uint32_t off = 0; off < len && !err; off += CHECKSUM_BLOCK) {
		const uint32_t end = len - off < CHECKSUM_BLOCK ? len : off + CHECKSUM_BLOCK;

		err = store_chunk_read(x->s, c->index, c->data_off, off, x->data, end - off);
		if (!err)
			err = add_block(r, off, end, store_chunk_bytes(x->s));
		else if (err == VS_ERR_CORRUPT_CHUNK || err == VS_ERR_IO_READ)
			err = VS_OK;
	}
	return err;
}

/* Add the chunk of the run to t, or else one more reference to it. */
static enum vs_err txn_use_run(struct isolation *x, struct txn *t, const struct object_extent *old,
			       const struct run *r)
{
	const uint32_t len = r->end - r->start;
	struct store_space space;
	struct key k;
	enum vs_err err;

	if (r->index) {
		key_chunk(&k, r->index, 0);
		txn_ref(t, &k, 1);
		return VS_OK;
	}
	err = store_space(x->s, &space);
	if (!err && space.avail_bytes < space.total_bytes / FREE_SHARE + len)
		err = VS_ERR_NOSPC;
	t->data = bytes_of(x->data, len);
	txn_chunk(t, 0, len, 1);
	return err ? err
		   : store_chunk_read(x->s, old->index, old->data_off, r->start, x->data, len);
}

/* The part of `old` that the run has, cut only between blocks of the file.  False: there is none.
 */
static bool find_piece(const struct object_extent *old, const struct run *r,
		       struct object_extent *out)
{
	const uint64_t old_end = old->skip + (old->end - old->start); /* in the chunk */

	if (r->end <= old->skip)
		return false;
	*out = (struct object_extent){.start = old->start, .end = old->end, .index = r->index};
	if (r->start > old->skip)
		out->start = (old->start + (r->start - old->skip) + OBJECT_BLOCK - 1) /
			     OBJECT_BLOCK * OBJECT_BLOCK;
	if (r->end < old_end)
		out->end = (old->start + (r->end - old->skip)) / OBJECT_BLOCK * OBJECT_BLOCK;
	out->skip = (uint32_t)(old->skip + (out->start - old->start) - r->start);
	return out->start < out->end;
}

static enum vs_err redirect(struct isolation *x, uint64_t content, const struct object_extent *old,
			    struct run *r)
{
	struct object_extent piece;
	struct txn_result result;
	struct txn t;
	enum vs_err err;

	if (!find_piece(old, r, &piece))
		return VS_OK;
	txn_init(&t);
	t.overdraws = true;
	err = txn_use_run(x, &t, old, r);
	if (!err)
		err = object_txn_extent(store_keyspace(x->s), &t, content, piece.start, piece.end,
					&piece, 1, &(int64_t){0});
	if (!err)
		err = store_propose(x->s, &t, &result);
	txn_fini(&t);
	if (!err && !r->index) {
		r->index = result.index;
		x->copied += r->end - r->start;
	}
	return err;
}

static enum vs_err see_extent(void *arg, struct bytes key, struct bytes value)
{
	struct isolation *x = arg;
	const struct object_chunk *c;
	struct object_extent e;
	struct runs *r;
	enum vs_err err;

	if (object_extent_decode(key, value, &e))
		return VS_OK;
	c = bsearch(&(struct object_chunk){e.index, e.data_off}, x->damaged, x->count, sizeof *c,
		    object_chunk_compare);
	if (!c)
		return VS_OK;
	r = &x->runs[c - x->damaged];
	err = r->are_known ? VS_OK : find_runs(x, c, r);
	for (uint32_t n = 0; n < r->count && !err; n++)
		err = redirect(x, key_id(key), &e, &r->run[n]);
	return err;
}

enum vs_err object_isolate(struct store *s, const struct object_chunk *damaged, uint32_t count,
			   uint64_t *copied)
{
	struct isolation x = {.s = s, .damaged = damaged, .count = count};
	enum vs_err err = VS_OK;

	if (count) {
		x.runs = calloc(count, sizeof *x.runs);
		x.data = malloc(store_chunk_bytes(s));
		err = x.runs && x.data ? store_walk_kind(s, NULL, KEY_EXTENT, see_extent, &x)
				       : VS_ERR_NOMEM;
	}
	for (uint32_t n = 0; x.runs && n < count; n++)
		free(x.runs[n].run);
	free(x.runs);
	free(x.data);
	*copied = x.copied;
	return err;
}
