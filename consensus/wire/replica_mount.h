/*
 * replica_mount: one of the mounts of a cluster, as a member lists it for itself or for a client.
 */
#ifndef VS_CONSENSUS_REPLICA_MOUNT_H
#define VS_CONSENSUS_REPLICA_MOUNT_H

#include "engine/base/err.h"

#include <stdbool.h>
#include <stdint.h>

#define REPLICA_MOUNT_NAME_MAX 320u /* bytes with the NUL */
#define REPLICA_CALLBACK_MAX 4096u  /* bytes of a callback to it; 64 below feature level 6 */

struct replica_mount {
	uint64_t session;
	uint64_t volume;                   /* that it is confined to, or 0 */
	bool is_absent;                    /* its session is suspended (object_absence.h) */
	char name[REPLICA_MOUNT_NAME_MAX]; /* for an operator; escape it for display */
};

typedef enum vs_err (*replica_mount_fn)(void *arg, const struct replica_mount *mount);

#endif
