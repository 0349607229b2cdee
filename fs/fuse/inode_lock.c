#include "fs/fuse/inode_lock.h"

#include "engine/base/thread.h"
#include "fs/fuse/journal.h"
#include "fs/fuse/own_call.h"

#include <stdatomic.h>

#define WAIT_NS UINT64_C(1000000000)
#define LOCKS_MAX 8u /* each takes two threads of the mount */

struct inode_lock {
	struct own_call call;
	_Atomic bool is_held;
	uint64_t end_ns;
};

static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER};
static struct cond released = {PTHREAD_COND_INITIALIZER};
static _Atomic uint32_t count;

static bool has_waited_enough(void *arg)
{
	const struct inode_lock *l = arg;

	return l->is_held || opstats_now_ns() >= l->end_ns;
}

static void lock(struct own_call *c)
{
	(void)own_call_make(c);
}

struct inode_lock *inode_lock_take(fuse_req_t req, uint64_t id, uint32_t user)
{
	struct inode_lock *l = NULL;
	struct vfs_attr a;

	/* For a set-id file the kernel would report a change of mode to inotify. */
	if (atomic_fetch_add(&count, 1) < LOCKS_MAX && !vfs_getattr(fuse_fs_of(req), id, &a) &&
	    !(a.mode & (S_ISUID | S_ISGID)))
		l = own_call_new(sizeof *l, OWN_CALL_HOLD, req, &a, user);
	if (!l) {
		count--;
		return NULL;
	}
	l->end_ns = opstats_now_ns() + WAIT_NS;
	journal_note_begun(fuse_ops_request()->unique, false);
	(void)own_call_run(&l->call, lock, &(struct vs_cancel){has_waited_enough, l});
	journal_note_begun(fuse_ops_request()->unique, true);
	return l;
}

void inode_lock_release(struct inode_lock *l)
{
	if (!l)
		return;
	mutex_lock(&mutex);
	l->call.is_wanted = false;
	cond_broadcast(&released);
	mutex_unlock(&mutex);
	own_call_put(&l->call);
	count--;
}

void inode_lock_hold(uint32_t caller)
{
	struct inode_lock *l = (struct inode_lock *)own_call_of(caller, OWN_CALL_HOLD);

	if (!l)
		return;
	mutex_lock(&mutex);
	l->is_held = true;
	while (l->call.is_wanted)
		cond_wait(&released, &mutex);
	mutex_unlock(&mutex);
	own_call_put(&l->call);
}
