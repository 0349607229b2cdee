/*
 * pack_trailer: a pack's object, and its end, from which a lost index can be rebuilt.
 *
 * An object is a body, a list and a footer.  Readers that follow the index use the body only, and
 * the packs of 0.2.0 have nothing else.  Little-endian:
 *
 *   chunks   for each chunk: u64 index, u32 offset, u32 length, one CRC32C for each 4096 bytes
 *   footer    0 u64 tier id      8 u64 epoch        16 u64 nonce
 *            24 u32 body bytes  28 u32 list bytes   32 u16 version   34 u16 flags
 *            36 u32 CRC32C of the list and the footer before it      40 "VSPACK\0\0"
 *
 *   flags  body                       list
 *   0      the data of the chunks     chunks
 *   1      frames (pack_frames.h)     table of frames, chunks
 *   3      sealed frames              the same, sealed as the last frame; u32 number of that
 *                                     frame; the cipher's header
 *
 * The footer is never encrypted.  Its sizes and its checksum are those of the stored bytes.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_PACK_TRAILER_H
#define VS_ENGINE_PACK_TRAILER_H

#include "engine/tier/pack/pack.h"

#define PACK_FOOTER_LEN 48u
#define PACK_TRAILER_MAX                                                                          \
	(PACK_TABLE_MAX + 20 * PACK_CHUNKS + 4 * (PACK_BYTES / CHECKSUM_BLOCK) + CIPHER_TAG_LEN + \
	 4 + CIPHER_HEADER_LEN + PACK_FOOTER_LEN)
/* By how much an object can be longer than its data. */
#define PACK_OVERHEAD_MAX (PACK_BODY_MAX - PACK_BYTES + PACK_TRAILER_MAX)

struct pack_encoding {
	uint64_t tier;
	bool framed; /* false: neither compress nor encrypt */
	const struct keyring *keys;
	uint64_t key_id; /* 0: do not encrypt */
};

/*
 * Make the object of p, whose chunks are in data, and set p->layout.  object has space for
 * p->bytes + PACK_OVERHEAD_MAX.  data may be object + PACK_LEAD_BYTES, and is then overwritten.
 * VS_ERR_NO_KEY, _NOMEM.
 */
enum vs_err VS_MUST_USE pack_encode(const struct pack_encoding *how, struct pack *p,
				    const uint8_t *data, uint8_t *object, size_t *object_len);

/* The end of an object, with the whole trailer if there is one. */
struct pack_tail {
	uint8_t *p;
	size_t len;
	uint64_t object_len;
};

/*
 * The tail is decrypted in place.  tables[i] points into it, at the checksums of out->entry[i].
 * VS_ERR_NOENT: the object has no trailer of this tier and id; VS_ERR_CORRUPT_VALUE,
 * _NEWER_FORMAT, _NO_KEY, _NOMEM.
 */
enum vs_err VS_MUST_USE pack_trailer_parse(uint64_t tier, const struct pack_id *id,
					   const struct keyring *keys, struct pack_tail tail,
					   struct pack *out, const uint8_t *tables[PACK_CHUNKS]);

/* The cipher that opens a pack's frames; NULL if they are not sealed.  VS_ERR_NO_KEY, _NOMEM. */
enum vs_err VS_MUST_USE pack_opener(uint64_t tier, const struct pack_id *id,
				    const struct keyring *keys, const struct pack_layout *l,
				    struct cipher **out);

#endif
