#include "engine/transfer/ranges.h"

#include "engine/base/array.h"
#include "engine/base/assert.h"

#include <stdlib.h>

#define ENTRY_FIXED 23u
#define KNOWN_FLAGS (RANGE_KEPT | RANGE_THINNED | RANGE_LACKING)

void ranges_fini(struct ranges *x)
{
	free(x->buf);
	free(x->offset);
	*x = (struct ranges){.buf = NULL};
}

/* False if the entry is not whole. */
static bool decode(const struct ranges *x, size_t offset, struct range *out)
{
	struct reader r = reader_of(x->buf + offset, x->len - offset);

	out->flags = reader_u8(&r);
	out->end.len = reader_le16(&r);
	out->chunks.len = 4 * (size_t)reader_le16(&r);
	out->size_kib = reader_le16(&r);
	out->content = reader_le64(&r);
	out->leaves = reader_le64(&r);
	out->end.p = reader_take(&r, out->end.len);
	out->chunks.p = reader_take(&r, out->chunks.len);
	return !r.bad;
}

/* The start of range i, which may be x->count.  No key is below the zero byte. */
static struct bytes start_of(const struct ranges *x, size_t i)
{
	const uint8_t *before = i ? x->buf + x->offset[i - 1] : NULL;

	return before ? bytes_of(before + ENTRY_FIXED, get_le16(before + 1)) : bytes_of("", 1);
}

static enum vs_err note_entry(struct ranges *x, const struct range *r)
{
	if (r->flags & ~KNOWN_FLAGS || r->end.len > TREE_KEY_MAX ||
	    bytes_cmp(r->end, start_of(x, x->count)) <= 0 ||
	    bytes_cmp(r->end, bytes_text(RANGES_END)) > 0)
		return VS_ERR_BAD_SNAPSHOT;
	if (!array_reserve(x->offset, x->offset_cap, x->count + 1))
		return VS_ERR_NOMEM;
	x->offset[x->count++] = (uint32_t)x->parsed;
	x->parsed += ENTRY_FIXED + r->end.len + r->chunks.len;
	return VS_OK;
}

enum vs_err ranges_take(struct ranges *x, struct bytes piece)
{
	enum vs_err err = VS_OK;
	struct range r;

	if (!piece.len)
		return VS_OK;
	if (piece.len > RANGES_BYTES_MAX - x->len)
		return VS_ERR_TOOBIG;
	if (!array_reserve(x->buf, x->cap, x->len + piece.len))
		return VS_ERR_NOMEM;
	memcpy(x->buf + x->len, piece.p, piece.len);
	x->len += piece.len;
	while (!err && decode(x, x->parsed, &r))
		err = note_entry(x, &r);
	return err;
}

enum vs_err ranges_append(struct ranges *x, const struct range *r)
{
	uint8_t entry[ENTRY_FIXED + TREE_KEY_MAX];
	struct writer w = writer_of(entry, sizeof entry);
	enum vs_err err;

	writer_u8(&w, r->flags);
	writer_le16(&w, (uint16_t)r->end.len);
	writer_le16(&w, (uint16_t)(r->chunks.len / 4));
	writer_le16(&w, r->size_kib);
	writer_le64(&w, r->content);
	writer_le64(&w, r->leaves);
	writer_bytes(&w, r->end.p, r->end.len);
	vs_assert(!w.bad && r->chunks.len / 4 <= UINT16_MAX && x->parsed == x->len);
	err = ranges_take(x, bytes_of(entry, w.len));
	return err ? err : ranges_take(x, r->chunks);
}

void ranges_remove_last(struct ranges *x)
{
	vs_assert(x->count && x->parsed == x->len);
	x->len = x->parsed = x->offset[--x->count];
}

bool ranges_are_complete(const struct ranges *x)
{
	return x->parsed == x->len && !bytes_cmp(start_of(x, x->count), bytes_text(RANGES_END));
}

struct range ranges_get(const struct ranges *x, size_t i)
{
	struct range r;
	bool is_whole;

	vs_assert(i < x->count);
	is_whole = decode(x, x->offset[i], &r);
	vs_assert(is_whole);
	r.start = start_of(x, i);
	return r;
}

void ranges_add_flags(struct ranges *x, size_t i, enum range_flags flags)
{
	vs_assert(i < x->count);
	x->buf[x->offset[i]] |= (uint8_t)flags;
}

size_t ranges_find(const struct ranges *x, struct bytes key)
{
	size_t low = 0, high = x->count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (bytes_cmp(start_of(x, middle + 1), key) <= 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

uint32_t ranges_chunk_hash(const struct store_chunk *c)
{
	uint8_t identity[24];

	put_le64(identity, c->index);
	put_le32(identity + 8, c->data_off);
	put_le32(identity + 12, c->len);
	put_le64(identity + 16, checksum_xxh3(c->table, 4u * (size_t)checksum_blocks(c->len)));
	return (uint32_t)checksum_xxh3(identity, sizeof identity);
}
