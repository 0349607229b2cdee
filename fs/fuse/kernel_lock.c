#include "fs/fuse/kernel_lock.h"

#include "engine/base/clock.h"
#include "fs/fuse/inflight.h"
#include "fs/fuse/own_call.h"
#include "fs/record/inode.h"

#define WAIT_NS UINT64_C(1000000000)
#define LOCKS_MAX 8u /* each takes two threads of the mount */

struct kernel_lock {
	struct own_call call;
	struct fs *fs;
	uint64_t end_ns;
	_Atomic bool is_held;
};

static _Atomic uint32_t count;

static bool has_appender(struct fs *fs, struct inode *i)
{
	const struct vfs_handle *h;

	inode_lock(&fs->table, i);
	h = i->handles;
	while (h && (~h->flags & (VFS_OPEN_WRITE | VFS_OPEN_APPEND)))
		h = h->next;
	inode_unlock(&fs->table, i);
	return h;
}

static bool has_waited_enough(void *lock)
{
	struct kernel_lock *l = lock;

	return l->is_held || opstats_has_passed(&l->end_ns);
}

struct kernel_lock *kernel_lock_take(struct fuse_request *r, struct inode *i)
{
	struct kernel_lock *l = NULL;
	struct vfs_attr a;

	if (!has_appender(r->fs, i))
		return NULL;
	/* For a set-id file the kernel would report a change of mode to inotify. */
	if (count++ < LOCKS_MAX && !vfs_getattr(r->fs, i->id, &a) &&
	    !(a.mode & (S_ISUID | S_ISGID)))
		l = own_call_new(sizeof *l, OWN_CALL_HOLD, r->glue, i->id);
	if (!l) {
		count--;
		return NULL;
	}
	l->fs = r->fs;
	l->end_ns = clock_mono_ns() + WAIT_NS;
	if (r->slot)
		r->slot->progress = REQUEST_NOT_BEGUN;
	(void)own_call_run(&l->call, own_call_chown, &(struct vs_cancel){has_waited_enough, l});
	if (r->slot)
		r->slot->progress = REQUEST_BEGUN;
	return l;
}

void kernel_lock_release(struct kernel_lock *l)
{
	if (!l)
		return;
	l->call.is_wanted = false;
	wait_wake(l->fs, l->call.file.id, false);
	own_call_put(&l->call);
	count--;
}

bool kernel_lock_probe(const struct fuse_glue *g, uint64_t dir, const struct vs_cancel *cancel)
{
	struct kernel_lock *l = own_call_new(sizeof *l, OWN_CALL_HOLD, g, dir);
	bool was_free;

	if (!l)
		return false;
	/* Nor is it then opened by the hidden name, to which the kernel would move a directory. */
	l->call.is_wanted = false;
	(void)own_call_run(&l->call, own_call_chown, cancel);
	was_free = l->is_held;
	own_call_put(&l->call);
	return was_free;
}

bool kernel_lock_hold(uint32_t caller)
{
	struct kernel_lock *l = (struct kernel_lock *)own_call_of(caller, OWN_CALL_HOLD);
	struct fs_wait w = {.id = l ? l->call.file.id : 0};

	if (!l)
		return false;
	l->is_held = true;
	while (l->call.is_wanted)
		(void)wait_sleep(l->fs, &w, NULL, UINT64_MAX);
	(void)wait_end(l->fs, &w);
	own_call_put(&l->call);
	return true;
}
