/*
 * chunk_list: which chunks a backup has, to check that a later backup can build on it.
 *
 * A chunk is named after the log entry that wrote it, so another history uses the same names for
 * other data.  The list therefore holds a hash of each chunk's checksums.  Memory: 24 bytes a
 * chunk.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_ENGINE_CHUNK_LIST_H
#define VS_ENGINE_CHUNK_LIST_H

#include "engine/transfer/transfer_format.h"

struct listed_chunk {
	uint64_t index, hash;
	uint32_t data_off;
	bool lost; /* it was damaged when its data was to be saved */
};

/* Zero it before use. */
struct chunk_list {
	struct listed_chunk *chunks; /* in ascending order */
	size_t count, cap;
	struct frame_totals totals;
	bool complete; /* the TAIL frame has come, and agrees with the others */
};

void chunk_list_fini(struct chunk_list *l);
/* Take the next frame behind the head and the index.  VS_ERR_BAD_SNAPSHOT, _NOMEM. */
enum vs_err VS_MUST_USE chunk_list_take(struct chunk_list *l, const struct frame *f);
/* The entry with the same name and content; NULL: none. */
const struct listed_chunk *chunk_list_find(const struct chunk_list *l, const struct store_chunk *c);

#endif
