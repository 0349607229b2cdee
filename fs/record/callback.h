/*
 * callback: a request to a mount whose lock or unfinished version is in the way, as in NFS.
 *
 *   u8 kind, u64 file, u64 lock owner; for CALLBACK_PROBE then the fields of struct lock_probe
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_CALLBACK_H
#define VS_FS_CALLBACK_H

#include "fs/record/types.h"

/* The numbers are part of the protocol. */
enum callback_kind {
	CALLBACK_FCNTL = 1, /* this and the next: is the lock about to go? (lock.h) */
	CALLBACK_FLOCK = 2,
	CALLBACK_SAVE = 3,      /* let readers see the draft, and stay the owner (capability.h) */
	CALLBACK_COMMIT = 4,    /* begin owner_yield */
	CALLBACK_BUSY = 5,      /* is one of the kind in `owner` under way, or any for 0? */
	CALLBACK_YIELD = 7,     /* begin mapping_yield */
	CALLBACK_FLUSH = 14,    /* begin writeback_flush */
	CALLBACK_UNCACHE = 15,  /* begin lock_cache_give_way */
	CALLBACK_DISOWN = 16,   /* cease to be an owner, if there is nothing to commit */
	CALLBACK_RECALL = 31,   /* end the delegation of an object (record/delegation.h) */
	CALLBACK_SAVE_ALL = 32, /* this and the next two: broadcast.h */
	CALLBACK_SYNC_ALL,
	CALLBACK_HOLDS,
	CALLBACK_PROBE,       /* what does that owner wait for? (deadlock.h) */
	CALLBACK_USES,        /* does that mount use the volume? (broadcast.h) */
	CALLBACK_OPEN,        /* from level 6 on: which files does it have open? (open_files.h) */
	CALLBACK_PLACES = 48, /* from level 6 on, and in the format of lock_queue.h */
};

/* The answers to the callbacks that are queued, and to CALLBACK_BUSY. */
enum queue_answer {
	QUEUE_IDLE, /* or full */
	QUEUE_BUSY,
	QUEUE_WITHOUT_LEADER,
	QUEUE_BUSY_ANEW, /* it has served all earlier requests, so any earlier absence is over */
};

struct lock_probe {
	uint64_t origin_session, origin_owner;
	uint64_t lap, last_lap; /* hashes of the requests that it has met; 0: none */
	uint8_t hops;
	uint64_t origin_ticket; /* from level 6 on; else 0, which is not sent */
};

struct callback {
	enum callback_kind kind;
	uint64_t id, owner;
	uint64_t queued_ns; /* when the asked mount queued it (clock_mono_ns); not sent */
	struct lock_probe probe;
};

/* False: the session did not answer soon. */
bool callback_send(struct fs *fs, uint64_t session, const struct callback *q, uint8_t *answer);
/* For replica_set_answer.  Does not block: a recall waits in a queue for fs->recall. */
uint8_t callback_answer(void *fs, struct bytes callback);
/* For that thread.  Others only append, so position n stays valid.  False: it is behind the end. */
bool callback_peek(struct fs *fs, uint32_t n, struct callback *out);
void callback_remove(struct fs *fs, uint32_t n);

#endif
