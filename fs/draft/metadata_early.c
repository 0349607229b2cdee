#include "fs/draft/metadata_early.h"

#include "engine/store/keyspace.h"

#include <stdlib.h>

#define VERSION 1u
#define VALUE_MAX 4096u /* the endpoint serves no longer one */

struct copying {
	struct keyspace *keys;
	uint64_t id;
	struct writer out;
};

static void put_item(struct writer *w, struct bytes name, struct bytes value)
{
	if (value.len > VALUE_MAX || 3 + name.len + value.len > w->cap - w->len)
		return;
	writer_u8(w, (uint8_t)name.len);
	writer_bytes(w, name.p, name.len);
	writer_le16(w, (uint16_t)value.len);
	writer_bytes(w, value.p, value.len);
}

static enum vs_err copy_one(void *arg, struct bytes key, struct bytes stored)
{
	struct copying *c = arg;
	const struct bytes name = key_name(key);
	uint8_t value[VALUE_MAX];
	size_t len = 0;
	const enum vs_err err = object_xattr_get(c->keys, c->id, name, value, sizeof value, &len);

	(void)stored;
	if (!err)
		put_item(&c->out, name, bytes_of(value, len));
	return err == VS_ERR_NODATA ? VS_OK : err;
}

enum vs_err metadata_early_make(struct keyspace *keys, uint64_t id, struct metadata_early *out)
{
	struct copying c = {keys, id, writer_of(malloc(METADATA_EARLY_MAX), METADATA_EARLY_MAX)};
	struct key k;
	enum vs_err err;

	*out = (struct metadata_early){.value = c.out.p};
	if (!out->value)
		return VS_ERR_NOMEM;
	writer_u8(&c.out, VERSION);
	key_u64_name(&k, KEY_XATTR, id, bytes_text(METADATA_XATTR_PREFIX));
	err = keyspace_walk(keys, &k, &k, copy_one, &c);
	out->len = c.out.len;
	return err;
}

static enum vs_err VS_MUST_USE find(struct keyspace *keys, uint64_t id, const char *name)
{
	return object_xattr_get(keys, id, bytes_text(name), &(uint8_t){0}, 0, &(size_t){0});
}

enum vs_err metadata_early_find(struct keyspace *keys, uint64_t id, bool *found)
{
	enum vs_err err = find(keys, id, VFS_XATTR_EARLY);

	*found = false;
	if (!err) {
		err = find(keys, id, VFS_XATTR_DIGEST);
		*found = err == VS_ERR_NODATA;
	}
	return err == VS_ERR_NODATA ? VS_OK : err;
}

enum vs_err metadata_early_load(struct keyspace *keys, uint64_t id, struct metadata_early *out)
{
	bool found;
	enum vs_err err = metadata_early_find(keys, id, &found);

	*out = (struct metadata_early){.value = NULL};
	if (err || !found)
		return err;
	out->value = malloc(METADATA_EARLY_MAX);
	if (!out->value)
		return VS_ERR_NOMEM;
	err = object_xattr_get(keys, id, bytes_text(VFS_XATTR_EARLY), out->value,
			       METADATA_EARLY_MAX, &out->len);
	if (err == VS_ERR_NODATA)
		metadata_early_fini(out); /* the commit has come */
	else if (!err && out->len && out->len <= METADATA_EARLY_MAX && *out->value == VERSION)
		out->items = reader_of(out->value + 1, out->len - 1);
	return err == VS_ERR_NODATA ? VS_OK : err;
}

enum vs_err metadata_early_set(struct metadata_early *e, struct bytes name, struct bytes value)
{
	struct writer w = writer_of(malloc(METADATA_EARLY_MAX), METADATA_EARLY_MAX);
	struct bytes other, other_value;

	if (!w.p)
		return VS_ERR_NOMEM;
	writer_u8(&w, VERSION);
	while (metadata_early_next(e, &other, &other_value))
		if (bytes_cmp(other, name))
			put_item(&w, other, other_value);
	if (value.p)
		put_item(&w, name, value);
	free(e->value);
	*e = (struct metadata_early){.value = w.p, .len = w.len};
	return VS_OK;
}

void metadata_early_fini(struct metadata_early *e)
{
	free(e->value);
	*e = (struct metadata_early){.value = NULL};
}

bool metadata_early_next(struct metadata_early *e, struct bytes *name, struct bytes *value)
{
	name->len = reader_u8(&e->items);
	name->p = reader_take(&e->items, name->len);
	value->len = reader_le16(&e->items);
	value->p = reader_take(&e->items, value->len);
	return !e->items.bad;
}
