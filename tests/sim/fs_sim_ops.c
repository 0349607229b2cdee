/* fs_sim_ops: the operations of the clients, each beside the model. */
#include "tests/sim/fs_sim_int.h"

#include "engine/base/assert.h"
#include "engine/object/object_recover.h"
#include "tests/lib/alloc_sure.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* --- choosing */

uint64_t sim_pick(struct fs_sim *s, uint32_t type)
{
	uint32_t at = (uint32_t)rnd_below(&s->rnd, FSM_NODES);

	if (rnd_chance(&s->rnd, 1, 60))
		return 999;
	for (uint32_t i = 0; i < FSM_NODES; i++) {
		const struct fsm_node *n = &s->now.node[(at + i) % FSM_NODES];

		if (n->id && (!type || (n->mode & S_IFMT) == type))
			return n->id;
	}
	return 0;
}

uint64_t sim_pick_dir(struct fs_sim *s)
{
	if (rnd_chance(&s->rnd, 1, 2))
		return OBJECT_ROOT;
	return sim_pick(s, rnd_chance(&s->rnd, 1, 40) ? 0 : S_IFDIR);
}

/* A name that is there, mostly. */
static const char *pick_name(struct fs_sim *s, uint64_t *dir)
{
	uint32_t at = (uint32_t)rnd_below(&s->rnd, FSM_NAMES);

	for (uint32_t i = 0; i < FSM_NAMES && !rnd_chance(&s->rnd, 1, 500); i++) {
		const struct fsm_name *n = &s->now.name[(at + i) % FSM_NAMES];

		if (n->name) {
			*dir = n->dir;
			return n->name;
		}
	}
	*dir = sim_pick_dir(s);
	return sim_name(s);
}

void *sim_random_bytes(struct fs_sim *s, size_t len)
{
	uint8_t *p = alloc_sure(len + 1);

	rnd_fill(&s->rnd, p, len);
	return p;
}

/* --- commits and what a fault leaves uncertain */

void sim_commits(struct fs_sim *s, struct fsm_node *n)
{
	fsm_maybe_commit(n);
	sim_note(s, true);
	fsm_commit(n);
}

bool sim_needs_commit(const struct fsm_node *n)
{
	return n && S_ISREG(n->mode) && n->nlink && (n->dirty || n->stage != FSM_SETTLED);
}

void sim_maybe_committed(struct fs_sim *s, uint64_t id)
{
	struct fsm_node *n = fsm_node(&s->now, id);

	if (sim_needs_commit(n)) {
		fsm_maybe_commit(n);
		sim_note(s, false);
	}
}

/* --- names */

static void op_make(struct fs_sim *s)
{
	static const uint32_t modes[] = {S_IFDIR | 0755, S_IFDIR | 0700, S_IFREG | 0600,
					 S_IFIFO | 0644};
	uint32_t kind = (uint32_t)rnd_below(&s->rnd, 5);
	uint64_t dir = sim_pick_dir(s);
	const char *name = sim_name(s);
	size_t len = (size_t)rnd_between(&s->rnd, 1, rnd_chance(&s->rnd, 1, 4) ? 4000 : 40);
	struct blob *target = NULL;
	struct vfs_attr a;
	enum vs_err want, got;

	if (fsm_full(&s->now))
		return;
	if (kind == 4) {
		uint8_t *p = sim_random_bytes(s, len);

		for (size_t i = 0; i < len; i++)
			p[i] |= 1;
		target = blob_new(p, len);
		free(p);
	}
	sim_event(s, "make %u %.8s in %llu", kind, name, (unsigned long long)dir);
	sim_begin(s);
	want = fsm_make(&s->now, dir, name, FSM_UNKNOWN, target ? S_IFLNK | 0777 : modes[kind],
			target);
	if (target)
		got = vfs_symlink(s->fs, &s->call, dir, sim_text(name),
				  bytes_of(blob_bytes(target), len), &a);
	else
		got = vfs_make(s->fs, &s->call, dir, sim_text(name), modes[kind], 0, &a);
	if (!want && !got) {
		fsm_node(&s->now, FSM_UNKNOWN)->id = a.id;
		fsm_name(&s->now, dir, name)->id = a.id;
	}
	(void)sim_end(s, "make", want, got);
	blob_drop(target);
}

/* P7: removing a name works on a full disk. */
static void check_freeing(struct fs_sim *s, enum vs_err got)
{
	if (vs_err_class(got) == VS_CLASS_SPACE)
		sim_wrong(s, "P7: removing a name fails on a full disk");
}

static void op_remove(struct fs_sim *s)
{
	uint64_t dir;
	const char *name = pick_name(s, &dir);
	const struct fsm_name *at = fsm_name(&s->now, dir, name);
	const struct fsm_node *n = at ? fsm_node(&s->now, at->id) : NULL;
	bool rmdir = (n && S_ISDIR(n->mode)) != rnd_chance(&s->rnd, 1, 20);
	enum vs_err want, got;

	sim_event(s, "%s %.8s in %llu", rmdir ? "rmdir" : "unlink", name, (unsigned long long)dir);
	sim_begin(s);
	want = (rmdir ? fsm_rmdir : fsm_unlink)(&s->now, dir, name);
	got = (rmdir ? vfs_rmdir : vfs_unlink)(s->fs, &s->call, dir, sim_text(name));
	check_freeing(s, got);
	(void)sim_end(s, rmdir ? "rmdir" : "unlink", want, got);
}

static void op_link(struct fs_sim *s)
{
	uint64_t id = sim_pick(s, rnd_chance(&s->rnd, 1, 20) ? 0 : S_IFREG), dir = sim_pick_dir(s);
	struct fsm_node *n = fsm_node(&s->now, id);
	const char *name = sim_name(s);
	struct vfs_attr a;
	enum vs_err want, got;

	if (fsm_full(&s->now) || (n && n->also_count > FSM_ALSO - 4))
		return;
	sim_event(s, "link %llu as %.8s in %llu", (unsigned long long)id, name,
		  (unsigned long long)dir);
	sim_begin(s);
	/* a pending file is committed whatever comes of it */
	if (n && sim_needs_commit(n) && strlen(name) <= KEY_NAME_MAX) {
		if (n->stage == FSM_PENDING)
			sim_commits(s, n);
		else if (n->stage == FSM_MAYBE)
			fsm_maybe_commit(n);
	}
	want = fsm_link(&s->now, id, dir, name);
	got = vfs_link(s->fs, &s->call, id, dir, sim_text(name), &a);
	if (sim_end(s, "link", want, got) == SIM_REFUSED)
		sim_maybe_committed(s, id);
}

static void op_rename(struct fs_sim *s)
{
	static const uint32_t all[] = {0, 0, 0, VFS_RENAME_NOREPLACE, VFS_RENAME_EXCHANGE};
	uint64_t dir, to_dir = sim_pick_dir(s), a = 0, b = 0;
	uint32_t flags = all[rnd_below(&s->rnd, 5)];
	const char *name = pick_name(s, &dir), *to_name = sim_name(s);
	const struct fsm_name *from = fsm_name(&s->now, dir, name), *to;
	enum vs_err want, got;

	if (rnd_chance(&s->rnd, 1, 2))
		to_name = pick_name(s, &to_dir);
	to = fsm_name(&s->now, to_dir, to_name);
	sim_event(s, "rename %.8s in %llu to %.8s in %llu, flags %u", name, (unsigned long long)dir,
		  to_name, (unsigned long long)to_dir, flags);
	sim_begin(s);
	/* what moves is committed before, whatever comes of it */
	if (from && fsm_is_dir(&s->now, to_dir) && strlen(to_name) <= KEY_NAME_MAX &&
	    (!to || to->id != from->id)) {
		a = from->id;
		b = to && flags & VFS_RENAME_EXCHANGE ? to->id : 0;
	}
	if (sim_needs_commit(fsm_node(&s->now, a)))
		sim_commits(s, fsm_node(&s->now, a));
	if (sim_needs_commit(fsm_node(&s->now, b)))
		sim_commits(s, fsm_node(&s->now, b));
	want = fsm_rename(&s->now, dir, name, to_dir, to_name, flags);
	got = vfs_rename(s->fs, &s->call, dir, sim_text(name), to_dir, sim_text(to_name), flags);
	if (sim_end(s, "rename", want, got) == SIM_REFUSED) {
		sim_maybe_committed(s, a);
		sim_maybe_committed(s, b);
	}
}

static void op_forget(struct fs_sim *s)
{
	uint64_t id = sim_pick(s, S_IFREG);
	struct fsm_node *n = fsm_node(&s->now, id);

	for (int i = 0; i < FSM_NODES && !(n && n->known); i++)
		n = &s->now.node[i];
	id = n->id ? n->id : id;
	sim_event(s, "forget %llu", (unsigned long long)id);
	sim_begin(s);
	if (n->id) {
		n->known = false;
		fsm_let_go(&s->now, n);
	}
	vfs_forget(s->fs, id);
	(void)sim_end(s, "forget", VS_OK, env_mem_is_off(s->env) ? VS_ERR_STOPPED : VS_OK);
}

/* --- attributes */

static void op_setattr(struct fs_sim *s)
{
	uint64_t id = sim_pick(s, 0);
	struct fsm_node *n = fsm_node(&s->now, id);
	struct vfs_setattr a = {.set = (uint32_t)rnd_below(&s->rnd, 8)};
	struct vfs_attr out;
	enum vs_err want = n ? VS_OK : VS_ERR_NOENT, got;

	a.mode = (uint32_t)rnd_below(&s->rnd, 01000);
	a.uid = (uint32_t)rnd_below(&s->rnd, 3);
	a.gid = (uint32_t)rnd_below(&s->rnd, 3);
	a.mtime_ns = (int64_t)rnd_below(&s->rnd, 1u << 30) + 1;
	a.set |= rnd_chance(&s->rnd, 1, 2) ? VFS_SET_MTIME : 0;
	if (!a.set)
		return;
	sim_event(s, "setattr %u %llu", a.set, (unsigned long long)id);
	sim_begin(s);
	if (n) {
		n->mode = a.set & VFS_SET_MODE ? (n->mode & S_IFMT) | a.mode : n->mode;
		n->uid = a.set & VFS_SET_UID ? a.uid : n->uid;
		n->gid = a.set & VFS_SET_GID ? a.gid : n->gid;
		n->mtime_ns = a.set & VFS_SET_MTIME ? a.mtime_ns : n->mtime_ns;
	}
	got = vfs_setattr(s->fs, &s->call, id, &a, &out);
	(void)sim_end(s, "setattr", want, got);
}

static void op_xattr(struct fs_sim *s)
{
	static const char *const names[] = {"user.a", "user.bb", "security.c"};
	static const uint32_t all[] = {0, 0, VFS_XATTR_CREATE, VFS_XATTR_REPLACE};
	const char *name = names[rnd_below(&s->rnd, 3)];
	uint64_t id = sim_pick(s, rnd_chance(&s->rnd, 1, 2) ? S_IFREG : S_IFDIR);
	size_t len = (size_t)rnd_below(&s->rnd, rnd_chance(&s->rnd, 1, 4) ? 9000 : 50);
	uint32_t flags = all[rnd_below(&s->rnd, 4)];
	bool set = rnd_chance(&s->rnd, 2, 3);
	uint8_t *p = sim_random_bytes(s, len);
	struct blob *value = blob_new(p, len);
	enum vs_err want, got;

	sim_event(s, "%s %s of %llu, %zu", set ? "setxattr" : "removexattr", name,
		  (unsigned long long)id, len);
	sim_begin(s);
	if (set) {
		want = fsm_setxattr(&s->now, id, name, value, flags);
		got = vfs_setxattr(s->fs, &s->call, id, sim_text(name), bytes_of(p, len), flags);
	} else {
		want = fsm_removexattr(&s->now, id, name);
		got = vfs_removexattr(s->fs, &s->call, id, sim_text(name));
	}
	(void)sim_end(s, "xattr", want, got);
	blob_drop(value);
	free(p);
}

/* --- what runs in the background, and on request */

/* Every dirty file that may be committed by itself is (all: every one). */
static void background_commits(struct fs_sim *s, bool all)
{
	bool any = false;

	for (int pass = 0; pass < 2; pass++) {
		for (int i = 0; i < FSM_NODES; i++) {
			struct fsm_node *n = &s->now.node[i];
			bool due =
				sim_needs_commit(n) && (all || n->unsure ||
							(n->dirty && !n->replace &&
							 (n->stage != FSM_PENDING || n->append)));
			bool sure = !s->full && !s->mishap && (all || !n->unsure);

			if (!due)
				continue;
			any = true;
			if (pass && sure)
				fsm_commit(n);
			else if (!pass)
				fsm_maybe_commit(n);
		}
		if (any && !pass)
			sim_note(s, true);
	}
}

enum vs_err sim_state(struct fs_sim *s)
{
	struct store_stats st;

	if (env_mem_is_off(s->env))
		return VS_ERR_STOPPED;
	store_stats(s->store, &st);
	return st.stopped;
}

static void op_commit(struct fs_sim *s)
{
	sim_event(s, "commit in the background");
	if (s->full || s->mishap)
		sim_owe(s, 0);
	sim_begin(s);
	background_commits(s, false);
	fs_step(s->fs);
	(void)sim_end(s, "commit", VS_OK, sim_state(s));
}

void sim_op_sync(struct fs_sim *s)
{
	uint64_t last;
	enum vs_err got;

	sim_event(s, "sync");
	if (s->full || s->mishap)
		sim_owe(s, 0);
	sim_begin(s);
	background_commits(s, true);
	got = fs_sync(s->fs);
	if (got && vs_err_class(got) != VS_CLASS_FATAL && (s->full || s->mishap)) {
		sim_note(s, false);
		return;
	}
	last = s->dead || env_mem_is_off(s->env) ? 0 : store_last_index(s->store);
	if (sim_end(s, "sync", VS_OK, got) == SIM_DONE)
		sim_sync(s, last, s->full || s->mishap ? 0 : s->number);
}

static void op_maintain(struct fs_sim *s)
{
	struct store_gc_result r = {0};
	uint32_t what = (uint32_t)rnd_below(&s->rnd, 4);
	enum vs_err got = VS_OK;

	sim_event(s, "maintain %u", what);
	sim_begin(s);
	if (what == 0)
		replica_step_follow(s->replica);
	else if (what == 1)
		for (int i = 0; i < 10 && replica_step_maintain(s->replica); i++)
			;
	else if (what == 2)
		got = store_checkpoint(s->store, NULL);
	else
		got = store_gc(s->store, NULL, &r);
	if (!got)
		got = sim_state(s);
	if (r.leaked_chunks)
		sim_wrong(s, "F85: %llu chunks leaked", (unsigned long long)r.leaked_chunks);
	(void)sim_end(s, "maintain", VS_OK, got);
}

static void op_check(struct fs_sim *s)
{
	if (!s->mishap)
		sim_check_now(s);
}

static const struct {
	void (*run)(struct fs_sim *s);
	uint32_t weight;
} ops[] = {
	{sim_op_create, 12}, {sim_op_open, 10}, {sim_op_close, 14}, {sim_op_fsync, 5},
	{sim_op_write, 24},  {sim_op_read, 8},  {sim_op_resize, 5}, {sim_op_allocate, 4},
	{sim_op_copy, 4},    {sim_op_seek, 2},  {op_make, 8},       {op_remove, 8},
	{op_link, 3},        {op_rename, 10},   {op_forget, 4},     {op_setattr, 4},
	{op_xattr, 5},       {op_commit, 3},    {sim_op_sync, 1},   {op_maintain, 6},
	{op_check, 2},
};
enum { OPS = sizeof ops / sizeof *ops };

void sim_weights(struct fs_sim *s, struct rnd *r)
{
	static const uint32_t times[] = {0, 1, 4, 4, 4, 12};

	for (int i = 0; i < OPS; i++)
		s->weight[i] = ops[i].weight * times[rnd_below(r, 6)] + (i < 5);
}

void sim_operation(struct fs_sim *s)
{
	uint64_t all = 0, at;
	int i = 0;

	for (int n = 0; n < OPS; n++)
		all += s->weight[n];
	at = rnd_below(&s->rnd, all);
	while (at >= s->weight[i])
		at -= s->weight[i++];
	ops[i].run(s);
}

/* --- the end */

static void expect(struct fs_sim *s, const char *what, uint64_t have, uint64_t want)
{
	if (have != want)
		sim_wrong(s, "all files deleted, and there are %llu %s", (unsigned long long)have,
			  what);
}

struct first_entry {
	struct vfs_dirent d;
	char name[KEY_NAME_MAX];
};

static bool take_first(void *arg, const struct vfs_dirent *d)
{
	struct first_entry *f = arg;

	f->d = *d;
	f->d.name.p = memcpy(f->name, d->name.p, d->name.len);
	return false;
}

/* The only copy of an interrupted file does not expire. */
static enum vs_err delete_recovered(struct fs_sim *s, uint64_t dir)
{
	for (;;) {
		struct first_entry f = {.d.id = 0};
		enum vs_err err = vfs_readdir(s->fs, dir, 2, NULL, false, take_first, &f);
		const bool is_dir = f.d.type == S_IFDIR >> 12;

		if (!err && is_dir)
			err = delete_recovered(s, f.d.id);
		if (!err && f.d.id)
			err = (is_dir ? vfs_rmdir : vfs_unlink)(s->fs, &(struct vfs_call){0}, dir,
								f.d.name);
		if (err || !f.d.id)
			return err;
		vfs_forget(s->fs, f.d.id);
	}
}

void sim_delete_all(struct fs_sim *s)
{
	struct store_gc_result r;
	struct store_stats st;

	for (int rounds = 0; rounds < FSM_NAMES; rounds++) {
		for (int i = 0; i < FSM_NAMES; i++) {
			struct fsm_name at = s->now.name[i];
			bool dir = at.name && S_ISDIR(fsm_node(&s->now, at.id)->mode);
			enum vs_err want, got;

			if (!at.name || (dir && fsm_entries(&s->now, at.id)))
				continue;
			sim_begin(s);
			want = (dir ? fsm_rmdir : fsm_unlink)(&s->now, at.dir, at.name);
			got = (dir ? vfs_rmdir : vfs_unlink)(s->fs, &s->call, at.dir,
							     sim_text(at.name));
			(void)sim_end(s, "delete", want, got);
			if (s->steps > SIM_STEPS - 8)
				sim_sync(s, store_last_index(s->store), 0);
		}
	}
	for (int i = 0; i < FSM_XATTRS; i++) {
		struct fsm_xattr x = fsm_node(&s->now, OBJECT_ROOT)->xattr[i];

		sim_begin(s);
		if (x.value)
			(void)sim_end(s, "removexattr",
				      fsm_removexattr(&s->now, OBJECT_ROOT, x.name),
				      vfs_removexattr(s->fs, &s->call, OBJECT_ROOT,
						      sim_text(x.name)));
	}
	fs_step(s->fs); /* entries of /.recovered age from when they are seen */
	env_mem_advance(s->env, (SIM_RECOVERED_S + 1) * UINT64_C(1000000000));
	fs_step(s->fs);
	if (delete_recovered(s, OBJECT_RECOVERED_ROOT))
		sim_wrong(s, "/.recovered cannot be emptied, and no fault");
	fs_step(s->fs);
	if (store_gc(s->store, NULL, &r))
		sim_wrong(s, "gc fails, and no fault");
	store_stats(s->store, &st);
	expect(s, "leaked chunks", r.leaked_chunks, 0);
	expect(s, "objects", st.objects, sim_saved_objects(s) ? 2 : 1);
	expect(s, "chunks", st.chunks, 0);
	expect(s, "live bytes", st.live_bytes, 0);
	expect(s, "contents to collect", st.garbage_contents, 0);
	sim_note(s, false);
}
