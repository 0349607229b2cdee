/*
 * object_recover: the saved versions of a session's open files, and the directory /.recovered,
 * where they go when the session ends before the file is closed.
 *
 *   'V' session64 id64 -> {u8 kind, u64 file, u64 dir, u64 content, u64 size, i64 mtime}
 *
 * While the session is absent (object_absence.h), its version is *lent* to /.recovered, and the
 * value goes on with {u64 object, u64 dir, u64 change} of the entry there.
 *
 * id is the file, or for SAVED_PREVIOUS the nameless object that holds the old version.
 *
 * /.recovered is object OBJECT_RECOVERED_ROOT.  No entry names it, and it is created by the
 * first recovery.  It holds one directory per time of recovery, which stands for the root.
 * Each directory below it has the owner, mode and ACL of the one it stands for, and that
 * one's id in rdev.  So it gives no user more access than the original path did.  A recovered
 * file admits only its owner, because it does not follow later restrictions of the live file.
 *
 * Each volume has such a directory of its own, whose entries stand for the volume's directory.  So
 * no file leaves its volume.
 *
 * A snapshot restore moves what it replaces there.  Those files and directories are the originals.
 * They are *sealed* with the flag OBJECT_IN_RECOVERED, so that a program which still uses one gets
 * an error when it writes to it or adds an entry.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_RECOVER_H
#define VS_ENGINE_OBJECT_RECOVER_H

#include "engine/object/object.h"

enum saved_kind {
	SAVED_PENDING = 1, /* the data is in the record of a pending file */
	SAVED_NEXT,        /* an unfinished replacement, in a content listed under 'N' */
	SAVED_PREVIOUS,    /* the version before a truncation whose handle is still open */
};

/* The file in /.recovered that has a lent version, as it was created. */
struct saved_place {
	uint64_t object; /* 0: the version is not lent */
	uint64_t dir, change;
};

struct object_saved {
	enum saved_kind kind;
	uint64_t file;
	uint64_t dir;           /* where the search for the file's name begins; 0: unknown */
	uint64_t content, size; /* SAVED_NEXT, as is the time */
	int64_t mtime_ns;
	struct saved_place moved;
};

/* VS_ERR_CORRUPT_VALUE. */
enum vs_err VS_MUST_USE object_saved_decode(struct bytes value, struct object_saved *out);
/* VS_ERR_NOENT. */
enum vs_err VS_MUST_USE object_saved_get(struct keyspace *ks, uint64_t session, uint64_t id,
					 struct object_saved *out);
/* Add the put of the key to t, or with a NULL its removal. */
void object_txn_saved(struct txn *t, uint64_t session, uint64_t id, const struct object_saved *a);
/* Change record o to show the unfinished version.  VS_ERR_NOENT: its content is gone. */
enum vs_err VS_MUST_USE object_saved_view(struct keyspace *ks, uint64_t session,
					  const struct object_saved *a, struct object *o);

/*
 * Add the removal of a 'V' key to t, and with `keep` the move of its version to /.recovered.
 * Missing directories are created by transactions of their own.
 */
enum vs_err VS_MUST_USE object_txn_recover(struct keyspace *ks, struct txn *t, uint64_t session,
					   uint64_t id, bool keep);

/*
 * Add the loan of the saved version of file id to /.recovered, if it has any data.  *file is its
 * record, which the caller puts afterwards.
 */
enum vs_err VS_MUST_USE object_txn_lend_version(struct keyspace *ks, struct txn *t,
						uint64_t session, uint64_t id, struct object *file);
/*
 * Add the end of that loan.  file->tail may then point into raw.  VS_ERR_LOST, and nothing is
 * added: the entry was changed, moved or removed.
 */
enum vs_err VS_MUST_USE object_txn_take_version_back(struct keyspace *ks, struct txn *t,
						     uint64_t session, struct object_saved a,
						     struct object *file, struct object_raw *raw);
/* Afterwards, remove dir and those above it as far as they are empty.  is_visible: txn.visible. */
void object_remove_empty_recovered_dirs(struct keyspace *ks, uint64_t dir, bool is_visible);

/* Add a file to /.recovered: a copy of the record that `saved` hides, with its own content. */
enum vs_err VS_MUST_USE object_txn_recover_copy(struct keyspace *ks, struct txn *t,
						const struct object_saved *saved,
						const struct object *copy);

/* A path of the file for messages, cut to cap, or its inode number.  dir: as in object_saved. */
void object_describe_file(struct keyspace *ks, uint64_t file, uint64_t dir, char *text, size_t cap);

#define OBJECT_TIME_NAME_MAX 32u /* bytes of the name of an entry of /.recovered, with the NUL */

/*
 * Create a new directory /.recovered/TIME, and below it those that stand for path, which leads
 * from the root to directory dir.  *out is the last.  In a volume, they are in its .recovered.
 *  VS_ERR_NOTDIR: the path no longer leads
 * there; VS_ERR_COND: try again.
 */
enum vs_err VS_MUST_USE object_recover_dirs(struct keyspace *ks, struct bytes path, uint64_t dir,
					    char time_name[OBJECT_TIME_NAME_MAX], uint64_t *out);
/*
 * Step from *mirror, which stands for the parent of dir, to a directory that stands for dir, which
 * is created if need be.  VS_ERR_EXIST: the name is taken there; VS_ERR_COND: try again.
 */
enum vs_err VS_MUST_USE object_recover_subdir(struct keyspace *ks, uint64_t dir, struct bytes name,
					      uint64_t *mirror);
/*
 * A seal adds to the record instead of replacing it, so that a program that keeps changing the
 * object cannot hold it off.  It must be added only once: object_txn_seal_begin orders t among
 * the transactions that seal, and each record o is read after that.  `beside` is any id of their
 * volume.
 */
enum vs_err VS_MUST_USE object_txn_seal_begin(struct keyspace *ks, struct txn *t, uint64_t beside);
void object_txn_seal(struct txn *t, uint64_t id, const struct object *o);

/* *bytes = the sum of the content's extents. */
enum vs_err VS_MUST_USE object_count_allocated(struct keyspace *ks, uint64_t content,
					       uint64_t *bytes);

/* Whether id is /.recovered, or that of a volume. */
static inline bool object_is_recovered_root(struct keyspace *ks, uint64_t id)
{
	return id == OBJECT_RECOVERED_ROOT || volume_has_at(ks, id, OBJECT_RECOVERED_ROOT);
}

/* The record of such a directory before its first entry. */
struct object object_recovered_root(uint64_t id);

#endif
