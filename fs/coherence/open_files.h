/*
 * open_files: finds the files that programs have open, on any mount.
 *
 * The log does not name them, and an answer has only one byte.  So CALLBACK_OPEN divides a range of
 * ids into four parts, and the asker goes on with those in which the mount has an open file.
 * Its `owner` is the first id << 8 | the log2 of a part's size.  Its `id` is 0, so that a confined
 * client cannot ask about the files of others.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_OPEN_FILES_H
#define VS_FS_OPEN_FILES_H

#include "fs/record/callback.h"

struct open_files {
	uint64_t lowest, highest; /* the ids that matter; set these and zero the rest */
	uint64_t *ids;            /* in any order; the caller frees it, even after a failure */
	size_t count, cap;
};

/*
 * Find all that are open throughout the call.  Mounts that are confined to another volume are not
 * asked.  False: a mount is silent or too old, or has too many.
 */
bool open_files_find(struct fs *fs, uint64_t volume, struct open_files *out);
/* Does not block. */
uint8_t open_files_answer(struct fs *fs, const struct callback *q);

#endif
