/* object_reserve: see object_reserve.h. */
#include "engine/object/object_reserve.h"

#include "engine/base/assert.h"

#define RANGE_BYTES 16u
#define VALUE_MAX (8u + RESERVE_RANGES * RANGE_BYTES)

_Static_assert(VALUE_MAX <= TREE_VALUE_MAX, "one value");

/* --- ranges --- */

static void take_out(struct reserve *r, uint32_t i, uint32_t n)
{
	memmove(r->range + i, r->range + i + n, (r->count - i - n) * sizeof *r->range);
	r->count -= n;
}

static void put_in(struct reserve *r, uint32_t i, uint64_t start, uint64_t end)
{
	memmove(r->range + i + 1, r->range + i, (r->count - i) * sizeof *r->range);
	r->range[i] = (struct reserve_range){start, end};
	r->count++;
}

void reserve_add(struct reserve *r, uint64_t start, uint64_t end)
{
	uint32_t i = 0, n = 0, best = 0;

	vs_assert(start < end && r->count <= RESERVE_RANGES);
	while (i < r->count && r->range[i].end < start)
		i++;
	for (; i + n < r->count && r->range[i + n].start <= end; n++) {
		start = r->range[i + n].start < start ? r->range[i + n].start : start;
		end = r->range[i + n].end > end ? r->range[i + n].end : end;
	}
	take_out(r, i, n);
	put_in(r, i, start, end);
	if (r->count <= RESERVE_RANGES)
		return;
	for (i = 1; i + 1 < r->count; i++)
		if (r->range[i + 1].start - r->range[i].end <
		    r->range[best + 1].start - r->range[best].end)
			best = i;
	r->range[best].end = r->range[best + 1].end;
	take_out(r, best + 1, 1);
}

void reserve_cut(struct reserve *r, uint64_t start, uint64_t end)
{
	uint32_t shortest = 0;

	vs_assert(start < end && r->count <= RESERVE_RANGES);
	for (uint32_t i = 0; i < r->count; i++) {
		struct reserve_range *x = &r->range[i], old = *x;

		if (old.end <= start || old.start >= end)
			continue;
		if (old.start < start) {
			x->end = start;
			if (old.end > end)
				put_in(r, i + 1, end, old.end);
		} else if (old.end > end) {
			x->start = end;
		} else {
			take_out(r, i--, 1);
		}
	}
	if (r->count <= RESERVE_RANGES)
		return;
	for (uint32_t i = 1; i < r->count; i++)
		if (r->range[i].end - r->range[i].start <
		    r->range[shortest].end - r->range[shortest].start)
			shortest = i;
	take_out(r, shortest, 1);
}

/* --- stored --- */

enum vs_err reserve_decode(struct bytes v, struct reserve *out)
{
	const uint8_t *p = v.p;
	uint64_t end = 0;

	if (v.len < 8 + RANGE_BYTES || v.len > VALUE_MAX || (v.len - 8) % RANGE_BYTES)
		return VS_ERR_CORRUPT_VALUE;
	out->held = get_le64(p);
	out->count = (uint32_t)(v.len - 8) / RANGE_BYTES;
	for (uint32_t i = 0; i < out->count; i++) {
		struct reserve_range *x = &out->range[i];

		x->start = get_le64(p + 8 + i * RANGE_BYTES);
		x->end = get_le64(p + 16 + i * RANGE_BYTES);
		if (x->start >= x->end || (i && x->start <= end))
			return VS_ERR_CORRUPT_VALUE;
		end = x->end;
	}
	return VS_OK;
}

static struct bytes encode(const struct reserve *r, uint8_t v[VALUE_MAX])
{
	vs_assert(r->count && r->count <= RESERVE_RANGES);
	put_le64(v, r->held);
	for (uint32_t i = 0; i < r->count; i++) {
		put_le64(v + 8 + i * RANGE_BYTES, r->range[i].start);
		put_le64(v + 16 + i * RANGE_BYTES, r->range[i].end);
	}
	return bytes_of(v, 8 + r->count * RANGE_BYTES);
}

enum vs_err object_reserve_get(struct keyspace *ks, uint64_t id, struct reserve *out)
{
	uint8_t v[VALUE_MAX];
	struct key k;
	size_t len;
	enum vs_err err;

	out->held = 0;
	out->count = 0;
	key_u64(&k, KEY_RESERVE, id);
	err = keyspace_get(ks, &k, v, sizeof v, &len);
	if (err == VS_ERR_NOENT)
		return VS_OK;
	return err ? err : reserve_decode(bytes_of(v, len), out);
}

static void sum_key(struct key *k)
{
	key_set(k, bytes_text(KEY_RESERVED_SUM));
}

static enum vs_err get_sum(struct keyspace *ks, bool *there, uint64_t *bytes)
{
	uint8_t v[8];
	struct key k;
	size_t len;
	enum vs_err err;

	sum_key(&k);
	err = keyspace_get(ks, &k, v, sizeof v, &len);
	if (!err && len != sizeof v)
		return VS_ERR_CORRUPT_VALUE;
	*there = !err;
	*bytes = err ? 0 : get_le64(v);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err object_reserve_sum(struct keyspace *ks, uint64_t *bytes)
{
	bool there;

	return get_sum(ks, &there, bytes);
}

void object_txn_reserve_sum(struct txn *t, uint64_t bytes)
{
	uint8_t v[8];
	struct key k;

	sum_key(&k);
	put_le64(v, bytes);
	txn_put(t, &k, bytes_of(v, sizeof v));
}

/* Files that come and go at once do not wait for each other: the sum is added to. */
static enum vs_err change_sum(struct keyspace *ks, struct txn *t, uint64_t less, uint64_t more)
{
	uint64_t sum;
	struct key k;
	bool there;
	enum vs_err err;

	if (less == more)
		return VS_OK;
	err = get_sum(ks, &there, &sum);
	if (err)
		return err;
	sum_key(&k);
	if (there) {
		/* a sum that is wrong must not hinder a deletion */
		txn_add(t, &k, 0, (int64_t)(more - (less < sum + more ? less : sum + more)));
	} else {
		txn_if_absent(t, &k);
		object_txn_reserve_sum(t, more > less ? more - less : 0);
	}
	return VS_OK;
}

enum vs_err object_txn_reserve(struct keyspace *ks, struct txn *t, uint64_t id,
			       const struct reserve *old, const struct reserve *now)
{
	uint8_t v[VALUE_MAX];
	struct key k;

	if (!old->count && !now->count)
		return VS_OK;
	key_u64(&k, KEY_RESERVE, id);
	if (old->count)
		txn_if_value(t, &k, encode(old, v));
	else
		txn_if_absent(t, &k);
	if (now->count)
		txn_put(t, &k, encode(now, v));
	else
		txn_del(t, &k);
	return change_sum(ks, t, old->held, now->held);
}

enum vs_err object_txn_unreserve(struct keyspace *ks, struct txn *t, uint64_t id)
{
	static const struct reserve none;
	struct reserve old;
	enum vs_err err = object_reserve_get(ks, id, &old);

	return err ? err : object_txn_reserve(ks, t, id, &old, &none);
}

/* --- held bytes follow the extents --- */

enum { BATCH = 128 };

static uint64_t least(uint64_t a, uint64_t b)
{
	return a < b ? a : b;
}

static uint64_t block_up(uint64_t off)
{
	return (off + OBJECT_BLOCK - 1) & ~(uint64_t)(OBJECT_BLOCK - 1);
}

static uint64_t most(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* Bytes stored in [from, to) of a content; 0: there is none. */
static enum vs_err VS_MUST_USE stored_in(struct keyspace *ks, uint64_t content, uint64_t from,
					 uint64_t to, uint64_t *bytes)
{
	struct object_extent e[BATCH];
	bool more = content != 0;
	uint32_t count;

	*bytes = 0;
	while (more && from < to) {
		enum vs_err err = object_extents(ks, content, from, to, e, BATCH, &count, &more);

		if (err)
			return err;
		for (uint32_t n = 0; n < count; n++) {
			/* the last one may end inside a block, which it has for itself */
			uint64_t end = least(block_up(e[n].end), to);

			*bytes += end - most(e[n].start, from);
			from = end;
		}
	}
	return VS_OK;
}

/* What of [from, to) is in the ranges of r: stored bytes and holes. */
static enum vs_err VS_MUST_USE look(struct keyspace *ks, const struct reserve *r, uint64_t content,
				    uint64_t from, uint64_t to, uint64_t *stored, uint64_t *holes)
{
	*stored = *holes = 0;
	for (uint32_t n = 0; n < r->count; n++) {
		uint64_t start = most(r->range[n].start, from), end = least(r->range[n].end, to),
			 part;
		enum vs_err err;

		if (start >= end)
			continue;
		err = stored_in(ks, content, start, end, &part);
		if (err)
			return err;
		*stored += part;
		*holes += end - start - part;
	}
	return VS_OK;
}

enum vs_err reserve_count_held(struct keyspace *ks, struct reserve *r, uint64_t content)
{
	uint64_t stored;

	return look(ks, r, content, 0, UINT64_MAX, &stored, &r->held);
}

enum vs_err object_txn_reserve_stored(struct keyspace *ks, struct txn *t, uint64_t id,
				      uint64_t content, const struct object_extent *e,
				      uint32_t count, bool afresh)
{
	struct reserve old, now;
	enum vs_err err = object_reserve_get(ks, id, &old);

	if (err || !old.count)
		return err;
	now = old;
	if (afresh)
		err = reserve_count_held(ks, &now, content);
	for (uint32_t n = 0; n < count && !err; n++) {
		uint64_t stored, holes, end = block_up(e[n].end);

		err = look(ks, &now, content, block_up(e[n].start), end, &stored, &holes);
		now.held -= least(now.held, holes);
	}
	/* all of it was written: that bytes are there is enough from now on */
	if (!now.held)
		now.count = 0;
	return err ? err : object_txn_reserve(ks, t, id, &old, &now);
}

enum vs_err object_txn_reserve_cut(struct keyspace *ks, struct txn *t, uint64_t id,
				   uint64_t content, uint64_t from, uint64_t to)
{
	struct reserve old, now;
	uint64_t stored = 0, holes;
	enum vs_err err = object_reserve_get(ks, id, &old);

	if (err || !old.count)
		return err;
	now = old;
	err = look(ks, &now, content, block_up(from), to, &stored, &holes);
	now.held += stored;
	return err ? err : object_txn_reserve(ks, t, id, &old, &now);
}

enum vs_err reserve_writable(struct keyspace *ks, const struct reserve *r, uint64_t content,
			     uint64_t from, uint64_t to, uint64_t *bytes)
{
	uint64_t stored, in_ranges, holes;
	enum vs_err err = stored_in(ks, content, from, to, &stored);

	if (!err)
		err = look(ks, r, content, from, to, &in_ranges, &holes);
	if (!err)
		*bytes = stored + holes;
	return err;
}
