/*
 * committer: the thread that commits files updated in place every few seconds,
 * writes access times, and what stores data early when too much is dirty.
 */
#include "fs/vfs/aside.h"
#include "fs/vfs/merge.h"

#define DAY_NS (86400 * INT64_C(1000000000))

/* --- access times */

/* Noted in memory, written some time later. */
void committer_read_at(struct fs *fs, uint64_t id, const struct object *o, struct inode *i)
{
	struct inode *own = NULL;
	enum vfs_atime mode = S_ISDIR(o->mode) ? fs->dir_atime : fs->file_atime;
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
		atomic_fetch_add(&fs->atimes, 1);
	inode_dirty(&fs->table, i);
	if (own)
		inode_put(&fs->table, own);
}

void committer_clean(struct fs *fs, struct inode *i)
{
	if (atomic_load(&i->atime_ns) || !inode_clean(&fs->table, i))
		return;
	/* read again meanwhile, by somebody who found it on the list */
	if (atomic_load(&i->atime_ns))
		inode_dirty(&fs->table, i);
	inode_put(&fs->table, i);
}

bool committer_drop_atime(struct fs *fs, struct inode *i)
{
	bool had = atomic_exchange(&i->atime_ns, 0) != 0;

	if (had)
		atomic_fetch_sub(&fs->atimes, 1);
	return had;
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
		if (at)
			txn_max(&t, &k, OBJECT_OFF_ATIME, at);
	}
	err = txn_is_empty(&t) ? VS_OK : fs_propose(fs, &t, NULL, NULL);
	txn_fini(&t);
	return err;
}

/* Write the times of the inodes in v, and drop the references. */
static void flush_atimes(struct fs *fs, struct inode **v, uint32_t count)
{
	enum vs_err err = count ? write_atimes(fs, v, count) : VS_OK;

	for (uint32_t n = 0; n < count; n++) {
		/* One is gone, or they are too many: one by one.  A time lost is no loss. */
		if ((err == VS_ERR_COND || err == VS_ERR_TOOBIG) && count > 1)
			(void)!write_atimes(fs, &v[n], 1);
		/* a writer who comes now must find it on the list, or put it there */
		inode_claim(&fs->table, v[n]);
		(void)committer_drop_atime(fs, v[n]);
		if (!inode_draft(v[n]) && !v[n]->pending)
			committer_clean(fs, v[n]);
		inode_give(&fs->table, v[n]);
	}
}

/* --- one round */

static bool due(const struct inode *i, const struct draft *d, bool all)
{
	if (i->unlinked || (!d && !i->pending))
		return false;
	if (all || !i->opens)
		return true;
	return d && d->changed && !draft_replaces(d) && (!i->pending || i->append);
}

bool committer_commits(struct inode *i)
{
	return due(i, inode_draft(i), false);
}

enum vs_err committer_run(struct fs *fs, bool all)
{
	struct inode *v[FS_ATIME_BATCH];
	uint32_t times = 0;
	struct inode_walk w = {0};
	enum vs_err first = VS_OK;
	struct inode *i;

	while ((i = inode_next_dirty(&fs->table, &w))) {
		enum vs_err err = VS_OK;
		bool unlinked;

		inode_claim(&fs->table, i);
		if (all || fs->ending)
			merge_await_append(fs, i);
		unlinked = i->unlinked;
		if (due(i, inode_draft(i), all || (fs->ending && i->pending)) &&
		    !merge_append_is_split(fs, i))
			err = commit_all(fs, i, NULL);
		if (err)
			fs_note_error(fs, i, err);
		if (err && !first)
			first = err;
		inode_unclaim(&fs->table, i);
		if (!atomic_load(&i->atime_ns) || unlinked) {
			inode_put(&fs->table, i);
			continue;
		}
		v[times++] = i;
		if (times == FS_ATIME_BATCH) {
			flush_atimes(fs, v, times);
			times = 0;
		}
	}
	flush_atimes(fs, v, times);
	return first;
}

/* One thread does it, for all who find too many. */
void committer_limit_atimes(struct fs *fs)
{
	if (atomic_load_explicit(&fs->atimes, memory_order_relaxed) <= FS_ATIMES_MAX ||
	    atomic_exchange(&fs->writing_atimes, true))
		return;
	(void)committer_run(fs, false);
	atomic_store(&fs->writing_atimes, false);
}

/* --- too much dirty */

void committer_relieve(struct fs *fs)
{
	uint32_t tries = atomic_load(&fs->table.dirty_count);

	while (tries-- && atomic_load(&fs->dirty_bytes) > fs->dirty_limit) {
		struct inode *i = inode_next_dirty(&fs->table, &fs->relief);
		enum vs_err err = VS_OK;

		if (!i)
			continue;
		inode_claim(&fs->table, i);
		if (inode_draft(i) && inode_draft(i)->changed && !merge_append_is_split(fs, i))
			err = commit_early(fs, i, NULL);
		/* The bytes stay where they are; the owner's next commit tries again. */
		if (err && vs_err_class(err) != VS_CLASS_SPACE)
			fs_note_error(fs, i, err);
		inode_give(&fs->table, i);
	}
}

/* --- the thread */

static void commit_due(struct fs *fs)
{
	(void)committer_run(fs, false);
	tidy_run(fs);
	recovered_expire(fs);
	fs_space_relieve(fs);
}

void fs_step(struct fs *fs)
{
	mutex_lock(&fs->lock);
	notify_run(fs);
	mutex_unlock(&fs->lock);
	commit_due(fs);
	aside_run(fs);
}

static void *committer(void *arg)
{
	struct fs *fs = arg;
	uint32_t tick_ms = (fs->config.commit_ms + FS_TICKS - 1) / FS_TICKS, ticks = 0;
	uint64_t last_ms = fs_now_ms(fs);

	mutex_lock(&fs->lock);
	for (notify_run(fs); !fs->stop; notify_run(fs)) {
		if (!tick_ms) {
			cond_wait(&fs->wake, &fs->lock);
			continue;
		}
		/* Frequent wake-ups must not put the commits off. */
		if (cond_wait_ms(&fs->wake, &fs->lock, tick_ms) &&
		    fs_now_ms(fs) - last_ms < tick_ms)
			continue;
		mutex_unlock(&fs->lock);
		if (fs_enter(fs)) {
			if (++ticks % FS_TICKS == 0)
				commit_due(fs);
			aside_run(fs);
			fs_leave(fs);
		}
		last_ms = fs_now_ms(fs);
		mutex_lock(&fs->lock);
	}
	mutex_unlock(&fs->lock);
	return NULL;
}

enum vs_err committer_start(struct fs *fs)
{
	if (pthread_create(&fs->committer, NULL, committer, fs))
		return VS_ERR_NOMEM;
	fs->committer_runs = true;
	return VS_OK;
}

void committer_stop(struct fs *fs)
{
	if (!fs->committer_runs)
		return;
	mutex_lock(&fs->lock);
	fs->stop = true;
	cond_broadcast(&fs->wake);
	mutex_unlock(&fs->lock);
	vs_assert(!pthread_join(fs->committer, NULL));
	fs->committer_runs = false;
}
