/*
 * mesh: a group of nodes in one process: real replicas with their threads, on
 * disks in memory (env_mem), with a network of queues that can be cut.
 *
 * Thread rule: one thread builds, kills, starts and takes down; cutting and the
 * counters are thread-safe.
 */
#ifndef VS_TESTS_MESH_H
#define VS_TESTS_MESH_H

#include "consensus/client/client.h"
#include "consensus/replica/replica_host.h"
#include "tests/lib/env_mem.h"

#define MESH_NODES 5u
#define MESH_MOUNTS 7u /* the ids above MESH_NODES are network clients */

/* A client is started, entered, cut off and killed like a node, but only when the owner asks. */
static inline bool mesh_is_client(uint32_t id)
{
	return id > MESH_NODES;
}

struct mesh;

struct mesh_config {
	uint32_t count;              /* nodes 1..count are the first members */
	uint32_t timeout_ms;         /* of calls; 0: 60 s */
	uint32_t lease_ms;           /* see cluster_config */
	uint32_t absent_ms;          /* see node_config; 0: half a second */
	uint32_t segment_bytes;      /* 0: 1 MiB */
	uint32_t chunk_bytes;        /* 0: 64 KiB */
	uint32_t client_cache_bytes; /* 0: 1 MiB */
	uint64_t seed;               /* of disks and network */
	bool one_address;            /* clients are given one, and learn the others */
	bool scrubs;                 /* nodes scrub when they are asked to, as the daemon does */
	bool heals; /* likewise, they rebuild a damaged store, also when they start */
	/*
	 * What stands on a node: made when it is up, ended when no call is under way
	 * any more.  May be NULL.
	 */
	void (*up)(void *arg, uint32_t id);
	void (*down)(void *arg, uint32_t id);
	/* The node cannot go on; NULL: then the program ends, unless its disk is off. */
	void (*failed)(void *arg, uint32_t id, enum vs_err err);
	/* Sees each message of the Raft core that leaves a node, and what nodes log.  May be NULL.
	 */
	void (*sent)(void *arg, const struct raft_msg *msg);
	void (*news)(void *arg, uint32_t id, const char *text);
	/* The tier's options for a node that starts.  It may be NULL, and so may its result. */
	const struct tier_config *(*tier)(void *arg, uint32_t id);
	void *arg;
};

/* Nodes 1..count, started, on empty disks. */
struct mesh *mesh_new(uint32_t count, uint32_t timeout_ms);
/* The same; *out is set before `up` is called. */
void mesh_new_with(const struct mesh_config *config, struct mesh **out);
void mesh_free(struct mesh *m);

struct replica *mesh_replica(struct mesh *m, uint32_t id);
struct env_mem *mesh_disk(struct mesh *m, uint32_t id);

/* For the next start of a client: the node that it tries first, and what its certificate allows. */
void mesh_prepare_client(struct mesh *m, uint32_t id, uint32_t member, bool read_only);
/* From its next connection on, its certificate names that volume_tag. */
void mesh_confine_client(struct mesh *m, uint32_t id, uint64_t volume);
struct client *mesh_client(struct mesh *m, uint32_t id);
/* For further clients, which share the links and the clock of client id. */
struct client_config mesh_client_config(struct mesh *m, uint32_t id, uint32_t member);

/* Nothing comes or goes (cut), or all does again. */
void mesh_cut(struct mesh *m, uint32_t id, bool cut);

/* How what goes from one node to another travels. */
struct mesh_link {
	bool cut;
	uint32_t lost, twice;  /* of 1000 */
	uint32_t late_ms;      /* at most; late ones overtake each other */
	uint32_t delay_ms;     /* of every message, in addition */
	uint32_t mtu;          /* longer messages are lost; 0: no limit */
	uint32_t bytes_per_ms; /* between nodes, or of each stream of a client; 0: no limit */
};
void mesh_set_link(struct mesh *m, uint32_t from, uint32_t to, const struct mesh_link *l);
/*
 * The connection breaks in the middle of the next frame.  As with the transport that frame is
 * lost with all that are still on their way, and both ends hear of it.
 */
void mesh_break(struct mesh *m, uint32_t from, uint32_t to);

/*
 * The replica of a node that is up, which then stays until mesh_leave; else NULL.  In a
 * program with coop.h the thread belongs to the node meanwhile.
 */
struct replica *mesh_enter(struct mesh *m, uint32_t id);
void mesh_leave(struct mesh *m, uint32_t id);

/*
 * The power of the node fails, or its process ends as by kill -9; then it is down until it is
 * started.
 */
void mesh_kill(struct mesh *m, uint32_t id, enum env_mem_crash mode);
void mesh_kill_process(struct mesh *m, uint32_t id);
void mesh_start(struct mesh *m, uint32_t id);
/* The same on a disk that may fail meanwhile; after an error the node is down. */
enum vs_err VS_MUST_USE mesh_try_start(struct mesh *m, uint32_t id);
/* How often a node that could not run has replaced its store (mesh_config.heals). */
uint32_t mesh_heals(struct mesh *m);
bool mesh_is_up(struct mesh *m, uint32_t id);

/*
 * A node that is down gets an empty disk, and with it another number in the group, under
 * which somebody has to make it a member.  The functions here go on calling it id.
 */
void mesh_replace(struct mesh *m, uint32_t id);
uint32_t mesh_member(struct mesh *m, uint32_t id);

/* Copy the disk of a node, as after a kill if it runs; and put that copy back, if there is one. */
void mesh_save_disk(struct mesh *m, uint32_t id);
bool mesh_restore_disk(struct mesh *m, uint32_t id);
/* Whether the node's next starts have a cluster= option that lists only itself. */
void mesh_claim_alone(struct mesh *m, uint32_t id, bool alone);

/*
 * Wait until the node has a whole copy of the others' state, as when it was away
 * longer than the log reaches (half a second), and have its replica replace its store.
 * With mesh_config.up, whose user expects a new session, the node is stopped and started instead.
 */
void mesh_renew(struct mesh *m, uint32_t id);
/* The node ends in order. */
void mesh_stop(struct mesh *m, uint32_t id);
/* Whether the replacement of its store is due. */
bool mesh_wants_renewal(struct mesh *m, uint32_t id);

/* Who leads, as a node sees it that is not cut; waits for one. */
uint32_t mesh_leader(struct mesh *m);

/*
 * Add delta to counter `name` through node id; the errors of replica_propose.
 * VS_ERR_STOPPED or _NO_QUORUM when the node is down or goes down: it may have happened.
 */
enum vs_err VS_MUST_USE mesh_add(struct mesh *m, uint32_t id, const char *name, int64_t delta);
/* Write bytes of data that nobody needs, and take a checkpoint: the log drops its beginning. */
void mesh_fill(struct mesh *m, uint32_t id, uint32_t bytes);
/* The counter as of now through node id, 0 when nobody added to it. */
enum vs_err VS_MUST_USE mesh_value(struct mesh *m, uint32_t id, const char *name, int64_t *out);

#endif
