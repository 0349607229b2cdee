/*
 * Whole copies of the state (engine/transfer/transfer.h) on their way between nodes, for
 * one whose missing entries have left the log.  One thread does it: reading and
 * storing a copy takes long.
 *
 * Sending: the core asks for the piece at an offset (MESSAGE_SNAPSHOT); the
 * thread reads on in the stream of a pinned checkpoint.  One peer at a time;
 * the core asks again for the others.
 *
 * Receiving: pieces go into a new store in a directory of its own.  When it is
 * complete this node ends: it gets the hard state, which must not be forgotten
 * (F01), then a mark that makes it count, and the owner starts again from it.
 * A crash before the mark leaves the old store in force, after it the new one.
 *
 * Resuming (F70): within the lives of both nodes the core goes on at its offset.  After
 * a restart or a change of leader the stream begins again; the receiver answers its first
 * piece with NODE_TRANSFER_BASE, and the next attempt leaves out the data that it has.
 */
#include "consensus/node/node_int.h"

#include "engine/base/assert.h"
#include "engine/store/install.h"
#include "engine/store/store_tier.h"
#include "engine/transfer/transfer.h"

#include <stdlib.h>

#define CACHE_BYTES (8u << 20) /* of the store that is being made; keys come in order */
#define SMALL_SEGMENTS 4u
#define IDLE_MS 10000u /* a peer that is silent for so long makes room for another */

struct node_copy {
	/* Asked for by the core; guarded by the node's mutex. */
	bool wanted;
	uint32_t refused;  /* a peer whose piece could not be read */
	bool unfit;        /* nor will it be: another node has to lead */
	uint64_t unfit_ms; /* when that was last tried */
	uint32_t base_for; /* the last NODE_TRANSFER_BASE */
	uint64_t base;
	struct raft_msg msg;
	struct membership members;
	/* Came in; likewise. */
	uint8_t *piece;
	uint32_t piece_len;
	uint64_t piece_off;
	struct raft_snapshot from;
	uint32_t sender;
	uint64_t piece_ms, piece_applied; /* when it came; or the start of this life */
	bool complete, rebuild;
	bool remains, discard; /* of a copy may be there; they are of no use any more */

	/* The thread's. */
	uint32_t to;
	uint64_t index, next; /* next: where the stream goes on */
	struct store_pin *pin;
	struct transfer_export *out;
	uint64_t chunk_off;
	size_t chunk_len;
	bool last;
	uint8_t *chunk;
	struct env *env;
	struct transfer_import *in;
	bool begun;              /* it has taken bytes */
	uint64_t have;           /* its base */
	struct frame_head head;  /* of its stream */
	struct replog_hard hard; /* for the import; set before it is finished */
};

enum vs_err node_copy_new(struct node *n)
{
	n->copy = calloc(1, sizeof *n->copy);
	if (!n->copy)
		return VS_ERR_NOMEM;
	n->copy->remains = true;
	n->copy->piece_applied = n->applied;
	n->copy->chunk = malloc(NODE_COPY_CHUNK);
	return n->copy->chunk ? VS_OK : VS_ERR_NOMEM;
}

static void close_out(struct node *n, struct node_copy *c)
{
	if (c->out)
		transfer_export_close(c->out);
	if (c->pin)
		store_unpin(n->store, c->pin);
	c->out = NULL;
	c->pin = NULL;
	c->to = 0;
}

static void close_in(struct node_copy *c, bool save)
{
	if (c->begun && save)
		transfer_import_save(c->in);
	transfer_import_close(c->in);
	c->in = NULL;
	c->begun = false;
}

void node_copy_free(struct node *n)
{
	struct node_copy *c = n->copy;

	if (!c)
		return;
	close_out(n, c);
	close_in(c, true);
	install_close(c->env);
	free(c->piece);
	free(c->chunk);
	free(c);
	n->copy = NULL;
}

/* --- sending --- */

static bool is_sent_to(struct node *n, uint32_t id) REQUIRES(n->mutex)
{
	struct raft_peer_status p[MEMBERS_MAX];

	for (uint32_t i = raft_peers(n->raft, p); i--;)
		if (p[i].id == id)
			return p[i].snapshot_index && n->now_ms - p[i].contact_ms < IDLE_MS;
	return false;
}

void node_copy_send(struct node *n, const struct raft_msg *m)
{
	struct node_copy *c = n->copy;

	/* The maintenance thread does this too, but it may be waiting for this very peer. */
	if (!c->wanted && c->to && !is_sent_to(n, c->to))
		close_out(n, c);
	if (c->wanted || (c->to && c->to != m->to) || !is_sent_to(n, m->to))
		return;
	c->msg = *m;
	c->members = *m->members;
	c->msg.members = &c->members;
	c->wanted = true;
	cond_signal(&n->copy_cond);
}

void node_copy_base(struct node *n, uint32_t id, uint64_t index)
{
	n->copy->base_for = id;
	n->copy->base = index;
}

void node_copy_tend(struct node *n)
{
	struct node_copy *c = n->copy;
	struct raft_event ev = {.type = RAFT_SNAPSHOT_ABORTED, .u.aborted.target = c->refused};

	/* a pin keeps the segments of its checkpoint from being freed (F72) */
	if (!c->wanted && c->to && !is_sent_to(n, c->to))
		close_out(n, c);
	/* the log has helped after all */
	if (c->remains && n->applied > c->piece_applied && n->now_ms - c->piece_ms > IDLE_MS) {
		c->remains = false;
		c->discard = true;
		cond_signal(&n->copy_cond);
	}
	/* not at once: the core would offer the same checkpoint again, and again */
	c->refused = 0;
	if (ev.u.aborted.target)
		(void)node_step(n, &ev, NULL);
	/* nor this: the next one may be no better */
	if (c->unfit && n->now_ms - c->unfit_ms >= n->cfg.election_ms) {
		c->unfit = false;
		c->unfit_ms = n->now_ms;
		(void)node_step(n, &(struct raft_event){.type = RAFT_TRANSFER}, NULL);
	}
}

/* Begin the stream of the present checkpoint for who asked. */
static enum vs_err open_out(struct node *n, struct node_copy *c, const struct raft_msg *m,
			    uint64_t base)
{
	enum vs_err err = VS_OK;

	if (c->index != m->index)
		close_out(n, c);
	transfer_export_close(c->out);
	c->out = NULL;
	if (!c->pin)
		err = store_pin(n->store, false, &c->pin);
	if (!err && store_pin_index(c->pin) != m->index)
		err = VS_ERR_STALE; /* there is a newer one */
	if (!err)
		err = transfer_export_open(n->store, c->pin,
					   &(struct transfer_export_config){.base_index = base,
									    .keep_tier = true},
					   &c->out);
	if (!err && m->offset)
		err = transfer_export_skip(c->out, m->offset);
	c->to = m->to;
	c->index = m->index;
	c->next = m->offset;
	c->chunk_len = 0;
	return err;
}

/* Make c->chunk the piece that is asked for. */
static enum vs_err read_piece(struct node *n, struct node_copy *c, const struct raft_msg *m,
			      uint64_t base)
{
	bool goes_on = m->offset && c->out && c->index == m->index;
	enum vs_err err = VS_OK;

	if (goes_on && c->chunk_off == m->offset)
		return VS_OK; /* the last one again */
	if (!goes_on || c->next != m->offset)
		err = open_out(n, c, m, base);
	if (!err)
		err = transfer_export_read(c->out, c->chunk, NODE_COPY_CHUNK, &c->chunk_len);
	c->chunk_off = m->offset;
	c->next = m->offset + c->chunk_len;
	c->last = c->chunk_len < NODE_COPY_CHUNK;
	return err;
}

static void refuse(struct node *n, uint32_t to, enum vs_err err) REQUIRES(n->mutex)
{
	n->copy->refused = to;
	n->copy->unfit = err != VS_ERR_STALE && err != VS_ERR_RANGE;
	if (n->copy->unfit)
		node_say(n, NODE_NEWS_DISK,
			 "cannot read the snapshot for node %u (%s); giving up leadership", to,
			 vs_err_text(err));
}

static void send_piece(struct node *n, struct node_copy *c) REQUIRES(n->mutex)
{
	struct raft_msg m = c->msg;
	uint64_t base = c->base_for == m.to && c->base <= m.index ? c->base : 0;
	struct iovec iov;
	enum vs_err err;

	mutex_unlock(&n->mutex);
	err = read_piece(n, c, &m, base);
	if (err)
		close_out(n, c);
	mutex_lock(&n->mutex);
	c->wanted = false;
	if (err) {
		refuse(n, m.to, err);
		return;
	}
	if (!m.offset)
		node_say(n, NODE_NEWS_TRANSFER,
			 "snapshot transfer to node %u started at index %llu", m.to,
			 (unsigned long long)m.index);
	/* if this node leads no more, it is a message that comes late */
	m.data_len = (uint32_t)c->chunk_len;
	m.flags = c->last ? MESSAGE_DONE : 0;
	iov = (struct iovec){c->chunk, c->chunk_len};
	(void)n->cfg.net.message(n->cfg.net.arg, &m, &iov, 1);
}

/* --- receiving --- */

void node_copy_take(struct node *n, struct bytes payload)
{
	struct raft_event ev = {.type = RAFT_SNAPSHOT_ABORTED, .u.aborted.target = n->cfg.id};
	struct node_copy *c = n->copy;

	if (c->piece || !(c->piece = malloc(payload.len + 1))) {
		/* the leader begins again */
		(void)node_step(n, &ev, NULL);
		return;
	}
	if (payload.len) /* the last piece may be empty */
		memcpy(c->piece, payload.p, payload.len);
	c->piece_len = (uint32_t)payload.len;
	c->piece_off = n->up.store_offset;
	c->from = n->up.incoming;
	c->sender = n->st.leader;
	c->piece_ms = n->now_ms;
	c->piece_applied = n->applied;
	c->remains = true;
	c->discard = false;
	cond_signal(&n->copy_cond);
}

void node_copy_install(struct node *n)
{
	n->copy->complete = true;
	cond_signal(&n->copy_cond);
}

/* A copy that was coming in is given up. */
static enum vs_err discard(struct node *n, struct node_copy *c)
{
	close_in(c, false);
	return install_discard(n->cfg.env);
}

static enum vs_err open_place(struct node *n, struct node_copy *c)
{
	return c->env ? VS_OK : install_begin(n->cfg.env, &c->env);
}

/* An import that has taken nothing yet; with what an earlier one left, if that is of use. */
static enum vs_err open_in(struct node *n, struct node_copy *c)
{
	enum vs_err err = open_place(n, c);
	struct transfer_import_config ic = {.env = c->env,
					    .hard = &c->hard,
					    .cache_bytes = CACHE_BYTES,
					    .resume = true};

	close_in(c, true);
	if (err ||
	    (!transfer_import_open(&ic, &c->in) && transfer_import_base(c->in) <= c->from.index))
		return err;
	ic.resume = false;
	err = discard(n, c);
	return err ? err : transfer_import_open(&ic, &c->in);
}

/* A copy found no room and is discarded: whether it would fit without the old store (P7). */
static bool store_is_in_the_way(struct node *n, const struct frame_head *h)
{
	uint64_t need = h->counters.live_bytes;
	struct env_space disk = {0};
	struct store_stats st;

	store_stats(n->store, &st);
	/* With a tier, little more than the metadata is sent. */
	if (store_tier_active(n->store, NULL))
		need = st.tree.used_pages * TREE_PAGE;
	(void)!n->cfg.env->ops->space(n->cfg.env, &disk);
	/* the vote goes with it for a while: too dear for a small one */
	return st.log.segments > SMALL_SEGMENTS && need < disk.total_bytes &&
	       need < disk.free_bytes + st.log.segments * st.segment_bytes;
}

/* VS_ERR_STALE: the stream has to begin again, with c->in's base. */
static enum vs_err store_piece(struct node *n, struct node_copy *c)
{
	enum vs_err err;

	if (!c->piece_off) {
		err = frame_head_peek(bytes_of(c->piece, c->piece_len), &c->head);
		if (!err)
			err = open_in(n, c);
		if (err)
			return err;
		c->have = transfer_import_base(c->in);
		c->begun = c->head.base_index == c->have;
	}
	if (!c->begun)
		return VS_ERR_STALE;
	err = transfer_import_write(c->in, c->piece, c->piece_len);
	if (err)
		(void)!discard(n, c);
	return err;
}

static void take_piece(struct node *n, struct node_copy *c) REQUIRES(n->mutex)
{
	struct raft_event ev = {.type = RAFT_SNAPSHOT_ABORTED, .u.aborted.target = n->cfg.id};
	bool in_the_way;
	enum vs_err err;

	mutex_unlock(&n->mutex);
	err = store_piece(n, c);
	in_the_way = err == VS_ERR_NOSPC && store_is_in_the_way(n, &c->head);
	mutex_lock(&n->mutex);
	free(c->piece);
	c->piece = NULL;
	if (!err) {
		ev = (struct raft_event){.type = RAFT_SNAPSHOT_STORED,
					 .u.stored = {.index = c->from.index,
						      .term = c->from.term,
						      .id = c->from.id,
						      .offset = c->piece_off + c->piece_len}};
		if (!c->piece_off)
			node_say(n, NODE_NEWS_TRANSFER, "snapshot transfer at index %llu %s",
				 (unsigned long long)c->from.index,
				 c->head.base_index ? "resumed" : "started");
	} else if (err != VS_ERR_STALE) {
		node_say(n, NODE_NEWS_TRANSFER, "cannot store the snapshot%s: %s",
			 in_the_way ? " beside the old store" : "", vs_err_text(err));
		c->rebuild |= in_the_way;
	} else {
		(void)n->cfg.net.request(n->cfg.net.arg, c->sender, NODE_TRANSFER_BASE, c->have,
					 NULL, 0);
	}
	(void)node_step(n, &ev, NULL);
	node_settle(n, false);
}

static struct replog_hard stored(const struct raft_hard *h)
{
	return (struct replog_hard){.term = h->term,
				    .vote = h->vote,
				    .era = h->era,
				    .damage_to = h->damage_to,
				    .damage_term = h->damage_term};
}

/* The hard state for a store that lacks entries which this node may have acknowledged. */
static struct replog_hard damaged(const struct node *n)
{
	struct replog_hard hard = stored(&n->st.hard);

	hard.era++;
	hard.damage_term = hard.term;
	if (n->st.last > hard.damage_to)
		hard.damage_to = n->st.last;
	return hard;
}

static enum vs_err finish(struct node *n, struct node_copy *c)
{
	struct transfer_import_result result;
	enum vs_err err = transfer_import_finish(c->in, &result);

	close_in(c, false);
	if (err)
		(void)!discard(n, c);
	return err ? err : install_complete(c->env);
}

static enum vs_err make_empty(struct node *n, const struct replog_hard *hard)
{
	struct store_stats st;

	store_stats(n->store, &st);
	return install_empty(n->cfg.env,
			     &(struct store_config){.chunk_bytes = st.chunk_bytes,
						    .segment_bytes = st.segment_bytes},
			     hard);
}

/*
 * An empty store, marked as one that lost what it had acknowledged: the core
 * then takes part in no vote until the others have filled it (raft.h, "Damage").
 */
static void begin_anew(struct node *n, struct node_copy *c) REQUIRES(n->mutex)
{
	struct replog_hard hard;
	enum vs_err err;

	if (n->cfg.drain) {
		mutex_unlock(&n->mutex);
		n->cfg.drain(n->cfg.arg);
		mutex_lock(&n->mutex);
	}
	c->rebuild = false;
	node_retire(n);
	hard = damaged(n);
	mutex_unlock(&n->mutex);
	err = discard(n, c);
	if (!err)
		err = make_empty(n, &hard);
	mutex_lock(&n->mutex);
	if (err)
		node_say(n, NODE_NEWS_TRANSFER, "cannot create an empty store: %s",
			 vs_err_text(err));
	else
		node_say(n, NODE_NEWS_TRANSFER, "rebuilding this node from its peers");
	n->cfg.renew(n->cfg.arg);
}

bool node_copy_rebuild(struct node *n)
{
	if (membership_voters(raft_members(n->raft)) < 2)
		return false;
	n->copy->rebuild = true;
	cond_signal(&n->copy_cond);
	return true;
}

enum vs_err node_rebuild(struct node *n)
{
	bool will;

	mutex_lock(&n->mutex);
	will = node_copy_rebuild(n);
	mutex_unlock(&n->mutex);
	return will ? VS_OK : VS_ERR_NOTSUP;
}

/* From here on this node says nothing more, so the hard state is final. */
static void install(struct node *n, struct node_copy *c) REQUIRES(n->mutex)
{
	uint64_t term = 0;
	enum vs_err err;

	c->complete = false;
	node_retire(n);
	/* entries behind the copy go with the old store, though they may continue it (F68) */
	(void)raft_term_of(n->raft, c->from.index, &term);
	c->hard = term == c->from.term ? damaged(n) : stored(&n->st.hard);
	mutex_unlock(&n->mutex);
	err = finish(n, c);
	mutex_lock(&n->mutex);
	if (err)
		node_say(n, NODE_NEWS_TRANSFER, "cannot install the snapshot: %s",
			 vs_err_text(err));
	else
		node_say(n, NODE_NEWS_TRANSFER,
			 "the snapshot at index %llu is complete: it takes the place of the store",
			 (unsigned long long)c->from.index);
	/* without a copy it starts again, too, and asks for another */
	n->cfg.renew(n->cfg.arg);
}

static void discard_remains(struct node *n, struct node_copy *c) REQUIRES(n->mutex)
{
	c->discard = false;
	mutex_unlock(&n->mutex);
	(void)!discard(n, c); /* else at the next start */
	mutex_lock(&n->mutex);
}

bool node_copy_some(struct node *n)
{
	struct node_copy *c = n->copy;

	/* somebody waits for it in the middle of a read */
	if (node_fetch_serve(n))
		return true;
	if (c->rebuild)
		begin_anew(n, c);
	else if (c->piece)
		take_piece(n, c);
	else if (c->complete)
		install(n, c);
	else if (c->wanted)
		send_piece(n, c);
	else if (c->discard)
		discard_remains(n, c);
	else
		return false;
	return true;
}
