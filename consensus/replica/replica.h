/*
 * replica: the replicated state as the file system sees it.
 *
 * This is the only interface between fs/ and the layers below it, and it hands out nothing of
 * theirs but keyspaces.  A replica has a store (replica_host.h), or is a network client of one
 * that has (client/client.h).  On a client, any read may wait for the network.
 *
 * Without a cluster, a proposal is ordered and applied in the calling thread, and reads are always
 * current.  In a cluster, a proposal returns when a majority has it and this node has applied it.
 * A read may then miss what other nodes have committed, unless it follows a barrier or the read
 * lease covers its object.  A call that finds no majority returns VS_ERR_NO_QUORUM.
 *
 * Thread rule: thread-safe.  The host may have its users pause while the replica replaces its
 * store; the replica, its keyspace and its session stay the same.
 */
#ifndef VS_CONSENSUS_REPLICA_H
#define VS_CONSENSUS_REPLICA_H

#include "consensus/wire/replica_mount.h"
#include "engine/base/callback.h"
#include "engine/store/chunk_status.h"
#include "engine/store/keyspace.h"

#define REPLICA_DATA_MAX (8u << 20) /* bytes of txn.data */

struct replica;

/* --- properties; none of these blocks --- */

/* The session of this mount, which owns its pending and unlinked objects and its locks. */
uint64_t replica_session(struct replica *r);
/*
 * It rises when a client's session has ended and begun again.  A proposal of an earlier
 * txn.incarnation then fails with VS_ERR_LOST.  Always 1 with a store.
 */
uint64_t replica_incarnation(struct replica *r);
/* How often the session has ended while the mount ran.  On a member it may rise by more. */
uint64_t replica_expiries(struct replica *r);
bool replica_clustered(const struct replica *r);
/* Whether it is a network client, for which reading all keys is out of the question. */
bool replica_is_remote(const struct replica *r);
/* The volume that a client is confined to, and outside which all keys are absent; or 0. */
uint64_t replica_volume(const struct replica *r);
/* Whether a proposal can be expected to finish soon.  Always true without a cluster. */
bool replica_has_leader(struct replica *r);
/* Whether waiting is futile, because a client finds only another history, or no volume. */
bool replica_is_stranded(struct replica *r);
/* For so long a call that waits ignores handled signals.  A client outlasts a restart too. */
uint32_t replica_interrupt_ms(const struct replica *r);
/* Background work that adds or deletes anything asks this first. */
bool replica_is_read_only(struct replica *r);
/*
 * The level whose formats may be written (docs/upgrade.md): the latest without a cluster.  Each
 * feature compares it with its own level.  It never falls, and does not block.
 */
uint32_t replica_feature_level(struct replica *r);
/* Whether background work may discard what has expired: it is writable, and its state current. */
bool replica_may_discard(struct replica *r);
/* The largest chunk: a power of two that never changes. */
uint32_t replica_chunk_bytes(struct replica *r);
/* The clock of leases.  It keeps running while the machine is suspended. */
uint64_t replica_mono_ns(struct replica *r);
/*
 * The clock of the time that other nodes get to react to a change.  It stops while this process is
 * suspended, and runs at a fifth of its speed while a mount is away or behind but has a session.
 */
int64_t replica_grace_ns(struct replica *r);

/* --- reading and changing --- */

/* The present state.  The pointer is valid as long as the replica. */
struct keyspace *replica_keyspace(struct replica *r);

/* The ids that may have been given out so far.  Each node gives out those of its own blocks. */
struct replica_ids {
	uint64_t end;                    /* above all whose node's changes are visible here */
	uint64_t unused_from, unused_to; /* not these: this node will give them out next */
};
enum vs_err VS_MUST_USE replica_ids(struct replica *r, uint64_t volume, struct replica_ids *out);

/*
 * As keyspace_propose.  On VS_OK the change survives kill -9, but not yet a power loss.
 * VS_ERR_DELEGATED: it names an object of a holder that does not answer, and has not happened.
 */
enum vs_err VS_MUST_USE replica_propose(struct replica *r, const struct txn *t,
					struct txn_result *out);
/* The index of the latest transaction that is visible here. */
uint64_t replica_last_index(struct replica *r);
/* Wait until index is durable. */
enum vs_err VS_MUST_USE replica_sync(struct replica *r, uint64_t index);
/* Call w->done when w->index is durable: from this call, or from the thread that is syncing. */
void replica_sync_async(struct replica *r, struct sync_waiter *w);

/* Return when reads see everything that was acknowledged on any node before the call. */
enum vs_err VS_MUST_USE replica_barrier(struct replica *r);

/*
 * Open named snapshot id as a read-only keyspace; close it before a pause.  Once the snapshot is
 * deleted, reads fail with VS_ERR_STALE, as this function does.  VS_ERR_NOMEM.
 */
enum vs_err VS_MUST_USE replica_snapshot_open(struct replica *r, uint64_t id,
					      struct keyspace **out);
void replica_snapshot_close(struct replica *r, struct keyspace *view); /* may be NULL */

/* Whether file data goes to an object store tier. */
bool replica_has_tier(struct replica *r);
/* Whether reading a chunk needs the object store tier. */
bool replica_chunk_is_evicted(struct replica *r, uint64_t index, uint32_t data_off);
/*
 * Fill in chunks[0..count), whose ids are set.  A client gets what its member knows.
 * VS_ERR_NOTSUP: that member may be too old to tell.
 */
enum vs_err VS_MUST_USE replica_describe_chunks(struct replica *r, struct chunk_status *chunks,
						uint32_t count);
/*
 * Shorten *len to the bytes from off of a content that precede any chunk which is known to be
 * damaged or in a lost pack.  Another copy may make up for it.
 */
enum vs_err VS_MUST_USE replica_clip_to_intact(struct replica *r, uint64_t content, uint64_t off,
					       uint64_t *len);
/* Allow split blocks (keys.h) for good.  Errors as of a proposal. */
enum vs_err VS_MUST_USE replica_allow_split_blocks(struct replica *r);

/* --- changes by other nodes --- */

/*
 * Report the effects of each transaction that another node committed, in log order.  observe runs
 * in the thread that applies, so it must be quick and must not propose.  After this returns, the
 * previous observer is not called any more.  observe may be NULL.
 *
 * A client hears only about objects whose records it has read: of the first change after each read,
 * and always of a hold, a changed ACL and a moved directory.  A NULL effect says that some were
 * missed, and that the records have to be read again.
 *
 * A record that another node has failed to write may be reported too, as a refused
 * TXN_NEEDS_RECORD.  That is a hint for fairness, and can be left out.
 */
typedef void (*replica_observer_fn)(void *arg, const struct txn_effect *effect);
void replica_set_observer(struct replica *r, replica_observer_fn observe, void *arg);

/*
 * Ask the file system that has this session.  VS_ERR_NOENT: no answer came soon.  A member repeats
 * the callback for alive_ms to a client that is attached but slow, and then gives VS_ERR_TIMEOUT.
 * It gives VS_ERR_BUSY for a client that may be moving to another member.
 */
enum vs_err VS_MUST_USE replica_ask(struct replica *r, uint64_t session, struct bytes callback,
				    uint32_t alive_ms, uint8_t *answer);
/* Call each for all other mounts, on members and on clients, and return its first error. */
enum vs_err VS_MUST_USE replica_each_mount(struct replica *r, replica_mount_fn each, void *arg);

/* Answer for this session, like the observer but in a thread of the network.  May be NULL. */
typedef uint8_t (*replica_answer_fn)(void *arg, struct bytes callback);
void replica_set_answer(struct replica *r, replica_answer_fn answer, void *arg);

/*
 * A client asks `keeps_waiting` in each thread that waits for a member, and does not count the time
 * towards the call's timeout while it says yes.  It must not block.  It may be NULL.
 */
void replica_set_wait_policy(struct replica *r, bool (*keeps_waiting)(void *arg), void *arg);

/* --- the read lease; in a cluster only.  lease/lease.h states the protocol. --- */

/* An object that is about to change. */
struct replica_recall {
	uint64_t id;
	uint64_t dir; /* the directory where it loses a name; 0: none; or REPLICA_RECALL_ACL */
};
#define REPLICA_RECALL_ACL UINT64_MAX /* a kernel keeps an ACL as long as the name */

/*
 * Withdraw what was derived from an object that the lease no longer covers.  False: not done
 * yet; it is called again.  It may block and propose only for this node's own changes, for
 * which it runs in the proposing thread.  It is not called for an own txn.visible.
 */
typedef bool (*replica_recall_fn)(void *arg, const struct replica_recall *what, bool own);

/* Hold a lease whenever it is used.  Not concurrently with detach. */
void replica_lease_attach(struct replica *r, uint32_t lease_ms, replica_recall_fn recall,
			  void *arg);
/* Stop using the lease.  Returns when no recall is under way. */
void replica_lease_detach(struct replica *r);

struct replica_cover {
	bool object;       /* reads see every committed change of the object */
	bool names;        /* they see at least every loss of one of its names */
	uint64_t until_ms; /* until then (replica_mono_ns), a recall precedes any further change */
	/* It differs after any absence of the session (object_absence.h).  0: there is no lease. */
	uint64_t presence;
	uint64_t lease; /* while both stay the same, an object is covered until its recall */
};
/* Does not block; counts as a use of the lease.  id may be 0. */
struct replica_cover replica_lease_covers(struct replica *r, uint64_t id);
/*
 * A barrier that also renews the lease.  If object id exists outside /.recovered, it may leave out
 * the changes of all others; pass 0 for everything.  cancel may be NULL.  VS_ERR_INTR.
 */
enum vs_err VS_MUST_USE replica_lease_barrier(struct replica *r, uint64_t id,
					      const struct vs_cancel *cancel);

/* The objects that t would change in ks, for a mount that recalls them itself (txn.visible). */
struct replica_recalls {
	uint32_t count;
	struct replica_recall v[];
};
/* The caller frees *out.  VS_ERR_NOMEM, and the errors of a read. */
enum vs_err VS_MUST_USE replica_list_recalls(struct keyspace *ks, const struct txn *t,
					     struct replica_recalls **out);

/* --- space --- */

/* What can be written now.  In a cluster it is no more than the fullest node has. */
struct replica_space {
	uint64_t total_bytes; /* used and available */
	uint64_t avail_bytes;
	uint64_t sure_bytes;   /* the part that is certain to be there for file data */
	uint64_t costly_bytes; /* see store_space; 0 on a client */
};
enum vs_err VS_MUST_USE replica_space(struct replica *r, struct replica_space *out);
/*
 * The same for the fullest majority: the voter with the most space in it counts.  The
 * space of removed files counts as available.
 */
enum vs_err VS_MUST_USE replica_majority_space(struct replica *r, struct replica_space *out);
/* As object_frees_space.  False if a client's member cannot tell. */
bool replica_frees_space(struct replica *r, uint64_t id);

/* The figures of statfs(2). */
struct replica_capacity {
	uint64_t total_bytes, avail_bytes; /* with the object store tier, if there is one */
	uint64_t metadata_bytes;           /* available for records and names */
	uint64_t objects;
};
/* reserved_bytes are taken off what is available. */
enum vs_err VS_MUST_USE replica_capacity(struct replica *r, uint64_t reserved_bytes,
					 struct replica_capacity *out);

/* Space is short.  True after a brief wait if the tier, or leaving a node out, may end that. */
bool replica_wait_for_space(struct replica *r);
/*
 * An upper estimate of the space that comes back within the grace period without this mount's
 * help: of removed files, of what other members have yet to free, and on a client of dead bytes.
 * A removed file counts even if it is still open.  Without a cluster, only a deleted snapshot
 * counts. REPLICA_WITHHELD: some comes back when a backup or transfer ends, which is advancing.
 */
#define REPLICA_WITHHELD UINT64_MAX
uint64_t replica_returning_bytes(struct replica *r);
/* It grows by at least the bytes that die inside chunks; on a client, only by its own writes. */
uint64_t replica_dead_counter(struct replica *r);
/* When that counter had this value, compaction could still free so many bytes.  For the clients. */
void replica_set_reclaimable(struct replica *r, uint64_t dead_counter, uint64_t bytes);
/* Collect garbage soon. */
void replica_kick(struct replica *r);

#endif
