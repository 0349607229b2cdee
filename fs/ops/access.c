/* access: the permission checks that the kernel makes for a mount, for users without one. */
#include "fs/ops/ops.h"
#include "fs/state/acl.h"
#include "fs/state/audience.h"

static bool is_member(const void *call, uint32_t gid)
{
	return attr_in_group(call, gid);
}

enum vs_err vfs_access(struct fs *fs, const struct vfs_call *c, const struct vfs_attr *a,
		       uint32_t access)
{
	uint32_t granted = c->uid == a->uid           ? a->mode >> 6
			   : attr_in_group(c, a->gid) ? a->mode >> 3
						      : a->mode;

	if (!c->uid)
		return VS_OK;
	/* Linux ignores an ACL whose mask is empty. */
	if (a->id && c->uid != a->uid && (a->mode & S_IRWXG)) {
		const struct acl_user user = {c->uid, is_member, c};
		struct acl acl;
		const enum vs_err err = xattr_load_acl(fs, a->id, ACL_ACCESS, &acl);

		if (err != VS_ERR_NODATA)
			return err || acl_permits(&acl, &user, a->gid, access) ? err : VS_ERR_ACCES;
	}
	return (granted & access) == access ? VS_OK : VS_ERR_ACCES;
}

enum vs_err files_check_access(struct fs *fs, const struct vfs_call *c, const struct files_attr *a,
			       uint32_t access)
{
	const struct vfs_attr object = {.id = a->id, .mode = a->mode, .uid = a->uid, .gid = a->gid};

	return vfs_access(fs, c, &object, access);
}

enum vs_err files_check_rename(struct fs *fs, const struct vfs_call *c,
			       const struct files_attr *dir, const struct files_attr *entry)
{
	enum vs_err err = files_check_access(fs, c, dir, VFS_MAY_WRITE | VFS_MAY_SEARCH);

	if (!err && (dir->flags & OBJECT_IMMUTABLE))
		return VS_ERR_PERM;
	if (err || !entry || !(dir->mode & S_ISVTX))
		return err;
	return !c->uid || c->uid == dir->uid || c->uid == entry->uid ? VS_OK : VS_ERR_PERM;
}

enum vs_err files_restrict_audience(struct fs *fs, const struct files_attr *a, uint32_t access,
				    struct audience *audience)
{
	struct acl acl;
	const enum vs_err err = xattr_load_acl(fs, a->id, ACL_ACCESS, &acl);

	if (err && err != VS_ERR_NODATA)
		return err;
	audience_restrict(audience,
			  &(struct audience_permissions){a->uid, a->gid, a->mode,
							 err ? NULL : &acl},
			  access);
	return VS_OK;
}
