#include "fs/vfs/lock.h"

#include "fs/vfs/lock_cache.h"
#include "fs/vfs/merge.h"
#include "fs/vfs/orphan.h"
#include "fs/vfs/usage.h"

#include <stdlib.h>

#define BUCKETS 256u

/* An owner that may have locks on an object, so that other closes cost nothing. */
struct holder {
	struct holder *next;
	const struct vfs_handle *handle; /* of its last request; may be NULL */
	uint64_t id, owner;
	bool flock;
};

struct lock_table {
	struct mutex mutex;
	struct holder *bucket[BUCKETS];
};

enum vs_err lock_table_new(struct lock_table **out)
{
	struct lock_table *t = calloc(1, sizeof *t);

	if (!t)
		return VS_ERR_NOMEM;
	mutex_init(&t->mutex);
	*out = t;
	return VS_OK;
}

void lock_table_free(struct lock_table *t)
{
	if (!t)
		return;
	for (uint32_t i = 0; i < BUCKETS; i++) {
		while (t->bucket[i]) {
			struct holder *h = t->bucket[i];

			t->bucket[i] = h->next;
			free(h);
		}
	}
	mutex_fini(&t->mutex);
	free(t);
}

static struct holder **bucket_of(struct lock_table *t, uint64_t id)
{
	return &t->bucket[id * 0x9e3779b97f4a7c15u >> 56];
}

/* Where the holder stands, or the end of its bucket. */
static struct holder **find(struct lock_table *t, uint64_t id, uint64_t owner, bool flock)
	REQUIRES(t->mutex)
{
	struct holder **p = bucket_of(t, id);

	while (*p && ((*p)->id != id || (*p)->owner != owner || (*p)->flock != flock))
		p = &(*p)->next;
	return p;
}

static enum vs_err VS_MUST_USE remember(struct lock_table *t, uint64_t id,
					const struct vfs_handle *handle,
					const struct object_lock *l)
{
	struct holder *h = malloc(sizeof *h), **at;

	if (!h)
		return VS_ERR_NOMEM;
	*h = (struct holder){.handle = handle, .id = id, .owner = l->owner, .flock = l->flock};
	mutex_lock(&t->mutex);
	at = find(t, id, l->owner, l->flock);
	if (!*at) {
		*at = h;
		h = NULL;
	} else if (handle) {
		/* The kernel reuses an owner, possibly before the release of its last handle. */
		(*at)->handle = handle;
	}
	mutex_unlock(&t->mutex);
	free(h);
	return VS_OK;
}

static bool forget(struct lock_table *t, uint64_t id, uint64_t owner, bool flock)
{
	struct holder **at, *h;

	mutex_lock(&t->mutex);
	at = find(t, id, owner, flock);
	h = *at;
	if (h)
		*at = h->next;
	mutex_unlock(&t->mutex);
	free(h);
	return h != NULL;
}

enum vs_err lock_store(struct fs *fs, struct vfs_call *c, struct inode *i, struct object_lock *want,
		       bool unlock)
{
	uint32_t rounds = 0;
	struct key k;
	struct txn t;
	enum vs_err err;

	want->session = fs->session;
	txn_init(&t);
	do {
		txn_reset(&t);
		t.use_reserve = true;
		err = object_txn_lock(fs->keys, &t, i->id, want, unlock);
		if (!err)
			err = merge_outcome(fs, i, merge_txn_locks(fs, &t, i));
		if (!err && !txn_is_empty(&t))
			err = fs_propose(fs, &t, c, NULL);
	} while (fs_again(&err, &rounds));
	txn_fini(&t);
	/* after no answer the last lock may go at any time: that is no loss */
	if (unlock && (err || fs_session_key(fs, &k, KEY_LOCK_HOLDER, i->id)))
		i->locked = false;
	else if (!unlock && !err)
		i->locked = true;
	return err;
}

/* Others are about to get a lock: what was written in place is committed now or never. */
static enum vs_err VS_MUST_USE hand_on(struct fs *fs, struct vfs_call *c, struct inode *i)
{
	const struct draft *d = inode_draft(i);
	enum vs_err err;

	if (!i->locked || !d || d->replace)
		return VS_OK;
	err = commit_draft(fs, i, c);
	if (err)
		merge_give_up(fs, i, err);
	return err;
}

enum vs_err lock_change(struct fs *fs, struct vfs_call *c, struct inode *i,
			struct object_lock *want, bool unlock)
{
	enum vs_err commit_err = unlock || !want->write ? hand_on(fs, c, i) : VS_OK;
	enum vs_err err = unlock || !commit_err ? lock_cache_change(fs, c, i, want, unlock) : VS_OK;

	return commit_err ? commit_err : err;
}

static enum vs_err VS_MUST_USE change_id(struct fs *fs, struct vfs_call *c, uint64_t id,
					 struct object_lock *want, bool unlock)
{
	struct inode *i;
	enum vs_err err = inode_take(&fs->table, id, &i);

	if (err)
		return err;
	err = lock_change(fs, c, i, want, unlock);
	if (!unlock && !err)
		orphan_release(i);
	inode_give(&fs->table, i);
	return err;
}

enum vs_err lock_test(struct fs *fs, uint64_t id, struct object_lock *want,
		      struct object_lock *there)
{
	want->session = fs->session;
	return lock_cache_test(fs, id, want, there);
}

bool lock_looks_free(struct fs *fs, uint64_t id, struct object_lock *want)
{
	struct object_lock there;

	want->session = fs->session;
	return object_lock_test(fs->keys, id, want, &there) != VS_ERR_BUSY;
}

enum vs_err lock_take(struct fs *fs, struct vfs_call *c, uint64_t id, struct object_lock *want)
{
	struct object_lock there;
	/* First, or a close that comes at once would not find it. */
	enum vs_err err = remember(fs->locks, id, NULL, want);

	while (!err && (err = change_id(fs, c, id, want, false)) == VS_ERR_BUSY) {
		/* it may have been given up before this call, which this node has yet to hear (P4)
		 */
		err = vfs_fresh(fs);
		if (!err)
			err = lock_test(fs, id, want, &there);
	}
	return err;
}

enum vs_err lock_take_with(struct fs *fs, struct vfs_call *c, struct vfs_handle *h,
			   struct object_lock *want)
{
	enum vs_err err = remember(fs->locks, h->inode->id, h, want);

	h->locks = true;
	return err ? err : lock_take(fs, c, h->inode->id, want);
}

/* Remove one holder that belongs to h, and return it; NULL: there is none. */
static struct holder *take_holder(struct lock_table *t, const struct vfs_handle *h)
{
	struct holder **at, *found;

	mutex_lock(&t->mutex);
	for (at = bucket_of(t, h->inode->id); *at && (*at)->handle != h;)
		at = &(*at)->next;
	found = *at;
	if (found)
		*at = found->next;
	mutex_unlock(&t->mutex);
	return found;
}

void lock_release(struct fs *fs, const struct vfs_handle *h)
{
	struct holder *found;

	while (h->locks && (found = take_holder(fs->locks, h))) {
		struct object_lock all = {.flock = found->flock,
					  .owner = found->owner,
					  .end = UINT64_MAX};

		free(found);
		(void)!lock_change(fs, NULL, h->inode, &all, true); /* or lock_sweep does it */
	}
}

void lock_note_close(struct fs *fs, struct vfs_handle *h)
{
	if (h->locks)
		h->release_until_ms = fs_now_ms(fs) + LOCK_LATE_MS;
}

bool lock_release_may_follow(struct fs *fs, const struct vfs_handle *h)
{
	uint64_t id = h->inode->id, now = fs_now_ms(fs);
	bool found = false;

	mutex_lock(&fs->locks->mutex);
	for (const struct holder *at = *bucket_of(fs->locks, id); at && !found; at = at->next)
		found = at->id == id && at->handle && at->handle != h &&
			now < at->handle->release_until_ms;
	mutex_unlock(&fs->locks->mutex);
	return found;
}

enum vs_err lock_drop(struct fs *fs, struct vfs_call *c, uint64_t id, struct object_lock *want,
		      struct vfs_handle *h)
{
	enum vs_err err = h ? vfs_flush(fs, c, h) : VS_OK, unlock_err;

	unlock_err = change_id(fs, c, id, want, true);
	return err ? err : unlock_err;
}

void lock_close(struct fs *fs, uint64_t id, uint64_t owner, bool flock)
{
	struct object_lock all = {.flock = flock, .owner = owner, .end = UINT64_MAX};

	if (!fs->locks || !forget(fs->locks, id, owner, flock))
		return;
	/* Failing leaves it to lock_sweep. */
	(void)!change_id(fs, NULL, id, &all, true);
}

struct sweep {
	struct fs *fs;
	const struct inode *i;
};

static bool is_left(void *arg, const struct object_lock *l)
{
	const struct sweep *s = arg;
	struct lock_table *t = s->fs->locks;
	bool left;

	mutex_lock(&t->mutex);
	left = l->session == s->fs->session &&
	       (l->usage ? !usage_held(s->i, l->owner) : !*find(t, s->i->id, l->owner, l->flock));
	mutex_unlock(&t->mutex);
	return left;
}

enum vs_err lock_sweep(struct fs *fs, struct inode *i)
{
	struct sweep s = {fs, i};
	struct object_lock l;
	enum vs_err err = VS_OK;

	while (!err && !(err = object_lock_find(fs->keys, i->id, is_left, &s, &l))) {
		(void)!hand_on(fs, NULL, i);
		(void)lock_cache_end(fs, i);
		err = lock_store(fs, NULL, i, &l, true);
	}
	return err == VS_ERR_NOENT ? VS_OK : err;
}
