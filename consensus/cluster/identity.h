/*
 * identity: the file "veristore.node", which ties a data directory to its cluster.  It is
 * local, outlives a rebuild of the store, and takes precedence over the options.
 *
 * Three things tell a directory from a replacement that has forgotten votes and entries (F41):
 *   store id     random; peers refuse an emptied directory, which has a new one
 *   stamp        the change time of an empty file made at each start; no file copy keeps it
 *   incarnation  a start counter (high half) and random bits.  Peers store the last one they
 *                saw and notice when the node does not remember it
 *
 * The file holds the record twice, at 0 and 8192, and is replaced by rename.  Little-endian:
 *    0 "VSNODE2\0"   8 u32 node   12 u32 flags   16 u64 cluster   24 u64 store
 *   32 u64 fenced_cluster   40 u64 stamp   48 u64 members_index   56 4 u64 incarnations
 *   88 32 peers: u32 id, u64 store, u64 incarnation
 *  728 founders, members, moved: each a u16 length and a membership (membership.h)
 *      u64 origin, u64 offered_origin
 * 8188 u32 CRC32C of the bytes before it
 * Version 1 ("VSNODE1\0") is still read: the first 32 bytes and their CRC32C.
 *
 * Thread rule: one writer, which holds the store's lock.
 */
#ifndef VS_CONSENSUS_IDENTITY_H
#define VS_CONSENSUS_IDENTITY_H

#include "consensus/raft/membership.h"
#include "engine/base/env.h"

#define IDENTITY_FILE "veristore.node"
#define IDENTITY_INCARNATIONS 4u
#define IDENTITY_PEERS 32u

enum identity_flag {
	IDENTITY_RESTORED = 1,   /* the directory is a copy and the node has not caught up */
	IDENTITY_FENCED = 2,     /* a peer has replaced the cluster by force */
	IDENTITY_FORCING = 4,    /* force-new-cluster has begun here and not finished */
	IDENTITY_ACTIVE = 8,     /* the node has taken part, so its store cannot be new */
	IDENTITY_LEGACY = 16,    /* from version 1: the founders are unknown */
	IDENTITY_TENTATIVE = 32, /* a founder that has met no peer: its options may still change */
	IDENTITY_CONFIRMED = 64, /* by confirm-move, and the node has not taken part since */
};

struct identity_peer {
	uint32_t id; /* 0: unused */
	uint64_t store, incarnation;
};

struct identity {
	uint32_t node, flags;
	uint64_t cluster;        /* 0: not learned yet */
	uint64_t store;          /* random, never 0 */
	uint64_t fenced_cluster; /* the cluster that this one replaced; 0: none */
	uint64_t stamp;
	uint64_t incarnations[IDENTITY_INCARNATIONS]; /* newest first; 0: none */
	struct identity_peer peers[IDENTITY_PEERS];   /* most recently started first */
	struct membership founders; /* the configuration at index 0; empty if the node joined */
	struct membership members;  /* the last one known committed, if members_index is not 0;
				       else those of fenced_cluster */
	uint64_t members_index;
	struct membership moved;         /* new addresses that are not in the log yet */
	uint64_t origin, offered_origin; /* see cluster_origin.h */
};

/* VS_ERR_NOENT: none yet; VS_ERR_CORRUPT_VALUE; VS_ERR_IO_READ. */
enum vs_err VS_MUST_USE identity_read(struct env *env, struct identity *out);
/* Write and make durable.  If id->store is 0, one is chosen.  VS_ERR_NOSPC, _IO_*. */
enum vs_err VS_MUST_USE identity_write(struct env *env, struct identity *id);

/* Whether the store is a file system of its own still, although it was started as a node. */
bool identity_is_standalone(const struct identity *id);
/* Whether force-new-cluster has run, and the new cluster has not yet. */
bool identity_awaits_takeover(const struct identity *id);
/* The newest membership that the file knows; may be empty.  Borrowed from id. */
const struct membership *identity_members(const struct identity *id);

/* Set IDENTITY_RESTORED in *id if the stamp shows that the files are copies.  VS_ERR_IO_*. */
enum vs_err VS_MUST_USE identity_check_stamp(struct env *env, struct identity *id);
/*
 * Write id with a new incarnation and stamp.  Peers accept the incarnation of a directory
 * marked IDENTITY_RESTORED whatever they saw before.  *id is unchanged on error.
 */
enum vs_err VS_MUST_USE identity_advance(struct env *env, struct identity *id);

/* What is known of a peer, or NULL.  Borrowed from id. */
const struct identity_peer *identity_peer(const struct identity *id, uint32_t node);
void identity_set_peer(struct identity *id, const struct identity_peer *peer);
/* Whether a node with these incarnations has forgotten the one that was seen. */
bool identity_rolled_back(const uint64_t incarnations[IDENTITY_INCARNATIONS], uint64_t seen);

#endif
