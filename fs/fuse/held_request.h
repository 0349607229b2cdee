/*
 * held_request: a request that may have to wait for another mount keeps nobody else waiting (P6).
 *
 * It keeps no shared thread, because it gets one of its own.  Only while many threads are free, or
 * if no further one can be had, does it wait where it is.
 *
 * It keeps no directory locked.  The kernel has that lock around unlink, rmdir, rename and link.
 * If the holder of a delegation is silent, these get ESTALE, and the kernel begins the call again
 * (retry_estale).  Its check of the directory's permissions precedes the lock, so that GETATTR
 * waits instead.  The kernel repeats a call only once, and names no caller in another PID
 * namespace.  It checks a directory that moves to another parent under the locks (vfs_rename).  In
 * those cases a request waits with the lock.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_HELD_REQUEST_H
#define VS_FS_HELD_REQUEST_H

#include "fs/fuse/fuse_ops.h"

#define HELD_RETRIES 256u
#define HELD_OPERANDS 2u

/* The objects of a request beside its own that other mounts hold; or 0. */
struct held_operands {
	uint64_t id[HELD_OPERANDS];
};

/* All zeros at first.  Its threads use it until `bytes` is 0. */
struct held_requests {
	_Atomic size_t bytes;
	/* The system calls that the kernel is beginning again, by caller. */
	struct held_retry {
		_Atomic uint32_t caller; /* 0: there is none */
		struct held_operands awaits;
	} retries[HELD_RETRIES];
};

/*
 * fuse_request_serve for an admitted request, now or in another thread.  may_wait: enough other
 * threads are free.  r is borrowed for the call.
 */
void held_requests_serve(struct held_requests *all, struct fuse_request *r, bool may_wait);

#endif
