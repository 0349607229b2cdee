/*
 * source: one version of an object, open for reading.
 *
 * The open file outlasts the loss of its name, so a PUT, a DELETE or a rename does not disturb the
 * reader.  A write through a mount does: a read then fails, and never mixes two versions.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_SOURCE_H
#define VS_TOOLS_SOURCE_H

#include "tools/s3/server/meta.h"

struct source {
	struct actor *actor;
	struct version version;
	uint32_t file_mode;      /* that of the version may admit fewer (metadata.h) */
	struct vfs_handle *file; /* NULL: closed, or a directory */
	struct capture *pin;     /* or NULL */
	struct vfs_handle *copy; /* in its place, with the pinned range at its offset; or NULL */
};

/* VS_ERR_NOENT: there is no such object.  VS_ERR_ACCES; VS_ERR_NXIO: the bucket is gone. */
enum vs_err VS_MUST_USE source_open(struct actor *a, uint64_t bucket, struct bytes key,
				    struct source *out);
/*
 * The same, but it waits briefly for the content of a file that was just truncated.  A read may be
 * half of a move, so with `collects` the mounts first commit their writes in place.
 */
enum vs_err VS_MUST_USE source_open_content(struct actor *a, uint64_t bucket, struct bytes key,
					    bool collects, struct source *out);
/*
 * The same for an object that was just found.  With is_granted, its permissions do not count.
 * VS_ERR_STALE: it is gone.
 */
enum vs_err VS_MUST_USE source_open_found(struct actor *a, const struct files_attr *attr,
					  bool is_granted, struct source *out);
/* s may be zeroed, or closed already. */
void source_close(struct source *s);

/* In the next three, the range lies within the object.  VS_ERR_STALE: the file was written to. */
enum vs_err VS_MUST_USE source_read(struct source *s, uint64_t off, void *buf, size_t len);
/* Append the range to a temporary file of size to_off, sharing the chunks. */
enum vs_err VS_MUST_USE source_share(struct source *s, uint64_t off, uint64_t len,
				     struct vfs_handle *to, uint64_t to_off);
/*
 * Let reads of the range, and only those, go on after a write.  If its extents do not fit into
 * memory, a temporary file in dir shares them.
 */
enum vs_err VS_MUST_USE source_pin(struct source *s, uint64_t dir, uint64_t off, uint64_t len);

#endif
