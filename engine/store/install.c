#include "engine/store/install.h"

#include "engine/base/assert.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAME_MAX_LEN 64u

static const char *const files[] = {"segments.0", "segments.1", "tree", "super"};
#define FILES (sizeof files / sizeof *files)

/* --- the env of the place: another one's, under other names --- */

struct place {
	struct env env;
	struct env_ops ops; /* the top's, but for names */
	struct env *top;
};

static struct place *place_of(struct env *e)
{
	return (struct place *)e;
}

/* Where a file of the new store is as long as it is not in its place. */
static const char *within(const char *name, char out[NAME_MAX_LEN])
{
	const char *slash = strchr(name, '/');
	int n;

	vs_assert(!slash || !strncmp(name, "log/", 4));
	n = snprintf(out, NAME_MAX_LEN, "%s/%s", slash ? INSTALL_LOG : INSTALL_DIR,
		     slash ? slash + 1 : name);
	vs_assert(n > 0 && (unsigned)n < NAME_MAX_LEN);
	return out;
}

static const char *dir_within(const char *dir)
{
	vs_assert(!*dir || !strcmp(dir, "log"));
	return *dir ? INSTALL_LOG : INSTALL_DIR;
}

static enum vs_err place_open(struct env *e, const char *name, int flags, struct env_file **out)
{
	char at[NAME_MAX_LEN];
	struct env *top = place_of(e)->top;

	/* there is no place within a place */
	if (!strncmp(name, INSTALL_DIR "/", sizeof INSTALL_DIR))
		return VS_ERR_NOENT;
	return top->ops->open(top, within(name, at), flags, out);
}

static enum vs_err place_unlink(struct env *e, const char *name)
{
	char at[NAME_MAX_LEN];
	struct env *top = place_of(e)->top;

	return top->ops->unlink(top, within(name, at));
}

static enum vs_err place_rename(struct env *e, const char *from, const char *to)
{
	char a[NAME_MAX_LEN], b[NAME_MAX_LEN];
	struct env *top = place_of(e)->top;

	return top->ops->rename(top, within(from, a), within(to, b));
}

static enum vs_err place_mkdir(struct env *e, const char *name)
{
	struct env *top = place_of(e)->top;

	return top->ops->mkdir(top, dir_within(name));
}

static enum vs_err place_dir_sync(struct env *e, const char *dir)
{
	struct env *top = place_of(e)->top;
	enum vs_err err = top->ops->dir_sync(top, dir_within(dir));

	/* the directories themselves are names of the top */
	return err || *dir ? err : top->ops->dir_sync(top, "");
}

static enum vs_err place_list(struct env *e, const char *dir,
			      enum vs_err (*each)(void *arg, const char *name), void *arg)
{
	struct env *top = place_of(e)->top;

	return top->ops->list(top, dir_within(dir), each, arg);
}

/* Who works here has the lock of the store beside. */
static enum vs_err place_lock(struct env *e, const char *name)
{
	(void)e;
	(void)name;
	return VS_OK;
}

static void place_unlock(struct env *e)
{
	(void)e;
}

static enum vs_err place_space(struct env *e, struct env_space *out)
{
	struct env *top = place_of(e)->top;

	return top->ops->space(top, out);
}

static uint64_t place_now_mono_ns(struct env *e)
{
	struct env *top = place_of(e)->top;

	return top->ops->now_mono_ns(top);
}

static uint64_t place_now_real_ns(struct env *e)
{
	struct env *top = place_of(e)->top;

	return top->ops->now_real_ns(top);
}

static void place_random(struct env *e, void *buf, size_t len)
{
	struct env *top = place_of(e)->top;

	top->ops->random(top, buf, len);
}

/* --- removing and moving --- */

static enum vs_err unlink_if_there(struct env *e, const char *name)
{
	enum vs_err err = e->ops->unlink(e, name);

	return err == VS_ERR_NOENT ? VS_OK : err;
}

struct walk {
	struct env *env;
	const char *dir, *to; /* to NULL: remove */
	uint32_t count;
};

static enum vs_err walk_one(void *arg, const char *name)
{
	struct walk *w = arg;
	char from[2 * NAME_MAX_LEN], to[2 * NAME_MAX_LEN];

	if (snprintf(from, sizeof from, "%s/%s", w->dir, name) >= (int)NAME_MAX_LEN)
		return VS_ERR_NOT_STORE;
	w->count++;
	if (!w->to)
		return w->env->ops->unlink(w->env, from);
	(void)snprintf(to, sizeof to, "%s/%s", w->to, name);
	return w->env->ops->rename(w->env, from, to);
}

/* Remove all files of dir, or move them to another one; durably. */
static enum vs_err walk(struct env *e, const char *dir, const char *to)
{
	struct walk w = {e, dir, to, 0};
	enum vs_err err = VS_OK;

	/* a listing need not be complete while names go away */
	do {
		w.count = 0;
		err = e->ops->list(e, dir, walk_one, &w);
	} while (!err && w.count);
	if (err == VS_ERR_NOENT)
		return VS_OK;
	if (!err && to)
		err = e->ops->dir_sync(e, to);
	return err ? err : e->ops->dir_sync(e, dir);
}

/* --- a new store --- */

enum vs_err install_begin(struct env *top, struct env **out)
{
	struct place *p = calloc(1, sizeof *p);
	enum vs_err err;

	if (!p)
		return VS_ERR_NOMEM;
	p->top = top;
	p->env = *top;
	p->ops = *top->ops;
	p->ops.is_missing = NULL;
	/* A store that is being built can be given up. */
	p->ops.shortage = NULL;
	p->ops.is_waiting = NULL;
	p->ops.again = NULL;
	p->ops.open = place_open;
	p->ops.unlink = place_unlink;
	p->ops.rename = place_rename;
	p->ops.mkdir = place_mkdir;
	p->ops.dir_sync = place_dir_sync;
	p->ops.list = place_list;
	p->ops.lock = place_lock;
	p->ops.unlock = place_unlock;
	p->ops.space = place_space;
	p->ops.now_mono_ns = place_now_mono_ns;
	p->ops.now_real_ns = place_now_real_ns;
	p->ops.random = place_random;
	p->env.ops = &p->ops;
	err = top->ops->mkdir(top, INSTALL_DIR);
	if (!err)
		err = top->ops->dir_sync(top, "");
	if (err)
		free(p);
	else
		*out = &p->env;
	return err;
}

enum vs_err install_discard(struct env *top)
{
	/* the mark goes first: what follows is no complete store any more */
	enum vs_err err = unlink_if_there(top, INSTALL_DIR "/" INSTALL_MARK);

	if (!err)
		err = unlink_if_there(top, INSTALL_DIR "/" INSTALL_REUSING);
	if (!err)
		err = top->ops->dir_sync(top, INSTALL_DIR);
	if (!err)
		err = walk(top, INSTALL_LOG, NULL);
	if (!err)
		err = walk(top, INSTALL_DIR, NULL);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

void install_close(struct env *e)
{
	free(e);
}

static enum vs_err set_mark(struct env *e, const char *mark)
{
	struct env_file *f;
	enum vs_err err = e->ops->open(e, mark, ENV_WRITE | ENV_CREATE, &f);

	if (err)
		return err;
	err = e->ops->sync(f);
	e->ops->close(f);
	return err ? err : e->ops->dir_sync(e, "");
}

enum vs_err install_complete(struct env *e)
{
	return set_mark(e, INSTALL_MARK);
}

enum vs_err install_complete_reusing(struct env *e)
{
	return set_mark(e, INSTALL_REUSING);
}

/* --- the switch --- */

/* VS_ERR_NOENT: it does not.  Any other error leaves open which store counts. */
static enum vs_err exists(struct env *e, const char *name)
{
	struct env_file *f;
	enum vs_err err = e->ops->open(e, name, ENV_READ, &f);

	if (!err)
		e->ops->close(f);
	return err;
}

bool install_pending(struct env *top)
{
	return !exists(top, INSTALL_DIR "/" INSTALL_MARK) ||
	       !exists(top, INSTALL_DIR "/" INSTALL_REUSING) ||
	       !exists(top, INSTALL_DIR "/" INSTALL_MOVING);
}

static enum vs_err delete_old(struct env *top, bool keeps_segments)
{
	/* The superblock goes first, so that a crash cannot leave a store that lacks only its
	 * votes. */
	enum vs_err err = unlink_if_there(top, "super");

	if (!err)
		err = top->ops->dir_sync(top, "");
	if (!err && !keeps_segments)
		err = walk(top, "log", NULL);
	for (size_t i = 0; !err && i < FILES; i++)
		err = unlink_if_there(top, files[i]);
	return err ? err : top->ops->dir_sync(top, "");
}

enum vs_err install_delete_old(struct env *top)
{
	return delete_old(top, false);
}

/* The old store is gone; the mark then says that what is in the top is the new one's. */
static enum vs_err begin_moving(struct env *top, const char *mark)
{
	const enum vs_err err = top->ops->rename(top, mark, INSTALL_DIR "/" INSTALL_MOVING);

	return err ? err : top->ops->dir_sync(top, INSTALL_DIR);
}

static enum vs_err remove_old(struct env *top)
{
	const enum vs_err err = delete_old(top, false);

	return err ? err : begin_moving(top, INSTALL_DIR "/" INSTALL_MARK);
}

static enum vs_err remove_old_metadata(struct env *top)
{
	const enum vs_err err = delete_old(top, true);

	return err ? err : begin_moving(top, INSTALL_DIR "/" INSTALL_REUSING);
}

static enum vs_err move_up(struct env *top)
{
	enum vs_err err = top->ops->mkdir(top, "log");

	if (!err)
		err = walk(top, INSTALL_LOG, "log");
	for (size_t i = 0; !err && i < FILES; i++) {
		char from[NAME_MAX_LEN];

		err = top->ops->rename(top, within(files[i], from), files[i]);
		/* it was moved before a crash */
		if (err == VS_ERR_NOENT)
			err = VS_OK;
	}
	if (!err)
		err = top->ops->dir_sync(top, "");
	if (!err)
		err = top->ops->unlink(top, INSTALL_DIR "/" INSTALL_MOVING);
	return err ? err : top->ops->dir_sync(top, INSTALL_DIR);
}

static enum vs_err if_marked(struct env *top, const char *mark,
			     enum vs_err (*step)(struct env *top))
{
	enum vs_err err = exists(top, mark);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	/* After kill -9 the mark may be unsynced, and a power loss would take it back (F66). */
	err = top->ops->dir_sync(top, INSTALL_DIR);
	return err ? err : step(top);
}

enum vs_err install_switch(struct env *top)
{
	enum vs_err err = if_marked(top, INSTALL_DIR "/" INSTALL_MARK, remove_old);

	if (!err)
		err = if_marked(top, INSTALL_DIR "/" INSTALL_REUSING, remove_old_metadata);
	return err ? err : if_marked(top, INSTALL_DIR "/" INSTALL_MOVING, move_up);
}
