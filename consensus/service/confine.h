/*
 * confine: which transactions a client may propose whose certificate confines it to one volume.
 *
 * Such a client is not trusted (C23).  It reads through a volume_view, and everything that a member
 * sends it passes that view.  Its transactions obey permit.h, and these rules too:
 *
 *   1. The view shows each key, and each chunk that gains a reference.
 *   2. Each id in a value belongs to the volume.  So whoever follows one, such as a member that
 *      ends the session, stays in the volume.  ADD and MAX change only times and counts.
 *   3. The marks of sessions and of garbage cost no quota.  So a volume may have only as many bytes
 *      of them as it has of usage, plus CONFINE_MARKS_BYTES.
 *
 * What depends on the order of transactions is checked when they are applied: the quota
 * (state/usage.h), and the counts of chunks (state/references.h).  The client can still act as any
 * user in its volume, and can make the keys there contradict each other.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_SERVICE_CONFINE_H
#define VS_CONSENSUS_SERVICE_CONFINE_H

#include "engine/volume/volume_view.h"

#define CONFINE_MARKS_BYTES (16u << 20)

/* Of one connection.  It starts as all zero, and view.volume stays 0 if it is not confined. */
struct confinement {
	struct volume_view view;
	_Atomic int64_t marks_left_bytes; /* that it may add before they are counted again */
};

/* VS_ERR_NOENT: no ready volume has that volume_tag. */
enum vs_err VS_MUST_USE confine_check_volume(struct keyspace *ks, uint64_t tag);

/*
 * Check an encoded transaction.  VS_ERR_ACCES: it breaks a rule.  VS_ERR_COND: it may have been
 * right for an earlier state.  VS_ERR_DQUOT: there are too many marks.  The errors of a read.
 */
enum vs_err VS_MUST_USE confine_check_txn(struct confinement *c, struct bytes meta);
/* Finish t, which has passed that check. */
void confine_finish_txn(const struct confinement *c, struct txn *t);
/* Whether an item ends the state VOLUME_READY of that volume. */
bool confine_is_ended_by(const struct confinement *c, const struct txn_item *it);

#endif
