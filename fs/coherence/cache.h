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

#include "fs/record/types.h"

/* Hold the read lease and take delegations, if that is configured.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE cache_start(struct fs *fs);
void cache_stop(struct fs *fs);
/* The replica_recall_fn of the lease, and of the queue's changes. */
bool cache_recall(void *fs, const struct replica_recall *c, bool own);
void cache_set_kernel(struct fs *fs, const struct grant_kernel *kernel);

/*
 * Return when this node has every acknowledged change of object id, or of everything for id 0.
 * It recalls no delegation.  caller: the requesting thread, or 0.  cancel may be NULL.  Errors of
 * replica_barrier.
 */
enum vs_err VS_MUST_USE cache_fresh(struct fs *fs, uint64_t id, uint32_t caller,
				    const struct vs_cancel *cancel);
/* The same for the object that a name stands for, before a lookup.  *id: that object, or 0. */
enum vs_err VS_MUST_USE cache_fresh_entry(struct fs *fs, uint64_t dir, struct bytes name,
					  const struct vs_cancel *cancel, uint64_t *id);
/* The same for all files that are open for reading. */
enum vs_err VS_MUST_USE cache_fresh_open_files(struct fs *fs);
/* Wait for the fences of a directory only, after a barrier. */
void cache_pass_fences(struct fs *fs, uint64_t id, uint32_t caller);
/* cache_fresh for an object in a directory that is up to date. */
enum vs_err VS_MUST_USE cache_fresh_child(struct fs *fs, uint64_t id);
/* Whether this node has every acknowledged change of the object.  Does not block. */
bool cache_is_current(struct fs *fs, uint64_t id);
/* Call after a rename has moved a name out of dir. */
void cache_await_fences(struct fs *fs, uint64_t dir);

/* vfs_getattr that also sets out->grant. */
enum vs_err VS_MUST_USE cache_getattr(struct fs *fs, uint64_t id, uint32_t caller,
				      struct vfs_attr *out);
/* A kernel's lookup. */
struct lookup {
	uint64_t dir;
	struct bytes name;
	uint64_t expected; /* the object that the request has seen under that name; or 0 */
	uint32_t caller;
	bool is_listed; /* it is a part of a listing */
};

/*
 * The attributes of object id for a lookup, with a grant that holds if the name is read afterwards.
 * A lookup has its directory's lock, so it waits neither for a silent holder of the object nor
 * behind a thread that does.  It then gives the stored attributes, with out->is_withheld.
 */
enum vs_err VS_MUST_USE cache_stat_entry(struct fs *fs, const struct lookup *l, uint64_t id,
					 struct vfs_attr *out);
/* Call with the result of a lookup. */
void cache_note_found(struct fs *fs, const struct vfs_attr *a);
/* The call has just made object *a under that name.  Set a->grant, if it is delegated. */
void cache_grant_created(struct fs *fs, const struct vfs_call *c, uint64_t dir, struct bytes name,
			 struct vfs_attr *a);
/* See the functions of the same names in grant.h. */
void cache_note_request(struct fs *fs, uint64_t id, uint32_t caller);
void cache_begin_change(struct fs *fs, uint64_t dir, uint32_t view, uint32_t caller);
void cache_end_changes(struct fs *fs, bool succeeds);
bool cache_want_renewal(struct fs *fs, uint64_t dir);
void cache_end_renewal(struct fs *fs, uint64_t dir, uint32_t reader);
void cache_answered(struct fs *fs, bool kernel_drops, uint32_t caller);

/* On a single node under a supervisor, whose worker may die before the kernel hears of a change. */
#define CACHE_SUPERVISED_MS 500u

struct cache_timeouts {
	uint32_t attr_ms, name_ms;
};
/* The timeouts of a reply that is sent now.  a NULL: for a name that does not exist. */
struct cache_timeouts cache_timeouts(struct fs *fs, const struct vfs_attr *a);

#endif
