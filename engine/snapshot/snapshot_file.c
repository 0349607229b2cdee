#include "engine/snapshot/snapshot_file.h"

#include "engine/object/object_owner.h"
#include "engine/object/object_saved.h"
#include "engine/store/snapshot_catalog.h"

#include <sys/stat.h>

struct listing {
	uint64_t volume;
	snapshot_entry_fn each;
	void *arg;
};

static enum vs_err list_record(void *arg, struct bytes key, struct bytes value)
{
	const struct listing *l = arg;
	struct snapshot_record r;
	enum vs_err err = snapshot_record_decode(value, &r);

	if (snapshot_volume(key_id(key)) != l->volume)
		return VS_ERR_END;
	if (err)
		return err;
	return l->each(l->arg, &(struct snapshot_entry){r.id, r.created_ns,
							bytes_of(r.name, strlen(r.name))});
}

enum vs_err snapshot_list(struct keyspace *live, uint64_t after, snapshot_entry_fn each, void *arg)
{
	struct listing l = {snapshot_volume(after), each, arg};
	struct key prefix, first;

	key_kind(&prefix, KEY_SNAPSHOT);
	key_u64(&first, KEY_SNAPSHOT, after + 1);
	return keyspace_walk(live, &prefix, &first, list_record, &l);
}

enum vs_err snapshot_file_get(struct keyspace *view, uint64_t id, struct snapshot_file *out)
{
	struct key k;
	enum vs_err err;

	out->id = 0;
	key_u64(&k, KEY_OBJECT, id);
	err = keyspace_find(view, &k, &out->record);
	if (!err)
		err = object_decode(pair_value(&out->record), &out->o);
	if (!err)
		err = object_show_saved(view, id, &out->o);
	if (err)
		return err;
	if (out->o.tail.len > OBJECT_TARGET_MAX)
		return VS_ERR_CORRUPT_VALUE;
	if (S_ISREG(out->o.mode) && object_is_unfilled(&out->o))
		out->o.saver = OBJECT_UNSAVED; /* so that a restored copy is no object either */
	else if (!S_ISCHR(out->o.mode) && !S_ISBLK(out->o.mode))
		out->o.rdev = 0;
	out->id = id;
	return VS_OK;
}

enum vs_err snapshot_file_lookup(struct keyspace *view, uint64_t dir, struct bytes name,
				 struct snapshot_file *out)
{
	struct object_entry e;
	struct key k;
	enum vs_err err;

	out->id = 0;
	if (name.len > KEY_NAME_MAX)
		return VS_ERR_NAMETOOLONG;
	key_u64_name(&k, KEY_ENTRY, dir, name);
	err = keyspace_find(view, &k, &out->record);
	if (!err)
		err = object_entry_decode(pair_value(&out->record), &e);
	return err ? err : snapshot_file_get(view, e.object, out);
}

enum vs_err snapshot_file_read(struct keyspace *view, const struct object *o, uint64_t off,
			       void *buf, size_t len, size_t *got)
{
	*got = off >= o->size ? 0 : o->size - off < len ? (size_t)(o->size - off) : len;
	if (!(o->flags & OBJECT_INLINE))
		return *got ? object_read(view, o->content, off, buf, *got) : VS_OK;
	memset(buf, 0, *got);
	if (off < o->tail.len)
		memcpy(buf, (const uint8_t *)o->tail.p + off,
		       *got < o->tail.len - off ? *got : o->tail.len - off);
	return VS_OK;
}

enum vs_err snapshot_file_seek(struct keyspace *view, const struct object *o, uint64_t off,
			       bool hole, uint64_t *out)
{
	if (off >= o->size || !(o->flags & OBJECT_INLINE))
		return object_seek(view, o->content, o->size, off, hole, out);
	*out = hole ? o->size : off;
	return VS_OK;
}

enum vs_err snapshot_file_xattr(struct keyspace *view, uint64_t id, struct bytes name, void *buf,
				size_t cap, size_t *len)
{
	struct key_pair pair;
	struct chunk_id chunk;
	struct key k;
	enum vs_err err;

	if (name.len > KEY_NAME_MAX)
		return VS_ERR_RANGE;
	key_u64_name(&k, KEY_XATTR, id, name);
	err = keyspace_find(view, &k, &pair);
	if (err || !pair.len)
		return !err ? VS_ERR_CORRUPT_VALUE : err == VS_ERR_NOENT ? VS_ERR_NODATA : err;
	if (key_references(key_bytes(&k), pair_value(&pair), &chunk)) {
		*len = get_le32(pair.value + pair.len - 4);
		if (*len <= cap)
			err = keyspace_chunk_read(view, chunk.index, chunk.data_off, 0, buf,
						  (uint32_t)*len);
		return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
	}
	*len = pair.len - 1;
	if (*len && *len <= cap)
		memcpy(buf, pair.value + 1, *len);
	return VS_OK;
}
