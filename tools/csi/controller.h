/*
 * controller: the controller service of CSI, which the sidecars call.
 *
 * All state is the cluster's, so any number of controllers may run.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_CSI_CONTROLLER_H
#define VS_TOOLS_CSI_CONTROLLER_H

#include "tools/csi/grpc/grpc.h"

/* Their argument is a struct admin_remote. */
extern const struct grpc_method controller_methods[];

#endif
