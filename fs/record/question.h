/*
 * question: what a node asks another one whose lock or unfinished version is in its way.
 *
 *   u8 kind, u64 file, u64 lock owner; for QUESTION_PROBE then the fields of struct lock_probe
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_QUESTION_H
#define VS_FS_QUESTION_H

#include "fs/record/types.h"

/* The numbers are part of the protocol. */
enum question_kind {
	QUESTION_FCNTL = 1, /* this and the next: is the lock about to go? (lock.h) */
	QUESTION_FLOCK = 2,
	QUESTION_SAVE = 3,      /* let readers see the draft, and stay the owner (capability.h) */
	QUESTION_COMMIT = 4,    /* begin owner_yield */
	QUESTION_BUSY = 5,      /* is one of the kind in `owner` under way, or any for 0? */
	QUESTION_YIELD = 7,     /* begin mapping_yield */
	QUESTION_FLUSH = 14,    /* begin writeback_flush */
	QUESTION_UNCACHE = 15,  /* begin lock_cache_give_way */
	QUESTION_DISOWN = 16,   /* cease to be an owner, if there is nothing to commit */
	QUESTION_RECALL = 31,   /* end the delegation of an object (record/delegation.h) */
	QUESTION_SAVE_ALL = 32, /* this and the next two: rollcall.h */
	QUESTION_SYNC_ALL,
	QUESTION_HOLDS,
	QUESTION_PROBE,       /* what does that owner wait for? (deadlock.h) */
	QUESTION_USES,        /* does that mount use the volume? (rollcall.h) */
	QUESTION_OPEN,        /* from level 6 on: which files does it have open? (open_files.h) */
	QUESTION_PLACES = 48, /* from level 6 on, and in the format of lock_queue.h */
};

/* The answers to the questions that are queued , and to QUESTION_BUSY. */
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
};

struct question {
	enum question_kind kind;
	uint64_t id, owner;
	uint64_t queued_ns; /* when the asked mount queued it (clock_mono_ns); not sent */
	struct lock_probe probe;
};

/* False: the session did not answer soon. */
bool question_ask(struct fs *fs, uint64_t session, const struct question *q, uint8_t *answer);
/* For replica_set_answer.  Does not block: a recall waits in a queue for fs->handover. */
uint8_t question_answer(void *fs, struct bytes question);
/* For that thread.  Others only append, so position n stays valid.  False: it is behind the end. */
bool question_peek(struct fs *fs, uint32_t n, struct question *out);
void question_remove(struct fs *fs, uint32_t n);

#endif
