/*
 * snapshot_changes: the names under which something may have changed since a snapshot.
 *
 * Every change of a key that a snapshot has saves a version (snapshot_catalog.h).  So the versions
 * tell which entries and records have changed.  With the entries of their directories up to the
 * root, that is all that a comparison must visit in a directory that both sides have.
 *
 * A file's record does not name its directories.  If one was changed in place, finding its names
 * takes one pass over all entries, which reads no records.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_ENGINE_SNAPSHOT_CHANGES_H
#define VS_ENGINE_SNAPSHOT_CHANGES_H

#include "engine/snapshot/snapshot_file.h"

/*
 * Find them for the snapshot with that id and view.  They also cover any later snapshot.  *out is
 * NULL if there are too many to keep in memory.  VS_ERR_INTR, _NOMEM, and the errors of reads.
 */
enum vs_err VS_MUST_USE snapshot_changes_find(struct keyspace *live, uint64_t id,
					      struct keyspace *view,
					      const struct vs_progress *progress,
					      struct snapshot_changes **out);
void snapshot_changes_free(struct snapshot_changes *c); /* may be NULL */
/* The key of the first such entry at or behind `first`, borrowed; empty if there is none. */
struct bytes snapshot_changes_next(const struct snapshot_changes *c, struct bytes first);

#endif
