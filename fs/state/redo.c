#include "fs/state/redo.h"

#include "engine/base/thread.h"

#include <string.h>

/* No commit ends the log of a new file early, so it must leave room for others. */
#define REPLACEMENT_BLOCKS (REDO_BLOCKS / 16)

static struct redo_block *blocks; /* number 0 stands for none */
static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER};
static uint32_t free_blocks[REDO_BLOCKS] GUARDED_BY(mutex), free_count GUARDED_BY(mutex);

struct redo_block *redo_next(const struct handle_entry *log, const struct redo_block *b)
{
	const uint32_t n = b ? b->next : log->redo.first;

	vs_assert(log->kind == HANDLE_REDO && n < REDO_BLOCKS);
	return n ? &blocks[n] : NULL;
}

void redo_open(struct redo_block *memory)
{
	bool used[REDO_BLOCKS] = {false};

	blocks = memory;
	for (struct handle_entry *e = NULL; (e = handle_table_next_of(e, HANDLE_REDO));) {
		for (const struct redo_block *b = NULL; (b = redo_next(e, b));) {
			vs_assert(!used[b - blocks]);
			used[b - blocks] = true;
			e->redo.last = (uint32_t)(b - blocks);
		}
	}
	for (uint32_t n = REDO_BLOCKS - 1; n; n--)
		if (!used[n])
			free_blocks[free_count++] = n;
}

struct handle_entry *redo_begin(uint64_t id, bool replaces)
{
	return handle_table_add(&(struct handle_entry){.kind = HANDLE_REDO,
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

bool redo_add(struct handle_entry *log, uint64_t writer, uint64_t off, struct bytes data,
	      bool appends)
{
	const size_t count =
		(off % REDO_BLOCK_BYTES + data.len + REDO_BLOCK_BYTES - 1) / REDO_BLOCK_BYTES;
	struct handle_redo *r = &log->redo;
	const uint32_t first =
		r->replaces && r->count + count > REPLACEMENT_BLOCKS ? 0 : allocate(count);
	uint32_t last = 0;
	size_t done = 0;

	if (!first)
		return false;
	for (uint32_t n = first; n; last = n, n = blocks[n].next) {
		struct redo_block *b = &blocks[n];

		b->off = off + done;
		b->appends = appends;
		b->last = !b->next;
		b->len = (uint16_t)(b->next ? REDO_BLOCK_BYTES - b->off % REDO_BLOCK_BYTES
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
	for (const struct handle_entry *e = NULL; (e = handle_table_next_of(e, HANDLE_REDO));) {
		if (e->redo.writer != request)
			continue;
		for (struct redo_block *b = e->redo.before ? &blocks[e->redo.before] : NULL;
		     (b = redo_next(e, b));)
			b->len = 0;
	}
}

void redo_drop(struct handle_entry *log, struct span stored)
{
	for (uint32_t n = log->redo.first; n; n = blocks[n].next)
		if (blocks[n].off >= stored.start && blocks[n].off < stored.end)
			blocks[n].len = 0;
	log->redo.replaces = false;
}

void redo_keep(struct handle_entry *log, const struct spans *unstored)
{
	for (uint32_t n = log->redo.first; n; n = blocks[n].next) {
		const struct span *s = spans_from(unstored, blocks[n].off);

		if (!s || s->start >= blocks[n].off + blocks[n].len)
			blocks[n].len = 0;
	}
}

void redo_end(struct handle_entry **log)
{
	uint32_t n;

	if (!*log)
		return;
	n = (*log)->redo.first;
	handle_table_remove(*log);
	*log = NULL;
	mutex_lock(&mutex);
	for (; n; n = blocks[n].next)
		free_blocks[free_count++] = n;
	mutex_unlock(&mutex);
}
