#include "tools/gateway/spelling.h"

#include <ctype.h>
#include <stdlib.h>

#define REPLACEMENT "\xef\xbf\xbd" /* U+FFFD */
#define ESCAPE_DIGITS 2u

const char *spelling_find_mark(struct bytes text)
{
	const char *replacement = memmem(text.p, text.len, REPLACEMENT, strlen(REPLACEMENT));
	const char *escape = memmem(text.p, text.len, SPELLING_ESCAPE, strlen(SPELLING_ESCAPE));

	return escape && (!replacement || escape < replacement) ? escape : replacement;
}

static bool is_plain(char c)
{
	return c >= ' ' && c <= '~';
}

/* Of the escape at the start of text; else 1. */
static size_t mark_len(struct bytes text)
{
	const size_t len = strlen(SPELLING_ESCAPE) + ESCAPE_DIGITS;

	return text.len >= len && bytes_starts(text, bytes_text(SPELLING_ESCAPE)) ? len : 1;
}

/* Clients differ in how many bytes they replace by one U+FFFD, so only ASCII is compared. */
static bool may_stand_for(struct bytes shown, const char *name)
{
	for (const char *p = shown.p, *end = p + shown.len;; p++, name++) {
		while (p < end && !is_plain(*p))
			p += mark_len(bytes_of(p, (size_t)(end - p)));
		while (*name && !is_plain(*name))
			name += mark_len(bytes_text(name));
		if (p == end || *p != *name)
			return p == end && !*name;
	}
}

enum vs_err spelling_check_absent(struct actor *a, const struct vfs_attr *dir, struct bytes name)
{
	const char *mark = spelling_find_mark(name);
	char text[KEY_NAME_MAX + 1];
	struct bytes head, from;
	struct vfs_name next;
	enum vs_err err;

	if (!mark || actor_may(a, dir, VFS_MAY_READ))
		return VS_ERR_NOENT;
	from = head = bytes_of(name.p, (size_t)(mark - (const char *)name.p));
	while (!(err = vfs_next_name(a->fs, dir->id, from, &next)) &&
	       bytes_starts(bytes_of(next.text, next.len), head)) {
		memcpy(text, next.text, next.len);
		text[next.len] = 0;
		from = bytes_of(text, next.len + 1u);
		if (is_plain(text[head.len])) { /* skip all of those */
			text[head.len] = '~' + 1;
			from.len = head.len + 1;
		} else if (!text_fits_xml(text) && may_stand_for(name, text)) {
			return VS_ERR_ILSEQ;
		}
	}
	return err && err != VS_ERR_END ? err : VS_ERR_NOENT;
}

void spelling_escape(struct text *t, const char *key)
{
	while (*key) {
		const size_t len = text_xml_span(key);

		text_add(t, bytes_of(key, len));
		key += len;
		if (*key)
			text_printf(t, SPELLING_ESCAPE "%02X", (unsigned char)*key++);
	}
}

/* False: the result is too long for a name. */
static bool unescape(struct bytes name, char out[KEY_NAME_MAX + 1])
{
	const struct bytes escape = bytes_text(SPELLING_ESCAPE);
	const char *p = name.p, *end = p + name.len;
	size_t len = 0;

	for (; p < end && len < KEY_NAME_MAX; len++) {
		const bool is_escape = mark_len(bytes_of(p, (size_t)(end - p))) > 1;
		const char *rest = is_escape ? p + escape.len : p;

		/* Only bytes above 127 are escaped, so no '/' or NUL can result. */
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

/* Go from directory `at` to its entry *name, or else to the one that this spells, in buf. */
static enum vs_err VS_MUST_USE find_entry(struct actor *a, struct vfs_attr *at, struct bytes *name,
					  char buf[KEY_NAME_MAX + 1])
{
	const uint64_t dir = at->id;
	enum vs_err err =
		S_ISDIR(at->mode) && name->len ? actor_may(a, at, VFS_MAY_SEARCH) : VS_ERR_NOTDIR;

	if (err)
		return err;
	err = name->len > KEY_NAME_MAX ? VS_ERR_NOENT : vfs_find(a->fs, dir, *name, at);
	if (err == VS_ERR_NOENT && unescape(*name, buf) &&
	    !(err = vfs_find(a->fs, dir, bytes_text(buf), at)))
		*name = bytes_text(buf);
	return err;
}

enum vs_err spelling_resolve(struct actor *a, uint64_t top, const char *key,
			     char out[PATH_KEY_MAX + 1])
{
	char buf[KEY_NAME_MAX + 1];
	struct vfs_attr at;
	enum vs_err err = vfs_stat_committed(a->fs, top, &at);
	size_t len = 0;

	do {
		struct bytes name = bytes_of(key, strcspn(key, "/"));

		key += name.len;
		if (!err)
			err = find_entry(a, &at, &name, buf);
		if (len + name.len > PATH_KEY_MAX)
			return VS_ERR_NAMETOOLONG;
		memcpy(out + len, name.p, name.len);
		len += name.len;
		out[len++] = *key;
	} while (*key++);
	/* The operation meets a refusal again, and reports it. */
	return err && vs_err_class(err) != VS_CLASS_USER ? err : VS_OK;
}
