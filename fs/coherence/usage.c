#include "fs/coherence/usage.h"

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/lock_cache.h"
#include "fs/coherence/notify.h"

static struct object_lock lock_of(enum object_usage usage)
{
	bool runs = usage == USAGE_EXECUTE;

	return (struct object_lock){
		.usage = true, .owner = usage, .write = !runs, .start = runs, .end = runs};
}

enum vs_err usage_lock(struct fs *fs, struct inode *i, enum object_usage usage, bool is_overdue)
{
	struct object_lock want = lock_of(usage);

	want.is_overdue = is_overdue;
	return i->locked && handles_use(i, usage) ? VS_OK : lock_change(fs, NULL, i, &want, false);
}

void usage_withdraw(struct fs *fs, struct inode *i, enum object_usage usage)
{
	struct object_lock held = lock_of(usage);

	(void)!lock_cache_change(fs, i, &held, true); /* or lock_sweep does it */
}

void usage_end(struct fs *fs, struct inode *i, struct vfs_handle *h)
{
	enum object_usage usage = h->usage;
	struct object_lock held = lock_of(usage);

	h->usage = USAGE_NONE;
	if (usage && !handles_use(i, usage))
		(void)!lock_change(fs, NULL, i, &held, true); /* or lock_sweep does it */
}

enum vs_err usage_before_open(struct fs *fs, uint64_t id, uint32_t open_flags)
{
	enum vs_err err = VS_OK;

	if (!replica_clustered(fs->replica) || (open_flags & VFS_OPEN_TRUNC))
		return VS_OK;
	if (capability_may_be_held(fs, id, RIGHT_MAP)) {
		notify_attributes(fs, id); /* so that fstat reaches usage_collect_stores */
		err = capability_recall(fs, id, RIGHT_MAP, RECALL_STORES);
	} else if (open_flags & VFS_OPEN_MAP) {
		/* What a program copies before it truncates a log must include the latest lines. */
		err = capability_recall(fs, id, RIGHTS_OF_OWNERS, RECALL_SHOW);
	}
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err usage_collect_stores(struct fs *fs, uint64_t id)
{
	struct inode *i = inode_find(&fs->table, id);

	if (!i)
		return VS_OK;
	inode_put(&fs->table, i);
	return capability_recall(fs, id, RIGHT_MAP, RECALL_STORES);
}
