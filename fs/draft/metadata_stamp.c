#include "fs/draft/metadata_stamp.h"

#include "engine/object/object_date.h"
#include "fs/record/stored_digest.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define HEADER_PREFIX "user.s3."
#define VALUE_MAX 4096u /* a longer one is not served */
#define TAIL_MAX (METADATA_PROOF_MAX + 48u)
#define PART_SIZE_LEN 5u

bool metadata_is_validator(struct bytes name)
{
	static const char *const names[] = {HEADER_PREFIX "mtime", VFS_XATTR_METADATA "mtime",
					    VFS_XATTR_METADATA "md5chksum",
					    VFS_XATTR_METADATA "s3cmd-attrs",
					    VFS_XATTR_METADATA "mc-attrs"};

	for (size_t n = 0; n < sizeof names / sizeof *names; n++)
		if (!bytes_cmp(name, bytes_text(names[n])))
			return true;
	return false;
}

size_t metadata_stamp_item(struct bytes item, char out[METADATA_ITEM_MAX])
{
	return (size_t)snprintf(out, METADATA_ITEM_MAX, " %08" PRIx32,
				(uint32_t)checksum_xxh3(item.p, item.len));
}

size_t metadata_stamp_proof(const uint8_t *md5, uint64_t part_size, char out[METADATA_PROOF_MAX])
{
	return (size_t)snprintf(out, METADATA_PROOF_MAX, " #%016" PRIx64 "%s%.0" PRIu64,
				get_be64(md5), part_size ? "/" : "", part_size);
}

uint64_t metadata_first_part_size(struct bytes table)
{
	const uint8_t *p = table.p;
	uint64_t first = 0, last = 0;

	for (size_t at = 1; at + PART_SIZE_LEN <= table.len; at += PART_SIZE_LEN + *p) {
		const uint64_t size = get_le32(p + at) | (uint64_t)p[at + 4] << 32;

		if (!size || last != first || (first && size > first))
			return 1;
		first = first ? first : size;
		last = size;
	}
	return first;
}

enum vs_err metadata_load_part_size(struct keyspace *keys, uint64_t id, uint64_t *size)
{
	uint8_t *table = malloc(OBJECT_XATTR_MAX);
	size_t len = 0;
	const enum vs_err err = table ? object_xattr_get(keys, id, bytes_text(METADATA_XATTR_PARTS),
							 table, OBJECT_XATTR_MAX, &len)
				      : VS_ERR_NOMEM;

	*size = err ? 0 : metadata_first_part_size(bytes_of(table, len));
	free(table);
	return err == VS_ERR_NODATA ? VS_OK : err;
}

struct stamping {
	char *text;
	size_t len;
	struct bytes except; /* the name of an item to leave out */
	bool has_items;
	bool omits_validators;
};

static enum vs_err add_item(void *arg, struct bytes key, struct bytes value)
{
	struct stamping *s = arg;
	const struct bytes name = key_name(key);
	const bool is_encoding = !bytes_cmp(name, bytes_text(METADATA_XATTR_ENCODING));
	char item[KEY_NAME_MAX + 1 + VALUE_MAX];
	size_t len;

	if ((!is_encoding && !bytes_starts(name, bytes_text(VFS_XATTR_METADATA))) ||
	    (s->omits_validators && metadata_is_validator(name)) || !bytes_cmp(name, s->except) ||
	    name.len > KEY_NAME_MAX ||
	    !object_value_inline(value, item + name.len + 1, VALUE_MAX, &len) || len > VALUE_MAX ||
	    (is_encoding && metadata_encoding_has_magic(bytes_of(item + name.len + 1, len))))
		return VS_OK;
	memcpy(item, name.p, name.len);
	item[name.len] = 0;
	s->len += metadata_stamp_item(bytes_of(item, name.len + 1 + len), s->text + s->len);
	s->has_items = true;
	return s->len + METADATA_ITEM_MAX + TAIL_MAX > METADATA_STAMP_MAX ? VS_ERR_END : VS_OK;
}

/* VS_ERR_NODATA: there are none, or the file has a stamp of its own. */
static enum vs_err VS_MUST_USE add_items(struct keyspace *keys, uint64_t id, struct stamping *s)
{
	struct key k;
	enum vs_err err =
		object_xattr_get(keys, id, bytes_text(VFS_XATTR_STAMP), s->text, 0, &(size_t){0});

	if (err != VS_ERR_NODATA)
		return err ? err : VS_ERR_NODATA;
	key_u64_name(&k, KEY_XATTR, id, bytes_text(HEADER_PREFIX));
	err = keyspace_walk(keys, &k, &k, add_item, s);
	return err || s->has_items ? err : VS_ERR_NODATA;
}

enum vs_err metadata_outdated_stamp(struct keyspace *keys, uint64_t id, const struct object *o,
				    struct bytes except, char out[METADATA_STAMP_MAX])
{
	static const uint8_t no_md5[sizeof(uint64_t)];
	struct stamping s = {.text = out, .except = except};
	enum vs_err err;

	if (!metadata_is_outdated(o))
		return VS_ERR_NODATA;
	s.len = (size_t)snprintf(out, METADATA_STAMP_MAX, "0 0");
	err = add_items(keys, id, &s);
	if (!err)
		(void)metadata_stamp_proof(no_md5, 0, out + s.len);
	return err;
}

enum vs_err metadata_implied_stamp(struct keyspace *keys, uint64_t id, const struct object *o,
				   char out[METADATA_STAMP_MAX])
{
	struct stamping s = {.text = out, .except = bytes_text("")};
	uint8_t value[STORED_DIGEST_MAX];
	struct stored_digest d;
	uint64_t part_size = 0;
	size_t len;
	enum vs_err err;

	if (!S_ISREG(o->mode) || !(o->flags & OBJECT_HAS_XATTR))
		return VS_ERR_NODATA;
	err = object_xattr_get(keys, id, bytes_text(VFS_XATTR_DIGEST), value, sizeof value, &len);
	if (err == VS_ERR_NODATA)
		return metadata_outdated_stamp(keys, id, o, s.except, out);
	if (err || !stored_digest_decode(bytes_of(value, len), &d))
		return err ? err : VS_ERR_NODATA;
	s.len = (size_t)snprintf(out, METADATA_STAMP_MAX, "%" PRIu64 " %" PRId64, d.size,
				 o->mtime_ns);
	/* That release may have copied the digest, and this one stamps what it puts. */
	s.omits_validators =
		d.time_ns != o->mtime_ns || object_date(o).origin == OBJECT_ORIGIN_CURRENT;
	err = add_items(keys, id, &s);
	if (!err && d.parts)
		err = metadata_load_part_size(keys, id, &part_size);
	if (err)
		return err;
	s.len += metadata_stamp_proof(d.md5, part_size, out + s.len);
	s.len += (size_t)snprintf(out + s.len, METADATA_STAMP_MAX - s.len, " @%" PRIu64, id);
	if (d.time_ns != o->mtime_ns)
		snprintf(out + s.len, METADATA_STAMP_MAX - s.len, " ~%" PRId64, d.time_ns);
	return VS_OK;
}
