#include "tools/gateway/path.h"

#include "tools/gateway/wire/spelling.h"

#include <stdio.h>

static bool is_dots(struct bytes name)
{
	return name.len && name.len <= 2 && !memcmp(name.p, "..", name.len);
}

enum vs_err path_check_key(struct bytes key)
{
	const char *p = key.p, *end = p + key.len;

	if (key.len > PATH_KEY_MAX)
		return VS_ERR_NAMETOOLONG;
	if (!key.len || memchr(p, 0, key.len))
		return VS_ERR_INVAL;
	while (p < end) {
		const char *slash = memchr(p, '/', (size_t)(end - p));
		struct bytes name = bytes_of(p, (size_t)((slash ? slash : end) - p));

		if (name.len > KEY_NAME_MAX)
			return VS_ERR_NAMETOOLONG;
		if (!name.len || is_dots(name))
			return VS_ERR_INVAL;
		p = slash ? slash + 1 : end;
	}
	return VS_OK;
}

bool path_is_overgrown(struct bytes key)
{
	return path_check_key(key) == VS_ERR_NAMETOOLONG && spelling_has_mark(key);
}

static struct bytes without_final_slashes(struct bytes names)
{
	while (path_names_dir(names))
		names.len--;
	return names;
}

struct bytes path_parent(struct bytes key)
{
	key = without_final_slashes(key);
	while (key.len && !path_names_dir(key))
		key.len--;
	return key;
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

	if (err || !spelling_unescape(name, buf) || strlen(buf) == name.len)
		return err ? err : VS_ERR_NOENT;
	err = vfs_find(a->fs, dir.id, bytes_text(buf), at);
	return err || !text_fits_xml(buf) ? err : find_unescaped(a, &dir, bytes_text(buf), next);
}

/*
 * For a name that dir lacks: VS_ERR_NOENT, or VS_ERR_ILSEQ if a listing shows it in place of one
 * that XML cannot hold.  To call that absent would fake a deletion or an empty directory.
 */
static enum vs_err VS_MUST_USE check_absent(struct actor *a, const struct vfs_attr *dir,
					    struct bytes name)
{
	const char *mark;
	char text[KEY_NAME_MAX + 1], shown[KEY_NAME_MAX + 1];
	struct bytes head, from;
	struct vfs_attr other = *dir;
	struct vfs_name next;
	enum vs_err err;

	if (!spelling_has_mark(name) || actor_may(a, dir, VFS_MAY_READ))
		return VS_ERR_NOENT;
	err = find_unescaped(a, &other, name, text);
	/* rclone escapes U+FFFD too. */
	if (!memmem(name.p, name.len, SPELLING_REPLACEMENT, strlen(SPELLING_REPLACEMENT)) &&
	    spelling_unescape(name, shown))
		name = bytes_text(shown);
	mark = memmem(name.p, name.len, SPELLING_REPLACEMENT, strlen(SPELLING_REPLACEMENT));
	if (err != VS_ERR_NOENT || !mark)
		return err ? err : VS_ERR_ILSEQ;
	from = head = bytes_of(name.p, (size_t)(mark - (const char *)name.p));
	while (!(err = vfs_next_name(a->fs, dir->id, from, &next)) &&
	       bytes_starts(bytes_of(next.text, next.len), head)) {
		memcpy(text, next.text, next.len);
		text[next.len] = 0;
		from = bytes_of(text, next.len + 1u);
		if (spelling_is_plain(text[head.len])) { /* skip all of those */
			text[head.len] = '~' + 1;
			from.len = head.len + 1;
		} else if (!text_fits_xml(text) && spelling_may_stand_for(name, text)) {
			return VS_ERR_ILSEQ;
		}
	}
	return err && err != VS_ERR_END ? err : VS_ERR_NOENT;
}

enum vs_err path_resolve(struct actor *a, uint64_t top, struct bytes names, struct path *out)
{
	enum vs_err err;

	*out = (struct path){.found = true, .has_parent = true};
	names = without_final_slashes(names);
	err = vfs_stat_committed(a->fs, top, &out->attr);
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_NXIO : err;
	while (names.len && out->found) {
		struct bytes name = object_path_next(&names);

		if (!S_ISDIR(out->attr.mode))
			return VS_ERR_NOTDIR;
		if (is_dots(name))
			return VS_ERR_INVAL;
		out->dir = out->attr;
		if (out->dir.moved_ns > out->moved_ns)
			out->moved_ns = out->dir.moved_ns;
		out->rest = bytes_of(name.p, name.len + names.len);
		out->has_parent = !names.len;
		err = actor_may(a, &out->dir, VFS_MAY_SEARCH);
		if (!err)
			err = vfs_find(a->fs, out->dir.id, name, &out->attr);
		if (err == VS_ERR_NOENT)
			err = check_absent(a, &out->dir, name);
		if (err && err != VS_ERR_NOENT)
			return err;
		out->found = !err;
	}
	return VS_OK;
}

bool path_is_respelt(struct actor *a, uint64_t top, struct bytes key)
{
	struct path p;

	return key.len && spelling_has_mark(key) &&
	       (path_is_overgrown(key) || path_resolve(a, top, key, &p) == VS_ERR_ILSEQ);
}

/* The rest of such a key stays as it is.  The operation meets the refusal again, and reports it. */
static enum vs_err VS_MUST_USE unless_refused(enum vs_err err)
{
	return err && vs_err_class(err) != VS_CLASS_USER ? err : VS_OK;
}

enum vs_err path_escape(struct actor *a, uint64_t top, const char *key, struct text *out)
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
			spelling_escape(out, buf);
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
	struct vfs_attr twin;
	enum vs_err exact;

	if (err && err != VS_ERR_NOENT)
		return err;
	exact = name->len > KEY_NAME_MAX ? VS_ERR_NOENT
					 : vfs_find(a->fs, dir, *name, err ? at : &twin);
	if (err || (exact && exact != VS_ERR_NOENT))
		return exact;
	*name = bytes_text(buf);
	return !exact || text_fits_xml(buf) ? VS_ERR_ILSEQ : VS_OK;
}

enum vs_err path_unescape(struct actor *a, uint64_t top, const char *key,
			  char out[PATH_KEY_MAX + 1])
{
	char buf[KEY_NAME_MAX + 1];
	struct vfs_attr at;
	enum vs_err err = vfs_stat_committed(a->fs, top, &at);
	bool is_ambiguous = false;
	size_t len = 0;

	do {
		struct bytes name = bytes_of(key, strcspn(key, "/"));

		key += name.len;
		if (!err && (err = find_entry(a, &at, &name, buf)) == VS_ERR_ILSEQ) {
			is_ambiguous = true;
			err = VS_OK;
		}
		if (len + name.len > PATH_KEY_MAX)
			return VS_ERR_NAMETOOLONG;
		memcpy(out + len, name.p, name.len);
		len += name.len;
		out[len++] = *key;
	} while (*key++);
	err = unless_refused(err);
	return !err && is_ambiguous ? VS_ERR_ILSEQ : err;
}
