/*
 * backup_place: opens the bucket or directory of scheduled backups.
 *
 * They are in its folder "scheduled", so that nothing takes them for a tier's metadata backups.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_BACKUP_PLACE_H
#define VS_TOOLS_BACKUP_PLACE_H

#include "engine/tier/pack/objstore.h"

#define BACKUP_PLACE_FOLDER "scheduled"

static inline bool backup_place_is_bucket(const char *url)
{
	return !strncmp(url, "s3://", 5);
}

/* Whether the reason for a refusal is the lack of space. */
bool backup_place_is_full(const char *why);

/* place->url is an s3:// address or a directory.  As objstore_open_fn; VS_ERR_NAMETOOLONG. */
enum vs_err VS_MUST_USE backup_place_open(const struct objstore_address *place, uint32_t timeout_ms,
					  const atomic_bool *stop, struct objstore **out);

#endif
