/*
 * upload_check: whether this node may write to the tier's bucket, and whether the bucket will keep
 * the packs.  An idle node and a follower only read it, so they would learn the first after a
 * restart or an election.
 *
 * Thread rule: one thread calls the step; any may read `denied` and `expires`.
 */
#ifndef VS_TOOLS_UPLOAD_CHECK_H
#define VS_TOOLS_UPLOAD_CHECK_H

#include "engine/tier/tier.h"

/* Begins as zeros. */
struct upload_check {
	uint64_t credentials, upload_due_ns, expiry_due_ns;
	atomic_bool denied, expires;
};

/* Ask the bucket if that is due, which may block for seconds. */
void upload_check_step(struct upload_check *u, struct store *s, const struct tier_status *tier,
		       bool may_upload);

#endif
