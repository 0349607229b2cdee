/*
 * serve_restart: replace the worker of a supervised mount by the installed program.
 *
 *   restart  "options": as given to -o; they replace all present ones.  Absent: those stay.
 *            "force": skip the checks of the start.
 *
 * On success the connection ends with the process.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_RESTART_H
#define VS_TOOLS_SERVE_RESTART_H

#include "tools/control/admin_commands.h"
#include "tools/control/serve_kv.h"

serve_fn serve_restart;

#endif
