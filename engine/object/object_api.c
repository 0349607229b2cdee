#include "engine/object/object_api.h"

#include <sys/stat.h>

/* The first name of *path, which then begins behind it; empty at the end. */
static struct bytes next_name(struct bytes *path)
{
	const char *p = path->p, *end = p + path->len, *start;

	while (p < end && *p == '/')
		p++;
	start = p;
	while (p < end && *p != '/')
		p++;
	*path = bytes_of(p, (size_t)(end - p));
	return bytes_of(start, (size_t)(p - start));
}

/* The record of out->id; what is pending is not there. */
static enum vs_err VS_MUST_USE load(struct keyspace *ks, struct object_path *out)
{
	enum vs_err err = object_get(ks, out->id, &out->raw, &out->o);

	if (err == VS_ERR_NOENT || (!err && out->o.session)) {
		out->id = 0;
		err = VS_OK;
	}
	return err;
}

enum vs_err object_api_find(struct keyspace *ks, struct bytes path, struct object_path *out)
{
	struct bytes name = next_name(&path);
	enum vs_err err;

	out->bucket = 0;
	out->name = bytes_of("", 0);
	out->id = OBJECT_ROOT;
	err = load(ks, out);
	for (; !err && name.len; name = next_name(&path)) {
		struct object_entry e;

		if (!out->id)
			return VS_ERR_NOENT;
		if (!S_ISDIR(out->o.mode))
			return VS_ERR_NOTDIR;
		if (key_name_is_dots(name))
			return VS_ERR_INVAL;
		out->bucket = out->id;
		out->name = name;
		err = object_lookup(ks, out->bucket, name, &e);
		out->id = err ? 0 : e.object;
		if (err == VS_ERR_NOENT)
			err = VS_OK;
		else if (!err)
			err = load(ks, out);
	}
	return err;
}
