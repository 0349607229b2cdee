/*
 * The value of a 'U' key: u64 file, i64 until when it is held anyhow.  Of an 'N' key: u64 file,
 * u64 count of changes to the content.  Both are empty on a single node.
 */
#include "fs/vfs/orphan.h"

#include "fs/vfs/aside.h"
#include "fs/vfs/lock_cache.h"

#include <stdlib.h>

#define SWEEP_MS 1000u
#define MS INT64_C(1000000)
/* Who still reads so long after he met the end follows the file, as tail -f does. */
#define FOLLOW_NS (1000 * MS)

struct claim {
	struct claim *next;
	uint64_t id, file;
};

struct orphans {
	pthread_t thread;
	struct mutex mutex;
	struct cond changed;
	struct claim *claims; /* to be made, in any order */
	bool stop, woken;
};

/* Unlinked files that go in one transaction, claimed in ascending order. */
struct batch {
	uint32_t count;
	struct inode *inode[OBJECT_SWEEP_BATCH];
};

/* --- holding --- */

void orphan_txn_hold(struct fs *fs, struct txn *t, enum key_kind kind, uint64_t id, uint64_t file,
		     bool grace)
{
	uint8_t v[KEY_HOLD_LEN];
	struct key k;

	key_u64_u64(&k, kind, fs->session, id);
	put_le64(v, file);
	put_le64(v + 8, fs->shared && grace ? (uint64_t)(fs_now(fs) + fs->grace_ms * MS) : 0);
	txn_put(t, &k, bytes_of(v, fs->shared ? sizeof v : 0));
}

void orphan_txn_changed(struct fs *fs, struct txn *t, uint64_t content)
{
	struct key k;

	key_u64_u64(&k, KEY_PENDING_CONTENT, fs->session, content);
	txn_add(t, &k, 8, 1);
}

void orphan_txn_version(struct fs *fs, struct txn *t, uint64_t id, const struct object *o)
{
	struct object old = *o;

	old.flags &= OBJECT_INLINE;
	old.nlink = old.session = old.parent = old.rdev = 0;
	object_txn_put(t, o->content, &old, NULL);
	orphan_txn_hold(fs, t, KEY_UNLINKED, o->content, id, true);
}

static enum vs_err VS_MUST_USE claim_build(struct fs *fs, struct txn *t, uint64_t id, uint64_t file)
{
	struct object_raw raw;
	struct object o;
	struct key k;
	enum vs_err err = object_get(fs->keys, id, &raw, &o);

	if (err || o.nlink)
		return err;
	err = fs_session_key(fs, &k, KEY_UNLINKED, id);
	if (err != VS_ERR_NOENT)
		return err;
	t->use_reserve = true;
	o.parent = o.parent > 1 ? o.parent + 1 : 2;
	o.change++;
	object_txn_put(t, id, &o, &raw);
	orphan_txn_hold(fs, t, KEY_UNLINKED, id, file, false);
	return VS_OK;
}

enum vs_err orphan_claim(struct fs *fs, struct inode *i, uint64_t id)
{
	uint32_t rounds = 0;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	do {
		txn_reset(&t);
		err = claim_build(fs, &t, id, i->id);
		if (!err && !txn_is_empty(&t))
			err = fs_propose(fs, &t, NULL, NULL);
	} while (fs_again(&err, &rounds));
	txn_fini(&t);
	return err;
}

/* --- readers --- */

/* The content that h is to read to its end; 0: none. */
static uint64_t bound_to(struct fs *fs, struct vfs_handle *h)
{
	int64_t ended = h->ended_ns;
	uint64_t content;

	if (view_content(h, &content))
		return content;

	return ended && fs_now(fs) - ended > FOLLOW_NS ? 0 : h->content;
}

enum vs_err orphan_find_version(struct fs *fs, uint64_t id, uint64_t content,
				struct object_raw *raw, struct object *o)
{
	enum vs_err err = fs_get(fs, id, raw, o);

	if (!err && o->content != content)
		err = aside_view(fs, id, raw, o);
	if (!err && content && o->content != content)
		err = object_get(fs->keys, content, raw, o);
	return err == VS_ERR_NOENT && content ? VS_ERR_STALE : err;
}

enum vs_err orphan_version(struct fs *fs, struct vfs_handle *h, uint64_t off,
			   struct object_raw *raw, struct object *o)
{
	bool binds = fs->shared && !(h->flags & VFS_OPEN_WRITE);
	enum vs_err err;

	if (binds && (!off || off != h->next_off))
		h->content = 0;
	err = orphan_find_version(fs, h->inode->id, binds ? bound_to(fs, h) : 0, raw, o);
	if (!err && binds && !off) {
		h->ended_ns = 0;
		h->content = o->content;
	}
	return err;
}

void orphan_read(struct fs *fs, struct vfs_handle *h, uint64_t off, uint64_t got)
{
	if (!fs->shared)
		return;
	h->next_off = off + got;
	if (!got && !h->ended_ns)
		h->ended_ns = fs_now(fs);
}

void orphan_release(struct inode *i)
{
	for (struct vfs_handle *h = i->handles; h; h = h->next)
		h->content = 0;
}

/* Whether the claimed inode needs id: itself, an old version, or the next. */
static bool needs(struct fs *fs, struct inode *i, uint64_t id)
{
	const struct draft *d = inode_draft(i);

	if (id == i->id)
		return i->opens || i->known;
	for (struct vfs_handle *h = i->handles; h; h = h->next)
		if (bound_to(fs, h) == id)
			return true;
	return d && d->content == id;
}

/* --- what others removed or replaced --- */

static void note_claim(struct orphans *os, uint64_t id, uint64_t file)
{
	struct claim *c = malloc(sizeof *c);

	if (!c)
		return;
	mutex_lock(&os->mutex);
	*c = (struct claim){os->claims, id, file};
	os->claims = c;
	cond_signal(&os->changed);
	mutex_unlock(&os->mutex);
}

/* Runs in the thread that applies other nodes' transactions, so it only takes notes. */
static void seen(void *arg, const struct txn_effect *e)
{
	struct fs *fs = arg;
	struct inode *i;

	if (e->kind == TXN_RECORD_WRITTEN && (i = inode_find(&fs->table, e->object))) {
		i->foreign_changes++;
		inode_put(&fs->table, i);
	} else if (e->kind == TXN_OBJECT_HELD && (i = inode_find(&fs->table, e->file))) {
		note_claim(fs->orphans, e->object, e->file);
		inode_put(&fs->table, i);
	}
}

/* Make the claims that were noted; one that fails shows at a later read.  False: the thread is to
 * end. */
static bool make_claims(struct fs *fs)
{
	struct orphans *os = fs->orphans;
	struct claim *c, *next;
	bool stop;

	mutex_lock(&os->mutex);
	next = os->claims;
	os->claims = NULL;
	stop = os->stop;
	mutex_unlock(&os->mutex);
	while ((c = next)) {
		struct inode *i;

		if (!stop && !inode_take(&fs->table, c->file, &i)) {
			if (needs(fs, i, c->id))
				(void)!orphan_claim(fs, i, c->id);
			inode_give(&fs->table, i);
		}
		next = c->next;
		free(c);
	}
	return !stop;
}

/* --- letting go --- */

/* A saved version whose draft was given up is recovered; a previous version is dropped. */
static enum vs_err VS_MUST_USE sweep_aside(struct fs *fs, const struct key *k)
{
	uint64_t id = get_be64(k->b + 9);
	const struct vfs_handle *h;
	struct object_aside a;
	struct inode *i;
	enum vs_err err = object_aside_get(fs->keys, fs->session, id, &a);

	if (!err)
		err = inode_take(&fs->table, a.file, &i);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	for (h = i->handles; h && h->previous != id;)
		h = h->next;
	if (a.kind == ASIDE_PREVIOUS && !h)
		err = aside_drop_previous(fs, id);
	else if (a.kind != ASIDE_PREVIOUS && !i->aside)
		err = object_sweep_key(fs->keys, k, NULL);
	inode_give(&fs->table, i);
	return err;
}

/* Whether a 'V' key still refers to the object or content id of the file. */
static bool is_aside(struct fs *fs, uint64_t file, uint64_t id)
{
	struct object_aside a;

	return !object_aside_get(fs->keys, fs->session, id, &a) ||
	       (!object_aside_get(fs->keys, fs->session, file, &a) && a.content == id);
}

static enum vs_err VS_MUST_USE sweep_batch(struct fs *fs, struct batch *b)
{
	uint64_t ids[OBJECT_SWEEP_BATCH] = {0};
	enum vs_err err;

	for (uint32_t n = 0; n < b->count; n++)
		ids[n] = b->inode[n]->id;
	err = object_sweep_unlinked(fs->keys, fs->session, ids, b->count, NULL);
	while (b->count)
		inode_give(&fs->table, b->inode[--b->count]);
	return err;
}

static enum vs_err VS_MUST_USE sweep_key(struct fs *fs, const struct key *k, struct batch *b)
{
	uint64_t id = get_be64(k->b + 9), file = id;
	enum vs_err err;
	struct inode *i;

	if (k->b[0] == KEY_RECOVERED)
		return sweep_aside(fs, k);
	if (k->b[0] == KEY_UNLINKED || k->b[0] == KEY_PENDING_CONTENT) {
		uint8_t v[KEY_HOLD_LEN] = {0};
		int64_t left;
		size_t len;

		err = keyspace_get(fs->keys, k, v, sizeof v, &len);
		left = k->b[0] == KEY_UNLINKED ? (int64_t)get_le64(v + 8) - fs_now(fs) : 0;
		/* more than that is left when the clock was set back */
		if (err || (left > 0 && left <= fs->grace_ms * MS))
			return err == VS_ERR_NOENT ? VS_OK : err;
		file = get_le64(v);
	}
	err = file == id ? VS_OK : sweep_batch(fs, b);
	if (!err)
		err = inode_take(&fs->table, file, &i);
	if (err)
		return err;
	if (k->b[0] == KEY_LOCK_HOLDER) {
		err = lock_sweep(fs, i);
	} else if (!needs(fs, i, id) && !is_aside(fs, file, id)) {
		if (k->b[0] == KEY_UNLINKED && file == id) {
			b->inode[b->count++] = i;
			return b->count == OBJECT_SWEEP_BATCH ? sweep_batch(fs, b) : VS_OK;
		}
		err = object_sweep_key(fs->keys, k, NULL);
	}
	inode_give(&fs->table, i);
	return err;
}

/* What fails is met again the next time. */
static void sweep(struct fs *fs)
{
	for (const char *kind = OBJECT_SESSION_KINDS; *kind; kind++) {
		struct batch b = {0};
		struct key prefix, k;
		bool going = true;

		key_u64(&prefix, (enum key_kind)kind[0], fs->session);
		for (k = prefix; going && !object_first_key(fs->keys, &prefix, &k);
		     key_advance(&k)) {
			if (!b.count) {
				(void)lock_cache_expire(fs);
				going = make_claims(fs);
			}
			going = going && !sweep_key(fs, &k, &b);
		}
		if (sweep_batch(fs, &b) || !going)
			return;
	}
}

static void *orphan_main(void *arg)
{
	struct fs *fs = arg;
	struct orphans *os = fs->orphans;
	int64_t swept_ns = fs_now(fs);

	while (make_claims(fs)) {
		uint32_t wait_ms = lock_cache_expire(fs) ? LOCK_CACHE_MS / 4 : SWEEP_MS;

		if (llabs(fs_now(fs) - swept_ns) >= SWEEP_MS * MS && fs_has_leader(fs)) {
			sweep(fs);
			swept_ns = fs_now(fs);
		}
		mutex_lock(&os->mutex);
		if (!os->claims && !os->stop && !os->woken)
			cond_wait_ms(&os->changed, &os->mutex, wait_ms);
		os->woken = false;
		mutex_unlock(&os->mutex);
	}
	return NULL;
}

void orphans_wake(struct fs *fs)
{
	struct orphans *os = fs->orphans;

	if (!os)
		return;
	mutex_lock(&os->mutex);
	os->woken = true;
	cond_signal(&os->changed);
	mutex_unlock(&os->mutex);
}

static void orphans_free(struct fs *fs)
{
	cond_fini(&fs->orphans->changed);
	mutex_fini(&fs->orphans->mutex);
	free(fs->orphans);
	fs->orphans = NULL;
}

enum vs_err orphans_start(struct fs *fs)
{
	struct orphans *os = calloc(1, sizeof *os);

	if (!os)
		return VS_ERR_NOMEM;
	mutex_init(&os->mutex);
	cond_init(&os->changed);
	fs->orphans = os;
	if (pthread_create(&os->thread, NULL, orphan_main, fs)) {
		orphans_free(fs);
		return VS_ERR_NOMEM;
	}
	replica_set_observer(fs->replica, seen, fs);
	fs->unobserved++;
	return VS_OK;
}

void orphans_stop(struct fs *fs)
{
	struct orphans *os = fs->orphans;

	if (!os)
		return;
	replica_set_observer(fs->replica, NULL, NULL);
	mutex_lock(&os->mutex);
	os->stop = true;
	cond_signal(&os->changed);
	mutex_unlock(&os->mutex);
	pthread_join(os->thread, NULL);
	orphans_free(fs);
}
