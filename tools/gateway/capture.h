/*
 * capture: the extents of one version of a file, in memory.
 *
 * Chunks never change, so a capture reads that version whatever happens to the file, and taking it
 * writes nothing.  A chunk that a writer deletes stays readable until the store reuses its space
 * (store_trace.h).  Before that, capture_rescue copies it to a temporary file.
 *
 * Thread rule: that of the actor, whose replica has a store.
 */
#ifndef VS_TOOLS_CAPTURE_H
#define VS_TOOLS_CAPTURE_H

#include "tools/gateway/actor.h"

#define CAPTURE_EXTENTS_MAX 32768u

struct capture;

/*
 * Take a range of the file that attr describes.  dir is for the temporary file.  VS_ERR_STALE: the
 * record has changed.  VS_ERR_NOTSUP: the content is in the record, or has too many extents.
 */
enum vs_err VS_MUST_USE capture_take(struct actor *a, const struct vfs_attr *attr, uint64_t dir,
				     uint64_t off, uint64_t len, struct capture **out);
/* m may be NULL. */
void capture_free(struct capture *m);

/* VS_ERR_STALE: the bytes are gone. */
enum vs_err VS_MUST_USE capture_read(struct capture *m, uint64_t off, uint8_t *buf, size_t len);
/* Save deleted chunks from off on, as far as possible.  Call it often once the file has changed. */
void capture_rescue(struct capture *m, uint64_t off);

#endif
