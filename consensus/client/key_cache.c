#include "consensus/client/key_cache.h"

#include "engine/base/array.h"
#include "engine/base/assert.h"
#include "engine/store/txn_value.h"

#include <stdlib.h>

#define GROUP_ITEMS_MAX (256u << 10) /* keeps an insertion cheap */
#define BYTES_PER_BUCKET 512u
#define MALLOC_OVERHEAD 16u
#define ALL_KINDS UINT32_MAX

/* A key whose value or absence is known. */
struct item {
	uint16_t key_len, value_len;
	bool is_present;
	bool is_dense; /* no key of its kind lies between it and the next item */
	uint8_t bytes[];
};

struct group {
	struct group *next, *newer, *older;
	uint64_t id;
	uint32_t complete; /* a bit for each kind whose keys are all among the items */
	uint32_t count, cap;
	struct item **items; /* in key order */
	struct object_grant grant;
};

struct key_cache {
	uint64_t bytes, limit_bytes;
	struct group *newest, *oldest;
	size_t bucket_count;
	struct group *bucket[];
};

/* --- items --- */

static uint8_t kind_of(struct bytes key)
{
	return *(const uint8_t *)key.p;
}

static uint32_t kind_bit(struct bytes key)
{
	return 1u << (kind_of(key) - 'A');
}

static struct bytes item_key(const struct item *it)
{
	return bytes_of(it->bytes, it->key_len);
}

static size_t item_cost(const struct item *it)
{
	return sizeof *it + it->key_len + it->value_len + MALLOC_OVERHEAD;
}

/* value NULL: the key is absent.  The item is dense.  NULL: no memory. */
static struct item *item_new(struct key_cache *c, struct bytes key, const struct bytes *value)
{
	const size_t value_len = value ? value->len : 0;
	struct item *it = malloc(sizeof *it + key.len + value_len);

	if (!it)
		return NULL;
	*it = (struct item){(uint16_t)key.len, (uint16_t)value_len, value != NULL, true};
	memcpy(it->bytes, key.p, key.len);
	if (value_len)
		memcpy(it->bytes + key.len, value->p, value_len);
	c->bytes += item_cost(it);
	return it;
}

/* The position of the first item at or after key. */
static uint32_t seek(const struct group *g, struct bytes key)
{
	uint32_t low = 0, high = g->count;

	while (low < high) {
		const uint32_t mid = low + (high - low) / 2;

		if (bytes_cmp(item_key(g->items[mid]), key) < 0)
			low = mid + 1;
		else
			high = mid;
	}
	return low;
}

static bool is_at(const struct group *g, uint32_t at, struct bytes key)
{
	return at < g->count && !bytes_cmp(item_key(g->items[at]), key);
}

/* Whether the keys of key's kind just before position `at` are known to be absent. */
static bool gap_is_known(const struct group *g, uint32_t at, struct bytes key)
{
	vs_assert(at <= g->count && (!at || g->items));
	return g->complete & kind_bit(key) ||
	       (at && g->items[at - 1]->bytes[0] == kind_of(key) && g->items[at - 1]->is_dense);
}

/* Replace `removed` items by `added` empty places.  False: nothing has changed. */
static bool splice(struct key_cache *c, struct group *g, uint32_t at, uint32_t removed,
		   uint32_t added)
{
	const uint32_t count = g->count - removed + added;

	if (count > g->cap) {
		const uint32_t cap = count + count / 2;

		if (count > GROUP_ITEMS_MAX ||
		    !array_resize((void *)&g->items, cap, sizeof(struct item *)))
			return false;
		c->bytes += (cap - g->cap) * sizeof(struct item *);
		g->cap = cap;
	}
	for (uint32_t i = at; i < at + removed; i++) {
		c->bytes -= g->items[i] ? item_cost(g->items[i]) : 0;
		free(g->items[i]);
	}
	if (at + removed < g->count)
		memmove(g->items + at + added, g->items + at + removed,
			(g->count - at - removed) * sizeof(struct item *));
	for (uint32_t i = at; i < at + added; i++)
		g->items[i] = NULL;
	g->count = count;
	return true;
}

/* --- groups --- */

static void forget_keys(struct key_cache *c, struct group *g)
{
	(void)splice(c, g, 0, g->count, 0);
	c->bytes -= g->cap * sizeof(struct item *);
	free(g->items);
	g->items = NULL;
	g->cap = g->complete = 0;
}

static struct group **place_of(struct key_cache *c, uint64_t id)
{
	struct group **at = &c->bucket[id % c->bucket_count];

	while (*at && (*at)->id != id)
		at = &(*at)->next;
	return at;
}

static void unlist(struct key_cache *c, const struct group *g)
{
	*(g->newer ? &g->newer->older : &c->newest) = g->older;
	*(g->older ? &g->older->newer : &c->oldest) = g->newer;
}

static void drop_oldest(struct key_cache *c)
{
	struct group *g = c->oldest;

	c->oldest = g->newer;
	*(g->newer ? &g->newer->older : &c->newest) = NULL;
	*place_of(c, g->id) = g->next;
	forget_keys(c, g);
	c->bytes -= sizeof *g + MALLOC_OVERHEAD;
	free(g);
}

static void trim(struct key_cache *c)
{
	while (c->bytes > c->limit_bytes && c->oldest)
		drop_oldest(c);
}

/* The group of id, which becomes the newest.  NULL: there is none, or no memory to add it. */
static struct group *use(struct key_cache *c, uint64_t id, bool add)
{
	struct group **at = place_of(c, id), *g = *at;

	if (g) {
		unlist(c, g);
	} else if (add && (g = *at = calloc(1, sizeof *g))) {
		g->id = id;
		c->bytes += sizeof *g + MALLOC_OVERHEAD;
	} else {
		return NULL;
	}
	g->newer = NULL;
	g->older = c->newest;
	*(c->newest ? &c->newest->newer : &c->oldest) = g;
	c->newest = g;
	return g;
}

struct key_cache *key_cache_new(uint64_t limit_bytes)
{
	const size_t bucket_count = (size_t)(limit_bytes / BYTES_PER_BUCKET) | 1;
	struct key_cache *c = calloc(1, sizeof *c + bucket_count * sizeof(struct group *));

	if (c) {
		c->limit_bytes = limit_bytes;
		c->bucket_count = bucket_count;
	}
	return c;
}

void key_cache_clear(struct key_cache *c)
{
	while (c->oldest)
		drop_oldest(c);
}

void key_cache_free(struct key_cache *c)
{
	if (c)
		key_cache_clear(c);
	free(c);
}

uint64_t key_cache_bytes(const struct key_cache *c)
{
	return c->bytes;
}

struct object_grant *key_cache_grant(struct key_cache *c, uint64_t id, bool add)
{
	struct group *g;

	trim(c);
	g = use(c, id, add);
	return g ? &g->grant : NULL;
}

/* --- reading --- */

bool key_cache_scan(struct key_cache *c, const struct key *prefix, struct key *from,
		    keyspace_scan_fn each, void *arg)
{
	const struct group *g = use(c, key_id(key_bytes(prefix)), false);
	uint32_t at = g ? seek(g, key_bytes(from)) : 0;

	if (!g || !(is_at(g, at, key_bytes(from)) || gap_is_known(g, at, key_bytes(from))))
		return false;
	for (; at < g->count && bytes_starts(item_key(g->items[at]), key_bytes(prefix)); at++) {
		const struct item *it = g->items[at];

		if (it->is_present &&
		    !each(arg, item_key(it), bytes_of(it->bytes + it->key_len, it->value_len)))
			break;
		if (!it->is_dense) {
			key_set(from, item_key(it));
			key_advance(from);
			if (!is_at(g, at + 1, key_bytes(from)))
				return false;
		}
	}
	return true;
}

/* --- learning --- */

/* The position after the last item of key's kind. */
static uint32_t end_of_kind(const struct group *g, struct bytes key)
{
	const uint8_t next = kind_of(key) + 1;

	return seek(g, bytes_of(&next, 1));
}

/* Put the range in place of the items that it spans.  False: the group is in disorder. */
static bool put_range(struct key_cache *c, struct group *g, struct wire_range range,
		      bool is_complete)
{
	struct wire_range counted = range;
	struct bytes key, value, last = range.from;
	uint32_t at = seek(g, range.from), end, count = 0;
	bool marks_start = !is_complete, ends_dense = true;

	for (; wire_range_next(&counted, &key, &value); last = key, count++)
		marks_start &= bytes_cmp(key, range.from) != 0;
	if (range.flags & WIRE_RANGE_LAST) {
		end = end_of_kind(g, range.from);
	} else {
		end = seek(g, last);
		end += is_at(g, end, last);
		ends_dense = gap_is_known(g, end, last);
	}
	if (!splice(c, g, at, end - at, count + marks_start))
		return false;
	if (marks_start && !(g->items[at++] = item_new(c, range.from, NULL)))
		return false;
	while (wire_range_next(&range, &key, &value))
		if (!(g->items[at++] = item_new(c, key, &value)))
			return false;
	if (!ends_dense)
		g->items[at - 1]->is_dense = false;
	return true;
}

void key_cache_add_range(struct key_cache *c, struct wire_range range)
{
	const bool is_complete =
		range.flags & WIRE_RANGE_LAST && range.from.len == wire_cached_prefix(range.from);
	struct group *g = use(c, key_id(range.from), true);

	if (!g || g->complete & kind_bit(range.from))
		return;
	if (!put_range(c, g, range, is_complete))
		forget_keys(c, g);
	else if (is_complete)
		g->complete |= kind_bit(range.from);
	trim(c);
}

void key_cache_add_unused(struct key_cache *c, uint64_t id)
{
	struct group *g = use(c, id, true);

	if (g) {
		forget_keys(c, g);
		g->complete = ALL_KINDS;
	}
	trim(c);
}

/* --- following transactions; the rules are those of txn.h --- */

static void set_field(struct item *known, uint64_t index, const struct txn_item *it)
{
	txn_set_field(it, index, known->bytes + known->key_len, known->value_len);
}

/* Only known keys change: the member need not report changes of any other.  False: as put_range. */
static bool apply_item(struct key_cache *c, struct group *g, uint64_t index,
		       const struct txn_item *it)
{
	const uint32_t at = seek(g, it->key);
	const bool exists = is_at(g, at, it->key), follows_gap = gap_is_known(g, at, it->key);
	const bool is_dense = !exists || g->items[at]->is_dense;

	if (txn_updates_field(it->kind)) {
		if (exists)
			set_field(g->items[at], index, it);
		return true;
	}
	if (!exists && (!follows_gap || it->kind == TXN_DEL))
		return true;
	if (it->kind == TXN_DEL && follows_gap && is_dense)
		return splice(c, g, at, 1, 0);
	if (!splice(c, g, at, exists, 1) ||
	    !(g->items[at] = item_new(c, it->key, it->kind == TXN_DEL ? NULL : &it->value)))
		return false;
	g->items[at]->is_dense = is_dense;
	if (it->kind == TXN_PUT_SELF)
		set_field(g->items[at], index, it);
	return true;
}

static void follow(struct key_cache *c, uint64_t index, struct bytes changes, bool applies)
{
	struct txn_reader r;
	struct txn_item it;
	enum vs_err err = txn_reader_init(&r, changes);

	while (!err && !(err = txn_reader_next(&r, &it))) {
		struct group *g = !txn_is_condition(it.kind) && wire_cached_prefix(it.key)
					  ? *place_of(c, key_id(it.key))
					  : NULL;

		if (g && !(applies && apply_item(c, g, index, &it)))
			forget_keys(c, g);
	}
	if (err != VS_ERR_END)
		key_cache_clear(c);
	trim(c);
}

void key_cache_apply(struct key_cache *c, uint64_t index, struct bytes changes)
{
	follow(c, index, changes, true);
}

void key_cache_invalidate(struct key_cache *c, struct bytes changes)
{
	follow(c, 0, changes, false);
}
