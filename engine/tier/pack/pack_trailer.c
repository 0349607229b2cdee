#include "engine/tier/pack/pack_trailer.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define VERSION 1u
#define MAGIC "VSPACK\0"
#define CRC_OFF 36u

static void write_chunks(struct writer *w, const struct pack *p, const uint8_t *data)
{
	for (const struct pack_entry *e = p->entry; e < p->entry + p->count; data += e++->len) {
		writer_le64(w, e->id.index);
		writer_le32(w, e->id.data_off);
		writer_le32(w, e->len);
		checksum_table(data, e->len, writer_take(w, 4 * (size_t)checksum_blocks(e->len)));
	}
}

/* w holds the list. */
static void write_footer(struct writer *w, uint64_t tier, const struct pack *p)
{
	const uint32_t list_len = (uint32_t)w->len;

	writer_le64(w, tier);
	writer_le64(w, p->id.epoch);
	writer_le64(w, p->id.nonce);
	writer_le32(w, pack_body_bytes(p));
	writer_le32(w, list_len);
	writer_le16(w, VERSION);
	writer_le16(w, (uint16_t)p->layout.form);
	writer_le32(w, checksum_crc32c(w->p, w->len));
	writer_bytes(w, MAGIC, sizeof MAGIC);
	vs_assert(!w->bad && w->len == list_len + PACK_FOOTER_LEN);
}

/* object holds the body. */
static enum vs_err append_trailer(uint64_t tier, const struct pack *p, struct bytes chunks,
				  struct cipher *sealer, uint8_t *object, size_t *object_len)
{
	struct writer w = writer_of(object + pack_body_bytes(p), PACK_TRAILER_MAX);

	if (p->layout.form != PACK_PLAIN)
		pack_table_write(&w, &p->layout);
	writer_bytes(&w, chunks.p, chunks.len);
	if (sealer) {
		enum vs_err err = cipher_seal(sealer, bytes_of(w.p, w.len), true, w.p);

		if (err)
			return err;
		(void)writer_take(&w, CIPHER_TAG_LEN);
		writer_le32(&w, pack_frames_span(&p->layout, 0, p->bytes).count);
		writer_bytes(&w, p->layout.header, CIPHER_HEADER_LEN);
	}
	write_footer(&w, tier, p);
	*object_len = pack_body_bytes(p) + w.len;
	return VS_OK;
}

enum vs_err pack_encode(const struct pack_encoding *how, struct pack *p, const uint8_t *data,
			uint8_t *object, size_t *object_len)
{
	char name[PACK_NAME_MAX];
	struct writer chunks = writer_of(malloc(PACK_TRAILER_MAX), PACK_TRAILER_MAX);
	struct cipher *sealer = NULL;
	enum vs_err err = VS_OK;

	vs_assert(p->count && p->count <= PACK_CHUNKS && p->bytes <= PACK_BYTES);
	vs_assert(how->framed || !how->key_id);
	if (!chunks.p)
		return VS_ERR_NOMEM;
	write_chunks(&chunks, p, data); /* while the data is there */
	p->layout = (struct pack_layout){.form = PACK_PLAIN};
	pack_name(how->tier, &p->id, name);
	if (how->key_id)
		err = cipher_new_sealer(how->keys, how->key_id, bytes_text(name), p->layout.header,
					&sealer);
	if (!how->framed)
		memmove(object, data, p->bytes);
	else if (!err)
		err = pack_frames_encode(bytes_of(data, p->bytes), sealer, object, &p->layout);
	if (!err)
		err = append_trailer(how->tier, p, bytes_of(chunks.p, chunks.len), sealer, object,
				     object_len);
	cipher_free(sealer);
	free(chunks.p);
	return err;
}

static bool parse_chunks(struct reader r, struct pack *out, const uint8_t *tables[PACK_CHUNKS])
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

/* Decrypt the list in place, and shorten it. */
static enum vs_err open_list(uint64_t tier, const struct keyring *keys, struct pack *p,
			     uint8_t *list, uint32_t *len)
{
	struct cipher *opener;
	enum vs_err err;

	if (*len < CIPHER_TAG_LEN + 4 + CIPHER_HEADER_LEN)
		return VS_ERR_CORRUPT_VALUE;
	*len -= 4 + CIPHER_HEADER_LEN;
	memcpy(p->layout.header, list + *len + 4, CIPHER_HEADER_LEN);
	err = pack_opener(tier, &p->id, keys, &p->layout, &opener);
	if (err)
		return err;
	err = cipher_open(opener, get_le32(list + *len), bytes_of(list, *len), true, list);
	*len -= CIPHER_TAG_LEN;
	cipher_free(opener);
	return err;
}

enum vs_err pack_trailer_parse(uint64_t tier, const struct pack_id *id, const struct keyring *keys,
			       struct pack_tail tail, struct pack *out,
			       const uint8_t *tables[PACK_CHUNKS])
{
	uint32_t body_len, list_len, flags;
	uint8_t *footer, *list;
	struct reader r;
	enum vs_err err;

	if (tail.len < PACK_FOOTER_LEN)
		return VS_ERR_NOENT;
	footer = tail.p + tail.len - PACK_FOOTER_LEN;
	/* A pack without a trailer may end with a user's copy of another pack. */
	if (memcmp(footer + CRC_OFF + 4, MAGIC, sizeof MAGIC) != 0 || get_le64(footer) != tier ||
	    get_le64(footer + 8) != id->epoch || get_le64(footer + 16) != id->nonce)
		return VS_ERR_NOENT;
	body_len = get_le32(footer + 24);
	list_len = get_le32(footer + 28);
	flags = get_le16(footer + 34);
	if (list_len > tail.len - PACK_FOOTER_LEN ||
	    (uint64_t)body_len + list_len + PACK_FOOTER_LEN != tail.object_len ||
	    checksum_crc32c(footer - list_len, list_len + CRC_OFF) != get_le32(footer + CRC_OFF))
		return VS_ERR_CORRUPT_VALUE;
	if (get_le16(footer + 32) != VERSION ||
	    (flags != PACK_PLAIN && flags != PACK_FRAMED && flags != PACK_ENCRYPTED))
		return VS_ERR_NEWER_FORMAT;
	list = footer - list_len;
	out->id = *id;
	out->layout = (struct pack_layout){.form = (enum pack_form)flags};
	err = flags == PACK_ENCRYPTED ? open_list(tier, keys, out, list, &list_len) : VS_OK;
	if (err)
		return err;
	r = reader_of(list, list_len);
	if (flags != PACK_PLAIN)
		pack_table_read(&r, &out->layout);
	if (r.bad || !parse_chunks(r, out, tables) || pack_body_bytes(out) != body_len ||
	    (flags != PACK_PLAIN && out->bytes != out->layout.data_bytes))
		return VS_ERR_CORRUPT_VALUE;
	return VS_OK;
}

enum vs_err pack_opener(uint64_t tier, const struct pack_id *id, const struct keyring *keys,
			const struct pack_layout *l, struct cipher **out)
{
	char name[PACK_NAME_MAX];

	*out = NULL;
	if (l->form != PACK_ENCRYPTED)
		return VS_OK;
	pack_name(tier, id, name);
	return cipher_new_opener(keys, bytes_text(name), l->header, out);
}
