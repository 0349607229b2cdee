/*
 * pack_frames: a pack's data as frames that can be read one by one.
 *
 * Each frame holds PACK_FRAME_BYTES of the data, and the last one the rest.  It is a zstd frame if
 * it is shorter than its data, and otherwise the data itself.  In an encrypted pack it is then
 * sealed (cipher.h), with the pack's name as the context.
 *
 * The table of frames is a u32 with the length of the data, and for each frame a u16 with its
 * length less one, not counting the tag.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_PACK_FRAMES_H
#define VS_ENGINE_PACK_FRAMES_H

#include "engine/crypt/cipher.h"

#define PACK_BYTES (8u << 20) /* of data */
#define PACK_FRAME_BYTES (64u << 10)
#define PACK_FRAMES (PACK_BYTES / PACK_FRAME_BYTES)
#define PACK_TABLE_MAX (4 + 2 * PACK_FRAMES)
#define PACK_BODY_MAX (PACK_BYTES + PACK_FRAMES * CIPHER_TAG_LEN)
/* Data that lies so far into its own body is read before the frames overwrite it. */
#define PACK_LEAD_BYTES (PACK_FRAME_BYTES + PACK_FRAMES * CIPHER_TAG_LEN)

/* The values are the flags of the footer: 1 for frames, 2 for encryption. */
enum pack_form { PACK_PLAIN = 0, PACK_FRAMED = 1, PACK_ENCRYPTED = 3 };

/* How a pack's data is stored.  The other fields do not apply to PACK_PLAIN. */
struct pack_layout {
	enum pack_form form;
	uint32_t data_bytes;
	uint16_t frame[PACK_FRAMES];       /* as in the table */
	uint8_t header[CIPHER_HEADER_LEN]; /* if it is encrypted */
};

/* Consecutive frames, and where the object has them. */
struct pack_span {
	uint32_t first, count, off, len;
};

/* 0 if it is not encrypted. */
static inline uint64_t pack_key_id(const struct pack_layout *l)
{
	return l->form == PACK_ENCRYPTED ? cipher_key_id(l->header) : 0;
}

void pack_table_write(struct writer *w, const struct pack_layout *l);
/* Sets r->bad if the table is malformed. */
void pack_table_read(struct reader *r, struct pack_layout *l);

/* The frames that hold data in [off, off + len), which is not empty. */
struct pack_span pack_frames_span(const struct pack_layout *l, uint32_t off, uint32_t len);

/*
 * Write data to body, as frames that are sealed unless sealer is NULL.  Sets all of *l but the
 * header; the form is PACK_PLAIN if the frames equal the data.  VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE pack_frames_encode(struct bytes data, struct cipher *sealer, uint8_t *body,
					   struct pack_layout *l);
/*
 * Read the data in [off, off + len) from the frames of its span, which are overwritten.  A damaged
 * frame gives zeros: the checksums of its chunks then fail, and the others can be read.
 * VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE pack_frames_decode(const struct pack_layout *l, struct cipher *opener,
					   uint8_t *frames, uint32_t off, uint8_t *out,
					   uint32_t len);

#endif
