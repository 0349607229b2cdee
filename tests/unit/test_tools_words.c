/* test_tools_words: the notation of the key-value shell, and histograms. */
#include "engine/base/hist.h"
#include "tests/lib/rand.h"
#include "tools/common/words.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static void lines_become_words(void **state)
{
	static const struct {
		const char *line;
		enum vs_err err;
		const char *words; /* each ended by | */
	} rows[] = {
		{"", VS_OK, ""},
		{" \t\n", VS_OK, ""},
		{"PUT x 100\n", VS_OK, "PUT|x|100|"},
		{"put \"a b\" 'c \"d'", VS_OK, "put|a b|c \"d|"},
		{"a\"b c\"d", VS_OK, "ab cd|"},
		{"'' \"\"", VS_OK, "||"},
		{"\\x41\\x7a \\n\\t\\\\ a\\ b", VS_OK, "Az|\n\t\\|a b|"},
		{"\"\\\"\"", VS_OK, "\"|"},
		{"\"open", VS_ERR_INVAL, ""},
		{"\\q", VS_ERR_INVAL, ""},
		{"\\x4", VS_ERR_INVAL, ""},
		{"\\", VS_ERR_INVAL, ""},
		{"1 2 3 4", VS_ERR_TOOBIG, ""},
	};

	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char line[64], got[64] = "";
		struct bytes word[3];
		unsigned count;

		snprintf(line, sizeof line, "%s", rows[i].line);
		assert_int_equal(words_split(line, NULL, word, 3, &count), rows[i].err);
		for (unsigned n = 0; n < count && !rows[i].err; n++)
			snprintf(got + strlen(got), sizeof got - strlen(got), "%.*s|",
				 (int)word[n].len, (const char *)word[n].p);
		if (!rows[i].err)
			assert_string_equal(got, rows[i].words);
	}
}

/* Any bytes, written and read again, are the same. */
static void any_bytes_survive(void **state)
{
	struct rnd r = rnd_of(1);

	(void)state;
	for (int round = 0; round < 3000; round++) {
		uint8_t b[20];
		size_t len = rnd_below(&r, sizeof b + 1), size;
		struct bytes word;
		unsigned count;
		char *text;
		FILE *f = open_memstream(&text, &size);

		for (size_t i = 0; i < len; i++)
			b[i] = rnd_below(&r, 2) ? (uint8_t)rnd_below(&r, 256)
						: (uint8_t) " \"'\\ax\n\xc3\xa4"[rnd_below(&r, 9)];
		words_write(f, bytes_of(b, len), true);
		fclose(f);
		assert_int_equal(words_split(text, NULL, &word, 1, &count), VS_OK);
		assert_true(count == 1 && word.len == len);
		assert_true(!len || !memcmp(word.p, b, len));
		free(text);
		f = open_memstream(&text, &size);
		words_write(f, bytes_of(b, len), false);
		fclose(f);
		assert_int_equal(words_unescape(text, &word), VS_OK);
		assert_true(word.len == len && (!len || !memcmp(word.p, b, len)));
		free(text);
	}
}

static void quantiles_are_near(void **state)
{
	static const unsigned permille[] = {1, 100, 500, 990, 999};
	static struct hist h;

	(void)state;
	assert_int_equal(hist_quantile(&h, 500), 0);
	for (uint64_t v = 1; v <= 100000; v++)
		hist_add(&h, v * 1000);
	for (size_t i = 0; i < sizeof permille / sizeof *permille; i++) {
		double want = permille[i] * 100000.0, got = (double)hist_quantile(&h, permille[i]);

		assert_true(got > want * 0.93 && got < want * 1.07);
	}
	assert_int_equal(hist_quantile(&h, 1000), 100000000);
	assert_int_equal(atomic_load(&h.count), 100000);
	hist_add(&h, UINT64_MAX);
	hist_add(&h, 0);
	assert_true(hist_quantile(&h, 1000) > UINT64_MAX / 16 * 15);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lines_become_words),
		cmocka_unit_test(any_bytes_survive),
		cmocka_unit_test(quantiles_are_near),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
