/*
 * volume_clone: filling a new volume with a copy of a directory, which shares all its chunks.
 *
 * The source is named /PATH, VOLUME or VOLUME@SNAPSHOT.  The first two are copied from a snapshot
 * that exists only for this, and is named after the new volume and its id.  So it belongs to
 * one command, and is left over once that volume is no longer in creation.
 *
 * Until the clone is closed, its staging directory shows other commands that it is under way.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_TOOLS_VOLUME_CLONE_H
#define VS_TOOLS_VOLUME_CLONE_H

#include "engine/snapshot/snapshot_file.h"
#include "tools/control/admin_commands.h"

struct volume_clone {
	const struct admin_commands *c;
	const char *name; /* of the new volume */
	/* Set the fields above and zero the rest. */
	struct bytes from, path;
	uint64_t snapshot;
	uint64_t source_volume; /* that has the directory */
	uint64_t owner;         /* the new volume, if the snapshot was taken for it */
	uint64_t staging;       /* the hidden directory of a finished copy */
	struct keyspace *view;
	struct snapshot_file directory;
};

/* Find the source.  `why` explains the errors of the name.  Close it after an error, too. */
enum vs_err VS_MUST_USE volume_clone_open(struct volume_clone *k, struct bytes from, char *why);
/* Copy it into a volume in the state VOLUME_CREATING.  The errors of staging.h. */
enum vs_err VS_MUST_USE volume_clone_copy(struct volume_clone *k, uint64_t volume,
					  const struct vs_progress *progress, char *why);
/* Call it after the volume has been published or removed. */
void volume_clone_close(struct volume_clone *k);
/* Delete the snapshots that interrupted clones of that name have left. */
enum vs_err VS_MUST_USE volume_clone_forget(const struct admin_commands *c, const char *name);

#endif
