/*
 * listing: the keys of a bucket in byte order.
 *
 * A directory sorts as its name and a '/', so "a-b" precedes "a/b".  Each step seeks in the index
 * of names, so the cost of a page depends on what it shows, not on the size of the bucket.
 *
 * A listing is complete or fails, because a client deletes its copies of what is missing.  Pending
 * files, symbolic links and special files are not objects.  A common prefix exists only while a key
 * has it, so directories without objects are searched to their end.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_LISTING_H
#define VS_TOOLS_LISTING_H

#include "tools/s3/server/meta.h"
#include "tools/s3/server/path.h"
#include "tools/s3/wire/text.h"

/* They differ only in a versioned bucket. */
enum listing_scope {
	LISTING_OBJECTS,
	LISTING_LATEST, /* also the delete markers that hide a key */
	LISTING_VERSIONS,
};

struct listing_query {
	uint64_t bucket;
	struct bytes prefix, delimiter, after; /* each may be empty */
	uint32_t max;
	/* version is NULL for a common prefix.  key also ends in a NUL. */
	void (*each)(void *arg, struct bytes key, const struct version *version);
	void *arg;
	struct text *obstacle; /* gets the path that cannot be listed; may be NULL */
	bool is_strict;        /* no entry may come or go meanwhile */
	enum listing_scope scope;
	const char *after_version; /* unless NULL, the older versions of `after` come first */
};

/*
 * *more: there are further items.  VS_ERR_ACCES; VS_ERR_NAMETOOLONG: a path is too long for a key.
 * VS_ERR_NOTDIR: the prefix leads through a symbolic link.
 * VS_ERR_CHANGED: a directory was replaced meanwhile, or a move may have hidden a file.
 */
enum vs_err VS_MUST_USE listing_run(struct actor *a, const struct listing_query *q, bool *more);

/* The length of the common prefix that stands for key, which has the prefix; 0: there is none. */
size_t listing_common_prefix(struct bytes key, struct bytes prefix, struct bytes delimiter);

#endif
