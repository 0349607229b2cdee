/*
 * restart_check: whether what the daemon needs only at its start is still usable.
 *
 * Thread rule: thread-safe; reads files, and on a client may dial the members.
 */
#ifndef VS_TOOLS_RESTART_CHECK_H
#define VS_TOOLS_RESTART_CHECK_H

#include "tools/common/config.h"
#include "tools/server/admin_commands.h"

/* Why the next start would fail, as a static text; or NULL.  tier may be NULL. */
const char *restart_obstacle(const struct admin_commands *c, const struct tier_state *tier);

/* A worker_fn for a member's admin_commands: tell the others whether there is an obstacle. */
uint32_t restart_check_step(void *commands, bool timed_out);

#endif
