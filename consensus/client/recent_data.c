#include "consensus/client/recent_data.h"

#include <stdlib.h>
#include <string.h>

void recent_data_add(struct recent_data *r, uint64_t now_ms, uint64_t index, struct bytes data)
{
	struct recent_entry *e = &r->entry[r->next];
	uint8_t *copy = data.len && data.len <= RECENT_DATA_BYTES ? malloc(data.len) : NULL;

	if (!copy)
		return;
	memcpy(copy, data.p, data.len);
	free(e->data);
	*e = (struct recent_entry){index, now_ms + RECENT_DATA_MS, copy, data.len};
	r->next = (r->next + 1) % RECENT_DATA_ENTRIES;
}

bool recent_data_read(const struct recent_data *r, uint64_t now_ms, uint64_t index, uint64_t off,
		      void *buf, size_t len)
{
	for (const struct recent_entry *e = r->entry; e < r->entry + RECENT_DATA_ENTRIES; e++) {
		if (e->index == index && now_ms < e->until_ms && off + len <= e->len) {
			memcpy(buf, e->data + off, len);
			return true;
		}
	}
	return false;
}

void recent_data_free(struct recent_data *r)
{
	for (uint32_t n = 0; n < RECENT_DATA_ENTRIES; n++)
		free(r->entry[n].data);
}
