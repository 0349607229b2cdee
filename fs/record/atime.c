#include "fs/record/atime.h"

#include "fs/record/delegation.h"
#include "fs/record/record_int.h"

#define DAY_NS (86400 * INT64_C(1000000000))
#define ATIMES_MAX 4096u

void vfs_set_atime(struct fs *fs, enum vfs_atime mode, bool directories)
{
	atomic_store(&fs->records->file_atime, mode);
	atomic_store(&fs->records->dir_atime, directories ? mode : VFS_ATIME_NEVER);
}

void atime_note(struct fs *fs, uint64_t id, const struct object *o, struct inode *i)
{
	struct inode *own = NULL;
	enum vfs_atime mode = S_ISDIR(o->mode) ? fs->records->dir_atime : fs->records->file_atime;
	int64_t now;

	if (mode == VFS_ATIME_NEVER || (o->flags & (OBJECT_NOATIME | OBJECT_IN_RECOVERED)))
		return;
	now = fs_now(fs);
	if (mode == VFS_ATIME_RELATIVE &&
	    ((i && atomic_load_explicit(&i->atime_ns, memory_order_relaxed)) ||
	     (o->atime_ns > o->mtime_ns && o->atime_ns > o->ctime_ns &&
	      o->atime_ns > now - DAY_NS)))
		return;
	if (!i) {
		if (inode_get(&fs->table, id, &own))
			return;
		i = own;
	}
	if (!atomic_exchange(&i->atime_ns, now))
		atomic_fetch_add(&fs->records->atimes, 1);
	inode_dirty(&fs->table, i);
	inode_put(&fs->table, own);
}

void atime_unlist(struct fs *fs, struct inode *i)
{
	if (inode_draft(i) || name_is_pending(i) || atomic_load(&i->atime_ns) ||
	    !inode_clean(&fs->table, i))
		return;
	/* read again meanwhile, by somebody who found it on the list */
	if (atomic_load(&i->atime_ns))
		inode_dirty(&fs->table, i);
	inode_put(&fs->table, i);
}

void atime_drop(struct fs *fs, struct inode *i)
{
	if (atomic_exchange(&i->atime_ns, 0))
		atomic_fetch_sub(&fs->records->atimes, 1);
}

/* Write the times of `count` inodes in one transaction; nobody is promised anything. */
static enum vs_err VS_MUST_USE write_atimes(struct fs *fs, struct inode *const *v, uint32_t count)
{
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	for (uint32_t n = 0; n < count; n++) {
		int64_t at = atomic_load(&v[n]->atime_ns);
		struct key k;

		key_u64(&k, KEY_OBJECT, v[n]->id);
		if (at && !delegation_is_foreign(fs, v[n]->id)) /* it is not worth a wait */
			txn_max(&t, &k, OBJECT_OFF_ATIME, at);
	}
	err = txn_is_empty(&t) ? VS_OK : record_propose(fs, &t, NULL, NULL);
	txn_fini(&t);
	return err;
}

void atime_flush(struct fs *fs, struct inode **v, uint32_t count)
{
	enum vs_err err = count ? write_atimes(fs, v, count) : VS_OK;

	for (uint32_t n = 0; n < count; n++) {
		/* One is gone, or they are too many: one by one.  A time lost is no loss. */
		if ((err == VS_ERR_COND || err == VS_ERR_TOOBIG) && count > 1)
			(void)!write_atimes(fs, &v[n], 1);
		/* a writer who comes now must find it on the list, or put it there */
		if (fs_lock_for_background(fs, v[n])) {
			atime_drop(fs, v[n]);
			atime_unlist(fs, v[n]);
			inode_unlock(&fs->table, v[n]);
		}
		inode_put(&fs->table, v[n]);
	}
}

bool atime_is_backlogged(const struct fs *fs)
{
	return atomic_load_explicit(&fs->records->atimes, memory_order_relaxed) > ATIMES_MAX;
}
