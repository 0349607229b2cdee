#include "fs/draft/former_access.h"

#define VERSION 1u
#define VALUE_LEN 13u

enum vs_err former_access_load(struct keyspace *keys, uint64_t id, struct vfs_attr *out)
{
	uint8_t value[VALUE_LEN];
	size_t len = 0;
	const enum vs_err err =
		object_xattr_get(keys, id, bytes_text(VFS_XATTR_FORMER), value, sizeof value, &len);

	/* One of a later release admits only root. */
	*out = (struct vfs_attr){.mode = S_IFREG};
	if (err || len != sizeof value || *value != VERSION)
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
	uint8_t value[VALUE_LEN] = {VERSION};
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
