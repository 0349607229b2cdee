#include "fs/fuse/inode_lock.h"

#include "engine/base/thread.h"
#include "fs/fuse/journal.h"
#include "fs/fuse/own_call.h"

#define WAIT_NS UINT64_C(1000000000)
#define LOCKS_MAX 8u /* each takes two threads of the mount */

struct inode_lock {
	struct own_call call;
	_Atomic bool is_held;
	bool is_kept; /* until inode_lock_release */
	bool has_ended;
	uint64_t end_ns;
};

static struct mutex mutex = {PTHREAD_MUTEX_INITIALIZER};
static struct cond released = {PTHREAD_COND_INITIALIZER};

static bool has_waited_enough(void *arg)
{
	const struct inode_lock *l = arg;

	return (l->is_kept && l->is_held) || opstats_now_ns() >= l->end_ns;
}

static struct inode_lock *take(fuse_req_t req, uint64_t id, uint32_t user, bool is_kept)
{
	struct inode_lock *l;
	struct vfs_attr a;

	/* For a set-id file the kernel would report a change of mode to inotify. */
	if (own_call_count(OWN_CALL_HOLD) >= LOCKS_MAX || vfs_getattr(fuse_fs_of(req), id, &a) ||
	    (a.mode & (S_ISUID | S_ISGID)))
		return NULL;
	l = own_call_new(sizeof *l, OWN_CALL_HOLD, req, &a, user);
	if (!l)
		return NULL;
	l->is_kept = is_kept;
	l->end_ns = opstats_now_ns() + WAIT_NS;
	journal_note_begun(fuse_ops_request()->unique, false);
	l->has_ended = own_call_run(&l->call, own_call_make,
				    &(struct vs_cancel){has_waited_enough, l}) == ERRAND_TRUE;
	journal_note_begun(fuse_ops_request()->unique, true);
	return l;
}

struct inode_lock *inode_lock_take(fuse_req_t req, uint64_t id, uint32_t user)
{
	return take(req, id, user, true);
}

bool inode_lock_update_size(fuse_req_t req, uint64_t id, uint32_t user)
{
	struct inode_lock *l = take(req, id, user, false);
	const bool is_done = l && l->is_held && l->has_ended;

	inode_lock_release(l);
	return is_done;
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
}

static void hold(struct inode_lock *l)
{
	journal_note_begun(fuse_ops_request()->unique, false);
	mutex_lock(&mutex);
	l->is_held = true;
	while (l->is_kept && l->call.is_wanted)
		cond_wait(&released, &mutex);
	mutex_unlock(&mutex);
}

bool inode_lock_serve(fuse_req_t req, uint64_t id)
{
	struct own_call *c = own_call_of(fuse_ops_request()->caller);
	const bool holds = c && c->kind == OWN_CALL_HOLD;
	struct vfs_attr a;
	enum vs_err err;

	if (holds)
		hold((struct inode_lock *)c);
	if (c)
		own_call_put(c);
	if (!holds)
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
