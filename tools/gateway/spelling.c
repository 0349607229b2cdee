#include "tools/gateway/spelling.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#define REPLACEMENT "\xef\xbf\xbd" /* U+FFFD */
#define ESCAPE_DIGITS 2u

bool spelling_has_mark(struct bytes text)
{
	return memmem(text.p, text.len, REPLACEMENT, strlen(REPLACEMENT)) ||
	       memmem(text.p, text.len, SPELLING_ESCAPE, strlen(SPELLING_ESCAPE));
}

static bool is_plain(char c)
{
	return c >= ' ' && c <= '~';
}

/* False: the result is too long for a name. */
static bool unescape(struct bytes name, char out[KEY_NAME_MAX + 1])
{
	const struct bytes escape = bytes_text(SPELLING_ESCAPE);
	const char *p = name.p, *end = p + name.len;
	size_t len = 0;

	for (; p < end && len < KEY_NAME_MAX; len++) {
		const bool is_escape = (size_t)(end - p) >= escape.len + ESCAPE_DIGITS &&
				       !memcmp(p, escape.p, escape.len);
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

/*
 * Go from directory `at` to the entry that rclone is shown as `name`, and put its own name in buf.
 * That is one which XML cannot hold, or whose own name would lead to another entry in turn.
 */
static enum vs_err VS_MUST_USE find_unescaped(struct actor *a, struct vfs_attr *at,
					      struct bytes name, char buf[KEY_NAME_MAX + 1])
{
	struct vfs_attr dir = *at;
	char next[KEY_NAME_MAX + 1];
	enum vs_err err =
		S_ISDIR(dir.mode) && name.len ? actor_may(a, &dir, VFS_MAY_SEARCH) : VS_ERR_NOTDIR;

	if (err || !unescape(name, buf) || strlen(buf) == name.len)
		return err ? err : VS_ERR_NOENT;
	err = vfs_find(a->fs, dir.id, bytes_text(buf), at);
	return err || !text_fits_xml(buf) ? err : find_unescaped(a, &dir, bytes_text(buf), next);
}

/* Clients differ in how many bytes they replace by one U+FFFD, so only ASCII is compared. */
static bool may_stand_for(struct bytes shown, const char *name)
{
	for (const char *p = shown.p, *end = p + shown.len;; p++, name++) {
		while (p < end && !is_plain(*p))
			p++;
		while (*name && !is_plain(*name))
			name++;
		if (p == end || *p != *name)
			return p == end && !*name;
	}
}

enum vs_err spelling_check_absent(struct actor *a, const struct vfs_attr *dir, struct bytes name)
{
	const char *mark = memmem(name.p, name.len, REPLACEMENT, strlen(REPLACEMENT));
	char text[KEY_NAME_MAX + 1];
	struct bytes head, from;
	struct vfs_attr other = *dir;
	struct vfs_name next;
	enum vs_err err;

	if (!spelling_has_mark(name) || actor_may(a, dir, VFS_MAY_READ))
		return VS_ERR_NOENT;
	err = find_unescaped(a, &other, name, text);
	if (err != VS_ERR_NOENT || !mark)
		return err ? err : VS_ERR_ILSEQ;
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

static void put_escaped(struct text *t, const char *name)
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

/* The rest of such a key stays as it is.  The operation meets the refusal again, and reports it. */
static enum vs_err VS_MUST_USE unless_refused(enum vs_err err)
{
	return err && vs_err_class(err) != VS_CLASS_USER ? err : VS_OK;
}

enum vs_err spelling_show(struct actor *a, uint64_t top, const char *key, struct text *out)
{
	char buf[KEY_NAME_MAX + 1];
	struct vfs_attr at = {0};
	enum vs_err err = vfs_stat_committed(a->fs, top, &at);

	do {
		const struct bytes name = bytes_of(key, strcspn(key, "/"));
		const uint64_t dir = at.id;
		const enum vs_err other = err ? err : find_unescaped(a, &at, name, buf);

		if (!err)
			err = other && other != VS_ERR_NOENT ? other
							     : vfs_find(a->fs, dir, name, &at);
		snprintf(buf, sizeof buf, "%.*s", (int)name.len, key);
		if (other && text_fits_xml(buf))
			text_add(out, name);
		else
			put_escaped(out, buf);
		key += name.len;
		text_put(out, *key ? "/" : "");
	} while (*key++);
	return out->bad ? VS_ERR_NOMEM : unless_refused(err);
}

/* Go from directory `at` to the entry that *name spells, in buf, or else to *name itself. */
static enum vs_err VS_MUST_USE find_entry(struct actor *a, struct vfs_attr *at, struct bytes *name,
					  char buf[KEY_NAME_MAX + 1])
{
	const uint64_t dir = at->id;
	const enum vs_err err = find_unescaped(a, at, *name, buf);

	if (!err)
		*name = bytes_text(buf);
	return err == VS_ERR_NOENT && name->len <= KEY_NAME_MAX ? vfs_find(a->fs, dir, *name, at)
								: err;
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
	return unless_refused(err);
}
