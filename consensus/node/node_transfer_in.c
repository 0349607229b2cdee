#include "consensus/node/node_transfer_in.h"

#include "consensus/node/node_apply.h"
#include "consensus/node/node_health_int.h"
#include "consensus/node/node_rpc.h"
#include "consensus/node/node_space.h"
#include "consensus/node/node_step.h"
#include "consensus/node/node_transfer_out.h"
#include "consensus/node/node_work.h"
#include "engine/store/install.h"
#include "engine/store/store_reuse.h"
#include "engine/store/store_tier.h"
#include "engine/transfer/transfer.h"

#include <stdlib.h>

#define CACHE_BYTES (8u << 20) /* of the new store; keys arrive in order */
#define SMALL_SEGMENTS 4u
#define STANDBY_RETRY_NS (600 * UINT64_C(1000000000))

/* Written under the mutex while data is NULL, and then read by the transfer thread without it. */
struct piece {
	uint8_t *data;
	uint32_t len;
	uint64_t off;
	struct raft_snapshot of;
	uint32_t sender;
	bool is_for_standby, may_drop; /* the old store's data that the group has deleted */
};

/* The new store; owned by the transfer thread. */
struct import {
	struct env *top, *env; /* the data directory, and the new store's place in it */
	struct store *old;
	struct transfer_import *stream;
	bool begun;             /* the stream continues what the new store has */
	uint64_t base_index;    /* one of the stores has the file data of the entries up to here */
	bool reuses;            /* the data of the old store */
	uint64_t old_index_max; /* the old store lacks a chunk of the next entry */
	uint64_t retry_ns;      /* until then, a transfer begins only with this much headroom */
	int64_t retry_headroom;
	struct frame_head head;  /* of the stream */
	struct replog_hard hard; /* set before the import is finished */
};

/* The files of an unfinished transfer. */
enum leftovers { LEFTOVERS_POSSIBLE, LEFTOVERS_EXPIRED, LEFTOVERS_NONE };

struct node_transfer_in {
	struct piece piece;
	uint64_t piece_ms, piece_applied; /* the time and the applied index when it arrived */
	bool complete, rebuild;
	bool in_the_way; /* the transfer fits only without the old store */
	bool in_place;   /* the empty store has to wait until the old one is closed */
	struct node_empty_store empty;
	enum leftovers leftovers;
	struct import import;
};

/* --- the new store, without the mutex --- */

static uint64_t least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static void import_close(struct import *im, bool save)
{
	if (im->begun && save)
		transfer_import_save(im->stream);
	transfer_import_close(im->stream);
	im->stream = NULL;
	im->begun = false;
}

static enum vs_err import_discard(struct import *im)
{
	import_close(im, false);
	return install_discard(im->top);
}

/* Begin an import of the state at index, keeping what an earlier one left if that is of use. */
static enum vs_err import_open(struct import *im, uint64_t index)
{
	enum vs_err err = im->env ? VS_OK : install_begin(im->top, &im->env);
	struct transfer_import_config config = {.env = im->env,
						.hard = &im->hard,
						.cache_bytes = CACHE_BYTES,
						.resume = true};

	import_close(im, true);
	if (err)
		return err;
	im->reuses = store_reuse_is_possible(im->old, im->head.chunk_bytes);
	if (im->reuses) {
		config.old = im->old;
		config.old_index =
			least(least(store_reuse_last_index(im->old), im->old_index_max), index);
	}
	if (!transfer_import_open(&config, &im->stream) &&
	    transfer_import_base(im->stream) <= index)
		return VS_OK;
	config.resume = false;
	err = import_discard(im);
	return err ? err : transfer_import_open(&config, &im->stream);
}

/* Whether the state that is arriving would fit without the old store (P7). */
static bool fits_without(const struct import *im)
{
	uint64_t need = im->head.counters.live_bytes;
	struct env_space disk = {0};
	struct store_stats st;

	store_stats(im->old, &st);
	/* With a tier, little more than the metadata is sent. */
	if (store_tier_active(im->old, NULL))
		need = st.tree.used_pages * TREE_PAGE;
	(void)!im->top->ops->space(im->top, &disk);
	/* The node loses its vote for a while, which is not worth it for a small store. */
	return st.log.segments > SMALL_SEGMENTS && need < disk.total_bytes &&
	       need < disk.free_bytes + st.log.segments * st.segment_bytes;
}

/* The free space less the size of the state.  It rises when a transfer has a better chance. */
static int64_t headroom(const struct import *im)
{
	struct env_space disk = {0};

	(void)!im->top->ops->space(im->top, &disk);
	return (int64_t)disk.free_bytes - (int64_t)im->head.counters.live_bytes;
}

static enum vs_err import_begin(struct import *im, const struct piece *p)
{
	enum vs_err err = frame_head_peek(bytes_of(p->data, p->len), &im->head);

	if (!err && store_mono_ns(im->old) < im->retry_ns && headroom(im) < im->retry_headroom)
		err = VS_ERR_BUSY;
	if (!err)
		err = import_open(im, p->of.index);
	if (err)
		return err;
	im->base_index = transfer_import_base(im->stream);
	im->begun = im->head.base_index == im->base_index;
	return VS_OK;
}

static void import_fail(struct import *im, const struct piece *p, enum vs_err err)
{
	if (err == VS_ERR_STALE)
		im->base_index = im->old_index_max = transfer_import_base(im->stream);
	/* A stream is verified before it is used, so what has arrived stays good. */
	if (err == VS_ERR_STALE || err == VS_ERR_BAD_SNAPSHOT)
		import_close(im, true);
	else
		(void)!import_discard(im);
	/* Nothing will make room on a standby, so each attempt would send the same in vain. */
	if (err == VS_ERR_NOSPC && p->is_for_standby) {
		im->retry_ns = store_mono_ns(im->old) + STANDBY_RETRY_NS;
		im->retry_headroom = headroom(im) + NODE_TRANSFER_PIECE;
	}
}

/*
 * VS_ERR_STALE: the stream has to begin again, from im->base_index.  VS_ERR_BUSY: the last attempt
 * lacked space, and so would this one.
 */
static enum vs_err import_write(struct import *im, const struct piece *p)
{
	enum vs_err err = p->off ? VS_OK : import_begin(im, p);

	if (err || !im->begun)
		return err ? err : VS_ERR_STALE;
	transfer_import_make_room(im->stream, im->old, NODE_TRANSFER_PIECE,
				  p->may_drop && fits_without(im));
	err = transfer_import_write(im->stream, p->data, p->len);
	if (err)
		import_fail(im, p, err);
	return err;
}

static enum vs_err import_finish(struct import *im)
{
	struct transfer_import_result result;
	enum vs_err err = transfer_import_finish(im->stream, &result);

	import_close(im, false);
	if (err) {
		(void)!import_discard(im);
		return err;
	}
	return im->reuses ? install_complete_reusing(im->env) : install_complete(im->env);
}

static enum vs_err replace_with_empty(struct import *im, const struct node_empty_store *empty)
{
	enum vs_err err = import_discard(im);

	return err ? err : install_empty(im->top, &empty->sizes, &empty->hard);
}

/* --- requests for the transfer thread --- */

struct node_transfer_in *node_transfer_in_new(struct env *top, struct store *store,
					      uint64_t applied)
{
	struct node_transfer_in *t = calloc(1, sizeof *t);

	if (!t)
		return NULL;
	t->import.top = top;
	t->import.old = store;
	t->import.old_index_max = UINT64_MAX;
	t->piece_applied = applied;
	t->leftovers = LEFTOVERS_POSSIBLE;
	return t;
}

void node_transfer_in_free(struct node_transfer_in *t)
{
	if (!t)
		return;
	import_close(&t->import, true);
	install_close(t->import.env);
	free(t->piece.data);
	free(t);
}

/* The leader will begin again. */
static void abort_transfer(struct node *n) REQUIRES(n->mutex)
{
	struct raft_event ev = {.type = RAFT_SNAPSHOT_ABORTED, .u.aborted.target = n->cfg.id};

	(void)node_step(n, &ev, NULL);
}

void node_transfer_in_accept(struct node *n, struct bytes payload)
{
	const struct raft_update *up = node_step_update(n);
	struct node_transfer_in *t = n->transfer_in;
	const bool is_standby = membership_is_standby(&up->incoming.members, n->cfg.id) ||
				membership_is_standby(raft_members(n->raft), n->cfg.id);
	uint8_t *data = t->piece.data ? NULL : malloc(payload.len + 1);

	if (!data) {
		abort_transfer(n);
		return;
	}
	if (payload.len) /* a piece may be empty */
		memcpy(data, payload.p, payload.len);
	t->piece = (struct piece){.data = data,
				  .len = (uint32_t)payload.len,
				  .off = up->store_offset,
				  .of = up->incoming,
				  .sender = n->st.leader,
				  .is_for_standby = is_standby,
				  .may_drop = !is_standby && !node_health_is_read_only(n)};
	t->piece_ms = n->now_ms;
	t->piece_applied = node_apply_index(n);
	t->leftovers = LEFTOVERS_POSSIBLE;
	cond_signal(&n->cond.transfer);
}

enum vs_err node_rebuild(struct node *n)
{
	bool alone;

	mutex_lock(&n->mutex);
	alone = membership_voters(raft_members(n->raft)) < 2 &&
		(!n->st.leader || n->st.leader == n->cfg.id);
	if (!alone) {
		n->transfer_in->rebuild = true;
		cond_signal(&n->cond.transfer);
	}
	mutex_unlock(&n->mutex);
	return alone ? VS_ERR_NOTSUP : VS_OK;
}

bool node_rebuilds_in_place(struct node *n, struct node_empty_store *out)
{
	bool in_place;

	mutex_lock(&n->mutex);
	in_place = n->transfer_in->in_place;
	if (in_place)
		*out = n->transfer_in->empty;
	mutex_unlock(&n->mutex);
	return in_place;
}

bool node_transfer_in_needs_space(const struct node *n)
{
	const struct node_transfer_in *t = n->transfer_in;

	return t->in_the_way && node_apply_index(n) < t->piece.of.index;
}

void node_transfer_in_expire(struct node *n)
{
	struct node_transfer_in *t = n->transfer_in;

	if (t->leftovers == LEFTOVERS_POSSIBLE && node_apply_index(n) > t->piece_applied &&
	    n->now_ms - t->piece_ms > NODE_TRANSFER_IDLE_MS) {
		t->leftovers = LEFTOVERS_EXPIRED;
		cond_signal(&n->cond.transfer);
	}
}

/* --- the transfer thread --- */

static void confirm_piece(struct node *n, struct node_transfer_in *t) REQUIRES(n->mutex)
{
	const struct piece *p = &t->piece;
	struct raft_event ev = {.type = RAFT_SNAPSHOT_STORED,
				.u.stored = {.index = p->of.index,
					     .term = p->of.term,
					     .id = p->of.id,
					     .offset = p->off + p->len}};

	if (!p->off)
		node_notify(n, NODE_NEWS_TRANSFER,
			    "snapshot transfer at index %llu started, with the data written after "
			    "index %llu",
			    (unsigned long long)p->of.index,
			    (unsigned long long)t->import.head.base_index);
	(void)node_step(n, &ev, NULL);
	/* The core asks for the installation only in its answer to this event. */
	if (!n->failed && node_step_update(n)->install)
		t->complete = true;
}

static void store_piece(struct node *n, struct node_transfer_in *t) REQUIRES(n->mutex)
{
	bool in_the_way;
	enum vs_err err;

	mutex_unlock(&n->mutex);
	err = import_write(&t->import, &t->piece);
	in_the_way = err == VS_ERR_NOSPC && !t->piece.is_for_standby && fits_without(&t->import);
	mutex_lock(&n->mutex);
	free(t->piece.data);
	t->piece.data = NULL;
	if (!err) {
		confirm_piece(n, t);
	} else if (err == VS_ERR_STALE) {
		(void)node_send(n, t->piece.sender, NODE_TRANSFER_BASE, t->import.base_index,
				bytes_of(NULL, 0));
		abort_transfer(n);
	} else if (err == VS_ERR_BUSY) {
		node_space_note_failed_transfer(n);
		abort_transfer(n);
	} else {
		if (!in_the_way || !t->in_the_way)
			node_notify(n,
				    err == VS_ERR_NOSPC ? NODE_NEWS_NO_SPACE : NODE_NEWS_TRANSFER,
				    "cannot store the snapshot%s: %s",
				    in_the_way ? " beside the old store" : "", vs_err_text(err));
		t->in_the_way = in_the_way;
		if (err == VS_ERR_NOSPC)
			node_space_note_failed_transfer(n);
		abort_transfer(n);
	}
	node_settle(n);
}

/*
 * The hard state for a store that lacks entries which this node may have acknowledged.  The core
 * then votes for no candidate that lacks them (raft.h, "Damage").
 */
static struct replog_hard hard_state_with_damage(const struct node *n) REQUIRES(n->mutex)
{
	struct replog_hard hard = node_log_hard_state(&n->st.hard);

	hard.era++;
	if (n->st.last_term > hard.damage_term)
		hard.damage_term = n->st.last_term;
	if (n->st.last > hard.damage_to)
		hard.damage_to = n->st.last;
	return hard;
}

static void rebuild(struct node *n, struct node_transfer_in *t) REQUIRES(n->mutex)
{
	struct store_stats st;
	enum vs_err err;

	if (n->cfg.drain) {
		mutex_unlock(&n->mutex);
		n->cfg.drain(n->cfg.arg);
		mutex_lock(&n->mutex);
	}
	t->rebuild = false;
	node_work_retire(n);
	store_stats(n->store, &st);
	t->empty = (struct node_empty_store){.sizes = {.chunk_bytes = st.chunk_bytes,
						       .segment_bytes = st.segment_bytes},
					     .hard = hard_state_with_damage(n)};
	mutex_unlock(&n->mutex);
	err = replace_with_empty(&t->import, &t->empty);
	mutex_lock(&n->mutex);
	/* Without the old store's files there is space, unless another program has taken it. */
	t->in_place = err == VS_ERR_NOSPC && st.log.segments > SMALL_SEGMENTS;
	if (err && !t->in_place)
		node_notify(n, NODE_NEWS_TRANSFER, "cannot create an empty store: %s",
			    vs_err_text(err));
	else
		node_notify(n, NODE_NEWS_TRANSFER, "rebuilding this node from its peers");
	n->cfg.renew(n->cfg.arg);
}

static void install(struct node *n, struct node_transfer_in *t) REQUIRES(n->mutex)
{
	const struct raft_snapshot *state = &t->piece.of;
	uint64_t term = 0;
	enum vs_err err;

	t->complete = false;
	/* A retired node sends no more messages, so its hard state is final. */
	node_work_retire(n);
	/* Entries that continue the transferred state are lost with the old store (F68). */
	(void)raft_term_of(n->raft, state->index, &term);
	t->import.hard =
		term == state->term ? hard_state_with_damage(n) : node_log_hard_state(&n->st.hard);
	mutex_unlock(&n->mutex);
	err = import_finish(&t->import);
	mutex_lock(&n->mutex);
	if (err)
		node_notify(n, NODE_NEWS_TRANSFER, "cannot install the snapshot: %s",
			    vs_err_text(err));
	else
		node_notify(
			n, NODE_NEWS_TRANSFER,
			"the snapshot at index %llu is complete: it takes the place of the store",
			(unsigned long long)state->index);
	/* After an error the next node starts from the old store, and asks for another transfer. */
	n->cfg.renew(n->cfg.arg);
}

bool node_transfer_in_work(struct node *n)
{
	struct node_transfer_in *t = n->transfer_in;

	if (t->rebuild)
		rebuild(n, t);
	else if (t->piece.data)
		store_piece(n, t);
	else if (t->complete)
		install(n, t);
	else
		return false;
	return true;
}

bool node_transfer_in_clean_up(struct node *n)
{
	struct node_transfer_in *t = n->transfer_in;

	if (t->leftovers != LEFTOVERS_EXPIRED)
		return false;
	t->leftovers = LEFTOVERS_NONE;
	mutex_unlock(&n->mutex);
	(void)!import_discard(&t->import); /* the next start tries again */
	mutex_lock(&n->mutex);
	return true;
}
