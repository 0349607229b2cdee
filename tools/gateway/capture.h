/*
 * capture: the extents of one version of a file, in memory.
 *
 * Chunks never change, so a capture reads that version whatever happens to the file, and taking it
 * writes nothing.  It holds the pack of each chunk (tier_readers.h), or else its segment
 * (store_trace.h), so a chunk that a writer deletes stays readable.
 *
 * Thread rule: that of the actor, whose replica has a store.
 */
#ifndef VS_TOOLS_CAPTURE_H
#define VS_TOOLS_CAPTURE_H

#include "tools/gateway/actor.h"

#define CAPTURE_BYTES (256u << 10) /* of extents; it takes more from the actor's budget */

struct capture;

/*
 * Take a range of the file that attr describes.  VS_ERR_STALE: the record has changed.
 * VS_ERR_NOTSUP: the content is in the record.  VS_ERR_TOOBIG: no memory for so many extents.
 */
enum vs_err VS_MUST_USE capture_take(struct actor *a, const struct vfs_attr *attr, uint64_t off,
				     uint64_t len, struct capture **out);
/* m may be NULL. */
void capture_free(struct capture *m);

/* Whether a part of the file is only in the tier.  True if its extents cannot be read. */
bool capture_needs_tier(const struct actor *a, const struct vfs_attr *attr);

/* It may allocate a chunk.  VS_ERR_STALE: the bytes are gone. */
enum vs_err VS_MUST_USE capture_read(struct capture *m, uint64_t off, uint8_t *buf, size_t len);

#endif
