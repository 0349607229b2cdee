/*
 * witness: reservations, which keep a lease holder's promise when its lease is revoked.
 *
 * A holder may acknowledge a create before it proposes it, because others recall the directory
 * first.  But if it stalls, they revoke its lease and could take the name.  So a create
 * is first reserved, as in CURP (Park and Ousterhout, NSDI 2019):
 *
 *   1. The holder sends the transaction to every member.  Each keeps it in memory, unless it has
 *      applied the lease's revocation, until it applies the creation of the object.
 *   2. The create is acknowledged when a majority keeps it.
 *   3. Before a writer removes a revoked holder, it collects that lease's reservations from a
 *      majority that has applied the revocation, and proposes them.  No other change commits
 *      meanwhile.
 *
 * A holder that gives up a reserved create abandons its lease, so that step 3 follows at once.
 *
 * A lookup anywhere has to find the name (P4).  So a lease does not cover a directory in which
 * another party has a reservation, and step 2 also waits until every lease holder has recalled it.
 *
 * The others also write each to a file, without a sync (witness_file.h).  So one is lost only if
 * its holder stalls while the other members of its majority lose power.  A thread of the witness
 * writes and then replies, so a slow disk delays only those replies.
 *
 * A client outlives its member, so for its reservations the member does not count in the majority.
 *
 *   NODE_RESERVE  a reservation; the reply is u8 1: kept and recalled, else 0
 *   NODE_COLLECT  u32 holder, u64 joined, u64 epoch; the reply is the reservations, or absent
 *   reservation   u64 joined, u64 sequence, u64 index, u64 object, u16 slot, u16 length,
 *                 u64 session, transaction
 *
 * Thread rule: thread-safe, but for new, start, stop and free.
 */
#ifndef VS_CONSENSUS_WITNESS_H
#define VS_CONSENSUS_WITNESS_H

#include "consensus/lease/call.h"
#include "consensus/lease/lease.h"
#include "consensus/lease/roster.h"
#include "consensus/node/node.h"

#define WITNESS_SLOTS 512u
#define WITNESS_OWN_SLOTS 128u /* the others are for the node's clients */

struct witness;

/* Call before the node applies anything, and free it after the node.  NULL: out of memory. */
struct witness *witness_new(struct env *env, struct store *s, struct node *n, struct calls *calls,
			    struct lease *lease, uint64_t session);
/* VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE witness_start_thread(struct witness *w);
/* Call while the lease and the network still exist.  w may be NULL. */
void witness_stop_thread(struct witness *w);
void witness_free(struct witness *w);

/*
 * Reserve t, which creates the object, under this node's lease `joined`.  It replaces the earlier
 * reservation in that slot, which is of the same object or has a known outcome.
 * False: no majority keeps it.
 */
bool witness_reserve(struct witness *w, uint64_t party, uint64_t joined, uint32_t slot,
		     uint64_t object, const struct txn *t);
/* Whether another party has a reservation in the directory, under a lease that is in the roster. */
bool witness_has_create(struct witness *w, const struct roster *roster, uint64_t party,
			uint64_t dir);
/*
 * Step 3 for a holder that is revoked in r.  session: the present one of that node; nobody would
 * remove the pending files of an earlier one.  Errors of a proposal.
 */
enum vs_err VS_MUST_USE witness_recover(struct witness *w, const struct roster *r,
					const struct roster_holder *h, uint64_t session);

/* Call for each transaction that took effect, in log order. */
void witness_applied(struct witness *w, const struct log_record *rec);
/* Handle NODE_RESERVE and NODE_COLLECT.  Malformed requests are ignored. */
void witness_on_reserve(struct witness *w, uint32_t from, uint64_t token, struct bytes body);
void witness_on_collect(struct witness *w, uint32_t from, uint64_t token, struct bytes body);

#endif
