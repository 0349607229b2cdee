/*
 * lease_int: the state that holder.c and writer.c share, all under one mutex.
 *
 *   NODE_ANNOUNCE   u64 epoch, then {u64 id, u64 dir} for each change
 *   NODE_ANNOUNCED  u8 1: marked and recalled; 0: marked, ask again
 *   NODE_KEEP_EPOCH u32 milliseconds for which the receiver should not begin a new epoch
 */
#ifndef VS_CONSENSUS_LEASE_INT_H
#define VS_CONSENSUS_LEASE_INT_H

#include "consensus/lease/lease.h"
#include "consensus/lease/roster.h"
#include "engine/base/run_clock.h"
#include "engine/base/thread.h"

#define LEASE_ELSEWHERE UINT64_MAX /* in place of a party: another node */
#define LEASE_SLOT_BITS 12u
#define LEASE_CHANGE_LEN 16u
#define LEASE_EPOCH_MS 500u /* marks that cost barriers are cleared this often */
#define LEASE_WATCH_MS 25u  /* between two looks at the other holders */

struct lease_slot {
	uint64_t id, epoch;
};

/* Objects that collide in a slot make its id 0, which marks all objects of the slot. */
struct lease_mark {
	uint64_t id, epoch;
	uint64_t party; /* the only one that has marked it, or LEASE_ELSEWHERE */
};

struct lease_marks {
	struct lease_mark objects[1u << LEASE_SLOT_BITS], names[1u << LEASE_SLOT_BITS];
};

struct lease {
	struct lease_config cfg;
	struct mutex mutex;
	struct cond wake;     /* of the holder's thread */
	struct cond answered; /* an acknowledgement came, or the last recall ended */
	struct lease_stats stats;
	struct run_clock clock;
	bool stop;

	struct roster roster; /* as last read from the replica */
	uint64_t roster_ms;   /* when this epoch was first read */

	/* The holder. */
	lease_recall_fn recall; /* NULL: detached */
	void *recall_arg;
	uint32_t recalls; /* under way */
	uint32_t lease_ms, backoff_ms;
	uint64_t joined; /* of the lease in use; 0: none */
	/* A lease that joined in this epoch or before must be revoked; a join lowers it. */
	uint64_t abandoned;
	uint64_t valid_ms, used_ms, retry_ms;
	uint64_t ended_ms;      /* no earlier lease of this node was used after this */
	uint64_t keep_epoch_ms; /* a slow writer needs the epoch to last until then */
	uint64_t leave_ms;      /* when lease_detach may return the lease; 0: it is not waiting */
	bool mark_hit;          /* a read found a mark in this epoch */
	bool running;
	_Atomic bool has_applied; /* a transaction, since the thread last waited */
	_Atomic bool is_resting;  /* the thread waits for one */
	pthread_t thread;
	/* Apart, so that a party's own marks never widen those that hold for it. */
	struct lease_marks remote, local;

	/* The writer. */
	struct lease_changes *proposed; /* this node's transactions without an outcome */
	struct exchange *exchanges;
	uint64_t token;
	struct lease_slot announced[1u << LEASE_SLOT_BITS]; /* a collision replaces the slot */
};

static inline uint32_t lease_slot_of(uint64_t id)
{
	return (uint32_t)(id * 0x9e3779b97f4a7c15u >> (64 - LEASE_SLOT_BITS));
}

static inline uint64_t lease_now(const struct lease *l)
{
	return store_mono_ns(l->cfg.store) / 1000000 + 1;
}

/* The clock for judging other nodes: it leaves out this node's own suspensions. */
static inline uint64_t lease_run_ms(struct lease *l) REQUIRES(l->mutex)
{
	return run_clock_read(&l->clock, lease_now(l), 4 * LEASE_WATCH_MS);
}

/* Read the roster from the replica; *since_ms (may be NULL): when its epoch was first read. */
enum vs_err VS_MUST_USE lease_read_roster(struct lease *l, struct roster *out, uint64_t *since_ms)
	EXCLUDES(l->mutex);
/* Mark a change for all parties but the one that makes it. */
void lease_mark(struct lease *l, uint64_t party, const struct lease_change *c, uint64_t epoch)
	REQUIRES(l->mutex);
/* Recall that change.  Releases the mutex meanwhile.  False: not done yet. */
bool lease_recall(struct lease *l, uint64_t party, bool visible, const struct lease_change *c)
	REQUIRES(l->mutex);
/* Commit the revocation of h, unless the roster is no longer r. */
enum vs_err VS_MUST_USE lease_revoke(struct lease *l, const struct roster *r,
				     struct roster_holder h) EXCLUDES(l->mutex);
/* Wait until a revoked lease, if there is one, has run out, and remove its holder. */
enum vs_err VS_MUST_USE lease_remove_revoked(struct lease *l) EXCLUDES(l->mutex);
/* As the leader, end the lease of a holder that is silent, if there is one. */
enum vs_err VS_MUST_USE lease_expire_silent(struct lease *l) EXCLUDES(l->mutex);
void lease_keep_epoch(struct lease *l, uint32_t ms) EXCLUDES(l->mutex);
void lease_on_announce(struct lease *l, uint32_t from, uint64_t token, struct bytes body)
	EXCLUDES(l->mutex);

#endif
