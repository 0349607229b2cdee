#include "engine/store/chunk/mover.h"

#include "engine/base/array.h"
#include "engine/log/log_value.h"
#include "engine/store/read/paging.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/state/pin.h"
#include "engine/store/state/state.h"

#include <stdlib.h>

#define SWITCH_BATCH 1024u /* places changed per hold of the lock */

struct mover {
	struct mutex mutex;
	bool has_borrowed; /* between mover_borrow and mover_end */
};

struct mover *mover_new(void)
{
	struct mover *m = calloc(1, sizeof *m);

	if (m)
		mutex_init(&m->mutex);
	return m;
}

void mover_free(struct mover *m)
{
	if (m)
		mutex_fini(&m->mutex);
	free(m);
}

void mover_lock(struct store *s) NO_TSA
{
	mutex_lock(&s->mover->mutex);
}

void mover_unlock(struct store *s) NO_TSA
{
	mutex_unlock(&s->mover->mutex);
}

void mover_begin(struct store *s)
{
	mover_lock(s);
	rwlock_wrlock(&s->lock);
	checkpoint_keep_values(s, log_value_floor(s->log));
	rwlock_unlock(&s->lock);
}

void mover_end(struct store *s)
{
	rwlock_wrlock(&s->lock);
	checkpoint_keep_values(s, 0);
	rwlock_unlock(&s->lock);
	if (s->mover->has_borrowed) {
		s->mover->has_borrowed = false;
		log_value_seal_unused(s->log);
		store_stop_if_fatal(s, store_checkpoint(s, NULL));
	}
	mover_unlock(s);
}

enum vs_err mover_borrow(struct store *s)
{
	enum vs_err err;

	if (s->replog)
		return VS_ERR_NOSPC;
	rwlock_wrlock(&s->lock);
	err = log_value_take_last(s->log);
	rwlock_unlock(&s->lock);
	s->mover->has_borrowed |= !err;
	return err;
}

enum vs_err mover_add(struct move_batch *batch, uint64_t index, uint32_t data_off, uint32_t off)
{
	if (!array_reserve(batch->chunks, batch->cap, batch->count + 1))
		return VS_ERR_NOMEM;
	batch->chunks[batch->count++] = (struct chunk_move){.index = index,
							    .data_off = data_off,
							    .from = {batch->segment, off}};
	return VS_OK;
}

/* Note which chunks a record brought; whether they still live here is asked later. */
static enum vs_err list_record(void *arg, const struct log_record *rec)
{
	const uint8_t *meta = rec->meta.p;
	enum vs_err err = VS_OK;
	struct txn_reader r;
	struct txn_item it;

	if (rec->type == LOG_VALUE && rec->meta.len == 12)
		return mover_add(arg, get_le64(meta), get_le32(meta + 8), rec->data.off);
	if (rec->type != LOG_TXN || !rec->data_len || txn_reader_init(&r, rec->meta))
		return VS_OK;
	while (!err && txn_reader_next(&r, &it) == VS_OK)
		if (it.kind == TXN_CHUNK)
			err = mover_add(arg, rec->index, it.data_off, rec->data.off + it.data_off);
	return err;
}

enum vs_err mover_list(struct store *s, struct move_batch *batch)
{
	uint32_t bad_off;

	return log_walk(s->log, batch->segment, list_record, batch, &bad_off);
}

enum vs_err mover_copy(struct store *s, struct chunk_move *m, const struct chunk_record *c,
		       const uint8_t *buf)
{
	uint8_t meta[12];
	enum vs_err err;

	put_le64(meta, m->index);
	put_le32(meta + 8, m->data_off);
	err = log_value_append(s->log, bytes_of(meta, sizeof meta), buf, c->len, c->table, &m->to);
	if (err == VS_ERR_NOSPC) {
		/* the spares are used up, which need not mean the disk is; one more is enough */
		err = log_prepare(s->log);
		if (!err || err == VS_ERR_NOSPC)
			err = log_value_append(s->log, bytes_of(meta, sizeof meta), buf, c->len,
					       c->table, &m->to);
	}
	m->len = err ? 0 : c->len;
	return err;
}

/* Point the tree at the copies; under one hold of the lock from *i on. */
static enum vs_err switch_run(struct store *s, const struct move_batch *batch, uint32_t *i,
			      struct tree_ref *miss) REQUIRES(s->lock)
{
	for (uint32_t n = 0; *i < batch->count && n < SWITCH_BATCH; n++, ++*i) {
		const struct chunk_move *m = &batch->chunks[*i];
		struct key k;
		size_t len;
		uint8_t *p;
		enum vs_err err;

		if (!m->len)
			continue;
		key_chunk(&k, m->index, m->data_off);
		err = tree_touch(s->tree, key_bytes(&k), miss);
		if (!err)
			err = tree_reserve(s->tree, 1, 0);
		if (err)
			return err;
		p = tree_edit(s->tree, key_bytes(&k), &len);
		if (!p || get_le64(p) != batch->segment)
			continue;
		put_le64(p, m->to.segment);
		put_le32(p + 8, m->to.off);
		state_count_place(s, batch->segment, -(int64_t)m->len);
		state_count_place(s, m->to.segment, m->len);
		if (!m->to.segment)
			pins_count_release(s);
	}
	return VS_OK;
}

enum vs_err mover_switch(struct store *s, const struct move_batch *batch)
{
	uint32_t i = 0, flushed_at = 0;
	bool flushed = true;

	while (i < batch->count) {
		struct tree_ref miss = {0, 0};
		enum vs_err err;

		rwlock_wrlock(&s->lock);
		err = switch_run(s, batch, &i, &miss);
		rwlock_unlock(&s->lock);
		if (err)
			err = paging_resolve(s, err, miss, &flushed);
		/* Small chunks can have more leaves than a full disk has free pages. */
		if (err == VS_ERR_NOSPC && i > flushed_at) {
			flushed_at = i;
			err = store_checkpoint(s, NULL);
		}
		if (err)
			return err;
	}
	return VS_OK;
}
