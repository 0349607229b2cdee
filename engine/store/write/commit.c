#include "engine/store/write/commit.h"

#include "engine/store/read/paging.h"
#include "engine/store/space/reclaim.h"
#include "engine/store/space/space.h"
#include "engine/store/state/apply.h"
#include "engine/store/state/snapshot_save.h"
#include "engine/store/state/state.h"
#include "engine/store/store_volume.h"

#include <stdlib.h>

#define GROUP_CHANGES 682u
#define CHANGE_FRAMES 3u /* of the cache that one change is expected to take; E9 covers more */

struct committer {
	store_order_fn order; /* of a member; set before the first proposal */
	void *order_arg;
};

struct committer *committer_new(void)
{
	return calloc(1, sizeof(struct committer));
}

void store_set_order(struct store *s, store_order_fn fn, void *arg)
{
	vs_assert(s->replog);
	s->committer->order = fn;
	s->committer->order_arg = arg;
}

static uint32_t changes_that_fit(const struct store *s, uint32_t frames_each)
{
	uint64_t n = s->cache_bytes / TREE_PAGE / frames_each,
		 max = s->replog ? GROUP_CHANGES : TXN_ITEMS_MAX;

	return (uint32_t)(n < max ? n : max);
}

uint32_t store_changes_max(struct store *s)
{
	/* A saved version may take a leaf and its copy as well. */
	const uint32_t versions = (snapshot_ids_end(s) != 0) + snapshot_may_be_in_volumes(s);

	return changes_that_fit(s, (1 + versions) * CHANGE_FRAMES);
}

enum vs_err commit_init(struct store *s, const struct txn *t, struct commit *c)
{
	size_t table_len = 4u * (size_t)checksum_blocks(t->data.len);
	enum vs_err err;

	vs_assert(!s->read_only);
	vs_assert(!(t->lazy && t->data.len)); /* data is borrowed until it is written */
	if (t->bad)
		return t->bad;
	if (t->changes > changes_that_fit(s, CHANGE_FRAMES))
		return VS_ERR_TOOBIG;
	if (t->data.len > LOG_DATA_MAX ||
	    LOG_RECORD_HEADER + t->len + table_len + t->data.len + 2 * CHECKSUM_BLOCK >
		    s->segment_bytes / 2)
		return VS_ERR_TOOBIG;
	err = t->use_reserve ? space_admit_delete(s, t) : VS_OK;
	if (err)
		return err;
	store_stamp_quota(s, t);
	c->txn = t;
	c->flushed = false;
	c->table = table_len > sizeof c->small_table ? malloc(table_len) : c->small_table;
	if (!c->table)
		return VS_ERR_NOMEM;
	if (t->table)
		memcpy(c->table, t->table, table_len);
	else
		checksum_table(t->data.p, t->data.len, c->table);
	return VS_OK;
}

void commit_fini(struct commit *c)
{
	if (c->table != c->small_table)
		free(c->table);
}

/* E8: no checkpoint would free a reserved segment that holds data. */
static enum log_claim claim_of(struct store *s, const struct txn *t)
{
	if (!t->use_reserve)
		return LOG_MAY_USE_FREE;
	if (t->moves_data || (t->data.len && !s->replog && space_is_lent(s)))
		return LOG_MAY_BORROW;
	return t->data.len ? LOG_MAY_USE_MARGIN : LOG_MAY_USE_RESERVE;
}

/* Evaluate, order and apply under one hold of the lock; what is missing comes back as an error. */
static enum vs_err try_commit(struct store *s, const struct commit *c, struct txn_result *out,
			      struct apply_misses *misses, bool *in_log) REQUIRES(s->lock)
{
	const struct txn *t = c->txn;
	const uint8_t *table = c->table;
	struct bytes meta = bytes_of(t->buf, t->len);
	struct log_append a = {LOG_TXN, s->term, meta, t->data, table};
	struct log_record rec = {.type = LOG_TXN,
				 .term = s->term,
				 .index = state_applied(s) + 1,
				 .meta = meta,
				 .data_len = (uint32_t)t->data.len,
				 .table = table};
	struct tree_stats tree;
	uint64_t index;
	enum vs_err err;

	err = apply_evaluate(s, meta, rec.index, rec.data_len, t->use_reserve, &out->failed_item,
			     misses, &out->index);
	tree_stats(s->tree, &tree);
	if (!err && !t->use_reserve && space_tree_at_limit(s, tree.used_pages - tree.dead_pages))
		return VS_ERR_FBIG;
	if (err)
		return err;
	if (!c->has_space)
		return VS_ERR_FBIG;
	*in_log = true;
	err = log_room(s->log, meta.len, t->data.len, claim_of(s, t));
	if (!err)
		err = log_order(s->log, &a, &index, &rec.data);
	if (err)
		return err;
	vs_assert(index == rec.index); /* E1 */
	apply_commit(s, &rec);
	state_advance(s, index);
	state_backlog_add(s, backlog_of(&rec));
	out->index = index;
	return VS_OK;
}

static enum vs_err make_tree_space(struct store *s, struct commit *c, enum vs_err why,
				   struct tree_ref miss)
{
	enum vs_err err = paging_resolve(s, why, miss, &c->flushed);

	if (err == VS_ERR_NOSPC && !c->txn->use_reserve)
		c->shortage = SHORTAGE_TREE;
	return err;
}

/* Prepare a segment, or free one. */
static enum vs_err make_log_space(struct store *s, struct commit *c, enum vs_err why)
{
	enum vs_err err = log_prepare(s->log); /* also after VS_ERR_NOSPC, which may be outdated */

	if (err != VS_ERR_NOSPC)
		return err;
	if (why == VS_ERR_BUSY) /* ask log_room again: the reserve may be enough */
		return VS_OK;
	if (c->txn->use_reserve)
		return reclaim_space(s, true);
	c->shortage = SHORTAGE_LOG;
	return VS_ERR_NOSPC;
}

static enum vs_err commit_locally(struct store *s, struct commit *c, struct txn_result *out)
{
	const struct txn *t = c->txn;
	struct apply_misses misses = {0};

	for (;;) {
		bool in_log = false;
		enum vs_err err = atomic_load(&s->stopped);

		if (err)
			return VS_ERR_STOPPED;
		c->has_space = space_allows_overwrite(s, t->use_reserve);
		rwlock_wrlock(&s->lock);
		err = try_commit(s, c, out, &misses, &in_log);
		rwlock_unlock(&s->lock);
		if (!err) {
			if (t->lazy)
				return VS_OK;
			err = log_write(s->log, out->index);
			return err ? store_stop(s, err) : VS_OK;
		}
		if (err == VS_ERR_EXIST) /* applied before: the first answer */
			return apply_outcome(out->failed_item);
		if (err == VS_ERR_FBIG) /* a limit that this commit cannot lift */
			return VS_ERR_NOSPC;
		if (err != VS_ERR_MISS && err != VS_ERR_BUSY && err != VS_ERR_NOSPC)
			return err;
		err = in_log ? make_log_space(s, c, err) : make_tree_space(s, c, err, misses.last);
		if (err)
			return store_stop_if_fatal(s, err);
	}
}

/*
 * On full disks, an entry that the trees have no pages for would be committed and never applied.
 * The other members' trees are about as large as this one.
 */
static bool fits_tree(struct store *s, const struct txn *t)
{
	struct apply_misses misses = {0};
	enum vs_err err = VS_OK;
	bool flushed = false;

	while (!err) {
		uint64_t first;
		uint32_t failed;

		rwlock_wrlock(&s->lock);
		err = apply_evaluate(s, bytes_of(t->buf, t->len), state_applied(s) + 1,
				     (uint32_t)t->data.len, true, &failed, &misses, &first);
		rwlock_unlock(&s->lock);
		if (err != VS_ERR_MISS && err != VS_ERR_NOSPC)
			return true;
		err = store_stop_if_fatal(s, paging_resolve(s, err, misses.last, &flushed));
	}
	return err != VS_ERR_NOSPC;
}

enum vs_err commit_run(struct store *s, struct commit *c, struct txn_result *out)
{
	const struct committer *group = s->committer;

	c->shortage = SHORTAGE_NONE;
	if (!s->replog)
		return commit_locally(s, c, out);
	vs_assert(group->order);
	if (claim_of(s, c->txn) == LOG_MAY_USE_MARGIN) {
		const enum vs_err err = reclaim_log_space(s, c->txn->len + c->txn->data.len);

		if (err)
			return store_stop_if_fatal(s, err);
	}
	if (c->txn->use_reserve && space_group_is_full(s) && !fits_tree(s, c->txn))
		return VS_ERR_NOSPC;
	return group->order(group->order_arg, c->txn, c->table, out);
}

enum vs_err commit_reserved(struct store *s, const struct txn *t, struct txn_result *out)
{
	struct commit c;
	enum vs_err err = commit_init(s, t, &c);

	vs_assert(t->use_reserve);
	if (err)
		return err;
	err = commit_run(s, &c, out);
	vs_assert(c.shortage == SHORTAGE_NONE);
	commit_fini(&c);
	return err;
}

void store_stamp_quota(const struct store *s, const struct txn *t)
{
	if (s->had_volumes)
		txn_stamp_quota(t, s->has_file_usage);
}
