/* attachment: the transitions of attachment.h, and the use of its wire. */
#include "consensus/client/client_int.h"

#include <stdio.h>
#include <stdlib.h>

static const uint8_t transitions[] = {
	[ATTACHMENT_DETACHED] = 1u << ATTACHMENT_ATTACHING,
	[ATTACHMENT_ATTACHING] = 1u << ATTACHMENT_ATTACHED | 1u << ATTACHMENT_CLOSING,
	[ATTACHMENT_ATTACHED] = 1u << ATTACHMENT_CLOSING,
	[ATTACHMENT_CLOSING] = 1u << ATTACHMENT_DETACHED,
};

void attachment_move(struct client *c, enum attachment_state to)
{
	struct attachment *a = &c->attachment;

	vs_assert(transitions[a->state] & 1u << to);
	vs_assert(!a->wire == (to == ATTACHMENT_DETACHED));
	for (const struct token *t = c->token; t < c->token + WIRE_TOKENS; t++)
		vs_assert(!t->in_flight || a->state == ATTACHMENT_ATTACHED);
	vs_assert(!c->lease.id && !c->lease.valid_ms);
	vs_assert(to != ATTACHMENT_ATTACHED ||
		  (a->history && a->began && a->began <= a->generation));
	a->state = to;
	cond_broadcast(&c->changed);
}

void client_disconnect(struct client *c, const char *why)
{
	if (!client_is_connected(c))
		return;
	snprintf(c->stats.problem, sizeof c->stats.problem, "%s: %s", c->stats.address, why);
	wire_cut(c->attachment.wire);
	/* An unmount still gives the other members their chance. */
	if (client_is_attached(c) && c->hurry_ms)
		c->hurry_ms = client_run_ms(c);
	c->lease.id = c->lease.valid_ms = 0;
	attachment_move(c, ATTACHMENT_CLOSING);
}

enum vs_err client_reject_reply(struct client *c)
{
	mutex_lock(&c->mutex);
	client_disconnect(c, "it sent a damaged or malformed reply");
	mutex_unlock(&c->mutex);
	return VS_ERR_BAD_FRAME;
}

void client_send(struct client *c, struct wire_message *m)
{
	struct wire *wire = c->attachment.wire;

	if (!wire) {
		free(m);
		return;
	}
	c->attachment.senders++;
	mutex_unlock(&c->mutex);
	wire_queue_unordered(wire, m); /* the member serves requests in any order */
	wire_flush(wire);
	mutex_lock(&c->mutex);
	if (!--c->attachment.senders && !c->attachment.wire)
		cond_broadcast(&c->changed);
}

void attachment_remember(struct client *c, bool all)
{
	struct client_memory *m = c->cfg.memory;

	if (!m)
		return;
	m->history = c->attachment.history;
	m->generation = c->attachment.generation;
	m->seen[!m->seen_copy] = c->attachment.seen;
	m->seen_copy ^= 1;
	if (all) {
		m->members[!m->members_copy] = c->status.members;
		m->members_copy ^= 1;
	}
	m->began = c->attachment.began;
}

/* No sequence number of an earlier process comes again. */
void attachment_recall(struct client *c)
{
	const struct client_memory *m = c->cfg.memory;

	if (!m || !m->began)
		return;
	c->attachment = (struct attachment){.history = m->history,
					    .generation = m->generation,
					    .began = m->began,
					    .seen = m->seen[m->seen_copy]};
	c->status.members = m->members[m->members_copy];
	c->sequence = m->generation << 40;
}
