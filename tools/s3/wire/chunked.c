#include "tools/s3/wire/chunked.h"

#include "tools/s3/wire/text.h"

#define EXTENSION ";chunk-signature="
#define DIGITS_MAX 15u

static struct bytes take(struct bytes *in, size_t len)
{
	const char *p = in->p;

	*in = bytes_of(p + len, in->len - len);
	return bytes_of(p, len);
}

static enum chunked_event after_head(struct chunked *c, struct bytes *out)
{
	const char *p = c->line;

	for (c->left = 0; text_hex_digit(*p) >= 0 && p < c->line + DIGITS_MAX; p++)
		c->left = 16 * c->left + (uint64_t)text_hex_digit(*p);
	if (p == c->line || (*p && strncmp(p, EXTENSION, strlen(EXTENSION)) != 0))
		return CHUNKED_MALFORMED;
	p += *p ? strlen(EXTENSION) : 0;
	memcpy(c->signature, p, strlen(p) + 1);
	*out = bytes_text(c->signature);
	c->state = c->left ? CHUNKED_IN_DATA : CHUNKED_IN_TRAILERS;
	return c->left ? CHUNKED_MORE : CHUNKED_CHUNK_END;
}

/* c->line is complete, but for its LF. */
static enum chunked_event after_line(struct chunked *c, struct bytes *out)
{
	const bool has_cr = c->len && c->line[c->len - 1] == '\r';

	c->line[c->len - has_cr] = 0;
	c->len = 0;
	if (c->state == CHUNKED_IN_TRAILERS) {
		*out = bytes_text(c->line);
		if (++c->trailer_lines > CHUNKED_TRAILER_LINES_MAX)
			return CHUNKED_MALFORMED;
		return out->len ? CHUNKED_TRAILER : CHUNKED_MORE;
	}
	if (!has_cr)
		return CHUNKED_MALFORMED;
	if (c->state == CHUNKED_IN_HEAD)
		return after_head(c, out);
	c->state = CHUNKED_IN_HEAD;
	*out = bytes_text(c->signature);
	return *c->line ? CHUNKED_MALFORMED : CHUNKED_CHUNK_END;
}

enum chunked_event chunked_next(struct chunked *c, struct bytes *in, struct bytes *out)
{
	enum chunked_event event = CHUNKED_MORE;

	while (in->len && event == CHUNKED_MORE) {
		char byte;

		if (c->state == CHUNKED_IN_DATA) {
			*out = take(in, c->left < in->len ? (size_t)c->left : in->len);
			c->left -= out->len;
			c->state = c->left ? CHUNKED_IN_DATA : CHUNKED_AFTER_DATA;
			return CHUNKED_DATA;
		}
		byte = *(const char *)take(in, 1).p;
		if (byte == '\n')
			event = after_line(c, out);
		else if (!byte || c->len == sizeof c->line - 1)
			event = CHUNKED_MALFORMED;
		else
			c->line[c->len++] = byte;
	}
	return event;
}
