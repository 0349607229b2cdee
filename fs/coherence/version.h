/*
 * version: which version of a file a handle reads while other nodes replace the file.
 *
 * A handle that reads from the start reads that version to its end (F95).  One that was opened
 * through the kernel reads the version of its view (view.h).
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_VERSION_H
#define VS_FS_VERSION_H

#include "fs/record/record.h"

/* The content that h is to read to its end; 0: none. */
uint64_t version_bound(struct fs *fs, struct vfs_handle *h);
/* The record of the version that h reads at off.  VS_ERR_STALE: it could not be held. */
enum vs_err VS_MUST_USE version_get(struct fs *fs, struct vfs_handle *h, uint64_t off,
				    struct object_raw *raw, struct object *o);
/* h has read got bytes at off. */
void version_note_read(struct fs *fs, struct vfs_handle *h, uint64_t off, uint64_t got);

#endif
