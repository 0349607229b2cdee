/*
 * snapshot_source: a named snapshot as the source of a backup.
 *
 * It produces the keys of a store that holds only that snapshot's files, as if it had crashed
 * when the snapshot was taken.  Reference counts and the counters of the head are computed anew.
 *
 * Such a backup lacks chunks that a backup of the whole store at the same index would have, so
 * the two kinds must not be mixed in a chain.  Its head has a store id of its own for that.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_ENGINE_SNAPSHOT_SOURCE_H
#define VS_ENGINE_SNAPSHOT_SOURCE_H

#include "engine/transfer/transfer_format.h"

struct snapshot_source;

static inline uint64_t snapshot_source_store_id(uint64_t cluster_id)
{
	return ~cluster_id;
}

/*
 * Prepare snapshot id of the pinned state; base_id (0: none) is the snapshot of the previous
 * backup.  pin and progress (may be NULL) outlive the object.  Reads all keys of the snapshot.
 * The errors of snapshot_view_open and store_scan; VS_ERR_INTR.
 */
enum vs_err VS_MUST_USE snapshot_source_open(struct store *s, const struct store_pin *pin,
					     uint64_t id, uint64_t base_id,
					     const struct vs_progress *progress,
					     struct snapshot_source **out);
void snapshot_source_close(struct snapshot_source *x); /* may be NULL */

/* For the export: correct the head; scan as store_scan does, with `first` never going back. */
void snapshot_source_head(const struct snapshot_source *x, struct frame_head *head);
enum vs_err VS_MUST_USE snapshot_source_scan(struct snapshot_source *x, const struct key *first,
					     keyspace_scan_fn each, void *arg);
/* Whether the previous backup has the chunk at which the last scan stopped. */
bool snapshot_source_in_base(const struct snapshot_source *x);

#endif
