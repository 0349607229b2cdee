#include "engine/store/store_count.h"

#include "engine/store/state/state.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

typedef unsigned long long ull;

struct count {
	struct superblock_counters sum;
	struct log_segment *seg; /* by id; live_* count down to 0 */
	uint32_t segs;
	void (*say)(void *arg, const char *text);
	void *arg;
};

static void __attribute__((format(printf, 2, 3))) tell(struct count *c, const char *format, ...)
{
	char text[256];
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	c->say(c->arg, text);
}

static int by_id(const void *a, const void *b)
{
	const struct log_segment *x = a, *y = b;

	return (x->id > y->id) - (x->id < y->id);
}

static void add_chunk(struct count *c, struct bytes value)
{
	struct chunk_record rec;
	struct log_segment k = {.id = 0}, *g;

	if (chunk_decode(value, &rec))
		return;
	c->sum.chunks++;
	c->sum.live_bytes += rec.len;
	k.id = rec.place.segment;
	/* 0: lost when the store was made, and part of no segment */
	g = k.id && c->segs ? bsearch(&k, c->seg, c->segs, sizeof k, by_id) : NULL;
	if (g) {
		g->live_bytes -= rec.len;
		g->live_count--;
	} else if (k.id) {
		tell(c, "data is said to stand in segment %llu, which is not there", (ull)k.id);
	}
}

static bool add(void *arg, struct bytes key, struct bytes value)
{
	struct count *c = arg;
	uint8_t kind = *(const uint8_t *)key.p;

	c->sum.keys++;
	c->sum.objects += kind == KEY_OBJECT;
	c->sum.garbage_contents += kind == KEY_GARBAGE;
	c->sum.state_hash += state_pair_hash(key, value);
	if (kind == KEY_CHUNK)
		add_chunk(c, value);
	return true;
}

static void compare(struct count *c, const struct superblock_counters *says)
{
	const struct {
		const char *what;
		uint64_t says, is;
	} rows[] = {
		{"keys", says->keys, c->sum.keys},
		{"objects", says->objects, c->sum.objects},
		{"chunks", says->chunks, c->sum.chunks},
		{"bytes of live data", says->live_bytes, c->sum.live_bytes},
		{"contents to collect", says->garbage_contents, c->sum.garbage_contents},
	};

	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		if (rows[i].says != rows[i].is)
			tell(c, "the store counts %llu %s, but there are %llu", (ull)rows[i].says,
			     rows[i].what, (ull)rows[i].is);
	if (says->state_hash != c->sum.state_hash)
		tell(c, "the state hash is not that of the contents");
	for (uint32_t i = 0; i < c->segs; i++)
		if (c->seg[i].live_bytes || c->seg[i].live_count)
			tell(c, "segment %llu counts %lld bytes of live data too many",
			     (ull)c->seg[i].id, (long long)c->seg[i].live_bytes);
}

enum vs_err store_count(struct store *s, void (*say)(void *arg, const char *text), void *arg)
{
	struct count c = {.say = say, .arg = arg};
	struct superblock_counters says;
	struct key all = {.len = 0}, first = {.len = 1};
	uint32_t cap = log_segments(s->log, NULL, 0) + 16;
	enum vs_err err;

	c.seg = calloc(cap, sizeof *c.seg);
	if (!c.seg)
		return VS_ERR_NOMEM;
	c.segs = log_segments(s->log, c.seg, cap);
	c.segs = c.segs < cap ? c.segs : cap;
	rwlock_rdlock(&s->lock);
	says = state_counters(s);
	rwlock_unlock(&s->lock);
	err = store_scan(s, NULL, &all, &first, add, &c);
	if (!err)
		compare(&c, &says);
	free(c.seg);
	return err;
}
