#include "engine/base/env_overlay.h"

#include "engine/base/array.h"
#include "engine/base/assert.h"
#include "engine/base/checksum.h"
#include "engine/base/hash.h"
#include "engine/base/thread.h"

#include <stdlib.h>
#include <string.h>

#define BLOCK 4096u
#define LEAF 1024u /* blocks per leaf of the block table */
#define NAME_MAX_LEN 255u

/* A name as it is now: a file, or (gone) none where below has one. */
struct node {
	struct hash_link link;
	struct node *next;
	char name[NAME_MAX_LEN + 1];
	bool gone;
	uint64_t size;
	struct env_file *below; /* NULL: not there, or not open now */
	uint32_t opens;         /* without any, below is closed: a store has many files */
	uint64_t below_size;    /* how much of it still shows */
	uint8_t ***leaf;        /* changed blocks: leaf[i / LEAF][i % LEAF] */
	uint64_t leaves;
};

struct env_overlay {
	struct env env;
	struct env *below;
	bool locked;
	struct mutex mutex; /* all nodes; held across reads below, which is slow and simple */
	struct node *nodes;
	struct hash by_name; /* the same nodes */
};

struct env_file {
	struct env_overlay *o;
	struct node *n;
};

static const uint8_t zeros[BLOCK];

static struct env_overlay *self(struct env *e)
{
	return (struct env_overlay *)(void *)e;
}

/* --- names --- */

static uint64_t key_of(const char *name)
{
	return checksum_xxh3(name, strlen(name));
}

static struct node *find(struct env_overlay *o, const char *name)
{
	struct node *n = hash_find(&o->by_name, key_of(name));

	while (n && strcmp(n->name, name) != 0)
		n = hash_find_next(&n->link);
	return n;
}

/* The node of name, made from what is below when it is asked for first.  below may be absent. */
static enum vs_err node_of(struct env_overlay *o, const char *name, struct node **out)
{
	const struct env_ops *ops = o->below->ops;
	struct node *n = find(o, name);
	enum vs_err err;

	if (n) {
		*out = n;
		return VS_OK;
	}
	if (strlen(name) > NAME_MAX_LEN)
		return VS_ERR_NAMETOOLONG;
	n = calloc(1, sizeof *n);
	if (!n)
		return VS_ERR_NOMEM;
	memcpy(n->name, name, strlen(name) + 1);
	err = ops->open(o->below, name, ENV_READ, &n->below);
	if (err == VS_ERR_NOENT) {
		n->below = NULL;
		n->gone = true;
		err = VS_OK;
	} else if (!err) {
		err = ops->size(n->below, &n->below_size);
		if (err)
			ops->close(n->below);
	}
	if (err) {
		free(n);
		return err;
	}
	if (n->below)
		ops->close(n->below);
	n->below = NULL;
	n->size = n->below_size;
	n->next = o->nodes;
	o->nodes = n;
	hash_add(&o->by_name, &n->link, key_of(name));
	*out = n;
	return VS_OK;
}

/* Forget the changed blocks from block `from` on. */
static void drop_blocks(struct node *n, uint64_t from)
{
	for (uint64_t i = from / LEAF; i < n->leaves; i++) {
		for (uint32_t j = 0; n->leaf[i] && j < LEAF; j++) {
			if (i * LEAF + j < from)
				continue;
			if (n->leaf[i][j] != zeros)
				free(n->leaf[i][j]);
			n->leaf[i][j] = NULL;
		}
	}
}

static void empty(struct node *n)
{
	drop_blocks(n, 0);
	n->below_size = n->size = 0;
}

static enum vs_err overlay_open(struct env *e, const char *name, int flags, struct env_file **out)
{
	struct env_overlay *o = self(e);
	struct env_file *f = malloc(sizeof *f);
	struct node *n;
	enum vs_err err;

	if (!f)
		return VS_ERR_NOMEM;
	mutex_lock(&o->mutex);
	err = node_of(o, name, &n);
	if (!err && n->gone && !(flags & ENV_CREATE))
		err = VS_ERR_NOENT;
	else if (!err && !n->gone && flags & ENV_EXCL)
		err = VS_ERR_EXIST;
	if (!err && n->below_size && !n->below)
		err = o->below->ops->open(o->below, name, ENV_READ, &n->below);
	if (!err) {
		n->gone = false;
		n->opens++;
	}
	mutex_unlock(&o->mutex);
	if (err) {
		free(f);
		return err;
	}
	*f = (struct env_file){o, n};
	*out = f;
	return VS_OK;
}

static void overlay_close(struct env_file *f)
{
	struct env_overlay *o = f ? f->o : NULL;

	if (!f)
		return;
	mutex_lock(&o->mutex);
	if (!--f->n->opens && f->n->below) {
		o->below->ops->close(f->n->below);
		f->n->below = NULL;
	}
	mutex_unlock(&o->mutex);
	free(f);
}

/* An unlinked file that is open keeps its node and loses its contents: the store never does that.
 */
static enum vs_err overlay_unlink(struct env *e, const char *name)
{
	struct env_overlay *o = self(e);
	struct node *n;
	enum vs_err err;

	mutex_lock(&o->mutex);
	err = node_of(o, name, &n);
	if (!err && n->gone)
		err = VS_ERR_NOENT;
	if (!err) {
		empty(n);
		n->gone = true;
	}
	mutex_unlock(&o->mutex);
	return err;
}

static enum vs_err overlay_rename(struct env *e, const char *from, const char *to)
{
	(void)e;
	(void)from;
	(void)to;
	return VS_ERR_NOTSUP; /* the store renames nothing */
}

static enum vs_err overlay_mkdir(struct env *e, const char *name)
{
	(void)e;
	(void)name;
	return VS_OK;
}

static enum vs_err overlay_dir_sync(struct env *e, const char *dir)
{
	(void)e;
	(void)dir;
	return VS_OK;
}

struct listing {
	struct env_overlay *o;
	const char *dir;
	enum vs_err (*each)(void *arg, const char *name);
	void *arg;
};

/* A name below, unless it was seen here (then overlay_list has it). */
static enum vs_err list_one(void *arg, const char *name)
{
	struct listing *l = arg;
	char path[2 * NAME_MAX_LEN + 2] = "";
	bool seen;

	if (strlen(name) + strlen(l->dir) + 1 > NAME_MAX_LEN)
		return VS_OK;
	if (l->dir[0]) {
		memcpy(path, l->dir, strlen(l->dir));
		path[strlen(l->dir)] = '/';
	}
	memcpy(path + strlen(path), name, strlen(name) + 1);
	mutex_lock(&l->o->mutex);
	seen = find(l->o, path) != NULL;
	mutex_unlock(&l->o->mutex);
	return seen ? VS_OK : l->each(l->arg, name);
}

/* The name of a node within dir; NULL when it is elsewhere. */
static const char *name_in(const struct node *n, const char *dir)
{
	size_t len = strlen(dir);
	const char *slash = strchr(n->name, '/');

	if (!len)
		return slash ? NULL : n->name;
	return !strncmp(n->name, dir, len) && n->name[len] == '/' ? n->name + len + 1 : NULL;
}

static enum vs_err overlay_list(struct env *e, const char *dir,
				enum vs_err (*each)(void *arg, const char *name), void *arg)
{
	struct env_overlay *o = self(e);
	struct listing l = {o, dir, each, arg};
	enum vs_err err = o->below->ops->list(o->below, dir, list_one, &l);
	struct node *n;

	if (err == VS_ERR_NOENT)
		err = VS_OK;
	mutex_lock(&o->mutex);
	n = o->nodes;
	mutex_unlock(&o->mutex);
	/* nodes are only ever put in front: what each does to them does not matter here */
	for (; n && !err; n = n->next) {
		const char *name = name_in(n, dir);

		if (name && !n->gone)
			err = each(arg, name);
	}
	return err;
}

/* --- contents --- */

static enum vs_err read_below(struct env_file *f, uint8_t *to, size_t len, uint64_t off)
{
	struct node *n = f->n;
	size_t got = 0, want = off < n->below_size ? n->below_size - off : 0;
	enum vs_err err = VS_OK;

	want = want < len ? want : len;
	if (want)
		err = f->o->below->ops->pread(n->below, to, want, off, &got);
	memset(to + got, 0, len - got);
	return err;
}

static uint8_t *changed(const struct node *n, uint64_t block)
{
	return block / LEAF < n->leaves && n->leaf[block / LEAF]
		       ? n->leaf[block / LEAF][block % LEAF]
		       : NULL;
}

static enum vs_err overlay_pread(struct env_file *f, void *buf, size_t len, uint64_t off,
				 size_t *got)
{
	uint8_t *to = buf;
	enum vs_err err = VS_OK;
	size_t done = 0;

	mutex_lock(&f->o->mutex);
	if (off >= f->n->size)
		len = 0;
	else if (len > f->n->size - off)
		len = f->n->size - off;
	while (done < len && !err) {
		uint64_t at = off + done;
		uint32_t in = at % BLOCK;
		size_t n = BLOCK - in < len - done ? BLOCK - in : len - done;
		const uint8_t *b = changed(f->n, at / BLOCK);

		if (b) {
			memcpy(to + done, b + in, n);
		} else {
			/* as far as nothing was changed, in one piece */
			while (done + n < len && !changed(f->n, (at + n) / BLOCK))
				n += BLOCK < len - done - n ? BLOCK : len - done - n;
			err = read_below(f, to + done, n, at);
		}
		done += n;
	}
	mutex_unlock(&f->o->mutex);
	*got = done;
	return err;
}

/* The place of a block in the table. */
static uint8_t **slot_of(struct node *n, uint64_t block)
{
	uint64_t i = block / LEAF, added = n->leaves;

	if (!array_reserve(n->leaf, n->leaves, i + 1))
		return NULL;
	while (added < n->leaves)
		n->leaf[added++] = NULL;
	if (!n->leaf[i])
		n->leaf[i] = calloc(LEAF, sizeof(uint8_t *));
	return n->leaf[i] ? &n->leaf[i][block % LEAF] : NULL;
}

/* Write within one block. */
static enum vs_err write_block(struct env_file *f, const uint8_t *from, uint32_t len, uint64_t off)
{
	uint8_t **slot = slot_of(f->n, off / BLOCK), *b;
	enum vs_err err = VS_OK;

	if (!slot)
		return VS_ERR_NOMEM;
	/* files that are filled with zeros would take all memory */
	if (len == BLOCK && !memcmp(from, zeros, BLOCK)) {
		if (*slot != zeros)
			free(*slot);
		*slot = (uint8_t *)(uintptr_t)zeros;
		return VS_OK;
	}
	b = *slot == zeros ? NULL : *slot;
	if (!b) {
		b = calloc(1, BLOCK);
		if (!b)
			return VS_ERR_NOMEM;
		if (!*slot && len < BLOCK)
			err = read_below(f, b, BLOCK, off - off % BLOCK);
		*slot = b;
	}
	memcpy(b + off % BLOCK, from, len);
	return err;
}

static enum vs_err overlay_pwritev(struct env_file *f, const struct iovec *iov, int n, uint64_t off)
{
	enum vs_err err = VS_OK;

	mutex_lock(&f->o->mutex);
	for (int i = 0; i < n && !err; i++) {
		const uint8_t *p = iov[i].iov_base;
		size_t left = iov[i].iov_len;

		while (left && !err) {
			uint32_t room = BLOCK - (uint32_t)(off % BLOCK);
			uint32_t len = left < room ? (uint32_t)left : room;

			err = write_block(f, p, len, off);
			p += len;
			left -= len;
			off += len;
		}
	}
	if (off > f->n->size)
		f->n->size = off;
	mutex_unlock(&f->o->mutex);
	return err;
}

static enum vs_err overlay_sync(struct env_file *f)
{
	(void)f;
	return VS_OK;
}

static enum vs_err overlay_allocate(struct env_file *f, uint64_t off, uint64_t len)
{
	mutex_lock(&f->o->mutex);
	if (off + len > f->n->size)
		f->n->size = off + len;
	mutex_unlock(&f->o->mutex);
	return VS_OK;
}

static enum vs_err overlay_truncate(struct env_file *f, uint64_t size)
{
	struct node *n = f->n;
	enum vs_err err = VS_OK;

	mutex_lock(&f->o->mutex);
	if (size < n->size) {
		drop_blocks(n, (size + BLOCK - 1) / BLOCK);
		n->below_size = size < n->below_size ? size : n->below_size;
		/* what is cut off must not come back when the file grows */
		if (size % BLOCK && changed(n, size / BLOCK))
			err = write_block(f, zeros, BLOCK - (uint32_t)(size % BLOCK), size);
	}
	n->size = size;
	mutex_unlock(&f->o->mutex);
	return err;
}

static enum vs_err overlay_size(struct env_file *f, uint64_t *bytes)
{
	mutex_lock(&f->o->mutex);
	*bytes = f->n->size;
	mutex_unlock(&f->o->mutex);
	return VS_OK;
}

/* --- the rest --- */

static enum vs_err overlay_lock(struct env *e, const char *name)
{
	struct env_overlay *o = self(e);
	struct env_file *f;
	enum vs_err err = o->below->ops->open(o->below, name, ENV_READ, &f);

	/* locking would make the file; without one nobody has the store open */
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	o->below->ops->close(f);
	err = o->below->ops->lock(o->below, name);
	o->locked = !err;
	return err == VS_ERR_ROFS ? VS_OK : err;
}

static void overlay_unlock(struct env *e)
{
	struct env_overlay *o = self(e);

	if (o->locked)
		o->below->ops->unlock(o->below);
	o->locked = false;
}

static enum vs_err overlay_space(struct env *e, struct env_space *out)
{
	return self(e)->below->ops->space(self(e)->below, out);
}

static uint64_t overlay_mono(struct env *e)
{
	return self(e)->below->ops->now_mono_ns(self(e)->below);
}

static uint64_t overlay_real(struct env *e)
{
	return self(e)->below->ops->now_real_ns(self(e)->below);
}

static void overlay_random(struct env *e, void *buf, size_t len)
{
	self(e)->below->ops->random(self(e)->below, buf, len);
}

static bool overlay_read_direct(struct env_file *f, void *buf, size_t len, uint64_t off)
{
	(void)f;
	(void)buf;
	(void)len;
	(void)off;
	return false;
}

static void overlay_drop_cache(struct env_file *f)
{
	if (f->n->below)
		f->o->below->ops->drop_cache(f->n->below);
}

static enum vs_err overlay_sync_reread(struct env_file *f)
{
	overlay_drop_cache(f);
	return VS_OK;
}

static enum vs_err overlay_change_id(struct env_file *f, uint64_t *out)
{
	*out = 0;
	return f->n->below ? f->o->below->ops->change_id(f->n->below, out) : VS_OK;
}

static const struct env_ops overlay_ops = {
	.open = overlay_open,
	.close = overlay_close,
	.pread = overlay_pread,
	.read_direct = overlay_read_direct,
	.pwritev = overlay_pwritev,
	.sync = overlay_sync,
	.sync_reread = overlay_sync_reread,
	.drop_cache = overlay_drop_cache,
	.allocate = overlay_allocate,
	.truncate = overlay_truncate,
	.size = overlay_size,
	.change_id = overlay_change_id,
	.unlink = overlay_unlink,
	.rename = overlay_rename,
	.mkdir = overlay_mkdir,
	.dir_sync = overlay_dir_sync,
	.list = overlay_list,
	.lock = overlay_lock,
	.unlock = overlay_unlock,
	.space = overlay_space,
	.now_mono_ns = overlay_mono,
	.now_real_ns = overlay_real,
	.random = overlay_random,
};

enum vs_err env_overlay_open(struct env *below, struct env **out)
{
	struct env_overlay *o = calloc(1, sizeof *o);

	if (!o)
		return VS_ERR_NOMEM;
	o->env.ops = &overlay_ops;
	o->env.files_max = below->files_max;
	o->env.subvolume = below->subvolume;
	o->below = below;
	mutex_init(&o->mutex);
	*out = &o->env;
	return VS_OK;
}

void env_overlay_close(struct env *e)
{
	struct env_overlay *o = e ? self(e) : NULL;
	struct node *n;

	if (!o)
		return;
	overlay_unlock(e);
	hash_fini(&o->by_name);
	while ((n = o->nodes)) {
		o->nodes = n->next;
		empty(n);
		for (uint64_t i = 0; i < n->leaves; i++)
			free(n->leaf[i]);
		free(n->leaf);
		if (n->below)
			o->below->ops->close(n->below);
		free(n);
	}
	mutex_fini(&o->mutex);
	free(o);
}
