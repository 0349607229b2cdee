/*
 * change: the objects that a transaction changes, as far as read leases are concerned.
 *
 * Thread rule: no shared state.
 */
#ifndef VS_CONSENSUS_LEASE_CHANGE_H
#define VS_CONSENSUS_LEASE_CHANGE_H

#include "engine/store/keyspace.h"

struct lease_change {
	uint64_t id;
	uint64_t dir;      /* the directory where it loses a name; 0: none; or LEASE_ACL */
	bool is_delegated; /* to the proposer, so no other mount reads it without a barrier */
};
#define LEASE_ACL UINT64_MAX /* its ACL changes, which a kernel keeps as long as its name */

/* Those of one transaction. */
struct lease_changes {
	struct lease_changes *next;
	uint32_t count;
	struct lease_change v[];
};

/* The caller frees *out.  VS_ERR_NOMEM, and the errors of a read. */
enum vs_err VS_MUST_USE lease_changes_new(struct keyspace *ks, const struct txn *t,
					  struct lease_changes **out);
/* Set is_delegated where t is conditional on a delegation (delegation_txn_require). */
void lease_changes_note_delegated(struct lease_changes *c, const struct txn *t);
/* Take c out of the list, if it is there. */
void lease_changes_remove(struct lease_changes **list, const struct lease_changes *c);
/* Clear *object if the list changes that object, and *names if it loses a name there. */
void lease_changes_uncover(const struct lease_changes *list, uint64_t id, bool *object,
			   bool *names);

#endif
