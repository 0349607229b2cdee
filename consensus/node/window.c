#include "consensus/node/window.h"

#include "engine/base/assert.h"
#include "engine/base/checksum.h"
#include "engine/base/shared.h"

#include <stdlib.h>

_Static_assert((WINDOW_ENTRIES & (WINDOW_ENTRIES - 1)) == 0, "a power of two");
_Static_assert(WINDOW_ENTRIES >= 4 * MESSAGE_ENTRIES_MAX, "several messages fit");

/* --- payloads --- */

/* Of len bytes, which end with a reference to `tail` or a copy of it. */
static struct payload *payload_new(enum raft_entry_type type, uint32_t len, struct bytes tail)
{
	const bool is_shared = shared_take(tail.p, tail.len);
	struct payload *p = malloc(sizeof *p + len - (is_shared ? tail.len : 0));

	if (!p && is_shared)
		shared_free(tail.p);
	if (!p)
		return NULL;
	*p = (struct payload){.type = type, .len = len};
	atomic_init(&p->refs, 1);
	if (is_shared)
		p->shared = tail;
	else if (tail.len)
		memcpy(p->bytes + len - tail.len, tail.p, tail.len);
	return p;
}

/* The tail that it was made with. */
static struct bytes tail_of(const struct payload *p, size_t len)
{
	return p->shared.len ? p->shared : bytes_of(p->bytes + p->len - len, len);
}

struct payload *payload_txn(const struct txn *t, const uint8_t *table, uint64_t session,
			    uint64_t sequence)
{
	uint32_t meta_len = (uint32_t)t->len, data_len = (uint32_t)t->data.len;
	uint32_t len = replog_payload_len(meta_len, data_len);
	struct payload *p = payload_new(RAFT_ENTRY_DATA, len, t->data);
	uint8_t *meta, *at;

	if (!p)
		return NULL;
	vs_assert(len == REPLOG_HEADER + meta_len + 4 * checksum_blocks(data_len) + data_len);
	meta = p->bytes + REPLOG_HEADER;
	memcpy(meta, t->buf, meta_len);
	txn_stamp(meta, session, sequence);
	at = meta + meta_len;
	if (data_len) {
		memcpy(at, table, 4 * checksum_blocks(data_len));
		p->e.table = at;
	}
	put_le32(p->bytes, meta_len);
	put_le32(p->bytes + 4, data_len);
	put_le32(p->bytes + 8, checksum_crc32c(meta, meta_len));
	put_le32(p->bytes + 12, 0);
	p->e.type = LOG_TXN;
	p->e.meta = bytes_of(meta, meta_len);
	p->e.data = tail_of(p, data_len);
	return p;
}

struct payload *payload_mark(struct bytes meta)
{
	struct payload *p = payload_new(RAFT_ENTRY_DATA, REPLOG_HEADER + (uint32_t)meta.len, meta);

	if (!p)
		return NULL;
	put_le32(p->bytes, (uint32_t)meta.len);
	put_le32(p->bytes + 4, 0);
	put_le32(p->bytes + 8, checksum_crc32c(meta.p, meta.len));
	put_le32(p->bytes + 12, LOG_CHECKPOINT);
	p->e.type = LOG_CHECKPOINT;
	p->e.meta = tail_of(p, meta.len);
	return p;
}

struct payload *payload_own(const struct raft_entry *e)
{
	struct payload *p;

	vs_assert(e->type != RAFT_ENTRY_DATA && (!e->len || e->data));
	p = payload_new(e->type, e->len, bytes_of(e->data, e->len));
	if (!p)
		return NULL;
	p->e.type = e->type == RAFT_ENTRY_NOOP ? LOG_NOOP : LOG_CONFIG;
	p->e.meta = tail_of(p, e->len);
	return p;
}

enum vs_err payload_received(const struct raft_entry *e, uint64_t index, struct payload **out)
{
	struct payload *p;
	enum vs_err err = VS_OK;

	if (e->type != RAFT_ENTRY_DATA) {
		p = payload_own(e);
		*out = p;
		return p ? VS_OK : VS_ERR_NOMEM;
	}
	p = payload_new(e->type, e->len, bytes_of(e->data, e->len));
	if (!p)
		return VS_ERR_NOMEM;
	err = replog_decode(tail_of(p, p->len), LOG_TXN, index, e->term, &p->e);
	if (err)
		payload_drop(p);
	else
		*out = p;
	return err;
}

bool payload_is_head(const struct raft_entry *e)
{
	const uint8_t *p = e->data;
	uint32_t meta_len, data_len;

	if (e->type != RAFT_ENTRY_DATA || e->len < REPLOG_HEADER)
		return false;
	meta_len = get_le32(p);
	data_len = get_le32(p + 4);
	return data_len && meta_len <= LOG_META_MAX && data_len <= LOG_DATA_MAX &&
	       e->len == replog_payload_len(meta_len, data_len) - data_len;
}

int payload_parts(struct payload *p, struct iovec out[PAYLOAD_PARTS])
{
	int count = 0;

	if (p->len > p->shared.len || !p->len)
		out[count++] = (struct iovec){p->bytes, p->len - p->shared.len};
	if (p->shared.len)
		out[count++] = (struct iovec){(void *)(uintptr_t)p->shared.p, p->shared.len};
	return count;
}

void payload_take(struct payload *p)
{
	unsigned was = atomic_fetch_add_explicit(&p->refs, 1, memory_order_relaxed);

	vs_assert(was > 0);
}

void payload_drop(struct payload *p)
{
	unsigned was = atomic_fetch_sub_explicit(&p->refs, 1, memory_order_acq_rel);

	vs_assert(was > 0);
	if (was > 1)
		return;
	if (p->shared.len)
		shared_free(p->shared.p);
	free(p);
}

/* --- the window --- */

static struct window_slot *slot_of(struct window *w, uint64_t index)
{
	return &w->slot[index & (WINDOW_ENTRIES - 1)];
}

static void forget(struct window *w, uint64_t index)
{
	struct window_slot *s = slot_of(w, index);

	vs_assert(s->p && w->bytes >= s->p->len);
	w->bytes -= s->p->len;
	payload_drop(s->p);
	s->p = NULL;
}

void window_init(struct window *w, uint64_t last, uint64_t bytes_max)
{
	memset(w, 0, sizeof *w);
	w->first = last + 1;
	w->last = last;
	w->bytes_max = bytes_max;
}

void window_fini(struct window *w)
{
	window_cut(w, w->first);
}

void window_put(struct window *w, uint64_t term, struct payload *p)
{
	struct window_slot *s;

	vs_assert(w->last + 1 - w->first < WINDOW_ENTRIES);
	s = slot_of(w, ++w->last);
	vs_assert(!s->p);
	payload_take(p);
	*s = (struct window_slot){term, p};
	w->bytes += p->len;
}

const struct window_slot *window_get(const struct window *w, uint64_t index)
{
	if (index < w->first || index > w->last)
		return NULL;
	return &w->slot[index & (WINDOW_ENTRIES - 1)];
}

void window_cut(struct window *w, uint64_t index)
{
	while (w->last >= index && w->last >= w->first)
		forget(w, w->last--);
	if (w->last >= index) {
		/* the cut is below what the window holds: it starts over there */
		w->last = index - 1;
		w->first = index;
	}
}

void window_trim(struct window *w, uint64_t written)
{
	while (w->first <= w->last && w->first <= written &&
	       (w->bytes > w->bytes_max ||
		w->last + 1 - w->first > WINDOW_ENTRIES - MESSAGE_ENTRIES_MAX))
		forget(w, w->first++);
}

bool window_room(const struct window *w, uint64_t written, uint32_t count)
{
	uint64_t kept = w->last > written ? w->last - written : 0;

	return kept + count <= WINDOW_ENTRIES - MESSAGE_ENTRIES_MAX;
}
