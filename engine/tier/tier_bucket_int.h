/*
 * tier_bucket_int: requests to the bucket, counted and reported.  Errors are as in objstore.h.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_TIER_BUCKET_INT_H
#define VS_ENGINE_TIER_BUCKET_INT_H

#include "engine/tier/tier.h"

/* Failures are tracked by kind, since a bucket may allow reading and refuse writing. */
enum tier_activity {
	TIER_KEYING,
	TIER_READING,
	TIER_WRITING,
	TIER_ATTACHING,
	TIER_IDENTIFYING,
	TIER_UPLOADING, /* of the next pack, whatever other requests succeed meanwhile */
	TIER_ACTIVITIES
};

/*
 * The periodic checks that health relies on.  One that has failed proves nothing, whatever other
 * requests succeed meanwhile, so each keeps its failure until it succeeds itself.
 */
enum bucket_check {
	BUCKET_CHECK_OWNERS,
	BUCKET_CHECK_LISTING,
	BUCKET_CHECK_SAMPLES,
	BUCKET_CHECK_BACKUPS,
	BUCKET_CHECK_CONTENT,
	BUCKET_CHECKS
};

struct tier_bucket *bucket_new(void);
void bucket_free(struct tier_bucket *b);
/* Set the counts of requests, failures and transferred bytes in *out. */
void bucket_counters(struct tier *t, struct tier_status *out);
bool bucket_is_versioned(struct tier *t);
/* Whether the last probe found that the bucket is not the one that has the packs. */
bool bucket_is_wrong(struct tier *t);
/* Numbers that change while data is sent or received; the first is 0 while uploads fail. */
uint64_t bucket_upload_progress(struct tier *t);
uint64_t bucket_download_progress(struct tier *t);
/* Whether some object cannot be read or deleted; why may be NULL. */
bool bucket_refuses_objects(struct tier *t, char *why);
bool bucket_refuses_reads(struct tier *t);
bool bucket_refuses_to_read(struct tier *t, const char *name);
/* Count a pack as unreadable until bucket_check_pack succeeds. */
void bucket_note_silent(struct tier *t, const char *name);
/* Whether the bucket as a whole cannot be read, or is the wrong one. */
bool bucket_is_down(struct tier *t);
/* Whether a listing or download has succeeded so recently. */
bool bucket_has_answered(struct tier *t, uint64_t within_ms);
/* Whether a listing has been waiting for half the timeout, without an answer or data meanwhile. */
bool bucket_is_silent(struct tier *t);
/* Whether it has refused an upload for lack of space, at that monotonic time or later. */
bool bucket_was_full(struct tier *t, uint64_t since_ns);
/* Whether it has lately accepted several packs and returned none of them. */
bool bucket_wastes_uploads(struct tier *t, char *why);
/* Replace st->address by the one that this node uses. */
void bucket_address(struct tier *t, struct tier_state *st);
/* Ask again for some of those objects, and forget the ones that are readable or gone. */
void bucket_recheck(struct tier *t);
/* This node no longer uploads or deletes, so forget those failures. */
void bucket_resign(struct tier *t);
/* Upload and verify.  If bulk data cannot be verified, the next call repeats only that check. */
enum vs_err VS_MUST_USE bucket_put(struct tier *t, const char *name, struct bytes data);

struct bucket_offer {
	bool suspect;               /* in: a rejection says nothing about the bucket as a whole */
	bool rejected;              /* out: the upload itself has failed, and not its check */
	char why[OBJSTORE_WHY_MAX]; /* out: of a failure */
};
/* As bucket_put. */
enum vs_err VS_MUST_USE bucket_offer(struct tier *t, const char *name, struct bytes data,
				     struct bucket_offer *offer);
/* VS_ERR_TIER_REFUSED also if that object keeps failing while the server answers listings. */
enum vs_err VS_MUST_USE bucket_get(struct tier *t, const struct pack_id *id, uint32_t off,
				   void *buf, uint32_t len);
enum vs_err VS_MUST_USE bucket_get_object(struct tier *t, const char *name, uint32_t off, void *buf,
					  uint32_t len);
/* Read the last byte of a pack's data.  VS_ERR_NOENT: it is missing or truncated. */
enum vs_err VS_MUST_USE bucket_check_pack(struct tier *t, const struct pack_id *id);
/* The same for its last len bytes, up to OBJSTORE_PACKET_BYTES. */
enum vs_err VS_MUST_USE bucket_check_pack_end(struct tier *t, const struct pack_id *id,
					      uint32_t len);
/* Ask for an object that a listing has omitted.  A failure does not affect health. */
enum vs_err VS_MUST_USE bucket_find(struct tier *t, const char *name);
enum vs_err VS_MUST_USE bucket_remove(struct tier *t, const char *name);
/* One page of "packs" or "owners". */
enum vs_err VS_MUST_USE bucket_list(struct tier *t, const char *folder,
				    struct objstore_listing *listing);
/* One page of listing->prefix. */
enum vs_err VS_MUST_USE bucket_list_prefix(struct tier *t, struct objstore_listing *listing);
uint32_t bucket_backoff_ms(struct tier *t, uint32_t failures);
enum vs_err bucket_note(struct tier *t, enum tier_activity activity, enum vs_err err,
			const char *why);
/*
 * Record how a check has ended, and return err.  An error that is not the bucket's changes nothing.
 * While the check counts as failed, this sets the monotonic time *due_ns to its next attempt.
 * due_ns may be NULL.
 */
enum vs_err bucket_note_check(struct tier *t, enum bucket_check check, enum vs_err err,
			      uint64_t *due_ns);
/* This node no longer makes the checks from first to last. */
void bucket_forget_checks(struct tier *t, enum bucket_check first, enum bucket_check last);
/* Whether that one counts as failed. */
bool bucket_owes_check(struct tier *t, enum bucket_check check);
/* Whether a check counts as failed; why may be NULL. */
bool bucket_fails_check(struct tier *t, char *why);
/* Whether the last request of a kind that uploads need has failed, unless the bucket is full. */
bool bucket_hinders_uploads(struct tier *t);
/* Whether requests keep failing; why may be NULL. */
bool bucket_failing(struct tier *t, char *why);
/* On the leader: tell the followers whether its requests keep failing. */
enum vs_err VS_MUST_USE bucket_announce_failure(struct tier *t, const struct tier_state *st);
/* Whether the leader, which may be this node, cannot upload because the bucket is full. */
bool bucket_is_full(struct tier *t);
/* For a command that has seen no progress of the leader since then. */
bool tier_has_waited_too_long(struct tier *t, uint64_t since_ms);
/* Whether this node follows a leader that cannot upload. */
bool bucket_fails_leader(struct tier *t);

#endif
