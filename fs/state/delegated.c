#include "fs/state/delegated.h"

#include <stddef.h>

static uint32_t home_of(uint64_t id)
{
	return (uint32_t)(id * 0x9e3779b97f4a7c15u >> (64 - DELEGATED_SLOT_BITS));
}

/* The slot of the id, or the free one that it would take. */
static uint32_t slot_of(const struct delegated *table, uint64_t id)
{
	uint32_t n = home_of(id);

	while (table->slot[n].id && table->slot[n].id != id)
		n = (n + 1) % DELEGATED_SLOTS;
	return n;
}

struct delegation *delegated_find(struct delegated *table, uint64_t id)
{
	struct delegation *d = table->count ? &table->slot[slot_of(table, id)] : NULL;

	return d && d->id ? d : NULL;
}

struct delegation *delegated_add(struct delegated *table, uint64_t id)
{
	struct delegation *d = &table->slot[slot_of(table, id)];

	if (d->id || table->count == DELEGATED_MAX)
		return NULL;
	*d = (struct delegation){.id = id};
	table->count++;
	return d;
}

/* The gap must not come between a later entry and its home. */
void delegated_remove(struct delegated *table, uint64_t id)
{
	uint32_t gap = slot_of(table, id);

	if (!table->slot[gap].id)
		return;
	for (uint32_t n = (gap + 1) % DELEGATED_SLOTS; table->slot[n].id;
	     n = (n + 1) % DELEGATED_SLOTS) {
		if ((n - home_of(table->slot[n].id)) % DELEGATED_SLOTS >=
		    (n - gap) % DELEGATED_SLOTS) {
			table->slot[gap] = table->slot[n];
			gap = n;
		}
	}
	table->slot[gap] = (struct delegation){0};
	table->count--;
}
