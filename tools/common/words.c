#include "tools/common/words.h"

static int hex(char c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	c = (char)(c | 0x20);
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* The byte that the escape behind a backslash stands for; *p moves behind it.  -1: none. */
static int escape(const char **p)
{
	const char *s = *p;
	int high, low;

	switch (*s) {
	case 'n':
	case 't':
	case 'r':
	case '\\':
	case '"':
	case '\'':
	case ' ':
		*p = s + 1;
		return *s == 'n' ? '\n' : *s == 't' ? '\t' : *s == 'r' ? '\r' : *s;
	case 'x':
		high = hex(s[1]);
		low = high < 0 ? -1 : hex(s[2]);
		*p = s + 3;
		return low < 0 ? -1 : high * 16 + low;
	default:
		return -1;
	}
}

static bool blank(char c)
{
	return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

/* One word from *from to *to (never ahead of it); plain: quotes and blanks are ordinary. */
static enum vs_err take(const char **from, char **to, bool plain)
{
	const char *p = *from;
	char *out = *to, quote = 0;

	while (*p && (plain || quote || !blank(*p))) {
		int c = (unsigned char)*p++;

		if (c == '\\') {
			c = escape(&p);
			if (c < 0)
				return VS_ERR_INVAL;
		} else if (!plain && quote && c == quote) {
			quote = 0;
			continue;
		} else if (!plain && !quote && (c == '"' || c == '\'')) {
			quote = (char)c;
			continue;
		}
		*out++ = (char)c;
	}
	*from = p;
	*to = out;
	return quote ? VS_ERR_INVAL : VS_OK;
}

enum vs_err words_split(char *line, struct bytes *word, unsigned max, unsigned *count)
{
	const char *p = line;
	char *out = line;

	*count = 0;
	for (;;) {
		char *start = out;
		enum vs_err err;

		while (blank(*p))
			p++;
		if (!*p)
			return VS_OK;
		if (*count == max)
			return VS_ERR_TOOBIG;
		err = take(&p, &out, false);
		if (err)
			return err;
		word[(*count)++] = bytes_of(start, (size_t)(out - start));
	}
}

enum vs_err words_unescape(char *text, struct bytes *word)
{
	const char *p = text;
	char *out = text;
	enum vs_err err = take(&p, &out, true);

	*word = bytes_of(text, (size_t)(out - text));
	return err;
}

/* Table 3-7 of Unicode. */
unsigned words_utf8(const unsigned char *p, size_t left)
{
	unsigned n;

	if (p[0] < 0x80)
		return 1;
	if (p[0] < 0xc2 || p[0] > 0xf4)
		return 0;
	n = p[0] < 0xe0 ? 2 : p[0] < 0xf0 ? 3 : 4;
	if (n > left)
		return 0;
	for (unsigned i = 1; i < n; i++) {
		if ((p[i] & 0xc0) != 0x80)
			return 0;
	}
	if ((p[0] == 0xe0 && p[1] < 0xa0) || (p[0] == 0xed && p[1] > 0x9f) ||
	    (p[0] == 0xf0 && p[1] < 0x90) || (p[0] == 0xf4 && p[1] > 0x8f))
		return 0;
	return n;
}

void words_write(FILE *f, struct bytes word, bool quote)
{
	const unsigned char *p = word.p;
	bool quotes = quote && !word.len;

	for (size_t i = 0; i < word.len && quote; i++)
		quotes = quotes || p[i] == ' ' || p[i] == '\'' || p[i] == '"';
	if (quotes)
		fputc('"', f);
	for (size_t i = 0; i < word.len; i++) {
		unsigned n = words_utf8(p + i, word.len - i);

		if (n > 1) {
			fwrite(p + i, 1, n, f);
			i += n - 1;
		} else if (p[i] == '\\' || (quotes && p[i] == '"'))
			fprintf(f, "\\%c", p[i]);
		else if (p[i] < 0x20 || p[i] >= 0x7f)
			fprintf(f, "\\x%02x", p[i]);
		else
			fputc(p[i], f);
	}
	if (quotes)
		fputc('"', f);
}
