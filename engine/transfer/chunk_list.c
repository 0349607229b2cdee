#include "engine/transfer/chunk_list.h"

#include "engine/base/array.h"

#include <stdlib.h>

void chunk_list_fini(struct chunk_list *l)
{
	free(l->chunks);
	*l = (struct chunk_list){.chunks = NULL};
}

static struct listed_chunk listed(const struct store_chunk *c)
{
	uint64_t hash = checksum_xxh3(c->table, 4u * (size_t)checksum_blocks(c->len));

	return (struct listed_chunk){c->index, hash + c->len, c->data_off, false};
}

static int by_name(const void *a, const void *b)
{
	const struct listed_chunk *x = a, *y = b;

	if (x->index != y->index)
		return x->index > y->index ? 1 : -1;
	return (x->data_off > y->data_off) - (x->data_off < y->data_off);
}

static enum vs_err append(struct chunk_list *l, const struct listed_chunk *c)
{
	if (l->count && by_name(&l->chunks[l->count - 1], c) >= 0)
		return VS_ERR_BAD_SNAPSHOT;
	if (!array_reserve(l->chunks, l->cap, l->count + 1))
		return VS_ERR_NOMEM;
	l->chunks[l->count++] = *c;
	return VS_OK;
}

static enum vs_err take_chunk(struct chunk_list *l, const struct frame *f)
{
	struct listed_chunk entry;
	struct store_chunk c;
	enum vs_err err = frame_chunk_decode(f->meta, &c);

	if (err)
		return err;
	entry = listed(&c);
	entry.lost = f->type == FRAME_LOST;
	l->totals.chunks += f->type == FRAME_CHUNK;
	l->totals.based += f->type == FRAME_BASE;
	l->totals.lost += f->type == FRAME_LOST;
	l->totals.data_bytes += f->data.len;
	return append(l, &entry);
}

static enum vs_err take_pairs(struct chunk_list *l, struct bytes meta)
{
	struct reader r = reader_of(meta.p, meta.len);
	struct bytes key, value;
	enum vs_err err;

	while (!(err = frame_pair(&r, &key, &value)))
		l->totals.pairs++;
	return err == VS_ERR_END ? VS_OK : err;
}

enum vs_err chunk_list_take(struct chunk_list *l, const struct frame *f)
{
	struct frame_totals totals;

	if (l->complete)
		return VS_ERR_BAD_SNAPSHOT;
	switch (f->type) {
	case FRAME_PAIRS:
		return take_pairs(l, f->meta);
	case FRAME_CHUNK:
	case FRAME_LOST:
	case FRAME_BASE:
		return take_chunk(l, f);
	case FRAME_TAIL:
		l->complete = !frame_totals_decode(f->meta, &totals) &&
			      !memcmp(&totals, &l->totals, sizeof totals);
		return l->complete ? VS_OK : VS_ERR_BAD_SNAPSHOT;
	default:
		return VS_ERR_BAD_SNAPSHOT;
	}
}

const struct listed_chunk *chunk_list_find(const struct chunk_list *l, const struct store_chunk *c)
{
	const struct listed_chunk wanted = listed(c);
	const struct listed_chunk *found =
		l->count ? bsearch(&wanted, l->chunks, l->count, sizeof wanted, by_name) : NULL;

	return found && found->hash == wanted.hash ? found : NULL;
}
