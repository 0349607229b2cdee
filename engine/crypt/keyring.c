#include "engine/crypt/keyring.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/kdf.h>
#include <stdio.h>
#include <sys/mman.h>

#define KEY_DIGITS (2 * KEYRING_KEY_LEN)

struct master_key {
	uint64_t id;
	uint8_t secret[KEYRING_KEY_LEN];
};

struct keyring {
	uint32_t count;
	struct master_key key[KEYRING_KEYS_MAX];
};

static enum vs_err hkdf(const struct master_key *key, struct bytes salt, struct bytes info,
			uint8_t out[KEYRING_KEY_LEN])
{
	EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_id(EVP_PKEY_HKDF, NULL);
	size_t len = KEYRING_KEY_LEN;
	bool ok = ctx && EVP_PKEY_derive_init(ctx) > 0 &&
		  EVP_PKEY_CTX_set_hkdf_md(ctx, EVP_sha256()) > 0 &&
		  EVP_PKEY_CTX_set1_hkdf_key(ctx, key->secret, KEYRING_KEY_LEN) > 0 &&
		  EVP_PKEY_CTX_set1_hkdf_salt(ctx, salt.p, (int)salt.len) > 0 &&
		  EVP_PKEY_CTX_add1_hkdf_info(ctx, info.p, (int)info.len) > 0 &&
		  EVP_PKEY_derive(ctx, out, &len) > 0;

	EVP_PKEY_CTX_free(ctx);
	return ok ? VS_OK : VS_ERR_NOMEM;
}

static bool is_blank(char c)
{
	return c == ' ' || c == '\t';
}

/* Take the next line off *text, without the white space around it. */
static struct bytes take_line(struct bytes *text)
{
	const char *p = text->p;
	size_t len = 0, taken;

	while (len < text->len && p[len] != '\n' && p[len] != '\r')
		len++;
	taken = len + (len < text->len);
	taken += taken < text->len && p[len] == '\r' && p[taken] == '\n';
	*text = bytes_of(p + taken, text->len - taken);
	/* Some editors write a byte order mark, and a rotation moves it to the second line. */
	if (len >= 3 && !memcmp(p, "\xef\xbb\xbf", 3)) {
		p += 3;
		len -= 3;
	}
	while (len && is_blank(p[len - 1]))
		len--;
	for (; len && is_blank(*p); len--)
		p++;
	return bytes_of(p, len);
}

/* NULL, or what is wrong with the line. */
static const char *decode_key(struct bytes line, uint8_t secret[KEYRING_KEY_LEN])
{
	const uint8_t *digits = line.p;

	if (memchr(line.p, 0, line.len) && digits[0] >= 0xfe)
		return "is in UTF-16, not in UTF-8";
	for (size_t i = 0; i < line.len; i++)
		if (OPENSSL_hexchar2int(digits[i]) < 0)
			return "is not a key of 64 hexadecimal digits";
	if (line.len != KEY_DIGITS)
		return line.len < KEY_DIGITS ? "is too short: a key has 64 hexadecimal digits"
					     : "is too long: a key has 64 hexadecimal digits";
	for (size_t i = 0; i < KEYRING_KEY_LEN; i++)
		secret[i] = (uint8_t)(OPENSSL_hexchar2int(digits[2 * i]) << 4 |
				      OPENSSL_hexchar2int(digits[2 * i + 1]));
	return memcmp(secret, secret + 1, KEYRING_KEY_LEN - 1) ? NULL : "is not a random key";
}

static enum vs_err parse_keys(struct bytes text, struct keyring *ring, char *why)
{
	for (uint32_t number = 1; text.len; number++) {
		struct bytes line = take_line(&text);
		struct master_key *key = &ring->key[ring->count];
		uint8_t digest[KEYRING_KEY_LEN];
		const char *fault;

		if (!line.len || *(const char *)line.p == '#')
			continue;
		if (ring->count == KEYRING_KEYS_MAX) {
			snprintf(why, KEYRING_WHY_MAX, "it has more than %u keys",
				 KEYRING_KEYS_MAX);
			return VS_ERR_CONFIG;
		}
		fault = decode_key(line, key->secret);
		if (fault) {
			snprintf(why, KEYRING_WHY_MAX, "line %u %s", number, fault);
			return VS_ERR_CONFIG;
		}
		if (hkdf(key, bytes_text("veristore"), bytes_text("key id"), digest))
			return VS_ERR_NOMEM;
		key->id = get_be64(digest) | 1;
		ring->count++;
	}
	if (ring->count)
		return VS_OK;
	snprintf(why, KEYRING_WHY_MAX, "it has no key");
	return VS_ERR_CONFIG;
}

enum vs_err keyring_parse(struct bytes text, struct keyring **out, char why[KEYRING_WHY_MAX])
{
	const int flags = MAP_PRIVATE | MAP_ANONYMOUS;
	/* cppcheck-suppress invalidFunctionArg ; -1 is no file */
	struct keyring *ring = mmap(NULL, sizeof *ring, PROT_READ | PROT_WRITE, flags, -1, 0);
	enum vs_err err;

	snprintf(why, KEYRING_WHY_MAX, "%s", vs_err_text(VS_ERR_NOMEM));
	if (ring == MAP_FAILED)
		return VS_ERR_NOMEM;
	(void)madvise(ring, sizeof *ring, MADV_DONTDUMP);
	err = parse_keys(text, ring, why);
	if (err)
		keyring_free(ring);
	else
		*out = ring;
	return err;
}

void keyring_free(struct keyring *ring)
{
	if (!ring)
		return;
	OPENSSL_cleanse(ring, sizeof *ring);
	munmap(ring, sizeof *ring);
}

uint64_t keyring_id(const struct keyring *ring, uint32_t n)
{
	return ring && n < ring->count ? ring->key[n].id : 0;
}

static const struct master_key *find_key(const struct keyring *ring, uint64_t id)
{
	for (uint32_t i = 0; ring && i < ring->count; i++)
		if (ring->key[i].id == id)
			return &ring->key[i];
	return NULL;
}

bool keyring_has(const struct keyring *ring, uint64_t id)
{
	return find_key(ring, id) != NULL;
}

enum vs_err keyring_derive(const struct keyring *ring, uint64_t id, struct bytes salt,
			   struct bytes info, uint8_t out[KEYRING_KEY_LEN])
{
	const struct master_key *key = find_key(ring, id);

	return key ? hkdf(key, salt, info, out) : VS_ERR_NO_KEY;
}
