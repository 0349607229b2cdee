/*
 * staged: one volume on this node: its record, its client and its mounts.
 *
 * Every step looks at what is there and adds what is missing.  So it can be repeated, also by the
 * successor of a plugin that was killed halfway.
 *
 * Thread rule: an open volume belongs to one thread, and excludes others of that name.
 */
#ifndef VS_TOOLS_CSI_STAGED_H
#define VS_TOOLS_CSI_STAGED_H

#include "tools/csi/capability.h"
#include "tools/csi/mounts.h"
#include "tools/csi/name_lock.h"
#include "tools/csi/state.h"

struct staged {
	const struct state *state;
	char name[NAMES_MAX];
	struct name_lock lock;
	Csi__StartRequest *record; /* NULL: it is not staged */
	struct mount_entry *table;
	char *why; /* for all failures */
};

/* Wait for the volume's turn, and clear away the mount of a client that has died. */
enum grpc_code staged_open(struct staged *v, const struct state *state, const char *id,
			   uint32_t wait_ms, char *why);
void staged_close(struct staged *v);

/* Paths are absolute and without links. */
enum grpc_code staged_stage(struct staged *v, char *path, struct capability *c);
enum grpc_code staged_unstage(struct staged *v, const char *path);
enum grpc_code staged_publish(struct staged *v, const char *staging_path, const char *target,
			      const struct capability *c);
enum grpc_code staged_unpublish(struct staged *v, const char *target);

/* The volume stays staged, and the next step that needs a client starts one. */
enum grpc_code staged_stop_client(struct staged *v);

/* Give a published volume a new client if it has none, and bind that to all its targets. */
enum grpc_code staged_repair(struct staged *v);

#endif
