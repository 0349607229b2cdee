/*
 * lifecycle_versions: what lifecycle rules do to one key of a versioned bucket.
 *
 * A current version that expires gets a delete marker.  Another version is noncurrent since the
 * date of the next newer one, and stays while it is locked.  A marker that hides nothing can go.
 *
 * Thread rule: that of the actor, which acts as the author of the rules.
 */
#ifndef VS_TOOLS_LIFECYCLE_VERSIONS_H
#define VS_TOOLS_LIFECYCLE_VERSIONS_H

#include "tools/s3/server/lifecycle.h"
#include "tools/s3/server/objects.h"

struct key_expiry {
	const struct objects *objects;
	const struct lifecycle_rules *rules;
	struct access_log *log; /* or NULL */
	const char *key;
	int64_t limit_s; /* what is due by then is deleted */
	/* Results. */
	int64_t due_s; /* when the next version expires, or LIFECYCLE_NEVER */
	uint64_t deleted, refused;
};

enum vs_err VS_MUST_USE lifecycle_versions_expire(struct key_expiry *e);

#endif
