/*
 * remount: `veristore DATA_DIR MOUNTPOINT -o remount,...`, which mount(8) runs for a
 * remount.  It passes the options to the daemon that serves the mount.
 *
 * Thread rule: before there are threads.  Blocking.
 */
#ifndef VS_TOOLS_REMOUNT_H
#define VS_TOOLS_REMOUNT_H

#include "tools/common/mountinfo.h"
#include "tools/config/config.h"

/* False: the reason was printed to stderr. */
bool remount_request(const struct config *c);
/* Have the worker of that supervised mount save its files and exit.  Reports a failure likewise. */
bool remount_request_restart(const struct mountinfo *m);

#endif
