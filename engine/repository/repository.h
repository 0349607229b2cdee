/*
 * repository: the scheduled backups in a bucket or directory.
 *
 * Its objects have the names and formats of the tier's metadata backups (manifest.h), with the
 * schedule's series in place of the tier's id.  A manifest lists these parts:
 *
 *   the head of a transfer and its index (ranges.h), without frames, in as many parts as they need
 *   for each range that has keys, a part with its frames (transfer_export_range)
 *   behind that of a thinned range, the earlier part that has the data of its BASE frames
 *
 * A backup lists the parts of the one before for the ranges that have not changed.  So it costs as
 * much as the change, yet needs no other manifest, and any backup can expire.  The manifest is
 * written last and deleted first.  Only one writer may work on a series at a time (schedule.h).
 *
 * All functions block, and repeat a request a few times after VS_ERR_TIER_DOWN.  Besides the errors
 * of objstore.h they return VS_ERR_NOMEM and VS_ERR_INTR.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_ENGINE_REPOSITORY_H
#define VS_ENGINE_REPOSITORY_H

#include "engine/repository/schedule.h"
#include "engine/store/store.h"
#include "engine/transfer/backup_stream.h"

/* Set the first three fields, and zero the rest. */
struct repository {
	struct objstore *objects;
	const struct keyring *keys; /* may be NULL */
	const struct vs_progress *progress;
	struct inventory inventory;
	struct listed_backup newest; /* of all series, if the chosen one is empty; else all zero */
	char why[OBJSTORE_WHY_MAX];  /* of the last request or object that failed */
};

/* Fill the inventory with the backups of all series. */
enum vs_err VS_MUST_USE repository_list(struct repository *r);
/* Afterwards: keep only those of one series, and add its parts. */
enum vs_err VS_MUST_USE repository_choose_series(struct repository *r, uint64_t series);
/*
 * Write, read and delete the small object REPOSITORY_PROBE.  VS_ERR_LOOP: is_own, which is called
 * while it exists, has found it in the store that is to be backed up.
 */
#define REPOSITORY_PROBE "probe"
enum vs_err VS_MUST_USE repository_probe(struct repository *r, bool (*is_own)(void *arg),
					 void *arg);
void repository_fini(struct repository *r);

/* --- reading --- */

struct stored_backup {
	struct repository *repository;
	struct backup_id id;
	struct manifest manifest;
	struct frame_head head;
	struct ranges index;
	size_t *first_part; /* for each range, its place in the manifest */
};

/*
 * Read the manifest and the index.  Call stored_backup_fini after an error too.  VS_ERR_NO_KEY,
 * _NEWER_FORMAT; VS_ERR_BAD_SNAPSHOT: an object is missing or damaged.
 */
enum vs_err VS_MUST_USE stored_backup_open(struct repository *r, const struct listed_backup *listed,
					   struct stored_backup *out);
void stored_backup_fini(struct stored_backup *b);
/* It reads only the parts that the sink wants. */
struct backup_stream stored_backup_stream(struct stored_backup *b);

/* --- writing (repository_write.c); choose the series first --- */

struct repository_job {
	struct store *store;
	const struct store_pin *pin;
	struct backup_id id; /* its number is above those in the inventory */
	uint64_t key_id;     /* 0: do not encrypt */
	bool is_plain;       /* it may do that although the backup before it is encrypted */
	/* Results. */
	uint64_t written_bytes, lost_chunks;
	struct listed_backup listed;
};

/*
 * Write a backup.  Damaged chunks are left out.  VS_ERR_NO_KEY: without is_plain, it would end the
 * encryption of the series, or begin a plain one after an encrypted backup.  Also the errors of
 * transfer_export_read.
 */
enum vs_err VS_MUST_USE repository_write(struct repository *r, struct repository_job *job);
/*
 * Delete the backups that have expired once the job has added its own, and the listed parts that no
 * backup has.  Without a job, only such parts.
 */
enum vs_err VS_MUST_USE repository_prune(struct repository *r, const struct backup_schedule *s,
					 const struct repository_job *job);

#endif
