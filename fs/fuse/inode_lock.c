#include "fs/fuse/inode_lock.h"

#include "engine/base/thread.h"
#include "fs/fuse/errand.h"
#include "fs/fuse/journal.h"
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

	/* For a set-id file the kernel would report a change of mode to inotify. */
	if (lock_count >= LOCKS_MAX || vfs_getattr(fuse_fs_of(req), id, &a) ||
	    (a.mode & (S_ISUID | S_ISGID)))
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
	journal_note_begun(fuse_ops_request()->unique, false);
	if (errand_run_until(hold, &l, sizeof(struct inode_lock *), POLL_MS,
			     &(struct vs_cancel){has_waited_enough, l}) == ERRAND_NOT_RUN)
		l->users = 1;
	journal_note_begun(fuse_ops_request()->unique, true);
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

/* The caller has to put it.  NULL: that thread is another. */
static struct inode_lock *get_by_thread(uint32_t thread)
{
	struct inode_lock *l;

	mutex_lock(&mutex);
	l = LIST_FIRST(&locks);
	while (l && l->thread != thread)
		l = LIST_NEXT(l, link);
	if (l)
		l->users++;
	mutex_unlock(&mutex);
	return l;
}

bool inode_lock_serve(fuse_req_t req, uint64_t id)
{
	const struct rawreq *raw = fuse_ops_request();
	struct inode_lock *l = lock_count && raw->caller ? get_by_thread(raw->caller) : NULL;
	struct vfs_attr a;
	enum vs_err err;

	if (!l)
		return false;
	journal_note_begun(raw->unique, false);
	mutex_lock(&mutex);
	l->is_held = true;
	while (l->is_wanted)
		cond_wait(&released, &mutex);
	put(l);
	mutex_unlock(&mutex);
	err = vfs_getattr(fuse_fs_of(req), id, &a);
	if (!err)
		err = view_attr(fuse_fs_of(req), VIEW_SETATTR, &a);
	if (err)
		fuse_reply_vs(req, err);
	else
		fuse_reply_attr_of(req, &a);
	return true;
}
