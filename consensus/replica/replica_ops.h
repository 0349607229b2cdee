/*
 * replica_ops: what an implementation of replica.h provides; see the functions of the same names.
 */
#ifndef VS_CONSENSUS_REPLICA_OPS_H
#define VS_CONSENSUS_REPLICA_OPS_H

#include "consensus/replica/replica.h"

#include <stdatomic.h>

struct replica_ops {
	uint64_t (*expiries)(struct replica *r); /* NULL: sessions_lost */
	bool (*has_leader)(struct replica *r);
	uint64_t (*mono_ns)(struct replica *r);
	int64_t (*grace_ns)(struct replica *r);
	enum vs_err (*ids)(struct replica *r, uint64_t volume, struct replica_ids *out);
	uint64_t (*last_index)(struct replica *r);
	void (*sync_async)(struct replica *r, struct sync_waiter *w);
	enum vs_err (*barrier)(struct replica *r);
	enum vs_err (*snapshot_open)(struct replica *r, uint64_t id, struct keyspace **out);
	bool (*has_tier)(struct replica *r);
	bool (*chunk_is_evicted)(struct replica *r, uint64_t index, uint32_t data_off);
	enum vs_err (*describe_chunks)(struct replica *r, struct chunk_status *chunks,
				       uint32_t count);
	void (*set_observer)(struct replica *r, replica_observer_fn observe, void *arg);
	enum vs_err (*ask)(struct replica *r, uint64_t session, struct bytes callback,
			   uint32_t alive_ms, uint8_t *answer);
	enum vs_err (*each_mount)(struct replica *r, replica_mount_fn each, void *arg);
	void (*set_answer)(struct replica *r, replica_answer_fn answer, void *arg);
	void (*lease_attach)(struct replica *r, uint32_t lease_ms, replica_recall_fn recall,
			     void *arg);
	void (*lease_detach)(struct replica *r);
	struct replica_cover (*lease_covers)(struct replica *r, uint64_t id);
	enum vs_err (*lease_barrier)(struct replica *r, uint64_t id,
				     const struct vs_cancel *cancel);
	enum vs_err (*space)(struct replica *r, struct replica_space *out);
	enum vs_err (*majority_space)(struct replica *r, struct replica_space *out);
	enum vs_err (*capacity)(struct replica *r, uint64_t reserved_bytes,
				struct replica_capacity *out);
	bool (*frees_space)(struct replica *r, uint64_t id);
	bool (*wait_for_space)(struct replica *r);
	uint64_t (*returning_bytes)(struct replica *r);
	uint64_t (*dead_counter)(struct replica *r);
	void (*kick)(struct replica *r);
	void (*snapshot_close)(struct keyspace *view);
	uint32_t (*feature_level)(struct replica *r);
	/* NULL with a store. */
	void (*set_wait_policy)(struct replica *r, bool (*keeps_waiting)(void *arg), void *arg);
	/* Whether every member can read split blocks. */
};

/* Implementations embed this as their first member.  Only the atomics change once it is open. */
struct replica {
	const struct replica_ops *ops;
	struct keyspace keyspace;
	uint64_t session, volume;
	uint32_t chunk_bytes;
	bool clustered, remote;
	_Atomic bool read_only, is_stranded;
	_Atomic uint64_t sessions_lost;
	_Atomic int64_t dead_floor; /* the dead counter at which nothing would be reclaimable */
};

#endif
