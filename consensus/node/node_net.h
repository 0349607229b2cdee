/*
 * node_net: the network interface of a node, and the requests that nodes exchange.
 *
 * Thread rule: the functions are called from any thread.
 */
#ifndef VS_CONSENSUS_NODE_NET_H
#define VS_CONSENSUS_NODE_NET_H

#include "consensus/raft/message.h"

#include <sys/uio.h>

/* The network as the node uses it.  Nothing blocks; false: dropped. */
struct node_net {
	/* entries and members of m are set; payload is m->data_len bytes, borrowed. */
	bool (*message)(void *arg, const struct raft_msg *m, const struct iovec *payload, int n);
	bool (*request)(void *arg, uint32_t to, uint16_t kind, uint64_t token,
			const struct iovec *body, int n);
	/* Add a peer or change its address; NULL: forget it. */
	void (*peer)(void *arg, uint32_t id, const char *addr);
	/*
	 * Within node_message: whether more has arrived from the same node.  If not,
	 * the thread that brings a message does the work that follows, when that is
	 * short.
	 */
	bool (*more)(void *arg);
	void *arg;
};

/* Kinds of requests between nodes. */
enum node_request_kind {
	NODE_PROPOSE = 1,         /* body: a payload; token: 1 if its data need not come back */
	NODE_REFUSE,              /* it does not lead; body: u64 session, u64 sequence */
	NODE_INFO,                /* the sender's report (node_gossip.h) */
	NODE_CHANGE,              /* body: u8 remove, a membership with the one member */
	NODE_TRANSFER_LEADERSHIP, /* body: u32 to */
	NODE_ANSWER,              /* token of the request; body: u32 error */
	NODE_JOIN,                /* body: address of the sender, who wants to be a member */
	NODE_WELCOME,             /* to who is one: u64 cluster id, u64 index, the membership */
	NODE_FETCH,               /* body: u64 index, u32 data_off of a chunk; maybe u32 off, len */
	NODE_CHUNK,               /* token of the request; body: its data, or nothing */
	NODE_SCRUB,               /* token: which one; the result is in NODE_INFO */
	NODE_TRANSFER_BASE, /* token: the base_index that a state transfer to the sender should have
			     */
	NODE_ANNOUNCE,      /* read leases: passed to node_config.lease_request */
	NODE_ANNOUNCED,
	NODE_REBUILD_ASK, /* these three go to node_config.rebuild_request (cluster_rebuild.c) */
	NODE_REBUILD_WAIT,
	NODE_REBUILD_GRANT,
	NODE_FETCH_ENTRY, /* body: u64 index, u64 term; NODE_CHUNK brings its payload */
	NODE_PROBE,       /* body: padding (node_links.h) */
	NODE_KEEP_EPOCH,  /* passed to node_config.lease_request */
	NODE_CALL_REPLY,  /* these two go to node_config.call_request (lease/call.h) */
	NODE_CALLBACK = NODE_CALL_REPLY + 3,
	NODE_FETCH_UNVERIFIED, /* as NODE_FETCH_ENTRY, but the payload may be damaged */
	NODE_JOIN_STANDBY,     /* as NODE_JOIN */
	NODE_REMOVED,          /* from the leader: the receiver's removal is committed */
	NODE_ACTIVITY,         /* passed to node_config.call_request (cluster_activity.h) */
	NODE_SEEN,             /* handled before the node (cluster_witness.c) */
};

#endif
