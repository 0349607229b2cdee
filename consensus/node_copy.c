/*
 * Whole copies of the state (engine/snapshot.h) on their way between nodes, for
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
 */
#include "consensus/node_int.h"

#include "engine/base/assert.h"
#include "engine/install.h"
#include "engine/snapshot.h"

#include <stdlib.h>

#define CACHE_BYTES (8u << 20) /* of the store that is being made; keys come in order */
#define IDLE_MS 10000u         /* a peer that is silent for so long makes room for another */

struct node_copy {
	/* Asked for by the core; guarded by the node's mutex. */
	bool wanted;
	uint32_t refused; /* a peer whose piece could not be read */
	struct raft_msg msg;
	struct membership members;
	/* Came in; likewise. */
	uint8_t *piece;
	uint32_t piece_len;
	uint64_t piece_off;
	struct raft_snapshot from;
	bool complete, rebuild;

	/* The thread's. */
	uint32_t to;
	uint64_t index, next; /* next: where the stream goes on */
	struct store_pin *pin;
	struct snapshot *out;
	uint64_t chunk_off;
	size_t chunk_len;
	bool last;
	uint8_t *chunk;
	struct env *env;
	struct snapshot_import *in;
	struct replog_hard hard; /* for the import; set before it is finished */
};

enum vs_err node_copy_new(struct node *n)
{
	n->copy = calloc(1, sizeof *n->copy);
	if (!n->copy)
		return VS_ERR_NOMEM;
	n->copy->chunk = malloc(NODE_COPY_CHUNK);
	return n->copy->chunk ? VS_OK : VS_ERR_NOMEM;
}

static void close_out(struct node *n, struct node_copy *c)
{
	if (c->out)
		snapshot_close(c->out);
	if (c->pin)
		store_unpin(n->store, c->pin);
	c->out = NULL;
	c->pin = NULL;
	c->to = 0;
}

void node_copy_free(struct node *n)
{
	struct node_copy *c = n->copy;

	if (!c)
		return;
	close_out(n, c);
	if (c->in)
		snapshot_import_close(c->in);
	if (c->env)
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

	if (c->wanted || (c->to && c->to != m->to) || !is_sent_to(n, m->to))
		return;
	c->msg = *m;
	c->members = *m->members;
	c->msg.members = &c->members;
	c->wanted = true;
	cond_signal(&n->copy_cond);
}

void node_copy_tend(struct node *n)
{
	struct node_copy *c = n->copy;
	struct raft_event ev = {.type = RAFT_SNAPSHOT_ABORTED, .u.aborted.target = c->refused};

	/* a pin keeps every segment from being freed (F72) */
	if (!c->wanted && c->to && !is_sent_to(n, c->to))
		close_out(n, c);
	/* not at once: the core would offer the same checkpoint again, and again */
	c->refused = 0;
	if (ev.u.aborted.target)
		(void)node_step(n, &ev, NULL);
}

/* Begin the stream of the present checkpoint for who asked. */
static enum vs_err open_out(struct node *n, struct node_copy *c, const struct raft_msg *m)
{
	enum vs_err err;

	close_out(n, c);
	err = store_pin(n->store, false, &c->pin);
	if (!err && store_pin_index(c->pin) != m->index)
		err = VS_ERR_STALE; /* there is a newer one */
	if (!err)
		err = snapshot_open(n->store, c->pin, NULL, &c->out);
	if (!err && m->offset)
		err = snapshot_skip(c->out, m->offset);
	c->to = m->to;
	c->index = m->index;
	c->next = m->offset;
	c->chunk_len = 0;
	return err;
}

/* Make c->chunk the piece that is asked for. */
static enum vs_err read_piece(struct node *n, struct node_copy *c, const struct raft_msg *m)
{
	enum vs_err err = VS_OK;

	if (c->to == m->to && c->index == m->index && c->chunk_len && c->chunk_off == m->offset)
		return VS_OK; /* the last one again */
	if (c->to != m->to || c->index != m->index || c->next != m->offset || !c->out)
		err = open_out(n, c, m);
	if (!err)
		err = snapshot_read(c->out, c->chunk, NODE_COPY_CHUNK, &c->chunk_len);
	c->chunk_off = m->offset;
	c->next = m->offset + c->chunk_len;
	c->last = c->chunk_len < NODE_COPY_CHUNK;
	return err;
}

static void refuse(struct node *n, uint32_t to, enum vs_err err) REQUIRES(n->mutex)
{
	struct raft_event ev = {.type = RAFT_TRANSFER};

	n->copy->refused = to;
	if (err == VS_ERR_STALE)
		return;
	node_say(n, NODE_NEWS_DISK,
		 "the copy for node %u cannot be read (%s): another node has to lead", to,
		 vs_err_text(err));
	(void)node_step(n, &ev, NULL);
}

static void send_piece(struct node *n, struct node_copy *c) REQUIRES(n->mutex)
{
	struct raft_msg m = c->msg;
	struct iovec iov;
	enum vs_err err;

	mutex_unlock(&n->mutex);
	err = read_piece(n, c, &m);
	if (err)
		close_out(n, c);
	mutex_lock(&n->mutex);
	c->wanted = false;
	if (err) {
		refuse(n, m.to, err);
		return;
	}
	if (!m.offset)
		node_say(n, NODE_NEWS_SNAPSHOT, "node %u is sent a whole copy as of index %llu",
			 m.to, (unsigned long long)m.index);
	if (n->st.role != RAFT_LEADER || m.term != n->st.hard.term)
		return;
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

	if (c->piece || !n->cfg.renew || !(c->piece = malloc(payload.len + 1))) {
		/* the leader begins again */
		(void)node_step(n, &ev, NULL);
		return;
	}
	if (payload.len) /* the last piece may be empty */
		memcpy(c->piece, payload.p, payload.len);
	c->piece_len = (uint32_t)payload.len;
	c->piece_off = n->up.store_offset;
	c->from = n->up.incoming;
	cond_signal(&n->copy_cond);
}

void node_copy_install(struct node *n)
{
	n->copy->complete = true;
	cond_signal(&n->copy_cond);
}

/* An empty place beside the store; a copy that was coming in there is given up. */
static enum vs_err begin_place(struct node *n, struct node_copy *c)
{
	if (c->in)
		snapshot_import_close(c->in);
	c->in = NULL;
	if (c->env)
		install_close(c->env);
	c->env = NULL;
	return install_begin(n->cfg.env, &c->env);
}

static enum vs_err store_piece(struct node *n, struct node_copy *c)
{
	struct snapshot_import_config ic = {.hard = &c->hard, .cache_bytes = CACHE_BYTES};
	enum vs_err err = VS_OK;

	if (!c->piece_off) {
		err = begin_place(n, c);
		ic.env = c->env;
		if (!err)
			err = snapshot_import_open(&ic, &c->in);
	}
	if (!err && !c->in)
		err = VS_ERR_STALE;
	return err ? err : snapshot_import_write(c->in, c->piece, c->piece_len);
}

static void take_piece(struct node *n, struct node_copy *c) REQUIRES(n->mutex)
{
	struct raft_event ev = {.type = RAFT_SNAPSHOT_STORED};
	enum vs_err err;

	if (!c->piece_off)
		node_say(n, NODE_NEWS_SNAPSHOT, "a whole copy as of index %llu comes in",
			 (unsigned long long)c->from.index);
	mutex_unlock(&n->mutex);
	err = store_piece(n, c);
	mutex_lock(&n->mutex);
	free(c->piece);
	c->piece = NULL;
	if (err) {
		node_say(n, NODE_NEWS_SNAPSHOT, "the copy cannot be stored: %s", vs_err_text(err));
		ev.type = RAFT_SNAPSHOT_ABORTED;
		ev.u.aborted.target = n->cfg.id;
	} else {
		ev.u.stored.index = c->from.index;
		ev.u.stored.term = c->from.term;
		ev.u.stored.id = c->from.id;
		ev.u.stored.offset = c->piece_off + c->piece_len;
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

static enum vs_err finish(struct node_copy *c)
{
	struct snapshot_import_result result;
	enum vs_err err = snapshot_import_finish(c->in, &result);

	snapshot_import_close(c->in);
	c->in = NULL;
	return err ? err : install_complete(c->env);
}

/* A store without anything but the hard state. */
static enum vs_err make_empty(struct node *n, struct env *env, const struct replog_hard *hard)
{
	struct store_config sc = {.env = env,
				  .cache_bytes = CACHE_BYTES,
				  .member = true,
				  .create = true};
	struct replog_write w = {.hard_set = true, .hard = *hard};
	struct store_report report;
	struct store_stats st;
	struct store *s;
	enum vs_err err, e;

	store_stats(n->store, &st);
	sc.chunk_bytes = st.chunk_bytes;
	sc.segment_bytes = st.segment_bytes;
	err = store_open(&sc, &report, &s);
	if (err)
		return err;
	err = replog_write(s, &w);
	if (!err)
		err = replog_sync(s);
	e = store_close(s);
	return err ? err : e;
}

/*
 * An empty store, marked as one that lost what it had acknowledged: the core
 * then takes part in no vote until the others have filled it (raft.h, "Damage").
 */
static void begin_anew(struct node *n, struct node_copy *c) REQUIRES(n->mutex)
{
	struct replog_hard hard;
	enum vs_err err;

	c->rebuild = false;
	node_retire(n);
	hard = damaged(n);
	mutex_unlock(&n->mutex);
	err = begin_place(n, c);
	if (!err)
		err = make_empty(n, c->env, &hard);
	if (!err)
		err = install_complete(c->env);
	mutex_lock(&n->mutex);
	if (err)
		node_say(n, NODE_NEWS_SNAPSHOT, "no place for a new copy: %s", vs_err_text(err));
	else
		node_say(n, NODE_NEWS_SNAPSHOT, "this node begins anew with the others' state");
	n->cfg.renew(n->cfg.arg);
}

bool node_copy_rebuild(struct node *n)
{
	if (!n->cfg.renew || membership_voters(raft_members(n->raft)) < 2)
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
	c->hard = term == c->from.term && n->st.last > c->from.index ? damaged(n)
								     : stored(&n->st.hard);
	mutex_unlock(&n->mutex);
	err = finish(c);
	mutex_lock(&n->mutex);
	if (err)
		node_say(n, NODE_NEWS_SNAPSHOT, "the copy cannot be used: %s", vs_err_text(err));
	else
		node_say(n, NODE_NEWS_SNAPSHOT,
			 "the copy as of index %llu is complete: it takes the place of the store",
			 (unsigned long long)c->from.index);
	/* without a copy it starts again, too, and asks for another */
	n->cfg.renew(n->cfg.arg);
}

bool node_copy_some(struct node *n)
{
	struct node_copy *c = n->copy;

	if (n->failed || n->stop)
		return false;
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
	else
		return false;
	return true;
}
