/*
 * quota: admitting writes against the limits of a volume.
 *
 * Apply enforces the limits (engine/store/state/usage.h).  This module only makes the refusal come
 * early.  Bytes may wait in memory while they are sure to fit beside the volume's other dirty bytes
 * on this mount.  Closer to the limit, each write is stored before it returns.  The usage is read
 * at most every 100 ms until then, so only mounts that race get their refusal at close.
 *
 * A write is refused only when nothing else can give it the room.  The steps are those of space.h,
 * for one volume: collecting deleted data, compacting, giving up the versions that truncating
 * handles keep, waiting for removed files in their grace period, and deleting from .recovered.
 *
 * For an object that is in no volume, all of these succeed at once.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_QUOTA_H
#define VS_FS_QUOTA_H

#include "fs/record/record.h"

/* Whether len more bytes of the file may wait in memory.  VS_ERR_STALE: the volume is deleted. */
enum vs_err VS_MUST_USE quota_admit(struct fs *fs, struct inode *i, uint64_t len, bool *is_certain);
/* For len bytes that are stored or reserved at once, beside object id.  Also VS_ERR_DQUOT. */
enum vs_err VS_MUST_USE quota_check(struct fs *fs, uint64_t id, uint64_t len);
/* Whether what a mount queues beside object id (queue.h) cannot meet a limit. */
bool quota_is_ample(struct fs *fs, uint64_t id);
/* The volume of id has refused len bytes.  Make room; true: they may fit now. */
bool quota_reclaim(struct fs *fs, uint64_t id, uint64_t len);
/* Whether id is in that volume.  True for volume 0, which stands for all, and after an error. */
bool quota_may_contain(struct fs *fs, uint64_t volume, uint64_t id);
/* The claimed file now has so many bytes in memory. */
void quota_count_dirty(struct fs *fs, struct inode *i, uint64_t bytes);

struct quota {
	uint64_t volume;
	struct volume_usage limit, used;
	struct volume_usage left; /* 0 if it is above the limit */
};

/* The present figures of a volume other than 0.  VS_ERR_STALE. */
enum vs_err VS_MUST_USE quota_measure(struct fs *fs, uint64_t volume, struct quota *out);

#endif
