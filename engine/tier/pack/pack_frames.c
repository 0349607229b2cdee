#include "engine/tier/pack/pack_frames.h"

#include "engine/base/assert.h"

#include <stdlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#define LEVEL 3
#define SAVING_DIVISOR 32u /* a frame is compressed if that saves this fraction of it */

static uint32_t frame_count(uint32_t data_bytes)
{
	return (data_bytes + PACK_FRAME_BYTES - 1) / PACK_FRAME_BYTES;
}

static uint32_t data_len(const struct pack_layout *l, uint32_t frame)
{
	uint32_t rest = l->data_bytes - frame * PACK_FRAME_BYTES;

	return rest < PACK_FRAME_BYTES ? rest : PACK_FRAME_BYTES;
}

static uint32_t stored_len(const struct pack_layout *l, uint32_t frame)
{
	return l->frame[frame] + 1u + (l->form == PACK_ENCRYPTED ? CIPHER_TAG_LEN : 0);
}

void pack_table_write(struct writer *w, const struct pack_layout *l)
{
	writer_le32(w, l->data_bytes);
	for (uint32_t i = 0; i < frame_count(l->data_bytes); i++)
		writer_le16(w, l->frame[i]);
}

void pack_table_read(struct reader *r, struct pack_layout *l)
{
	l->data_bytes = reader_le32(r);
	r->bad |= !l->data_bytes || l->data_bytes > PACK_BYTES;
	for (uint32_t i = 0; !r->bad && i < frame_count(l->data_bytes); i++) {
		l->frame[i] = reader_le16(r);
		r->bad |= l->frame[i] >= data_len(l, i);
	}
}

struct pack_span pack_frames_span(const struct pack_layout *l, uint32_t off, uint32_t len)
{
	struct pack_span s = {.first = off / PACK_FRAME_BYTES};

	vs_assert(len && (uint64_t)off + len <= l->data_bytes);
	s.count = frame_count(off + len) - s.first;
	for (uint32_t i = 0; i < s.first; i++)
		s.off += stored_len(l, i);
	for (uint32_t i = s.first; i < s.first + s.count; i++)
		s.len += stored_len(l, i);
	return s;
}

/* Write one frame to out, and its length without the tag to *len. */
static enum vs_err encode_frame(ZSTD_CCtx *zstd, struct cipher *sealer, struct bytes data,
				uint8_t *out, size_t *len)
{
	*len = ZSTD_compressCCtx(zstd, out, data.len, data.p, data.len, LEVEL);
	if (ZSTD_getErrorCode(*len) == ZSTD_error_memory_allocation)
		return VS_ERR_NOMEM;
	if (!ZSTD_isError(*len) && *len < data.len - data.len / SAVING_DIVISOR)
		return sealer ? cipher_seal(sealer, bytes_of(out, *len), false, out) : VS_OK;
	*len = data.len;
	if (sealer)
		return cipher_seal(sealer, data, false, out);
	memcpy(out, data.p, data.len);
	return VS_OK;
}

enum vs_err pack_frames_encode(struct bytes data, struct cipher *sealer, uint8_t *body,
			       struct pack_layout *l)
{
	ZSTD_CCtx *zstd = ZSTD_createCCtx();
	enum vs_err err = zstd ? VS_OK : VS_ERR_NOMEM;
	const uint8_t *next = data.p;

	vs_assert(data.len && data.len <= PACK_BYTES);
	l->form = sealer ? PACK_ENCRYPTED : PACK_PLAIN;
	l->data_bytes = (uint32_t)data.len;
	for (uint32_t i = 0; !err && i < frame_count(l->data_bytes); i++) {
		size_t len;

		err = encode_frame(zstd, sealer, bytes_of(next, data_len(l, i)), body, &len);
		if (err)
			break;
		if (!sealer && len < data_len(l, i))
			l->form = PACK_FRAMED;
		l->frame[i] = (uint16_t)(len - 1);
		next += data_len(l, i);
		body += stored_len(l, i);
	}
	ZSTD_freeCCtx(zstd);
	return err;
}

/* The data of a frame: in place, or in scratch.  NULL: the frame is damaged. */
static const uint8_t *decode_frame(const struct pack_layout *l, uint32_t i, struct cipher *opener,
				   ZSTD_DCtx *zstd, uint8_t *frame, uint8_t *scratch)
{
	const uint32_t len = l->frame[i] + 1u, wanted = data_len(l, i);

	if (opener && cipher_open(opener, i, bytes_of(frame, stored_len(l, i)), false, frame))
		return NULL;
	if (len == wanted)
		return frame;
	return ZSTD_decompressDCtx(zstd, scratch, wanted, frame, len) == wanted ? scratch : NULL;
}

enum vs_err pack_frames_decode(const struct pack_layout *l, struct cipher *opener, uint8_t *frames,
			       uint32_t off, uint8_t *out, uint32_t len)
{
	ZSTD_DCtx *zstd = ZSTD_createDCtx();
	uint8_t *scratch = malloc(PACK_FRAME_BYTES);
	const enum vs_err err = zstd && scratch ? VS_OK : VS_ERR_NOMEM;

	vs_assert(l->form == (opener ? PACK_ENCRYPTED : PACK_FRAMED));
	for (uint32_t i = off / PACK_FRAME_BYTES, done = 0; !err && done < len; i++) {
		const uint8_t *data = decode_frame(l, i, opener, zstd, frames, scratch);
		uint32_t skip = (off + done) % PACK_FRAME_BYTES, part = data_len(l, i) - skip;

		part = part < len - done ? part : len - done;
		if (data)
			memcpy(out + done, data + skip, part);
		else
			memset(out + done, 0, part);
		done += part;
		frames += stored_len(l, i);
	}
	free(scratch);
	ZSTD_freeDCtx(zstd);
	return err;
}
