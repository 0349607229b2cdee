/*
 * upload_check: whether this node may write to the tier's bucket, and whether the bucket will keep
 * the packs and stay reachable.  An idle node and a follower only read it, so they would learn the
 * first after a restart or an election.
 *
 * Thread rule: one thread calls the step; any may read the atomic fields.
 */
#ifndef VS_TOOLS_UPLOAD_CHECK_H
#define VS_TOOLS_UPLOAD_CHECK_H

#include "engine/tier/tier.h"

/* Begins as zeros. */
struct upload_check {
	uint64_t credentials, upload_due_ns, expiry_due_ns;
	uint32_t kept; /* a bit for each folder that keeps a probe, and so gets no other */
	atomic_bool denied, expires;
	_Atomic int64_t certificate_expiry_s; /* see s3_overdue_certificate_s */
};

/* Ask the bucket if that is due, which may block for seconds. */
void upload_check_step(struct upload_check *u, struct store *s, const struct tier_status *tier,
		       bool may_upload);

#endif
