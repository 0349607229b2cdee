/*
 * metadata_early: the S3 attributes of a committed content, while the file has those of the next.
 *
 * An attribute changes at once (P3), and the content at its commit (P2).  So before a program that
 * is changing a file changes one, as cp -a does, all are copied to VFS_XATTR_EARLY.  The endpoint
 * serves that copy.  It ends with the next commit, or when a request gives the file a digest.
 *
 * Format: u8 version (1) | for each: u8 name length | name | u16 value length | value
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_METADATA_EARLY_H
#define VS_FS_METADATA_EARLY_H

#include "engine/object/object.h"
#include "fs/record/types.h"

#define METADATA_XATTR_PREFIX "user.s3" /* of the headers and of the stamp */
#define METADATA_EARLY_MAX 32768u

struct metadata_early {
	uint8_t *value; /* NULL: there is no copy */
	size_t len;
	struct reader items;
};

/* Each of these two fills in *out, also after an error, and that needs metadata_early_fini. */
enum vs_err VS_MUST_USE metadata_early_make(struct keyspace *keys, uint64_t id,
					    struct metadata_early *out);
enum vs_err VS_MUST_USE metadata_early_load(struct keyspace *keys, uint64_t id,
					    struct metadata_early *out);
void metadata_early_fini(struct metadata_early *e);

/* For a loaded copy.  False: no attribute is left. */
bool metadata_early_next(struct metadata_early *e, struct bytes *name, struct bytes *value);
/* Change one in a loaded copy; value.p is NULL for a removal.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE metadata_early_set(struct metadata_early *e, struct bytes name,
					   struct bytes value);
/* Whether there is a copy to load. */
enum vs_err VS_MUST_USE metadata_early_find(struct keyspace *keys, uint64_t id, bool *found);

#endif
