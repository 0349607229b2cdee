/*
 * upload_check: whether this node can write to the tier's bucket, and whether the bucket will keep
 * the packs and stay reachable.  An idle node and a follower only read it, so they would learn the
 * first after a restart or an election.
 *
 * Thread rule: one thread calls the step; any may read the atomic fields.
 */
#ifndef VS_TOOLS_UPLOAD_CHECK_H
#define VS_TOOLS_UPLOAD_CHECK_H

#include "engine/tier/tier.h"

#define UPLOAD_CHECK_FOLDERS 4u

/* The test uploads that leave nothing behind in a folder, as far as is known. */
enum upload_probe { UPLOAD_PROBE_ANY, UPLOAD_PROBE_WRONG_CHECKSUM, UPLOAD_PROBE_NONE };

/* Begins as zeros. */
struct upload_check {
	uint64_t credentials, upload_due_ns, expiry_due_ns;
	uint32_t failures; /* of the uploads, in a row */
	enum upload_probe probe[UPLOAD_CHECK_FOLDERS];
	_Atomic(const char *) problem; /* why uploads fail, as a static text; or NULL */
	atomic_bool expires, has_result;
	atomic_bool refuses_start;            /* see upload_check_detached */
	_Atomic uint64_t began_ns;            /* the first check */
	_Atomic int64_t certificate_expiry_s; /* see s3_overdue_certificate_s */
	_Atomic int64_t clock_ahead_s;        /* see s3_clock_ahead_s */
};

/* Ask the bucket if that is due, which may block for seconds. */
void upload_check_step(struct upload_check *u, struct store *s, const struct tier_status *tier,
		       bool may_upload);
/* A start checks the bucket of tier= even after a detach.  Do as it does, which may block. */
void upload_check_detached(struct upload_check *u, struct store *s,
			   const struct objstore_address *given);
/* Whether the bucket is in use, but has not been checked since the start. */
bool upload_check_is_pending(const struct upload_check *u, const struct tier_status *tier);
/* Wait for that check, during its first seconds. */
void upload_check_await(const struct upload_check *u, struct store *s);

#endif
