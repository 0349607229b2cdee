/*
 * upload_check: whether this node may write to the tier's bucket.  An idle node and a follower only
 * read it, so they would learn that after a restart or an election.  It uses a new connection, as
 * the next start would.
 *
 * Thread rule: one thread calls the step; any may read the atomic fields.
 */
#ifndef VS_TOOLS_UPLOAD_CHECK_H
#define VS_TOOLS_UPLOAD_CHECK_H

#include "engine/tier/tier.h"

/* Begins as zeros. */
struct upload_check {
	uint64_t credentials, due_ns;
	uint32_t unsent; /* attempts in a row */
	atomic_bool denied, unreachable;
};

/* Ask the bucket if that is due, which may block for seconds. */
void upload_check_step(struct upload_check *u, struct store *s, const struct tier_status *tier);

#endif
