/*
 * backup_runner: the thread that makes scheduled backups.
 *
 * Every daemon has one, and that of the node which runs the schedules does the work.  It lists the
 * repository, finds its own series there (series.h), takes the next number in the replicated
 * schedule, writes the backup, records the outcome and deletes what has expired.  A runner stops as
 * soon as another has taken a later number.  It deletes only objects that it listed before it took
 * its own, so even one that has not noticed yet harms no later backup.
 *
 * Thread rule: start and stop by one thread; wake from any.
 */
#ifndef VS_TOOLS_BACKUP_RUNNER_H
#define VS_TOOLS_BACKUP_RUNNER_H

#include "engine/crypt/keyring.h"
#include "tools/control/admin_commands.h"

struct backup_runner;

/* Sets c->backups.  c and tier_keys (may be NULL) outlive it.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE backup_runner_start(struct admin_commands *c,
					    const struct keyring *tier_keys);
/* Abandons a running backup.  Does nothing if c has no runner. */
void backup_runner_stop(struct admin_commands *c);
/* Look at the schedule now.  r may be NULL. */
void backup_runner_wake(struct backup_runner *r);

#endif
