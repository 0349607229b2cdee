/*
 * volume_use: whether programs are using a volume.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_VOLUME_USE_H
#define VS_FS_VOLUME_USE_H

#include "fs/record/types.h"

/*
 * *file is a file of the volume that is open here, or that any mount is writing or has locked; or
 * 0.  fs_find_volume_user finds the readers on other mounts.
 */
enum vs_err VS_MUST_USE volume_find_use(struct fs *fs, uint64_t volume, uint64_t *file);
/* VS_ERR_LOCKED: this mount has its root in the volume, or a file of it open. */
enum vs_err VS_MUST_USE volume_check_unused_here(struct fs *fs, uint64_t volume);

#endif
