/*
 * deadlock: finding a cycle of owners that wait for each other's fcntl locks.
 *
 * A cycle within one mount is refused to the request that closes it, as Linux does.  Waiting
 * requests are not replicated, so a cycle across mounts is found by a *probe* (edge chasing, after
 * Chandy, Misra and Haas).  It goes from a waiting request to the holder of the lock, on to the
 * request which that owner waits in, and so on.
 *
 * A probe takes time, so the owners that it meets need not have waited at once.  It therefore has
 * to meet the same requests in two laps.  It passes only owners that are lower than its origin, so
 * one request of a cycle is refused.  A lost probe costs a delay: the origin sends another.
 *
 * Thread rule: the thread that owns the waiting requests calls these, except deadlock_receive.
 */
#ifndef VS_FS_DEADLOCK_H
#define VS_FS_DEADLOCK_H

#include "engine/object/object_lock.h"
#include "fs/record/question.h"

#define DEADLOCK_PROBE_MS 250u /* between the probes of one request */

/* A request that sleeps in fcntl. */
struct lock_wait {
	uint64_t id;     /* of the file */
	uint64_t number; /* no other request of this mount has it */
	struct object_lock want;
	bool is_deadlocked; /* a probe has found that it is to be refused */
};

struct lock_waits {
	/* The request in which that owner sleeps, or NULL. */
	struct lock_wait *(*find)(void *arg, uint64_t owner);
	void *arg;
};

/* Whether w closes a cycle with those requests.  Does not block. */
bool deadlock_is_local(struct fs *fs, const struct lock_waits *earlier, struct lock_wait *w);
/* Send a probe from w, if its owner holds a lock. */
void deadlock_probe(struct fs *fs, const struct lock_waits *all, const struct lock_wait *w);
/* Queue another mount's probe.  Does not block. */
void deadlock_receive(struct fs *fs, const struct question *probe);
/* Pass the queued probes on. */
void deadlock_serve(struct fs *fs, const struct lock_waits *all);

#endif
