/*
 * capture: the extents of one version of a file, in memory.
 *
 * Chunks never change, so a capture reads that version whatever happens to the file, and taking it
 * writes nothing.  It holds the pack of each chunk (tier_readers.h), or else its segment
 * (store_trace.h), so a chunk that a writer deletes stays readable.
 *
 * Thread rule: one thread per capture.  The replica has a store, and is not replacing it.
 */
#ifndef VS_CONSENSUS_REPLICA_CAPTURE_H
#define VS_CONSENSUS_REPLICA_CAPTURE_H

#include "consensus/replica/replica.h"
#include "engine/base/budget.h"

#define CAPTURE_BYTES (256u << 10) /* of extents; it takes more from the budget */

struct capture;

/* A range of a file whose record has this content and this change counter. */
struct capture_range {
	uint64_t id, content, change, off, len;
};

/*
 * budget may be NULL.  VS_ERR_STALE: the record has changed.
 * VS_ERR_NOTSUP: the content is in the record.  VS_ERR_TOOBIG: no memory for so many extents.
 */
enum vs_err VS_MUST_USE capture_take(struct replica *r, struct budget *budget,
				     const struct capture_range *range, struct capture **out);
/* m may be NULL.  Without has_store, the replica is not used, and its holds end with it. */
void capture_free(struct capture *m, bool has_store);

/* Whether a part of the file is only in the tier.  True if its extents cannot be read. */
bool capture_needs_tier(struct replica *r, uint64_t content);

/* It may allocate a chunk.  VS_ERR_STALE: the bytes are gone. */
enum vs_err VS_MUST_USE capture_read(struct capture *m, uint64_t off, uint8_t *buf, size_t len);

#endif
