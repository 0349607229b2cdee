#include "fs/coherence/writers.h"

#include "engine/base/timeouts.h"
#include "fs/coherence/coherence_int.h"
#include "fs/coherence/mapping.h"

bool writers_exist(struct fs *fs, uint64_t id)
{
	struct inode *i = inode_find(&fs->table, id);
	const bool is_own = i && (inode_draft(i) || i->mappable);

	inode_put(&fs->table, i);
	return is_own || capability_is_held(fs, id, RIGHTS_OF_OWNERS | RIGHT_MAP);
}

enum vs_err writers_flush(struct fs *fs, struct inode *i)
{
	const struct draft *d;
	enum vs_err err;

	mapping_drop_stored(fs, i);
	d = inode_draft(i);
	if (!d || !d->changed || draft_replaces(d) ||
	    (i->name != NAME_LINKED && i->name != NAME_APPENDING))
		return VS_OK;
	/* A commit without an answer would cost the writer its draft (V11). */
	if (!replica_has_leader(fs->replica) || replica_barrier(fs->replica))
		return VS_ERR_TIMEOUT;
	err = commit_all(fs, i, NULL);
	if (err)
		record_note_error(fs, i, err);
	return err;
}

/* A commit without a leader would cost the writer its draft, so this waits through a failover. */
static enum vs_err VS_MUST_USE flush_own(struct fs *fs, uint64_t id)
{
	const uint64_t end_ms = fs_now_ms(fs) + TIMEOUT_FAILOVER_MS;
	struct fs_wait w = {.id = id};
	struct inode *i;
	enum vs_err err = inode_take(&fs->table, id, &i);

	if (err)
		return err;
	while ((err = writers_flush(fs, i)) == VS_ERR_TIMEOUT && fs_now_ms(fs) < end_ms)
		(void)wait_sleep(fs, &w, i, TIMEOUT_FAILOVER_MS);
	(void)wait_end(fs, &w);
	inode_give(&fs->table, i);
	return err;
}

/* VS_ERR_BUSY: another mount has not committed.  After most errors, reads go on (P7). */
static enum vs_err VS_MUST_USE collect(struct fs *fs, uint64_t id)
{
	if (!writers_exist(fs, id))
		return VS_OK;
	if (flush_own(fs, id) == VS_ERR_TIMEOUT)
		return VS_ERR_TIMEOUT;
	return capability_recall(fs, id, RIGHT_WRITE | RIGHT_APPEND | RIGHT_MAP, RECALL_FLUSH) ==
			       VS_ERR_BUSY
		       ? VS_ERR_BUSY
		       : VS_OK;
}

enum vs_err writers_collect(struct fs *fs, uint64_t id)
{
	return collect(fs, id) ? VS_ERR_TIMEOUT : VS_OK;
}

bool writers_prepare_removal(struct fs *fs, uint64_t id)
{
	mapping_drop_file(fs, id, true); /* its stores here become a draft */
	/* Another mount may only have read it. */
	(void)!capability_recall(fs, id, RIGHT_MAP, RECALL_YIELD);
	(void)!capability_recall(fs, id, RIGHTS_OF_OWNERS, RECALL_IDLE);
	return capability_is_held(fs, id, RIGHTS_OF_OWNERS | RIGHT_MAP);
}

void writers_prepare(struct fs *fs, uint64_t id)
{
	/* A single node keeps the pages at an open, so a mapping shows only once they are dropped.
	 */
	if (!coherence_is_shared(fs))
		mapping_drop_file(fs, id, true);
	(void)!capability_recall(fs, id, RIGHTS_OF_OWNERS, RECALL_IDLE);
}
