/* What the files of the controller share. */
#ifndef VS_TOOLS_CSI_CONTROLLER_INT_H
#define VS_TOOLS_CSI_CONTROLLER_INT_H

#include "tools/csi/provisioner.h"

#include <csi.pb-c.h>

/* Kubernetes may add parameters of its own, such as the name of the claim. */
#define CONTROLLER_FOREIGN_PARAMETER "csi.storage.k8s.io/"

/* --- controller_list.c --- */

enum grpc_code controller_list_volumes(struct grpc_call *call, const void *request);
enum grpc_code controller_list_snapshots(struct grpc_call *call, const void *request);

/* --- controller_snapshot.c --- */

/* Its parts point to each other, and into the snapshot that it describes. */
struct snapshot_message {
	Csi__SnapshotEntry entry;
	Csi__Snapshot snapshot;
	Csi__Timestamp time;
};

void controller_describe_snapshot(struct provisioned *p, struct snapshot_message *out);
enum grpc_code controller_create_snapshot(struct grpc_call *call, const void *request);
enum grpc_code controller_delete_snapshot(struct grpc_call *call, const void *request);

#endif
