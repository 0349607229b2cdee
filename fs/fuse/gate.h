/*
 * gate: admits the requests of a cluster node once the replica is up to date for them.
 *
 * A request that is not admitted within a moment is queued, so the workers stay free to read
 * interrupts.  Nothing has been proposed for it.  It ends with EINTR after a signal, and with EIO
 * after the timeout.  Without a leader, the attributes of the mount point itself come from the
 * local replica after a second, so that df and umount work.
 *
 * Thread rule: gate_serve from any worker between start and stop.
 */
#ifndef VS_FS_GATE_H
#define VS_FS_GATE_H

#include "fs/fuse/fuse_ops.h"

struct gate;

/* VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE gate_start(struct fuse_glue *glue, struct gate **out);
/* Fail the requests that wait, and those that would. */
void gate_close(struct gate *g);
void gate_stop(struct gate *g);
/* Serve the request now or later; b is borrowed for the call. */
void gate_serve(struct gate *g, const struct rawreq *raw, const struct fuse_buf *b);

#endif
