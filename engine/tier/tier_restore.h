/*
 * tier_restore: new stores whose data is in a bucket.
 *
 * A metadata backup is restored from the bucket alone, and nothing is written to the bucket.  An
 * ordinary backup is imported into a new tier, without its data touching the local disk.  In both
 * cases the directory holds a store only once all of it is in place.
 *
 * config and why (OBJSTORE_WHY_MAX bytes, for VS_ERR_TIER_*) outlive the objects.
 *
 * Thread rule: one thread for each object.
 */
#ifndef VS_ENGINE_TIER_RESTORE_H
#define VS_ENGINE_TIER_RESTORE_H

#include "engine/manifest/inventory.h"
#include "engine/tier/tier.h"
#include "engine/transfer/transfer.h"

/* --- from a metadata backup --- */

struct tier_restore;

/* List the backups at config->address.  VS_ERR_TIER_*, _NOMEM. */
enum vs_err VS_MUST_USE tier_restore_open(const struct tier_config *config, char *why,
					  struct tier_restore **out);
void tier_restore_close(struct tier_restore *r); /* may be NULL */
const struct inventory *tier_restore_inventory(const struct tier_restore *r);

/*
 * Read the manifest of one of those backups.  VS_ERR_NO_KEY; VS_ERR_ACCES: there are keys, but it
 * is not encrypted, so nothing vouches for it; VS_ERR_BAD_SNAPSHOT, _NEWER_FORMAT, _TIER_*.
 */
enum vs_err VS_MUST_USE tier_restore_choose(struct tier_restore *r, const struct listed_backup *b);

/* Choose a backup and read its parts, but not its packs.  The same errors, and VS_ERR_INTR. */
enum vs_err VS_MUST_USE tier_restore_check(struct tier_restore *r, const struct listed_backup *b,
					   const struct vs_progress *p);

struct tier_restore_result {
	struct frame_head head;
	uint64_t lost;          /* chunks that were damaged when the backup was made */
	uint64_t missing_packs; /* that it names, and the bucket lacks */
	uint64_t unreadable_packs, altered_packs;
};

/*
 * Make a store of the chosen backup, marked as a copy.  Of `import`, only env, cache_bytes and
 * cluster_id count.  The errors above and those of transfer_import_write; VS_ERR_INTR.
 */
enum vs_err VS_MUST_USE tier_restore_run(struct tier_restore *r,
					 const struct transfer_import_config *import,
					 const struct vs_progress *p,
					 struct tier_restore_result *out);

/* --- from an ordinary backup --- */

struct tier_import;

/* Set the hooks of *import, so that it uploads all data to config->address.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE tier_import_open(const struct tier_config *config, char *why,
					 struct transfer_import_config *import,
					 struct tier_import **out);
/*
 * Call before transfer_import_close; im may be NULL.  The packs of an unfinished import are
 * deleted.  Returns the tier's id, which names their folder, if that failed; else 0.
 */
uint64_t tier_import_close(struct tier_import *im);

/* --- afterwards --- */

/* Write the tier's files in the data directory, by which a copy of it is detected. */
enum vs_err VS_MUST_USE tier_restore_settle(struct tier *t);

#endif
