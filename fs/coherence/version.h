/*
 * version: which version of a file a handle reads while other nodes replace the file.
 *
 * A handle of the kernel reads the present version.  One of the daemon itself, as for a download,
 * reads a version from its start to its end (F95).
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_VERSION_H
#define VS_FS_VERSION_H

#include "fs/record/record.h"

/* The record of the version that h reads at off.  VS_ERR_STALE: it could not be held. */
enum vs_err VS_MUST_USE version_get(struct fs *fs, struct vfs_handle *h, uint64_t off,
				    struct object_raw *raw, struct object *o);
/* h has read got bytes at off. */
void version_note_read(struct fs *fs, struct vfs_handle *h, uint64_t off, uint64_t got);

#endif
