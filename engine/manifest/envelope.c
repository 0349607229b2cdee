#include "engine/base/checksum.h"
#include "engine/crypt/cipher.h"
#include "engine/manifest/manifest.h"

#include <stdlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#define MAGIC_LEN 6u
#define HEADER_LEN 8u
#define CRC_LEN 4u
#define VERSION 1u
#define FLAG_ENCRYPTED 1u
#define LEVEL 1 /* level 3 is ten times slower on the records of small, incompressible files */

static const uint8_t magic[MAGIC_LEN] = {'V', 'S', 'M', 'E', 'T', 'A'};

/* body has space for the cipher header, then *len bytes, then space for the tag. */
static enum vs_err encrypt_body(const struct keyring *keys, uint64_t key_id, const char *name,
				uint8_t *body, size_t *len)
{
	uint8_t *frame = body + CIPHER_HEADER_LEN;
	struct cipher *c;
	enum vs_err err = cipher_new_sealer(keys, key_id, bytes_text(name), body, &c);

	if (err)
		return err;
	err = cipher_seal(c, bytes_of(frame, *len), true, frame);
	cipher_free(c);
	*len += CIPHER_HEADER_LEN + CIPHER_TAG_LEN;
	return err;
}

enum vs_err envelope_seal(const struct keyring *keys, uint64_t key_id, const char *name,
			  struct bytes content, struct blob *out)
{
	const size_t bound = ZSTD_compressBound(content.len);
	const size_t off = HEADER_LEN + (key_id ? CIPHER_HEADER_LEN : 0);
	uint8_t *p = malloc(off + bound + CIPHER_TAG_LEN + CRC_LEN);
	size_t len = p ? ZSTD_compress(p + off, bound, content.p, content.len, LEVEL) : 0;
	enum vs_err err = !p || ZSTD_isError(len) ? VS_ERR_NOMEM : VS_OK;

	if (!err && key_id)
		err = encrypt_body(keys, key_id, name, p + HEADER_LEN, &len);
	if (err) {
		free(p);
		return err;
	}
	memcpy(p, magic, MAGIC_LEN);
	p[MAGIC_LEN] = VERSION;
	p[MAGIC_LEN + 1] = key_id ? FLAG_ENCRYPTED : 0;
	len += HEADER_LEN;
	put_le32(p + len, checksum_crc32c(p, len));
	*out = (struct blob){p, len + CRC_LEN};
	return VS_OK;
}

/* In place; *body becomes the plaintext. */
static enum vs_err decrypt_body(const struct keyring *keys, const char *name, struct blob *body,
				uint64_t *key_id)
{
	struct cipher *c;
	enum vs_err err;

	if (body->len < CIPHER_HEADER_LEN + CIPHER_TAG_LEN)
		return VS_ERR_BAD_SNAPSHOT;
	*key_id = cipher_key_id(body->p);
	err = cipher_new_opener(keys, bytes_text(name), body->p, &c);
	if (err)
		return err;
	*body = (struct blob){body->p + CIPHER_HEADER_LEN, body->len - CIPHER_HEADER_LEN};
	err = cipher_open(c, 0, bytes_of(body->p, body->len), true, body->p);
	cipher_free(c);
	body->len -= CIPHER_TAG_LEN;
	return err == VS_ERR_CORRUPT_VALUE ? VS_ERR_BAD_SNAPSHOT : err;
}

static enum vs_err decompress(struct blob body, size_t max_len, struct blob *out)
{
	/* Its codes for an error and for an unknown size exceed any limit. */
	const unsigned long long len = ZSTD_getFrameContentSize(body.p, body.len);
	uint8_t *p;
	size_t got;

	if (!len || len > max_len)
		return VS_ERR_BAD_SNAPSHOT;
	p = malloc(len);
	if (!p)
		return VS_ERR_NOMEM;
	got = ZSTD_decompress(p, len, body.p, body.len);
	if (got != len) {
		free(p);
		return ZSTD_getErrorCode(got) == ZSTD_error_memory_allocation ? VS_ERR_NOMEM
									      : VS_ERR_BAD_SNAPSHOT;
	}
	*out = (struct blob){p, len};
	return VS_OK;
}

enum vs_err envelope_open(const struct keyring *keys, const char *name, struct blob object,
			  size_t max_len, struct blob *out, uint64_t *key_id)
{
	const size_t end = object.len - CRC_LEN;
	enum vs_err err = VS_OK;
	struct blob body;

	if (object.len < HEADER_LEN + CRC_LEN || memcmp(object.p, magic, MAGIC_LEN) != 0 ||
	    checksum_crc32c(object.p, end) != get_le32(object.p + end))
		return VS_ERR_BAD_SNAPSHOT;
	if (object.p[MAGIC_LEN] != VERSION || object.p[MAGIC_LEN + 1] & ~FLAG_ENCRYPTED)
		return VS_ERR_NEWER_FORMAT;
	body = (struct blob){object.p + HEADER_LEN, end - HEADER_LEN};
	*key_id = 0;
	if (object.p[MAGIC_LEN + 1])
		err = decrypt_body(keys, name, &body, key_id);
	return err ? err : decompress(body, max_len, out);
}
