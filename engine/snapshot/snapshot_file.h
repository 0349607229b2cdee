/*
 * snapshot_file: listing named snapshots, and reading and comparing their files.
 *
 * A `view` is the keyspace of a snapshot, or the live one.  It shows the saved version of an open
 * file (object_saved.h), and hides a pending file without one.  Reads return the errors of
 * keyspace_scan, and VS_ERR_STALE once the snapshot is deleted.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_SNAPSHOT_FILE_H
#define VS_ENGINE_SNAPSHOT_FILE_H

#include "engine/base/callback.h"
#include "engine/object/object.h"

/* --- listing and reading (snapshot_file.c) --- */

struct snapshot_entry {
	uint64_t id, created_ns;
	struct bytes name;
};

/*
 * Call each for the snapshots with an id above `after`, oldest first, as keyspace_walk does.  They
 * are those of snapshot_volume(after).
 */
typedef enum vs_err (*snapshot_entry_fn)(void *arg, const struct snapshot_entry *e);
enum vs_err VS_MUST_USE snapshot_list(struct keyspace *live, uint64_t after, snapshot_entry_fn each,
				      void *arg);

struct snapshot_file {
	uint64_t id;     /* 0: there is none */
	struct object o; /* its tail points into record */
	struct key_pair record;
};

/* VS_ERR_NOENT, with out->id 0. */
enum vs_err VS_MUST_USE snapshot_file_get(struct keyspace *view, uint64_t id,
					  struct snapshot_file *out);
enum vs_err VS_MUST_USE snapshot_file_lookup(struct keyspace *view, uint64_t dir, struct bytes name,
					     struct snapshot_file *out);
/* Read up to len bytes at off; *got is less only at the end.  Also as keyspace_chunk_read. */
enum vs_err VS_MUST_USE snapshot_file_read(struct keyspace *view, const struct object *o,
					   uint64_t off, void *buf, size_t len, size_t *got);
/* As object_seek. */
enum vs_err VS_MUST_USE snapshot_file_seek(struct keyspace *view, const struct object *o,
					   uint64_t off, bool hole, uint64_t *out);
/* As object_xattr_get. */
enum vs_err VS_MUST_USE snapshot_file_xattr(struct keyspace *view, uint64_t id, struct bytes name,
					    void *buf, size_t cap, size_t *len);

/* --- walking and comparing trees (snapshot_walk.c) --- */

struct snapshot_visit {
	struct bytes path, name;      /* relative to where the walk began */
	struct snapshot_file file[2]; /* what each side has there; out: id 0 skips its entries */
	uint64_t tag;      /* in: that of the directory; out: for the entries below this one */
	bool is_hidden[2]; /* that side has the name, but does not show its file */
};

struct snapshot_changes;

struct snapshot_walk {
	struct keyspace *view[2];
	uint64_t dir[2]; /* 0: that side is empty, and needs no view */
	uint64_t tag;
	enum vs_err (*visit)(void *arg, struct snapshot_visit *v);
	/* If set, it follows the entries of each visited directory of side 0. */
	enum vs_err (*leave)(void *arg, uint64_t parent, struct bytes name, uint64_t dir);
	void *arg;
	const struct vs_progress *progress; /* may be NULL */
	/* If set, only these names are visited in a directory that is the same on both sides. */
	const struct snapshot_changes *changes;
	struct bytes only;  /* a path; if set, nothing beside it and its parents is visited */
	bool visits_hidden; /* also the names for which neither side shows a file */
};

/* Visit each path of two trees in name order, a directory before its entries.  VS_ERR_INTR. */
enum vs_err VS_MUST_USE snapshot_walk(const struct snapshot_walk *w);

/* Set *differ if two files differ in their extended attributes or their extents. */
enum vs_err VS_MUST_USE snapshot_compare_keys(struct keyspace *const view[2],
					      const struct snapshot_file f[2], bool *differ);

enum snapshot_change { SNAPSHOT_ADDED, SNAPSHOT_CHANGED, SNAPSHOT_REMOVED };
typedef enum vs_err (*snapshot_change_fn)(void *arg, enum snapshot_change change, struct bytes path,
					  uint32_t mode);
/*
 * Report each path below directory `top` that differs.  Access times and the times of directories
 * are ignored.  changes are those since the older side (snapshot_changes.h); without them, every
 * path is compared.
 */
enum vs_err VS_MUST_USE snapshot_diff(struct keyspace *from, struct keyspace *to, uint64_t top,
				      const struct snapshot_changes *changes,
				      const struct vs_progress *progress, snapshot_change_fn each,
				      void *arg);

#endif
