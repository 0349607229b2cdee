#include "fs/coherence/lock_root.h"

#include "fs/coherence/lock.h"
#include "fs/coherence/lock_int.h"

enum vs_err lock_root_take(struct fs *fs, uint64_t id)
{
	struct object_lock want = {.flock = true, .write = true, .end = UINT64_MAX};
	struct lock_table *t = fs->coherence->locks;
	struct ledger_entry *entry = NULL;
	struct vfs_call c = {0};
	const struct holder *h;
	const enum vs_err err = inode_get(&fs->table, id, &t->root.inode);

	if (err || fs->config.resumes)
		return err;
	if (ledger_is_open() &&
	    !(entry = ledger_add(&(struct ledger_entry){
		      .kind = LEDGER_HOLDER, .holder = {.file = HOLDER_OF_ROOT, .flock = true}})))
		return VS_ERR_NOMEM;
	mutex_lock(&t->mutex);
	h = holder_add(t, &t->root, &want, entry);
	mutex_unlock(&t->mutex);
	return h ? lock_take_with(fs, &c, &t->root, &want) : VS_ERR_NOMEM;
}

void lock_root_release(struct fs *fs)
{
	struct lock_table *t = fs->coherence->locks;
	struct inode *i = t ? t->root.inode : NULL;

	if (!i)
		return;
	t->root.locks = true;
	inode_claim(&fs->table, i);
	lock_release(fs, &t->root);
	inode_give(&fs->table, i);
}
