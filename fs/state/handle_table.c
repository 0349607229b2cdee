#include "fs/state/handle_table.h"

#include "engine/base/assert.h"
#include "engine/base/thread.h"

#define NONE UINT32_MAX

static struct handle_table *handles;
static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER};
static uint32_t first_free GUARDED_BY(mutex) = NONE;

void handle_table_open(struct handle_table *memory)
{
	vs_assert(!handles && memory->used <= HANDLE_ENTRIES);
	handles = memory;
	for (struct handle_entry *e = handles->entry; e < handles->entry + handles->used; e++) {
		e->handle = NULL;
		if (!e->number)
			handle_table_remove(e);
	}
}

struct handle_table *handle_table_memory(void)
{
	return handles;
}

bool handle_table_is_open(void)
{
	return handles;
}

struct handle_entry *handle_table_add(const struct handle_entry *e)
{
	struct handle_entry *to = NULL;

	mutex_lock(&mutex);
	if (first_free != NONE) {
		to = &handles->entry[first_free];
		first_free = to->next_free;
	} else if (handles->used < HANDLE_ENTRIES) {
		to = &handles->entry[handles->used++];
	}
	if (to) {
		const uint64_t index = (uint64_t)(to - handles->entry);

		vs_assert(!to->number && !e->number);
		*to = *e;
		to->number = (++handles->generation * HANDLE_ENTRIES + index) * 2 + 1;
	}
	mutex_unlock(&mutex);
	return to;
}

void handle_table_remove(struct handle_entry *e)
{
	if (!e)
		return;
	mutex_lock(&mutex);
	e->number = 0;
	e->next_free = first_free;
	first_free = (uint32_t)(e - handles->entry);
	mutex_unlock(&mutex);
}

uint32_t handle_table_count(enum handle_kind kind)
{
	uint32_t count = 0;

	for (const struct handle_entry *e = NULL; (e = handle_table_next_of(e, kind));)
		count++;
	return count;
}

struct handle_entry *handle_table_find(uint64_t number)
{
	struct handle_entry *e = number % 2 ? &handles->entry[number / 2 % HANDLE_ENTRIES] : NULL;

	return e && e->number == number ? e : NULL;
}

struct handle_entry *handle_table_next(const struct handle_entry *e)
{
	for (size_t n = e ? (size_t)(e - handles->entry) + 1 : 0; n < handles->used; n++)
		if (handles->entry[n].number)
			return &handles->entry[n];
	return NULL;
}

struct handle_entry *handle_table_next_of(const struct handle_entry *after, enum handle_kind kind)
{
	struct handle_entry *e;

	mutex_lock(&mutex);
	for (e = handle_table_next(after); e && e->kind != kind;)
		e = handle_table_next(e);
	mutex_unlock(&mutex);
	return e;
}

struct handle_entry *reply_cache_find(uint64_t request)
{
	struct handle_entry *e = handle_table_next_of(NULL, HANDLE_REPLY);

	while (e && e->request != request)
		e = handle_table_next_of(e, HANDLE_REPLY);
	return e;
}

struct handle_entry *reply_cache_begin(uint64_t request, bool is_repeated)
{
	struct handle_entry *e = is_repeated ? reply_cache_find(request) : NULL;

	if (!e)
		e = handle_table_add(
			&(struct handle_entry){.kind = HANDLE_REPLY, .request = request});
	vs_assert(!e || e->reply.outcome.state == OUTCOME_NO_EFFECT ||
		  reply_cache_is_applied(e)); /* V20 */
	return e;
}

bool reply_cache_is_applied(const struct handle_entry *e)
{
	return e && e->reply.outcome.state == OUTCOME_APPLIED;
}

bool reply_cache_finish(struct handle_entry *e)
{
	const bool is_first = !e || !e->reply.is_finished;

	if (e)
		e->reply.is_finished = true;
	return is_first;
}
