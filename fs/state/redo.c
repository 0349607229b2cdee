#include "fs/state/redo.h"

#include "engine/base/thread.h"

#include <string.h>

/* No commit ends the log of a new file early, so it must leave room for others. */
#define REPLACEMENT_BLOCKS (LEDGER_BLOCKS / 16)

static struct ledger_block *blocks; /* number 0 stands for none */
static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER};
static uint32_t free_blocks[LEDGER_BLOCKS] GUARDED_BY(mutex), free_count GUARDED_BY(mutex);

struct ledger_block *redo_next(const struct ledger_entry *log, const struct ledger_block *b)
{
	const uint32_t n = b ? b->next : log->redo.first;

	vs_assert(log->kind == LEDGER_REDO && n < LEDGER_BLOCKS);
	return n ? &blocks[n] : NULL;
}

void redo_open(struct ledger_block *memory)
{
	bool used[LEDGER_BLOCKS] = {false};

	blocks = memory;
	for (struct ledger_entry *e = NULL; (e = ledger_next_of(e, LEDGER_REDO));) {
		for (const struct ledger_block *b = NULL; (b = redo_next(e, b));) {
			vs_assert(!used[b - blocks]);
			used[b - blocks] = true;
			e->redo.last = (uint32_t)(b - blocks);
		}
	}
	for (uint32_t n = LEDGER_BLOCKS - 1; n; n--)
		if (!used[n])
			free_blocks[free_count++] = n;
}

struct ledger_entry *redo_begin(uint64_t id, bool replaces)
{
	return ledger_add(&(struct ledger_entry){.kind = LEDGER_REDO,
						 .redo = {.id = id, .replaces = replaces}});
}

/* A chain of so many blocks; 0: there are too few. */
static uint32_t allocate(size_t count)
{
	uint32_t first = 0;

	mutex_lock(&mutex);
	for (; count && count <= free_count; count--) {
		blocks[free_blocks[--free_count]].next = first;
		first = free_blocks[free_count];
	}
	mutex_unlock(&mutex);
	return first;
}

bool redo_add(struct ledger_entry *log, uint64_t writer, uint64_t off, struct bytes data,
	      bool appends)
{
	const size_t count =
		(off % LEDGER_BLOCK_BYTES + data.len + LEDGER_BLOCK_BYTES - 1) / LEDGER_BLOCK_BYTES;
	struct ledger_redo *r = &log->redo;
	const uint32_t first =
		r->replaces && r->count + count > REPLACEMENT_BLOCKS ? 0 : allocate(count);
	uint32_t last = 0;
	size_t done = 0;

	if (!first)
		return false;
	for (uint32_t n = first; n; last = n, n = blocks[n].next) {
		struct ledger_block *b = &blocks[n];

		b->off = off + done;
		b->appends = appends;
		b->last = !b->next;
		b->len = (uint16_t)(b->next ? LEDGER_BLOCK_BYTES - b->off % LEDGER_BLOCK_BYTES
					    : data.len - done);
		memcpy(b->bytes, (const uint8_t *)data.p + done, b->len);
		done += b->len;
	}
	if (r->writer != writer) {
		r->writer = 0;
		r->before = r->last;
		r->writer = writer;
	}
	/* One store adds all of the write. */
	*(r->last ? &blocks[r->last].next : &r->first) = first;
	r->last = last;
	r->count += (uint32_t)count;
	return true;
}

void redo_take_back(uint64_t request)
{
	for (const struct ledger_entry *e = NULL; (e = ledger_next_of(e, LEDGER_REDO));) {
		if (e->redo.writer != request)
			continue;
		for (struct ledger_block *b = e->redo.before ? &blocks[e->redo.before] : NULL;
		     (b = redo_next(e, b));)
			b->len = 0;
	}
}

void redo_drop(struct ledger_entry *log, struct span stored)
{
	for (uint32_t n = log->redo.first; n; n = blocks[n].next)
		if (blocks[n].off >= stored.start && blocks[n].off < stored.end)
			blocks[n].len = 0;
	log->redo.replaces = false;
}

void redo_keep(struct ledger_entry *log, const struct spans *unstored)
{
	for (uint32_t n = log->redo.first; n; n = blocks[n].next) {
		const struct span *s = spans_from(unstored, blocks[n].off);

		if (!s || s->start >= blocks[n].off + blocks[n].len)
			blocks[n].len = 0;
	}
}

void redo_end(struct ledger_entry **log)
{
	uint32_t n;

	if (!*log)
		return;
	n = (*log)->redo.first;
	ledger_remove(*log);
	*log = NULL;
	mutex_lock(&mutex);
	for (; n; n = blocks[n].next)
		free_blocks[free_count++] = n;
	mutex_unlock(&mutex);
}
