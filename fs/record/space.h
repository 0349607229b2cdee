/*
 * space: admitting writes against the free space, less what is dirty or reserved.
 *
 * A write is refused only when nothing else can give it the space (P7).  Before that, in this
 * order:
 *
 *   1. It waits for the tier to evict, for the cleaner to end a shortage on a copy-on-write disk,
 *      or for a cluster to leave out a disk that others have filled.
 *   2. It takes steps of compaction, which frees dead bytes (fs/draft/compact.h).  That starts
 *      early, because a rewrite needs space before it gives some.
 *   3. It collects deleted data, and gives up the versions that truncating handles keep (saved.h).
 *   4. It waits for what is about to come back: removed files in their grace period, a deleted
 *      snapshot, and what a backup or transfer keeps.  What has outlasted one such wait is not
 *      waited for again.
 *
 * Entries of /.recovered are deleted if the space would stay short even so.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_SPACE_H
#define VS_FS_SPACE_H

#include "fs/record/record.h"

enum space_fit {
	SPACE_CERTAIN,  /* the bytes may wait in memory */
	SPACE_DOUBTFUL, /* only storing them shows whether they fit */
	SPACE_NONE,     /* the same for bytes that replace others or are reserved; no others fit */
};

/* How len more bytes fit, after recovered files were deleted for them. */
enum vs_err VS_MUST_USE space_admit(struct fs *fs, uint64_t len, enum space_fit *out);
/*
 * A call for len bytes of file or directory id has ended with err, and holds no inode lock.  A
 * cluster can refuse what was admitted, because its members report their space late.  True: steps 2
 * to 4 may have made room, so repeat the call.  The same holds for a volume's refusal (quota.h).
 * *attempts is 0 at first.
 */
bool space_retry(struct fs *fs, uint64_t id, enum vs_err err, uint64_t len, uint32_t *attempts);
/* space_check for a request of any size: it deletes no recovered file unless it then fits. */
enum vs_err VS_MUST_USE space_check_whole(struct fs *fs, uint64_t len);
/* Whether len bytes are sure to fit.  It neither waits nor makes room. */
bool space_is_certain(struct fs *fs, uint64_t len);
/* Whether the last admission has found space for much more than can be dirty. */
bool space_is_ample(const struct fs *fs);
/* The space or a reservation has changed, so the next check reads the free space again. */
void space_forget(struct fs *fs);
/* Whether one more chunk would be refused.  Does not block. */
bool space_is_full(struct fs *fs);
/*
 * The free space that compaction goes by, without waiting; 0 only if a chunk would not fit.
 * With a tier it is unlimited, or
 * VS_ERR_NOSPC while the local disk is short: a rewrite would only add to what must be uploaded.
 */
enum vs_err VS_MUST_USE space_for_compaction(struct fs *fs, uint64_t *free_bytes);
/* Whether a write of len bytes would delete recovered files. */
bool space_evicts(struct fs *fs, uint64_t len);
/* Free the data of deleted files now, instead of in the background. */
void space_collect(struct fs *fs);
/*
 * Whether a file that was removed before began_ns, on the clock of replica_grace_ns, may still be
 * about to be freed after a wait of waited_ms.
 */
bool space_may_return(struct fs *fs, int64_t began_ns, uint32_t waited_ms);

/* A content of this many bytes was dropped: have it collected soon, so that df is right. */
static inline void space_freed(struct fs *fs, uint64_t bytes)
{
	/* Less is removed by the transaction itself. */
	if (bytes > 4 * (uint64_t)fs->chunk_bytes)
		replica_kick(fs->replica);
}

#endif
