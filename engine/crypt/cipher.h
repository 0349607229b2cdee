/*
 * cipher: authenticated encryption of one object, as numbered frames.
 *
 * Each object has its own AES-256-GCM key, derived from a master key, a random salt and a context:
 * a string that says what the object is, such as its name.  The reader needs the same context,
 * and the header, which is not secret:
 *
 *   header   u64 id of the master key (little-endian), 32 bytes of salt
 *   frame    ciphertext, 16 bytes of tag.  Its nonce is u64 number, u32 1 for the last frame or 0.
 *
 * So a frame opens only in its own object and position, and a reader that has opened the last
 * frame knows that none was cut off (STREAM, by Hoang, Reyhanitabar, Rogaway and Vizar).
 *
 * Thread rule: one thread at a time for each cipher.
 */
#ifndef VS_CRYPT_CIPHER_H
#define VS_CRYPT_CIPHER_H

#include "engine/crypt/keyring.h"

#define CIPHER_HEADER_LEN 40u
#define CIPHER_TAG_LEN 16u
#define CIPHER_CONTEXT_MAX 1024u
#define CIPHER_FRAME_MAX (1u << 30) /* of plaintext */

struct cipher;

/*
 * A cipher that seals a new object with the master key key_id, and the object's header.
 * VS_ERR_NO_KEY, _NOMEM.
 */
enum vs_err VS_MUST_USE cipher_new_sealer(const struct keyring *ring, uint64_t key_id,
					  struct bytes context, uint8_t header[CIPHER_HEADER_LEN],
					  struct cipher **out);
/* A cipher that opens the frames of an object.  VS_ERR_NO_KEY, _NOMEM. */
enum vs_err VS_MUST_USE cipher_new_opener(const struct keyring *ring, struct bytes context,
					  const uint8_t header[CIPHER_HEADER_LEN],
					  struct cipher **out);
void cipher_free(struct cipher *c);

static inline uint64_t cipher_key_id(const uint8_t header[CIPHER_HEADER_LEN])
{
	return get_le64(header);
}

/*
 * Seal the next frame; they are numbered from 0.  out gets plain.len + CIPHER_TAG_LEN bytes, and
 * may be plain.p.  VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE cipher_seal(struct cipher *c, struct bytes plain, bool last, void *out);
/*
 * Open any frame.  out gets sealed.len - CIPHER_TAG_LEN bytes, and may be sealed.p.  After an
 * error it holds nothing of the frame.  VS_ERR_CORRUPT_VALUE: the frame is not authentic.
 */
enum vs_err VS_MUST_USE cipher_open(struct cipher *c, uint64_t number, struct bytes sealed,
				    bool last, void *out);

#endif
