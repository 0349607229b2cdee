/*
 * stored_backup: a scheduled backup in a repository.
 *
 * Its objects have the schedule's series in place of a tier's id.  Its manifest lists these parts:
 *
 *   the head of a transfer and its index (ranges.h), without frames, in as many parts as they need
 *   for each range that has keys, a part with its frames (transfer_export_range)
 *   behind that of a thinned range, the earlier part that has the data of its BASE frames
 *
 * A backup lists the parts of the one before for the ranges that have not changed.  So it costs as
 * much as the change, yet needs no other manifest, and any backup can expire.  Only one writer may
 * work on a series at a time (schedule.h).  The errors are those of repository.h.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_ENGINE_STORED_BACKUP_H
#define VS_ENGINE_STORED_BACKUP_H

#include "engine/repository/repository.h"
#include "engine/transfer/backup_stream.h"

struct stored_backup {
	struct repository *repository;
	struct backup_id id;
	struct manifest manifest;
	struct frame_head head;
	struct ranges index;
	size_t *first_part; /* for each range, its place in the manifest */
};

static inline size_t stored_backup_parts_of(const struct range *r)
{
	return !r->size_kib ? 0 : r->flags & RANGE_THINNED ? 2 : 1;
}

/* Read the manifest and the index.  Call stored_backup_fini after an error too. */
enum vs_err VS_MUST_USE stored_backup_open(struct repository *r, const struct listed_backup *listed,
					   struct stored_backup *out);
void stored_backup_fini(struct stored_backup *b);
/* It reads only the parts that the sink wants, and asks about ranges ahead of their frames. */
struct backup_stream stored_backup_stream(struct stored_backup *b);

struct stored_backup_job {
	struct store *store;
	const struct store_pin *pin;
	struct backup_id id; /* its number is above those in the inventory */
	uint64_t salt;       /* backup_writer.h */
	uint64_t key_id;     /* 0: do not encrypt */
	bool reads_base;     /* read back all that it shares */
	/* Results. */
	uint64_t written_bytes, lost_chunks;
	struct listed_backup listed;
};

/*
 * Write a backup to the chosen series, and check that the place then has all of it.  Damaged chunks
 * are left out.  Also the errors of transfer_export_read.
 */
enum vs_err VS_MUST_USE stored_backup_write(struct repository *r, struct stored_backup_job *job);

#endif
