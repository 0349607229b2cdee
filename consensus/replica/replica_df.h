/*
 * replica_df: the space that statfs(2) shows, in which what was removed is free at once.
 *
 * The space of a removed file comes back in steps: its grace period ends, its content is
 * collected, and the other members report the gain.  It counts as free during each of them.
 * Admission does not go by this figure, but waits for the space (fs/record/space.h).
 *
 * Thread rule: thread-safe.  A private mutex is held while the store is read.
 */
#ifndef VS_CONSENSUS_REPLICA_DF_H
#define VS_CONSENSUS_REPLICA_DF_H

#include "consensus/replica/replica_int.h"

/* NULL: no memory. */
struct replica_df *replica_df_new(void);
void replica_df_free(struct replica_df *df);

/* The maintenance of a member calls it with each step. */
void replica_df_tend(struct local_replica *r);
/* store_space for the whole group, without reserved_bytes.  The errors of store_space. */
enum vs_err VS_MUST_USE replica_df_space(struct local_replica *r, uint64_t reserved_bytes,
					 struct store_space *out);

#endif
