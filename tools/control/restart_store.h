/*
 * restart_store: whether the next start could open the data directory.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_RESTART_STORE_H
#define VS_TOOLS_RESTART_STORE_H

#include "tools/control/admin_commands.h"

/* What is in its way, as a static text; or NULL. */
const char *restart_check_store(const struct admin_commands *c);
/* Whether a file exists, and is on a member's mount of data_dir's cluster. */
bool restart_is_on_member(const char *path, const char *data_dir);
/*
 * A worker_fn for admin_commands: write to the disk, and read it past the page cache, for
 * restart_check_store.  It needs a thread of its own, because the disk may hang.
 */
uint32_t restart_probe_step(void *commands, bool timed_out);

#endif
