/*
 * gate: admits the requests of a cluster node once the replica is up to date for them.
 *
 * A request that is not admitted within a moment is queued, so the workers stay free to read
 * interrupts.  Nothing has been proposed for it.  It ends with EINTR after a signal, and with EIO
 * after the timeout.  Without a leader, the attributes of the mount point itself come from the
 * local replica after a second, so that df and umount work.
 *
 * The last worker stays free to read the device, because all others may be waiting for a mount that
 * is itself waiting for this one's backlog (backlog.h).  So it serves only write-backs and
 * interrupts, and waits with any other request for another worker.  While a marker is on its way,
 * it instead puts such requests into the *overflow* and reads on.  The others serve those first.
 *
 * A request that may have to wait for another mount is *held*, and keeps nobody else waiting (P6).
 * It keeps no shared thread, because it gets one of its own.  Only while many threads are free, or
 * if no further one can be had, does it wait where it is.
 *
 * It keeps no directory locked.  The kernel has that lock around unlink, rmdir, rename and link.
 * If an operand is *withheld*, by a silent mount or by a thread that waits for such a mount and has
 * the inode lock, these get ESTALE, and the kernel begins the call again (retry_estale).  Its check
 * of the directory's permissions precedes the lock, so that GETATTR waits instead.  Until it has
 * come, no reply lets the kernel cache them.
 *
 * A directory that changes its parent is checked under the locks, after the lookup of the new name
 * (vfs_rename).  So the first GETATTR of a withheld directory is treated likewise, if its caller
 * has looked up another name since it found that.
 *
 * The kernel repeats a call only once, and names no caller in another PID namespace.  It checks the
 * target of an exchange right after its lookup, and hides the error from the check of a link's
 * source (may_linkat).  In those cases a request waits with the lock.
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
/* Serve and end the request, now or later; r is borrowed for the call. */
void gate_serve(struct gate *g, struct fuse_request *r);

#endif
