#include "consensus/node/node_reads.h"

#include "engine/base/assert.h"

#include <stdlib.h>

enum round_state { ROUND_IDLE, ROUND_OPEN, ROUND_REFUSED };

struct node_reads {
	enum round_state state;
	uint64_t begun, wanted, done; /* round numbers */
	uint64_t index;
	uint64_t requests;
};

struct node_reads *node_reads_new(void)
{
	return calloc(1, sizeof(struct node_reads));
}

uint64_t node_reads_request(struct node *n)
{
	struct node_reads *r = n->reads;

	r->requests++;
	/* The open round does not count: it began before this call. */
	r->wanted = r->begun + 1;
	return r->wanted;
}

bool node_reads_is_done(const struct node *n, uint64_t round)
{
	return n->reads->done >= round;
}

uint64_t node_reads_index(const struct node *n)
{
	return n->reads->index;
}

uint64_t node_reads_requested(const struct node *n)
{
	return n->reads->requests;
}

bool node_reads_begin_round(struct node *n, struct raft_event *ev)
{
	struct node_reads *r = n->reads;

	if (r->state != ROUND_IDLE || r->wanted <= r->done || n->failed)
		return false;
	r->state = ROUND_OPEN;
	*ev = (struct raft_event){.type = RAFT_READ, .u.read.token = ++r->begun};
	return true;
}

void node_reads_cancel_round(struct node *n)
{
	if (n->reads->state == ROUND_OPEN)
		n->reads->state = ROUND_IDLE;
}

void node_reads_end_round(struct node *n, const struct raft_read_answer *a)
{
	struct node_reads *r = n->reads;

	vs_assert(a->token == r->begun);
	r->state = a->ok ? ROUND_IDLE : ROUND_REFUSED;
	if (!a->ok)
		return;
	r->done = a->token;
	r->index = a->index;
	cond_broadcast(&n->cond.progress);
}

void node_reads_retry(struct node *n)
{
	if (n->reads->state == ROUND_REFUSED)
		n->reads->state = ROUND_IDLE;
}
