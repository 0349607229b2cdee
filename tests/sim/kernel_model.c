#include "tests/sim/kernel_model.h"

#include "fs/coherence/alias.h"
#include "fs/coherence/cache.h"
#include "fs/coherence/coherence_int.h"
#include "fs/coherence/lock.h"
#include "fs/coherence/notify.h"
#include "fs/coherence/refresh.h"
#include "tests/lib/alloc_sure.h"
#include "tests/lib/coop.h"

#include <stdlib.h>
#include <unistd.h>

#define INODES 32u
#define DENTRIES 32u
#define LISTED_MAX 8u /* entries of a listing that carry attributes */
#define RELEASES 4u
#define MS UINT64_C(1000000)

struct km_inode {
	struct vfs_attr attr; /* id 0: free */
	uint64_t version, until_ns;
};

struct km_dentry {
	uint64_t dir, name; /* dir 0: free; name: its hash */
	uint64_t serial, until_ns;
	struct vfs_attr attr;
};

struct km {
	struct mesh *mesh;
	uint32_t node;
	struct fs *fs; /* NULL: disconnected */
	struct km_stats *stats;
	uint32_t speed;
	bool hides_callers;
	uint64_t clock_ns, read_ns, delay_ns;
	uint64_t version, evicted; /* the attribute version now, and at the last eviction */
	uint64_t inodes, dentries; /* ever added; the oldest is replaced */
	struct rwlock names;       /* stands for the locks of all directories */
	bool is_removing;          /* km_remove has it */
	pthread_t releaser[RELEASES];
	uint32_t releases; /* ever begun; the last RELEASES threads are not joined */
	struct km_inode inode[INODES];
	struct km_dentry dentry[DENTRIES];
};

struct reply {
	uint64_t version; /* when the request was sent */
	uint64_t sent_ns, name;
	struct vfs_attr attr;
	struct cache_timeouts timeouts;
	bool reread;
};

/* --- the caches --- */

static uint64_t now_ns(struct km *k)
{
	k->clock_ns += (coop_now_ns() - k->read_ns) * k->speed / 100;
	k->read_ns = coop_now_ns();
	return k->clock_ns;
}

static uint64_t hash_of(struct bytes name)
{
	return checksum_xxh3(name.p, name.len);
}

static struct km_inode *find_inode(struct km *k, uint64_t id)
{
	for (uint32_t n = 0; n < INODES; n++)
		if (k->inode[n].attr.id == id)
			return &k->inode[n];
	return NULL;
}

static struct km_dentry *find_dentry(struct km *k, uint64_t dir, uint64_t name)
{
	for (uint32_t n = 0; n < DENTRIES; n++)
		if (k->dentry[n].dir == dir && k->dentry[n].name == name)
			return &k->dentry[n];
	return NULL;
}

void km_changed(struct km *k, uint64_t id)
{
	struct km_inode *i = find_inode(k, id);

	if (i) {
		i->version = ++k->version;
		i->until_ns = 0;
	}
}

void km_evict(struct km *k, uint64_t id)
{
	struct km_inode *i = id ? find_inode(k, id) : NULL;

	if (!i)
		return;
	i->attr.id = 0;
	k->evicted = ++k->version;
	for (uint32_t n = 0; n < DENTRIES; n++)
		if (k->dentry[n].dir == id || k->dentry[n].attr.id == id)
			k->dentry[n].dir = 0;
}

static struct km_inode *get_inode(struct km *k, uint64_t id)
{
	struct km_inode *i = find_inode(k, id);
	uint64_t evicted = k->evicted;

	if (!i) {
		i = &k->inode[k->inodes++ % INODES];
		km_evict(k, i->attr.id);
		*i = (struct km_inode){.attr.id = id, .version = evicted};
	}
	return i;
}

static bool is_cacheable(const struct reply *r)
{
	return r->timeouts.attr_ms || r->timeouts.name_ms;
}

static void set_attributes(struct km *k, const struct reply *r)
{
	struct km_inode *i = get_inode(k, r->attr.id);
	uint64_t now = now_ns(k);

	if (is_cacheable(r) && now - r->sent_ns > k->delay_ns)
		k->delay_ns = now - r->sent_ns;
	if (i->version > r->version)
		k->stats->voided += r->timeouts.attr_ms != 0;
	else
		*i = (struct km_inode){r->attr, ++k->version, now + r->timeouts.attr_ms * MS};
}

static void set_entry(struct km *k, uint64_t dir, const struct reply *r)
{
	struct km_dentry *d;

	set_attributes(k, r);
	d = find_dentry(k, dir, r->name);
	if (!d)
		d = &k->dentry[k->dentries++ % DENTRIES];
	*d = (struct km_dentry){dir, r->name, ++k->version, now_ns(k) + r->timeouts.name_ms * MS,
				r->attr};
}

static void count_hit(struct km_call *c, uint64_t *counter)
{
	c->hit = true;
	++*counter;
	c->k->stats->offline_hits += !c->k->fs;
}

/* --- the connection --- */

static bool drop_attributes(void *arg, uint64_t id)
{
	struct km *k = arg;
	bool known = find_inode(k, id);

	k->stats->recalls += known;
	k->stats->unknown_recalls += !known;
	km_changed(k, id);
	return known;
}

static bool probe_lock(void *arg, const struct notice *n)
{
	const struct km *k = arg;

	if (n->kind != NOTICE_PROBE_LOCK)
		return n->kind < NOTICE_PRUNE;
	while (k->is_removing && !n->cancel->wanted(n->cancel->arg))
		usleep(1000);
	return !k->is_removing;
}

struct km *km_new(struct mesh *m, uint32_t node, struct fs *fs, struct km_stats *stats)
{
	struct km *k = alloc_sure(sizeof *k);

	*k = (struct km){.mesh = m, .node = node, .fs = fs, .stats = stats, .speed = 100};
	rwlock_init(&k->names);
	cache_set_kernel(fs, &(struct grant_kernel){drop_attributes, k});
	vfs_set_notify(fs, probe_lock, k);
	return k;
}

void km_disconnect(struct km *k)
{
	k->fs = NULL;
}

void km_free(struct km *k)
{
	for (uint32_t n = 0; n < k->releases && n < RELEASES; n++)
		vs_assert(!pthread_join(k->releaser[n], NULL));
	rwlock_fini(&k->names);
	free(k);
}

void km_hide_callers(struct km *k)
{
	k->hides_callers = true;
}

/* The thread id in a request. */
static uint32_t caller_of(const struct km_call *c)
{
	return c->k->hides_callers ? 0 : c->pid;
}

void km_set_clock_speed(struct km *k, uint32_t percent)
{
	(void)now_ns(k);
	k->speed = percent;
}

uint32_t km_take_delay_ms(struct km *k)
{
	uint64_t ns = k->delay_ns;

	k->delay_ns = 0;
	return (uint32_t)((ns + MS - 1) / MS);
}

/* The thread acts as the daemon until leave_daemon. */
static bool enter_daemon(struct km *k)
{
	if (!k->fs || !mesh_enter(k->mesh, k->node))
		return false;
	if (k->fs)
		return true;
	mesh_leave(k->mesh, k->node);
	return false;
}

static enum vs_err leave_daemon(const struct km_call *c, enum vs_err err, bool delays)
{
	if (env_mem_is_off(mesh_disk(c->k->mesh, c->k->node)))
		err = VS_ERR_STOPPED;
	mesh_leave(c->k->mesh, c->k->node);
	if (delays && c->delay_us)
		usleep(c->delay_us);
	return err;
}

static enum vs_err admit(const struct km_call *c, uint64_t id)
{
	struct fs *fs = c->k->fs;

	if (fs->coherence->grants &&
	    grants_fenced(fs->coherence->grants, fs_now_ms(fs), id, caller_of(c)))
		c->k->stats->fences++;
	if (fs->coherence->grants && replica_lease_covers(fs->replica, id).object)
		c->k->stats->lease_hits++;
	return cache_fresh(fs, id, caller_of(c), NULL);
}

static void choose_timeouts(struct km *k, struct reply *r)
{
	r->sent_ns = now_ns(k);
	r->timeouts = cache_timeouts(k->fs, &r->attr);
}

/* --- system calls --- */

enum vs_err km_getattr(struct km_call *c, uint64_t id, struct vfs_attr *out)
{
	struct km *k = c->k;
	const struct km_inode *i = get_inode(k, id);
	struct reply r = {.version = k->version};
	enum vs_err err;

	c->hit = false;
	if (now_ns(k) < i->until_ns) {
		count_hit(c, &k->stats->attr_hits);
		*out = i->attr;
		return VS_OK;
	}
	if (!enter_daemon(k))
		return VS_ERR_STOPPED;
	err = admit(c, id);
	if (!err)
		err = cache_getattr(k->fs, id, caller_of(c), &r.attr);
	if (!err)
		choose_timeouts(k, &r);
	err = leave_daemon(c, err, is_cacheable(&r));
	if (!err)
		set_attributes(k, &r);
	*out = r.attr;
	return err;
}

static enum vs_err fill_entry(struct km *k, const struct lookup *l, struct reply *r)
{
	enum vs_err err = vfs_lookup_cached(k->fs, l, &r->attr);
	struct vfs_attr first = r->attr;

	r->name = hash_of(l->name);
	if (!err)
		refresh_attr(k->fs, &r->attr, REFRESH_ASKS);
	r->reread = r->attr.nlink != first.nlink || r->attr.ctime_ns != first.ctime_ns;
	if (!err)
		choose_timeouts(k, r);
	return err;
}

static enum vs_err send_lookup(const struct km_call *c, uint64_t dir, struct bytes name,
			       struct reply *r)
{
	struct km *k = c->k;
	struct lookup asked = {.dir = dir, .name = name, .caller = caller_of(c)};
	enum vs_err err;

	*r = (struct reply){.version = k->version};
	if (!enter_daemon(k))
		return VS_ERR_STOPPED;
	err = cache_fresh_entry(k->fs, dir, name, NULL, &asked.expected);
	if (!err)
		err = fill_entry(k, &asked, r);
	if (!err)
		alias_choose(k->fs, &asked, &r->attr);
	if (!err)
		choose_timeouts(k, r);
	return leave_daemon(c, err, is_cacheable(r));
}

/* It takes no directory lock, so the dentry may move meanwhile.  False: it is invalid. */
static bool revalidate(const struct km_call *c, struct km_dentry *d, struct bytes name,
		       struct reply *r)
{
	uint64_t serial = d->serial, id = d->attr.id;
	uint32_t view = d->attr.view;
	bool valid = !send_lookup(c, d->dir, name, r) && r->attr.id == id && r->attr.view == view;

	if (valid)
		set_attributes(c->k, r);
	if (d->serial == serial && valid)
		d->until_ns = now_ns(c->k) + r->timeouts.name_ms * MS;
	else if (d->serial == serial)
		d->dir = 0;
	return valid;
}

enum vs_err km_lookup(struct km_call *c, uint64_t dir, struct bytes name, struct vfs_attr *out)
{
	struct km *k = c->k;
	enum vs_err err = km_getattr(c, dir, out);
	struct km_dentry *d = find_dentry(k, dir, hash_of(name));
	struct reply r;

	c->hit = c->reread = false;
	if (err)
		return err;
	if (d && now_ns(k) < d->until_ns) {
		count_hit(c, &k->stats->name_hits);
		*out = d->attr;
		return VS_OK;
	}
	if (!d || !revalidate(c, d, name, &r)) {
		rwlock_rdlock(&k->names);
		err = send_lookup(c, dir, name, &r);
		if (!err)
			set_entry(k, dir, &r);
		/* As after the mount's own lookup of a moved directory. */
		if (!err && k->fs && S_ISDIR(r.attr.mode))
			moved_followed(k->fs, r.attr.id, dir, name);
		rwlock_unlock(&k->names);
		/* The permission check that follows sends GETATTR for an alias. */
		if (!err && k->fs)
			(void)alias_note_use(k->fs, r.attr.id, r.attr.view);
	}
	*out = r.attr;
	c->reread = !err && r.reread;
	return err;
}

struct listing {
	const struct km_call *call;
	uint64_t dir, version;
	bool (*each)(void *arg, const struct vfs_dirent *d);
	void *arg;
	uint32_t count;
	struct reply reply[LISTED_MAX];
};

static bool add_listed(void *arg, const struct vfs_dirent *d)
{
	struct listing *l = arg;
	const struct lookup asked = {l->dir, d->name, d->id, caller_of(l->call), true};
	struct reply r = {.version = l->version};

	if (d->off > 2 && l->count < LISTED_MAX && !fill_entry(l->call->k, &asked, &r) &&
	    r.attr.id == d->id)
		l->reply[l->count++] = r;
	return l->each(l->arg, d);
}

enum vs_err km_list(struct km_call *c, uint64_t dir,
		    bool (*each)(void *arg, const struct vfs_dirent *d), void *arg)
{
	struct km *k = c->k;
	struct listing l = {.call = c, .dir = dir, .version = k->version, .each = each, .arg = arg};
	enum vs_err err = VS_ERR_STOPPED;
	struct replica_ids end;

	rwlock_rdlock(&k->names);
	if (enter_daemon(k)) {
		err = admit(c, dir);
		if (!err)
			err = vfs_dir_end(k->fs, dir, &end);
		if (!err)
			err = vfs_readdir(k->fs, dir, 0, &end, true, add_listed, &l);
		err = leave_daemon(c, err, true);
	}
	for (uint32_t n = 0; n < l.count && !err; n++)
		set_entry(k, dir, &l.reply[n]);
	rwlock_unlock(&k->names);
	return err;
}

/* Unlike a notification, this voids no reply. */
static void dir_changed(struct km *k, uint64_t dir)
{
	struct km_inode *i = find_inode(k, dir);

	if (i)
		i->until_ns = 0;
}

/* dir 0: the dentry is dropped. */
static void move_dentry(struct km *k, struct km_dentry *d, uint64_t dir, struct bytes name)
{
	if (!d)
		return;
	km_changed(k, d->attr.id);
	d->dir = dir;
	d->name = dir ? hash_of(name) : 0;
}

static void apply_removal(struct km *k, const struct km_removal *r)
{
	struct km_dentry *from = find_dentry(k, r->dir, hash_of(r->name));
	struct km_dentry *to = r->to_dir ? find_dentry(k, r->to_dir, hash_of(r->to_name)) : NULL;

	if (from && to && from->attr.id == to->attr.id)
		return;
	move_dentry(k, from, r->to_dir, r->to_name);
	move_dentry(k, to, r->flags & VFS_RENAME_EXCHANGE ? r->dir : 0, r->name);
	dir_changed(k, r->dir);
	dir_changed(k, r->to_dir);
}

/* A lookup of a rename, which holds the directory's lock.  *out has id 0 after an error. */
static void look_up_locked(struct km_call *c, uint64_t dir, struct bytes name, bool target,
			   struct vfs_attr *out)
{
	struct km_dentry *d = find_dentry(c->k, dir, hash_of(name));
	struct reply r;

	if (d && !target && now_ns(c->k) < d->until_ns) {
		*out = d->attr;
		return;
	}
	if ((!d || !revalidate(c, d, name, &r)) && send_lookup(c, dir, name, &r))
		r.attr = (struct vfs_attr){0};
	*out = r.attr;
}

/* Whether the kernel answers a rename by itself.  Errors are left to the request. */
static bool finds_same_inode(struct km_call *c, const struct km_removal *r)
{
	struct vfs_attr from, to;

	look_up_locked(c, r->dir, r->name, false, &from);
	if (r->gap_us)
		usleep(r->gap_us);
	look_up_locked(c, r->to_dir, r->to_name, true, &to);
	c->k->stats->aliases += from.id && from.id == to.id && from.view != to.view;
	return from.id && from.id == to.id && from.view == to.view &&
	       !(r->flags & VFS_RENAME_NOREPLACE);
}

enum vs_err km_remove(struct km_call *c, struct vfs_call *who, const struct km_removal *r)
{
	struct km *k = c->k;
	enum vs_err err = VS_ERR_STOPPED;

	rwlock_wrlock(&k->names);
	k->is_removing = true;
	c->hit = r->looks_up && finds_same_inode(c, r);
	if (c->hit) {
		err = VS_OK;
	} else if (enter_daemon(k)) {
		cache_begin_change(k->fs, r->dir, 0, caller_of(c));
		if (r->kind == KM_RENAME && r->to_dir != r->dir)
			cache_begin_change(k->fs, r->to_dir, 0, caller_of(c));
		if (r->kind == KM_RENAME)
			err = vfs_rename(k->fs, who, r->dir, r->name, r->to_dir, r->to_name,
					 r->flags);
		else
			err = (r->kind == KM_RMDIR ? vfs_rmdir : vfs_unlink)(k->fs, who, r->dir,
									     r->name);
		cache_end_changes(k->fs, !err);
		cache_answered(k->fs, !err, caller_of(c));
		err = leave_daemon(c, err, true);
	}
	if (!err)
		apply_removal(k, r);
	k->is_removing = false;
	rwlock_unlock(&k->names);
	return err;
}

/* --- locks --- */

enum vs_err km_try_lock(struct km_call *c, struct vfs_call *who, struct vfs_handle *h,
			struct object_lock *want)
{
	const uint64_t began_ns = coop_now_ns();
	struct fs *fs = c->k->fs;
	enum vs_err err;

	if (!enter_daemon(c->k))
		return VS_ERR_STOPPED;
	while ((err = lock_take_with(fs, who, h, want)) == VS_ERR_BUSY &&
	       lock_may_be_released(fs, vfs_handle_id(h), want, (coop_now_ns() - began_ns) / MS))
		usleep(10000);
	return leave_daemon(c, err, false);
}

struct release {
	struct km *k;
	struct vfs_handle *h;
	uint32_t late_us;
};

static void *send_release(void *arg)
{
	struct release *r = arg;

	usleep(r->late_us);
	if (enter_daemon(r->k)) {
		vfs_release(r->k->fs, r->h);
		mesh_leave(r->k->mesh, r->k->node);
	}

	free(r);
	return NULL;
}

enum vs_err km_close(struct km_call *c, struct vfs_call *who, struct vfs_handle *h,
		     uint32_t late_us)
{
	struct release *r;
	pthread_t *thread, older;
	bool joins;
	enum vs_err err;

	if (!enter_daemon(c->k))
		return VS_ERR_STOPPED;
	err = vfs_flush(c->k->fs, who, h);
	lock_note_close(c->k->fs, h);
	err = leave_daemon(c, err, false);
	r = alloc_sure(sizeof *r);
	*r = (struct release){c->k, h, late_us};
	thread = &c->k->releaser[c->k->releases % RELEASES];
	older = *thread;
	joins = c->k->releases++ >= RELEASES;
	vs_assert(!pthread_create(thread, NULL, send_release, r));
	if (joins)
		vs_assert(!pthread_join(older, NULL));
	return err;
}
