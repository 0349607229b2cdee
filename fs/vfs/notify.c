/*
 * notify: tells the kernel that what it has cached is not so: a bounded queue,
 * emptied by the committer's thread.
 *
 * Never from a thread that serves a request: the kernel takes the directory's
 * lock to forget a name, and may hold it for an operation that waits for that
 * very thread.  When the queue is full the oldest word is dropped: the kernel
 * then keeps a wrong attribute until its timeout, or finds out by ESTALE.
 */
#include "fs/vfs/fs_int.h"

static void push(struct fs *fs, const struct notify_word *w) EXCLUDES(fs->lock)
{
	mutex_lock(&fs->lock);
	if (fs->notify.inode) {
		fs->word[fs->word_next++ % FS_NOTIFY_MAX] = *w;
		if (fs->word_next - fs->word_done > FS_NOTIFY_MAX)
			fs->word_done = fs->word_next - FS_NOTIFY_MAX;
		cond_broadcast(&fs->wake);
	}
	mutex_unlock(&fs->lock);
}

void notify_inode(struct fs *fs, uint64_t id)
{
	struct notify_word w = {.id = id};

	push(fs, &w);
}

bool notify_is_pending(struct fs *fs, uint64_t id)
{
	bool pending;

	mutex_lock(&fs->lock);
	pending = fs->invalidating == id;
	for (uint64_t k = fs->word_next - fs->word_done; k && !pending; k--)
		pending = fs->word[(fs->word_next - k) % FS_NOTIFY_MAX].id == id;
	mutex_unlock(&fs->lock);
	return pending;
}

void notify_entry(struct fs *fs, uint64_t dir, struct bytes name)
{
	struct notify_word w = {.dir = dir, .name_len = (uint16_t)name.len};

	vs_assert(name.len <= sizeof w.name);
	memcpy(w.name, name.p, name.len);
	push(fs, &w);
}

void notify_run(struct fs *fs)
{
	while (fs->word_done != fs->word_next && fs->notify.inode) {
		struct notify_word w = fs->word[fs->word_done++ % FS_NOTIFY_MAX];
		struct vfs_notify to = fs->notify;

		fs->notifying++;
		fs->invalidating = w.id;
		mutex_unlock(&fs->lock);
		if (w.dir)
			to.entry(to.arg, w.dir, bytes_of(w.name, w.name_len));
		else
			to.inode(to.arg, w.id);
		mutex_lock(&fs->lock);
		fs->invalidating = 0;
		fs->notifying--;
		cond_broadcast(&fs->notified);
	}
}

static struct vfs_notify begin_call(struct fs *fs)
{
	struct vfs_notify to;

	mutex_lock(&fs->lock);
	to = fs->notify;
	fs->notifying++;
	mutex_unlock(&fs->lock);
	return to;
}

static void end_call(struct fs *fs)
{
	mutex_lock(&fs->lock);
	fs->notifying--;
	cond_broadcast(&fs->notified);
	mutex_unlock(&fs->lock);
}

void notify_view(struct fs *fs, const struct view_update *update)
{
	struct vfs_notify to = begin_call(fs);

	if (to.view)
		to.view(to.arg, update);
	end_call(fs);
}

bool notify_size(struct fs *fs, uint64_t id, uint32_t view, uint64_t size, uint8_t last_byte)
{
	struct vfs_notify to = begin_call(fs);
	bool raised = !to.size || to.size(to.arg, id, view, size, last_byte);

	end_call(fs);
	return raised;
}

bool notify_pages(struct fs *fs, uint64_t id, uint32_t view, uint64_t off, uint64_t len)
{
	struct vfs_notify to = begin_call(fs);
	bool dropped = !to.pages || to.pages(to.arg, id, view, off, len);

	end_call(fs);
	return dropped;
}

bool notify_pages_soon(struct fs *fs, uint64_t id, uint32_t view, uint64_t off, uint64_t len)
{
	struct vfs_notify to = begin_call(fs);
	bool dropped = !to.pages_soon || to.pages_soon(to.arg, id, view, off, len);

	end_call(fs);
	return dropped;
}

void vfs_changed(struct fs *fs, uint64_t dir, struct bytes name, uint64_t id)
{
	struct vfs_notify to = begin_call(fs);

	if (to.entry)
		to.entry(to.arg, dir, name);
	/* the kernel may not know the name, but have a listing without it */
	if (to.inode)
		to.inode(to.arg, dir);
	if (to.inode && id)
		to.inode(to.arg, id);
	end_call(fs);
}

void vfs_set_notify(struct fs *fs, const struct vfs_notify *n)
{
	mutex_lock(&fs->lock);
	while (fs->notifying)
		cond_wait(&fs->notified, &fs->lock);
	fs->notify = n ? *n : (struct vfs_notify){0};
	fs->word_done = fs->word_next;
	mutex_unlock(&fs->lock);
}
