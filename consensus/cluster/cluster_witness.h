/*
 * cluster_witness: notices a disk that was rolled back, which looks unchanged from within.
 *
 * Each member tells the others how far its disk has the committed log.  They remember that, and
 * tell it back before every vote.  A member that has less than it once told is a copy, and restarts
 * as one (raft.h, "Restored disks").  The body of NODE_SEEN is four little-endian u64: the sender's
 * incarnation and index, then the receiver's as the sender remembers them.
 *
 * If nobody who knew was running, the others may have lost committed entries.  So each member also
 * notes the last entry that it has applied, and looks for it in the log after a start.  If it is
 * gone, the member stores 'S' "cluster-loss": u8 version (1), u32 node, u64 Unix ns.
 *
 * The file "veristore.seen" is overwritten in place, and never synced: an older or damaged
 * part just knows less.  Each part is u32 version (1), u64 store id, its contents, and a CRC32C.
 *     0   u64 term, u64 index of the last applied entry
 *   512   16 times u32 node, u64 incarnation, u64 index
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_CLUSTER_WITNESS_H
#define VS_CONSENSUS_CLUSTER_WITNESS_H

#include "engine/store/keyspace.h"

#define WITNESS_FILE "veristore.seen"
#define WITNESS_LOSS_LEVEL 6u

struct witness_loss {
	uint32_t node;    /* that had applied the lost entries; 0: none are lost */
	uint64_t when_ns; /* when it noticed */
};

/* The last loss that nobody has confirmed. */
struct witness_loss witness_loss_get(struct keyspace *ks);
/* Forget it.  VS_ERR_NOENT: there is none; and the errors of a proposal. */
enum vs_err VS_MUST_USE witness_loss_confirm(struct keyspace *ks);

#endif
