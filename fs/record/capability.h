/*
 * capability: the rights that a session has on an object, and their recall.
 *
 * As in CephFS, a mount that keeps something from the log holds a capability, and whoever needs a
 * conflicting right recalls it.  The log names all holders, so no other mount is asked.  A release
 * is a transaction, and the waiter sleeps until this node has applied it.  Meanwhile it only checks
 * that the holder is at work: with five messages in the first second, and fewer later.
 *
 * A mount gives up its own share of a file before it waits, and serves recalls in a thread that
 * waits for no inode lock (callback.h).  So two mounts do not wait for each other.
 *
 * Thread rule: thread-safe.  On a single node, nobody else holds anything.
 */
#ifndef VS_FS_CAPABILITY_H
#define VS_FS_CAPABILITY_H

#include "engine/object/object_owner.h"
#include "fs/record/record.h"

/* Each is a bit.  Sets of owners' rights are those of enum object_owners. */
enum right {
	/* An owner record, or the session of a pending file (object_owner.h): */
	RIGHT_REPLACE = 1 << OBJECT_OWNER_REPLACES,
	RIGHT_WRITE = 1 << OBJECT_OWNER_WRITES,
	RIGHT_APPEND = 1 << OBJECT_OWNER_APPENDS,
	/* A lock for a use (object_lock.h): */
	RIGHT_MAP = 1 << 3,
	RIGHT_EXECUTE = 1 << 4,
	RIGHT_LOCKS = 1 << 5, /* to grant fcntl locks from memory: a lock with LOCK_CACHE_PID */
	RIGHT_NAMES = 1 << 6, /* to queue changes: a delegation (object_delegation.h) */
};
#define RIGHT_COUNT 7u
#define RIGHTS_OF_OWNERS (RIGHT_REPLACE | RIGHT_WRITE | RIGHT_APPEND)
#define RIGHTS_OF_USERS (RIGHT_MAP | RIGHT_EXECUTE)
#define LOCK_CACHE_PID UINT32_MAX

struct capability {
	uint64_t object, session; /* session 0: there is none */
	uint32_t rights;
};

/* The rights of other sessions that exclude the wanted one. */
uint32_t capability_conflicts(enum right wanted);

/* --- reading --- */

/* *out = the lowest other session with any of these rights, and which of them it has. */
enum vs_err VS_MUST_USE capability_find(struct fs *fs, uint64_t id, uint32_t rights,
					struct capability *out);
/* The same for the owners of a file whose record is o. */
enum vs_err VS_MUST_USE capability_find_owner(struct fs *fs, uint64_t id, const struct object *o,
					      uint32_t rights, uint64_t *session);
/* Whether there is one.  After a failed read the first is false, and the second true. */
bool capability_is_held(struct fs *fs, uint64_t id, uint32_t rights);
bool capability_may_be_held(struct fs *fs, uint64_t id, uint32_t rights);
/* The second for this mount's session. */
bool capability_may_be_own(struct fs *fs, uint64_t id, uint32_t rights);
/* Whether the inode stays locked for ms, by a thread that may be waiting for another mount. */
bool capability_holds_up_ilock(struct fs *fs, uint64_t id, uint32_t ms);

/* --- recalling --- */

/* The kernel reports the last close of a file so much later, at most. */
#define LOCK_LATE_MS 300u
#define WITHHELD_MS 500u /* a request waits so long with the lock of a directory */

/* What each holder is to do.  The table in capability.c says how long a silent one is awaited. */
enum recall {
	/* Release the rights. */
	RECALL_AWAIT,  /* however often it fails to, until its session would have expired */
	RECALL_TRY,    /* at its first attempt, for a background thread or a page fault */
	RECALL_YIELD,  /* at its first attempt, which may follow a failover */
	RECALL_USE,    /* likewise, or within LOCK_LATE_MS */
	RECALL_LOCKS,  /* within two seconds, or the locks count as held */
	RECALL_LOOKUP, /* within WITHHELD_MS, or the lookup goes on without the holder */
	/* Keep them, but let this node see what it has.  The first two are only attempts. */
	RECALL_SHOW,            /* commit or save */
	RECALL_IDLE,            /* release if there is nothing to commit */
	RECALL_STORES,          /* commit the stores of its mappings */
	RECALL_STORES_FOR_LOCK, /* likewise, for as long as it is at work */
	RECALL_FLUSH,           /* commit all that it has written in place */
	/* Neither. */
	RECALL_ANSWER, /* show that it is alive */
	RECALL_SILENT, /* stay silent for the time of a failover */
	RECALLS
};

/*
 * Return when all other holders of these rights have done that or are gone, and this node sees the
 * result.  VS_ERR_BUSY: one has not.  Errors of a read.
 */
enum vs_err VS_MUST_USE capability_recall(struct fs *fs, uint64_t id, uint32_t rights,
					  enum recall what);

#endif
