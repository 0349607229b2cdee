/*
 * restart_address: whether the host names and addresses that the next start needs still work.
 *
 * Thread rule: thread-safe; may look up names and dial members.
 */
#ifndef VS_TOOLS_RESTART_ADDRESS_H
#define VS_TOOLS_RESTART_ADDRESS_H

#include "tools/control/admin_commands.h"

#define RESTART_STEP_MS 2000u
#define RESTART_LOOKUP_MS 10000u

/* A worker_fn for admin_commands: note what may take too long to find out during a request. */
uint32_t restart_lookup_step(void *commands, bool timed_out);

/*
 * Why a new mount would find no member; err is VS_OK if it would.  A running client learns of other
 * members, but a new one has only the addresses that it is given.
 */
struct dial_outcome restart_check_seeds(const struct admin_commands *c);
bool restart_has_lost_member_address(const struct admin_commands *c);

#endif
