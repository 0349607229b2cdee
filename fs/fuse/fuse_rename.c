/*
 * fuse_rename: keeps the kernel from answering a rename by itself.
 *
 * rename(2) looks up the old name and then the new one.  If both give the same inode it returns 0
 * without a request, as it must for two hard links (vfs_rename in fs/namei.c).  When another node
 * makes the same rename between the two lookups, both callers would succeed.
 *
 * So within a rename, an object that the kernel may have just found under another name is given a
 * node id of its own: an alias, which is never cached.  The kernel then sends the request, and the
 * transaction decides.  The first name came either from the same thread's last lookup, or from the
 * kernel's cache (grant.moved).
 */
#include "fs/fuse/kernel.h"

#define ALIAS_VIEWS 0x4000u /* the upper half of the views */
#define NAME_MASK UINT32_MAX

/* The object and the name of a thread's last lookup, as two hashes.  A name of 0 differs from all.
 */
static _Atomic uint64_t *last_found(fuse_req_t req)
{
	return &fuse_glue_of(req)->found[fuse_ops_request()->caller % FUSE_FOUND_SLOTS];
}

void fuse_rename_found(fuse_req_t req, uint64_t dir, struct bytes name, struct vfs_attr *a)
{
	uint32_t caller = fuse_ops_request()->caller, hash = grant_name_hash(dir, name);
	uint64_t who[] = {a->id, caller};
	uint64_t object = checksum_xxh3(who, sizeof who) << 32;
	uint64_t last = atomic_exchange(last_found(req), object | hash);
	bool other_name = (last & ~(uint64_t)NAME_MASK) == object && (last & NAME_MASK) != hash;

	if (!(other_name || a->grant.moved) || !kernel_is_renaming(caller))
		return;
	a->view = ALIAS_VIEWS | hash % ALIAS_VIEWS;
	/* The kernel looks a name up twice when its cached entry differs. */
	*last_found(req) = object;
}

void fuse_rename_reset(fuse_req_t req)
{
	*last_found(req) = 0;
}
