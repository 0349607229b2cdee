/*
 * repair: the node plugin's watch over the clients, which live in another container.
 *
 * When that container is killed, so is the watchdog of each mount.  A worker and the programs that
 * wait for it can then hang in the kernel, and keep the container from ending.  One thread
 * therefore aborts the connections of dead clients.  Another, which may wait for the cluster,
 * mounts the published volumes again, so that containers that restart get a working mount.
 */
#ifndef VS_TOOLS_CSI_REPAIR_H
#define VS_TOOLS_CSI_REPAIR_H

#include "tools/csi/state.h"

/* The threads use the state as long as the process lasts. */
enum grpc_code repair_start(struct state *state, char *why);

#endif
