/*
 * burst: one process works quickly through a directory of its own, so that its mount takes the
 * delegations and queues the changes.  A fault can then strike before the queue is stored.
 */
#ifndef VS_TORTURE_BURST_H
#define VS_TORTURE_BURST_H

#include "tests/torture/play.h"

enum { BURST_CALLS_MAX = 256 };

struct burst {
	struct rnd rnd;
	int process;
	bool is_apart;    /* its queue must not change the parent directory */
	bool is_open;     /* it has left a new file open */
	uint32_t count;   /* of the calls that have succeeded */
	uint32_t durable; /* so many of them must survive a crash */
	struct step call[BURST_CALLS_MAX];
};

/* The caller sets the fields before is_open.  b may be NULL, here and in the next two. */
void burst_play(struct play *p, struct burst *b);
/* Close the open file on both sides, and return the mount's error. */
int burst_close(struct play *p, struct burst *b);
/* The name of a file that the latest calls have used; or NULL. */
const char *burst_last_file(const struct burst *b);
/* The worker was killed: the open file is whole, or gone with an error from its close. */
void burst_after_worker(struct play *p, struct burst *b);
/* The mount was killed: `reader` must find the state after a prefix of the calls.  ext4 gets it. */
void burst_after_crash(struct play *p, struct burst *b, int reader);
/* `other` reads or changes the directory, both compare it, and one of them removes it. */
void burst_finish(struct play *p, struct burst *b, int other);

#endif
