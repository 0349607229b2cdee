/*
 * group_sim_archive: a tree that is written while snapshots, restores and backups work on it, and
 * the journal that says what any view of it must hold.  Private to tests/sim/group_sim*.c.
 *
 * The tree is /archive/D/N: file N was created by operation N, in directory N % ARCHIVE_DIRS.  A
 * file is a sequence of records, one for each operation that created it or appended to it.  Every
 * word of a record names its operation and its position, so a file can be checked wherever it is
 * found: among the live files, in /.recovered, in a snapshot or in a restored backup.
 */
#ifndef VS_TESTS_GROUP_SIM_ARCHIVE_H
#define VS_TESTS_GROUP_SIM_ARCHIVE_H

#include "engine/store/snapshot_record.h"
#include "tests/sim/group_sim_int.h"

#define ARCHIVE_NAME "archive"
#define ARCHIVE_DIRS 2u
#define ARCHIVE_NAME_MAX 16u
#define ARCHIVE_OPEN UINT64_MAX /* the end of an operation that may still take effect */

enum archive_kind { ARCHIVE_WRITE, ARCHIVE_REMOVE, ARCHIVE_SNAPSHOT, ARCHIVE_RESTORE };

/* What a tree was found to hold. */
struct archive_view {
	bool *has;       /* the record of each operation, by its number; NULL: not read */
	uint64_t digest; /* of all paths and contents */
};

struct archive_op {
	enum archive_kind kind;
	uint32_t number;
	uint32_t file;       /* a restore of more than one file has 0, and `dirs` */
	uint32_t dirs;       /* one bit for each */
	uint64_t begin, end; /* moments */
	bool acknowledged;
	/* A snapshot. */
	struct archive_view view;
	bool deleting, deleted; /* that was attempted; acknowledged */
	/* A restore. */
	const struct archive_op *source;
};

struct group_archive {
	struct archive_op *op; /* never moves */
	uint32_t count;
};

/* The moments between which a view was taken. */
struct archive_span {
	uint64_t from, to;
};

/* Add u's operation to the journal, and note its result; true: it was acknowledged. */
struct archive_op *archive_begin(struct call *u, enum archive_kind kind, uint32_t file);
bool archive_end(struct call *u, struct archive_op *op, const char *what, enum vs_err err);
/* A file whose creation was acknowledged; 0: there is none. */
uint32_t archive_pick_file(struct call *u);
struct bytes archive_name(uint32_t number, char buf[ARCHIVE_NAME_MAX]);

/* Read /archive, and check that its files hold only what was written.  Free out->has. */
enum vs_err VS_MUST_USE archive_read(struct group_sim *s, struct keyspace *keys,
				     struct archive_view *out);
/* A view of the live files must agree with the journal. */
void archive_check_view(struct group_sim *s, const struct archive_view *v, struct archive_span when,
			const char *what);
/* Read and check a whole file system; what a restore replaced must be in /.recovered. */
enum vs_err VS_MUST_USE archive_check(struct group_sim *s, struct keyspace *keys,
				      struct archive_span when, const char *what);

/* --- group_sim_snapshot.c */

/* One that was not deleted for certain; NULL: there is none. */
struct archive_op *archive_pick_snapshot(struct call *u);
/* Its record on u's node, which has passed a barrier.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE archive_find_snapshot(struct call *u, const struct archive_op *snapshot,
					      struct snapshot_record *out);
/* keys must hold what the snapshot held when it was taken, and whenever it was read. */
enum vs_err VS_MUST_USE archive_check_snapshot(struct group_sim *s, struct archive_op *snapshot,
					       struct keyspace *keys, const char *what);

#endif
