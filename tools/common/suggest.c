#include "tools/common/suggest.h"

#include <ctype.h>
#include <stdbool.h>
#include <string.h>

#define WORD_MAX 32u
#define PART_MIN 3u /* letters that make a recognizable part of a word */

static bool same(char a, char b)
{
	return tolower((unsigned char)a) == tolower((unsigned char)b);
}

static size_t least(size_t a, size_t b)
{
	return a < b ? a : b;
}

/* Optimal string alignment: insertions, deletions, substitutions and adjacent swaps. */
static size_t edit_distance(const char *a, size_t a_len, const char *b, size_t b_len)
{
	size_t d[WORD_MAX + 1][WORD_MAX + 1] = {{0}};

	for (size_t i = 0; i <= a_len; i++) {
		for (size_t j = 0; j <= b_len; j++) {
			if (!i || !j) {
				d[i][j] = i + j;
				continue;
			}
			d[i][j] = least(least(d[i - 1][j], d[i][j - 1]) + 1,
					d[i - 1][j - 1] + !same(a[i - 1], b[j - 1]));
			if (i > 1 && j > 1 && same(a[i - 1], b[j - 2]) && same(a[i - 2], b[j - 1]))
				d[i][j] = least(d[i][j], d[i - 2][j - 2] + 1);
		}
	}
	return d[a_len][b_len];
}

void suggest_offer(struct suggestion *s, const char *candidate)
{
	size_t typed_len = strlen(s->typed), len = strlen(candidate), distance;
	bool is_part;

	if (typed_len > WORD_MAX || len > WORD_MAX)
		return;
	distance = edit_distance(s->typed, typed_len, candidate, len);
	is_part = least(typed_len, len) >= PART_MIN &&
		  (strcasestr(candidate, s->typed) || strcasestr(s->typed, candidate));
	if ((distance <= (typed_len + 1) / 3 || is_part) && (!s->best || distance < s->distance)) {
		s->best = candidate;
		s->distance = distance;
	}
}
