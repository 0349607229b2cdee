/*
 * cache: how a mount keeps P4 in a cluster while its kernel caches attributes and names.
 *
 * A request first passes cache_fresh, which costs a barrier only for an object that the read
 * lease does not cover.  The kernel checks permissions itself, so it has asked for a directory's
 * attributes, or holds a grant for them (grant.h), before it sends a request about its names.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_CACHE_H
#define VS_FS_CACHE_H

#include "fs/vfs/vfs.h"

void cache_set_kernel(struct fs *fs, const struct grant_kernel *kernel);

/*
 * Return when this node has every acknowledged change of object id, or of everything for id 0.
 * caller: the requesting thread, or 0.  cancel may be NULL.  Errors of replica_barrier.
 */
enum vs_err VS_MUST_USE cache_fresh(struct fs *fs, uint64_t id, uint32_t caller,
				    const struct vs_cancel *cancel);
/* The same for the object that a name stands for, before a lookup. */
enum vs_err VS_MUST_USE cache_fresh_entry(struct fs *fs, uint64_t dir, struct bytes name,
					  const struct vs_cancel *cancel);
/* Wait for the fences of a directory only, after a barrier. */
void cache_pass_fences(struct fs *fs, uint64_t id, uint32_t caller);
/* Whether a proposal can expect an answer. */
bool fs_has_leader(struct fs *fs);

/* vfs_getattr and vfs_lookup that also set out->grant.  listed: for an entry of a listing. */
enum vs_err VS_MUST_USE cache_getattr(struct fs *fs, uint64_t id, struct vfs_attr *out);
enum vs_err VS_MUST_USE cache_lookup(struct fs *fs, uint64_t dir, struct bytes name, bool listed,
				     struct vfs_attr *out);
/* See grants_answered. */
void cache_answered(struct fs *fs, uint32_t caller);

struct cache_timeouts {
	uint32_t attr_ms, name_ms;
};
/* The timeouts of a reply that is sent now.  a NULL: for a name that does not exist. */
struct cache_timeouts cache_timeouts(struct fs *fs, const struct vfs_attr *a);

#endif
