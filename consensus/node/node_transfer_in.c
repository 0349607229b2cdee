#include "consensus/node/node_transfer_in.h"

#include "consensus/node/node_apply.h"
#include "consensus/node/node_rpc.h"
#include "consensus/node/node_space.h"
#include "consensus/node/node_step.h"
#include "consensus/node/node_transfer_out.h"
#include "consensus/node/node_work.h"
#include "engine/store/install.h"
#include "engine/store/last_copy.h"
#include "engine/store/store_tier.h"
#include "engine/transfer/transfer.h"

#include <stdlib.h>

#define CACHE_BYTES (8u << 20) /* of the new store; keys arrive in order */
#define SMALL_SEGMENTS 4u

/* Written under the mutex while data is NULL, and then read by the transfer thread without it. */
struct piece {
	uint8_t *data;
	uint32_t len;
	uint64_t off;
	struct raft_snapshot of;
	uint32_t sender;
};

/* The new store; owned by the transfer thread. */
struct import {
	struct env *top, *env; /* the data directory, and the new store's place in it */
	struct store *old;
	struct transfer_import *stream;
	bool begun;              /* the stream continues what the new store has */
	uint64_t base_index;     /* the new store has the file data of the entries up to here */
	uint64_t spare_bytes;    /* for copies of data that is in the tier too */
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

static enum vs_err read_unapplied(struct store *old, struct chunk_id id, void *buf, uint32_t len)
{
	uint8_t *found = NULL;
	const enum vs_err err = store_chunk_read_unapplied(old, id, 0, &len, &found);

	if (!err)
		memcpy(buf, found, len);
	free(found);
	return err;
}

/*
 * The old store may have the last good copy of a chunk that the sender could not read, or has left
 * to the tier.  Keeping a copy is cheaper than proving that the bucket has it.
 */
static enum vs_err read_old_chunk(void *arg, const struct store_chunk *c, void *buf)
{
	const struct chunk_id id = {c->index, c->data_off};
	struct import *im = arg;
	uint32_t len = 0;
	const enum vs_err err = store_chunk_len(im->old, c->index, c->data_off, &len);

	if (err == VS_ERR_NOENT)
		return read_unapplied(im->old, id, buf, c->len);
	if (err || len != c->len || store_chunk_is_evicted(im->old, id))
		return err ? err : VS_ERR_NOENT;
	if (im->spare_bytes >= len)
		im->spare_bytes -= len;
	else if (store_tier_proves(im->old, id))
		return VS_ERR_NOENT;
	return store_chunk_read_own(im->old, c->index, c->data_off, 0, buf, len);
}

/* Half of the disk is left for what the transfer brings. */
static uint64_t spare_bytes(struct env *top)
{
	struct env_space disk;

	if (top->ops->space(top, &disk) || disk.free_bytes < disk.total_bytes / 2)
		return 0;
	return disk.free_bytes - disk.total_bytes / 2;
}

/* Begin an import of the state at index, keeping what an earlier one left if that is of use. */
static enum vs_err import_open(struct import *im, uint64_t index)
{
	enum vs_err err = im->env ? VS_OK : install_begin(im->top, &im->env);
	struct transfer_import_config config = {.env = im->env,
						.hard = &im->hard,
						.cache_bytes = CACHE_BYTES,
						.rescue = read_old_chunk,
						.arg = im,
						.resume = true};

	import_close(im, true);
	if (err)
		return err;
	if (!transfer_import_open(&config, &im->stream) &&
	    transfer_import_base(im->stream) <= index)
		return VS_OK;
	config.resume = false;
	err = import_discard(im);
	return err ? err : transfer_import_open(&config, &im->stream);
}

/* VS_ERR_STALE: the stream has to begin again, from im->base_index. */
static enum vs_err import_write(struct import *im, const struct piece *p)
{
	enum vs_err err;

	if (!p->off) {
		err = frame_head_peek(bytes_of(p->data, p->len), &im->head);
		if (!err)
			err = import_open(im, p->of.index);
		if (err)
			return err;
		im->base_index = transfer_import_base(im->stream);
		im->begun = im->head.base_index == im->base_index;
	}
	if (!im->begun)
		return VS_ERR_STALE;
	im->spare_bytes = spare_bytes(im->top);
	err = transfer_import_write(im->stream, p->data, p->len);
	if (err)
		(void)!import_discard(im);
	return err;
}

static enum vs_err import_finish(struct import *im)
{
	struct transfer_import_result result;
	enum vs_err err = transfer_import_finish(im->stream, &result);

	import_close(im, false);
	if (err)
		(void)!import_discard(im);
	return err ? err : install_complete(im->env);
}

/* After an import ran out of space: whether it would fit without the old store (P7). */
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
	uint8_t *data = t->piece.data ? NULL : malloc(payload.len + 1);

	if (!data) {
		abort_transfer(n);
		return;
	}
	if (payload.len) /* the last piece may be empty */
		memcpy(data, payload.p, payload.len);
	t->piece = (struct piece){.data = data,
				  .len = (uint32_t)payload.len,
				  .off = up->store_offset,
				  .of = up->incoming,
				  .sender = n->st.leader};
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
		node_notify(n, NODE_NEWS_TRANSFER, "snapshot transfer at index %llu %s",
			    (unsigned long long)p->of.index,
			    t->import.head.base_index ? "resumed" : "started");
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
	in_the_way = err == VS_ERR_NOSPC && fits_without(&t->import);
	mutex_lock(&n->mutex);
	free(t->piece.data);
	t->piece.data = NULL;
	if (!err) {
		confirm_piece(n, t);
	} else if (err == VS_ERR_STALE) {
		(void)node_send(n, t->piece.sender, NODE_TRANSFER_BASE, t->import.base_index,
				bytes_of(NULL, 0));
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
