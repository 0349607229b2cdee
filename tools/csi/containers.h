/*
 * containers: ends the containers that are left with a dead mount.
 *
 * A container keeps the mount that it was started with, and would stay ready while each call
 * fails.  Once it has ended, kubelet starts it again with the target's new mount.  Only a plugin in
 * the node's PID namespace sees the processes.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_CSI_CONTAINERS_H
#define VS_TOOLS_CSI_CONTAINERS_H

#include "tools/csi/mounts.h"

/* Kill each process that has this mount of a target, and belongs to the pod of that target. */
void containers_end(const struct mount_entry *dead);

#endif
