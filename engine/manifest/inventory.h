/*
 * inventory: the manifests and parts that listings of a bucket have shown.
 *
 * Thread rule: one thread for each object.
 */
#ifndef VS_ENGINE_INVENTORY_H
#define VS_ENGINE_INVENTORY_H

#include "engine/manifest/manifest.h"

struct listed_backup {
	struct backup_id id;
	uint32_t object_len;
};

struct listed_part {
	uint64_t nonce, object_len;
	bool used; /* for the caller */
};

/* Zero all but the tier before use. */
struct inventory {
	uint64_t tier; /* 0: the manifests of every file system */
	struct listed_backup *backup;
	struct listed_part *part;
	size_t backup_count, backup_cap, part_count, part_cap;
	bool failed;
};

void inventory_fini(struct inventory *v);
/* Add an object, unless it is none of the tier's backups. */
void inventory_add(void *inventory, const char *name, uint64_t len);
/* Call after the last object.  Sorts the backups by tier and number.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE inventory_finish(struct inventory *v);
/* By nonce; NULL if it was not listed. */
const struct listed_backup *inventory_backup(const struct inventory *v, uint64_t nonce);
struct listed_part *inventory_part(const struct inventory *v, uint64_t nonce);

#endif
