#include "tools/s3/wire/text.h"

#include "engine/base/array.h"
#include "tools/common/words.h"
#include "tools/s3/common/sigv4.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdlib.h>
#include <time.h>

#define BINARY_MAX 64u

/* --- the buffer --- */

void text_fini(struct text *t)
{
	free(t->p);
	*t = (struct text){.len = 0};
}

char *text_take(struct text *t, size_t len)
{
	const size_t spare = 512; /* most texts then need one allocation */

	if (!t->bad && len >= t->cap - t->len)
		t->bad = len > SIZE_MAX / 4 || !array_reserve(t->p, t->cap, t->len + len + spare);
	if (t->bad)
		return NULL;
	t->len += len;
	t->p[t->len] = 0;
	return t->p + t->len - len;
}

void text_add(struct text *t, struct bytes b)
{
	char *to = text_take(t, b.len);

	if (to && b.len)
		memcpy(to, b.p, b.len);
}

void text_put(struct text *t, const char *s)
{
	text_add(t, bytes_text(s));
}

void text_printf(struct text *t, const char *format, ...)
{
	va_list ap;
	char *to;
	int len;

	va_start(ap, format);
	len = vsnprintf(NULL, 0, format, ap);
	va_end(ap);
	to = text_take(t, (size_t)len);
	va_start(ap, format);
	if (to)
		vsnprintf(to, (size_t)len + 1, format, ap);
	va_end(ap);
}

void text_put_url(struct text *t, const char *s, const char *keep)
{
	const char *plain = s; /* from here to s, nothing needs an escape */

	for (; *s; s++) {
		const unsigned char c = (unsigned char)*s;
		const char escape[] = {'%', "0123456789ABCDEF"[c >> 4], "0123456789ABCDEF"[c & 15]};

		if (sigv4_is_unreserved(c) || strchr(keep, c))
			continue;
		text_add(t, bytes_of(plain, (size_t)(s - plain)));
		text_add(t, bytes_of(escape, sizeof escape));
		plain = s + 1;
	}
	text_add(t, bytes_of(plain, (size_t)(s - plain)));
}

void text_header(struct text *t, const char *name, const char *value)
{
	text_add(t, bytes_of(name, strlen(name) + 1));
	text_add(t, bytes_of(value, strlen(value) + 1));
}

/* --- XML --- */

static bool is_beyond_xml(const unsigned char *p, unsigned len)
{
	return !len || (*p < ' ' && *p != '\t' && *p != '\n' && *p != '\r') ||
	       (len == 3 && p[0] == 0xef && p[1] == 0xbf && p[2] >= 0xbe);
}

/* What stands for the character of len bytes at p; NULL: itself. */
static const char *xml_escape(const unsigned char *p, unsigned len)
{
	static const char *const entities[128] = {
		['&'] = "&amp;",  ['<'] = "&lt;",   ['>'] = "&gt;",  ['"'] = "&quot;",
		['\t'] = "&#x9;", ['\n'] = "&#xA;", ['\r'] = "&#xD;"};

	if (*p < 128 && entities[*p])
		return entities[*p];
	return is_beyond_xml(p, len) ? "\xef\xbf\xbd" : NULL;
}

static unsigned character_len(const unsigned char *p, size_t left)
{
	return *p < 128 ? 1 : words_utf8(p, left);
}

size_t text_xml_span(const char *s)
{
	const unsigned char *p = (const unsigned char *)s, *end = p + strlen(s);

	for (unsigned len; p < end; p += len) {
		len = character_len(p, (size_t)(end - p));
		if (is_beyond_xml(p, len))
			break;
	}
	return (size_t)(p - (const unsigned char *)s);
}

bool text_fits_xml(const char *s)
{
	return !s[text_xml_span(s)];
}

static void put_tag(struct text *t, const char *open, const char *name)
{
	text_put(t, open);
	text_put(t, name);
	text_put(t, ">");
}

void text_xml(struct text *t, const char *name, const char *value)
{
	const unsigned char *p = (const unsigned char *)value, *end = p + strlen(value);
	const unsigned char *plain = p; /* from here to p, nothing needs an escape */

	put_tag(t, "<", name);
	while (p < end) {
		const unsigned len = character_len(p, (size_t)(end - p));
		const char *escape = xml_escape(p, len);
		const unsigned char *next = p + (len ? len : 1);

		if (escape) {
			text_add(t, bytes_of(plain, (size_t)(p - plain)));
			text_put(t, escape);
			plain = next;
		}
		p = next;
	}
	text_add(t, bytes_of(plain, (size_t)(end - plain)));
	put_tag(t, "</", name);
}

void text_xml_number(struct text *t, const char *name, uint64_t value)
{
	char digits[24];

	snprintf(digits, sizeof digits, "%" PRIu64, value);
	text_xml(t, name, digits);
}

void text_xml_bool(struct text *t, const char *name, bool value)
{
	text_xml(t, name, value ? "true" : "false");
}

/* With whole seconds, mirrors would miss a change in the second of their last copy. */
const char *text_iso_time(int64_t time_ns, char out[TEXT_TIME_MAX])
{
	const time_t time_s = time_ns / 1000000000;
	const int ms = time_ns > 0 ? (int)(time_ns / 1000000 % 1000) : 0;
	/* Without text_printf, which is slow enough to show in the time of a listing. */
	const char fraction[] = {
		'.', (char)('0' + ms / 100), (char)('0' + ms / 10 % 10), (char)('0' + ms % 10), 'Z',
		0};
	size_t len = 0;
	struct tm tm;

	if (gmtime_r(&time_s, &tm))
		len = strftime(out, TEXT_TIME_MAX - sizeof fraction, "%Y-%m-%dT%H:%M:%S", &tm);
	memcpy(out + len, fraction, sizeof fraction);
	return out;
}

void text_xml_time(struct text *t, const char *name, int64_t time_ns)
{
	char value[TEXT_TIME_MAX];

	put_tag(t, "<", name);
	text_put(t, text_iso_time(time_ns, value));
	put_tag(t, "</", name);
}

/* --- decoding --- */

struct bytes text_without_mark(struct bytes text)
{
	const struct bytes mark = bytes_text("\xef\xbb\xbf");

	return bytes_starts(text, mark)
		       ? bytes_of((const char *)text.p + mark.len, text.len - mark.len)
		       : text;
}

bool text_parse_iso_time(const char *s, int64_t *time_ms)
{
	struct tm tm = {0};
	const char *end = strptime(s, "%Y-%m-%dT%H:%M:%S", &tm);

	*time_ms = 0;
	if (end && *end == '.')
		for (int64_t unit_ms = 100; *++end >= '0' && *end <= '9'; unit_ms /= 10)
			*time_ms += unit_ms * (*end - '0');
	if (end)
		end = strptime(end, "%z", &tm);
	*time_ms -= tm.tm_gmtoff * 1000; /* timegm resets it */
	*time_ms += timegm(&tm) * 1000;
	return end && !*end;
}

bool text_is_header_value(const char *value)
{
	for (const unsigned char *p = (const unsigned char *)value; *p; p++)
		if ((*p < ' ' && *p != '\t') || *p == 0x7f)
			return false;
	return true;
}

static const char *next_character(const char *s)
{
	do
		s++;
	while (((unsigned char)*s & 0xc0) == 0x80);
	return s;
}

bool text_matches(const char *pattern, const char *s)
{
	const char *after_star = NULL, *resume = s;

	while (*s) {
		if (*pattern == '*') {
			after_star = ++pattern;
			resume = s;
		} else if (*pattern == '?' || *pattern == *s) {
			s = *pattern++ == '?' ? next_character(s) : s + 1;
		} else if (after_star) {
			pattern = after_star;
			s = resume = next_character(resume);
		} else {
			return false;
		}
	}
	return !pattern[strspn(pattern, "*")];
}

bool text_is_utf8(const char *s)
{
	const unsigned char *p = (const unsigned char *)s, *end = p + strlen(s);

	for (unsigned len; p < end; p += len)
		if (!(len = character_len(p, (size_t)(end - p))))
			return false;
	return true;
}

bool text_take_number(const char **s, uint64_t max, uint64_t *out)
{
	const char *p = *s;
	uint64_t value = 0;

	for (; *p >= '0' && *p <= '9'; p++) {
		const unsigned digit = (unsigned)(*p - '0');

		if (digit > max || value > (max - digit) / 10)
			return false;
		value = 10 * value + digit;
	}
	if (p == *s)
		return false;
	*s = p;
	*out = value;
	return true;
}

bool text_number(const char *s, uint64_t max, uint64_t *out)
{
	return text_take_number(&s, max, out) && !*s;
}

int text_hex_digit(char c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	return (c | 32) >= 'a' && (c | 32) <= 'f' ? (c | 32) - 'a' + 10 : -1;
}

/* The byte of two digits, or -1. */
static int hex_byte(const char *s)
{
	const int high = text_hex_digit(s[0]), low = high < 0 ? -1 : text_hex_digit(s[1]);

	return low < 0 ? -1 : 16 * high + low;
}

bool text_from_hex(const char *s, uint8_t *out, size_t len)
{
	for (size_t n = 0; n < len; n++, s += 2) {
		const int byte = hex_byte(s);

		if (byte < 0)
			return false;
		out[n] = (uint8_t)byte;
	}
	return !*s;
}

const char *text_base64(const uint8_t *p, size_t len, char out[TEXT_BASE64_MAX])
{
	EVP_EncodeBlock((unsigned char *)out, p, (int)len);
	return out;
}

bool text_from_base64(const char *s, uint8_t *out, size_t len)
{
	const size_t text_len = (len + 2) / 3 * 4;
	uint8_t decoded[BINARY_MAX + 2] = {0};
	char again[TEXT_BASE64_MAX];

	if (len > BINARY_MAX || strlen(s) != text_len ||
	    EVP_DecodeBlock(decoded, (const unsigned char *)s, (int)text_len) < 0 ||
	    strcmp(text_base64(decoded, len, again), s) != 0)
		return false;
	memcpy(out, decoded, len);
	return true;
}

bool text_unescape(char *s, bool is_query)
{
	char *to = s;

	for (; *s; s++) {
		int c = *s == '+' && is_query ? ' ' : (unsigned char)*s;

		if (*s == '%') {
			c = hex_byte(s + 1);
			if (c <= 0)
				return false;
			s += 2;
		}
		*to++ = (char)c;
	}
	*to = 0;
	return true;
}

/* --- times; the programs run in the C locale --- */

const char *text_http_time(int64_t time_s, char out[TEXT_TIME_MAX])
{
	const time_t t = time_s;
	struct tm tm;

	*out = 0;
	if (gmtime_r(&t, &tm))
		strftime(out, TEXT_TIME_MAX, "%a, %d %b %Y %H:%M:%S GMT", &tm);
	return out;
}

bool text_parse_time(const char *s, int64_t *time_s)
{
	static const char *const formats[] = {"%Y%m%dT%H%M%SZ",
					      "%a, %d %b %Y %H:%M:%S GMT",
					      "%a, %d %b %Y %H:%M:%S -0000",
					      "%a, %d %b %Y %H:%M:%S +0000",
					      "%a, %d-%b-%y %H:%M:%S GMT",
					      "%a %b %d %H:%M:%S %Y"};

	for (size_t n = 0; n < sizeof formats / sizeof *formats; n++) {
		struct tm tm = {0};
		const char *end = strptime(s, formats[n], &tm);

		if (end && !*end) {
			*time_s = timegm(&tm);
			return true;
		}
	}
	return false;
}
