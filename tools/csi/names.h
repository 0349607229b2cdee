/*
 * names: how the names and ids of CSI map to those of volumes and snapshots.
 *
 * The id of a volume is its name.  The id of a snapshot is VOLUME@SNAPSHOT.
 *
 * Thread rule: pure; hostile input is fine.
 */
#ifndef VS_TOOLS_CSI_NAMES_H
#define VS_TOOLS_CSI_NAMES_H

#include "engine/store/volume_record.h"
#include "tools/csi/grpc/grpc.h"

#define NAMES_MAX (VOLUME_NAME_MAX + 1) /* bytes with the NUL */

/*
 * The name for a volume or snapshot that a request calls `requested`.  That is kept if it can be,
 * and else hashed.  Stored ids depend on this mapping, so it must never change.
 */
enum grpc_code names_from_request(const char *requested, char out[NAMES_MAX], char *why);

/* GRPC_INVALID_ARGUMENT: it is empty.  GRPC_NOT_FOUND: no volume can have that id. */
enum grpc_code names_check_volume_id(const char *id, char *why);

/* The same for a snapshot, whose id is also taken apart. */
enum grpc_code names_split_snapshot_id(const char *id, char volume[NAMES_MAX],
				       char snapshot[NAMES_MAX], char *why);

#endif
