/*
 * watchdog: aborts the FUSE connection when the daemon is killed.
 *
 * A notification that drops pages waits, uninterruptibly, for the READs of those pages.  After
 * kill -9 nobody answers them, and the waiting thread keeps the process and /dev/fuse open, so
 * the kernel never ends them either (P9).
 *
 * A child process therefore waits on a pipe and then writes to the connection's abort file.  The
 * pipe belongs to a thread with a descriptor table of its own, so it closes at the kill.
 *
 * Thread rule: start and stop by one thread.
 */
#ifndef VS_FS_WATCHDOG_H
#define VS_FS_WATCHDOG_H

#include <stdint.h>

struct watchdog;

/* connection: the mount's minor device number.  NULL: the abort file is not accessible. */
struct watchdog *watchdog_start(uint32_t connection);
/* Abort now: the exit of a container's first process would kill the child too.  w may be NULL. */
void watchdog_abort(const struct watchdog *w);
/* Ends without an abort.  w may be NULL. */
void watchdog_stop(struct watchdog *w);

/* Abort the connection of another process, which has died together with its watchdog. */
void watchdog_abort_connection(uint32_t connection);

#endif
