/*
 * Extents that are lost leave a hole, and a hole reads as zeros.  A file says
 * how many bytes it has on disk; when its extents have less, whatever stands in
 * none of them is marked as lost.  A file with holes loses these, too: nothing
 * tells one from the other.
 */
#include "engine/repair/salvage_int.h"

#include "engine/base/array.h"
#include "engine/object/object_recover.h"
#include "engine/store/write/load.h"
#include "engine/transfer/transfer_format.h"

#include <stdlib.h>

/*
 * Chunks that no entry has: the data of an entry ends before that offset.  One
 * for each length, so that an extent ends where its chunk does.
 */
#define LOST_INDEX 1u
#define LOST_OFF 0x80000000u

typedef unsigned long long ull;

struct content {
	uint64_t id, object, size, alloc, present;
};

struct gaps {
	struct keyspace *keys;
	struct content *content;
	size_t count, cap;
	size_t sorted, at; /* the first ones have a record; at: where the scan of extents is */
	bool takes_unowned;
	enum vs_err err;
	/* of one content */
	struct object_extent *gap;
	size_t gaps, gap_cap;
	uint64_t end, step;
};

static bool add_content(struct gaps *g, struct content c)
{
	if (!array_reserve(g->content, g->cap, g->count + 1)) {
		g->err = VS_ERR_NOMEM;
		return false;
	}
	g->content[g->count++] = c;
	return true;
}

static bool see_object(void *arg, struct bytes key, struct bytes value)
{
	struct object o;

	return object_decode(value, &o) || !o.content || !o.alloc_bytes ||
	       add_content(arg, (struct content){o.content, key_id(key), o.size, o.alloc_bytes, 0});
}

/* An unfinished version does not say how many bytes it has, so each of its holes counts as lost. */
static enum vs_err see_saved_version(void *arg, struct bytes key, struct bytes value)
{
	struct gaps *g = arg;
	struct object_saved a;
	enum vs_err err;

	(void)value;
	if (key.len != 17)
		return VS_OK;
	err = object_saved_get(g->keys, key_id(key), get_be64((const uint8_t *)key.p + 9), &a);
	if (!err && a.kind == SAVED_NEXT && a.content)
		(void)add_content(g, (struct content){a.content, a.file, a.size, UINT64_MAX, 0});
	return err && err != VS_ERR_CORRUPT_VALUE ? err : g->err;
}

static int by_id(const void *a, const void *b)
{
	const struct content *x = a, *y = b;

	return (x->id > y->id) - (x->id < y->id);
}

static bool see_extent(void *arg, struct bytes key, struct bytes value)
{
	struct gaps *g = arg;
	uint64_t id = get_be64((const uint8_t *)key.p + 1);
	struct object_extent e;

	while (g->at < g->sorted && g->content[g->at].id < id)
		g->at++;
	if (g->at < g->sorted && g->content[g->at].id == id) {
		if (!object_extent_decode(key, value, &e))
			g->content[g->at].present += e.end - e.start;
		return true;
	}
	/* It goes into lost+found, and each of its holes counts as lost. */
	return !g->takes_unowned || (g->count && g->content[g->count - 1].id == id) ||
	       add_content(g, (struct content){.id = id, .alloc = UINT64_MAX});
}

/* --- one content --- */

/* [start, end) is in no extent. */
static bool add_gap(struct gaps *g, uint64_t start, uint64_t end)
{
	for (; start < end && !g->err; start += g->step) {
		uint64_t to = end - start < g->step ? end : start + g->step;

		if (!array_reserve(g->gap, g->gap_cap, g->gaps + 1)) {
			g->err = VS_ERR_NOMEM;
			return false;
		}
		g->gap[g->gaps++] = (struct object_extent){start, to, LOST_INDEX,
							   LOST_OFF + (uint32_t)(to - start), 0};
	}
	return !g->err;
}

static bool see_gap(void *arg, struct bytes key, struct bytes value)
{
	struct gaps *g = arg;
	struct object_extent e;
	bool more = true;

	if (object_extent_decode(key, value, &e))
		return true;
	if (e.start > g->end)
		more = add_gap(g, g->end, e.start);
	g->end = e.end;
	return more;
}

static enum vs_err fill(struct salvage *s, struct store *store, struct gaps *g,
			const struct content *c)
{
	struct key k;
	enum vs_err err;

	g->gaps = 0;
	g->end = 0;
	key_u64(&k, KEY_EXTENT, c->id);
	err = store_scan(store, NULL, &k, &k, see_gap, g);
	if (!err && g->end < c->size)
		(void)add_gap(g, g->end, c->size);
	err = err ? err : g->err;
	for (size_t i = 0; i < g->gaps && !err; i++) {
		uint8_t v[OBJECT_EXTENT_BYTES];
		const struct bytes value = bytes_of(v, sizeof v);

		object_extent_encode(&g->gap[i], v);
		key_u64_u64(&k, KEY_EXTENT, c->id, g->gap[i].end);
		err = store_load(store, key_bytes(&k), &value, false);
	}
	if (!err && g->gaps && c->object)
		salvage_report(s, "object %llu has lost places of its data", (ull)c->object);
	return err;
}

enum vs_err salvage_gaps(struct salvage *s, struct store *store)
{
	struct gaps g = {.keys = store_keyspace(store),
			 .step = s->sb.chunk_bytes,
			 .takes_unowned = s->lost_kind[KEY_OBJECT] && s->lost_kind[KEY_EXTENT]};
	struct key k;
	enum vs_err err;

	key_kind(&k, KEY_OBJECT);
	err = store_scan(store, NULL, &k, &k, see_object, &g);
	if (!err && s->lost_kind[KEY_EXTENT])
		err = keyspace_walk_kind(g.keys, KEY_RECOVERED, see_saved_version, &g);
	if (g.count)
		qsort(g.content, g.count, sizeof *g.content, by_id);
	g.sorted = g.count;
	key_kind(&k, KEY_EXTENT);
	if (!err && !g.err)
		err = store_scan(store, NULL, &k, &k, see_extent, &g);
	err = err ? err : g.err;
	for (size_t i = 0; i < g.count && !err; i++)
		if (g.content[i].present < g.content[i].alloc)
			err = fill(s, store, &g, &g.content[i]);
	free(g.content);
	free(g.gap);
	return err;
}
