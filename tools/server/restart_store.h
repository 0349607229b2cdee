/*
 * restart_store: whether the next start could open the data directory.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_RESTART_STORE_H
#define VS_TOOLS_RESTART_STORE_H

#include "tools/server/admin_commands.h"

/* What is in its way, as a static text; or NULL. */
const char *restart_check_store(const struct admin_commands *c);

#endif
