#include "engine/tier/pack_trailer.h"

#include "engine/base/assert.h"

#define VERSION 1u
#define MAGIC "VSPACK\0"
#define CRC_OFF 36u

size_t pack_trailer_append(uint64_t tier, const struct pack *p, uint8_t *object)
{
	struct writer w = writer_of(object + p->bytes, PACK_TRAILER_MAX);
	const uint8_t *data = object;
	uint32_t list_len;

	vs_assert(p->count <= PACK_CHUNKS && p->bytes <= PACK_BYTES);
	for (const struct pack_entry *e = p->entry; e < p->entry + p->count; data += e++->len) {
		writer_le64(&w, e->id.index);
		writer_le32(&w, e->id.data_off);
		writer_le32(&w, e->len);
		checksum_table(data, e->len, writer_take(&w, 4 * (size_t)checksum_blocks(e->len)));
	}
	list_len = (uint32_t)w.len;
	writer_le64(&w, tier);
	writer_le64(&w, p->id.epoch);
	writer_le64(&w, p->id.nonce);
	writer_le32(&w, p->bytes);
	writer_le32(&w, list_len);
	writer_le16(&w, VERSION);
	writer_le16(&w, 0);
	writer_le32(&w, checksum_crc32c(data, w.len));
	writer_bytes(&w, MAGIC, sizeof MAGIC);
	vs_assert(!w.bad && w.len == list_len + PACK_FOOTER_LEN);
	return p->bytes + w.len;
}

static bool parse_list(struct reader r, struct pack *out, const uint8_t *tables[PACK_CHUNKS])
{
	for (out->count = out->bytes = 0; !reader_done(&r); out->count++) {
		struct pack_entry e;

		e.id.index = reader_le64(&r);
		e.id.data_off = reader_le32(&r);
		e.len = reader_le32(&r);
		if (r.bad || out->count == PACK_CHUNKS || !e.len ||
		    e.len > PACK_BYTES - out->bytes ||
		    (out->count && chunk_id_cmp(e.id, out->entry[out->count - 1].id) <= 0))
			return false;
		tables[out->count] = reader_take(&r, 4 * (size_t)checksum_blocks(e.len));
		out->entry[out->count] = e;
		out->bytes += e.len;
	}
	return out->count && !chunk_id_cmp(out->entry[0].id, out->id.first);
}

enum vs_err pack_trailer_parse(uint64_t tier, const struct pack_id *id, struct bytes tail,
			       uint64_t object_len, struct pack *out,
			       const uint8_t *tables[PACK_CHUNKS])
{
	const uint8_t *footer;
	uint32_t body_len, list_len;

	if (tail.len < PACK_FOOTER_LEN)
		return VS_ERR_NOENT;
	footer = (const uint8_t *)tail.p + tail.len - PACK_FOOTER_LEN;
	/* A pack without a trailer may end with a user's copy of another pack. */
	if (memcmp(footer + CRC_OFF + 4, MAGIC, sizeof MAGIC) != 0 || get_le64(footer) != tier ||
	    get_le64(footer + 8) != id->epoch || get_le64(footer + 16) != id->nonce)
		return VS_ERR_NOENT;
	body_len = get_le32(footer + 24);
	list_len = get_le32(footer + 28);
	if (list_len > tail.len - PACK_FOOTER_LEN ||
	    (uint64_t)body_len + list_len + PACK_FOOTER_LEN != object_len ||
	    checksum_crc32c(footer - list_len, list_len + CRC_OFF) != get_le32(footer + CRC_OFF))
		return VS_ERR_CORRUPT_VALUE;
	if (get_le16(footer + 32) != VERSION || get_le16(footer + 34))
		return VS_ERR_NEWER_FORMAT;
	out->id = *id;
	return parse_list(reader_of(footer - list_len, list_len), out, tables) &&
			       out->bytes == body_len
		       ? VS_OK
		       : VS_ERR_CORRUPT_VALUE;
}
