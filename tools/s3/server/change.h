/*
 * change: putting and deleting objects by key.
 *
 * A put is one transaction, with the directories that its key needs.  Its conditions and the
 * permissions of what it replaces are checked against the state that the transaction depends on.
 * That includes the whole path, so no change follows a directory that is renamed meanwhile.
 * Nothing here waits for the disk; see actor_sync.
 *
 * Errors besides those of the vfs and of path.h:
 *   EXIST          a condition does not hold       NOENT  If-Match, but there is no object
 *   ISDIR, NOTDIR  the key collides with a directory, a file on its way, or a special file
 *   BUSY           a condition or a delete of the last name, but a mount has changes that are not
 *                  committed; or the object is no longer the source
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_CHANGE_H
#define VS_TOOLS_CHANGE_H

#include "tools/s3/server/path.h"
#include "tools/s3/server/sink.h"

#define CHANGE_ATTEMPTS 1000u /* while others make, move and remove the directories on the way */

struct change {
	struct bytes bucket;                  /* its name */
	uint64_t volume;                      /* unless 0, the name must still be that volume's */
	struct bytes key;                     /* of a put: it has passed path_check_key */
	const char *if_match, *if_none_match; /* lists of ETags, or NULL */
	const struct meta_headers *headers;   /* of a put; may be NULL */
	const struct digest *digest;          /* of a put; may be NULL for a file */
	struct vfs_mode_change mode;          /* of a put */
	uint64_t public_in;                   /* of a put: the bucket's id, to mark it as public */
	const struct files_attr *if_same;     /* with if_match: the file that it must still be */
	struct vfs_token upload;              /* that a put completes; see upload_token */
	const char *source_etag; /* of a copy onto itself: the version that it has read; or NULL */
	/* Of a delete.  Unlike if_match, these also hold if there is no object. */
	bool has_size, has_date;
	uint64_t if_size;
	int64_t if_modified_s;
	/* Only for a versioned bucket (objects.h). */
	struct version_lock lock; /* of a put; without a mode, the bucket's default counts */
	const char *version;      /* to delete; NULL: add a delete marker */
	bool bypasses;            /* the mode GOVERNANCE */
	bool if_noncurrent;       /* a newer version must remain */
};

/* Whether that object meets the conditions on it. */
bool change_conditions_hold(const struct change *c, const struct version *v);

/* Refuse early what change_put would refuse now.  *dir is for sink_init. */
enum vs_err VS_MUST_USE change_check_put(struct actor *a, const struct change *c, uint64_t *dir);
/* VS_ERR_FBIG: more than VFS_PLACE_XATTR_MAX bytes for a directory. */
enum vs_err VS_MUST_USE change_put(struct actor *a, const struct change *c, struct sink *content,
				   struct version *out);
/*
 * Give new headers and a new digest to the file that has c->source_etag, and keep all else of it.
 * parts is its new table of parts, or empty.
 */
enum vs_err VS_MUST_USE change_describe(struct actor *a, const struct change *c, struct bytes parts,
					struct version *out);
/* A missing object is no error.  The directories that were made for the key go if they are empty.
 */
enum vs_err VS_MUST_USE change_delete(struct actor *a, const struct change *c);
/*
 * change_delete for each, in few transactions, with its result in outcomes.  The keys are of one
 * bucket.  After an error any of them may have been deleted.
 */
enum vs_err VS_MUST_USE change_delete_many(struct actor *a, const struct change *changes,
					   uint32_t count, enum vs_err *outcomes);
/* Remove the directories in a bucket, if there is nothing else.  VS_ERR_NOTEMPTY, _CHANGED. */
enum vs_err VS_MUST_USE change_prune_bucket(struct actor *a, const char *name,
					    const struct files_attr *dir);

#endif
