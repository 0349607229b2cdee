/*
 * text: a growing buffer for replies, and the encodings of HTTP and XML.
 *
 * Running out of memory sets `bad`, and later calls do nothing.
 *
 * Thread rule: no shared state; hostile input is fine.
 */
#ifndef VS_TOOLS_TEXT_H
#define VS_TOOLS_TEXT_H

#include "engine/base/bytes.h"

#define TEXT_XML_DECLARATION "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n"
#define TEXT_TIME_MAX 40u
#define TEXT_BASE64_MAX 104u /* for up to 64 bytes and a suffix */

/* Zeroed, it is empty. */
struct text {
	char *p; /* ends in a NUL, once there is anything */
	size_t len, cap;
	bool bad;
};

void text_fini(struct text *t);
/* Append len bytes for the caller to fill.  NULL: out of memory. */
char *text_take(struct text *t, size_t len);
void text_add(struct text *t, struct bytes b);
void text_put(struct text *t, const char *s);
void text_printf(struct text *t, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Percent-encode all but the unreserved characters and those in `keep`. */
void text_put_url(struct text *t, const char *s, const char *keep);

static inline const char *text_string(const struct text *t)
{
	return t->p ? t->p : "";
}

static inline struct bytes text_bytes(const struct text *t)
{
	return bytes_of(text_string(t), t->len);
}

/* Append the name and the value of a header, each with a NUL. */
void text_header(struct text *t, const char *name, const char *value);

/* <name>value</name>.  What XML 1.0 cannot hold becomes U+FFFD. */
void text_xml(struct text *t, const char *name, const char *value);
void text_xml_number(struct text *t, const char *name, uint64_t value);
void text_xml_bool(struct text *t, const char *name, bool value);
void text_xml_time(struct text *t, const char *name, int64_t time_ns);

bool text_is_header_value(const char *value);
/* In the pattern, '*' stands for any characters and '?' for one. */
bool text_matches(const char *pattern, const char *s);
bool text_is_utf8(const char *s);
bool text_fits_xml(const char *s);   /* text_xml loses nothing of it */
size_t text_xml_span(const char *s); /* the length of its longest start that fits */
/* Decimal digits only, up to max.  *s moves past them. */
bool text_take_number(const char **s, uint64_t max, uint64_t *out);
/* The same for a whole string. */
bool text_number(const char *s, uint64_t max, uint64_t *out);
/* The value of a hexadecimal digit, or -1. */
int text_hex_digit(char c);
/* These two succeed if s encodes exactly len bytes, at most 64. */
bool text_from_hex(const char *s, uint8_t *out, size_t len);
bool text_from_base64(const char *s, uint8_t *out, size_t len);
const char *text_base64(const uint8_t *p, size_t len, char out[TEXT_BASE64_MAX]);
/* Decode in place; in a query, '+' is a space.  False: a bad escape, or a zero byte. */
bool text_unescape(char *s, bool is_query);

/* Like "Sun, 06 Nov 1994 08:49:37 GMT". */
const char *text_http_time(int64_t time_s, char out[TEXT_TIME_MAX]);
/* Like "1994-11-06T08:49:37.000Z". */
const char *text_iso_time(int64_t time_ns, char out[TEXT_TIME_MAX]);
/* That form, with any fraction or none, and with any zone. */
bool text_parse_iso_time(const char *s, int64_t *time_ms);
/* Without the byte order mark that some editors put before UTF-8. */
struct bytes text_without_mark(struct bytes text);
/* The form of text_http_time, the two older ones of HTTP, or 19941106T084937Z. */
bool text_parse_time(const char *s, int64_t *time_s);

#endif
