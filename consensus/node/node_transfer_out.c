#include "consensus/node/node_transfer_out.h"

#include "consensus/node/node_reports.h"
#include "engine/transfer/transfer.h"

#include <stdlib.h>

#define UNFIT_DOUBLINGS 6u
/* The first piece is only the head, because the receiver may want another base. */
#define FIRST_PIECE (FRAME_HEADER + FRAME_HEAD_LEN)

/* Owned by the transfer thread while a piece is requested, and guarded by the mutex otherwise. */
struct stream {
	struct store *store;
	uint32_t to; /* 0: closed */
	struct store_pin *pin;
	struct transfer_export *reader;
	uint64_t index, next_off;
	uint64_t lossy_index; /* the last checkpoint of which a chunk was left out */
	uint64_t lost;        /* chunks left out since the stream began */
	bool read_failed;     /* one of them because of the device, not its checksum */
	/* The piece that was read last. */
	uint64_t piece_off;
	size_t piece_len;
	uint8_t *piece;
};

/* A peer's last NODE_TRANSFER_BASE. */
struct base {
	uint32_t peer;
	uint64_t index;
};

struct node_transfer_out {
	bool requested;
	struct raft_msg request;
	struct membership members; /* of the request */
	uint64_t advanced_ms;      /* when the peer last asked for a new piece */
	bool contested;            /* another peer has had to wait since then */
	uint32_t urgent_peer;      /* the last to ask that is no standby */
	bool must_yield;           /* the stream is to be closed, to free space */
	uint64_t yielded_ms;
	struct base bases[MEMBERS_MAX];
	uint32_t failed_peer; /* its piece could not be read; 0: none */
	bool unfit;           /* a retry will not help, so another node has to lead */
	uint64_t unfit_ms;    /* when leadership was last given up for that reason */
	uint32_t handovers;   /* how often that was, since a transfer last succeeded */
	struct stream stream;
};

struct node_transfer_out *node_transfer_out_new(struct store *store)
{
	struct node_transfer_out *t = calloc(1, sizeof *t);

	if (!t)
		return NULL;
	t->stream.store = store;
	t->stream.piece = malloc(NODE_TRANSFER_PIECE);
	if (t->stream.piece)
		return t;
	free(t);
	return NULL;
}

static void stream_close(struct stream *s)
{
	if (s->reader)
		transfer_export_close(s->reader);
	if (s->pin)
		store_unpin(s->store, s->pin);
	s->reader = NULL;
	s->pin = NULL;
	s->to = 0;
}

void node_transfer_out_free(struct node_transfer_out *t)
{
	if (!t)
		return;
	stream_close(&t->stream);
	free(t->stream.piece);
	free(t);
}

/* Neither this node nor a reachable peer can read the chunk.  That must cost its file only. */
static void leave_out(void *arg, const struct store_chunk *c, enum vs_err err)
{
	struct stream *s = arg;

	(void)c;
	s->read_failed |= err == VS_ERR_IO_READ;
	s->lossy_index = s->index;
	s->lost++;
}

/* Open the stream of the current checkpoint at the offset that m asks for. */
static enum vs_err stream_open(struct stream *s, const struct raft_msg *m, uint64_t base_index)
{
	const struct transfer_export_config config = {.base_index = base_index,
						      .keep_tier = true,
						      .lost = leave_out,
						      .intact_bytes = s->lossy_index == m->index
									      ? 0
									      : m->offset,
						      .arg = s};
	enum vs_err err = VS_OK;

	if (s->index != m->index)
		stream_close(s);
	transfer_export_close(s->reader);
	s->reader = NULL;
	s->index = m->index;
	s->lost = 0;
	s->read_failed = false;
	if (!s->pin)
		err = store_pin(s->store, false, &s->pin);
	if (!err && store_pin_index(s->pin) != m->index)
		err = VS_ERR_STALE; /* there is a newer checkpoint */
	if (!err)
		err = transfer_export_open(s->store, s->pin, &config, &s->reader);
	if (!err && m->offset)
		err = transfer_export_skip(s->reader, m->offset);
	s->to = m->to;
	s->next_off = m->offset;
	s->piece_len = 0;
	return err;
}

static size_t piece_bytes(const struct raft_msg *m)
{
	return m->offset ? NODE_TRANSFER_PIECE : FIRST_PIECE;
}

/* Make s->piece the one that m asks for. */
static enum vs_err stream_read(struct stream *s, const struct raft_msg *m, uint64_t base_index)
{
	bool continues = m->offset && s->reader && s->index == m->index;
	enum vs_err err = VS_OK;

	if (continues && s->piece_off == m->offset)
		return VS_OK; /* the last piece again */
	if (!continues || s->next_off != m->offset)
		err = stream_open(s, m, base_index);
	if (!err)
		err = transfer_export_read(s->reader, s->piece, piece_bytes(m), &s->piece_len);
	s->piece_off = m->offset;
	s->next_off = m->offset + s->piece_len;
	return err;
}

/* Whether the core is sending its state to that peer, and the peer answers. */
static bool is_receiving(const struct node *n, uint32_t peer) REQUIRES(n->mutex)
{
	struct raft_peer_status p[MEMBERS_MAX];

	for (uint32_t i = raft_peers(n->raft, p); i--;)
		if (p[i].id == peer)
			return p[i].snapshot_index &&
			       n->now_ms - p[i].contact_ms < NODE_TRANSFER_IDLE_MS;
	return false;
}

void node_transfer_out_close_idle(struct node *n)
{
	struct node_transfer_out *t = n->transfer_out;

	if (t->requested)
		return;
	if (t->stream.to && (t->must_yield || !is_receiving(n, t->stream.to)))
		stream_close(&t->stream);
	t->must_yield = false;
}

/*
 * Whether deleted data that checkpoints pin takes more than half as much as is still free, or
 * writers are about to wait for what they keep from compaction.
 */
static bool pins_much(struct store *s)
{
	struct store_space space;
	struct store_stats st;

	store_stats(s, &st);
	if (store_space(s, &space))
		return false;
	return (space.is_withheld && space.sure_bytes < 2 * (uint64_t)space.segment_bytes) ||
	       space.used_bytes > space.live_bytes + st.tree.used_pages * TREE_PAGE +
					  space.segment_bytes + space.sure_bytes / 2;
}

void node_transfer_out_yield_space(struct node *n)
{
	struct node_transfer_out *t = n->transfer_out;
	bool may_yield;

	mutex_lock(&n->mutex);
	may_yield = membership_is_standby(raft_members(n->raft), t->request.to) &&
		    is_receiving(n, t->request.to) &&
		    (!t->yielded_ms || n->now_ms - t->yielded_ms >= NODE_TRANSFER_IDLE_MS);
	mutex_unlock(&n->mutex);
	if (!may_yield || !pins_much(n->store))
		return;
	/* Otherwise the next piece would pin the same checkpoint again. */
	(void)!store_checkpoint(n->store, NULL);
	mutex_lock(&n->mutex);
	t->must_yield = membership_is_standby(raft_members(n->raft), t->request.to);
	t->yielded_ms = n->now_ms;
	mutex_unlock(&n->mutex);
}

/*
 * A peer may answer and yet take no piece: a restored one first waits for a majority of the
 * others.  So it loses its turn to a peer that waits.
 */
static bool has_turn(struct node *n, const struct raft_msg *m) REQUIRES(n->mutex)
{
	const struct membership *members = raft_members(n->raft);
	struct node_transfer_out *t = n->transfer_out;

	/* A standby may need days, and goes on later with the data that it has (C22). */
	if (membership_is_standby(members, m->to)) {
		if (is_receiving(n, t->urgent_peer)) {
			if (!t->requested && t->stream.to == m->to)
				stream_close(&t->stream);
			return false;
		}
	} else {
		t->urgent_peer = m->to;
		if (!t->requested && membership_is_standby(members, t->stream.to))
			stream_close(&t->stream);
	}
	if (t->requested || (t->stream.to && t->stream.to != m->to)) {
		t->contested |= t->request.to != m->to;
		return false;
	}
	if (!t->stream.to || m->offset != t->request.offset) {
		t->advanced_ms = n->now_ms;
		t->contested = false;
	}
	if (!t->contested || n->now_ms - t->advanced_ms < NODE_TRANSFER_IDLE_MS)
		return true;
	stream_close(&t->stream);
	return false;
}

void node_transfer_out_request(struct node *n, const struct raft_msg *m)
{
	struct node_transfer_out *t = n->transfer_out;

	/* The maintenance thread does this too, but it may be waiting for this very peer. */
	node_transfer_out_close_idle(n);
	if (!is_receiving(n, m->to) || !has_turn(n, m))
		return;
	t->request = *m;
	t->members = *m->members;
	t->request.members = &t->members;
	if (m->flags & MESSAGE_NOTICE) {
		t->request.flags = 0;
		(void)n->cfg.net.message(n->cfg.net.arg, &t->request, NULL, 0);
		return;
	}
	t->requested = true;
	cond_signal(&n->cond.transfer);
}

static uint64_t base_for(const struct node_transfer_out *t, const struct raft_msg *m)
{
	for (const struct base *b = t->bases; b < t->bases + MEMBERS_MAX; b++)
		if (b->peer == m->to && b->index <= m->index)
			return b->index;
	return 0;
}

/* The entry of a member, or else one that no member has. */
static struct base *base_entry(struct node *n, uint32_t peer) REQUIRES(n->mutex)
{
	struct base *bases = n->transfer_out->bases, *unused = bases;

	for (struct base *b = bases; b < bases + MEMBERS_MAX; b++) {
		if (b->peer == peer)
			return b;
		if (!membership_find(raft_members(n->raft), b->peer))
			unused = b;
	}
	return unused;
}

void node_transfer_out_on_base(struct node *n, uint32_t peer, uint64_t index)
{
	struct node_transfer_out *t = n->transfer_out;
	const uint64_t before = base_for(t, &t->request);

	*base_entry(n, peer) = (struct base){peer, index};
	/* The core would send the first piece again only after a timeout. */
	if (!t->requested && t->stream.to == peer && t->request.to == peer && !t->request.offset &&
	    base_for(t, &t->request) != before) {
		t->requested = true;
		cond_signal(&n->cond.transfer);
	}
}

static void note_failure(struct node *n, uint32_t peer, enum vs_err err) REQUIRES(n->mutex)
{
	struct node_transfer_out *t = n->transfer_out;

	t->failed_peer = peer;
	t->unfit = err != VS_ERR_STALE && err != VS_ERR_RANGE;
	if (t->unfit)
		node_notify(n, NODE_NEWS_DISK,
			    "cannot read the snapshot for node %u (%s); giving up leadership", peer,
			    vs_err_text(err));
}

static void send_piece(struct node *n, struct raft_msg *m, const struct stream *s)
	REQUIRES(n->mutex)
{
	struct iovec iov = {s->piece, s->piece_len};

	if (m->offset == FIRST_PIECE)
		node_notify(n, NODE_NEWS_TRANSFER,
			    "snapshot transfer to node %u started at index %llu", m->to,
			    (unsigned long long)m->index);
	/* If this node no longer leads, the peer sees an ordinary late message. */
	m->data_len = (uint32_t)s->piece_len;
	m->flags = s->piece_len < piece_bytes(m) ? MESSAGE_DONE : 0;
	if (m->flags)
		n->transfer_out->handovers = 0;
	if (m->flags && s->lost)
		node_notify(n, NODE_NEWS_DISK,
			    "the snapshot for node %u lacks %llu damaged chunks; run "
			    "veristore-admin scrub",
			    m->to, (unsigned long long)s->lost);
	(void)n->cfg.net.message(n->cfg.net.arg, m, &iov, 1);
}

bool node_transfer_out_work(struct node *n)
{
	struct node_transfer_out *t = n->transfer_out;
	struct raft_msg m = t->request;
	uint64_t base_index = base_for(t, &m);
	bool handed_over = t->handovers;
	enum vs_err err;

	if (!t->requested)
		return false;
	mutex_unlock(&n->mutex);
	err = stream_read(&t->stream, &m, base_index);
	/* A failing device may cost far more than one chunk, so another leader tries first. */
	if (!err && t->stream.read_failed && !handed_over)
		err = VS_ERR_IO_READ;
	if (err)
		stream_close(&t->stream);
	mutex_lock(&n->mutex);
	t->requested = false;
	if (err)
		note_failure(n, m.to, err);
	else
		send_piece(n, &m, &t->stream);
	return true;
}

bool node_transfer_out_failure_event(struct node *n, struct raft_event *ev)
{
	struct node_transfer_out *t = n->transfer_out;

	if (t->failed_peer) {
		*ev = (struct raft_event){.type = RAFT_SNAPSHOT_ABORTED,
					  .u.aborted.target = t->failed_peer};
		t->failed_peer = 0;
		return true;
	}
	/* The next leader may be no better, so leadership moves less and less often. */
	if (!t->unfit || n->now_ms - t->unfit_ms < (uint64_t)NODE_ELECTION_MS << t->handovers)
		return false;
	t->handovers += t->handovers < UNFIT_DOUBLINGS;
	t->unfit = false;
	t->unfit_ms = n->now_ms;
	*ev = (struct raft_event){.type = RAFT_TRANSFER,
				  .u.transfer.target = node_reports_successor(n)};
	return true;
}
