/*
 * client_daemon: the life of the process that mounts a cluster without holding a store.
 *
 *   mount point -> session -> file system -> mount -> admin socket -> ready
 *
 * and back in the opposite order, as in daemon.h.  It writes no file but the log of log=.
 *
 * Thread rule: one daemon in a process, run by its first thread.
 */
#ifndef VS_TOOLS_CLIENT_DAEMON_H
#define VS_TOOLS_CLIENT_DAEMON_H

#include "tools/daemon/process.h"

/* As daemon_run, for a config with a client's source. */
enum daemon_exit client_daemon_run(const struct config *config);

#endif
