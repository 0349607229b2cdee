/*
 * refills: the READs that may have overtaken a write through the kernel's pages.
 *
 * The kernel copies a write into its page and unlocks that before it sends the request
 * (fuse_fill_write_pages).  If the page is dropped meanwhile, another thread's READ can fill a new
 * one without those bytes.  The writes of one kernel inode do not overlap in time, so only the
 * READs since the previous write count.  Ranges are [start, end), in bytes.
 *
 * Thread rule: pure; one owner.
 */
#ifndef VS_FS_REFILLS_H
#define VS_FS_REFILLS_H

#include "fs/state/spans.h"

#define REFILLS_SPANS_MAX 4096u

/* All zeros: there were none. */
struct refills {
	struct spans read;
	bool is_anywhere; /* `read` is incomplete */
	uint32_t thread;  /* that made all of them; 0: several, or unknown */
};

void refills_clear(struct refills *r);
/* Call before reading the bytes.  thread: 0 if it is unknown. */
void refills_add(struct refills *r, uint32_t thread, uint64_t start, uint64_t end);
bool refills_overlap(const struct refills *r, uint64_t start, uint64_t end);
/* That write has taken effect, which clears r.  True: a page may have missed it. */
bool refills_end(struct refills *r, uint32_t thread, uint64_t start, uint64_t end);

#endif
