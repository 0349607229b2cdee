/*
 * proc: what /proc says about the threads that send requests, and about mounts.
 *
 * A thread is unknown if it is outside the daemon's PID namespace, or may not be traced by it.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_PROC_H
#define VS_FS_PROC_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* False only if the thread is known to be in another call. */
bool proc_may_be_renaming(uint32_t caller);

/* Each of these is false for a thread that is unknown. */

bool proc_shows_calls(uint32_t caller);
/* Whether a signal is killing the thread. */
bool proc_is_killing(uint32_t caller);
/* Whether the thread acts as user uid, with neither CAP_FOWNER nor CAP_CHOWN. */
bool proc_is_unprivileged(uint32_t caller, uint32_t uid);
/* Whether the thread is certain to have finished the unlink or rename that was last answered. */
bool proc_has_returned(uint32_t caller);
/* Whether the thread waits in close; in lseek. */
bool proc_is_closing(uint32_t caller);
bool proc_is_seeking(uint32_t caller);
/* Whether it waits in a call that reads, and where; with spliced, only in sendfile or splice. */
bool proc_is_reading(uint32_t caller, bool spliced, uint64_t *off, uint64_t *len);
/* Whether it waits in a write or pwrite of exactly len bytes. */
bool proc_is_writing(uint32_t caller, uint64_t len);
/* Whether it waits in stat or fstat; in fstat, with the offset of that descriptor. */
bool proc_is_statting(uint32_t caller);
bool proc_is_in_fstat(uint32_t caller, uint64_t *off);
/* Whether its process has no shared mapping of the inode that is writable; none at all. */
bool proc_maps_read_only(uint32_t caller, uint64_t inode);
bool proc_maps_nothing(uint32_t caller, uint64_t inode);

/* Whether something is mounted over a file of this name on the device, in any mount namespace. */
bool proc_is_mount_point(dev_t device, const char *name);

#endif
