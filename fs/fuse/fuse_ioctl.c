/*
 * fuse_ioctl: the inode flags of chattr(1).
 *
 * The kernel checks ownership and CAP_LINUX_IMMUTABLE before it sends the two commands that
 * set flags (fs/ioctl.c).  It passes other commands on unchecked, so none is accepted.
 */
#include "fs/fuse/fuse_ops.h"

#include <errno.h>
#include <linux/fs.h>

enum notation { STORED, FLAGS, XFLAGS, NOTATIONS };

static const uint32_t known[][NOTATIONS] = {
	{OBJECT_IMMUTABLE, FS_IMMUTABLE_FL, FS_XFLAG_IMMUTABLE},
	{OBJECT_APPEND_ONLY, FS_APPEND_FL, FS_XFLAG_APPEND},
	{OBJECT_NODUMP, FS_NODUMP_FL, FS_XFLAG_NODUMP},
	{OBJECT_NOATIME, FS_NOATIME_FL, FS_XFLAG_NOATIME},
};

static uint32_t translate(uint32_t flags, enum notation from, enum notation to)
{
	uint32_t out = 0;

	for (size_t n = 0; n < sizeof known / sizeof *known; n++)
		if (flags & known[n][from])
			out |= known[n][to];
	return out;
}

void fuse_op_ioctl(fuse_req_t req, fuse_ino_t node, unsigned cmd, void *arg,
		   struct fuse_file_info *fi, unsigned flags, const void *in, size_t in_len,
		   size_t out_len)
{
	struct fuse_request *r = fuse_request_of(req, node);
	bool get = cmd == FS_IOC_GETFLAGS || cmd == FS_IOC_FSGETXATTR;
	bool set = cmd == FS_IOC_SETFLAGS || cmd == FS_IOC_FSSETXATTR;
	enum notation as = cmd == FS_IOC_GETFLAGS || cmd == FS_IOC_SETFLAGS ? FLAGS : XFLAGS;
	struct fsxattr x = {0}; /* both arguments begin with 32 bits of flags */
	size_t len = as == FLAGS ? sizeof x.fsx_xflags : sizeof x;
	struct vfs_call c = fuse_call_of(r);
	struct vfs_attr a = {.id = r->raw.inode};
	enum vs_err err = VS_ERR_NOTSUP;

	(void)arg;
	(void)fi;
	(void)flags;
	if (set && in_len >= len) {
		memcpy(&x, in, len);
		if (snapdir_owns(r->raw.inode))
			err = VS_ERR_ROFS;
		else if (translate(x.fsx_xflags, as, as) == x.fsx_xflags && !x.fsx_projid &&
			 !x.fsx_extsize && !x.fsx_cowextsize)
			err = vfs_set_flags(r->fs, &c, r->raw.inode,
					    translate(x.fsx_xflags, as, STORED));
		fuse_answer_name(r, &c, err, LATER_IOCTL, &a);
		return;
	}
	if (!get || out_len < len) {
		fuse_reply_err(req, ENOTTY);
		return;
	}
	/* The flags have no effect in a snapshot, and read as unset. */
	err = snapdir_owns(r->raw.inode) ? VS_OK : vfs_getattr(r->fs, r->raw.inode, &a);
	if (err) {
		fuse_reply_vs(req, err);
		return;
	}
	x.fsx_xflags = translate(a.flags, STORED, as);
	fuse_reply_ioctl(req, 0, &x, len);
}
