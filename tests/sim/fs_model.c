#include "tests/sim/fs_model.h"

#include "engine/base/assert.h"
#include "tests/lib/alloc_sure.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* --- bytes */

struct blob {
	uint32_t refs;
	size_t len;
	uint8_t b[];
};

struct blob *blob_new(const void *p, size_t len)
{
	struct blob *b = alloc_sure(sizeof *b + len);

	b->refs = 1;
	b->len = len;
	if (p)
		memcpy(b->b, p, len);
	else
		memset(b->b, 0, len);
	return b;
}

struct blob *blob_hold(struct blob *b)
{
	if (b)
		b->refs++;
	return b;
}

void blob_drop(struct blob *b)
{
	if (b && !--b->refs)
		free(b);
}

size_t blob_len(const struct blob *b)
{
	return b ? b->len : 0;
}

const uint8_t *blob_bytes(const struct blob *b)
{
	return b->b;
}

struct blob *blob_edit(const struct blob *b, size_t len, uint64_t off, const void *p, size_t n)
{
	struct blob *to = blob_new(NULL, len);

	memcpy(to->b, b->b, b->len < len ? b->len : len);
	vs_assert(off + n <= len);
	if (n && p)
		memcpy(to->b + off, p, n);
	else if (n)
		memset(to->b + off, 0, n);
	return to;
}

bool blob_same(const struct blob *a, const struct blob *b)
{
	return a == b || (a && b && a->len == b->len && !memcmp(a->b, b->b, a->len));
}

/* --- the whole */

static void node_hold(struct fsm_node *n)
{
	blob_hold(n->data);
	blob_hold(n->kept);
	for (uint32_t i = 0; i < n->also_count; i++)
		blob_hold(n->also[i]);
	for (int i = 0; i < FSM_XATTRS; i++)
		blob_hold(n->xattr[i].value);
}

static void forget_also(struct fsm_node *n)
{
	while (n->also_count)
		blob_drop(n->also[--n->also_count]);
}

static void node_fini(struct fsm_node *n)
{
	forget_also(n);
	blob_drop(n->data);
	blob_drop(n->kept);
	for (int i = 0; i < FSM_XATTRS; i++)
		blob_drop(n->xattr[i].value);
	memset(n, 0, sizeof *n);
}

void fsm_init(struct fsm *m)
{
	memset(m, 0, sizeof *m);
	m->node[0].id = OBJECT_ROOT;
	m->node[0].mode = S_IFDIR | 0755;
	m->node[0].nlink = 2;
}

void fsm_copy(struct fsm *to, const struct fsm *from)
{
	*to = *from;
	for (int i = 0; i < FSM_NODES; i++)
		node_hold(&to->node[i]);
}

void fsm_fini(struct fsm *m)
{
	for (int i = 0; i < FSM_NODES; i++)
		node_fini(&m->node[i]);
}

struct fsm_node *fsm_node(struct fsm *m, uint64_t id)
{
	for (int i = 0; i < FSM_NODES; i++)
		if (id && m->node[i].id == id)
			return &m->node[i];
	return NULL;
}

bool fsm_is_dir(struct fsm *m, uint64_t id)
{
	const struct fsm_node *n = fsm_node(m, id);

	return n && S_ISDIR(n->mode);
}

struct fsm_name *fsm_name(struct fsm *m, uint64_t dir, const char *name)
{
	for (int i = 0; i < FSM_NAMES; i++)
		if (m->name[i].name && m->name[i].dir == dir && !strcmp(m->name[i].name, name))
			return &m->name[i];
	return NULL;
}

uint32_t fsm_entries(const struct fsm *m, uint64_t dir)
{
	uint32_t count = 0;

	for (int i = 0; i < FSM_NAMES; i++)
		count += m->name[i].name && m->name[i].dir == dir;
	return count;
}

bool fsm_full(const struct fsm *m)
{
	int nodes = 0, names = 0;

	for (int i = 0; i < FSM_NODES; i++)
		nodes += !m->node[i].id;
	for (int i = 0; i < FSM_NAMES; i++)
		names += !m->name[i].name;
	return nodes < 2 || names < 2;
}

/* --- files */

void fsm_write(struct fsm_node *n, struct blob *data, int64_t now_ns)
{
	blob_drop(n->data);
	n->data = data;
	n->mtime_ns = now_ns;
	n->dirty = true;
	if ((n->stage == FSM_PENDING || n->replace) && !n->unsure)
		return;
	vs_assert(n->also_count < FSM_ALSO);
	n->also[n->also_count++] = blob_hold(data);
	n->mix = true;
}

void fsm_truncate(struct fsm_node *n, int64_t now_ns)
{
	if (n->stage != FSM_PENDING)
		n->replace = true;
	fsm_write(n, blob_new("", 0), now_ns);
}

void fsm_commit(struct fsm_node *n)
{
	forget_also(n);
	blob_drop(n->kept);
	n->kept = blob_hold(n->data);
	n->mix = n->dirty = n->replace = n->unsure = false;
	n->stage = FSM_SETTLED;
}

void fsm_maybe_commit(struct fsm_node *n)
{
	if (n->stage == FSM_PENDING)
		n->stage = FSM_MAYBE;
	else if (!n->dirty)
		return;
	n->unsure = true;
	if (n->also_count && blob_same(n->also[n->also_count - 1], n->data))
		return;
	vs_assert(n->also_count < FSM_ALSO);
	n->also[n->also_count++] = blob_hold(n->data);
}

static bool same_block(const struct blob *v, const struct blob *have, size_t off)
{
	size_t len = have->len - off < FSM_BLOCK ? have->len - off : FSM_BLOCK;
	size_t part = off >= v->len ? 0 : v->len - off < len ? v->len - off : len;

	if (part && memcmp(v->b + off, have->b + off, part) != 0)
		return false;
	for (size_t i = part; i < len; i++)
		if (have->b[off + i])
			return false;
	return true;
}

static bool mixed(const struct fsm_node *n, const struct blob *have)
{
	size_t least = n->kept ? n->kept->len : SIZE_MAX, most = blob_len(n->kept);

	for (uint32_t i = 0; i < n->also_count; i++) {
		least = n->also[i]->len < least ? n->also[i]->len : least;
		most = n->also[i]->len > most ? n->also[i]->len : most;
	}
	if (have->len < least || have->len > most)
		return false;
	for (size_t off = 0; off < have->len; off += FSM_BLOCK) {
		bool found = n->kept && same_block(n->kept, have, off);

		for (uint32_t i = 0; i < n->also_count && !found; i++)
			found = same_block(n->also[i], have, off);
		if (!found)
			return false;
	}
	return true;
}

bool fsm_may_be(const struct fsm_node *n, const struct blob *have)
{
	if (n->kept && blob_same(n->kept, have))
		return true;
	for (uint32_t i = 0; i < n->also_count; i++)
		if (blob_same(n->also[i], have))
			return true;
	return n->mix && mixed(n, have);
}

/* --- names */

static struct fsm_node *node_add(struct fsm *m, uint64_t id)
{
	for (int i = 0; i < FSM_NODES; i++) {
		if (!m->node[i].id) {
			m->node[i].id = id;
			return &m->node[i];
		}
	}
	vs_assert(!"room for a node");
	return NULL;
}

static void name_add(struct fsm *m, uint64_t dir, const char *name, uint64_t id)
{
	for (int i = 0; i < FSM_NAMES; i++) {
		if (!m->name[i].name) {
			m->name[i] = (struct fsm_name){dir, id, name};
			return;
		}
	}
	vs_assert(!"room for a name");
}

static enum vs_err missing(const char *name)
{
	return strlen(name) > KEY_NAME_MAX ? VS_ERR_NAMETOOLONG : VS_ERR_NOENT;
}

static enum vs_err check_place(struct fsm *m, uint64_t dir, const char *name)
{
	const struct fsm_node *d = fsm_node(m, dir);

	if (strlen(name) > KEY_NAME_MAX)
		return VS_ERR_NAMETOOLONG;
	if (!d)
		return VS_ERR_NOENT;
	if (!S_ISDIR(d->mode))
		return VS_ERR_NOTDIR;
	return fsm_name(m, dir, name) ? VS_ERR_EXIST : VS_OK;
}

void fsm_let_go(struct fsm *m, struct fsm_node *n)
{
	(void)m;
	if (!n->nlink && !n->opens && !n->known)
		node_fini(n);
}

enum vs_err fsm_make(struct fsm *m, uint64_t dir, const char *name, uint64_t id, uint32_t mode,
		     struct blob *target)
{
	enum vs_err err = check_place(m, dir, name);
	struct fsm_node *n;

	if (err)
		return err;
	n = node_add(m, id);
	n->mode = mode;
	n->nlink = 1;
	if (target)
		n->data = blob_hold(target);
	if (S_ISREG(mode)) {
		n->data = blob_new("", 0);
		n->kept = blob_hold(n->data);
	}
	name_add(m, dir, name, id);
	return VS_OK;
}

static void lose_name(struct fsm *m, struct fsm_name *at)
{
	struct fsm_node *n = fsm_node(m, at->id);

	at->name = NULL;
	n->nlink = S_ISDIR(n->mode) ? 0 : n->nlink - 1;
	fsm_let_go(m, n);
}

enum vs_err fsm_unlink(struct fsm *m, uint64_t dir, const char *name)
{
	struct fsm_name *at = fsm_name(m, dir, name);

	if (!at)
		return missing(name);
	if (S_ISDIR(fsm_node(m, at->id)->mode))
		return VS_ERR_ISDIR;
	lose_name(m, at);
	return VS_OK;
}

enum vs_err fsm_rmdir(struct fsm *m, uint64_t dir, const char *name)
{
	struct fsm_name *at = fsm_name(m, dir, name);

	if (!at)
		return missing(name);
	if (!S_ISDIR(fsm_node(m, at->id)->mode))
		return VS_ERR_NOTDIR;
	if (fsm_entries(m, at->id))
		return VS_ERR_NOTEMPTY;
	lose_name(m, at);
	return VS_OK;
}

enum vs_err fsm_link(struct fsm *m, uint64_t id, uint64_t dir, const char *name)
{
	enum vs_err err = check_place(m, dir, name);
	struct fsm_node *n = fsm_node(m, id);

	if (err)
		return err;
	if (!n || !n->nlink)
		return VS_ERR_NOENT;
	if (S_ISDIR(n->mode))
		return VS_ERR_PERM;
	n->nlink++;
	name_add(m, dir, name, id);
	return VS_OK;
}

/* Whether dir is id or lies below it. */
static bool is_below(const struct fsm *m, uint64_t dir, uint64_t id)
{
	while (dir != OBJECT_ROOT && dir != id) {
		uint64_t up = OBJECT_ROOT;

		for (int i = 0; i < FSM_NAMES; i++)
			if (m->name[i].name && m->name[i].id == dir)
				up = m->name[i].dir;
		dir = up;
	}
	return dir == id;
}

static enum vs_err check_rename(struct fsm *m, const struct fsm_name *from, uint64_t to_dir,
				const struct fsm_name *to, uint32_t flags)
{
	bool a = S_ISDIR(fsm_node(m, from->id)->mode);
	bool b = to && S_ISDIR(fsm_node(m, to->id)->mode);

	if (!to && flags & VFS_RENAME_EXCHANGE)
		return VS_ERR_NOENT;
	if (to && flags & VFS_RENAME_NOREPLACE)
		return VS_ERR_EXIST;
	if (to && !(flags & VFS_RENAME_EXCHANGE)) {
		if (a != b)
			return a ? VS_ERR_NOTDIR : VS_ERR_ISDIR;
		if (b && fsm_entries(m, to->id))
			return VS_ERR_NOTEMPTY;
	}
	if (a && is_below(m, to_dir, from->id))
		return VS_ERR_INVAL;
	if (b && flags & VFS_RENAME_EXCHANGE && is_below(m, from->dir, to->id))
		return VS_ERR_INVAL;
	return VS_OK;
}

enum vs_err fsm_rename(struct fsm *m, uint64_t dir, const char *name, uint64_t to_dir,
		       const char *to_name, uint32_t flags)
{
	struct fsm_name *from = fsm_name(m, dir, name), *to = fsm_name(m, to_dir, to_name);
	enum vs_err err;

	if (strlen(to_name) > KEY_NAME_MAX)
		return VS_ERR_NAMETOOLONG;
	if (!from)
		return missing(name);
	if (to && to->id == from->id)
		return flags & VFS_RENAME_NOREPLACE ? VS_ERR_EXIST : VS_OK;
	if (!fsm_is_dir(m, to_dir))
		return fsm_node(m, to_dir) ? VS_ERR_NOTDIR : VS_ERR_NOENT;
	err = check_rename(m, from, to_dir, to, flags);
	if (err)
		return err;
	if (flags & VFS_RENAME_EXCHANGE) {
		uint64_t id = from->id;

		from->id = to->id;
		to->id = id;
		return VS_OK;
	}
	if (to) {
		struct fsm_node *n = fsm_node(m, to->id);

		/* whoever found it under the name a moment ago may open it a moment later */
		n->known = !S_ISDIR(n->mode) && n->nlink == 1;
		lose_name(m, to);
	}
	from->dir = to_dir;
	from->name = to_name;
	return VS_OK;
}

/* --- extended attributes */

static struct fsm_xattr *xattr_find(struct fsm_node *n, const char *name)
{
	for (int i = 0; i < FSM_XATTRS; i++)
		if (n->xattr[i].value && !strcmp(n->xattr[i].name, name))
			return &n->xattr[i];
	return NULL;
}

enum vs_err fsm_setxattr(struct fsm *m, uint64_t id, const char *name, struct blob *value,
			 uint32_t flags)
{
	struct fsm_node *n = fsm_node(m, id);
	struct fsm_xattr *x = n ? xattr_find(n, name) : NULL;

	if (!n)
		return VS_ERR_NOENT;
	if (!S_ISREG(n->mode) && !S_ISDIR(n->mode))
		return VS_ERR_PERM;
	if (x && flags & VFS_XATTR_CREATE)
		return VS_ERR_EXIST;
	if (!x && flags & VFS_XATTR_REPLACE)
		return VS_ERR_NODATA;
	for (int i = 0; i < FSM_XATTRS && !x; i++)
		if (!n->xattr[i].value)
			x = &n->xattr[i];
	vs_assert(x);
	blob_drop(x->value);
	*x = (struct fsm_xattr){name, blob_hold(value)};
	return VS_OK;
}

enum vs_err fsm_removexattr(struct fsm *m, uint64_t id, const char *name)
{
	struct fsm_node *n = fsm_node(m, id);
	struct fsm_xattr *x = n ? xattr_find(n, name) : NULL;

	if (!n)
		return VS_ERR_NOENT;
	if (!S_ISREG(n->mode) && !S_ISDIR(n->mode))
		return VS_ERR_PERM;
	if (!x)
		return VS_ERR_NODATA;
	blob_drop(x->value);
	x->value = NULL;
	return VS_OK;
}

/* --- comparing */

static bool differ(char *why, size_t cap, const struct fsm_node *n, const char *what, uint64_t want,
		   uint64_t have)
{
	snprintf(why, cap, "object %llu: %s is %llu, not %llu", (unsigned long long)n->id, what,
		 (unsigned long long)have, (unsigned long long)want);
	return false;
}

static uint32_t links(const struct fsm *m, const struct fsm_node *n)
{
	uint32_t count = 2;

	if (!S_ISDIR(n->mode))
		return n->nlink;
	for (int i = 0; i < FSM_NAMES; i++)
		if (m->name[i].name && m->name[i].dir == n->id)
			for (int k = 0; k < FSM_NODES; k++)
				count += m->node[k].id == m->name[i].id && S_ISDIR(m->node[k].mode);
	return count;
}

/* Attributes that a crash and a look have in common. */
static bool same_node(struct fsm *m, struct fsm_node *want, struct fsm_node *have, char *why,
		      size_t cap)
{
	int count = 0;

	if (want->mode != have->mode)
		return differ(why, cap, have, "mode", want->mode, have->mode);
	if (want->uid != have->uid || want->gid != have->gid)
		return differ(why, cap, have, "owner", want->uid, have->uid);
	if (links(m, want) != have->nlink)
		return differ(why, cap, have, "link count", links(m, want), have->nlink);
	for (int i = 0; i < FSM_XATTRS; i++) {
		const struct fsm_xattr *x = &want->xattr[i];
		const struct fsm_xattr *y = x->value ? xattr_find(have, x->name) : NULL;

		if (x->value && (!y || !blob_same(x->value, y->value)))
			return differ(why, cap, have, x->name, blob_len(x->value),
				      y ? blob_len(y->value) : 0);
		count += (have->xattr[i].value != NULL) - (x->value != NULL);
	}
	if (count)
		return differ(why, cap, have, "number of xattrs more", 0, (uint64_t)count);
	if (S_ISLNK(want->mode) && !blob_same(want->data, have->data))
		return differ(why, cap, have, "target length", blob_len(want->data),
			      blob_len(have->data));
	return true;
}

static size_t first_difference(const struct blob *a, const struct blob *b)
{
	size_t i = 0;

	while (i < a->len && i < b->len && a->b[i] == b->b[i])
		i++;
	return i;
}

static bool is_now(struct fsm *m, struct fsm_node *want, struct fsm_node *have, char *why,
		   size_t cap)
{
	if (!same_node(m, want, have, why, cap))
		return false;
	if (!S_ISREG(want->mode))
		return true;
	if (want->data->len != have->data->len)
		return differ(why, cap, have, "size", want->data->len, have->data->len);
	if (!blob_same(want->data, have->data))
		return differ(why, cap, have, "same bytes", want->data->len,
			      first_difference(want->data, have->data));
	if (want->mtime_ns && want->mtime_ns != have->mtime_ns)
		return differ(why, cap, have, "mtime", (uint64_t)want->mtime_ns,
			      (uint64_t)have->mtime_ns);
	return true;
}

static bool is_crashed(struct fsm *m, struct fsm_node *want, struct fsm_node *have, char *why,
		       size_t cap)
{
	if (!same_node(m, want, have, why, cap))
		return false;
	if (!S_ISREG(want->mode) || fsm_may_be(want, have->data))
		return true;
	return differ(why, cap, have, want->mix ? "mix of versions, bytes" : "whole version, bytes",
		      blob_len(want->kept), have->data->len);
}

static bool compare(struct fsm *m, struct fsm *have, bool crashed, char *why, size_t cap)
{
	if (!same_node(m, fsm_node(m, OBJECT_ROOT), fsm_node(have, OBJECT_ROOT), why, cap))
		return false;
	for (int i = 0; i < FSM_NAMES; i++) {
		const struct fsm_name *a = &m->name[i], *b;
		struct fsm_node *want;

		if (!a->name)
			continue;
		want = fsm_node(m, a->id);
		b = fsm_name(have, a->dir, a->name);
		if (crashed && want->stage != FSM_SETTLED && !b)
			continue;
		if (!b || (b->id != a->id && a->id < FSM_UNKNOWN)) {
			snprintf(why, cap, "%.20s in %llu is %llu, not %llu", a->name,
				 (unsigned long long)a->dir, b ? (unsigned long long)b->id : 0,
				 (unsigned long long)a->id);
			return false;
		}
		if (!(crashed ? is_crashed : is_now)(m, want, fsm_node(have, b->id), why, cap))
			return false;
	}
	for (int i = 0; i < FSM_NAMES; i++) {
		const struct fsm_name *b = &have->name[i], *a;

		a = b->name ? fsm_name(m, b->dir, b->name) : NULL;
		if (b->name && (!a || (crashed && fsm_node(m, a->id)->stage == FSM_PENDING))) {
			snprintf(why, cap, "%.20s in %llu is there", b->name,
				 (unsigned long long)b->dir);
			return false;
		}
	}
	return true;
}

bool fsm_is_now(struct fsm *m, struct fsm *have, char *why, size_t cap)
{
	return compare(m, have, false, why, cap);
}

bool fsm_is_crashed(struct fsm *m, struct fsm *have, char *why, size_t cap)
{
	return compare(m, have, true, why, cap);
}
