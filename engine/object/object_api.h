/*
 * object_api: finding an object by path, for callers that have only a store.
 *
 * A path is names with / between them; / at its ends do not matter, and "" is
 * the root bucket.  "." and ".." name nothing here, symlinks are not followed.
 *
 * What it shows is what was committed: an object under construction (pending)
 * is not there yet.  Objects are made, replaced and removed through the file
 * system (vfs.h), which knows who has them open.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_API_H
#define VS_ENGINE_OBJECT_API_H

#include "engine/object/object.h"

struct object_path {
	uint64_t bucket;   /* that holds the last name; 0 for the root */
	struct bytes name; /* the last name, in the path */
	uint64_t id;       /* what it stands for; 0: nothing */
	struct object_raw raw;
	struct object o; /* of id; its tail points into raw */
};

/*
 * Follow path.  A missing last name is no error (id is 0).  VS_ERR_NOENT: a
 * bucket before it is missing; VS_ERR_NOTDIR: something before it is no bucket;
 * VS_ERR_INVAL: "." or ".."; VS_ERR_NAMETOOLONG.
 */
enum vs_err VS_MUST_USE object_api_find(struct keyspace *ks, struct bytes path,
					struct object_path *out);

/* object_read for a range within one extent.  VS_ERR_NOENT: its chunk is gone. */
enum vs_err VS_MUST_USE object_read_extent(struct keyspace *ks, const struct object_extent *e,
					   uint64_t off, uint8_t *buf, size_t len);

#endif
