/*
 * fuzz_crypt: key files and encrypted files.  The input is read as each of them.  It is also
 * encrypted, and then must read back whole, and not at all after a change.
 */
#include "engine/base/assert.h"
#include "engine/crypt/cipher.h"
#include "engine/crypt/sealed_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

#define KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define HEAD_LEN (8 + CIPHER_HEADER_LEN)
#define PLAIN_MAX ((size_t)3 * SEALED_FRAME_BYTES)
#define PIECE 1000u /* a pipe gives less than is asked for */

static enum vs_err take(void *arg, void *buf, size_t cap, size_t *len)
{
	struct reader *r = arg;

	*len = r->len - r->off < PIECE ? r->len - r->off : PIECE;
	*len = *len < cap ? *len : cap;
	memcpy(buf, reader_take(r, *len), *len);
	return VS_OK;
}

static enum vs_err append(void *writer, struct bytes data)
{
	writer_bytes(writer, data.p, data.len);
	return VS_OK;
}

static enum vs_err read_all(const struct keyring *keys, struct reader file, struct writer *out)
{
	struct sealed_reader *r = NULL;
	struct bytes piece = bytes_text("x");
	enum vs_err err = sealed_reader_open(keys, take, &file, &r);

	while (!err && piece.len) {
		err = sealed_read(r, &piece);
		if (!err)
			writer_bytes(out, piece.p, piece.len);
	}
	sealed_reader_close(r);
	return err;
}

static void parse_as_key_file(struct bytes text)
{
	char why[KEYRING_WHY_MAX];
	struct keyring *ring = NULL;

	if (!keyring_parse(text, &ring, why))
		vs_assert(keyring_has(ring, keyring_id(ring, 0)) &&
			  !keyring_id(ring, KEYRING_KEYS_MAX));
	keyring_free(ring);
}

/* The first four bytes give the length of the plaintext, and the place of the damage. */
static void round_trip(const struct keyring *keys, struct bytes data)
{
	static uint8_t plain[PLAIN_MAX], file[PLAIN_MAX + 1024], got[PLAIN_MAX];
	const size_t number = get_le32(data.p), len = number % (PLAIN_MAX + 1);
	struct writer sealed = writer_of(file, sizeof file), out = writer_of(got, sizeof got);
	struct sealed_writer *w;
	size_t at;

	memcpy(plain, data.p, data.len < len ? data.len : len);
	vs_assert(!sealed_writer_open(keys, append, &sealed, &w));
	vs_assert(!sealed_write(w, bytes_of(plain, len / 3)));
	vs_assert(!sealed_write(w, bytes_of(plain + len / 3, len - len / 3)));
	vs_assert(!sealed_finish(w) && !sealed.bad);
	sealed_writer_close(w);
	vs_assert(!read_all(keys, reader_of(file, sealed.len), &out));
	vs_assert(!out.bad && out.len == len && !memcmp(got, plain, len));
	at = HEAD_LEN + number % (sealed.len - HEAD_LEN);
	vs_assert(read_all(keys, reader_of(file, at), &out) == VS_ERR_CORRUPT_VALUE);
	vs_assert(read_all(keys, reader_of(file, sealed.len + 1), &out) == VS_ERR_CORRUPT_VALUE);
	file[at] ^= 1;
	vs_assert(read_all(keys, reader_of(file, sealed.len), &out) == VS_ERR_CORRUPT_VALUE);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static struct keyring *keys;
	struct writer nowhere = {.bad = true};
	char why[KEYRING_WHY_MAX];

	vs_assert(keys || !keyring_parse(bytes_text(KEY), &keys, why));
	parse_as_key_file(bytes_of(data, len));
	(void)read_all(keys, reader_of(data, len), &nowhere);
	if (len >= 4)
		round_trip(keys, bytes_of(data, len));
	return 0;
}
