/*
 * mounts: the driver's mounts in the kernel's table, and the changes to them.
 *
 * A volume's client is mounted on its staging path.  Each target path has two layers: a *guard*,
 * and on top of it a bind mount of the client.  The guard is an empty, read-only tmpfs.  It keeps a
 * pod from writing to the node's disk while the bind mount is replaced or missing.  Its source
 * names the volume and the access, so the table tells what is published.
 *
 * Nothing here sends a request to a client, so a mount that hangs delays no call.
 *
 * Thread rule: thread-safe, for different volumes.  Paths are absolute and without links.
 */
#ifndef VS_TOOLS_CSI_MOUNTS_H
#define VS_TOOLS_CSI_MOUNTS_H

#include "tools/csi/names.h"

enum mount_kind { MOUNT_CLIENT, MOUNT_GUARD };

struct mount_entry {
	struct mount_entry *next;
	enum mount_kind kind;
	bool is_read_only; /* of a guard: its target is */
	uint32_t minor;    /* of the device */
	char volume[NAMES_MAX];
	char point[];
};

/*
 * Call this first.  Guards belong to a state directory, because a driver for another cluster may
 * have a volume of the same name on this node.
 */
enum grpc_code mounts_init(const char *state_directory, char *why);

/* Replace *table, which may be NULL, by the present one. */
enum grpc_code mounts_load(struct mount_entry **table, char *why);
void mounts_free(struct mount_entry *table);

/* The first entry from `from` on that matches, or NULL.  A volume or point of NULL matches all. */
const struct mount_entry *mounts_find(const struct mount_entry *from, enum mount_kind kind,
				      const char *volume, const char *point);

/* The entry that is on top at that point now, or NULL. */
const struct mount_entry *mounts_top(const struct mount_entry *table, const char *point);

enum grpc_code mounts_add_guard(const char *volume, const char *point, bool is_read_only,
				char *why);

/* Put a bind mount of the client on the guard, in place of one of an earlier client. */
enum grpc_code mounts_bind(const struct mount_entry *table, const struct mount_entry *client,
			   const struct mount_entry *guard, char *why);

/* Unmount the volume's layers at that point, also if they are in use. */
enum grpc_code mounts_detach(const struct mount_entry *table, const char *volume, const char *point,
			     char *why);

/* End the requests on the mount of a dead client, which could else wait for ever. */
void mounts_abort(const struct mount_entry *client);

#endif
