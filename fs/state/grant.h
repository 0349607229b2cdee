/*
 * grant: what the kernel of a cluster node may cache under the read lease, and its recall.
 *
 * Attributes are recalled by a notification, which takes no kernel lock and also voids the
 * replies under way.  Names are never recalled: that notification waits for the directory's
 * lock, which can deadlock two nodes and keeps a killed daemon from exiting.  Instead the
 * directory is fenced.  Its attributes are recalled, so each path walk through it sends
 * GETATTR, and the reply waits until the cached name has expired.
 *
 * When the kernel has changed a name, it forgets the times, size and link count of the directory
 * (fuse_dir_changed), but keeps the permissions.  So its further changes there need no recall until
 * the next grant.  The first one needs it only if somebody else can see that change before its call
 * returns.  While all its objects are delegated, the recall is therefore *deferred*: it is due
 * before another thread uses what it has read, and before a delegation ends.
 * Without a delegation, each change would recall what the kernel has asked for since the last one.
 * A *renewal* ends that: the kernel gets the new attributes between a change and its reply.
 *
 * A notification does not void the reply that creates an inode either (fuse_iget).  So its grant
 * can be recalled only after a request for that inode, or the next change in its directory.
 *
 * The kernel counts a timeout from when it processes the reply.  A grant lasts lease_ms / 4
 * and is taken to be gone after lease_ms; the difference is the allowed scheduling delay.
 *
 * Times are milliseconds of replica_mono_ns.  Memory is fixed; without room nothing is granted.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_GRANT_H
#define VS_FS_GRANT_H

#include "consensus/replica/replica.h"

struct grants;

struct grant_kernel {
	/* Invalidate the attributes, and do not block.  False: the kernel does not know the inode.
	 */
	bool (*drop_attributes)(void *arg, uint64_t id);
	void *arg;
};

/* Until when the kernel may cache; 0: not at all. */
struct grant {
	uint64_t attr_ms, name_ms;
};

/* The name that led to an object. */
struct grant_name {
	uint64_t dir;
	uint32_t hash; /* grant_name_hash */
	bool is_dir, listed;
};

/* Never 0. */
static inline uint32_t grant_name_hash(uint64_t dir, struct bytes name)
{
	uint64_t both[] = {dir, checksum_xxh3(name.p, name.len)};

	return (uint32_t)(checksum_xxh3(both, sizeof both) % UINT32_MAX) + 1;
}

/* NULL: out of memory. */
struct grants *grants_new(uint32_t lease_ms);
void grants_free(struct grants *g);
/* Nothing is granted without a kernel (NULL). */
void grants_set_kernel(struct grants *g, const struct grant_kernel *kernel);

/* The request whose reply carries a grant. */
struct grant_request {
	uint32_t caller;     /* its thread; 0: unknown */
	uint64_t created_in; /* the directory, if the request has made the object; else 0 */
	const struct grant_name *name; /* to be granted too; or NULL */
};

/* Grant the attributes of id.  Call before reading them. */
struct grant grants_give(struct grants *g, struct replica *replica, uint64_t now, uint64_t id,
			 struct grant_request to);
/* Call first for each request, which shows that the kernel has processed some earlier replies. */
void grants_note_request(struct grants *g, uint64_t id, uint32_t caller);
/* This thread serves a request of `caller` to change a name in dir, under the kernel's lock. */
void grants_begin_change(struct grants *g, uint64_t dir, uint32_t caller);
/* End all that it has begun.  Call before the reply.  A failed call may still take effect. */
void grants_end_changes(struct grants *g, bool succeeds);
/* Call after a change in dir has succeeded. */
bool grants_want_renewal(struct grants *g, uint64_t now, uint64_t dir);
/* The kernel has processed a grant of dir to `reader`, and the reply to a change there follows. */
void grants_end_renewal(struct grants *g, uint64_t dir, uint32_t reader);
bool grants_has_deferred(const struct grants *g);
/* Make the deferred recalls, with `own` also those of this thread's change.  g may be NULL. */
void grants_recall_deferred(struct grants *g, bool own);
/*
 * Whether a thread in the kernel may have taken the object from the cache under another name.  That
 * does not expire, because the thread can stall.  No second name is granted meanwhile.
 */
bool grants_has_other_name(struct grants *g, uint64_t id, uint32_t hash);
/* The kernel has moved the object's cached name. */
void grants_renamed(struct grants *g, uint64_t id, uint32_t hash);
/* Another node has changed the ACL of id, which the kernel keeps beyond any grant. */
void grants_drop_acl(struct grants *g, uint64_t id);
/* See replica_recall_fn. */
bool grants_recall(struct grants *g, uint64_t now, const struct replica_recall *c, bool own);
/*
 * This thread has answered the kernel's own unlink, rmdir or rename.  If the kernel drops the names
 * itself, their fences end once that call has returned.  The next request of `caller` shows that,
 * unless it is 0, and so does a probe.
 */
void grants_answered(struct grants *g, bool kernel_drops, uint32_t caller);
/* Whether dir has such fences that no thread has probed yet.  If so, this one has to. */
bool grants_begin_probe(struct grants *g, uint64_t dir);
/* Since then, this thread has found the kernel's lock of dir free.  Those calls had it. */
void grants_end_probe(struct grants *g, uint64_t dir);
/* Whether a request of `caller` for dir has to wait. */
bool grants_fenced(struct grants *g, uint64_t now, uint64_t dir, uint32_t caller);
/* Wait a moment, or until a fence changes. */
void grants_pause(struct grants *g);
/* When the fences of dir end that no request of this kernel can lift; 0: there is none. */
uint64_t grants_fence_end(struct grants *g, uint64_t dir);

#endif
