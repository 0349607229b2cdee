/*
 * actor: one user of the file system who has no kernel, for the length of one request.
 *
 * It does for its changes what a mount would: it tells the kernel, and waits for the disk.  The
 * functions of this folder that take an actor need it to have entered.  They block.
 *
 * Thread rule: one thread per actor.
 */
#ifndef VS_TOOLS_ACTOR_H
#define VS_TOOLS_ACTOR_H

#include "consensus/replica/replica.h"
#include "engine/base/budget.h"
#include "engine/base/clock.h"
#include "fs/api/files.h"
#include "tools/s3/server/groups.h"
#include "tools/s3/wire/clock.h"

#include <stdatomic.h>
#include <sys/stat.h>

/* How long actors wait while the replica replaces its store. */
struct actor_gate {
	uint32_t timeout_ms;
	atomic_bool closed; /* nobody waits any more */
};

struct actor {
	struct budget *budget; /* the memory of all requests; or NULL */
	struct fs *fs;
	const struct actor_gate *gate; /* NULL: the caller keeps the file system from pausing */
	struct vfs_call call;          /* after actor_become, its caller is the actor */
	struct groups groups;
	int64_t client_clock_ns; /* see actor_note_clock */
	bool privileged;         /* no permission is checked, whatever the uid */
	bool is_ordinary;        /* uid 0 is a user like any other */
	bool is_public;          /* it is anybody, in the name of the user who has granted that */
	bool has_client;         /* somebody waits for it, unlike for background work */
	bool entered;
	uint32_t slot; /* of files_begin_serving, while it has a client and has entered */
};

static inline struct replica *actor_replica(const struct actor *a)
{
	return files_replica(a->fs);
}

static inline int64_t actor_now_ns(const struct actor *a)
{
	return (int64_t)keyspace_date_ns(replica_keyspace(actor_replica(a)));
}

/* Act as this user from now on.  The actor must not be copied afterwards. */
void actor_become(struct actor *a, uint32_t uid, uint32_t gid, const struct groups *groups);

/* The client's clock read client_s at that time of clock_mono_ns.  0: it has not told. */
void actor_note_clock(struct actor *a, int64_t client_s, uint64_t mono_ns);
/* The date for what the request changes now; see clock_choose. */
int64_t actor_change_ns(const struct actor *a);

/* Both may be repeated.  Leave before waiting for a client.  VS_ERR_TIMEOUT. */
enum vs_err VS_MUST_USE actor_enter(struct actor *a);
/* Without a time limit.  False: the gate is closed, and fs_free does what is left to do. */
bool actor_enter_patiently(struct actor *a);
void actor_leave(struct actor *a);
/* A step of a long request has returned, so health begins to count anew. */
void actor_note_progress(struct actor *a);
/* Between steps of long work, let the replica be replaced.  VS_ERR_BUSY: the gate is closed. */
enum vs_err VS_MUST_USE actor_yield(struct actor *a);

/* files_check_access and files_check_rename for this user. */
enum vs_err VS_MUST_USE actor_may(const struct actor *a, const struct files_attr *attr,
				  uint32_t access);
enum vs_err VS_MUST_USE actor_may_rename(const struct actor *a, const struct files_attr *dir,
					 const struct files_attr *entry);

/*
 * vfs_place and vfs_remove_if, after which this node's mount shows the change.  They leave and
 * enter again, so after VS_ERR_TIMEOUT the change may have happened, and the actor is outside.
 */
enum vs_err VS_MUST_USE actor_place(struct actor *a, struct vfs_placement *p);
enum vs_err VS_MUST_USE actor_remove(struct actor *a, uint64_t dir, struct bytes name, bool is_dir,
				     struct vfs_condition condition);
/* files_remove_many for any number of names in any order.  It overwrites the array. */
enum vs_err VS_MUST_USE actor_remove_many(struct actor *a, struct vfs_removal **names,
					  uint32_t count);
/* files_change_xattr_at; an empty value removes the xattr, if it is there. */
enum vs_err VS_MUST_USE actor_set_xattr(struct actor *a, uint64_t id, const char *bucket,
					const char *key, const char *name, struct bytes value);
enum vs_err VS_MUST_USE actor_change_mode(struct actor *a, uint64_t id, const char *bucket,
					  const char *key, struct vfs_mode_change change);
/* For actor_place: VS_ERR_EXIST unless the name is free. */
extern const struct vfs_condition actor_if_free;
/* Wait until everything that the actor has changed or seen is durable (P1). */
enum vs_err VS_MUST_USE actor_sync(struct actor *a);

/* Close a file, unless *h is NULL.  The actor need not have entered. */
void actor_release(struct actor *a, struct vfs_handle **h);

#endif
