/*
 * raft_rejoin: a node whose disk may be an old copy (raft.h, "Restored disks").
 *
 *   REJOIN_NONE --- disk is in doubt ---> REJOIN_ISOLATED --- leader is proven current ---+
 *        ^                                                                                |
 *        +--------------- has that leader's whole log --- REJOIN_CATCHING_UP <------------+
 */
#include "consensus/raft/raft_int.h"

void rejoin_begin(struct raft *r)
{
	r->rejoin = REJOIN_ISOLATED;
	r->rejoin_request = r->nonce + ++r->read_seq;
	r->rejoin_vote_term = 0;
}

/* The new era makes the leader forget what this node acknowledged before. */
static void begin_catch_up(struct raft *r, struct raft_update *up)
{
	r->rejoin = REJOIN_CATCHING_UP;
	r->rejoin_index = UINT64_MAX;
	r->hard.era++;
	raft_write_hard(r, up);
}

/*
 * The node has forgotten which terms it saw, so the sender may have been deposed.  A read
 * index that a majority confirms without this node proves otherwise.
 */
static void ask_for_proof(struct raft *r, struct raft_update *up, const struct raft_msg *m)
{
	struct raft_msg *request = raft_send(r, up, m->from, MESSAGE_READ);

	request->flags = MESSAGE_RESTORED;
	request->ctx = r->rejoin_request;
	if (m->era > r->hard.era) {
		r->hard.era = m->era;
		raft_write_hard(r, up);
	}
}

bool rejoin_accepts(struct raft *r, struct raft_update *up, const struct raft_msg *m)
{
	bool current = m->type == MESSAGE_HEARTBEAT && m->era == r->hard.era;

	/* A heartbeat commits only entries that this node has acknowledged. */
	if (current && m->commit > r->trail.last && r->rejoin != REJOIN_ISOLATED)
		rejoin_begin(r);
	if (current && r->rejoin == REJOIN_CATCHING_UP && m->index < r->rejoin_index)
		r->rejoin_index = m->index;
	if (r->rejoin != REJOIN_ISOLATED)
		return true;
	/* A leader elected since the restore needs no proof. */
	if (r->rejoin_vote_term == m->term && r->hard.vote == m->from) {
		begin_catch_up(r, up);
		return true;
	}
	elect_follow(r, up, m->term, 0);
	elect_timer(r);
	if (m->type == MESSAGE_HEARTBEAT)
		ask_for_proof(r, up, m);
	return false;
}

void rejoin_on_read_resp(struct raft *r, struct raft_update *up, const struct raft_msg *m)
{
	if (r->rejoin == REJOIN_ISOLATED && r->role == RAFT_FOLLOWER &&
	    m->ctx == r->rejoin_request && !(m->flags & MESSAGE_REJECT))
		begin_catch_up(r, up);
}

void rejoin_advance(struct raft *r)
{
	if (r->role == RAFT_LEADER ||
	    (r->rejoin == REJOIN_CATCHING_UP && repl_ackable(r) >= r->rejoin_index))
		r->rejoin = REJOIN_NONE;
}
