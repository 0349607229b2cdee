#include "fs/vfs/cache.h"

#include "fs/vfs/deferred.h"

/* On a single node every change passes through the mount's kernel. */
#define SINGLE_NODE_MS (86400u * 1000)
/* A file that changed so recently may change again, which would fence its directory. */
#define SETTLED_NS INT64_C(1000000000)

/* --- the lease --- */

static bool recall(void *arg, const struct replica_recall *c, bool own)
{
	struct fs *fs = arg;
	bool stored = true;

	if (own)
		deferred_store(fs, c->id);
	else
		stored = deferred_store_soon(fs, c->id);
	return grants_recall(fs->grants, fs_now_ms(fs), c, own) && stored;
}

enum vs_err cache_start(struct fs *fs)
{
	enum vs_err err = fs->grants ? deferred_start(fs) : VS_OK;

	return err || !fs->grants
		       ? err
		       : replica_lease_attach(fs->replica, fs->config.lease_ms, recall, fs);
}

void cache_stop(struct fs *fs)
{
	if (fs->grants && deferred_stop(fs))
		replica_lease_detach(fs->replica);
}

void cache_set_kernel(struct fs *fs, const struct grant_kernel *kernel)
{
	if (fs->grants)
		grants_set_kernel(fs->grants, kernel);
}

void cache_answered(struct fs *fs, uint32_t caller)
{
	if (fs->grants)
		grants_answered(fs->grants, caller);
}

/* --- reading --- */

bool cache_is_current(struct fs *fs, uint64_t id)
{
	return !fs->shared || (fs->grants && replica_lease_covers(fs->replica, id).object);
}

static enum vs_err VS_MUST_USE fresh(struct fs *fs, uint64_t id, const struct vs_cancel *cancel)
{
	struct object_raw raw;
	struct object o;

	/* The creation of an object is not announced, so a missing one proves nothing. */
	if (!replica_clustered(fs->replica) ||
	    (id && cache_is_current(fs, id) && !fs_get(fs, id, &raw, &o) &&
	     !(o.flags & OBJECT_IN_RECOVERED)))
		return VS_OK;
	return replica_lease_barrier(fs->replica, cancel);
}

void cache_pass_fences(struct fs *fs, uint64_t id, uint32_t caller)
{
	while (fs->grants && grants_fenced(fs->grants, fs_now_ms(fs), id, caller))
		;
}

enum vs_err cache_fresh(struct fs *fs, uint64_t id, uint32_t caller, const struct vs_cancel *cancel)
{
	cache_pass_fences(fs, id, caller);
	return fresh(fs, id, cancel);
}

/* Without a lease, the barrier for the directory has covered everything. */
enum vs_err cache_fresh_child(struct fs *fs, uint64_t id)
{
	return fs->grants ? fresh(fs, id, NULL) : VS_OK;
}

enum vs_err cache_fresh_entry(struct fs *fs, uint64_t dir, struct bytes name,
			      const struct vs_cancel *cancel)
{
	struct object_entry e;

	return fs->grants && !fs_lookup(fs, dir, name, &e) ? fresh(fs, e.object, cancel) : VS_OK;
}

/* A directory that another node removes stays usable for a process that is in it. */
static enum vs_err VS_MUST_USE remember_dir(struct fs *fs, uint64_t id, enum vs_err err,
					    struct vfs_attr *a)
{
	struct vfs_attr *last = &fs->seen_dir[id % FS_SEEN_DIRS];

	if (!fs->shared || (err ? err != VS_ERR_NOENT : !S_ISDIR(a->mode)))
		return err;
	mutex_lock(&fs->lock);
	if (!err) {
		*last = *a;
	} else if (last->id == id) {
		*a = *last;
		a->nlink = a->size = 0;
		err = VS_OK;
	}
	mutex_unlock(&fs->lock);
	return err;
}

enum vs_err cache_getattr(struct fs *fs, uint64_t id, struct vfs_attr *out)
{
	struct grant grant = {0};
	enum vs_err err;

	if (fs->grants)
		grant = grants_give(fs->grants, fs->replica, fs_now_ms(fs), id, 0, false);
	err = remember_dir(fs, id, vfs_getattr(fs, id, out), out);
	out->grant = grant;
	return err;
}

/* The names of files are granted only in listings, where their use is imminent. */
enum vs_err cache_lookup(struct fs *fs, uint64_t dir, struct bytes name, bool listed,
			 struct vfs_attr *out)
{
	struct object_entry e = {0};
	struct grant grant = {0};
	struct object_raw raw;
	struct object o;
	enum vs_err err;

	/* Linux 6.1 lets a late reply restore an inode that was evicted through another name. */
	if (fs->grants && !fs_lookup(fs, dir, name, &e) && !fs_get(fs, e.object, &raw, &o) &&
	    !o.session && (S_ISDIR(o.mode) || o.nlink == 1)) {
		bool named = S_ISDIR(o.mode) || (listed && o.ctime_ns < fs_now(fs) - SETTLED_NS);

		grant = grants_give(fs->grants, fs->replica, fs_now_ms(fs), e.object,
				    named ? dir : 0, S_ISDIR(o.mode));
	}
	err = vfs_lookup(fs, dir, name, out);
	if (!err && out->id == e.object)
		out->grant = grant;
	return err ? err : remember_dir(fs, out->id, VS_OK, out);
}

static uint32_t timeout_ms(uint64_t now, uint64_t until_ms, uint32_t accepted_ms)
{
	return until_ms > now + accepted_ms ? (uint32_t)(until_ms - now) : accepted_ms;
}

struct cache_timeouts cache_timeouts(struct fs *fs, const struct vfs_attr *a)
{
	struct cache_timeouts t = {SINGLE_NODE_MS, SINGLE_NODE_MS};

	if (fs->shared && !a) {
		t.name_ms = fs->config.negative_timeout_ms;
	} else if (fs->shared) {
		uint64_t now = fs_now_ms(fs);

		t.attr_ms = timeout_ms(now, a->grant.attr_ms, fs->config.attr_timeout_ms);
		t.name_ms = timeout_ms(now, a->grant.name_ms, fs->config.entry_timeout_ms);
	}
	/* A recall reaches only the first view of a file. */
	if (a && (a->volatile_ || a->view))
		t.attr_ms = 0;
	if (a && (a->volatile_name || a->view))
		t.name_ms = 0;
	return t;
}
