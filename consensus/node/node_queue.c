#include "consensus/node/node_queue.h"

#include "engine/base/assert.h"

#include <stdlib.h>

#define BATCH_BYTES (MESSAGE_DATA_MAX / 4)

struct node_queue {
	struct payload *head, **tail;
	uint64_t bytes;
	/* The batch that is being proposed. */
	struct payload *payload[RAFT_PROPOSE_MAX];
	struct raft_entry entry[RAFT_PROPOSE_MAX];
};

struct node_queue *node_queue_new(void)
{
	struct node_queue *q = calloc(1, sizeof *q);

	if (q)
		q->tail = &q->head;
	return q;
}

static void drop_first(struct node_queue *q)
{
	struct payload *p = q->head;

	vs_assert(p && q->bytes >= p->len);
	q->head = p->next;
	if (!q->head)
		q->tail = &q->head;
	q->bytes -= p->len;
	payload_drop(p);
}

void node_queue_free(struct node_queue *q)
{
	while (q && q->head)
		drop_first(q);
	free(q);
}

void node_queue_push(struct node *n, struct payload *p)
{
	struct node_queue *q = n->queue;

	payload_take(p);
	p->next = NULL;
	*q->tail = p;
	q->tail = &p->next;
	q->bytes += p->len;
}

bool node_queue_is_empty(const struct node *n)
{
	return !n->queue->head;
}

uint64_t node_queue_bytes(const struct node *n)
{
	return n->queue->bytes;
}

struct node_entries node_queue_batch(struct node *n, struct raft_event *ev)
{
	struct node_queue *q = n->queue;
	uint32_t count = 0, origin = 0;
	uint64_t bytes = 0;
	bool alone = true;

	vs_assert(q->head);
	for (struct payload *p = q->head; p && count < RAFT_PROPOSE_MAX; p = p->next) {
		if (count && bytes + p->len > BATCH_BYTES)
			break;
		bytes += p->len;
		if (p->origin && p->origin != origin)
			origin = alone ? p->origin : 0;
		alone &= !p->origin;
		q->entry[count] = (struct raft_entry){.type = RAFT_ENTRY_DATA, .len = p->len};
		q->payload[count++] = p;
	}
	*ev = (struct raft_event){.type = RAFT_PROPOSE,
				  .u.propose = {.entries = q->entry,
						.count = count,
						.alone = alone,
						.origin = origin}};
	return (struct node_entries){q->payload, n->st.last + 1, count};
}

void node_queue_pop(struct node *n, uint32_t count)
{
	while (count--)
		drop_first(n->queue);
}

void node_queue_clear(struct node *n)
{
	while (n->queue->head)
		drop_first(n->queue);
}
