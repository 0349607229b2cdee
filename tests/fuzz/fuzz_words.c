/*
 * fuzz_words: lines of the key-value shell.  What is read as words and written
 * again is read as the same words.
 */
#include "engine/base/assert.h"
#include "tools/common/words.c" // NOLINT(bugprone-suspicious-include)

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

#define WORDS 5u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	struct bytes word[WORDS], again[WORDS];
	unsigned count, same;
	char *line = malloc(len + 1), *text = NULL;
	size_t size;
	FILE *f;

	if (!line)
		return 0;
	memcpy(line, data, len);
	line[len] = 0;
	if (words_split(line, NULL, word, WORDS, &count) == VS_OK &&
	    (f = open_memstream(&text, &size))) {
		for (unsigned i = 0; i < count; i++) {
			words_write(f, word[i], true);
			fputc(' ', f);
		}
		fclose(f);
		vs_assert(!words_split(text, NULL, again, WORDS, &same) && same == count);
		for (unsigned i = 0; i < count; i++)
			vs_assert(!bytes_cmp(word[i], again[i]));
	}
	free(text);
	free(line);
	return 0;
}
