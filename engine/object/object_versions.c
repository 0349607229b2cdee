#include "engine/object/object_versions.h"

#include "engine/store/volume_record.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#define HIDDEN_DEPTH_MAX 7u /* the root, the bucket, and the names of a key of 1024 bytes */

uint64_t object_hidden_root_of(struct keyspace *ks, uint64_t bucket)
{
	return OBJECT_HIDDEN_ROOT + (volume_has_at(ks, bucket, 0) ? bucket : 0);
}

struct bytes object_versions_name(uint64_t bucket, char buf[VERSIONS_TOP_LEN + 1])
{
	snprintf(buf, VERSIONS_TOP_LEN + 1, "-%016" PRIx64, bucket);
	return bytes_text(buf);
}

enum vs_err object_versioning_get(struct keyspace *ks, uint64_t bucket, struct versioning *out)
{
	uint8_t value[VERSIONING_LEN];
	size_t len = 0;
	const enum vs_err err = object_xattr_get(ks, bucket, bytes_text(VERSIONING_XATTR), value,
						 sizeof value, &len);

	*out = (struct versioning){.state = VERSIONING_OFF};
	if (err)
		return err == VS_ERR_NODATA ? VS_OK : err;
	return len == sizeof value && versioning_decode(bytes_of(value, len), out)
		       ? VS_OK
		       : VS_ERR_CORRUPT_VALUE;
}

static bool is_bucket(uint64_t id, const struct object *o)
{
	return S_ISDIR(o->mode) && o->parent == OBJECT_ROOT && id != OBJECT_ROOT;
}

/* `refusal`, if the object has the attribute. */
static enum vs_err VS_MUST_USE check_lacks(struct keyspace *ks, uint64_t id, const char *name,
					   enum vs_err refusal)
{
	struct key k;
	enum vs_err err;

	key_u64_name(&k, KEY_XATTR, id, bytes_text(name));
	err = keyspace_get(ks, &k, &(uint8_t){0}, 0, &(size_t){0});
	return err == VS_ERR_NOENT ? VS_OK : err ? err : refusal;
}

enum vs_err object_check_unversioned(struct keyspace *ks, uint64_t id, const struct object *o)
{
	return is_bucket(id, o) && (o->flags & OBJECT_HAS_XATTR)
		       ? check_lacks(ks, id, VERSIONING_XATTR, VS_ERR_NOTSUP)
		       : VS_OK;
}

enum vs_err object_check_unversioned_name(struct keyspace *ks, struct bytes name)
{
	struct object_entry e;
	const enum vs_err err = name.len ? object_lookup(ks, OBJECT_ROOT, name, &e) : VS_ERR_NOENT;

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return e.type == S_IFDIR >> 12 ? check_lacks(ks, e.object, VERSIONING_XATTR, VS_ERR_NOTSUP)
				       : VS_OK;
}

enum vs_err object_txn_if_unversioned(struct keyspace *ks, struct txn *t, uint64_t id,
				      const struct object *o)
{
	const enum vs_err err = object_check_unversioned(ks, id, o);
	struct key k;

	if (err || !is_bucket(id, o))
		return err == VS_ERR_NOTSUP ? VS_ERR_PERM : err;
	key_u64_name(&k, KEY_XATTR, id, bytes_text(VERSIONING_XATTR));
	txn_if_absent(t, &k);
	return VS_OK;
}

/* The attribute names one directory, whose id never returns, so no condition is needed for that. */
enum vs_err object_txn_if_no_versions(struct keyspace *ks, struct txn *t, uint64_t id,
				      const struct object *o)
{
	struct versioning v;
	enum vs_err err = object_txn_if_unversioned(ks, t, id, o);

	if (err != VS_ERR_PERM || (err = object_versioning_get(ks, id, &v)))
		return err;
	err = object_get(ks, v.top, &(struct object_raw){0}, &(struct object){0});
	return err == VS_ERR_NOENT ? VS_OK : err ? err : VS_ERR_PERM;
}

enum vs_err object_txn_if_no_locks(struct keyspace *ks, struct txn *t, uint64_t bucket)
{
	struct key_pair pair;
	struct versioning v;
	struct key k;
	enum vs_err err;

	key_u64_name(&k, KEY_XATTR, bucket, bytes_text(VERSIONING_XATTR));
	err = keyspace_find(ks, &k, &pair);
	if (err) {
		txn_if_absent(t, &k);
		return err == VS_ERR_NOENT ? VS_OK : err;
	}
	txn_if_value(t, &k, pair_value(&pair));
	err = object_versioning_get(ks, bucket, &v);
	if (err || !v.has_lock)
		return err == VS_ERR_CORRUPT_VALUE ? VS_ERR_PERM : err;
	key_u64(&k, KEY_ENTRY, v.top);
	txn_if_empty(t, &k);
	err = keyspace_first(ks, &k, &k, &pair);
	return err == VS_ERR_END ? VS_OK : err ? err : VS_ERR_PERM;
}

enum vs_err object_check_no_version(struct keyspace *ks, uint64_t id)
{
	for (uint32_t depth = 0; depth < HIDDEN_DEPTH_MAX && id != OBJECT_ROOT; depth++) {
		struct object_raw raw;
		struct object o;
		const enum vs_err err = object_get(ks, id, &raw, &o);

		if (err) /* a mount may know of files that are not committed */
			return err == VS_ERR_NOENT ? VS_OK : err;
		if (!S_ISDIR(o.mode))
			return o.flags & OBJECT_HAS_XATTR
				       ? check_lacks(ks, id, VERSIONS_XATTR, VS_ERR_NOENT)
				       : VS_OK;
		if (id == OBJECT_HIDDEN_ROOT || volume_has_at(ks, id, OBJECT_HIDDEN_ROOT))
			return VS_ERR_NOENT;
		id = o.parent;
	}
	return VS_OK;
}
