/*
 * The state machine of a member: committed entries, one by one.
 *
 * What an entry does depends on the entries before it and on nothing else, so
 * every replica comes to the same outcome (F75).  A transaction whose conditions
 * fail is remembered for its session, too: a repeated one must not succeed
 * later, when the proposer has long been told that it failed (F76, F97).
 */
#include "engine/store/read/paging.h"
#include "engine/store/replog_int.h"
#include "engine/store/space/space.h"
#include "engine/store/state/apply.h"
#include "engine/store/state/state.h"

#include <stdlib.h>

/* Read header, meta and table of an entry; *rec points into r->head. */
static enum vs_err read_head(struct store *s, uint64_t index, const struct replog_slot *slot,
			     struct log_record *rec)
{
	uint32_t len = record_head_len(slot->meta_len, slot->data_len);
	struct replog *r = s->replog;
	struct record h;
	enum vs_err err;

	if (len > r->head_cap) {
		free(r->head);
		r->head_cap = 0;
		r->head = malloc(len + len / 2);
		if (!r->head)
			return VS_ERR_NOMEM;
		r->head_cap = len + len / 2;
	}
	err = log_read(s->log, 0, (struct log_place){slot->segment, slot->off}, 0, r->head, len);
	if (err)
		return err;
	if (!record_decode(r->head, &h) || h.header_crc != slot->crc ||
	    !record_body_ok(&h, r->head + LOG_RECORD_HEADER))
		return VS_ERR_CORRUPT_RECORD;
	*rec = (struct log_record){
		.type = h.type,
		.term = h.term,
		.index = index,
		.meta = bytes_of(r->head + LOG_RECORD_HEADER, h.meta_len),
		.data_len = h.data_len,
		.table = r->head + LOG_RECORD_HEADER + h.meta_len,
		.data = {slot->segment, slot->off + len},
		.record_off = slot->off,
		.crc = h.header_crc,
	};
	return VS_OK;
}

/* The entry is applied, whatever it did. */
static void advance(struct store *s, const struct log_record *rec) REQUIRES(s->lock)
{
	state_advance(s, rec->index);
	state_backlog_add(s, backlog_of(rec));
}

/* Whether err is an outcome, equal on every replica, and no trouble of this one. */
static bool is_outcome(enum vs_err err)
{
	return err == VS_OK || err == VS_ERR_COND || err == VS_ERR_EXIST || err == VS_ERR_STALE ||
	       err == VS_ERR_DQUOT || err == VS_ERR_CORRUPT_VALUE;
}

/* One attempt under the lock: an outcome, or what is missing. */
static enum vs_err txn_once(struct store *s, const struct log_record *rec, uint32_t *failed,
			    uint64_t *first, struct apply_misses *misses) REQUIRES(s->lock)
{
	enum vs_err err = apply_evaluate(s, rec->meta, rec->index, rec->data_len, true, failed,
					 misses, first);

	if (err == VS_ERR_COND || err == VS_ERR_DQUOT) {
		const enum vs_err room = apply_refuse(s, rec, *failed);

		if (room)
			return room;
	}
	if (!err)
		apply_commit(s, rec);
	if (is_outcome(err))
		advance(s, rec);
	return err;
}

static enum vs_err apply_txn(struct store *s, const struct log_record *rec,
			     struct replog_outcome *out, bool *happened)
{
	struct apply_misses misses = {0};
	struct txn_reader head;
	bool flushed = false;

	if (txn_reader_init(&head, rec->meta) == VS_OK) {
		out->session = head.session;
		out->sequence = head.sequence;
	}
	for (;;) {
		uint64_t first = rec->index;
		uint32_t failed = 0;
		enum vs_err err;

		rwlock_wrlock(&s->lock);
		err = txn_once(s, rec, &failed, &first, &misses);
		rwlock_unlock(&s->lock);
		if (is_outcome(err)) {
			*happened = err == VS_OK;
			/* a repeated one gets the answer of the first */
			if (err == VS_ERR_EXIST)
				err = apply_outcome(failed);
			out->err = err;
			out->index = first;
			out->failed_item = err == VS_ERR_COND ? failed : 0;
			return VS_OK;
		}
		err = paging_resolve(s, err, misses.last, &flushed);
		if (err)
			return err;
	}
}

/* The membership lives in the state, so that transfers have it. */
static enum vs_err apply_config(struct store *s, const struct log_record *rec,
				struct replog_outcome *out, bool *happened)
{
	uint8_t value[8 + REPLOG_MEMBERS_MAX];
	struct log_record as_txn = *rec;
	struct key k;
	struct txn t;
	enum vs_err err;

	if (rec->meta.len > REPLOG_MEMBERS_MAX)
		return VS_ERR_CORRUPT_VALUE;
	put_le64(value, rec->index);
	if (rec->meta.len)
		memcpy(value + 8, rec->meta.p, rec->meta.len);
	replog_members_key(&k);
	txn_init(&t);
	txn_put(&t, &k, bytes_of(value, 8 + rec->meta.len));
	as_txn.type = LOG_TXN;
	as_txn.meta = bytes_of(t.buf, t.len);
	err = t.bad ? t.bad : apply_txn(s, &as_txn, out, happened);
	txn_fini(&t);
	return err;
}

/* Compare with the leader's state at the mark before, and note this one. */
static void apply_mark(struct store *s, const struct log_record *rec, struct replog_outcome *out)
{
	struct replog *r = s->replog;
	const uint8_t *meta = rec->meta.p;

	rwlock_wrlock(&s->lock);
	mutex_lock(&r->mutex);
	if (rec->meta.len == REPLOG_MARK_LEN && r->mark_index && get_le64(meta) == r->mark_index &&
	    get_le64(meta + 8) != r->mark_hash)
		out->err = VS_ERR_DIVERGED;
	r->mark_index = rec->index;
	r->mark_hash = state_counters(s).state_hash;
	mutex_unlock(&r->mutex);
	advance(s, rec);
	rwlock_unlock(&s->lock);
}

uint32_t replog_mark(struct store *s, uint8_t meta[REPLOG_MARK_LEN])
{
	struct replog *r = s->replog;

	mutex_lock(&r->mutex);
	put_le64(meta, r->mark_index);
	put_le64(meta + 8, r->mark_hash);
	mutex_unlock(&r->mutex);
	return REPLOG_MARK_LEN;
}

/* An entry cannot be refused, and another program may fill the disk at any time (P7). */
static enum vs_err keep_spare_pages(struct store *s)
{
	enum vs_err err = VS_OK;

	while (!err && space_tree_should_grow(s))
		err = paging_grow(s);
	return vs_err_is_shortage(err) ? VS_OK : err;
}

enum vs_err replog_apply(struct store *s, uint64_t index, replog_seen_fn seen, void *arg,
			 struct replog_outcome *out)
{
	struct replog_slot slot;
	struct log_record rec;
	bool happened = false;
	enum vs_err err;

	*out = (struct replog_outcome){.index = index};
	if (atomic_load(&s->stopped))
		return VS_ERR_STOPPED;
	if (!replog_find(s->replog, index, &slot))
		return VS_ERR_NOENT;
	err = keep_spare_pages(s);
	if (!err)
		err = read_head(s, index, &slot, &rec);
	if (!err && rec.type == LOG_TXN)
		err = apply_txn(s, &rec, out, &happened);
	else if (!err && rec.type == LOG_CONFIG)
		err = apply_config(s, &rec, out, &happened);
	else if (!err && rec.type == LOG_CHECKPOINT)
		apply_mark(s, &rec, out);
	else if (!err) {
		rwlock_wrlock(&s->lock);
		advance(s, &rec);
		rwlock_unlock(&s->lock);
	}
	if (!err && seen)
		seen(arg, &rec, happened);
	return store_stop_if_fatal(s, err);
}
