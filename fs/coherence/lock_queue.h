/*
 * lock_queue: requests that wait for a lock get their turns in the order in which they came.
 *
 * Each has a *place*: its wanted lock, and the log's index at its arrival as its ticket.  The
 * places travel with the lock, like the queue in Suzuki and Kasami's token.
 *
 *   1. A mount sends each place to the mount whose lock is in its way.
 *   2. That one keeps it until it unlocks.  It sends all places that nothing excludes any more to
 *      the mount of the first one, where that request gets its turn.  The others then follow 1.
 *   3. Its own next request goes the same way, and so does not overtake them.
 *
 * A turn thus costs the same few messages however many wait.  Places stay where they are if the
 * holder is silent or of an earlier release, and that mount watches the log for them.
 *
 * Only the log grants a lock, so a place is a hint.  It can be lost with a mount, which nothing
 * reports.  A request that has had no turn for a second therefore looks, and renews its place.
 * One that is not renewed expires.
 *
 *   u8 CALLBACK_PLACES, u64 file, {u64 ticket, session, owner, start, end; u8 flock, write}
 *
 * Thread rule: thread-safe.  A lock_wait belongs to the thread of its request.
 */
#ifndef VS_FS_LOCK_QUEUE_H
#define VS_FS_LOCK_QUEUE_H

#include "fs/coherence/lock.h"

#define LOCK_PLACES_LEVEL 6u
#define LOCK_PROBES_MAX 32u

struct lock_place {
	uint64_t id, ticket; /* no other place of want.session has that ticket */
	struct object_lock want;
	uint64_t renewed_ms;
	uint64_t holder; /* the session in its way, while it is being sent on; or 0 */
	enum { PLACE_RESTS, PLACE_DUE, PLACE_ARRIVED } state;
};

struct lock_wait {
	LIST_ENTRY(lock_wait) link;
	struct inode *inode;
	struct lock_place place;
	struct fs_wait listed;       /* only for wait_list */
	uint64_t due_ms;             /* of the next look; 0: it has had no place yet */
	bool has_tried, holds_range; /* the latter: its owner, so it can be in a deadlock */
	bool lets_writers_pass;      /* it queues like one, until it looks */
	uint32_t foreign_changes;    /* of the file, when it was last refreshed */
	/* Under the table's mutex: */
	struct cond woken;
	bool is_woken, has_turn;
	uint64_t probe_ms; /* when it sends its own (deadlock.h) */
	uint32_t probe_count;
	struct callback probes[LOCK_PROBES_MAX]; /* to pass on */
};

/* Whether a request that may wait has to queue without trying first. */
bool lock_queue_exists(struct fs *fs, uint64_t id);

/* The caller keeps the inode until lock_wait_end. */
void lock_wait_begin(struct fs *fs, struct lock_wait *w, struct inode *i,
		     const struct object_lock *want);
/* True: try to take the lock, and call again if that fails.  False: sleep, and call again. */
bool lock_wait_has_turn(struct fs *fs, struct lock_wait *w);
/* These three may be called while the file system is paused. */
void lock_wait_sleep(struct fs *fs, struct lock_wait *w, uint32_t most_ms);
void lock_wait_wake(struct fs *fs, struct lock_wait *w);
void lock_wait_end(struct fs *fs, struct lock_wait *w);

/* The locks of object id may have changed.  Does not block. */
void lock_queue_note_change(struct fs *fs, uint64_t id);
/* Answer a CALLBACK_PLACES.  False: they are not taken.  Does not block. */
bool lock_queue_receive(struct fs *fs, struct bytes callback);
/* For fs->lock_sender: send places on. */
uint32_t lock_queue_step(void *arg, bool timed_out);

#endif
