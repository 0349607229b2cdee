#include "tools/csi/names.h"

#include "engine/volume/volume.h"

#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>

#define HASHED "csi-"
#define HASH_BYTES 20u

enum grpc_code names_from_request(const char *requested, char out[NAMES_MAX], char *why)
{
	uint8_t hash[SHA256_DIGEST_LENGTH];
	/* A name that looks hashed is hashed too, so that it cannot meet another. */
	const bool looks_hashed = !strncmp(requested, HASHED, strlen(HASHED)) &&
				  strlen(requested) == strlen(HASHED) + 2 * HASH_BYTES;

	if (!*requested)
		return grpc_fail(why, GRPC_INVALID_ARGUMENT, "the name is missing");
	if (!volume_name_problem(requested) && !looks_hashed) {
		snprintf(out, NAMES_MAX, "%s", requested);
		return GRPC_OK;
	}
	if (!SHA256((const uint8_t *)requested, strlen(requested), hash))
		return grpc_no_memory(why);
	snprintf(out, NAMES_MAX, HASHED);
	for (size_t i = 0; i < HASH_BYTES; i++)
		snprintf(out + strlen(HASHED) + 2 * i, 3, "%02x", hash[i]);
	return GRPC_OK;
}

enum grpc_code names_check_volume_id(const char *id, char *why)
{
	const char *problem = volume_name_problem(id);

	if (!*id)
		return grpc_fail(why, GRPC_INVALID_ARGUMENT, "the volume id is missing");
	if (problem)
		return grpc_fail(why, GRPC_NOT_FOUND, "'%.128s' is not the name of a volume: %s",
				 id, problem);
	return GRPC_OK;
}

enum grpc_code names_split_snapshot_id(const char *id, char volume[NAMES_MAX],
				       char snapshot[NAMES_MAX], char *why)
{
	const size_t len = strcspn(id, "@");

	if (!*id)
		return grpc_fail(why, GRPC_INVALID_ARGUMENT, "the snapshot id is missing");
	if (len < NAMES_MAX && id[len] && !volume_name_problem(id + len + 1)) {
		snprintf(volume, NAMES_MAX, "%.*s", (int)len, id);
		snprintf(snapshot, NAMES_MAX, "%s", id + len + 1);
		if (!volume_name_problem(volume))
			return GRPC_OK;
	}
	return grpc_fail(why, GRPC_NOT_FOUND,
			 "'%.128s' is not the id of a snapshot: expected VOLUME@SNAPSHOT", id);
}
