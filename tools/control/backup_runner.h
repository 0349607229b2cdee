/*
 * backup_runner: the thread that decides when this node works for the backup schedule.
 *
 * Every member checks that it can use the place.  The node that runs the schedules also makes the
 * backups, and reads them back (backup_site.h).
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
