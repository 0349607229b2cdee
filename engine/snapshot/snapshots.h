/*
 * snapshots: named snapshots as users see them: taking, deleting and scheduling them, and reading
 * their files.  How they are stored is described in engine/store/snapshot_catalog.h.
 *
 * A `view` is from snapshot_view_open, or any other pin, or NULL for the live state.  Files that
 * were created but not yet committed are hidden.  Reads return the errors of store_scan, and
 * VS_ERR_STALE once the snapshot is deleted.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_SNAPSHOTS_H
#define VS_ENGINE_SNAPSHOTS_H

#include "engine/object/object.h"
#include "engine/store/snapshot_catalog.h"

/* --- taking and deleting (snapshot_manage.c): durable on return; errors as store_propose --- */

enum snapshot_period {
	SNAPSHOT_MANUAL,
	SNAPSHOT_HOURLY,
	SNAPSHOT_DAILY,
	SNAPSHOT_WEEKLY,
	SNAPSHOT_PERIODS
};
const char *snapshot_period_name(uint32_t period);

/* Why name cannot be the name of a snapshot; NULL if it can. */
const char *snapshot_name_invalid(struct bytes name);
/* VS_ERR_INVAL, VS_ERR_EXIST and the errors of snapshot_txn_add. */
enum vs_err VS_MUST_USE snapshot_create(struct store *s, struct bytes name,
					enum snapshot_period period, struct snapshot_record *out);
/* VS_ERR_NOENT.  The space is freed later, by maintenance or store_gc. */
enum vs_err VS_MUST_USE snapshot_delete(struct store *s, struct bytes name);
/* VS_ERR_NOENT. */
enum vs_err VS_MUST_USE snapshot_find(struct store *s, struct bytes name,
				      struct snapshot_record *out);

struct snapshot_schedule {
	uint32_t keep[SNAPSHOT_PERIODS]; /* how many of each period; 0: take none, delete none */
};
enum vs_err VS_MUST_USE snapshot_schedule_get(struct store *s, struct snapshot_schedule *out);
/* VS_ERR_MLINK: the counts do not fit SNAPSHOTS_MAX. */
enum vs_err VS_MUST_USE snapshot_schedule_set(struct store *s,
					      const struct snapshot_schedule *schedule);
/* *missing: the schedule wants a snapshot of the present hour, day or week that does not exist. */
enum vs_err VS_MUST_USE snapshot_schedule_missing(struct store *s, bool *missing);
/* Take the snapshots that are due and delete the expired ones. */
enum vs_err VS_MUST_USE snapshot_schedule_run(struct store *s);

/* --- reading (snapshot_file.c) --- */

struct snapshot_file {
	uint64_t id;     /* 0: there is none */
	struct object o; /* its tail points into record */
	struct store_pair record;
};

/* VS_ERR_NOENT, with out->id 0. */
enum vs_err VS_MUST_USE snapshot_file_get(struct store *s, const struct store_pin *view,
					  uint64_t id, struct snapshot_file *out);
enum vs_err VS_MUST_USE snapshot_file_lookup(struct store *s, const struct store_pin *view,
					     uint64_t dir, struct bytes name,
					     struct snapshot_file *out);
/* Read up to len bytes at off; *got is less only at the end.  Also as store_chunk_read. */
enum vs_err VS_MUST_USE snapshot_file_read(struct store *s, const struct store_pin *view,
					   const struct object *o, uint64_t off, void *buf,
					   size_t len, size_t *got);
/* As object_seek. */
enum vs_err VS_MUST_USE snapshot_file_seek(struct store *s, const struct store_pin *view,
					   const struct object *o, uint64_t off, bool hole,
					   uint64_t *out);
/* As object_xattr_get. */
enum vs_err VS_MUST_USE snapshot_file_xattr(struct store *s, const struct store_pin *view,
					    uint64_t id, struct bytes name, void *buf, size_t cap,
					    size_t *len);

/* --- walking and comparing trees (snapshot_walk.c) --- */

struct snapshot_visit {
	struct bytes path, name;      /* relative to where the walk began */
	struct snapshot_file file[2]; /* what each side has under that path */
	uint64_t tag; /* in: that of the directory; out: for the entries below this one */
};

struct snapshot_walk {
	const struct store_pin *view[2];
	uint64_t dir[2]; /* 0: that side is empty */
	uint64_t tag;
	enum vs_err (*visit)(void *arg, struct snapshot_visit *v);
	void *arg;
	const struct vs_progress *progress; /* may be NULL */
};

/* Visit each path of two trees in name order, a directory before its entries.  VS_ERR_INTR. */
enum vs_err VS_MUST_USE snapshot_walk(struct store *s, const struct snapshot_walk *w);

enum snapshot_change { SNAPSHOT_ADDED, SNAPSHOT_CHANGED, SNAPSHOT_REMOVED };
typedef enum vs_err (*snapshot_change_fn)(void *arg, enum snapshot_change change, struct bytes path,
					  uint32_t mode);
/* Report each path that differs.  Access times and the times of directories are ignored. */
enum vs_err VS_MUST_USE snapshot_diff(struct store *s, const struct store_pin *from,
				      const struct store_pin *to,
				      const struct vs_progress *progress, snapshot_change_fn each,
				      void *arg);

#endif
