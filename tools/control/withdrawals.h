/*
 * withdrawals: access that was taken away after a backup, and that its restore must not give back.
 *
 * That is a deleted S3 key, a revoked TLS key, and a bucket's public access that was ended, changed
 * or blocked.  The schedule makes a backup after each of these, and a restore applies what
 * the newest backup in the place says about them.
 *
 * Thread rule: thread-safe.  The errors are those of the keyspaces.
 */
#ifndef VS_TOOLS_WITHDRAWALS_H
#define VS_TOOLS_WITHDRAWALS_H

#include "engine/store/keyspace.h"

struct withdrawals {
	uint64_t s3_keys, certificates, bucket_settings;
};

/* What a state grants and blocks.  Zero it before use. */
struct grants {
	struct granted *item;
	size_t count, cap;
	uint64_t digest; /* of all items; 0 only before they are collected */
};

void grants_fini(struct grants *g);
/* Replace *g.  Reads the whole root directory.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE grants_collect(struct keyspace *ks, struct grants *g);
/*
 * Whether something was withdrawn between two states, of which ks is the later.  The deletion of a
 * bucket is no withdrawal: it may be the very accident that the last backup is needed for.
 */
bool grants_are_withdrawn(const struct grants *before, const struct grants *now,
			  struct keyspace *ks);

/* Whether withdrawals_apply needs this key of the later state.  All are system keys or xattrs. */
bool withdrawals_need(struct bytes key);
/* Take from a restored store, which nobody else changes, what a later state no longer grants. */
enum vs_err VS_MUST_USE withdrawals_apply(struct keyspace *restored, struct keyspace *later,
					  struct withdrawals *out);

#endif
