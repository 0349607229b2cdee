/*
 * provisioner: the controller's requests to the cluster (tools/control/serve_volume.h).
 *
 * Errors become the codes of CSI.  After GRPC_UNAVAILABLE a change may or may not have happened.
 *
 * Thread rule: thread-safe.  Blocking.
 */
#ifndef VS_TOOLS_CSI_PROVISIONER_H
#define VS_TOOLS_CSI_PROVISIONER_H

#include "tools/control/serve_volume.h"
#include "tools/control/wire/admin_remote.h"
#include "tools/csi/names.h"

/* A volume, or a snapshot of one. */
struct provisioned {
	char id[2 * NAMES_MAX];
	char volume[NAMES_MAX];
	uint64_t size_bytes, created_ns;
};

/* In the order of their ids.  The caller frees `items`, also after a failure. */
struct provisioned_list {
	struct provisioned *items;
	size_t count, cap;
};

/* The volumes that are ready. */
enum grpc_code provisioner_list_volumes(struct admin_remote *r, struct provisioned_list *out,
					char *why);
/* Call each for the same volumes, with the record of claims.h or an empty text. */
enum grpc_code provisioner_each_claim(struct admin_remote *r,
				      enum vs_err (*each)(void *arg,
							  const struct provisioned *volume,
							  const char *claim),
				      void *arg, char *why);
/* The snapshots that can have an id.  A volume or name that is not empty selects. */
enum grpc_code provisioner_list_snapshots(struct admin_remote *r, const char *volume,
					  const char *name, struct provisioned_list *out,
					  char *why);

/* GRPC_NOT_FOUND, and GRPC_INVALID_ARGUMENT for an empty id. */
enum grpc_code provisioner_find_volume(struct admin_remote *r, const char *id,
				       struct provisioned *out, char *why);
enum grpc_code provisioner_find_snapshot(struct admin_remote *r, const char *id,
					 struct provisioned *out, char *why);

/* source is the id of a volume or a snapshot, or empty.  max_files of UINT64_MAX is no limit. */
enum grpc_code provisioner_create_volume(struct admin_remote *r, const char *name,
					 uint64_t size_bytes, uint64_t max_files,
					 const char *source, const char *claim, char *why);
enum grpc_code provisioner_resize_volume(struct admin_remote *r, const char *name,
					 uint64_t size_bytes, char *why);
enum grpc_code provisioner_delete_volume(struct admin_remote *r, const char *name, char *why);

enum grpc_code provisioner_create_snapshot(struct admin_remote *r, const char *volume,
					   const char *name, struct provisioned *out, char *why);
enum grpc_code provisioner_delete_snapshot(struct admin_remote *r, const char *volume,
					   const char *name, char *why);

/* Of the store, as df shows it. */
struct provisioner_space {
	uint64_t total_bytes, available_bytes;
};
enum grpc_code provisioner_capacity(struct admin_remote *r, struct provisioner_space *out,
				    char *why);

#endif
