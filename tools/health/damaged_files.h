/*
 * damaged_files: the paths of the files whose chunks this node has found damaged.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_DAMAGED_FILES_H
#define VS_TOOLS_DAMAGED_FILES_H

#include "engine/store/store.h"

#define DAMAGED_FILES_BYTES (16u << 10)

struct damaged_files {
	size_t len;
	uint64_t unnamed;                /* files whose paths did not fit */
	char paths[DAMAGED_FILES_BYTES]; /* each ends with a NUL */
};

/*
 * Name the files of store_damaged_chunks, also those in snapshots.  If there are any, this reads
 * all metadata.  Damaged metadata ends the search early.
 */
void damaged_files_find(struct store *s, struct damaged_files *out);
/* Add the fields damaged_fileN, behind any that w has, and unnamed_damaged_files. */
void damaged_files_put(const struct damaged_files *d, struct writer *w);

#endif
