/*
 * replica_int: the state that replica.c (the interface of the file system) and replica_host.c (life
 * cycle and threads) share.
 */
#ifndef VS_CONSENSUS_REPLICA_INT_H
#define VS_CONSENSUS_REPLICA_INT_H

#include "consensus/replica_host.h"
#include "engine/base/thread.h"

#include <stdatomic.h>

struct replica {
	struct keyspace keyspace;
	struct replica_config config;
	struct store *store;
	struct cluster *cluster; /* NULL: a group of one */
	struct tier *tier;
	uint64_t session;
	_Atomic bool failed, read_only;

	txn_effect_fn observe;
	void *observe_arg;
	replica_recall_fn recall;
	void *recall_arg;

	struct mutex mutex;
	struct cond follow_cond, maintain_cond;
	bool stop GUARDED_BY(mutex);
	bool kick GUARDED_BY(mutex);
	bool unsynced GUARDED_BY(mutex); /* the follow thread has something to do */
	bool threads;
	pthread_t follow, maintain;
};

extern const struct keyspace_ops replica_keyspace_ops;

/* The store cannot go on.  The host is told once. */
void replica_fail(struct replica *r, enum vs_err err);

#endif
