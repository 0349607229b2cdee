#include "fs/draft/metadata.h"

#include <strings.h>

#define DROP_BYTES (64u << 10) /* of a transaction, which has to fit the smallest segment */

struct dropping {
	struct keyspace *keys;
	struct txn *txn;
	uint64_t id;
	uint32_t changes_end;
	size_t len_end;
};

/* It gets a quarter of the changes or more.  A step that then does not fit is split. */
static struct dropping dropping_of(struct fs *fs, struct txn *t, uint64_t id)
{
	const uint32_t quarter = keyspace_changes_max(fs->keys) / 4;

	return (struct dropping){fs->keys, t, id,
				 quarter + (t->changes > quarter ? t->changes : quarter),
				 t->len + DROP_BYTES};
}

static enum vs_err drop_one(void *arg, struct bytes key, struct bytes value)
{
	const struct dropping *d = arg;

	(void)value;
	if (d->txn->changes >= d->changes_end || d->txn->len >= d->len_end)
		return VS_ERR_TOOBIG;
	return object_txn_xattr(d->keys, d->txn, d->id, key_name(key), bytes_of(NULL, 0));
}

static enum vs_err VS_MUST_USE drop_all(struct dropping *d, const char *prefix)
{
	struct key k;

	key_u64_name(&k, KEY_XATTR, d->id, bytes_text(prefix));
	return keyspace_walk(d->keys, &k, &k, drop_one, d);
}

static bool is_word(struct bytes text, const char *word)
{
	return text.len == strlen(word) && !strncasecmp(text.p, word, text.len);
}

bool metadata_is_header(struct bytes name)
{
	return bytes_starts(name, bytes_text(METADATA_PREFIX)) ||
	       !bytes_cmp(name, bytes_text(VFS_XATTR_STAMP));
}

static bool belongs_to_version(struct bytes name)
{
	return bytes_starts(name, bytes_text(VFS_XATTR_METADATA)) ||
	       !bytes_cmp(name, bytes_text(METADATA_ENCODING)) ||
	       !bytes_cmp(name, bytes_text(VFS_XATTR_STAMP));
}

/* VS_ERR_NODATA: the object has no such attribute. */
static enum vs_err VS_MUST_USE find(struct keyspace *keys, uint64_t id, const char *name)
{
	return object_xattr_get(keys, id, bytes_text(name), &(uint8_t){0}, 0, &(size_t){0});
}

enum vs_err metadata_check_current(struct keyspace *keys, uint64_t id, struct bytes name)
{
	const enum vs_err err = bytes_starts(name, bytes_text(VFS_XATTR_METADATA))
					? find(keys, id, METADATA_OUTDATED)
					: VS_ERR_NODATA;

	return err == VS_ERR_NODATA ? VS_OK : err ? err : VS_ERR_NODATA;
}

bool files_commit_keeps_encoding(struct bytes encoding)
{
	return is_word(encoding, "gzip") || is_word(encoding, "zstd");
}

static enum vs_err VS_MUST_USE drop_encoding(const struct dropping *d)
{
	const struct bytes name = bytes_text(METADATA_ENCODING);
	char value[8];
	size_t len;
	const enum vs_err err = object_xattr_get(d->keys, d->id, name, value, sizeof value, &len);

	if (err || (len <= sizeof value && files_commit_keeps_encoding(bytes_of(value, len))))
		return err == VS_ERR_NODATA ? VS_OK : err;
	return object_txn_xattr(d->keys, d->txn, d->id, name, bytes_of(NULL, 0));
}

/* VS_ERR_TOOBIG: some of it did not fit. */
static enum vs_err VS_MUST_USE drop_user_metadata(struct dropping *d)
{
	const enum vs_err err = drop_all(d, VFS_XATTR_METADATA);

	return err ? err : drop_all(d, METADATA_OUTDATED);
}

static enum vs_err VS_MUST_USE txn_drop(struct fs *fs, struct txn *t, uint64_t id)
{
	struct dropping d = dropping_of(fs, t, id);
	enum vs_err err = drop_all(&d, VFS_XATTR_DIGEST);

	if (!err)
		err = drop_encoding(&d);
	if (!err)
		err = drop_all(&d, VFS_XATTR_STAMP);
	if (!err)
		err = drop_user_metadata(&d);
	if (err != VS_ERR_TOOBIG)
		return err;
	return object_txn_xattr(fs->keys, t, id, bytes_text(METADATA_OUTDATED), bytes_text("1"));
}

enum vs_err metadata_txn_store(struct fs *fs, struct txn *t, const struct inode *i,
			       const struct object *o)
{
	enum vs_err err;

	if (i->only_reserved || !(o->flags & OBJECT_HAS_XATTR))
		return VS_OK;
	err = record_txn_drop_xattr(fs, t, i->id, o, VFS_XATTR_EARLY);
	if (err)
		return err;
	/* Another node's endpoint may have described the old content since the draft began. */
	err = i->old_metadata ? VS_OK : find(fs->keys, i->id, VFS_XATTR_DIGEST);
	if (err)
		return err == VS_ERR_NODATA ? VS_OK : err;
	return txn_drop(fs, t, i->id);
}

/* *is_partial: more is left for another transaction. */
static enum vs_err VS_MUST_USE txn_purge(struct fs *fs, struct txn *t, uint64_t id,
					 bool *is_partial)
{
	struct dropping d = dropping_of(fs, t, id);
	struct object_raw raw;
	struct object o;
	enum vs_err err = record_get(fs, id, &raw, &o);

	*is_partial = false;
	if (!err)
		err = o.flags & OBJECT_HAS_XATTR ? find(fs->keys, id, METADATA_OUTDATED)
						 : VS_ERR_NODATA;
	if (err)
		return err == VS_ERR_NODATA ? VS_OK : err;
	err = drop_user_metadata(&d);
	*is_partial = err == VS_ERR_TOOBIG;
	record_txn_put(t, id, &o, &raw);
	return *is_partial ? VS_OK : err;
}

bool metadata_needs_commit(const struct inode *i, struct bytes name)
{
	/* A new file has no earlier version that the attribute could be taken for. */
	return belongs_to_version(name) && data_has_changes(i) && !i->only_reserved &&
	       (!name_is_pending(i) || i->old_metadata);
}

enum vs_err metadata_before_set(struct fs *fs, struct vfs_call *c, struct inode *i,
				struct bytes name)
{
	bool is_partial;
	struct update u;
	enum vs_err err;

	if (!belongs_to_version(name))
		return VS_OK;
	update_begin(&u, fs, c, i);
	do
		err = txn_purge(fs, &u.txn, i->id, &is_partial);
	while (update_again(&u, &err) || (!err && is_partial));
	return err;
}

/* --- former access --- */

#define FORMER_VERSION 1u
#define FORMER_LEN 13u

enum vs_err former_access_load(struct keyspace *keys, uint64_t id, struct vfs_attr *out)
{
	uint8_t value[FORMER_LEN];
	size_t len = 0;
	const enum vs_err err =
		object_xattr_get(keys, id, bytes_text(VFS_XATTR_FORMER), value, sizeof value, &len);

	/* One of a later release admits only root. */
	*out = (struct vfs_attr){.mode = S_IFREG};
	if (err || len != sizeof value || *value != FORMER_VERSION)
		return err;
	out->uid = get_le32(value + 1);
	out->gid = get_le32(value + 5);
	out->mode = get_le32(value + 9);
	return VS_OK;
}

static bool may_admit_more(const struct object *was, const struct object *o, bool changes_acl)
{
	const uint32_t everyone = S_IRUSR | S_IRGRP | S_IROTH;

	if (!(was->flags & OBJECT_HAS_ACL) && (was->mode & everyone) == everyone)
		return false;
	return changes_acl || o->uid != was->uid || o->gid != was->gid ||
	       (o->mode & ~was->mode & everyone);
}

enum vs_err former_access_txn_change(struct fs *fs, struct txn *t, const struct inode *i,
				     const struct object *was, struct object *o, bool changes_acl)
{
	uint8_t value[FORMER_LEN] = {FORMER_VERSION};
	uint64_t rival;
	enum vs_err err;

	if (!S_ISREG(was->mode) || !was->size || name_is_pending(i))
		return VS_OK;
	err = capability_find_owner(fs, i->id, was, RIGHT_REPLACE, &rival);
	if (err)
		return err;
	if (!rival && !data_has_changes(i))
		return record_txn_drop_xattr(fs, t, i->id, was, VFS_XATTR_FORMER);
	if (!may_admit_more(was, o, changes_acl))
		return VS_OK;
	err = was->flags & OBJECT_HAS_XATTR
		      ? former_access_load(fs->keys, i->id, &(struct vfs_attr){0})
		      : VS_ERR_NODATA;
	if (err != VS_ERR_NODATA)
		return err;
	put_le32(value + 1, was->uid);
	put_le32(value + 5, was->gid);
	put_le32(value + 9, was->flags & OBJECT_HAS_ACL ? was->mode & ~077u : was->mode);
	o->flags |= OBJECT_HAS_XATTR;
	return object_txn_xattr(fs->keys, t, i->id, bytes_text(VFS_XATTR_FORMER),
				bytes_of(value, sizeof value));
}
