/*
 * remount: `veristore DATA_DIR MOUNTPOINT -o remount,...`, which mount(8) runs for a
 * remount.  It passes the options to the daemon that serves the mount.
 *
 * Thread rule: before there are threads.  Blocking.
 */
#ifndef VS_TOOLS_REMOUNT_H
#define VS_TOOLS_REMOUNT_H

#include "tools/config/config.h"

/* False: the reason was printed to stderr. */
bool remount_request(const struct config *c);

#endif
