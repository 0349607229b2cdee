/* call: requests: their tokens, waiting for a connection, and sending them to the next member. */
#include "consensus/client/client_int.h"

#include <stdlib.h>

#define PROPOSALS_MAX 16u /* in flight, as of any other kind */
#define READS_MAX 8u      /* without those that wait at the member, as for the tier */
#define ALL_READS_MAX 20u
#define URGENT_TOKENS 4u      /* stay free for what a recall needs */
#define TIER_MOVES_MS 120000u /* each member is tried once in that time */
#define READS_US 400000u      /* the reads in flight together occupy the link for about so long */
#define INFLIGHT_BYTES (WIRE_INFLIGHT_BYTES / 2)
#define CANCEL_POLL_MS 20u
#define POLL_MS 100u
#define HURRY_MS 5000u
#define MEMBER_FAULTS_MAX 3u /* then the fault is taken to be that of all members */

/* A call in progress. */
struct attempt {
	struct call *call;
	struct token *token;
	uint64_t began_ms;
	uint64_t incarnation; /* in which it was last sent; 0: never */
	uint32_t member_faults;
};

/* --- waiting --- */

static bool is_cancelled(struct client *c, const struct call *call) REQUIRES(c->mutex)
{
	bool cancelled;

	if (!call->cancel)
		return false;
	mutex_unlock(&c->mutex);
	cancelled = call->cancel->wanted(call->cancel->arg);
	mutex_lock(&c->mutex);
	return cancelled;
}

static bool is_overdue(struct client *c, struct attempt *a) REQUIRES(c->mutex)
{
	const uint64_t now = client_run_ms(c);

	/* Other threads wait for the one that fetches ids. */
	if (c->keeps_waiting && a->call->kind != WIRE_IDS && c->keeps_waiting(c->wait_arg))
		a->began_ms = now;
	/* The member's wait for the tier may have taken all of the time. */
	if (a->call->kind == WIRE_READ && a->began_ms < c->monitor.tier_moved_ms)
		a->began_ms = c->monitor.tier_moved_ms;
	return a->call->once || c->base.is_stranded || now >= a->began_ms + c->cfg.timeout_ms ||
	       (c->hurry_ms && now >= c->hurry_ms + HURRY_MS &&
		now >= c->hurry_ms + c->hurry_timeout_ms);
}

/* Wait once for a change.  While there is a member, its own timeouts bound every request. */
static enum vs_err VS_MUST_USE await_change(struct client *c, struct attempt *a) REQUIRES(c->mutex)
{
	if (!client_is_attached(c) && is_overdue(c, a))
		return VS_ERR_NO_QUORUM;
	(void)cond_wait_ms(&c->changed, &c->mutex, a->call->cancel ? CANCEL_POLL_MS : POLL_MS);
	return is_cancelled(c, a->call) ? VS_ERR_INTR : VS_OK;
}

/* --- tokens --- */

static size_t body_len(const struct call *call)
{
	size_t len = call->data.len;

	for (uint32_t i = 0; i < CALL_PARTS; i++)
		len += call->part[i].len;
	return len;
}

/* NULL: the call has to wait. */
static struct token *take_token(struct client *c, struct call *call)
{
	const uint32_t most = call->urgent              ? WIRE_TOKENS
			      : call->kind == WIRE_READ ? READS_MAX
							: PROPOSALS_MAX;
	struct token *free_token = NULL;
	uint32_t same_kind = 0, slow_reads = 0, taken = 0;
	size_t bytes = 0;

	for (struct token *t = c->token; t < c->token + RENEWAL_TOKEN; t++) {
		if (t->call || t->in_flight) {
			same_kind += t->kind == call->kind;
			slow_reads += t->kind == WIRE_READ && t->is_slow;
			taken++;
			bytes += t->bytes;
		} else if (!free_token) {
			free_token = t;
		}
	}
	if (call->kind == WIRE_READ && same_kind < ALL_READS_MAX)
		same_kind -= slow_reads;
	if (!free_token || same_kind >= most ||
	    (!call->urgent && taken + URGENT_TOKENS >= RENEWAL_TOKEN) ||
	    (call->data.len && bytes + body_len(call) > INFLIGHT_BYTES))
		return NULL;
	free_token->call = call;
	free_token->is_slow = false;
	free_token->kind = call->kind;
	free_token->bytes = body_len(call);
	return free_token;
}

/* Replies come in order, so on a slow link every other request waits for the reads before it. */
uint32_t client_read_limit(struct client *c)
{
	uint64_t bytes, reads = 1;

	mutex_lock(&c->mutex);
	for (const struct token *t = c->token; t < c->token + RENEWAL_TOKEN; t++)
		reads += t->in_flight && t->kind == WIRE_READ;
	bytes = c->monitor.link_bytes * READS_US / (c->monitor.link_us + 1) / reads;
	mutex_unlock(&c->mutex);
	if (bytes < READ_PIECE_MIN)
		return READ_PIECE_MIN;
	return bytes < WIRE_READ_MAX ? (uint32_t)(bytes - bytes % CHECKSUM_BLOCK) : WIRE_READ_MAX;
}

/* --- one attempt --- */

static struct wire_message *encode(const struct call *call)
{
	struct wire_message *m =
		wire_message_new((uint8_t)call->kind,
				 body_len(call) - call->data.len + sizeof call->nonblock_ms);

	if (!m)
		return NULL;
	for (uint32_t i = 0; i < CALL_PARTS; i++)
		writer_bytes(&m->body, call->part[i].p, call->part[i].len);
	if (wire_message_add_data(&m, call->data)) {
		free(m);
		return NULL;
	}
	return m;
}

static void note_sending(const struct client *c, struct outcome *o, uint32_t slot,
			 uint64_t sequence)
{
	o->began = c->attachment.began;
	o->slot = slot;
	o->sequence = sequence;
	o->state = OUTCOME_SENT;
}

static void note_result(struct outcome *o, enum vs_err err)
{
	if (o->state != OUTCOME_SENT)
		return;
	if (err == VS_ERR_COND || err == VS_ERR_TOOBIG || err == VS_ERR_DELEGATED ||
	    vs_err_class(err) == VS_CLASS_SPACE)
		o->state = OUTCOME_NO_EFFECT;
	else
		o->state = err ? OUTCOME_UNKNOWN : OUTCOME_APPLIED;
}

void client_settle(struct client *c, struct outcome *o)
{
	if (o->state != OUTCOME_SENT)
		return;
	vs_assert(o->slot < WIRE_TOKENS);
	mutex_lock(&c->mutex);
	if (o->began != c->attachment.began)
		o->state = OUTCOME_UNKNOWN;
	else if (c->token[o->slot].sequence == o->sequence)
		o->state = OUTCOME_APPLIED;
	else
		o->state = OUTCOME_NO_EFFECT;
	mutex_unlock(&c->mutex);
}

/* Takes m.  VS_OK without a reply: the connection has ended. */
static enum vs_err VS_MUST_USE exchange(struct client *c, struct attempt *a, struct wire_message *m)
	REQUIRES(c->mutex)
{
	struct call *call = a->call;
	/* A read of the wire cannot be cancelled, and a recall must not wait for a long send. */
	const bool receives = !call->cancel && body_len(call) < READ_PIECE_MIN &&
			      wire_try_turn(c->attachment.wire);

	vs_assert(client_is_attached(c) && a->token->call == call);
	vs_assert(!a->token->in_flight && !call->reply);
	vs_assert(!call->sequence || !a->incarnation ||
		  (a->incarnation == replica_incarnation(&c->base) &&
		   a->token->sequence != call->sequence)); /* C21 */
	if (call->nonblock_ms)
		writer_le32(&m->body, call->nonblock_ms);
	m->token = (uint32_t)(a->token - c->token);
	if (call->outcome)
		note_sending(c, call->outcome, m->token, call->sequence);
	a->token->in_flight = true;
	a->token->sent_ms = client_now_ms(c);
	a->incarnation = replica_incarnation(&c->base);
	if (!c->monitor.is_alert)
		cond_signal(&c->wake);
	c->monitor.is_alert = true;
	c->stats.requests += call->kind != WIRE_SPACE;
	client_send(c, m);
	if (receives)
		client_receive_reply(c, a->token);
	while (a->token->in_flight) {
		if (!call->cancel)
			cond_wait(&a->token->replied, &c->mutex);
		else if (!cond_wait_ms(&a->token->replied, &c->mutex, CANCEL_POLL_MS) &&
			 is_cancelled(c, call))
			return VS_ERR_INTR;
	}
	return VS_OK;
}

/* Count a move away from a member that cannot read the tier.  False: the others could not either.
 */
static bool count_tier_move(struct client *c) REQUIRES(c->mutex)
{
	struct monitor *m = &c->monitor;

	if (client_run_ms(c) > m->tier_moved_ms + TIER_MOVES_MS)
		m->tier_moves = 0;
	if (m->tier_moves + 1 >= c->status.members.count)
		return false;
	m->tier_moves++;
	m->tier_moved_ms = client_run_ms(c);
	return true;
}

/* Whether another member may do better.  is_current: the client is still with the one that failed.
 */
static bool is_member_fault(struct client *c, struct attempt *a, bool is_current) REQUIRES(c->mutex)
{
	const enum vs_err status = a->call->reply->status;

	if (status == VS_ERR_TIER_DOWN || status == VS_ERR_TIER_REFUSED)
		return ++a->member_faults < c->status.members.count &&
		       (!is_current || count_tier_move(c));
	/* These pass, so the call goes on until its timeout. */
	if (status == VS_ERR_NO_QUORUM || status == VS_ERR_INTR || status == VS_ERR_NOMEM ||
	    status == VS_ERR_MFILE)
		return true;
	return (vs_err_class(status) == VS_CLASS_FATAL || status == VS_ERR_DIVERGED ||
		status == VS_ERR_CORRUPT_PAGE) &&
	       ++a->member_faults < MEMBER_FAULTS_MAX;
}

/* For a call that was sent before the present attachment. */
static bool has_taken_effect(const struct attempt *a)
{
	return a->call->sequence && a->token->sequence == a->call->sequence;
}

/* VS_ERR_CHANGED: try again. */
static enum vs_err VS_MUST_USE try_once(struct client *c, struct attempt *a, struct wire_message *m)
	REQUIRES(c->mutex)
{
	struct call *call = a->call;
	enum vs_err err = VS_OK;
	uint64_t generation;
	bool is_current;

	while (!err && !(client_is_attached(c) && (a->token || (a->token = take_token(c, call)))))
		err = await_change(c, a);
	if (!err && a->incarnation && has_taken_effect(a)) {
		call->index = a->token->index;
		wire_message_free(m);
		return VS_OK;
	}
	/* The end of a session takes the outcome of its proposals with it. */
	if (!err && a->incarnation &&
	    (is_overdue(c, a) ||
	     (call->sequence && a->incarnation != replica_incarnation(&c->base))))
		err = VS_ERR_NO_QUORUM;
	if (!err && call->incarnation && call->incarnation != replica_incarnation(&c->base))
		err = VS_ERR_LOST;
	if (err) {
		wire_message_free(m);
		return err;
	}
	generation = c->attachment.generation;
	err = exchange(c, a, m);
	if (err || !call->reply)
		return err ? err : VS_ERR_CHANGED;
	is_current = generation == c->attachment.generation && client_is_attached(c);
	if (!is_member_fault(c, a, is_current))
		return call->reply->status == VS_ERR_CHANGED ? VS_ERR_BAD_FRAME
							     : call->reply->status;
	if (is_current)
		client_disconnect(c, vs_err_text(call->reply->status));
	free(call->reply);
	call->reply = NULL;
	return VS_ERR_CHANGED;
}

enum vs_err client_call(struct client *c, struct call *call)
{
	struct attempt a = {.call = call};
	struct wire_message *m = encode(call);
	enum vs_err err;

	call->reply = NULL;
	if (!m)
		return VS_ERR_NOMEM;
	mutex_lock(&c->mutex);
	a.began_ms = client_run_ms(c);
	while ((err = try_once(c, &a, m)) == VS_ERR_CHANGED && (m = encode(call)))
		;
	if (call->outcome) /* before another call can use the slot */
		note_result(call->outcome, err);
	if (a.token) {
		vs_assert(a.token->call == call);
		a.token->call = NULL;
		cond_broadcast(&c->changed);
	}
	mutex_unlock(&c->mutex);
	return err == VS_ERR_CHANGED ? VS_ERR_NO_QUORUM : err;
}
