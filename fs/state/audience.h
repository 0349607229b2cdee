/*
 * audience: the users who could read the sources of a copy, as a limit on the copy's permissions.
 *
 * An audience is a list of barriers, and has the users who pass them all.  A barrier stands for the
 * permission to read a file, or to search a directory above it:
 *
 *   u8 others pass | u16 count | count x { u8 is a user | u8 passes | u32 uid or gid }
 *
 * Nobody knows here who is in a group.  So the answers hold for every possible membership, and err
 * on the side of fewer readers.  An owner always passes, because an owner can change the mode.
 *
 * Thread rule: pure; an encoded audience may be hostile.
 */
#ifndef VS_FS_AUDIENCE_H
#define VS_FS_AUDIENCE_H

#include "fs/api/files.h"
#include "fs/state/acl.h"

struct audience_permissions {
	uint32_t uid, gid, mode;
	const struct acl *acl; /* the access ACL, or NULL; the mode overrides its mask */
};

/* Keep only the users who have this access (07) to an object with these permissions. */
void audience_restrict(struct audience *a, const struct audience_permissions *p, uint32_t access);

bool audience_has_user(struct bytes audience, uint32_t uid);
/* The mode bits, of S_IRWXG and S_IRWXO, that let users outside the audience read the object. */
uint32_t audience_excess(struct bytes audience, const struct audience_permissions *p);

#endif
