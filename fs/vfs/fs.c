/* fs: see fs.h; and the helpers of every operation, see fs_int.h. */
#include "engine/object/object_reserve.h"
#include "fs/vfs/aside.h"
#include "fs/vfs/deferred.h"
#include "fs/vfs/lock.h"
#include "fs/vfs/orphan.h"

#include <stdlib.h>

#define GRACE_MS 10000u
#define EVICT_AHEAD_MAX (256u << 20)

static enum vs_err VS_MUST_USE allocate_shared(struct fs *fs)
{
	bool leases = replica_clustered(fs->replica) && fs->config.lease_ms && !fs->config.stepped;

	fs->page_version = calloc(FS_PAGE_VERSIONS, sizeof *fs->page_version);
	fs->seen_dir = calloc(FS_SEEN_DIRS, sizeof *fs->seen_dir);
	fs->grants = leases ? grants_new(fs->config.lease_ms) : NULL;
	if (!fs->page_version || !fs->seen_dir || (leases && !fs->grants))
		return VS_ERR_NOMEM;
	return lock_table_new(&fs->locks);
}

static void deallocate(struct fs *fs)
{
	deferred_free(fs);
	grants_free(fs->grants);
	lock_table_free(fs->locks);
	inode_table_fini(&fs->table);
	cond_fini(&fs->wake);
	cond_fini(&fs->gate);
	cond_fini(&fs->notified);
	cond_fini(&fs->timer);
	mutex_fini(&fs->lock);
	opstats_fini(&fs->ops);
	free(fs->page_version);
	free(fs->seen_dir);
	free(fs);
}

enum vs_err fs_new(const struct fs_config *config, struct fs **out)
{
	struct fs *fs;
	enum vs_err err;

	if (config->dirty_bytes && config->dirty_bytes < FS_DIRTY_MIN)
		return VS_ERR_CONFIG;
	fs = calloc(1, sizeof *fs);
	if (!fs || inode_table_init(&fs->table)) {
		free(fs);
		return VS_ERR_NOMEM;
	}
	fs->config = *config;
	fs->session = replica_session(config->replica);
	fs->replica = config->replica;
	fs->keys = replica_keyspace(config->replica);
	fs->grace_ms = config->grace_ms ? config->grace_ms : GRACE_MS;
	fs->shared = config->shared || replica_clustered(config->replica);
	fs->dirty_limit = config->dirty_bytes ? config->dirty_bytes : FS_DIRTY_DEFAULT;
	fs->chunk_bytes = replica_chunk_bytes(fs->replica);
	vs_assert(fs->chunk_bytes <= FS_BATCH_BYTES && fs->chunk_bytes % WBUF_BLOCK == 0);
	mutex_init(&fs->lock);
	opstats_init(&fs->ops);
	cond_init(&fs->wake);
	cond_init(&fs->gate);
	cond_init(&fs->notified);
	cond_init(&fs->timer);
	err = fs->shared ? allocate_shared(fs) : VS_OK;
	if (!err && !config->stepped)
		err = fs_resume(fs);
	if (err)
		deallocate(fs);
	else
		*out = fs;
	return err;
}

static void stop_threads(struct fs *fs)
{
	committer_stop(fs);
	orphans_stop(fs);
	cache_stop(fs);
}

void fs_drain(struct fs *fs, uint32_t wait_ms)
{
	enum { POLL_MS = 10 };

	mutex_lock(&fs->lock);
	fs->paused = true;
	for (uint32_t ms = 0; ms < wait_ms && (fs->users || !deferred_is_empty(fs)); ms += POLL_MS)
		(void)cond_wait_ms(&fs->gate, &fs->lock, POLL_MS);
	mutex_unlock(&fs->lock);
}

void fs_pause(struct fs *fs)
{
	mutex_lock(&fs->lock);
	fs->paused = true;
	while (fs->users)
		cond_wait(&fs->gate, &fs->lock);
	mutex_unlock(&fs->lock);
	stop_threads(fs);
}

enum vs_err fs_resume(struct fs *fs)
{
	enum vs_err err = cache_start(fs);

	if (!err && fs->shared)
		err = orphans_start(fs);

	mutex_lock(&fs->lock);
	fs->paused = fs->stop = false;
	mutex_unlock(&fs->lock);
	if (!err)
		err = committer_start(fs);
	if (err)
		stop_threads(fs);
	return err;
}

bool fs_enter(struct fs *fs)
{
	bool in;

	mutex_lock(&fs->lock);
	in = !fs->paused;
	fs->users += in;
	mutex_unlock(&fs->lock);
	return in;
}

void fs_leave(struct fs *fs)
{
	mutex_lock(&fs->lock);
	if (!--fs->users && fs->paused)
		cond_broadcast(&fs->gate);
	mutex_unlock(&fs->lock);
}

static void release_all(struct fs *fs)
{
	struct inode *i;

	for (;;) {
		i = inode_any_open(&fs->table);
		if (!i)
			return;
		if (i->handles)
			vfs_release(fs, i->handles);
		else
			vfs_forget(fs, i->id);
		inode_put(&fs->table, i);
	}
}

/*
 * Files that a user holds although the mount is gone.  New files and updates in place are
 * committed.  A half-written replacement must not destroy the old content (P2), so it is saved,
 * and its release moves it to /.recovered.
 */
static enum vs_err VS_MUST_USE commit_open_files(struct fs *fs)
{
	uint64_t errors = atomic_load(&fs->errors);
	enum vs_err err = committer_run(fs, false);

	aside_run(fs);
	return !err && atomic_load(&fs->errors) != errors ? atomic_load(&fs->last_error) : err;
}

enum vs_err fs_free(struct fs *fs)
{
	enum vs_err err, sync_err;
	struct inode_walk w = {0};
	struct inode *i;

	committer_stop(fs);
	orphans_stop(fs);
	fs->ending = true;
	err = commit_open_files(fs);
	release_all(fs);
	/* What could not be committed was reported; here it ends. */
	while ((i = inode_next_dirty(&fs->table, &w))) {
		inode_claim(&fs->table, i);
		(void)committer_drop_atime(fs, i);
		draft_forget(fs, i);
		inode_give(&fs->table, i);
	}
	sync_err = replica_sync(fs->replica, replica_last_index(fs->replica));
	cache_stop(fs);
	deallocate(fs);
	return err ? err : sync_err;
}

enum vs_err fs_sync(struct fs *fs)
{
	enum vs_err err = committer_run(fs, true);
	enum vs_err sync_err = replica_sync(fs->replica, replica_last_index(fs->replica));

	return err ? err : sync_err;
}

void fs_stats(struct fs *fs, struct fs_stats *out)
{
	struct object_raw raw;
	struct object recovered;

	*out = (struct fs_stats){
		.recovered =
			fs_get(fs, OBJECT_RECOVERED_ROOT, &raw, &recovered) ? 0 : recovered.entries,
		.last_error = atomic_load(&fs->last_error),
		.open_files = atomic_load(&fs->handles),
		.inodes = atomic_load(&fs->table.count),
		.dirty_bytes = atomic_load(&fs->dirty_bytes),
		.dirty_limit_bytes = fs->dirty_limit,
		.commits = atomic_load(&fs->commits),
		.errors = atomic_load(&fs->errors),
	};
}

struct opstats *fs_ops(struct fs *fs)
{
	return &fs->ops;
}

const struct fs_config *fs_config(const struct fs *fs)
{
	return &fs->config;
}

enum fs_durability fs_durability(const struct fs *fs)
{
	return fs->config.durability;
}

void fs_sleep(struct fs *fs, uint32_t ms)
{
	mutex_lock(&fs->lock);
	(void)cond_wait_ms(&fs->timer, &fs->lock, ms);
	mutex_unlock(&fs->lock);
}

bool fs_has_leader(struct fs *fs)
{
	return replica_has_leader(fs->replica);
}

bool fs_again(enum vs_err *err, uint32_t *rounds)
{
	if (*err != VS_ERR_COND)
		return false;
	if (++*rounds < FS_ROUNDS_MAX)
		return true;
	*err = VS_ERR_INTERNAL;
	return false;
}

enum vs_err fs_propose(struct fs *fs, const struct txn *t, struct vfs_call *c, struct inode *i)
{
	struct txn_result r = {0};
	enum vs_err err = deferred_propose(fs, t, &r);

	if (err)
		return err;
	if (c)
		c->index = r.index;
	if (i)
		atomic_store_explicit(&i->index, r.index, memory_order_relaxed);
	return VS_OK;
}

enum vs_err fs_name_check(struct bytes name)
{
	const char *p = name.p;

	if (name.len > KEY_NAME_MAX)
		return VS_ERR_NAMETOOLONG;
	if (!name.len || memchr(p, '/', name.len) || memchr(p, 0, name.len))
		return name.len ? VS_ERR_INVAL : VS_ERR_NOENT;
	if (p[0] == '.' && (name.len == 1 || (name.len == 2 && p[1] == '.')))
		return VS_ERR_EXIST;
	return VS_OK;
}

/* Bytes that can be written beside what is dirty or reserved; negative when that does not fit. */
static enum vs_err VS_MUST_USE space_left(struct fs *fs, const struct replica_space *space,
					  int64_t *left)
{
	uint64_t kept = 0, taken = atomic_load(&fs->dirty_bytes) + FS_SPACE_MARGIN;
	enum vs_err err = object_reserve_sum(fs->keys, &kept);

	/* A reservation is a promise: count only space that is certain, and how segments fill. */
	*left = (int64_t)(kept ? space->sure_bytes : space->avail_bytes) -
		(int64_t)(taken + kept + kept / 16);
	return err;
}

bool fs_is_full(struct fs *fs)
{
	struct replica_space space;
	int64_t left;

	return !replica_space(fs->replica, &space) && !space_left(fs, &space, &left) &&
	       left < fs->chunk_bytes;
}

/*
 * space_left, after deleting recovered files to make room for len bytes.  They go somewhat
 * early: the store allocates whole segments, and other nodes report freed space with a delay.
 */
static enum vs_err VS_MUST_USE make_room(struct fs *fs, uint64_t len, int64_t *left)
{
	for (;;) {
		struct replica_space space;
		uint64_t ahead;
		enum vs_err err = replica_space(fs->replica, &space);

		if (!err)
			err = space_left(fs, &space, left);
		if (err || len >= space.total_bytes)
			return err;
		ahead = space.total_bytes / 6 < EVICT_AHEAD_MAX ? space.total_bytes / 6
								: EVICT_AHEAD_MAX;
		if (len && *left < (int64_t)(len + ahead) && replica_wait_for_space(fs->replica))
			continue;
		if (*left >= (int64_t)(len + ahead) || !fs->config.recovered_s ||
		    !recovered_evict(fs))
			return VS_OK;
	}
}

void fs_space_relieve(struct fs *fs)
{
	if (fs_has_leader(fs) && fs_is_full(fs))
		(void)!make_room(fs, 0, &(int64_t){0});
}

enum vs_err fs_space_check(struct fs *fs, uint64_t len)
{
	int64_t left = 0;
	enum vs_err err;

	if (atomic_fetch_sub_explicit(&fs->space_budget, (int64_t)len, memory_order_relaxed) >=
	    (int64_t)len)
		return VS_OK;
	err = make_room(fs, len, &left);
	if (err)
		return err;
	if (left < 0 || (uint64_t)left < len) {
		atomic_store_explicit(&fs->space_budget, 0, memory_order_relaxed);
		replica_kick(fs->replica);
		return VS_ERR_NOSPC;
	}
	left = (left - (int64_t)len) / 2;
	atomic_store_explicit(&fs->space_budget, left < FS_SPACE_STEP ? left : FS_SPACE_STEP,
			      memory_order_relaxed);
	return VS_OK;
}

void fs_dropped(struct fs *fs, uint64_t bytes)
{
	/* Less is removed by the transaction itself. */
	if (bytes > 4 * (uint64_t)fs->chunk_bytes)
		replica_kick(fs->replica);
}

void fs_note_error(struct fs *fs, struct inode *i, enum vs_err err)
{
	atomic_store(&fs->last_error, err);
	atomic_store(&i->err, (int)err);
	atomic_fetch_add(&i->err_count, 1);
	atomic_fetch_add(&fs->errors, 1);
}

enum vs_err fs_get(struct fs *fs, uint64_t id, struct object_raw *raw, struct object *o)
{
	uint64_t mark = deferred_mark(fs);
	enum vs_err err;

	do
		err = deferred_record(fs, id, raw) ? object_decode(bytes_of(raw->b, raw->len), o)
						   : object_get(fs->keys, id, raw, o);
	while (err == VS_ERR_NOENT && id != OBJECT_RECOVERED_ROOT &&
	       deferred_recheck(fs, &mark, &err));
	if (err == VS_ERR_NOENT && id == OBJECT_RECOVERED_ROOT) {
		*o = object_recovered_root();
		o->flags |= OBJECT_IMMUTABLE; /* there is no record to change */
		raw->len = 0;
		err = VS_OK;
	}
	if (!err && id == OBJECT_RECOVERED_ROOT && fs->config.old_versions != FS_OLD_VERSIONS_ALL)
		o->mode &= S_IFDIR | S_IRWXU;
	return !err && !fs_visible(fs, o) ? VS_ERR_NOENT : err;
}

enum vs_err fs_lookup(struct fs *fs, uint64_t dir, struct bytes name, struct object_entry *out)
{
	uint64_t mark = deferred_mark(fs);
	enum vs_err err;

	do
		err = deferred_entry(fs, dir, name, out) ? VS_OK
							 : object_lookup(fs->keys, dir, name, out);
	while (err == VS_ERR_NOENT && deferred_recheck(fs, &mark, &err));
	return err;
}

void fs_attr(const struct object *o, uint64_t id, struct vfs_attr *out)
{
	bool inl = o->flags & OBJECT_INLINE;

	*out = (struct vfs_attr){
		.id = id,
		.size = S_ISDIR(o->mode) ? o->entries : o->size,
		.nlink = o->nlink,
		.content = o->content,
		.change = o->change,
		.blocks = ((inl ? o->size : o->alloc_bytes) + 511) / 512,
		.mode = o->mode,
		.uid = o->uid,
		.gid = o->gid,
		.flags = o->flags & OBJECT_USER_FLAGS,
		.rdev = S_ISREG(o->mode) || S_ISDIR(o->mode) ? 0 : o->rdev,
		.volatile_ = o->flags & OBJECT_IN_RECOVERED,
		.atime_ns = o->atime_ns,
		.mtime_ns = o->mtime_ns,
		.ctime_ns = o->ctime_ns,
		.btime_ns = o->btime_ns,
	};
}

void fs_key_pending(struct fs *fs, struct key *k, uint64_t id)
{
	key_u64_u64(k, KEY_PENDING, fs->session, id);
}

void fs_key_unlinked(struct fs *fs, struct key *k, uint64_t id)
{
	key_u64_u64(k, KEY_UNLINKED, fs->session, id);
}

enum vs_err fs_session_key(struct fs *fs, struct key *k, enum key_kind kind, uint64_t id)
{
	uint8_t none[1];
	size_t len;

	key_u64_u64(k, kind, fs->session, id);
	return keyspace_get(fs->keys, k, none, 0, &len);
}

void fs_txn_settle(struct txn *t, uint64_t id, struct object *o)
{
	struct key k;

	if (!o->session)
		return;
	key_u64_u64(&k, KEY_PENDING, o->session, id);
	o->session = 0;
	o->flags &= ~(uint32_t)OBJECT_SHOWN;
	txn_del(t, &k);
}

void vfs_set_atime(struct fs *fs, enum vfs_atime mode, bool directories)
{
	atomic_store(&fs->file_atime, mode);
	atomic_store(&fs->dir_atime, directories ? mode : VFS_ATIME_NEVER);
}

void vfs_wait(struct fs *fs, struct sync_waiter *w)
{
	replica_sync_async(fs->replica, w);
}

uint64_t vfs_last_index(struct fs *fs)
{
	return replica_last_index(fs->replica);
}
