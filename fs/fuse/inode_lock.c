#include "fs/fuse/inode_lock.h"

#include "engine/base/thread.h"
#include "fs/fuse/errand.h"
#include "fs/fuse/kernel_inode.h"

#include <stdlib.h>
#include <sys/queue.h>
#include <unistd.h>

#define WAIT_NS UINT64_C(1000000000)
#define POLL_MS 1u
#define LOCKS_MAX 8u /* each takes two threads of the mount */

/* Shared by an open and its thread, which may outlive the mount. */
struct inode_lock {
	LIST_ENTRY(inode_lock) link;
	uint32_t users;
	_Atomic uint32_t thread;
	_Atomic bool is_wanted, is_held;
	uint64_t end_ns;
	struct kernel_inode inode;
};

static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER};
static struct cond released = {PTHREAD_COND_INITIALIZER};
static LIST_HEAD(inode_lock_list, inode_lock) locks GUARDED_BY(mutex);
static _Atomic uint32_t lock_count; /* changes under the mutex */

static void put(struct inode_lock *l) REQUIRES(mutex)
{
	vs_assert(l->users);
	if (--l->users)
		return;
	LIST_REMOVE(l, link);
	lock_count--;
	free(l);
}

static bool hold(const void *arg)
{
	struct inode_lock *l = *(struct inode_lock *const *)arg;
	int fd;

	l->thread = (uint32_t)gettid();
	fd = kernel_inode_open(&l->inode, &l->is_wanted);
	if (fd >= 0) {
		(void)!fchownat(fd, "", (uid_t)-1, (gid_t)-1, AT_EMPTY_PATH);
		close(fd);
	}
	mutex_lock(&mutex);
	put(l);
	mutex_unlock(&mutex);
	return true;
}

static bool has_waited_enough(void *arg)
{
	const struct inode_lock *l = arg;

	return l->is_held || opstats_now_ns() >= l->end_ns;
}

struct inode_lock *inode_lock_take(fuse_req_t req, uint64_t id, uint32_t user)
{
	struct inode_lock *l;
	struct vfs_attr a;

	if (lock_count >= LOCKS_MAX || vfs_getattr(fuse_fs_of(req), id, &a))
		return NULL;
	l = calloc(1, sizeof *l);
	if (!l)
		return NULL;
	l->users = 2;
	l->is_wanted = true;
	l->end_ns = opstats_now_ns() + WAIT_NS;
	kernel_inode_init(&l->inode, req, &a, user);
	mutex_lock(&mutex);
	LIST_INSERT_HEAD(&locks, l, link);
	lock_count++;
	mutex_unlock(&mutex);
	if (errand_run_until(hold, &l, sizeof(struct inode_lock *), POLL_MS,
			     &(struct vs_cancel){has_waited_enough, l}) == ERRAND_NOT_RUN)
		l->users = 1;
	return l;
}

void inode_lock_release(struct inode_lock *l)
{
	if (!l)
		return;
	mutex_lock(&mutex);
	l->is_wanted = false;
	cond_broadcast(&released);
	put(l);
	mutex_unlock(&mutex);
}

/* False: the caller is another thread. */
static bool await_release(uint32_t caller)
{
	struct inode_lock *l;
	bool is_found;

	mutex_lock(&mutex);
	l = LIST_FIRST(&locks);
	while (l && l->thread != caller)
		l = LIST_NEXT(l, link);
	is_found = l;
	if (is_found) {
		l->users++;
		l->is_held = true;
		while (l->is_wanted)
			cond_wait(&released, &mutex);
		put(l);
	}
	mutex_unlock(&mutex);
	return is_found;
}

bool inode_lock_serve(fuse_req_t req, uint64_t id)
{
	const uint32_t caller = fuse_ops_request()->caller;
	struct vfs_attr a;
	enum vs_err err;

	if (!lock_count || !caller || !await_release(caller))
		return false;
	err = vfs_getattr(fuse_fs_of(req), id, &a);
	if (!err)
		err = view_attr(fuse_fs_of(req), VIEW_SETATTR, &a);
	if (err)
		fuse_reply_vs(req, err);
	else
		fuse_reply_attr_of(req, &a);
	return true;
}
