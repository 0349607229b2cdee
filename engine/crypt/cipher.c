#include "engine/crypt/cipher.h"

#include "engine/base/assert.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>
#include <stdlib.h>

#define SALT_OFF 8u
#define SALT_LEN (CIPHER_HEADER_LEN - SALT_OFF)
#define NONCE_LEN 12u

struct cipher {
	EVP_CIPHER_CTX *ctx;
	bool sealer;
	uint64_t sealed_count; /* counted here, so that no caller can repeat a nonce */
};

static enum vs_err cipher_new(const struct keyring *ring, struct bytes context,
			      const uint8_t *header, bool sealer, struct cipher **out)
{
	uint8_t key[KEYRING_KEY_LEN];
	struct cipher *c;
	enum vs_err err;

	vs_assert(context.len && context.len <= CIPHER_CONTEXT_MAX);
	err = keyring_derive(ring, cipher_key_id(header), bytes_of(header + SALT_OFF, SALT_LEN),
			     context, key);
	if (err)
		return err;
	c = malloc(sizeof *c);
	if (c)
		*c = (struct cipher){.ctx = EVP_CIPHER_CTX_new(), .sealer = sealer};
	if (!c || !c->ctx || !EVP_CipherInit_ex(c->ctx, EVP_aes_256_gcm(), NULL, key, NULL, sealer))
		err = VS_ERR_NOMEM;
	OPENSSL_cleanse(key, sizeof key);
	if (err)
		cipher_free(c);
	else
		*out = c;
	return err;
}

enum vs_err cipher_new_sealer(const struct keyring *ring, uint64_t key_id, struct bytes context,
			      uint8_t header[CIPHER_HEADER_LEN], struct cipher **out)
{
	put_le64(header, key_id);
	/* Not the env's randomness, which a simulation repeats. */
	if (RAND_bytes(header + SALT_OFF, SALT_LEN) != 1)
		return VS_ERR_NOMEM;
	return cipher_new(ring, context, header, true, out);
}

enum vs_err cipher_new_opener(const struct keyring *ring, struct bytes context,
			      const uint8_t header[CIPHER_HEADER_LEN], struct cipher **out)
{
	return cipher_new(ring, context, header, false, out);
}

void cipher_free(struct cipher *c)
{
	if (c)
		EVP_CIPHER_CTX_free(c->ctx);
	free(c);
}

static bool transform(struct cipher *c, uint64_t number, bool last, struct bytes in, void *out)
{
	uint8_t nonce[NONCE_LEN];
	int len;

	put_le64(nonce, number);
	put_le32(nonce + 8, last);
	return EVP_CipherInit_ex(c->ctx, NULL, NULL, NULL, nonce, c->sealer) &&
	       (!in.len || EVP_CipherUpdate(c->ctx, out, &len, in.p, (int)in.len));
}

enum vs_err cipher_seal(struct cipher *c, struct bytes plain, bool last, void *out)
{
	uint8_t *tag = (uint8_t *)out + plain.len;
	int len;

	vs_assert(c->sealer && plain.len <= CIPHER_FRAME_MAX);
	if (!transform(c, c->sealed_count++, last, plain, out) ||
	    !EVP_CipherFinal_ex(c->ctx, tag, &len) ||
	    !EVP_CIPHER_CTX_ctrl(c->ctx, EVP_CTRL_AEAD_GET_TAG, CIPHER_TAG_LEN, tag))
		return VS_ERR_NOMEM;
	return VS_OK;
}

enum vs_err cipher_open(struct cipher *c, uint64_t number, struct bytes sealed, bool last,
			void *out)
{
	uint8_t tag[CIPHER_TAG_LEN];
	int len;

	vs_assert(!c->sealer);
	if (sealed.len < CIPHER_TAG_LEN || sealed.len - CIPHER_TAG_LEN > CIPHER_FRAME_MAX)
		return VS_ERR_CORRUPT_VALUE;
	sealed.len -= CIPHER_TAG_LEN;
	memcpy(tag, (const uint8_t *)sealed.p + sealed.len, sizeof tag);
	if (transform(c, number, last, sealed, out) &&
	    EVP_CIPHER_CTX_ctrl(c->ctx, EVP_CTRL_AEAD_SET_TAG, sizeof tag, tag) &&
	    EVP_CipherFinal_ex(c->ctx, tag, &len))
		return VS_OK;
	memset(out, 0, sealed.len);
	return VS_ERR_CORRUPT_VALUE;
}
