#include "tools/s3/server/path.h"

#define REPLACEMENT "\xef\xbf\xbd" /* U+FFFD, for what XML cannot hold */

static const char *find_replacement(struct bytes text)
{
	return memmem(text.p, text.len, REPLACEMENT, strlen(REPLACEMENT));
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
		if (!name.len || key_name_is_dots(name))
			return VS_ERR_INVAL;
		p = slash ? slash + 1 : end;
	}
	return VS_OK;
}

bool path_is_overgrown(struct bytes key)
{
	return path_check_key(key) == VS_ERR_NAMETOOLONG && find_replacement(key);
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

static bool is_printable_ascii(char c)
{
	return c >= ' ' && c <= '~';
}

/* Decoders differ in how many bytes they replace by one U+FFFD, so only ASCII is compared. */
static bool may_stand_for(struct bytes shown, const char *name)
{
	for (const char *p = shown.p, *end = p + shown.len;; p++, name++) {
		while (p < end && !is_printable_ascii(*p))
			p++;
		while (*name && !is_printable_ascii(*name))
			name++;
		if (p == end || *p != *name)
			return p == end && !*name;
	}
}

/*
 * For a name that dir lacks: VS_ERR_NOENT, or VS_ERR_ILSEQ if a listing shows it in place of one
 * that XML cannot hold.  To call that absent would fake a deletion or an empty directory.
 */
static enum vs_err VS_MUST_USE check_absent(struct actor *a, const struct files_attr *dir,
					    struct bytes name)
{
	const char *mark = find_replacement(name);
	char text[KEY_NAME_MAX + 1];
	struct bytes head, from;
	struct vfs_name next;
	enum vs_err err;

	if (!mark || actor_may(a, dir, VFS_MAY_READ))
		return VS_ERR_NOENT;
	from = head = bytes_of(name.p, (size_t)(mark - (const char *)name.p));
	while (!(err = files_next_name(a->fs, dir->id, from, &next)) &&
	       bytes_starts(bytes_of(next.text, next.len), head)) {
		memcpy(text, next.text, next.len);
		text[next.len] = 0;
		from = bytes_of(text, next.len + 1u);
		if (is_printable_ascii(text[head.len])) { /* skip all of those */
			text[head.len] = '~' + 1;
			from.len = head.len + 1;
		} else if (!text_fits_xml(text) && may_stand_for(name, text)) {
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
	err = files_stat(a->fs, top, &out->attr);
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_NXIO : err;
	while (names.len && out->found) {
		struct bytes name = object_path_next(&names);

		if (!S_ISDIR(out->attr.mode))
			return VS_ERR_NOTDIR;
		if (key_name_is_dots(name))
			return VS_ERR_INVAL;
		out->dir = out->attr;
		if (out->dir.moved_ns > out->moved_ns)
			out->moved_ns = out->dir.moved_ns;
		out->rest = bytes_of(name.p, name.len + names.len);
		out->has_parent = !names.len;
		err = actor_may(a, &out->dir, VFS_MAY_SEARCH);
		if (!err)
			err = files_find(a->fs, out->dir.id, name, &out->attr);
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

	return key.len && find_replacement(key) &&
	       (path_is_overgrown(key) || path_resolve(a, top, key, &p) == VS_ERR_ILSEQ);
}
