/*
 * deadlock: finding a cycle of owners that wait for each other's fcntl locks.
 *
 * Waiting requests are not replicated, so a cycle is found by a *probe* (edge chasing, after
 * Chandy, Misra and Haas).  It goes from a waiting request to the holders of the lock, on to the
 * requests which those owners wait in, and so on.
 *
 * A probe takes time, so the owners that it meets need not have waited at once.  It therefore has
 * to meet the same requests in two laps.  A request that is later than the origin sends its own
 * instead, so the latest of a cycle is refused, as in Linux.  A lost probe only costs a delay.
 *
 * Thread rule: as in lock_queue.h.
 */
#ifndef VS_FS_DEADLOCK_H
#define VS_FS_DEADLOCK_H

#include "fs/coherence/lock_queue.h"

#define DEADLOCK_PROBE_MS 250u /* between the probes of one request */

/* Whether to refuse w.  Call when it wakes; with w->holds_range, every DEADLOCK_PROBE_MS. */
bool deadlock_check(struct fs *fs, struct lock_wait *w);
/* Hand a probe to the request in which its owner sleeps.  Does not block. */
void deadlock_receive(struct fs *fs, const struct callback *probe);

#endif
