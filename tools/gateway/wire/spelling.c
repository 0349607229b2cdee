#include "tools/gateway/wire/spelling.h"

#include <ctype.h>
#include <stdlib.h>

#define ESCAPE_DIGITS 2u

bool spelling_has_mark(struct bytes text)
{
	return memmem(text.p, text.len, SPELLING_REPLACEMENT, strlen(SPELLING_REPLACEMENT)) ||
	       memmem(text.p, text.len, SPELLING_ESCAPE, strlen(SPELLING_ESCAPE));
}

bool spelling_is_plain(char c)
{
	return c >= ' ' && c <= '~';
}

bool spelling_unescape(struct bytes name, char out[KEY_NAME_MAX + 1])
{
	const struct bytes escape = bytes_text(SPELLING_ESCAPE);
	const char *p = name.p, *end = p + name.len;
	size_t len = 0;

	for (; p < end && len < KEY_NAME_MAX; len++) {
		const bool is_escape = (size_t)(end - p) >= escape.len + ESCAPE_DIGITS &&
				       !memcmp(p, escape.p, escape.len);
		const char *rest = is_escape ? p + escape.len : p;

		/* rclone sends ASCII as it is, so no escape needs to give '/' or NUL. */
		if (is_escape && rest[0] >= '8' && isxdigit((unsigned char)rest[0]) &&
		    isxdigit((unsigned char)rest[1])) {
			out[len] = (char)strtoul((char[]){rest[0], rest[1], 0}, NULL, 16);
			p = rest + ESCAPE_DIGITS;
		} else {
			if (bytes_starts(bytes_of(rest, (size_t)(end - rest)), escape))
				p = rest;
			out[len] = *p++;
		}
	}
	out[len] = 0;
	return p == end;
}

/* Clients differ in how many bytes they replace by one U+FFFD, so only ASCII is compared. */
bool spelling_may_stand_for(struct bytes shown, const char *name)
{
	for (const char *p = shown.p, *end = p + shown.len;; p++, name++) {
		while (p < end && !spelling_is_plain(*p))
			p++;
		while (*name && !spelling_is_plain(*name))
			name++;
		if (p == end || *p != *name)
			return p == end && !*name;
	}
}

void spelling_escape(struct text *t, const char *name)
{
	while (*name) {
		for (size_t len = text_xml_span(name); len; len--, name++) {
			if (!strncmp(name, SPELLING_ESCAPE, strlen(SPELLING_ESCAPE)))
				text_put(t, SPELLING_ESCAPE);
			text_add(t, bytes_of(name, 1));
		}
		if (*name)
			text_printf(t, SPELLING_ESCAPE "%02X", (unsigned char)*name++);
	}
}
