/*
 * restart_check: whether what the daemon needs only at its start is still usable.
 *
 * A check that the start makes too belongs in start_check.h.  These files have only what a start
 * learns by opening the store, by listening or from its peers, which it cannot do beside the
 * running daemon, and what would keep a start waiting instead of failing it.
 *
 * Thread rule: thread-safe; reads files, and on a client may dial the members.
 */
#ifndef VS_TOOLS_RESTART_CHECK_H
#define VS_TOOLS_RESTART_CHECK_H

#include "tools/config/config.h"
#include "tools/control/restart_address.h"

#define RESTART_TEXT_MAX CONFIG_WHY_MAX

/* Why the next start would fail, as a static text or in `text`; or NULL.  tier may be NULL. */
const char *restart_obstacle(const struct admin_commands *c, const struct tier_state *tier,
			     char text[RESTART_TEXT_MAX]);

/*
 * The same for a new worker of a supervised mount, with these options, while everything else keeps
 * running.  The installed program checks the options and their files itself.
 */
const char *restart_worker_obstacle(const struct admin_commands *c, const char *options,
				    char text[RESTART_TEXT_MAX]);

/* Whether this member would have to catch up before it votes after its next start. */
bool restart_loses_vote(const struct admin_commands *c);

/* Whether the file of tier-key= begins with another key than when it was loaded. */
bool restart_changes_key(const struct admin_commands *c);
/* tier_has_appended_key for that file. */
bool restart_has_appended_key(const struct admin_commands *c);

/* replica_tier_status, with this node's own endpoint and the key file as it is now. */
void restart_tier_status(const struct admin_commands *c, struct tier_status *out);

/* A worker_fn for admin_commands: check uploads, and tell other members of any problem here. */
uint32_t restart_check_step(void *commands, bool timed_out);

/* The name of a configured service that this worker has not been able to start; or NULL. */
const char *restart_missing_service(const struct admin_commands *c);

#endif
