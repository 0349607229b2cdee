/* committed: names and attributes as the records have them, in the order of names. */
#include "fs/ops/ops.h"
#include "fs/record/delegation.h"

struct files_attr committed_attr(const struct object *o, uint64_t id)
{
	struct vfs_attr a;

	record_attr(o, id, &a);
	return (struct files_attr){.id = id,
				   .size = a.size,
				   .nlink = a.nlink,
				   .mode = a.mode,
				   .uid = a.uid,
				   .gid = a.gid,
				   .flags = a.flags,
				   .mtime_ns = a.mtime_ns,
				   .ctime_ns = a.ctime_ns,
				   .btime_ns = a.btime_ns,
				   .date = a.date,
				   .moved_ns = a.moved_ns,
				   .content = a.content,
				   .change = a.change};
}

enum vs_err files_stat(struct fs *fs, uint64_t id, struct files_attr *out)
{
	struct object o;
	const enum vs_err err = record_get(fs, id, NULL, &o);

	if (err || o.session || object_is_unfilled(&o))
		return err ? err : VS_ERR_NOENT;
	*out = committed_attr(&o, id);
	return VS_OK;
}

enum vs_err files_find(struct fs *fs, uint64_t dir, struct bytes name, struct files_attr *out)
{
	struct object_entry e;
	uint64_t missing = 0;
	enum vs_err err;

	/* A record that is gone may have been replaced since the entry was read. */
	while (!(err = record_lookup(fs, dir, name, &e)) && e.object != missing) {
		err = files_stat(fs, e.object, out);
		if (err != VS_ERR_NOENT)
			return err;
		missing = e.object;
	}
	return err ? err : VS_ERR_NOENT;
}

enum vs_err files_next_name(struct fs *fs, uint64_t dir, struct bytes from, struct vfs_name *out)
{
	struct object_entry e;
	struct key_pair pair;
	struct bytes name;
	struct key prefix, first;
	enum vs_err err;

	/* No name is longer, so further bytes do not change the order. */
	if (from.len > KEY_NAME_MAX + 1)
		from.len = KEY_NAME_MAX + 1;
	key_u64(&prefix, KEY_ENTRY, dir);
	key_u64_name(&first, KEY_ENTRY, dir, from);
	err = delegation_recall(fs, dir);
	if (!err)
		err = keyspace_first(fs->keys, &prefix, &first, &pair);
	if (!err)
		err = object_entry_decode(pair_value(&pair), &e);
	if (err)
		return err;
	name = key_name(key_bytes(&pair.key));
	if (!name.len || name.len > KEY_NAME_MAX)
		return VS_ERR_CORRUPT_VALUE;
	*out = (struct vfs_name){.id = e.object,
				 .is_dir = e.type == S_IFDIR >> 12,
				 .len = (uint8_t)name.len};
	memcpy(out->text, name.p, name.len);
	return VS_OK;
}
