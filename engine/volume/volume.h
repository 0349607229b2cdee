/*
 * volume: creating, resizing and deleting volumes (volume_record.h).
 *
 * Creation and deletion take several transactions.  The record's state says which one is under way,
 * so any node can repeat a call after a crash.  The functions that add to a transaction leave
 * proposing to the caller, because a mount's kernel must hear of a change of the root directory.
 *
 * Thread rule: thread-safe.  Errors as of a proposal, besides those named.
 */
#ifndef VS_ENGINE_VOLUME_H
#define VS_ENGINE_VOLUME_H

#include "engine/object/object.h"
#include "engine/store/store_volume.h"

/* What is wrong with a name, as a clause; or NULL. */
const char *volume_name_problem(const char *name);

/*
 * Record a new, empty volume in the state VOLUME_CREATING, and fill in *v, whose name, limits and
 * is_old are set; a ceiling of 0 means the default.  VS_ERR_EXIST: a volume has that name, and *v
 * is that one.  VS_ERR_NOTEMPTY: the root directory has an entry of that name.
 */
enum vs_err VS_MUST_USE volume_begin(struct store *s, struct volume *v);
/*
 * Add to t that a volume in creation gets its name in the root.  With `directory`, t also stores
 * that as its record.  The cookie is a fresh id of volume 0.
 */
void volume_txn_publish(struct txn *t, const struct volume *v, const struct object *directory,
			uint64_t cookie, int64_t now_ns);
/* Add to t the change of the record from *old to *now. */
void volume_txn_change(struct txn *t, const struct volume *old, const struct volume *now);
/*
 * Give volume v->id the limits of *v, which is then its record.  A ceiling of 0 means the default.
 * VS_ERR_DQUOT: a limit would fall below what it uses.  VS_ERR_NOENT: it is not ready.
 * VS_ERR_NOTSUP: an old volume cannot limit its snapshots.
 */
enum vs_err VS_MUST_USE volume_resize(struct keyspace *ks, struct volume *v);

/*
 * Add to t that a volume loses its name, if it has one, and enters the state VOLUME_DELETING.
 * VS_ERR_NOTEMPTY: it has a snapshot that was taken by hand.
 */
enum vs_err VS_MUST_USE volume_txn_retire(struct store *s, struct txn *t, const struct volume *v,
					  int64_t now_ns);
/* Remove all snapshots and keys of a volume in that state, and then its record.  VS_ERR_INTR. */
enum vs_err VS_MUST_USE volume_purge(struct store *s, const struct volume *v,
				     const struct vs_progress *progress);

/* Walk the volume's keys of these kinds, which begin with an id.  As keyspace_walk. */
enum vs_err VS_MUST_USE volume_walk(struct keyspace *ks, uint64_t volume, const char *kinds,
				    keyspace_walk_fn each, void *arg);

#endif
