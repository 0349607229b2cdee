#include "fs/coherence/cache.h"

#include "fs/coherence/coherence_int.h"
#include "fs/coherence/notify.h"
#include "fs/record/delegation.h"
#include "fs/record/owner.h"
#include "fs/state/handle_table.h"

/* On a single node every change passes through the mount's kernel. */
#define SINGLE_NODE_MS (86400u * 1000)
/* A file that changed so recently may change again, which would fence its directory. */
#define SETTLED_NS INT64_C(1000000000)

/* --- the lease --- */

bool cache_recall(void *arg, const struct replica_recall *c, bool own)
{
	struct fs *fs = arg;
	struct inode *i = inode_find(&fs->table, c->id);

	if (i)
		suspect_add(fs, i, SUSPECT_UNCOVERED);
	inode_put(&fs->table, i);
	if (own && grants_has_deferred(fs->coherence->grants) && !delegation_is_held(fs, c->id))
		grants_recall_deferred(fs->coherence->grants, true);
	return grants_recall(fs->coherence->grants, fs_now_ms(fs), c, own);
}

enum vs_err cache_start(struct fs *fs)
{
	const enum vs_err err = fs->coherence->grants ? delegations_start(fs) : VS_OK;

	if (!err && fs->coherence->grants)
		replica_lease_attach(fs->replica, fs->config.lease_ms, cache_recall, fs);
	return err;
}

void cache_stop(struct fs *fs)
{
	if (fs->coherence->grants && delegations_stop(fs))
		replica_lease_detach(fs->replica);
}

void cache_set_kernel(struct fs *fs, const struct grant_kernel *kernel)
{
	if (fs->coherence->grants)
		grants_set_kernel(fs->coherence->grants, kernel);
}

void cache_note_request(struct fs *fs, uint64_t id, uint32_t caller)
{
	if (fs->coherence->grants)
		grants_note_request(fs->coherence->grants, id, caller);
}

void cache_begin_change(struct fs *fs, uint64_t dir, uint32_t view, uint32_t caller)
{
	/* Through an alias, the kernel changes another inode than the one with the grant. */
	if (fs->coherence->grants && !view)
		grants_begin_change(fs->coherence->grants, dir, caller);
}

void cache_end_changes(struct fs *fs, bool succeeds)
{
	if (fs->coherence->grants)
		grants_end_changes(fs->coherence->grants, succeeds);
}

bool cache_want_renewal(struct fs *fs, uint64_t dir)
{
	return fs->coherence->grants &&
	       grants_want_renewal(fs->coherence->grants, fs_now_ms(fs), dir);
}

void cache_end_renewal(struct fs *fs, uint64_t dir, uint32_t reader)
{
	grants_end_renewal(fs->coherence->grants, dir, reader);
}

void cache_answered(struct fs *fs, bool kernel_drops, uint32_t caller)
{
	if (fs->coherence->grants)
		grants_answered(fs->coherence->grants, kernel_drops, caller);
}

/* The kernel moves a cached name with its timeout, so an outdated one would escape its fence. */
void cache_await_fences(struct fs *fs, uint64_t dir)
{
	uint64_t end_ms = fs->coherence->grants ? grants_fence_end(fs->coherence->grants, dir) : 0;

	for (uint64_t now_ms; end_ms && (now_ms = fs_now_ms(fs)) < end_ms;)
		fs_sleep((uint32_t)(end_ms - now_ms));
}

/* --- reading --- */

bool cache_is_current(struct fs *fs, uint64_t id)
{
	return !fs->is_shared ||
	       (fs->coherence->grants &&
		(replica_lease_covers(fs->replica, id).object || delegation_is_held(fs, id)));
}

static enum vs_err VS_MUST_USE fresh(struct fs *fs, uint64_t id, const struct vs_cancel *cancel)
{
	struct object o;
	enum vs_err err = VS_OK;

	if (!replica_clustered(fs->replica))
		return VS_OK;
	/* The creation of an object is not announced, so a missing one proves nothing. */
	if (!id || !cache_is_current(fs, id) || object_get(fs->keys, id, NULL, &o) ||
	    (o.flags & OBJECT_IN_RECOVERED))
		err = replica_lease_barrier(fs->replica, fs->coherence->grants ? id : 0, cancel);
	if (!err)
		delegation_catch_up(fs);
	return err;
}

struct fence_wait {
	struct fs *fs;
	uint64_t dir;
	uint32_t caller;
};

static bool may_pass(void *fence_wait)
{
	const struct fence_wait *w = fence_wait;

	return !grants_fenced(w->fs->coherence->grants, fs_now_ms(w->fs), w->dir, w->caller);
}

/* The thread that has removed a name may have ended, or be in another PID namespace. */
void cache_pass_fences(struct fs *fs, uint64_t id, uint32_t caller)
{
	struct grants *g = fs->coherence->grants;
	struct fence_wait w = {fs, id, caller};
	const struct notice probe = {NOTICE_PROBE_LOCK, id,
				     .cancel = &(struct vs_cancel){may_pass, &w}};

	while (g && !may_pass(&w)) {
		if (!grants_begin_probe(g, id))
			grants_pause(g);
		else if (notify_send(fs, probe))
			grants_end_probe(g, id);
	}
}

enum vs_err cache_fresh(struct fs *fs, uint64_t id, uint32_t caller, const struct vs_cancel *cancel)
{
	cache_pass_fences(fs, id, caller);
	return fresh(fs, id, cancel);
}

static bool is_uncovered(struct fs *fs, const struct inode *i)
{
	return !replica_lease_covers(fs->replica, i->id).object;
}

static bool covers_open_files(struct fs *fs)
{
	enum { ASKED_MAX = 8 }; /* the next barrier has the lease cover the files that are met */
	const struct replica_cover cover = replica_lease_covers(fs->replica, 0);
	const uint64_t lease[] = {cover.presence, cover.lease};
	const struct suspect_query q = {SUSPECT_UNCOVERED, checksum_xxh3(lease, sizeof lease),
					is_uncovered};

	return cover.until_ms && !suspect_find(fs, &q, ASKED_MAX, NULL);
}

enum vs_err cache_fresh_open_files(struct fs *fs)
{
	if (!replica_clustered(fs->replica) || (fs->coherence->grants && covers_open_files(fs)))
		return VS_OK;
	return replica_lease_barrier(fs->replica, 0, NULL);
}

/* Without a lease, the barrier for the directory has covered everything. */
enum vs_err cache_fresh_child(struct fs *fs, uint64_t id)
{
	return fs->coherence->grants ? fresh(fs, id, NULL) : VS_OK;
}

enum vs_err cache_fresh_entry(struct fs *fs, uint64_t dir, struct bytes name,
			      const struct vs_cancel *cancel, uint64_t *id)
{
	struct object_entry e;

	*id = 0;
	if (!fs->coherence->grants)
		return VS_OK;
	/* Its holder's queue may give the name to any object. */
	if (delegation_is_foreign(fs, dir))
		return fresh(fs, 0, cancel);
	if (object_lookup(fs->keys, dir, name, &e))
		return VS_OK;
	*id = e.object;
	return fresh(fs, e.object, cancel);
}

void cache_note_found(struct fs *fs, const struct vfs_attr *a)
{
	struct coherence *co = fs->coherence;

	if (!fs->is_shared || !S_ISDIR(a->mode))
		return;
	mutex_lock(&co->mutex);
	co->seen_dir[a->id % SEEN_DIRS] = *a;
	mutex_unlock(&co->mutex);
}

/* A directory that another node removes stays usable for a process that is in it. */
static enum vs_err VS_MUST_USE stat_removed_dir(struct coherence *co, uint64_t id,
						struct vfs_attr *out)
{
	struct vfs_attr last;

	mutex_lock(&co->mutex);
	last = co->seen_dir[id % SEEN_DIRS];
	mutex_unlock(&co->mutex);
	if (last.id != id)
		return VS_ERR_NOENT;
	*out = last;
	out->nlink = out->size = 0;
	return VS_OK;
}

enum vs_err cache_getattr(struct fs *fs, uint64_t id, uint32_t caller, struct vfs_attr *out)
{
	struct grant grant = {0};
	struct object o;
	enum vs_err err;

	/* The recall of an unused grant would make the kernel ignore the reply to a seek. */
	if (fs->coherence->grants && !record_get(fs, id, NULL, &o) && !owner_is_possible(fs, &o))
		grant = grants_give(fs->coherence->grants, fs->replica, fs_now_ms(fs), id,
				    (struct grant_request){.caller = caller});
	err = vfs_getattr(fs, id, out);
	if (!err)
		cache_note_found(fs, out);
	else if (err == VS_ERR_NOENT && fs->is_shared)
		err = stat_removed_dir(fs->coherence, id, out);
	out->grant = grant;
	return err;
}

/*
 * A new file has an owner, but another mount can become one only by a change of the record, which
 * is recalled.  The kernel forgets the size and the times at its first write, so it never has those
 * of a draft that may be lost.
 */
void cache_grant_created(struct fs *fs, const struct vfs_call *c, uint64_t dir, struct bytes name,
			 struct vfs_attr *a)
{
	const struct grant_name as = {dir, grant_name_hash(dir, name), .is_dir = true};
	const struct grant_request to = {c->thread, dir, S_ISDIR(a->mode) ? &as : NULL};
	struct grant grant;

	if (!fs->coherence->grants || c->view || !delegation_is_held(fs, a->id))
		return;
	grant = grants_give(fs->coherence->grants, fs->replica, fs_now_ms(fs), a->id, to);
	/* No other mount has come before the grant, and here the kernel has locked the way to it.
	 */
	if (delegation_is_held(fs, a->id)) {
		a->grant = grant;
		cache_note_found(fs, a);
	}
}

/* The names of files are granted only in listings, where their use is imminent. */
static struct grant grant_entry(struct fs *fs, const struct lookup *l, uint64_t id,
				const struct object *o)
{
	const bool is_dir = S_ISDIR(o->mode);
	const bool named = is_dir || (l->is_listed && o->ctime_ns < fs_now(fs) - SETTLED_NS);
	const struct grant_name as = {l->dir, grant_name_hash(l->dir, l->name), is_dir,
				      l->is_listed};
	struct grant grant;

	/* Linux 6.1 lets a late reply restore an inode that was evicted through another name. */
	if (o->session || owner_is_possible(fs, o) || (!is_dir && o->nlink != 1))
		return (struct grant){0};
	grant = grants_give(fs->coherence->grants, fs->replica, fs_now_ms(fs), id,
			    (struct grant_request){.caller = l->caller,
						   .name = named ? &as : NULL});
	/* A change of an ACL may have gone unseen.  Only a GETATTR makes the kernel ask. */
	if (fs->coherence->unobserved > 1 && (o->flags & OBJECT_HAS_XATTR))
		grant.attr_ms = 0;
	return grant;
}

enum vs_err cache_stat_entry(struct fs *fs, const struct lookup *l, uint64_t id,
			     struct vfs_attr *out)
{
	const bool is_withheld = (!l->is_listed && delegation_is_withheld(fs, id)) ||
				 capability_holds_up_ilock(fs, id, ILOCK_SOON_MS);
	struct grant grant = {0};
	struct object o;
	enum vs_err err;

	if (is_withheld && !object_get(fs->keys, id, NULL, &o)) {
		record_attr(&o, id, out);
		out->is_withheld = out->volatile_ = out->volatile_name = true;
		notify_attributes(fs, id); /* a kernel that has the object keeps its size */
		return VS_OK;
	}
	if (fs->coherence->grants && !record_get(fs, id, NULL, &o))
		grant = grant_entry(fs, l, id, &o);
	err = vfs_getattr(fs, id, out);
	out->grant = grant;
	return err;
}

static uint32_t timeout_ms(uint64_t now, uint64_t until_ms, uint32_t accepted_ms)
{
	return until_ms > now + accepted_ms ? (uint32_t)(until_ms - now) : accepted_ms;
}

struct cache_timeouts cache_timeouts(struct fs *fs, const struct vfs_attr *a)
{
	const uint32_t alone_ms = handle_table_is_open() ? CACHE_SUPERVISED_MS : SINGLE_NODE_MS;
	struct cache_timeouts t = {alone_ms, alone_ms};

	if (fs->is_shared && !a) {
		t.name_ms = fs->config.negative_timeout_ms;
	} else if (fs->is_shared) {
		uint64_t now = fs_now_ms(fs);

		t.attr_ms = timeout_ms(now, a->grant.attr_ms, fs->config.attr_timeout_ms);
		t.name_ms = timeout_ms(now, a->grant.name_ms, fs->config.entry_timeout_ms);
	}
	/* A recall does not reach an alias. */
	if (a && (a->volatile_ || a->view))
		t.attr_ms = 0;
	if (a && (a->volatile_name || a->view))
		t.name_ms = 0;
	return t;
}
