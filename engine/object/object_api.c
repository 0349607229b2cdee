#include "engine/object/object_api.h"

#include "engine/base/assert.h"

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

static bool dots(struct bytes name)
{
	return name.len && name.len <= 2 && !memcmp(name.p, "..", name.len);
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
		if (dots(name))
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

struct listing {
	struct object_listed *out;
	uint32_t count, max;
	struct key after;
	bool more;
	enum vs_err err;
};

static bool take_entry(void *arg, struct bytes key, struct bytes value)
{
	struct listing *l = arg;
	struct object_entry e;
	struct object_listed *o;

	if (bytes_cmp(key, key_bytes(&l->after)) <= 0)
		return true;
	l->more = l->count == l->max;
	if (l->more)
		return false;
	l->err = object_entry_decode(value, &e);
	if (l->err || key.len < 10 || key.len > 9 + KEY_NAME_MAX)
		return false;
	o = &l->out[l->count++];
	o->id = e.object;
	o->type = e.type;
	o->name_len = (uint8_t)(key.len - 9);
	memcpy(o->name, (const uint8_t *)key.p + 9, o->name_len);
	return true;
}

enum vs_err object_api_list(struct keyspace *ks, uint64_t bucket, struct bytes prefix,
			    struct bytes after, struct object_listed *out, uint32_t max,
			    uint32_t *count, bool *more)
{
	struct listing l = {.out = out, .max = max};
	struct key p;
	enum vs_err err;

	vs_assert(max);
	if (prefix.len > KEY_NAME_MAX || after.len > KEY_NAME_MAX)
		return VS_ERR_NAMETOOLONG;
	key_u64_name(&p, KEY_ENTRY, bucket, prefix);
	key_u64_name(&l.after, KEY_ENTRY, bucket, after);
	err = keyspace_scan(ks, &p,
			    bytes_cmp(key_bytes(&l.after), key_bytes(&p)) > 0 ? &l.after : &p,
			    take_entry, &l);
	*count = l.count;
	*more = l.more;
	return err ? err : l.err;
}

enum vs_err object_api_read(struct keyspace *ks, uint64_t id, const struct object *o, uint64_t off,
			    void *buf, size_t len)
{
	struct object_raw raw;
	struct object now;
	enum vs_err err = VS_OK;

	vs_assert(off <= o->size && len <= o->size - off);
	if (o->flags & OBJECT_INLINE) {
		/* may be shorter than the size: zeros follow */
		size_t have = off < o->tail.len ? o->tail.len - (size_t)off : 0;

		have = have < len ? have : len;
		memset(buf, 0, len);
		if (have)
			memcpy(buf, (const uint8_t *)o->tail.p + off, have);
		return VS_OK;
	}
	err = object_read(ks, o->content, off, buf, len);
	if (err && err != VS_ERR_STALE)
		return err;
	/* a content that went shows holes: the bytes count only if the record still names it */
	if (!err)
		err = object_get(ks, id, &raw, &now);
	if (err == VS_ERR_NOENT || (!err && (now.content != o->content || now.size != o->size ||
					     now.mtime_ns != o->mtime_ns)))
		err = VS_ERR_STALE;
	return err;
}
