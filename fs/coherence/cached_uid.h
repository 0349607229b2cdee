/*
 * cached_uid: the user that the kernel takes for an object's owner.
 *
 * The kernel lets only the owner or a privileged caller change a mode, an ACL or the flags, but it
 * checks that against its cache (setattr_prepare), and a request does not show privileges.  So
 * after a chown on another mount, a former owner could keep its rights.  Its request gets ESTALE
 * instead. A call by path then looks the object up again, and the kernel decides anew.
 *
 * Memory is fixed.  For an object without an entry, anyone but root and the owner gets that error.
 *
 * Thread rule: thread-safe.  Without other mounts nothing here has an effect.
 */
#ifndef VS_FS_CACHED_UID_H
#define VS_FS_CACHED_UID_H

#include "fs/record/types.h"

#define CACHED_UIDS 65521u

struct cached_uid {
	uint64_t id; /* 0: free */
	uint32_t uid, former;
	bool has_former; /* a request that the kernel has checked against it may be under way */
};

/* *a is about to be sent.  is_ordered: under the kernel's lock, which those checks hold too. */
void cached_uid_note(struct fs *fs, const struct vfs_attr *a, bool is_ordered);
/* Call before a change of object id that a kernel lets only its owner make.  VS_ERR_STALE. */
enum vs_err VS_MUST_USE cached_uid_check(struct fs *fs, const struct vfs_call *c, uint64_t id,
					 const struct object *o);

#endif
