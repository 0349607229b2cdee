/*
 * recent_data: the file data of a client's latest small transactions.
 *
 * Writable descriptors bypass the page cache, so a database reads back from the member what it has
 * just written, and so does a write that changes part of a block.  A chunk never changes, so these
 * copies need no invalidation.  They last only briefly, so that later reads find damage.
 *
 * Thread rule: not thread-safe.
 */
#ifndef VS_CONSENSUS_RECENT_DATA_H
#define VS_CONSENSUS_RECENT_DATA_H

#include "engine/base/bytes.h"

#define RECENT_DATA_ENTRIES 16u
#define RECENT_DATA_BYTES (64u << 10) /* of one entry, at most */
#define RECENT_DATA_MS 1000u

/* All zeros: empty. */
struct recent_data {
	struct recent_entry {
		uint64_t index, until_ms;
		uint8_t *data;
		size_t len;
	} entry[RECENT_DATA_ENTRIES];
	uint32_t next;
};

/* Copy the data of log entry `index` in place of the oldest, if it is small and memory allows. */
void recent_data_add(struct recent_data *r, uint64_t now_ms, uint64_t index, struct bytes data);
/* Read at `off` in the data of that entry.  False: they are not there. */
bool recent_data_read(const struct recent_data *r, uint64_t now_ms, uint64_t index, uint64_t off,
		      void *buf, size_t len);
void recent_data_free(struct recent_data *r);

#endif
