/*
 * versions: the objects of a versioned bucket, and their locks.
 *
 * A version is a file in the directory of its key (engine/object/object_versions.h).  It is written
 * once and never moves.  Its name is its number, complemented, in hexadecimal, so the first entry
 * is the latest version, and there is no pointer that could be stale.  While versioning is
 * suspended, a put replaces the file "null" instead.  A delete marker is an empty file.  Each has
 * the attribute VERSIONS_XATTR:
 *
 *   u8 version (1) | u8 flags (1 null, 2 marker, 4 legal hold) | u8 retention mode | u64 number |
 *   u64 nonce | i64 end of the retention in ms
 *
 * A new version has the highest number plus one, on the condition that the key's directory is
 * unchanged.  The id has the nonce too, so a number that is used again is another version.  A
 * change of a lock and a deletion both depend on the version's record, so they cannot cross.
 *
 * Each key has the permissions of a file in the bucket's directory, but only the owner of the
 * bucket may delete a version, and that user may read all.  A version has no readers, besides its
 * writer, whom the one before it lacks.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_VERSIONS_H
#define VS_TOOLS_VERSIONS_H

#include "tools/s3/server/objects.h"

#define VERSIONS_LEVEL 6u   /* the feature level */
#define VERSIONS_ID_MAX 33u /* with the NUL */
#define VERSIONS_DAY_S INT64_C(86400)

/* That of an object in a plain bucket is "null". */
const char *versions_id(const struct version_note *n, char buf[VERSIONS_ID_MAX]);

/*
 * Give the bucket these settings, but for `top`.  VS_ERR_NOTEMPTY: it is plain, and has entries.
 * VS_ERR_CHANGED: it is no longer as it was loaded.
 */
enum vs_err VS_MUST_USE versions_configure(const struct objects *o, struct versioning wanted);
/* VS_ERR_NXIO: DeleteBucket has begun to remove it. */
enum vs_err VS_MUST_USE versions_top(const struct objects *o, struct files_attr *out);

/* The length of the default retention. */
static inline int64_t versions_period_s(const struct versioning *v)
{
	return (v->days + INT64_C(365) * v->years + v->years / 4) * VERSIONS_DAY_S;
}

static inline bool versions_is_owner(const struct objects *o)
{
	return !o->actor->call.uid || o->actor->call.uid == o->dir.uid;
}

/* Nobody can keep a version from the bucket's owner.  A policy does not pass that right on. */
static inline bool versions_may_read_all(const struct objects *o)
{
	return !objects_are_files(o) && versions_is_owner(o) && !o->actor->is_public;
}

/* Whether the retention forbids a deletion now.  Only the owner can bypass governance. */
bool versions_is_retained(const struct objects *o, const struct version_lock *lock, bool bypasses);
/* The caller checks the permissions.  VS_ERR_CHANGED: find the version again. */
enum vs_err VS_MUST_USE versions_set_lock(const struct objects *o, const char *key,
					  const struct version *v, struct version_lock lock);

/* The newest version of the key whose number is below that one.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE versions_find_older(const struct objects *o, struct bytes key,
					    uint64_t number, struct version *out);

#endif
