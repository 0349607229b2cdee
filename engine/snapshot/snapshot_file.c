/* Reading the files of a view. */
#include "engine/snapshot/snapshots.h"

#include <stdlib.h>
#include <sys/stat.h>

enum vs_err snapshot_file_get(struct store *s, const struct store_pin *view, uint64_t id,
			      struct snapshot_file *out)
{
	struct key k;
	enum vs_err err;

	out->id = 0;
	key_u64(&k, KEY_OBJECT, id);
	err = store_find(s, view, &k, &out->record);
	if (!err)
		err = object_decode(pair_value(&out->record), &out->o);
	if (err || out->o.session)
		return err ? err : VS_ERR_NOENT;
	if (out->o.tail.len > OBJECT_TARGET_MAX)
		return VS_ERR_CORRUPT_VALUE;
	if (!S_ISCHR(out->o.mode) && !S_ISBLK(out->o.mode))
		out->o.rdev = 0;
	out->id = id;
	return VS_OK;
}

enum vs_err snapshot_file_lookup(struct store *s, const struct store_pin *view, uint64_t dir,
				 struct bytes name, struct snapshot_file *out)
{
	struct object_entry e;
	struct key k;
	enum vs_err err;

	out->id = 0;
	if (name.len > KEY_NAME_MAX)
		return VS_ERR_NAMETOOLONG;
	key_u64_name(&k, KEY_ENTRY, dir, name);
	err = store_find(s, view, &k, &out->record);
	if (!err)
		err = object_entry_decode(pair_value(&out->record), &e);
	return err ? err : snapshot_file_get(s, view, e.object, out);
}

/* The first extent that ends after off.  VS_ERR_END. */
static enum vs_err extent_at(struct store *s, const struct store_pin *view, uint64_t content,
			     uint64_t off, struct object_extent *out)
{
	struct key prefix, first;
	struct store_pair pair;
	enum vs_err err;

	key_u64(&prefix, KEY_EXTENT, content);
	key_u64_u64(&first, KEY_EXTENT, content, off + 1);
	err = store_first(s, view, &prefix, &first, &pair);
	return err ? err : object_extent_decode(key_bytes(&pair.key), pair_value(&pair), out);
}

/* Checksums cover whole blocks, so an unaligned range goes through a buffer. */
static enum vs_err read_chunk(struct store *s, struct chunk_id id, uint32_t off, void *buf,
			      uint32_t len)
{
	uint32_t from = off - off % CHECKSUM_BLOCK,
		 to = checksum_blocks(off + len) * CHECKSUM_BLOCK, chunk_len;
	enum vs_err err = store_chunk_len(s, id.index, id.data_off, &chunk_len);
	uint8_t *blocks;

	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
	if ((uint64_t)off + len > chunk_len)
		return VS_ERR_CORRUPT_VALUE;
	to = to < chunk_len ? to : chunk_len;
	blocks = to - from == len ? buf : malloc(to - from);
	if (!blocks)
		return VS_ERR_NOMEM;
	err = store_chunk_read(s, id.index, id.data_off, from, blocks, to - from);
	if (blocks != buf) {
		if (!err)
			memcpy(buf, blocks + (off - from), len);
		free(blocks);
	}
	return err == VS_ERR_NOENT ? VS_ERR_STALE : err;
}

enum vs_err snapshot_file_read(struct store *s, const struct store_pin *view,
			       const struct object *o, uint64_t off, void *buf, size_t len,
			       size_t *got)
{
	enum vs_err err = VS_OK;
	uint64_t end;

	*got = off >= o->size ? 0 : o->size - off < len ? (size_t)(o->size - off) : len;
	end = off + *got;
	memset(buf, 0, *got);
	if (o->flags & OBJECT_INLINE) {
		if (off < o->tail.len)
			memcpy(buf, (const uint8_t *)o->tail.p + off,
			       (end < o->tail.len ? end : o->tail.len) - off);
		return VS_OK;
	}
	for (uint64_t at = off; at < end && !err;) {
		struct object_extent e;
		uint64_t from;

		err = extent_at(s, view, o->content, at, &e);
		if (err || e.start >= end)
			break;
		from = e.start > at ? e.start : at;
		at = e.end < end ? e.end : end;
		err = read_chunk(s, (struct chunk_id){e.index, e.data_off},
				 e.skip + (uint32_t)(from - e.start), (uint8_t *)buf + (from - off),
				 (uint32_t)(at - from));
	}
	return err == VS_ERR_END ? VS_OK : err;
}

enum vs_err snapshot_file_seek(struct store *s, const struct store_pin *view,
			       const struct object *o, uint64_t off, bool hole, uint64_t *out)
{
	struct object_extent e;
	enum vs_err err;

	if (off >= o->size)
		return VS_ERR_NXIO;
	if (o->flags & OBJECT_INLINE) {
		*out = hole ? o->size : off;
		return VS_OK;
	}
	while (!(err = extent_at(s, view, o->content, off, &e)) && hole && e.start <= off)
		off = e.end;
	if (err && err != VS_ERR_END)
		return err;
	if (hole)
		*out = off < o->size ? off : o->size;
	else if (err || e.start >= o->size)
		return VS_ERR_NXIO;
	else
		*out = e.start > off ? e.start : off;
	return VS_OK;
}

enum vs_err snapshot_file_xattr(struct store *s, const struct store_pin *view, uint64_t id,
				struct bytes name, void *buf, size_t cap, size_t *len)
{
	struct store_pair pair;
	struct chunk_id chunk;
	struct key k;
	enum vs_err err;

	if (name.len > KEY_NAME_MAX)
		return VS_ERR_RANGE;
	key_u64_name(&k, KEY_XATTR, id, name);
	err = store_find(s, view, &k, &pair);
	if (err || !pair.len)
		return !err ? VS_ERR_CORRUPT_VALUE : err == VS_ERR_NOENT ? VS_ERR_NODATA : err;
	if (key_references(key_bytes(&k), pair_value(&pair), &chunk)) {
		*len = get_le32(pair.value + pair.len - 4);
		return *len <= cap ? read_chunk(s, chunk, 0, buf, (uint32_t)*len) : VS_OK;
	}
	*len = pair.len - 1;
	if (*len && *len <= cap)
		memcpy(buf, pair.value + 1, *len);
	return VS_OK;
}
