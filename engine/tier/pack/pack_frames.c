#include "engine/tier/pack/pack_frames.h"

#include "engine/base/assert.h"

#include <stdlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#define LEVEL 3
#define SAVING_DIVISOR 32u /* a frame is compressed if that saves this fraction of it */
#define SAMPLE_STEP 17u    /* bytes; a prime, so that it meets every field of a table */
#define TRIAL_FRAMES 16u   /* one in so many is compressed however it looks */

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

/*
 * Whether all byte values are about equally frequent in a sample, by the chi-squared test.  Random
 * data gives 255 with a deviation of 23.  Enough text to be worth compressing gives over 330.
 */
static bool looks_random(struct bytes data)
{
	const uint8_t *p = data.p;
	uint32_t count[256] = {0};
	uint64_t samples = 0, squares = 0;

	for (size_t at = 0; at < data.len; at += SAMPLE_STEP, samples++)
		count[p[at]]++;
	for (uint32_t value = 0; value < 256; value++)
		squares += (uint64_t)count[value] * count[value];
	return 256 * squares < samples * (samples + 330);
}

/* Write one frame to out, and its length without the tag to *len.  zstd NULL: do not compress. */
static enum vs_err encode_frame(ZSTD_CCtx *zstd, struct cipher *sealer, struct bytes data,
				uint8_t *out, size_t *len)
{
	*len = zstd ? ZSTD_compressCCtx(zstd, out, data.len, data.p, data.len, LEVEL) : data.len;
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

/* No sample shows that random data repeats itself, so a success is always followed by a trial. */
static bool may_shrink(const struct pack_layout *l, uint32_t i, struct bytes data)
{
	return i % TRIAL_FRAMES == 0 || l->frame[i - 1] + 1u < PACK_FRAME_BYTES ||
	       data.len < PACK_FRAME_BYTES || !looks_random(data);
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
		const struct bytes frame = bytes_of(next, data_len(l, i));
		size_t len;

		err = encode_frame(may_shrink(l, i, frame) ? zstd : NULL, sealer, frame, body,
				   &len);
		if (err)
			break;
		if (!sealer && len < frame.len)
			l->form = PACK_FRAMED;
		l->frame[i] = (uint16_t)(len - 1);
		next += frame.len;
		body += stored_len(l, i);
	}
	ZSTD_freeCCtx(zstd);
	return err;
}

/* Write the data of a frame to out.  False: the frame is damaged. */
static bool decode_frame(const struct pack_layout *l, uint32_t i, struct cipher *opener,
			 ZSTD_DCtx *zstd, uint8_t *frame, uint8_t *out)
{
	const uint32_t len = l->frame[i] + 1u, wanted = data_len(l, i);
	const struct bytes stored = bytes_of(frame, stored_len(l, i));

	if (opener && cipher_open(opener, i, stored, false, len == wanted ? out : frame))
		return false;
	if (len < wanted)
		return ZSTD_decompressDCtx(zstd, out, wanted, frame, len) == wanted;
	if (!opener)
		memcpy(out, frame, len);
	return true;
}

enum vs_err pack_frames_decode(const struct pack_layout *l, struct cipher *opener, uint8_t *frames,
			       uint32_t off, uint8_t *out, uint32_t len)
{
	ZSTD_DCtx *zstd = ZSTD_createDCtx();
	uint8_t *scratch = malloc(PACK_FRAME_BYTES);
	const enum vs_err err = zstd && scratch ? VS_OK : VS_ERR_NOMEM;

	vs_assert(l->form == (opener ? PACK_ENCRYPTED : PACK_FRAMED));
	for (uint32_t i = off / PACK_FRAME_BYTES, done = 0; !err && done < len; i++) {
		const uint32_t skip = (off + done) % PACK_FRAME_BYTES, rest = data_len(l, i) - skip;
		const uint32_t part = rest < len - done ? rest : len - done;
		const bool is_whole = part == data_len(l, i);

		if (!decode_frame(l, i, opener, zstd, frames, is_whole ? out + done : scratch))
			memset(out + done, 0, part);
		else if (!is_whole)
			memcpy(out + done, scratch + skip, part);
		done += part;
		frames += stored_len(l, i);
	}
	free(scratch);
	ZSTD_freeDCtx(zstd);
	return err;
}
