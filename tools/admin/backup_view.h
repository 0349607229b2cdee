/*
 * backup_view: the names and attributes of a backup, as a store that is restored from it has them.
 *
 * The pairs go into a pair_table.  The steps of a full restore then deal with the files that were
 * open, so a file that was being overwritten has its previous version in .recovered.
 *
 * Functions that return an exit status have printed their errors.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_BACKUP_VIEW_H
#define VS_TOOLS_BACKUP_VIEW_H

#include "engine/snapshot/snapshot_file.h"
#include "tools/admin/backup_source.h"
#include "tools/admin/pair_table.h"

struct backup_view_config {
	pair_table_chunk_fn *chunk; /* may be NULL */
	/* If set, all of the backup is read, and this gets each chunk that it lacks, in order. */
	enum vs_err (*lost)(void *arg, struct chunk_id id);
	void *arg;
};

struct backup_view {
	struct keyspace *keys;
	struct pair_table *table;
	uint64_t *overwritten; /* the files that have a previous version */
	size_t overwritten_count, overwritten_cap;
};

/* source is chosen.  Call backup_view_close after an error too. */
enum admin_exit backup_view_open(struct backup_source *source,
				 const struct backup_view_config *config, struct backup_view *out);
void backup_view_close(struct backup_view *v);

bool backup_view_was_overwritten(const struct backup_view *v, uint64_t id);
/* The name of .recovered in the root or in a volume's directory, as a mount has it. */
const char *backup_view_recovered_name(const struct backup_view *v, uint64_t dir);
/* As snapshot_file_lookup, but it also finds that name. */
enum vs_err VS_MUST_USE backup_view_lookup(const struct backup_view *v, uint64_t dir,
					   struct bytes name, struct snapshot_file *out);

#endif
