/*
 * staging: copies files out of a named snapshot into a hidden directory, sharing their chunks.
 *
 * A large tree takes many transactions, and each leaves a consistent store.  The directory has
 * no name; a 'B' key marks it.  While a restore works on it, the key's value is {u64 session,
 * u64 time of the last transaction}, and every transaction depends on that value.  Once the
 * value is empty, the directory and all that is in it may be removed, unless a restore has to be
 * finished from it (restore_record.h).  Before that, the directory of /.recovered that its record
 * names in rdev, if any, must be sealed (restore.h).
 *
 * A copy need not have all.  A *marked* directory has only the names that are to change, and a
 * marked FIFO stands for a name that is to go.  Neither ever becomes a live file.  A directory's
 * mark holds for one live directory.  In place of its birth time, it has that one's id, or the
 * complement of that if both must admit the same users, or 0 once that one is restored.
 *
 * All files of a copy have one ctime, so any other shows that a program has made or changed one.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_ENGINE_STAGING_H
#define VS_ENGINE_STAGING_H

#include "engine/snapshot/snapshot_file.h"

#define STAGING_MARK_LEN 16u

struct staging {
	struct keyspace *live, *view; /* view: that of the snapshot */
	uint64_t snapshot, session;   /* snapshot 0: the caller moves a finished copy in */
	uint64_t volume;              /* that gets the copies */
	bool omits_volumes;   /* the root is copied, without the names that volumes have now */
	bool omits_versioned; /* likewise, without the buckets that are versioned now or were then
			       */
	const struct vs_progress *progress; /* may be NULL */
	uint64_t total_files;               /* for that; 0: unknown */
	/* Set the fields above and zero the rest. */
	uint64_t top; /* the hidden directory, which holds the next two */
	uint64_t copies, links;
	int64_t ctime_ns;
	uint64_t files, bytes; /* copied so far */
	uint8_t mark[STAGING_MARK_LEN];
	struct txn txn;
	uint64_t id; /* the copy whose record is still to be written; 0: none */
	struct object o;
};

/*
 * All functions return the errors of keyspace_propose; VS_ERR_STALE if the snapshot was deleted or
 * the directory was taken for abandoned; VS_ERR_INTR.  A versioned bucket cannot be copied:
 * VS_ERR_NOTSUP.
 */

/* Create the directories.  Call staging_fini after an error, too. */
enum vs_err VS_MUST_USE staging_begin(struct staging *g);
void staging_fini(struct staging *g);
/* Copy one file, or a directory without its entries, into *dir, which becomes the copy's id. */
enum vs_err VS_MUST_USE staging_copy(struct staging *g, const struct snapshot_file *from,
				     struct bytes name, uint64_t *dir);
/* Copy a directory without its entries as that of the new volume.  It does not become public. */
enum vs_err VS_MUST_USE staging_copy_top(struct staging *g, const struct snapshot_file *from);
/* VS_ERR_NOTSUP: that name in the root is a versioned bucket's, now or in the snapshot. */
enum vs_err VS_MUST_USE staging_check_unversioned(const struct staging *g, struct bytes name);
/* Whether a walk from the root is to leave out what it visits.  It then does not descend. */
bool staging_omits(const struct staging *g, struct snapshot_visit *v);
/* Copy everything below directory `from` of the snapshot into `to`. */
enum vs_err VS_MUST_USE staging_copy_entries(struct staging *g, uint64_t from, uint64_t to);
/* Put a marked FIFO into dir. */
enum vs_err VS_MUST_USE staging_add_removal(struct staging *g, uint64_t dir, struct bytes name);
/* Give the ctime to a copy that a program has written, and then report each of its files. */
enum vs_err VS_MUST_USE staging_stamp(struct staging *g, void (*changed)(void *arg, uint64_t id),
				      void *arg);
/* Call `progress`.  False: it interrupts. */
bool staging_step(const struct staging *g);
/* Write what is still queued. */
enum vs_err VS_MUST_USE staging_finish(struct staging *g);
/* Show that the directory is still in use; cheap.  It does not call `progress`. */
enum vs_err VS_MUST_USE staging_renew(struct staging *g);
/* Add to t the condition that the directory is still ours. */
void staging_txn_check(const struct staging *g, struct txn *t);

/* --- moving entries, for the transaction that puts the copy in place --- */

/* What a copy means for the live file of its name. */
enum staging_role {
	STAGING_COMPLETE, /* it is not marked */
	STAGING_REMOVAL,
	STAGING_CHANGES,  /* the names that are to change in that directory */
	STAGING_OUTDATED, /* those of another directory, or of one that admitted other users */
	STAGING_DONE,
};

/* id: of the live file, or 0. */
enum vs_err VS_MUST_USE staging_get_role(struct keyspace *live, uint64_t copy, uint64_t id,
					 enum staging_role *out);
/* Whether two directories may admit different users. */
enum vs_err VS_MUST_USE staging_compare_access(struct keyspace *const view[2],
					       const struct snapshot_file *f, bool *differ);
/* Add the marking of a directory that exists and is not marked, for the live directory id. */
void staging_txn_mark(struct txn *t, uint64_t dir, uint64_t id, bool has_same_access);
/* Add that nothing is left to do for a marked directory. */
void staging_txn_mark_done(struct txn *t, uint64_t dir);
/* Add the deletion of a marked FIFO. */
void staging_txn_drop_removal(struct txn *t, uint64_t dir, struct bytes name,
			      const struct object_entry *e);

/* Set a time of an existing record, whatever other transactions have made of it. */
void staging_txn_set_time(struct txn *t, uint64_t id, enum object_field field, int64_t time_ns);

struct staging_move {
	uint64_t from, to;     /* directories */
	bool to_recovered;     /* the entries are replaced ones, so directories are sealed */
	int64_t entries, dirs; /* moved so far */
};

/*
 * Add the move of one entry, which keeps its cookie.  VS_ERR_NOENT;
 * _PERM: it is protected; _COND: it changed meanwhile.
 */
enum vs_err VS_MUST_USE staging_txn_move(struct keyspace *live, struct txn *t,
					 struct staging_move *m, struct bytes name);
/* After the last entry: correct the counts of the two directories. */
void staging_txn_move_end(struct txn *t, const struct staging_move *m);

/* --- removal, also by another session --- */

struct staging_mark {
	uint64_t top;
	uint64_t session, used_ns; /* both 0 once it is released */
};

/* Call each for every staging directory, as keyspace_walk does. */
typedef enum vs_err (*staging_mark_fn)(void *arg, const struct staging_mark *mark);
enum vs_err VS_MUST_USE staging_list(struct keyspace *live, staging_mark_fn each, void *arg);
/* VS_ERR_NOENT. */
enum vs_err VS_MUST_USE staging_get(struct keyspace *live, uint64_t top, struct staging_mark *out);
/* Add to t that the directory g->top becomes ours, if its mark is still `was`. */
void staging_txn_take_over(struct staging *g, struct txn *t, const struct staging_mark *was);
/* Release a directory, so that no further transaction of its restore applies.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE staging_revoke(struct keyspace *live, uint64_t top);
/* Delete a released directory and its mark.  VS_ERR_COND: it is not empty. */
enum vs_err VS_MUST_USE staging_remove(struct keyspace *live, uint64_t top);

#endif
