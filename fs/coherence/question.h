/*
 * question: what a node asks another one whose lock or unfinished version is in its way.
 *
 *   u8 kind, u64 file, u64 lock owner
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_QUESTION_H
#define VS_FS_QUESTION_H

#include "fs/record/types.h"

enum question_kind {
	QUESTION_FCNTL = 1, /* this and the next: is the lock about to go? (lock.h) */
	QUESTION_FLOCK,
	QUESTION_SAVE, /* this and the next: begin that for the file (handover.h) */
	QUESTION_COMMIT,
	QUESTION_BUSY,  /* is it still under way? */
	QUESTION_WHOLE, /* see owner_overtake */
	QUESTION_YIELD, /* this and the next: begin mapping_yield, for a writer or for a mapping */
	QUESTION_SHARE,
	QUESTION_CONTEST, /* has it a draft of the file? (contest.h) */
	QUESTION_SETTLE,  /* QUESTION_COMMIT, unless the file is being replaced */
	QUESTION_WRITERS, /* does it write the file? (contest.h) */
	QUESTION_FLUSH,   /* is the contest_flush with number `owner` still to be done? */
	QUESTION_RANGE,   /* contest_own_range, for the files from `id` to `owner` */
};

struct question {
	enum question_kind kind;
	uint64_t id, owner;
	uint64_t queued_ns; /* when the asked mount queued it (opstats_now_ns); not sent */
};

/* False: the session did not answer soon.  Nodes of release 0.2.0 never do. */
bool question_ask(struct fs *fs, uint64_t session, const struct question *q, uint8_t *answer);
/*
 * Wait for a client that is attached, however slow it is.  VS_ERR_TIMEOUT: that took
 * question_timeout_ms, and longer than a failover.  VS_ERR_NOENT: it is stopped or unreachable,
 * and if it is a client, has had the time of a failover.
 */
enum vs_err VS_MUST_USE question_insist(struct fs *fs, uint64_t session, const struct question *q,
					uint8_t *answer);
uint32_t question_timeout_ms(const struct fs *fs);
/* False: it is malformed. */
bool question_decode(struct bytes b, struct question *out);

#endif
