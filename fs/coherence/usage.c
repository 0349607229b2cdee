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

enum vs_err usage_check_write(struct fs *fs, uint64_t id, uint32_t rights)
{
	const enum vs_err err =
		capability_recall(fs, id, capability_conflicts(RIGHT_WRITE) & rights, RECALL_USE);

	return err == VS_ERR_BUSY && capability_is_held(fs, id, rights & RIGHT_EXECUTE)
		       ? VS_ERR_TXTBSY
		       : err;
}

enum vs_err usage_txn_unmapped(struct fs *fs, struct txn *t, const struct inode *i)
{
	struct capability mapper = {0};
	enum vs_err err;

	if (!coherence_is_shared(fs) || (i->locked && handles_use(i, USAGE_MAP)))
		return VS_OK;
	/* The condition first: a mapping that begins between the two reads then fails it. */
	err = object_txn_if_usage_unchanged(fs->keys, t, i->id);
	if (!err)
		err = capability_find(fs, i->id, RIGHT_MAP, &mapper);
	if (err || !mapper.session)
		return err;
	err = usage_check_write(fs, i->id, RIGHT_MAP);
	return err ? err : VS_ERR_COND;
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
