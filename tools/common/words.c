#include "tools/common/words.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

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

enum vs_err words_split(char *line, words_comment_fn comment, struct bytes *word, unsigned max,
			unsigned *count)
{
	const char *p = line;
	char *out = line;

	*count = 0;
	for (;;) {
		char *start = out;
		enum vs_err err;

		while (blank(*p))
			p++;
		if (!*p || (comment && comment(word, *count, p)))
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

char *words_trim(char *text)
{
	size_t len = strlen(text);

	while (len && blank(text[len - 1]))
		text[--len] = 0;
	if (!strncmp(text, BYTE_ORDER_MARK, strlen(BYTE_ORDER_MARK)))
		text += strlen(BYTE_ORDER_MARK);
	while (blank(*text))
		text++;
	return text;
}

const char *words_next_line(char *text, char **rest)
{
	for (char *line; (line = strtok_r(text, "\r\n", rest)); text = NULL) {
		line = words_trim(line);
		if (*line && *line != '#')
			return line;
	}
	return NULL;
}

bool words_is_utf16(const char *text)
{
	return !strncmp(text, "\xff\xfe", 2) || !strncmp(text, "\xfe\xff", 2);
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

unsigned words_printable(const unsigned char *p, size_t left)
{
	unsigned len = words_utf8(p, left);

	if (p[0] < 0x20 || p[0] == 0x7f || (len == 2 && p[0] == 0xc2 && p[1] < 0xa0))
		return 0;
	/* U+2028 to U+202E and U+2066 to U+2069 break the line or reorder the text after them. */
	if (len == 3 && p[0] == 0xe2 &&
	    ((p[1] == 0x80 && p[2] >= 0xa8 && p[2] <= 0xae) ||
	     (p[1] == 0x81 && p[2] >= 0xa6 && p[2] <= 0xa9)))
		return 0;
	return len;
}

void words_write_escaped(FILE *f, struct bytes text, const char *special)
{
	const unsigned char *p = text.p;

	for (size_t i = 0; i < text.len;) {
		unsigned len = words_printable(p + i, text.len - i);

		if (!len)
			fprintf(f, "\\x%02x", p[i]);
		else if (strchr(special, p[i]))
			fprintf(f, "\\%c", p[i]);
		else
			fwrite(p + i, 1, len, f);
		i += len ? len : 1;
	}
}

void words_write(FILE *f, struct bytes word, bool quote)
{
	const unsigned char *p = word.p;
	bool quotes = quote && !word.len;

	for (size_t i = 0; i < word.len && quote; i++)
		quotes = quotes || p[i] == ' ' || p[i] == '\'' || p[i] == '"';
	if (quotes)
		fputc('"', f);
	words_write_escaped(f, word, quotes ? "\\\"" : "\\");
	if (quotes)
		fputc('"', f);
}

void words_vline(FILE *f, const char *format, va_list ap)
{
	char line[WORDS_LINE_MAX];

	vsnprintf(line, sizeof line, format, ap);
	words_write_escaped(f, bytes_of(line, strlen(line)), "");
	fputc('\n', f);
}

void words_line(FILE *f, const char *format, ...)
{
	va_list ap;

	va_start(ap, format);
	words_vline(f, format, ap);
	va_end(ap);
}
