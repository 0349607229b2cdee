/*
 * object_api: buckets and objects by path, for reading: the same that a mount
 * shows as directories and files.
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

struct object_listed {
	uint64_t id;
	uint8_t type; /* as in struct object_entry */
	uint8_t name_len;
	char name[KEY_NAME_MAX];
};
/*
 * Up to max entries of a bucket in the order of their names: those that begin
 * with prefix and come behind after ("": from the start).  *more: there are
 * others.  Pending ones are among them: look at their records.
 */
enum vs_err VS_MUST_USE object_api_list(struct keyspace *ks, uint64_t bucket, struct bytes prefix,
					struct bytes after, struct object_listed *out, uint32_t max,
					uint32_t *count, bool *more);

/*
 * Read [off, off + len) of the version that o (with its raw record) is; the
 * caller clips to its size.  VS_ERR_STALE: id has another content by now.
 */
enum vs_err VS_MUST_USE object_api_read(struct keyspace *ks, uint64_t id, const struct object *o,
					uint64_t off, void *buf, size_t len);

#endif
