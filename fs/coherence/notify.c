/*
 * notify: tells the kernel that what it has cached is not so: a bounded queue,
 * emptied by the committer's thread.
 *
 * Never from a thread that serves a request: the kernel takes the directory's
 * lock to forget a name, and may hold it for an operation that waits for that
 * very thread.  When the queue is full the oldest notification is dropped:
 * the kernel then keeps a wrong attribute until its timeout, or finds out by ESTALE.
 */
#include "fs/coherence/notify.h"

#include "fs/coherence/coherence_int.h"

#include <stdlib.h>

#define QUEUE_MAX 32u

struct notification {
	uint64_t id;  /* an inode, or */
	uint64_t dir; /* a name in a directory */
	uint16_t name_len;
	char name[KEY_NAME_MAX];
};

struct notifier {
	struct mutex mutex;
	struct cond idle;
	struct vfs_notify to;
	uint32_t calls;        /* under way */
	uint64_t invalidating; /* the inode that notify_run is at, or 0 */
	uint32_t done, next;   /* the queue lies between these */
	struct notification queue[QUEUE_MAX];
};

struct notifier *notifier_new(void)
{
	struct notifier *n = calloc(1, sizeof *n);

	if (n) {
		mutex_init(&n->mutex);
		cond_init(&n->idle);
	}
	return n;
}

void notifier_free(struct notifier *n)
{
	if (!n)
		return;
	cond_fini(&n->idle);
	mutex_fini(&n->mutex);
	free(n);
}

static void push(struct fs *fs, const struct notification *w)
{
	struct notifier *n = fs->coherence->notifier;

	mutex_lock(&n->mutex);
	if (n->to.inode) {
		n->queue[n->next++ % QUEUE_MAX] = *w;
		if (n->next - n->done > QUEUE_MAX)
			n->done = n->next - QUEUE_MAX;
		worker_wake(&fs->committer);
	}
	mutex_unlock(&n->mutex);
}

void notify_inode(struct fs *fs, uint64_t id)
{
	push(fs, &(struct notification){.id = id});
}

bool notify_is_pending(struct fs *fs, uint64_t id)
{
	struct notifier *n = fs->coherence->notifier;
	bool pending;

	mutex_lock(&n->mutex);
	pending = n->invalidating == id;
	for (uint64_t k = n->next - n->done; k && !pending; k--)
		pending = n->queue[(n->next - k) % QUEUE_MAX].id == id;
	mutex_unlock(&n->mutex);
	return pending;
}

void notify_entry(struct fs *fs, uint64_t dir, struct bytes name)
{
	struct notification w = {.dir = dir, .name_len = (uint16_t)name.len};

	vs_assert(name.len <= sizeof w.name);
	memcpy(w.name, name.p, name.len);
	push(fs, &w);
}

void notify_run(struct fs *fs)
{
	struct notifier *n = fs->coherence->notifier;

	mutex_lock(&n->mutex);
	while (n->done != n->next && n->to.inode) {
		struct notification w = n->queue[n->done++ % QUEUE_MAX];
		struct vfs_notify to = n->to;

		n->calls++;
		n->invalidating = w.id;
		mutex_unlock(&n->mutex);
		if (w.dir)
			to.entry(to.arg, w.dir, bytes_of(w.name, w.name_len));
		else
			to.inode(to.arg, w.id);
		mutex_lock(&n->mutex);
		n->invalidating = 0;
		n->calls--;
		cond_broadcast(&n->idle);
	}
	mutex_unlock(&n->mutex);
}

static struct vfs_notify begin_call(struct fs *fs)
{
	struct notifier *n = fs->coherence->notifier;
	struct vfs_notify to;

	mutex_lock(&n->mutex);
	to = n->to;
	n->calls++;
	mutex_unlock(&n->mutex);
	return to;
}

static void end_call(struct fs *fs)
{
	struct notifier *n = fs->coherence->notifier;

	mutex_lock(&n->mutex);
	n->calls--;
	cond_broadcast(&n->idle);
	mutex_unlock(&n->mutex);
}

bool notify_is_known(struct fs *fs, uint64_t id)
{
	struct vfs_notify to = begin_call(fs);
	bool known = to.knows && to.knows(to.arg, id);

	end_call(fs);
	return known;
}

void notify_view(struct fs *fs, const struct view_update *update)
{
	struct vfs_notify to = begin_call(fs);

	if (to.view)
		to.view(to.arg, update);
	end_call(fs);
}

void notify_moved(struct fs *fs, uint64_t id, uint64_t dir, struct bytes name)
{
	struct vfs_notify to = begin_call(fs);

	if (to.moved)
		to.moved(to.arg, id, dir, name);
	end_call(fs);
}

bool notify_prune(struct fs *fs, uint64_t dir, struct bytes name)
{
	struct vfs_notify to = begin_call(fs);
	bool begun = to.prune && to.prune(to.arg, dir, name);

	end_call(fs);
	return begun;
}

bool notify_size(struct fs *fs, uint64_t id, uint32_t view, uint64_t size, uint8_t last_byte)
{
	struct vfs_notify to = begin_call(fs);
	bool raised = !to.size || to.size(to.arg, id, view, size, last_byte);

	end_call(fs);
	return raised;
}

bool notify_pages(struct fs *fs, uint64_t id, uint32_t view, uint64_t off, uint64_t len, bool soon)
{
	struct vfs_notify to = begin_call(fs);
	bool dropped = !to.pages || to.pages(to.arg, id, view, off, len, soon);

	end_call(fs);
	return dropped;
}

void vfs_changed(struct fs *fs, uint64_t dir, struct bytes name, uint64_t id)
{
	struct vfs_notify to = begin_call(fs);

	if (to.entry && name.len)
		to.entry(to.arg, dir, name);
	/* the kernel may not know the name, but have a listing without it */
	if (to.inode)
		to.inode(to.arg, dir);
	if (to.inode && id)
		to.inode(to.arg, id);
	end_call(fs);
}

void vfs_set_notify(struct fs *fs, const struct vfs_notify *to)
{
	struct notifier *n = fs->coherence->notifier;

	mutex_lock(&n->mutex);
	while (n->calls)
		cond_wait(&n->idle, &n->mutex);
	n->to = to ? *to : (struct vfs_notify){0};
	n->done = n->next;
	mutex_unlock(&n->mutex);
}
