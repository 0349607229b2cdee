/* wbuf: see wbuf.h. */
#include "fs/state/wbuf.h"

#include "engine/base/array.h"
#include "engine/base/assert.h"
#include "engine/base/shared.h"

#include <stdlib.h>
#include <string.h>

void wbuf_init(struct wbuf *w, uint32_t window_bytes)
{
	vs_assert(window_bytes >= WBUF_BLOCK && !(window_bytes & (window_bytes - 1)));
	*w = (struct wbuf){.window_bytes = window_bytes, .next_off = UINT64_MAX};
}

static void remove_pieces(struct wbuf *w, uint32_t first, uint32_t behind)
{
	for (uint32_t i = first; i < behind; i++) {
		w->alloc_bytes -= w->v[i].cap;
		shared_free(w->v[i].p);
	}
	if (behind < w->count)
		memmove(w->v + first, w->v + behind, (w->count - behind) * sizeof *w->v);
	w->count -= behind - first;
}

void wbuf_clear(struct wbuf *w)
{
	remove_pieces(w, 0, w->count);
}

void wbuf_fini(struct wbuf *w)
{
	wbuf_clear(w);
	free(w->v);
	w->v = NULL;
	w->cap = 0;
}

/* Index of the first piece that ends behind off; count when there is none. */
static uint32_t find(const struct wbuf *w, uint64_t off)
{
	uint32_t lo = 0, hi = w->count;

	while (lo < hi) {
		uint32_t mid = lo + (hi - lo) / 2;

		if (w->v[mid].off + w->v[mid].len > off)
			hi = mid;
		else
			lo = mid + 1;
	}
	return lo;
}

bool wbuf_has(const struct wbuf *w, uint64_t off)
{
	uint32_t i = find(w, off);

	return i < w->count && w->v[i].off <= off;
}

bool wbuf_holds(const struct wbuf *w, uint64_t off)
{
	uint32_t i = find(w, off);

	return i < w->count && w->v[i].off + w->v[i].skip <= off;
}

static enum vs_err VS_MUST_USE piece_unshare(struct wbuf_piece *p)
{
	uint8_t *own;

	if (!p->is_shared)
		return VS_OK;
	vs_assert(p->cap && p->len <= p->cap);
	own = malloc(p->cap);
	if (!own)
		return VS_ERR_NOMEM;
	memcpy(own, p->p, p->len);
	shared_free(p->p);
	p->p = own;
	p->is_shared = false;
	return VS_OK;
}

enum vs_err wbuf_unshare(struct wbuf *w, uint64_t off)
{
	return wbuf_has(w, off) ? piece_unshare(&w->v[find(w, off)]) : VS_OK;
}

static enum vs_err VS_MUST_USE piece_grow(struct wbuf *w, struct wbuf_piece *p, uint32_t len)
{
	uint32_t cap = p->cap ? p->cap : WBUF_BLOCK;
	uint8_t *to;

	if (piece_unshare(p))
		return VS_ERR_NOMEM;
	while (cap < len)
		cap *= 2;
	if (!p->cap && p->off == w->next_off)
		cap = w->window_bytes;
	if (cap > p->cap) {
		to = realloc(p->p, cap);
		if (!to)
			return VS_ERR_NOMEM;
		w->alloc_bytes += cap - p->cap;
		p->p = to;
		p->cap = cap;
	}
	p->len = len;
	return VS_OK;
}

/* A new piece at position i, with len bytes that the caller fills. */
static enum vs_err VS_MUST_USE piece_insert(struct wbuf *w, uint32_t i, uint64_t off, uint32_t len)
{
	struct wbuf_piece p = {.off = off};

	vs_assert(i <= w->count);
	if (!array_reserve(w->v, w->cap, w->count + 1) || piece_grow(w, &p, len))
		return VS_ERR_NOMEM;
	memmove(w->v + i + 1, w->v + i, (w->count++ - i) * sizeof *w->v);
	w->v[i] = p;
	return VS_OK;
}

/* Remove what add_missing has added from off on. */
static void remove_added(struct wbuf *w, uint64_t off)
{
	for (uint32_t i = w->count, first = find(w, off); i-- > first;) {
		w->v[i].len -= w->v[i].added;
		w->v[i].added = 0;
		if (!w->v[i].len)
			remove_pieces(w, i, i + 1);
	}
}

/* Make all blocks of a write dirty. */
static enum vs_err VS_MUST_USE add_missing(struct wbuf *w, uint64_t off, size_t len,
					   const uint8_t *head, const uint8_t *tail)
{
	const uint64_t stop = off + len;

	for (uint64_t at = off; at < stop;) {
		uint32_t i = find(w, at);

		if (i == w->count || w->v[i].off > at) {
			const uint64_t start = block_of(at);
			const bool grows = i && w->v[i - 1].off + w->v[i - 1].len == start &&
					   start % w->window_bytes;
			uint64_t end = (at | (w->window_bytes - 1)) + 1;

			if (i < w->count && w->v[i].off < end)
				end = w->v[i].off;
			if (end > stop)
				end = block_up(stop);
			i -= grows;
			if (grows ? piece_grow(w, &w->v[i], (uint32_t)(end - w->v[i].off))
				  : piece_insert(w, i, start, (uint32_t)(end - start)))
				return VS_ERR_NOMEM;
			w->v[i].added += (uint32_t)(end - start);
			/* Fill what the write does not cover of the new blocks. */
			if (start < off)
				memcpy(w->v[i].p + (start - w->v[i].off), head, off - start);
			if (end > stop)
				memcpy(w->v[i].p + (stop - w->v[i].off),
				       (end - WBUF_BLOCK <= off ? head : tail) + stop % WBUF_BLOCK,
				       end - stop);
		} else if (piece_unshare(&w->v[i])) {
			return VS_ERR_NOMEM;
		}
		at = w->v[i].off + w->v[i].len;
	}
	return VS_OK;
}

enum vs_err wbuf_write(struct wbuf *w, uint64_t off, const void *data, size_t len,
		       const uint8_t *head, const uint8_t *tail)
{
	const uint8_t *from = data;
	const uint64_t stop = off + len;
	const enum vs_err err = add_missing(w, off, len, head, tail);

	if (err) {
		remove_added(w, off);
		return err;
	}
	for (uint64_t at = off, end; at < stop; at = end) {
		struct wbuf_piece *p = &w->v[find(w, at)];

		end = p->off + p->len < stop ? p->off + p->len : stop;
		vs_assert(stop >= p->off + p->skip);
		if (at < p->off + p->skip)
			p->skip = (uint32_t)(at - p->off);
		p->added = 0;
		p->changed = true;
		memcpy(p->p + (at - p->off), from + (at - off), (size_t)(end - at));
	}
	return VS_OK;
}

enum vs_err wbuf_begin_at(struct wbuf *w, uint64_t off)
{
	const uint32_t i = find(w, off), skip = off % WBUF_BLOCK;

	vs_assert(!wbuf_has(w, off));
	if (piece_insert(w, i, off - skip, WBUF_BLOCK))
		return VS_ERR_NOMEM;
	memset(w->v[i].p, 0, WBUF_BLOCK);
	w->v[i].skip = skip;
	return VS_OK;
}

uint32_t wbuf_skipped(const struct wbuf *w, uint64_t off)
{
	const uint32_t i = find(w, off);

	if (i == w->count || off <= w->v[i].off || off >= w->v[i].off + w->v[i].skip)
		return 0;
	return (uint32_t)(w->v[i].off + w->v[i].skip - off);
}

void wbuf_read(const struct wbuf *w, uint64_t off, void *buf, size_t len)
{
	uint64_t stop = off + len;

	for (uint32_t i = find(w, off); i < w->count && w->v[i].off < stop; i++) {
		const struct wbuf_piece *p = &w->v[i];
		uint64_t a = p->off + p->skip > off ? p->off + p->skip : off;
		uint64_t b = p->off + p->len < stop ? p->off + p->len : stop;

		if (a < b)
			memcpy((uint8_t *)buf + (a - off), p->p + (a - p->off), (size_t)(b - a));
	}
}

void wbuf_cut(struct wbuf *w, uint64_t size)
{
	uint32_t i = find(w, size);

	if (i < w->count && w->v[i].off + w->v[i].skip < size) {
		struct wbuf_piece *p = &w->v[i++];
		uint32_t keep = (uint32_t)(size - p->off);
		uint32_t len = (uint32_t)block_up(keep);

		for (uint32_t at = keep; p->is_shared && at < len; at++)
			vs_assert(!p->p[at]);
		if (!p->is_shared)
			memset(p->p + keep, 0, len - keep);
		p->len = len;
		p->changed = true;
	}
	remove_pieces(w, i, w->count);
}

/* [start, end) lies inside piece i with something left on both sides. */
static enum vs_err VS_MUST_USE piece_split(struct wbuf *w, uint32_t i, uint64_t start, uint64_t end)
{
	uint64_t right = w->v[i].off + w->v[i].len - end;
	struct wbuf_piece *p;

	if (piece_insert(w, i + 1, end, (uint32_t)right))
		return VS_ERR_NOMEM;
	p = &w->v[i];
	memcpy(p[1].p, p->p + (end - p->off), right);
	p->len = (uint32_t)(start - p->off);
	return VS_OK;
}

enum vs_err wbuf_drop(struct wbuf *w, uint64_t start, uint64_t end)
{
	uint32_t i = find(w, start);

	vs_assert(start % WBUF_BLOCK == 0 && (end % WBUF_BLOCK == 0 || end == UINT64_MAX));
	if (wbuf_has(w, end) && w->v[find(w, end)].off < end && wbuf_unshare(w, end))
		return VS_ERR_NOMEM;
	if (i < w->count && w->v[i].off < start) {
		struct wbuf_piece *p = &w->v[i];

		if (p->off + p->len > end)
			return piece_split(w, i, start, end);
		p->len = (uint32_t)(start - p->off);
		i++;
	}
	while (i < w->count && w->v[i].off < end) {
		struct wbuf_piece *p = &w->v[i];
		uint64_t stop = p->off + p->len;

		if (stop > end) {
			memmove(p->p, p->p + (end - p->off), (size_t)(stop - end));
			p->len = (uint32_t)(stop - end);
			p->off = end;
			p->skip = 0;
			break;
		}
		remove_pieces(w, i, i + 1);
	}
	return VS_OK;
}

void wbuf_drop_first(struct wbuf *w, uint32_t count)
{
	vs_assert(count <= w->count);
	if (!count)
		return;
	w->next_off = w->v[count - 1].off + w->v[count - 1].len;
	remove_pieces(w, 0, count);
	if (w->next_off % w->window_bytes)
		w->next_off = UINT64_MAX;
}

const struct wbuf_piece *wbuf_full(const struct wbuf *w, uint64_t off)
{
	uint32_t i = find(w, off & ~(uint64_t)(w->window_bytes - 1));

	if (i == w->count || w->v[i].len != w->window_bytes || w->v[i].skip || w->v[i].off > off)
		return NULL;
	return &w->v[i];
}

const uint8_t *wbuf_share(struct wbuf *w, uint64_t off)
{
	struct wbuf_piece *p = &w->v[find(w, off)];
	uint8_t *copy;

	vs_assert(p == wbuf_full(w, off));
	p->is_shared = p->is_shared || shared_publish(p->p, p->cap);
	if (p->is_shared && shared_take(p->p, p->len))
		return p->p;
	copy = malloc(p->len);
	return copy ? memcpy(copy, p->p, p->len) : NULL;
}

void wbuf_note_copy(struct wbuf *w, uint64_t off, uint64_t copy)
{
	struct wbuf_piece *p = &w->v[find(w, off)];

	vs_assert(p == wbuf_full(w, off) && copy);
	p->copy = copy;
	p->changed = false;
}

bool wbuf_has_copy(const struct wbuf *w, uint64_t copy)
{
	for (uint32_t i = 0; i < w->count; i++)
		if (w->v[i].copy && (!copy || w->v[i].copy == copy))
			return true;
	return false;
}
