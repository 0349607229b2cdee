#include "engine/transfer/range_plan.h"

#include "engine/base/assert.h"
#include "engine/store/read/paging.h"
#include "engine/store/state/pin.h"
#include "engine/store/state/state.h"
#include "engine/tree/tree_leaves.h"

#include <stdlib.h>

/* A smaller range joins the changed one behind it, or appending would leave ever more of them. */
#define SMALL_KIB 8u
#define FRAME_OVERHEAD 64u /* bytes for each chunk, so that the frames of a range fit one part */
#define CHUNKS_MAX (RANGE_PAIRS_BYTES / CHUNK_FIXED + 1)
/* A range ends early once in so much data, so that a deletion moves few of the later borders. */
#define ANCHOR_BYTES (32u << 20)
#define PROGRESS_RANGES 256u

/* What a scan has found. */
struct survey {
	struct bytes end;
	bool divides; /* stop where a range ends */
	uint64_t content, pair_bytes, data_bytes;
	struct key last;
	uint8_t next_kind; /* of the key at which it stopped before the end; else 0 */
	uint8_t hashes[4 * CHUNKS_MAX];
	uint32_t chunks;
	struct bytes unmatched;      /* the hashes of the base behind the last chunk found there */
	uint64_t first_absent_index; /* of the first chunk that the base lacks */
	bool is_at_anchor, is_malformed;
};

struct planner {
	const struct range_plan *plan;
	struct ranges *out;
	uint64_t scans;
	struct survey survey;
};

static enum vs_err sum_leaves(const struct range_plan *plan, struct bytes start, struct bytes end,
			      uint64_t *sum)
{
	struct store *s = plan->store;
	enum vs_err err = VS_OK;
	struct key next;

	*sum = 0;
	key_set(&next, start);
	while (!err && bytes_cmp(key_bytes(&next), end) < 0) {
		struct bytes from = key_bytes(&next);
		struct tree_ref miss;

		rwlock_rdlock(&s->lock);
		err = tree_sum_leaves(s->tree, plan->pin->pin, &from, end, sum, &miss);
		if (!err)
			key_set(&next, from);
		rwlock_unlock(&s->lock);
		if (err == VS_ERR_MISS)
			err = paging_fault(s, miss);
	}
	return err;
}

/* --- scanning --- */

static void survey_chunk(struct survey *v, struct bytes key, struct bytes value)
{
	struct reader base = reader_of(v->unmatched.p, v->unmatched.len);
	struct chunk_record record;
	size_t passed = 0;
	uint32_t hash;

	if (key.len != 13 || chunk_decode(value, &record)) {
		v->is_malformed = true;
		return;
	}
	hash = ranges_chunk_hash(&(struct store_chunk){key_id(key), get_be32(key_name(key).p),
						       record.len, record.refs, record.table});
	if (v->divides) {
		vs_assert(v->chunks < CHUNKS_MAX);
		put_le32(v->hashes + 4 * v->chunks++, hash);
	}
	v->is_at_anchor = hash % ANCHOR_BYTES < record.len;
	v->data_bytes += record.len + FRAME_OVERHEAD;
	if (v->divides || v->first_absent_index != UINT64_MAX)
		return;
	while (passed < v->unmatched.len && reader_le32(&base) != hash)
		passed += 4;
	if (passed == v->unmatched.len)
		v->first_absent_index = key_id(key);
	else
		v->unmatched = bytes_of((const uint8_t *)v->unmatched.p + passed + 4,
					v->unmatched.len - passed - 4);
}

static bool is_range_full(const struct survey *v)
{
	return v->pair_bytes >= RANGE_PAIRS_BYTES ||
	       v->pair_bytes + v->data_bytes >= RANGE_DATA_BYTES / (v->is_at_anchor ? 2 : 1);
}

static bool survey_pair(void *arg, struct bytes key, struct bytes value)
{
	struct survey *v = arg;
	const uint8_t kind = *(const uint8_t *)key.p;

	if (bytes_cmp(key, v->end) >= 0)
		return false;
	if (kind == KEY_TIER ||
	    (v->divides && v->last.len && (kind != v->last.b[0] || is_range_full(v)))) {
		v->next_kind = kind;
		return false;
	}
	v->content += state_pair_hash(key, value);
	v->pair_bytes += 4 + key.len + value.len;
	key_set(&v->last, key);
	if (kind == KEY_CHUNK)
		survey_chunk(v, key, value);
	return true;
}

/* Scan r, or with `divides` as much of it as belongs in one range. */
static enum vs_err scan(struct planner *p, const struct range *r, bool divides)
{
	const struct range_plan *plan = p->plan;
	const struct key all = {.len = 0};
	struct survey *v = &p->survey;
	struct key first;
	enum vs_err err;

	if (++p->scans % PROGRESS_RANGES == 0 &&
	    !plan->progress->step(plan->progress->arg, p->scans, 0))
		return VS_ERR_INTR;
	*v = (struct survey){.end = r->end,
			     .divides = divides,
			     .unmatched = r->chunks,
			     .first_absent_index = UINT64_MAX};
	key_set(&first, r->start);
	err = store_scan(plan->store, plan->pin, &all, &first, survey_pair, v);
	if (!err && v->next_kind == KEY_TIER) {
		v->next_kind = 0;
		key_kind(&first, KEY_TIER + 1);
		err = store_scan(plan->store, plan->pin, &all, &first, survey_pair, v);
	}
	return err ? err : v->is_malformed ? VS_ERR_CORRUPT_VALUE : VS_OK;
}

/* --- new ranges --- */

static void planned_end(const struct planner *p, struct key *out)
{
	key_set(out, p->out->count ? ranges_get(p->out, p->out->count - 1).end : bytes_of("", 1));
}

/* An end of one byte lies between two kinds. */
static bool last_is_below(const struct planner *p, uint32_t size_kib)
{
	struct range last;

	if (!p->out->count)
		return false;
	last = ranges_get(p->out, p->out->count - 1);
	return last.end.len > 1 && last.size_kib < size_kib;
}

static enum vs_err add_new(struct planner *p, struct range r)
{
	struct key start;
	enum vs_err err;

	if (!r.size_kib && last_is_below(p, 1))
		ranges_remove_last(p->out);
	planned_end(p, &start);
	if (!bytes_cmp(key_bytes(&start), r.end))
		return VS_OK;
	err = sum_leaves(p->plan, key_bytes(&start), r.end, &r.leaves);
	return err ? err : ranges_append(p->out, &r);
}

/*
 * The last range of a kind ends right behind its last key, and an empty one follows.  New files and
 * chunks get ever higher keys, so they then change no range that is full.
 */
static enum vs_err add_surveyed(struct planner *p, struct bytes run_end)
{
	struct survey *v = &p->survey;
	const uint64_t bytes = v->pair_bytes + v->data_bytes;
	const struct bytes next = v->next_kind ? bytes_of(&v->next_kind, 1) : run_end;
	struct range r = {.end = run_end,
			  .chunks = bytes_of(v->hashes, 4 * (size_t)v->chunks),
			  .content = v->content,
			  .size_kib = (uint16_t)((bytes + 1023) / 1024)};
	const bool ends_kind = bytes && *(const uint8_t *)next.p != v->last.b[0];
	enum vs_err err;

	if (ends_kind || v->next_kind) {
		key_advance(&v->last);
		r.end = key_bytes(&v->last);
	}
	err = add_new(p, r);
	return err || !ends_kind ? err : add_new(p, (struct range){.end = next});
}

/* Divide the keys between the last planned range and end. */
static enum vs_err add_changed(struct planner *p, struct bytes end)
{
	enum vs_err err = VS_OK;
	struct key start;

	planned_end(p, &start);
	if (bytes_cmp(key_bytes(&start), end) < 0 && last_is_below(p, SMALL_KIB))
		ranges_remove_last(p->out);
	for (planned_end(p, &start); !err && bytes_cmp(key_bytes(&start), end) < 0;
	     planned_end(p, &start)) {
		err = scan(p, &(struct range){.start = key_bytes(&start), .end = end}, true);
		if (!err)
			err = add_surveyed(p, end);
	}
	return err;
}

/* --- ranges of the base --- */

/* If the new backup can use r, make it the new entry; else *is_usable is false. */
static enum vs_err compare(struct planner *p, struct range *r, bool *is_usable)
{
	const struct survey *v = &p->survey;
	const uint64_t leaves = r->leaves;
	enum vs_err err = sum_leaves(p->plan, r->start, r->end, &r->leaves);

	*is_usable = !(r->flags & RANGE_LACKING);
	r->flags |= RANGE_KEPT;
	if (err || r->leaves == leaves)
		return err;
	err = scan(p, r, false);
	if (err || v->content == r->content)
		return err;
	if (v->first_absent_index <= p->plan->base_index)
		return VS_ERR_DIVERGED;
	/* The data that remains is written again once more than half is gone. */
	*is_usable &= range_has_chunks(r) && v->first_absent_index == UINT64_MAX &&
		      2 * v->data_bytes >= 1024 * (uint64_t)r->size_kib;
	r->flags = RANGE_THINNED;
	r->content = v->content;
	return VS_OK;
}

enum vs_err range_plan_make(const struct range_plan *plan, struct ranges *out)
{
	struct planner *p = malloc(sizeof *p);
	enum vs_err err = VS_OK;

	vs_assert(!out->count && (!plan->base->count || ranges_are_complete(plan->base)));
	if (!p)
		return VS_ERR_NOMEM;
	*p = (struct planner){.plan = plan, .out = out};
	for (size_t i = 0; !err && i < plan->base->count; i++) {
		struct range r = ranges_get(plan->base, i);
		bool is_usable;

		err = compare(p, &r, &is_usable);
		if (!err && is_usable)
			err = add_changed(p, r.start);
		if (!err && is_usable)
			err = ranges_append(out, &r);
	}
	if (!err)
		err = add_changed(p, bytes_text(RANGES_END));
	vs_assert(err || ranges_are_complete(out));
	free(p);
	return err;
}
