#include "engine/transfer/transfer_format.h"

#include "engine/base/array.h"
#include "engine/base/assert.h"
#include "engine/store/versioning_record.h"

#include <stdlib.h>

#define MAGIC 0x31585356u /* "VSX1" */

/* --- writing --- */

void frame_encode(struct frame_chain *chain, enum frame_type type, struct bytes meta,
		  uint32_t data_len, uint8_t out[FRAME_HEADER])
{
	vs_assert(meta.len <= FRAME_META_MAX && data_len <= FRAME_DATA_MAX);
	memset(out, 0, FRAME_HEADER);
	put_le32(out, MAGIC);
	out[4] = (uint8_t)type;
	put_le64(out + 8, chain->off);
	put_le32(out + 16, (uint32_t)meta.len);
	put_le32(out + 20, data_len);
	put_le32(out + 24, checksum_crc32c(meta.p, meta.len));
	chain->crc = checksum_crc32c_more(chain->crc, out, 28);
	put_le32(out + 28, chain->crc);
	chain->off += FRAME_HEADER + meta.len + data_len;
}

void frame_head_encode(const struct frame_head *h, uint8_t out[FRAME_HEAD_LEN])
{
	struct writer w = writer_of(out, FRAME_HEAD_LEN);

	writer_le32(&w, FRAME_FORMAT);
	writer_le32(&w, h->features);
	writer_le64(&w, h->cluster_id);
	writer_le32(&w, h->chunk_bytes);
	writer_le32(&w, h->segment_bytes);
	writer_le64(&w, h->index);
	writer_le64(&w, h->term);
	writer_le64(&w, h->base_index);
	writer_le64(&w, h->counters.objects);
	writer_le64(&w, h->counters.keys);
	writer_le64(&w, h->counters.chunks);
	writer_le64(&w, h->counters.live_bytes);
	writer_le64(&w, h->counters.garbage_contents);
	writer_le64(&w, h->counters.state_hash);
	vs_assert(!w.bad && w.len == FRAME_HEAD_LEN);
}

void frame_totals_encode(const struct frame_totals *t, uint8_t out[FRAME_TAIL_LEN])
{
	struct writer w = writer_of(out, FRAME_TAIL_LEN);

	writer_le64(&w, t->pairs);
	writer_le64(&w, t->chunks);
	writer_le64(&w, t->lost);
	writer_le64(&w, t->based);
	writer_le64(&w, t->data_bytes);
	vs_assert(!w.bad && w.len == FRAME_TAIL_LEN);
}

void frame_chunk_encode(const struct store_chunk *c, struct writer *w)
{
	writer_le64(w, c->index);
	writer_le32(w, c->data_off);
	writer_le32(w, c->len);
	writer_le32(w, c->refs);
	writer_bytes(w, c->table, 4u * (size_t)checksum_blocks(c->len));
}

/* --- reading --- */

void frame_parser_fini(struct frame_parser *p)
{
	free(p->buf);
	*p = (struct frame_parser){.buf = NULL};
}

static enum vs_err reserve(struct frame_parser *p, size_t bytes)
{
	if (bytes <= p->cap)
		return VS_OK;
	if (!array_resize((void *)&p->buf, bytes, 1))
		return VS_ERR_NOMEM;
	p->cap = bytes;
	return VS_OK;
}

/* Believe the lengths after the checksum, and only within the limits. */
static enum vs_err take_header(struct frame_parser *p)
{
	const uint8_t *b = p->buf;
	uint64_t meta = get_le32(b + 16), data = get_le32(b + 20);
	uint32_t crc = checksum_crc32c_more(p->chain.crc, b, 28);

	if (get_le32(b) != MAGIC || get_le32(b + 28) != crc || get_le64(b + 8) != p->chain.off)
		return VS_ERR_BAD_SNAPSHOT;
	if (b[5] || b[6] || b[7] || meta > FRAME_META_MAX || data > FRAME_DATA_MAX ||
	    (data && b[4] != FRAME_CHUNK))
		return VS_ERR_BAD_SNAPSHOT;
	p->need = FRAME_HEADER + meta + data;
	p->next = (struct frame_chain){p->chain.off + p->need, crc};
	p->verified = true;
	return reserve(p, p->need);
}

static bool data_matches(struct bytes data, const uint8_t *table)
{
	for (size_t off = 0; off < data.len; off += CHECKSUM_BLOCK, table += 4) {
		size_t n = data.len - off < CHECKSUM_BLOCK ? data.len - off : CHECKSUM_BLOCK;

		if (checksum_crc32c((const uint8_t *)data.p + off, n) != get_le32(table))
			return false;
	}
	return true;
}

static enum vs_err take_frame(struct frame_parser *p, struct frame *out)
{
	size_t meta = get_le32(p->buf + 16);
	struct frame f = {p->buf[4], bytes_of(p->buf + FRAME_HEADER, meta),
			  bytes_of(p->buf + FRAME_HEADER + meta, p->need - FRAME_HEADER - meta)};
	struct store_chunk c;

	if (checksum_crc32c(f.meta.p, meta) != get_le32(p->buf + 24))
		return VS_ERR_BAD_SNAPSHOT;
	if (f.type == FRAME_CHUNK) {
		enum vs_err err = frame_chunk_decode(f.meta, &c);

		if (err || c.len != f.data.len || !data_matches(f.data, c.table))
			return VS_ERR_BAD_SNAPSHOT;
	}
	p->chain = p->next;
	p->taken = true;
	*out = f;
	return VS_OK;
}

enum vs_err frame_parse(struct frame_parser *p, struct bytes *in, struct frame *out, bool *whole)
{
	enum vs_err err = reserve(p, FRAME_HEADER);

	*whole = false;
	if (p->taken || !p->need) {
		p->have = 0;
		p->need = FRAME_HEADER;
		p->verified = p->taken = false;
	}
	while (!err && !*whole) {
		size_t n = p->need - p->have < in->len ? p->need - p->have : in->len;

		if (n) {
			memcpy(p->buf + p->have, in->p, n);
			p->have += n;
			*in = bytes_of((const uint8_t *)in->p + n, in->len - n);
		}
		if (p->have < p->need)
			break;
		if (!p->verified) {
			err = take_header(p);
		} else {
			err = take_frame(p, out);
			*whole = !err;
		}
	}
	return err;
}

enum vs_err frame_head_decode(struct bytes meta, struct frame_head *out)
{
	struct reader r = reader_of(meta.p, meta.len);
	uint32_t format = reader_le32(&r), features = reader_le32(&r);

	if (!r.bad && (format != FRAME_FORMAT ||
		       features & ~(FRAME_FEATURES | FRAME_SPLIT_BLOCKS | FRAME_INDEXED |
				    FRAME_VOLUMES | FRAME_FILE_USAGE | VERSIONING_FEATURE)))
		return format ? VS_ERR_NEWER_FORMAT : VS_ERR_BAD_SNAPSHOT;
	out->features = features;
	out->cluster_id = reader_le64(&r);
	out->chunk_bytes = reader_le32(&r);
	out->segment_bytes = reader_le32(&r);
	out->index = reader_le64(&r);
	out->term = reader_le64(&r);
	out->base_index = reader_le64(&r);
	out->counters.objects = reader_le64(&r);
	out->counters.keys = reader_le64(&r);
	out->counters.chunks = reader_le64(&r);
	out->counters.live_bytes = reader_le64(&r);
	out->counters.garbage_contents = reader_le64(&r);
	out->counters.state_hash = reader_le64(&r);
	return reader_done(&r) && out->base_index <= out->index ? VS_OK : VS_ERR_BAD_SNAPSHOT;
}

enum vs_err frame_head_peek(struct bytes stream, struct frame_head *out)
{
	struct frame_parser p = {.buf = NULL};
	struct frame f = {.type = 0};
	bool whole;
	enum vs_err err = frame_parse(&p, &stream, &f, &whole);

	if (!err)
		err = f.type == FRAME_HEAD ? frame_head_decode(f.meta, out) : VS_ERR_BAD_SNAPSHOT;
	frame_parser_fini(&p);
	return err;
}

enum vs_err frame_totals_decode(struct bytes meta, struct frame_totals *out)
{
	struct reader r = reader_of(meta.p, meta.len);

	out->pairs = reader_le64(&r);
	out->chunks = reader_le64(&r);
	out->lost = reader_le64(&r);
	out->based = reader_le64(&r);
	out->data_bytes = reader_le64(&r);
	return reader_done(&r) ? VS_OK : VS_ERR_BAD_SNAPSHOT;
}

enum vs_err frame_chunk_decode(struct bytes meta, struct store_chunk *out)
{
	struct reader r = reader_of(meta.p, meta.len);

	out->index = reader_le64(&r);
	out->data_off = reader_le32(&r);
	out->len = reader_le32(&r);
	out->refs = reader_le32(&r);
	if (r.bad || !out->len || !out->refs || out->len > FRAME_DATA_MAX)
		return VS_ERR_BAD_SNAPSHOT;
	out->table = reader_take(&r, 4u * (size_t)checksum_blocks(out->len));
	return reader_done(&r) ? VS_OK : VS_ERR_BAD_SNAPSHOT;
}

enum vs_err frame_pair(struct reader *r, struct bytes *key, struct bytes *value)
{
	size_t key_len, value_len;

	if (reader_done(r))
		return VS_ERR_END;
	key_len = reader_le16(r);
	value_len = reader_le16(r);
	*key = bytes_of(reader_take(r, key_len), key_len);
	*value = bytes_of(reader_take(r, value_len), value_len);
	if (r->bad || !key_len || key_len > TREE_KEY_MAX || value_len > TREE_VALUE_MAX)
		return VS_ERR_BAD_SNAPSHOT;
	return VS_OK;
}
