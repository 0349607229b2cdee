/*
 * repository: the backups in a bucket or directory, which are manifests and parts (manifest.h).
 *
 * Scheduled backups and the tier's metadata backups are both listed, read, checked and deleted
 * here, and written by backup_writer.h.  They differ in what their parts hold, and in who decides
 * which are kept.  A manifest is written after its parts, and deleted before them (E48).
 *
 * All functions block.  Besides the errors of objstore.h they return VS_ERR_NOMEM and VS_ERR_INTR,
 * and VS_ERR_BAD_SNAPSHOT for an object that is missing or damaged.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_ENGINE_REPOSITORY_H
#define VS_ENGINE_REPOSITORY_H

#include "engine/manifest/inventory.h"
#include "engine/store/store.h"
#include "engine/tier/pack/objstore.h"

#define REPOSITORY_THREADS_MAX 16u

/* Set the fields before the inventory, and zero the rest. */
struct repository {
	struct objstore *objects;
	const struct keyring *keys;         /* may be NULL */
	const struct vs_progress *progress; /* may be NULL */
	uint32_t retry_for_ms;       /* a request is repeated for so long after VS_ERR_TIER_DOWN */
	uint32_t first_retry_for_ms; /* and at most so long until one was answered; 0: briefly */
	uint32_t threads;            /* that send requests at the same time; 0: only the caller's */
	struct inventory inventory;
	bool has_answered;
	char why[OBJSTORE_WHY_MAX]; /* of the last request or object that failed */
};

/* Frees the inventory, and closes the objects. */
void repository_fini(struct repository *r);
/* VS_ERR_INTR if the progress says so. */
enum vs_err VS_MUST_USE repository_step(struct repository *r, uint64_t done, uint64_t total);

/* Fill the inventory with the backups of all series. */
enum vs_err VS_MUST_USE repository_list(struct repository *r);
/* Replace its parts by those of one series, to which all later calls refer. */
enum vs_err VS_MUST_USE repository_list_parts(struct repository *r, uint64_t series);
/* The same, and drop the backups of other series from it. */
enum vs_err VS_MUST_USE repository_choose_series(struct repository *r, uint64_t series);

/* The object is read back if `compares`, or if the server has not verified it. */
enum vs_err VS_MUST_USE repository_put(struct repository *r, const char *name, struct bytes data,
				       bool compares);
enum vs_err VS_MUST_USE repository_remove(struct repository *r, const char *name);

/* Call manifest_fini after an error too.  VS_ERR_NO_KEY, _NEWER_FORMAT. */
enum vs_err VS_MUST_USE repository_get_manifest(struct repository *r,
						const struct listed_backup *listed,
						struct manifest *out);
/* The verified content, which the caller frees; out may be NULL.  The same errors. */
enum vs_err VS_MUST_USE repository_get_part(struct repository *r, uint64_t series,
					    const struct manifest_part *part, struct blob *out);
/* Read its first byte. */
enum vs_err VS_MUST_USE repository_touch_part(struct repository *r, uint64_t series,
					      const struct manifest_part *part);
/* Whether the listing has shown that part, whole and ready to be read. */
bool repository_has_part(const struct repository *r, const struct manifest_part *part);

/* Whether an error of those functions lies with the object, so that trying again does not help. */
static inline bool repository_is_unusable(enum vs_err err)
{
	return err == VS_ERR_NOENT || err == VS_ERR_BAD_SNAPSHOT || err == VS_ERR_NO_KEY ||
	       err == VS_ERR_NEWER_FORMAT;
}

/*
 * Check that a backup has all its parts.  It reads those with nonces from first to last, and those
 * that the listing lacks.  A part that has passed is `used`, and is not read again.
 */
enum vs_err VS_MUST_USE repository_check(struct repository *r, const struct listed_backup *listed,
					 uint64_t first, uint64_t last);

/*
 * These delete the manifests of the backups that are marked as expired, and the listed parts that
 * no backup in the inventory has.  VS_ERR_TIER_REFUSED: some objects remain, and so do their
 * backups in the inventory.  No part is deleted while a manifest cannot be read.
 */
enum vs_err VS_MUST_USE repository_remove_expired(struct repository *r);
enum vs_err VS_MUST_USE repository_remove_unused(struct repository *r);

#endif
