#include "fs/coherence/lock.h"

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/lock_cache.h"
#include "fs/coherence/lock_int.h"
#include "fs/record/deferred.h"

#include <stdlib.h>

#define TEST_POLL_MS 5u
#define RELEASE_MS 5000u /* for a release that is under way, which may need an election */
#define UNMAP_MS 1000u   /* for a mapping, whose end no close need precede */

/* Remove the holder at `at`, if there is one.  *all becomes the request that ends its locks. */
static bool forget(struct fs *fs, struct lock_table *t, struct holder **at, struct object_lock *all)
	REQUIRES(t->mutex)
{
	struct holder *h = *at;

	if (!h)
		return false;
	*all = (struct object_lock){.flock = h->flock, .owner = h->owner, .end = UINT64_MAX};
	*at = h->next;
	free(h);
	if (!--fs->lock_owners)
		fs->lock_epoch = t->own_count = 0;
	return true;
}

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
		for (struct holder *h = t->bucket[i], *next; h; h = next) {
			next = h->next;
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

static enum vs_err VS_MUST_USE remember(struct fs *fs, uint64_t id, const struct vfs_handle *handle,
					const struct object_lock *l)
{
	struct lock_table *t = fs->coherence->locks;
	struct holder *h = malloc(sizeof *h), **at;

	if (!h)
		return VS_ERR_NOMEM;
	*h = (struct holder){.handle = handle,
			     .id = id,
			     .owner = l->owner,
			     .since_ns = fs_now(fs),
			     .pid = l->pid,
			     .flock = l->flock};
	mutex_lock(&t->mutex);
	at = find(t, id, l->owner, l->flock);
	if (!*at) {
		*at = h;
		h = NULL;
		fs->lock_owners++;
	} else if (handle) {
		/* The kernel reuses an owner, possibly before the release of its last handle. */
		(*at)->lost_before |= (*at)->handle && (*at)->handle->lost && (*at)->pid == l->pid;
		(*at)->handle = handle;
	}
	(*at)->write |= l->write;
	mutex_unlock(&t->mutex);
	free(h);
	return VS_OK;
}

/* Others are about to get a lock: what was written in place is committed now or never. */
static enum vs_err VS_MUST_USE hand_on(struct fs *fs, struct vfs_call *c, struct inode *i)
{
	const struct draft *d = inode_draft(i);
	enum vs_err err;

	if (!i->locked || !d || draft_is_separate(d))
		return VS_OK;
	err = commit_draft(fs, i, c);
	if (err)
		guard_give_up(fs, i, err);
	return err;
}

/*
 * A deferred create can lose its name to another node's file of that name.  A lock on it would then
 * exclude nobody, so the create is stored first.
 */
static enum vs_err VS_MUST_USE require_file(struct fs *fs, struct inode *i)
{
	struct object_raw raw;
	struct object o;

	deferred_store(fs, i->id);
	return guard_outcome(fs, i, record_get(fs, i->id, &raw, &o));
}

enum vs_err lock_change(struct fs *fs, struct vfs_call *c, struct inode *i,
			struct object_lock *want, bool unlock)
{
	enum vs_err commit_err = unlock ? VS_OK : require_file(fs, i);
	enum vs_err err;

	if (!commit_err && (unlock || !want->write))
		commit_err = hand_on(fs, c, i);
	err = unlock || !commit_err ? lock_cache_change(fs, c, i, want, unlock) : VS_OK;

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
		handles_unbind(i);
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

static void note_epoch(struct fs *fs)
{
	struct lock_table *t = fs->coherence->locks;
	uint64_t epoch;

	if (fs->lock_epoch || object_lock_epoch(fs->keys, NULL, fs->session, &epoch))
		return;
	mutex_lock(&t->mutex);
	if (!fs->lock_epoch && fs->lock_owners)
		fs->lock_epoch = epoch;
	mutex_unlock(&t->mutex);
}

static void note_write_lock(struct fs *fs, uint64_t id, const struct object_lock *l)
{
	struct lock_table *t = fs->coherence->locks;
	struct holder *h;

	mutex_lock(&t->mutex);
	h = *find(t, id, l->owner, l->flock);
	if (h)
		h->lost_before = false;
	mutex_unlock(&t->mutex);
}

enum vs_err lock_take(struct fs *fs, struct vfs_call *c, uint64_t id, struct object_lock *want)
{
	struct object_lock there;
	/* First, or a close that comes at once would not find it. */
	enum vs_err err = remember(fs, id, NULL, want);

	while (!err && (err = change_id(fs, c, id, want, false)) == VS_ERR_BUSY) {
		/* it may have been given up before this call, which this node has yet to hear (P4)
		 */
		err = replica_barrier(fs->replica);
		if (!err)
			err = lock_test(fs, id, want, &there);
	}
	if (!err)
		note_epoch(fs);
	if (!err && want->write)
		note_write_lock(fs, id, want);
	return err;
}

enum vs_err lock_take_with(struct fs *fs, struct vfs_call *c, struct vfs_handle *h,
			   struct object_lock *want)
{
	enum vs_err err;

	if (!h->locks)
		guard_check_locks(fs, h->inode);
	err = remember(fs, h->inode->id, h, want);
	h->locks = true;
	return err ? err : lock_take(fs, c, h->inode->id, want);
}

void lock_release(struct fs *fs, const struct vfs_handle *h)
{
	struct lock_table *t = fs->coherence->locks;

	for (bool found = h->locks; found;) {
		struct object_lock all;
		struct holder **at;

		mutex_lock(&t->mutex);
		for (at = bucket_of(t, h->inode->id); *at && (*at)->handle != h;)
			at = &(*at)->next;
		found = forget(fs, t, at, &all);
		mutex_unlock(&t->mutex);
		if (found)
			(void)!lock_change(fs, NULL, h->inode, &all,
					   true); /* or lock_sweep does it */
	}
}

void lock_note_close(struct fs *fs, struct vfs_handle *h)
{
	if (h->locks)
		h->release_until_ms = fs_now_ms(fs) + LOCK_LATE_MS;
}

enum lock_fate lock_fate(struct fs *fs, const struct question *q)
{
	struct lock_table *t = fs->coherence->locks;
	const uint64_t now = fs_now_ms(fs);
	enum lock_fate fate = LOCK_RELEASING;
	const struct holder *h;

	mutex_lock(&t->mutex);
	h = *find(t, q->id, q->owner, q->kind == QUESTION_FLOCK);
	if (h)
		fate = h->handle && now < h->handle->release_until_ms ? LOCK_CLOSED : LOCK_HELD;
	mutex_unlock(&t->mutex);
	return fate;
}

bool lock_may_be_released(struct fs *fs, uint64_t id, struct object_lock *want, uint64_t waited_ms)
{
	uint8_t fate = LOCK_CLOSED; /* unless its node answers */
	struct object_lock there;
	struct question q;

	want->session = fs->session;
	if (object_lock_test(fs->keys, id, want, &there) != VS_ERR_BUSY)
		return waited_ms < RELEASE_MS;
	if (there.usage)
		return waited_ms < UNMAP_MS;
	q = (struct question){there.flock ? QUESTION_FLOCK : QUESTION_FCNTL, id, there.owner};
	if (there.session == fs->session)
		fate = (uint8_t)lock_fate(fs, &q);
	else
		(void)question_ask(fs, there.session, &q, &fate);
	return fate != LOCK_HELD && waited_ms < (fate == LOCK_CLOSED ? LOCK_LATE_MS : RELEASE_MS);
}

enum vs_err lock_test_settled(struct fs *fs, uint64_t id, struct object_lock *want,
			      struct object_lock *there)
{
	const uint64_t began_ms = fs_now_ms(fs);
	enum vs_err err;

	/* A mapping is not waited for: SQLite tests its locks all the time. */
	while ((err = lock_test(fs, id, want, there)) == VS_ERR_BUSY && !there->usage &&
	       lock_may_be_released(fs, id, want, fs_now_ms(fs) - began_ms))
		fs_sleep(TEST_POLL_MS);
	return err;
}

enum vs_err lock_drop(struct fs *fs, struct vfs_call *c, uint64_t id, struct object_lock *want)
{
	return change_id(fs, c, id, want, true);
}

void lock_close(struct fs *fs, uint64_t id, uint64_t owner, bool flock)
{
	struct lock_table *t = fs->coherence->locks;
	struct object_lock all;
	bool found;

	if (!t)
		return;
	mutex_lock(&t->mutex);
	found = forget(fs, t, find(t, id, owner, flock), &all);
	mutex_unlock(&t->mutex);
	if (found)
		(void)!change_id(fs, NULL, id, &all, true); /* or lock_sweep does it */
}

struct sweep {
	struct fs *fs;
	const struct inode *i;
};

static bool is_left(void *arg, const struct object_lock *l)
{
	const struct sweep *s = arg;
	struct lock_table *t = s->fs->coherence->locks;
	bool left;

	mutex_lock(&t->mutex);
	left = l->session == s->fs->session &&
	       (l->usage ? !handles_use(s->i, l->owner) : !*find(t, s->i->id, l->owner, l->flock));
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
