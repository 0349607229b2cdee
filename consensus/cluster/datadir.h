/*
 * datadir: operations on the data directory of a cluster member that is not running.
 *
 * Each takes the store's lock while it works, and fails with VS_ERR_LOCKED if a daemon has it.
 *
 * Thread rule: one thread.
 */
#ifndef VS_CONSENSUS_DATADIR_H
#define VS_CONSENSUS_DATADIR_H

#include "consensus/cluster/identity.h"

struct datadir_info {
	struct identity identity;
	struct membership members; /* the newest configuration; empty if unknown */
	uint64_t last_index;
	bool is_standby;
	/* Of a standby: it has all that was committed age_ms ago, unless it has never caught up. */
	bool has_age;
	uint64_t age_ms;
};

/* Writes nothing.  VS_ERR_NOENT: not a member's directory; and the errors of store_open. */
enum vs_err VS_MUST_USE datadir_inspect(struct env *env, struct datadir_info *out);

/* The same without the store and its lock, so a daemon may run.  last_index is UINT64_MAX. */
enum vs_err VS_MUST_USE datadir_peek(struct env *env, struct datadir_info *out);

/*
 * Call before opening a store for writing outside a cluster.  VS_ERR_CONFIG: it is one of
 * several replicas, and `why` (cap bytes) says what to do instead.
 */
enum vs_err VS_MUST_USE datadir_check_standalone(struct env *env, char *why, size_t cap);

/*
 * Make this node the only member of a new cluster, with every entry of its log applied.
 * The other members are revoked, and fenced when they contact it.  Repeatable after a crash.
 * The caller has made sure that their majority does not run (takeover.h).
 */
enum vs_err VS_MUST_USE datadir_force_new_cluster(struct env *env);

/* Use these addresses from the next start on.  The leader then writes them to the log. */
enum vs_err VS_MUST_USE datadir_readdress(struct env *env, const struct membership *addresses);

/* Declare that this copy holds everything that the node ever acknowledged. */
enum vs_err VS_MUST_USE datadir_confirm_move(struct env *env);

#endif
