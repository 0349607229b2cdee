/*
 * The members of a group have the same keys, values and chunks at the same index, although in other
 * pages and segments.  So a range of keys that one store has lost can be taken from another.
 *
 * Their checkpoints may be of different indexes.  The state hash tells whether the result is exact.
 * If it is not, borrowed extents stay only where both stores have the same version of the file, so
 * that no file mixes two versions (P5).  A borrowed block always has its checksum.
 */
#include "engine/repair/salvage_int.h"

#include "engine/base/array.h"
#include "engine/object/object.h"
#include "engine/store/walk.h"
#include "engine/store/write/load.h"
#include "engine/tree/tree_page.h"

#include <stdlib.h>

/* --- reading a range of one store --- */

struct reading {
	struct salvage *copy;
	struct salvage_range range;
	salvage_pair_fn take;
	/* Called for each part of the range that is in damaged pages; may be NULL. */
	enum vs_err (*lost)(void *arg, struct salvage_range part);
	void *arg;
	uint8_t *pages;  /* one for each level */
	struct key last; /* the range is done up to here */
	bool is_in_gap;
};

static bool is_before_end(const struct reading *r, struct bytes key)
{
	return !r->range.before.len || bytes_cmp(key, r->range.before) < 0;
}

static enum vs_err end_gap(struct reading *r, struct bytes next)
{
	const bool was_in_gap = r->is_in_gap;

	r->is_in_gap = false;
	return was_in_gap && r->lost
		       ? r->lost(r->arg, (struct salvage_range){key_bytes(&r->last), next})
		       : VS_OK;
}

static enum vs_err read_leaf(struct reading *r, const uint8_t *page)
{
	enum vs_err err = VS_OK;

	for (uint32_t i = 0; i < tpage_count(page) && !err; i++) {
		const struct bytes key = tpage_key(page, i);

		if (bytes_cmp(key, r->range.after) <= 0 || !is_before_end(r, key))
			continue;
		err = end_gap(r, key);
		if (!err)
			err = r->take(r->arg, r->copy, key, tpage_value(page, i));
		key_set(&r->last, key);
	}
	return err;
}

static enum vs_err read_subtree(struct reading *r, struct tree_ref ref, uint32_t level)
{
	uint8_t *page = r->pages + (size_t)level * TREE_PAGE;
	enum vs_err err = VS_OK;

	if (!salvage_page(r->copy, ref, level, page)) {
		r->is_in_gap = true;
		return r->copy->shortage;
	}
	if (!level)
		return read_leaf(r, page);
	/* Child i has the keys from key i on, and before key i + 1. */
	for (uint32_t i = 0; i < tpage_count(page) && !err; i++)
		if ((!i || is_before_end(r, tpage_key(page, i))) &&
		    (i + 1 == tpage_count(page) ||
		     bytes_cmp(tpage_key(page, i + 1), r->range.after) > 0))
			err = read_subtree(r, tpage_child(page, i), level - 1);
	return err;
}

static enum vs_err read_range(struct reading r)
{
	const uint32_t height = r.copy->sb.tree.height;
	enum vs_err err = VS_OK;

	key_set(&r.last, r.range.after);
	r.is_in_gap = !height || height > SALVAGE_HEIGHT_MAX;
	if (!r.is_in_gap) {
		r.pages = malloc((size_t)height * TREE_PAGE);
		err = r.pages ? read_subtree(&r, r.copy->sb.tree.root, height - 1) : VS_ERR_NOMEM;
		free(r.pages);
	}
	return err ? err : end_gap(&r, r.range.before);
}

struct lookup {
	struct bytes key;
	salvage_pair_fn take;
	void *arg;
};

static enum vs_err take_if_equal(void *arg, struct salvage *copy, struct bytes key,
				 struct bytes value)
{
	const struct lookup *l = arg;

	return bytes_cmp(key, l->key) ? VS_OK : l->take(l->arg, copy, key, value);
}

/* Call take if the copy has the key.  It reads the keys that differ in their last byte only. */
static enum vs_err look_up(struct salvage *copy, struct bytes key, salvage_pair_fn take, void *arg)
{
	struct lookup l = {key, take, arg};
	struct key end;

	key_set(&end, key);
	key_advance(&end);
	return read_range((struct reading){.copy = copy,
					   .range = {bytes_of(key.p, key.len - 1), key_bytes(&end)},
					   .take = take_if_equal,
					   .arg = &l});
}

/* --- choosing the base --- */

/* The record of a proposer has the index of its last entry. */
static uint64_t proposer_index(struct bytes value)
{
	return value.len >= 16 ? get_le64((const uint8_t *)value.p + 8) : 0;
}

static enum vs_err see_proposer(void *unused, struct salvage *copy, struct bytes key,
				struct bytes value)
{
	const uint64_t index = proposer_index(value);

	(void)unused;
	(void)key;
	if (index > copy->last_index)
		copy->last_index = index;
	return VS_OK;
}

static enum vs_err measure(struct salvage *copy)
{
	static const uint8_t first = KEY_SESSION, end = KEY_SESSION + 1;

	if (!copy->found)
		return salvage_log_measure(copy);
	return read_range((struct reading){.copy = copy,
					   .range = {bytes_of(&first, 1), bytes_of(&end, 1)},
					   .take = see_proposer});
}

static bool is_later(const struct salvage *a, const struct salvage *b)
{
	if (a->last_index != b->last_index)
		return a->last_index > b->last_index;
	return a->sb.applied_index > b->sb.applied_index;
}

static void close_copy(struct salvage *copy)
{
	salvage_close_files(copy);
	free(copy);
}

/* A store without a root has nothing to give, and is left out. */
static enum vs_err add_copy(struct salvage *s, struct env *from)
{
	struct salvage *copy = calloc(1, sizeof *copy);
	uint32_t at = s->copy_count;
	enum vs_err err;

	if (!copy)
		return VS_ERR_NOMEM;
	copy->config = s->config;
	copy->from = from;
	copy->is_quiet = true;
	err = salvage_find(copy);
	if (!err)
		err = measure(copy);
	if (copy->shortage)
		err = copy->shortage;
	if (err) {
		close_copy(copy);
		return err == VS_ERR_CORRUPT_SUPER ? VS_OK : err;
	}
	for (s->copy_count++; at && is_later(copy, s->copy[at - 1]); at--)
		s->copy[at] = s->copy[at - 1];
	s->copy[at] = copy;
	return VS_OK;
}

enum vs_err salvage_copies_open(struct salvage *s)
{
	const struct salvage_config *c = s->config;
	enum vs_err err = add_copy(s, c->from);

	for (uint32_t i = 0; i < SALVAGE_OTHERS_MAX && c->others[i] && !err; i++)
		err = add_copy(s, c->others[i]);
	if (err || !s->copy_count)
		return err;
	s->from = s->copy[0]->from;
	close_copy(s->copy[0]);
	s->copy_count--;
	for (uint32_t i = 0; i < s->copy_count; i++)
		s->copy[i] = s->copy[i + 1];
	return VS_OK;
}

void salvage_copies_close(struct salvage *s)
{
	while (s->copy_count)
		close_copy(s->copy[--s->copy_count]);
	free(s->loan);
}

/* --- lost keys --- */

struct borrowing {
	struct salvage *s;
	salvage_pair_fn take;
	uint32_t position; /* of the copy that is asked */
};

static enum vs_err note_loan(struct salvage *s, struct salvage_loan loan)
{
	if (!array_reserve(s->loan, s->loan_cap, s->loan_count + 1))
		return VS_ERR_NOMEM;
	s->loan[s->loan_count++] = loan;
	return VS_OK;
}

/* A later checkpoint knows chunks and proposals that the log of the base has yet to bring. */
static bool is_ahead(const struct salvage *s, struct bytes key, struct bytes value)
{
	const uint8_t kind = *(const uint8_t *)key.p;
	struct chunk_id id = {0};

	if (kind == KEY_CHUNK)
		id.index = key_id(key);
	else if (kind == KEY_SESSION)
		id.index = proposer_index(value);
	else
		(void)key_references(key, value, &id);
	return !s->found && id.index > s->sb.applied_index;
}

static enum vs_err borrow_pair(void *arg, struct salvage *copy, struct bytes key,
			       struct bytes value)
{
	const struct borrowing *b = arg;
	const uint8_t kind = *(const uint8_t *)key.p;
	enum vs_err err = VS_OK;

	if (is_ahead(b->s, key, value))
		return VS_OK;
	if (kind == KEY_EXTENT && key.len == 17)
		err = note_loan(b->s, (struct salvage_loan){key_id(key), get_be64(key_name(key).p),
							    copy});
	b->s->r.borrowed_pairs++;
	return err ? err : b->take(b->s, copy, key, value);
}

static enum vs_err borrow_from(struct borrowing b, struct salvage_range range);

static enum vs_err borrow_from_next(void *arg, struct salvage_range part)
{
	struct borrowing next = *(const struct borrowing *)arg;

	next.position++;
	return borrow_from(next, part);
}

static enum vs_err borrow_from(struct borrowing b, struct salvage_range range)
{
	if (b.position == b.s->copy_count)
		return VS_OK;
	return read_range((struct reading){.copy = b.s->copy[b.position],
					   .range = range,
					   .take = borrow_pair,
					   .lost = borrow_from_next,
					   .arg = &b});
}

enum vs_err salvage_borrow(struct salvage *s, struct salvage_range range, salvage_pair_fn take)
{
	return borrow_from((struct borrowing){s, take, 0}, range);
}

/* --- damaged blocks --- */

struct patch {
	uint8_t *data;
	const struct chunk_record *chunk;
};

static enum vs_err patch_blocks(void *arg, struct salvage *copy, struct bytes key,
				struct bytes value)
{
	const struct patch *p = arg;
	struct chunk_record theirs;

	(void)key;
	if (chunk_decode(value, &theirs) || !theirs.place.segment || theirs.len != p->chunk->len)
		return VS_OK;
	for (uint32_t off = 0; off < theirs.len; off += CHECKSUM_BLOCK) {
		const uint32_t len =
			theirs.len - off < CHECKSUM_BLOCK ? theirs.len - off : CHECKSUM_BLOCK;
		const uint8_t *sum = p->chunk->table + 4 * (size_t)(off / CHECKSUM_BLOCK);
		struct log_place place = theirs.place;
		uint8_t block[CHECKSUM_BLOCK];

		if (chunk_matches(p->data + off, len, sum))
			continue;
		place.off += off;
		salvage_read(copy, place, block, len);
		if (chunk_matches(block, len, sum))
			memcpy(p->data + off, block, len);
	}
	return copy->shortage;
}

enum vs_err salvage_borrow_blocks(struct salvage *s, struct bytes key,
				  const struct chunk_record *chunk)
{
	struct patch p = {s->data, chunk};
	enum vs_err err = VS_OK;

	for (uint32_t i = 0; i < s->copy_count && !err; i++)
		err = look_up(s->copy[i], key, patch_blocks, &p);
	return err;
}

/* --- extents of another version --- */

struct comparison {
	struct salvage *s;
	struct store *store;
	struct object own;
	bool is_same;
};

static enum vs_err compare_version(void *arg, struct salvage *copy, struct bytes key,
				   struct bytes value)
{
	struct comparison *c = arg;
	struct object theirs;

	(void)copy;
	(void)key;
	c->is_same = !object_decode(value, &theirs) && theirs.content == c->own.content &&
		     theirs.size == c->own.size && theirs.mtime_ns == c->own.mtime_ns &&
		     theirs.ctime_ns == c->own.ctime_ns;
	return VS_OK;
}

static const struct salvage_loan *first_loan(const struct salvage *s, uint64_t content)
{
	size_t low = 0, high = s->loan_count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (s->loan[middle].content < content)
			low = middle + 1;
		else
			high = middle;
	}
	return s->loan + low;
}

/* Checkpoints of one index have the same version, also if the copy has lost the file's record. */
static enum vs_err check_file(void *arg, struct bytes key, struct bytes value)
{
	struct comparison *c = arg;
	const struct salvage *s = c->s;
	enum vs_err err = VS_OK;

	if (object_decode(value, &c->own) || !c->own.content)
		return VS_OK;
	for (const struct salvage_loan *l = first_loan(s, c->own.content);
	     !err && l < s->loan + s->loan_count && l->content == c->own.content; l++) {
		struct key extent;

		c->is_same = !s->found && l->copy->sb.applied_index == s->sb.applied_index;
		if (!c->is_same)
			err = look_up(l->copy, key, compare_version, c);
		key_u64_u64(&extent, KEY_EXTENT, l->content, l->end);
		if (!err && !c->is_same)
			err = store_load(c->store, key_bytes(&extent), NULL, false);
	}
	return err;
}

enum vs_err salvage_drop_doubtful_extents(struct salvage *s, struct store *store)
{
	struct comparison c = {.s = s, .store = store};

	return s->loan_count ? store_walk_kind(store, NULL, KEY_OBJECT, check_file, &c) : VS_OK;
}
