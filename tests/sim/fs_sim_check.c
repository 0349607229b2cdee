/* fs_sim_check: reads the whole tree, as a user would, and compares it with the model. */
#include "tests/sim/fs_sim_int.h"

#include "engine/base/assert.h"
#include "tests/lib/alloc_sure.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

enum { NAMES = 12 };

/* Few names, so that clients meet; one of the longest, and one too long. */
static const char *name_at(uint32_t i)
{
	static char longest[KEY_NAME_MAX + 1], too_long[KEY_NAME_MAX + 2];
	static const char *const names[NAMES] = {"a", "b", "c", "d", "e",     "f",
						 "g", "h", "i", "j", longest, too_long};

	memset(longest, 'x', KEY_NAME_MAX);
	memset(too_long, 'y', KEY_NAME_MAX + 1);
	return names[i];
}

const char *sim_name(struct fs_sim *s)
{
	if (rnd_chance(&s->rnd, 1, 40))
		return name_at(NAMES - 1 - (uint32_t)rnd_below(&s->rnd, 2));
	return name_at((uint32_t)rnd_below(&s->rnd, NAMES - 2));
}

struct listing {
	struct fs_sim *s;
	struct fsm *m;
	uint64_t dir;
	uint32_t count;
};

static bool take(void *arg, const struct vfs_dirent *d)
{
	struct listing *l = arg;
	const char *name = NULL;

	if (d->off <= 2)
		return true;
	for (uint32_t i = 0; i < NAMES; i++)
		if (strlen(name_at(i)) == d->name.len &&
		    !memcmp(name_at(i), d->name.p, d->name.len))
			name = name_at(i);
	if (!name || l->count == FSM_NAMES || fsm_name(l->m, l->dir, name))
		return sim_wrong(l->s, "directory %llu lists a name nobody made, or one twice",
				 (unsigned long long)l->dir);
	for (int i = 0; i < FSM_NAMES; i++) {
		if (!l->m->name[i].name) {
			l->m->name[i] = (struct fsm_name){l->dir, d->id, name};
			break;
		}
	}
	l->count++;
	return true;
}

static enum vs_err load_xattrs(struct fs_sim *s, struct fsm_node *n)
{
	static const char *const names[] = {"user.a", "user.bb", "security.c"};
	char list[256], buf[10000];
	size_t len = 0, listed = 0;
	enum vs_err err = vfs_listxattr(s->fs, n->id, true, list, sizeof list, &listed);

	for (int i = 0; i < 3 && !err; i++) {
		err = vfs_getxattr(s->fs, n->id, bytes_of(names[i], strlen(names[i])), buf,
				   sizeof buf, &len);
		if (err == VS_ERR_NODATA) {
			err = VS_OK;
			continue;
		}
		if (!err)
			n->xattr[i] = (struct fsm_xattr){names[i], blob_new(buf, len)};
		listed -= strlen(names[i]) + 1;
	}
	if (!err && listed)
		sim_wrong(s, "object %llu: listxattr and getxattr differ",
			  (unsigned long long)n->id);
	return err;
}

static enum vs_err load_bytes(struct fs_sim *s, struct fsm_node *n, uint64_t size)
{
	uint8_t *buf = alloc_sure(SIM_FILE_MAX * 2);
	struct vfs_call c = {0};
	struct vfs_handle *h;
	size_t got = 0;
	enum vs_err err;

	if (S_ISLNK(n->mode)) {
		err = vfs_readlink(s->fs, n->id, (char *)buf);
		got = err ? 0 : strlen((char *)buf);
	} else {
		err = vfs_open(s->fs, &c, n->id, VFS_OPEN_NOATIME, &h);
		if (!err) {
			err = vfs_read(s->fs, h, 0, buf, SIM_FILE_MAX * 2, &got);
			vfs_release(s->fs, h);
		}
	}
	if (!err && got != size)
		sim_wrong(s, "object %llu: size %llu, and %zu bytes come",
			  (unsigned long long)n->id, (unsigned long long)size, got);
	n->data = err ? NULL : blob_new(buf, got);
	free(buf);
	return err;
}

static enum vs_err load_node(struct fs_sim *s, struct fsm *m, uint64_t id)
{
	struct fsm_node *n = fsm_node(m, id);
	struct listing l = {s, m, id, 0};
	struct vfs_attr a;
	struct replica_ids end;
	enum vs_err err = vfs_getattr(s->fs, id, &a);

	for (int i = 0; i < FSM_NODES && !n; i++)
		if (!m->node[i].id)
			n = &m->node[i];
	if (err || !n)
		return err ? err : VS_ERR_INTERNAL;
	n->id = id;
	n->mode = a.mode;
	n->uid = a.uid;
	n->gid = a.gid;
	n->nlink = (uint32_t)a.nlink;
	err = load_xattrs(s, n);
	if (!err && S_ISDIR(a.mode)) {
		err = vfs_dir_end(s->fs, id, &end);
		if (!err)
			err = vfs_readdir(s->fs, id, 0, &end, false, take, &l);
		if (!err && l.count != a.size)
			sim_wrong(s, "directory %llu: %u entries, size %llu",
				  (unsigned long long)id, l.count, (unsigned long long)a.size);
	} else if (!err && (S_ISREG(a.mode) || S_ISLNK(a.mode))) {
		n->mtime_ns = S_ISREG(a.mode) ? a.mtime_ns : 0;
		err = load_bytes(s, n, a.size);
	}
	return err;
}

bool sim_load(struct fs_sim *s, struct fsm *m, enum vs_err *err)
{
	fsm_init(m);
	*err = load_node(s, m, OBJECT_ROOT);
	/* names are added behind the one looked at, or before it: until nothing is new */
	for (bool more = true; more && !*err && !s->failed;) {
		more = false;
		for (int i = 0; i < FSM_NAMES && !*err && !s->failed; i++) {
			if (!m->name[i].name || fsm_node(m, m->name[i].id))
				continue;
			*err = load_node(s, m, m->name[i].id);
			more = true;
		}
	}
	return !*err && !s->failed;
}

/* What the system counts is what there is, and within its bounds (P8). */
static void check_figures(struct fs_sim *s)
{
	uint64_t handles = 0, nodes = sim_saved_objects(s);
	struct store_stats st;
	struct vfs_statfs df;
	struct fs_stats f;

	for (int i = 0; i < SIM_HANDLES; i++)
		handles += s->handle[i].h != NULL;
	for (int i = 0; i < FSM_NODES; i++)
		nodes += s->now.node[i].id != 0;
	fs_stats(s->fs, &f);
	store_stats(s->store, &st);
	if (f.open_files != handles)
		sim_wrong(s, "%llu handles are open, and %llu counted", (unsigned long long)handles,
			  (unsigned long long)f.open_files);
	if (st.objects != nodes)
		sim_wrong(s, "there are %llu objects, and %llu counted", (unsigned long long)nodes,
			  (unsigned long long)st.objects);
	if (f.dirty_bytes > f.dirty_limit_bytes + SIM_FILE_MAX)
		sim_wrong(s, "P8: %llu bytes are dirty", (unsigned long long)f.dirty_bytes);
	if (vfs_statfs(s->fs, &df) || df.free_bytes > df.total_bytes ||
	    df.files - df.free_files != nodes)
		sim_wrong(s, "df does not add up");
}

void sim_check_tree(struct fs_sim *s)
{
	char why[200];
	struct fsm have;
	enum vs_err err;

	if (!sim_load(s, &have, &err))
		sim_wrong(s, "the tree cannot be read: %s", vs_err_name(err));
	else if (!fsm_is_now(&s->now, &have, why, sizeof why))
		sim_wrong(s, "the tree is not as it should be: %s", why);
	fsm_fini(&have);
}

void sim_check_now(struct fs_sim *s)
{
	sim_begin(s);
	sim_check_tree(s);
	check_figures(s);
	sim_note(s, false);
}

static bool damage(enum vs_err err)
{
	return vs_err_class(err) == VS_CLASS_DAMAGE;
}

void sim_check_damaged(struct fs_sim *s)
{
	for (int i = 0; i < FSM_NAMES && !s->failed; i++) {
		const struct fsm_name *at = &s->now.name[i];
		const struct fsm_node *want = at->name ? fsm_node(&s->now, at->id) : NULL;
		struct fsm_node have = {.id = at->id};
		struct vfs_attr a;
		enum vs_err err;

		if (!want)
			continue;
		err = vfs_lookup(s->fs, at->dir, sim_text(at->name), &a);
		if (damage(err))
			continue;
		if (err || a.id != at->id || a.mode != want->mode)
			sim_wrong(s, "P5: a damaged disk gives a wrong name or mode: %s",
				  vs_err_name(err));
		if (!want->data)
			continue;
		have.mode = a.mode;
		err = load_bytes(s, &have, blob_len(want->data));
		if (err ? !damage(err) : !blob_same(want->data, have.data))
			sim_wrong(s, "P5: a damaged disk gives wrong bytes: %s", vs_err_name(err));
		blob_drop(have.data);
	}
}
