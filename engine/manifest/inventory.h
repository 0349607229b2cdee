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
	bool is_archived;  /* as in struct objstore_listing */
	bool is_expired;   /* for the caller */
	uint64_t stored_s; /* as in struct objstore_listing */
};

struct listed_part {
	uint64_t nonce, object_len;
	bool is_archived;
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
/* Add an object, unless it is none of the tier's backups.  A repeated manifest replaces the last.
 */
void inventory_add(struct inventory *v, const char *name, uint64_t len, bool is_archived,
		   uint64_t stored_s);
/* Call after the last object.  Sorts the backups by tier and number.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE inventory_finish(struct inventory *v);
/* By nonce; NULL if it was not listed. */
const struct listed_backup *inventory_backup(const struct inventory *v, uint64_t nonce);
struct listed_part *inventory_part(const struct inventory *v, uint64_t nonce);

#endif
