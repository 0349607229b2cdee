/*
 * node_boot: creates the Raft core, and restores it from the store's checkpoint and log.
 *
 * Thread rule: the node's mutex, before node_start.
 */
#ifndef VS_CONSENSUS_NODE_BOOT_H
#define VS_CONSENSUS_NODE_BOOT_H

#include "consensus/node/node_int.h"

#define NODE_HEARTBEATS 10u /* in one election_ms */

/* Set n->raft, also after most errors.  nonce: see raft_boot.  VS_ERR_NOMEM, _CONFIG, _CORRUPT_*.
 */
enum vs_err VS_MUST_USE node_boot(struct node *n, const struct replog_boot *b, uint64_t nonce)
	REQUIRES(n->mutex);

#endif
