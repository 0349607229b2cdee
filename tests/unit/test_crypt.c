/* Key files, and the sealing of frames. */
#include "engine/crypt/cipher.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define KEY_A "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define KEY_B "F0E1D2C3B4A5968778695A4B3C2D1E0FF0E1D2C3B4A5968778695A4B3C2D1E0F"
#define ZEROS "00000000000000000000000000000000"
#define TEXT "sixteen bytes..."
#define SEALED_LEN (16 + CIPHER_TAG_LEN)

static struct keyring *ring_of(const char *text)
{
	char why[KEYRING_WHY_MAX];
	struct keyring *ring;

	assert_int_equal(keyring_parse(bytes_text(text), &ring, why), VS_OK);
	return ring;
}

static void malformed_key_files_are_refused(void **state)
{
	static const char *const cases[][2] = {
		{"", "it has no key"},
		{"# only a comment\n\n", "it has no key"},
		{"0123abcd\n", "line 1 is too short"},
		{KEY_A "00", "line 1 is too long"},
		{KEY_A "\n\ncorrect horse\n", "line 3 is not a key"},
		{KEY_A " " KEY_B, "line 1 is not a key"},
		{ZEROS ZEROS, "line 1 is not a random key"},
	};
	char why[KEYRING_WHY_MAX], many[(KEYRING_KEYS_MAX + 1) * sizeof KEY_A];
	struct keyring *ring;

	(void)state;
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		assert_int_equal(keyring_parse(bytes_text(cases[i][0]), &ring, why), VS_ERR_CONFIG);
		assert_non_null(strstr(why, cases[i][1]));
	}
	for (size_t i = 0; i <= KEYRING_KEYS_MAX; i++)
		memcpy(many + i * sizeof KEY_A, KEY_A "\n", sizeof KEY_A);
	assert_int_equal(keyring_parse(bytes_of(many, sizeof many), &ring, why), VS_ERR_CONFIG);
	assert_string_equal(why, "it has more than 64 keys");
}

static void every_key_of_a_file_is_known(void **state)
{
	struct keyring *a = ring_of(KEY_A);
	struct keyring *both =
		ring_of("\xef\xbb\xbf# new\r " KEY_B "\t\r\n\n\xef\xbb\xbf" KEY_A "\n");

	(void)state;
	/* From `openssl kdf`: ids are stored, so they must never change. */
	assert_int_equal(keyring_id(a, 0), UINT64_C(0x71123f36b8487941));
	assert_int_equal(keyring_id(both, 1), keyring_id(a, 0));
	assert_int_equal(keyring_id(both, 2), 0);
	assert_true(keyring_has(both, keyring_id(a, 0)));
	assert_false(keyring_has(a, keyring_id(both, 0)));
	assert_false(keyring_has(NULL, keyring_id(NULL, 0)));
	keyring_free(a);
	keyring_free(both);
}

struct object {
	uint8_t header[CIPHER_HEADER_LEN], frame[3][SEALED_LEN];
};

static void seal(const struct keyring *ring, const char *name, struct object *o)
{
	struct cipher *c;

	assert_int_equal(cipher_new_sealer(ring, keyring_id(ring, 0), bytes_text(name), o->header,
					   &c),
			 VS_OK);
	for (int i = 0; i < 3; i++)
		assert_int_equal(cipher_seal(c, bytes_text(TEXT), i == 2, o->frame[i]), VS_OK);
	cipher_free(c);
}

static enum vs_err open_frame(const struct keyring *ring, const char *name, const uint8_t *header,
			      uint64_t number, struct bytes frame, bool last)
{
	char out[SEALED_LEN] = "";
	struct cipher *c;
	enum vs_err err = cipher_new_opener(ring, bytes_text(name), header, &c);

	if (err)
		return err;
	err = cipher_open(c, number, frame, last, out);
	assert_string_equal(out, err ? "" : TEXT);
	cipher_free(c);
	return err;
}

static void a_frame_opens_only_in_its_place(void **state)
{
	struct keyring *a = ring_of(KEY_A), *b = ring_of(KEY_B), *both = ring_of(KEY_B "\n" KEY_A);
	const enum vs_err forged = VS_ERR_CORRUPT_VALUE;
	struct object o = {0}, other;
	const struct bytes middle = bytes_of(o.frame[1], SEALED_LEN);
	const struct bytes last = bytes_of(o.frame[2], SEALED_LEN);

	(void)state;
	seal(a, "x", &o);
	seal(a, "x", &other);
	assert_memory_not_equal(o.frame[0], o.frame[1], 16);
	assert_memory_not_equal(o.frame[0], other.frame[0], 16);
	assert_int_equal(open_frame(a, "x", o.header, 1, middle, false), VS_OK);
	assert_int_equal(open_frame(both, "x", o.header, 2, last, true), VS_OK);
	assert_int_equal(open_frame(b, "x", o.header, 1, middle, false), VS_ERR_NO_KEY);
	assert_int_equal(open_frame(NULL, "x", o.header, 1, middle, false), VS_ERR_NO_KEY);
	assert_int_equal(open_frame(a, "x", o.header, 0, middle, false), forged);
	assert_int_equal(open_frame(a, "x", o.header, 1, middle, true), forged);
	assert_int_equal(open_frame(a, "x", o.header, 2, last, false), forged);
	assert_int_equal(open_frame(a, "y", o.header, 1, middle, false), forged);
	assert_int_equal(open_frame(a, "x", other.header, 1, middle, false), forged);
	for (size_t i = 0; i < SEALED_LEN; i++) {
		assert_int_equal(open_frame(a, "x", o.header, 1, bytes_of(middle.p, i), false),
				 forged);
		o.frame[1][i] ^= 1;
		assert_int_equal(open_frame(a, "x", o.header, 1, middle, false), forged);
		o.frame[1][i] ^= 1;
	}
	keyring_free(a);
	keyring_free(b);
	keyring_free(both);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(malformed_key_files_are_refused),
		cmocka_unit_test(every_key_of_a_file_is_known),
		cmocka_unit_test(a_frame_opens_only_in_its_place),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
