/*
 * overflow: keeps the last thread of a cluster's mount free to read the device.
 *
 * All others may be waiting for a mount that is itself waiting for this one's backlog (backlog.h).
 * So the last thread serves only write-backs and interrupts, and waits with any other request for
 * one of the others to finish, or for a new thread.  While a marker is on its way, it instead sets
 * such requests aside and reads on.  The others serve those first, in their order.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_OVERFLOW_H
#define VS_FS_OVERFLOW_H

#include "fs/fuse/gate.h"

struct overflow;

struct overflow *overflow_new(const struct fuse_glue *glue); /* NULL: out of memory */
void overflow_free(struct overflow *o);
/* gate_serve, now or later, in one of the readers.  b is borrowed for the call. */
void overflow_serve(struct overflow *o, struct gate *g, const struct rawreq *raw,
		    const struct fuse_buf *b);

#endif
