/*
 * copy_audience: who may read the source of a copy.  The copy gets no further readers.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_COPY_AUDIENCE_H
#define VS_TOOLS_COPY_AUDIENCE_H

#include "tools/s3/server/sink.h"

struct copy_name {
	uint64_t bucket;
	const char *key;
};

/*
 * Restrict the sink's audience by the file, and by the directories above it that are not above the
 * copy too.  VS_ERR_STALE: the source has lost that name.
 */
enum vs_err VS_MUST_USE copy_audience_restrict(struct sink *s, const struct files_attr *file,
					       struct copy_name from, struct copy_name to);

#endif
