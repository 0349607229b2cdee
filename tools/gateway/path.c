#include "tools/gateway/path.h"

#include "tools/gateway/spelling.h"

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
			err = spelling_check_absent(a, &out->dir, name);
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
