/*
 * store_int: what all parts of a store share.  engine/README.md lists the parts in their order.
 *
 * A part keeps its state in a struct that only its own files see.  x_new returns it, or NULL
 * without memory.  It is released by x_free, which accepts NULL, or by free() if there is none.
 *
 * Locks, in order:
 *   1. the mover's mutex     one thread copies chunks or tree pages
 *   2. the checkpoint flag   one thread writes a checkpoint or resizes the tree file
 *   3. `lock`                the tree, and what the parts keep consistent with it
 *   4. the replog's mutex    the table of entries
 *   5. the log's own mutex
 * Only the first two are held across I/O.  Nothing is locked under any other mutex of a part.
 */
#ifndef VS_ENGINE_STORE_INT_H
#define VS_ENGINE_STORE_INT_H

#include "engine/base/thread.h"
#include "engine/store/chunk_record.h"
#include "engine/store/last_copy.h"
#include "engine/store/store.h"

#include <stdatomic.h>

/* Free pages that a shrunk tree file keeps: 4 MiB.  Half of them are reserved for deletes. */
#define TREE_SLACK_PAGES 256u

struct store {
	/* Fixed once the store is open. */
	struct keyspace keyspace;
	struct env *env;
	uint64_t cluster_id, term;
	uint32_t chunk_bytes, segment_bytes, segments_max, tree_pages_max;
	uint64_t cache_bytes, started_ns;
	bool read_only;
	struct store_log_end member_end, opened_end;
	bool building; /* it is being filled by store_build.h, and its log has no records */
	struct log *log;
	struct tree *tree; /* its contents are guarded by lock */

	struct rwlock lock;
	_Atomic enum vs_err stopped;
	_Atomic bool follows;        /* another member is the leader, and collects the garbage */
	_Atomic bool had_volumes;    /* SUPERBLOCK_VOLUMES */
	_Atomic bool has_file_usage; /* SUPERBLOCK_FILE_USAGE */
	_Atomic bool had_versions;   /* VERSIONING_FEATURE */

	struct state *state;
	struct tier_hooks *tier;
	struct snapshot_saver *snapshot_saver;
	struct usage_plan *usage_plan;
	struct replog *replog; /* NULL unless the store is a member of a group */
	struct pins *pins;
	struct integrity *integrity;
	struct checkpointer *checkpointer;
	struct mover *mover;
	struct chunk_reader *chunk_reader;
	struct space *space;
	struct reclaimer *reclaimer;
	struct committer *committer;
	struct collector *collector;
	struct ids *ids;
	struct expiry *expiry;
};

/* Stop the store because its device failed (E3), and keep the first cause.  Returns err. */
enum vs_err store_stop(struct store *s, enum vs_err err);
/*
 * Stop the store if err says that the device failed.  A failed read does not count, because
 * nothing that was acknowledged depends on it.  Returns err.
 */
enum vs_err store_stop_if_fatal(struct store *s, enum vs_err err);
/* Queue a record in the log, from the reserve if need be.  No other thread may append meanwhile. */
enum vs_err VS_MUST_USE store_append(struct store *s, const struct log_append *a, uint64_t *index,
				     struct log_place *place);
/* The segments in use; the caller frees them.  Without memory: NULL, and *count is 0. */
struct log_segment *store_segments(struct store *s, uint32_t *count);

#endif
