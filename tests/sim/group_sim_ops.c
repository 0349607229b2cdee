/* What users do, as the kernel would ask for it, and what the model hears of it. */
#include "tests/sim/group_sim_int.h"

#include "engine/base/assert.h"
#include "engine/object/object_api.h"
#include "fs/vfs/fs_int.h"
#include "tests/lib/alloc_sure.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *const names[GM_NAMES] = {"a", "b", "c", "d", "e", "f"};
static const char xattr[] = "user.x";

static struct bytes text(const char *s)
{
	return bytes_of(s, strlen(s));
}

static struct bytes name_of(uint32_t name)
{
	return text(names[name]);
}

/* --- the history --- */

static uint32_t begin(struct call *u, const struct gm_op *op)
{
	struct group_sim *s = u->s;
	uint32_t at = s->count++;

	vs_assert(at < GROUP_HISTORY);
	s->history[at] = (struct linear_op){.op = *op, .begin = u->begin, .end = UINT64_MAX};
	s->number[at] = u->number;
	s->history[at].op.session = s->node[u->node].session;
	return at;
}

/* A name is about to be made: false when there may be too many for the model. */
static bool take_room(struct group_sim *s)
{
	if (s->room)
		s->room--;
	return s->room;
}

bool group_is_answer(const struct call *u, enum vs_err err)
{
	struct group_sim *s = u->s;
	enum vs_err_class class = vs_err_class(err);
	bool excused;

	/* the node died before its answer left */
	if (env_mem_is_off(mesh_disk(s->m, u->node)))
		return false;
	if (err == VS_ERR_NO_QUORUM || err == VS_ERR_LOST || err == VS_ERR_STOPPED)
		excused = s->o.faults;
	else if (err == VS_ERR_NOMEM)
		excused = s->o.faults & WEATHER_MEMORY;
	else if (class == VS_CLASS_SPACE)
		excused = s->o.faults & WEATHER_FULL;
	else if (class == VS_CLASS_DAMAGE || class == VS_CLASS_FATAL)
		excused = err != VS_ERR_INTERNAL && weather_excuses(&s->weather, u->node);
	else
		return true;
	if (!excused)
		group_wrong(s, "P6: operation %u fails without a fault: %s", u->number,
			    vs_err_name(err));
	return false;
}

void group_dawdle(struct call *u)
{
	uint64_t most_us = rnd_chance(&u->rnd, 1, 40) ? 5000000 : 30000;

	if (!u->s->weather.calm)
		usleep((useconds_t)rnd_below(&u->rnd, most_us));
}

/* True: it is known what came of it. */
static bool end(struct call *u, uint32_t at, enum vs_err err)
{
	struct group_sim *s = u->s;
	struct linear_op *o = &s->history[at];
	char line[GROUP_EVENT_LEN];

	if (group_is_answer(u, err)) {
		o->op.known = true;
		o->op.err = err;
		o->end = ++s->moment;
		s->known++;
		s->room += err && (o->op.kind <= GM_CREATE || o->op.kind == GM_LINK);
	} else {
		s->unknown++;
	}
	gm_print(&o->op, line, sizeof line);
	group_event(s, "%u node %u %s %s", u->number, u->node, line,
		    o->op.known ? "" : vs_err_name(err));
	/* P7: what is refused for want of space has not happened; but a close tries again */
	if (err == VS_ERR_NOSPC && o->op.kind != GM_COMMIT && o->op.kind != GM_REPLACE)
		o->op.kind = GM_KINDS;
	return o->op.known;
}

/* What only looked has no effect without its answer. */
static void end_look(struct call *u, uint32_t at, enum vs_err err)
{
	if (!end(u, at, err))
		u->s->history[at].op.kind = GM_KINDS;
}

/* --- objects --- */

static uint8_t type_of(uint32_t mode)
{
	return S_ISDIR(mode) ? GM_DIR : S_ISLNK(mode) ? GM_SYMLINK : GM_FILE;
}

static uint32_t tag_of(const struct vfs_attr *a)
{
	return a->uid;
}

/* Somebody saw an object. */
static void learn(struct group_sim *s, const struct vfs_attr *a)
{
	uint32_t tag = tag_of(a);
	struct group_object *o = &s->object[tag < s->next ? tag : 0];

	if (tag >= s->next || !tag || (o->id && o->id != a->id)) {
		group_wrong(s, "object %llu says it is #%u, which is %llu",
			    (unsigned long long)a->id, tag, (unsigned long long)o->id);
		return;
	}
	if (!o->id && tag != GM_ROOT)
		s->lately[tag % GROUP_LATELY] = tag;
	*o = (struct group_object){a->id, type_of(a->mode)};
}

static struct gm_seen seen_of(const struct vfs_attr *a)
{
	return (struct gm_seen){.tag = tag_of(a),
				.links = (uint32_t)a->nlink,
				.size = (uint32_t)a->size,
				.mode = a->mode & 07777,
				.type = type_of(a->mode)};
}

/* An object of one of the types (bits), 0: none is known. */
static uint32_t pick(struct call *u, uint32_t types)
{
	struct group_sim *s = u->s;

	for (int i = 0; i < 8; i++) {
		uint32_t tag = s->lately[rnd_below(&u->rnd, GROUP_LATELY)];

		if (tag && types & 1u << s->object[tag].type)
			return tag;
	}
	return 0;
}

static uint32_t pick_dir(struct call *u)
{
	uint32_t tag = rnd_chance(&u->rnd, 1, 2) ? 0 : pick(u, 1u << GM_DIR);

	return tag ? tag : GM_ROOT;
}

static uint32_t pick_name(struct call *u)
{
	return (uint32_t)rnd_below(&u->rnd, GM_NAMES);
}

static uint64_t id_of(const struct call *u, uint32_t tag)
{
	return tag == GM_ROOT ? u->s->root : u->s->object[tag].id;
}

/* --- making --- */

static void op_make(struct call *u)
{
	struct gm_op op = {.kind = GM_MAKE, .tag = u->number, .mode = 0755};
	uint32_t what = (uint32_t)rnd_below(&u->rnd, 4), at;
	struct vfs_attr a;
	enum vs_err err;

	op.dir = pick_dir(u);
	op.name = pick_name(u);
	if (!take_room(u->s))
		return;
	op.type = what < 2 ? GM_DIR : what == 2 ? GM_FILE : GM_SYMLINK;
	op.mode = op.type == GM_SYMLINK ? 0777 : 0700 + (uint16_t)rnd_below(&u->rnd, 64);
	at = begin(u, &op);
	if (op.type == GM_SYMLINK)
		err = vfs_symlink(u->fs, &u->c, id_of(u, op.dir), name_of(op.name), text("to"), &a);
	else
		err = vfs_make(u->fs, &u->c, id_of(u, op.dir), name_of(op.name),
			       (op.type == GM_DIR ? S_IFDIR : S_IFREG) | op.mode, 0, &a);
	if (end(u, at, err) && !err)
		learn(u->s, &a);
}

/*
 * Write the content of history entry `at`, close.  When a write fails what came before
 * it may be there all the same: who closes a file commits it.
 */
static enum vs_err write_file(struct call *u, struct vfs_handle *h, uint32_t at)
{
	struct gm_op *op = &u->s->history[at].op;
	uint8_t *buf = alloc_sure(GM_CONTENT_MAX);
	uint32_t len = gm_size(op->value), half = (uint32_t)rnd_between(&u->rnd, 8, len);
	enum vs_err err;

	gm_fill(op->value, buf);
	err = vfs_write(u->fs, &u->c, h, 0, buf, half, false);
	group_dawdle(u);
	if (!err)
		err = vfs_write(u->fs, &u->c, h, half, buf + half, len - half, false);
	if (err)
		op->value |= GM_PART;
	else
		err = vfs_flush(u->fs, &u->c, h);
	vfs_release(u->fs, h);
	free(buf);
	return err;
}

static void reveal(struct call *u, uint32_t dir, uint32_t name)
{
	uint32_t at = begin(u, &(struct gm_op){.kind = GM_REVEAL, .dir = dir, .name = name});

	(void)end(u, at, vfs_reveal(u->fs, id_of(u, dir), name_of(name)));
}

static void op_create(struct call *u)
{
	struct gm_op op = {.kind = GM_CREATE, .tag = u->number, .type = GM_FILE, .mode = 0644};
	struct vfs_handle *h;
	struct vfs_attr a;
	enum vs_err err;
	uint32_t at;
	bool known;

	op.dir = pick_dir(u);
	op.name = pick_name(u);
	if (!take_room(u->s))
		return;
	at = begin(u, &op);
	err = vfs_create(u->fs, &u->c, id_of(u, op.dir), name_of(op.name), op.mode,
			 VFS_OPEN_WRITE | VFS_OPEN_TRUNC, &h, &a);
	known = end(u, at, err);
	/* any operation of another node that collides with the file shows it */
	if (!known || !err)
		(void)begin(u, &(struct gm_op){.kind = GM_SHOW, .tag = op.tag});
	if (known && err == VS_ERR_EXIST && rnd_chance(&u->rnd, 1, 2))
		reveal(u, op.dir, op.name);
	if (!err) {
		learn(u->s, &a);
		u->begin = ++u->s->moment;
		at = begin(u, &(struct gm_op){.kind = GM_COMMIT, .tag = op.tag, .value = op.tag});
		err = write_file(u, h, at);
		known = end(u, at, err) && !err;
	}
	if (!known)
		(void)begin(u, &(struct gm_op){.kind = GM_DISCARD, .tag = op.tag});
}

static void op_replace(struct call *u)
{
	struct gm_op op = {.kind = GM_REPLACE, .value = u->number};
	struct vfs_handle *h;
	enum vs_err err;
	uint32_t at;

	op.tag = pick(u, 1u << GM_FILE);
	if (!op.tag)
		return;
	at = begin(u, &op);
	err = vfs_open(u->fs, &u->c, id_of(u, op.tag), VFS_OPEN_WRITE | VFS_OPEN_TRUNC, &h);
	if (!err)
		err = write_file(u, h, at);
	(void)end(u, at, err);
}

/* --- names --- */

static void op_remove(struct call *u)
{
	struct gm_op op = {.kind = rnd_chance(&u->rnd, 1, 3) ? GM_RMDIR : GM_UNLINK};
	uint32_t at;

	op.dir = pick_dir(u);
	op.name = pick_name(u);
	at = begin(u, &op);
	(void)end(u, at,
		  (op.kind == GM_RMDIR ? vfs_rmdir : vfs_unlink)(u->fs, &u->c, id_of(u, op.dir),
								 name_of(op.name)));
}

static void op_rename(struct call *u)
{
	static const uint32_t flags[] = {0, 0, 0, VFS_RENAME_NOREPLACE, VFS_RENAME_EXCHANGE};
	struct gm_op op = {.kind = GM_RENAME, .value = flags[rnd_below(&u->rnd, 5)]};
	uint32_t at;

	op.dir = pick_dir(u);
	op.name = pick_name(u);
	op.to_dir = pick_dir(u);
	op.to_name = pick_name(u);
	at = begin(u, &op);
	(void)end(u, at,
		  vfs_rename(u->fs, &u->c, id_of(u, op.dir), name_of(op.name), id_of(u, op.to_dir),
			     name_of(op.to_name), op.value));
}

static void op_link(struct call *u)
{
	struct gm_op op = {.kind = GM_LINK};
	struct vfs_attr a;
	uint32_t at;

	op.tag = pick(u, 1u << GM_FILE | 1u << GM_SYMLINK);
	op.dir = pick_dir(u);
	op.name = pick_name(u);
	if (!op.tag || !take_room(u->s))
		return;
	at = begin(u, &op);
	(void)end(u, at,
		  vfs_link(u->fs, &u->c, id_of(u, op.tag), id_of(u, op.dir), name_of(op.name), &a));
}

/* --- attributes --- */

static void op_chmod(struct call *u)
{
	struct gm_op op = {.kind = GM_CHMOD, .mode = 0700 + (uint16_t)rnd_below(&u->rnd, 64)};
	struct vfs_setattr a = {.set = VFS_SET_MODE, .mode = op.mode};
	struct vfs_attr out;
	uint32_t at;

	op.tag = pick(u, 1u << GM_FILE | 1u << GM_DIR);
	if (!op.tag)
		return;
	at = begin(u, &op);
	(void)end(u, at, vfs_setattr(u->fs, &u->c, id_of(u, op.tag), &a, &out));
}

static void op_setxattr(struct call *u)
{
	struct gm_op op = {.kind = GM_SETXATTR, .value = u->number};
	uint32_t at;

	op.tag = pick(u, 1u << GM_FILE | 1u << GM_DIR);
	if (!op.tag)
		return;
	at = begin(u, &op);
	(void)end(u, at,
		  vfs_setxattr(u->fs, &u->c, id_of(u, op.tag), text(xattr),
			       bytes_of(&op.value, sizeof op.value), 0));
}

/* --- looking --- */

static enum vs_err VS_MUST_USE get_xattr(struct fs *fs, uint64_t id, uint32_t *value)
{
	size_t len = 0;
	enum vs_err err = vfs_getxattr(fs, id, text(xattr), value, sizeof *value, &len);

	if (err)
		*value = 0;
	return err == VS_ERR_NODATA ? VS_OK : err;
}

static void op_getxattr(struct call *u)
{
	struct gm_op op = {.kind = GM_GETXATTR};
	enum vs_err err;
	uint32_t at;

	op.tag = pick(u, 1u << GM_FILE | 1u << GM_DIR);
	if (!op.tag)
		return;
	at = begin(u, &op);
	err = get_xattr(u->fs, id_of(u, op.tag), &op.value);
	u->s->history[at].op.value = op.value;
	end_look(u, at, err);
}

static void op_lookup(struct call *u)
{
	struct gm_op op = {.kind = GM_LOOKUP};
	struct vfs_attr a;
	enum vs_err err;
	uint32_t at;

	op.dir = pick_dir(u);
	op.name = pick_name(u);
	at = begin(u, &op);
	err = vfs_lookup(u->fs, id_of(u, op.dir), name_of(op.name), &a);
	if (!err) {
		learn(u->s, &a);
		u->s->history[at].op.seen = seen_of(&a);
	}
	end_look(u, at, err);
}

static void op_look(struct call *u)
{
	struct gm_op op = {.kind = GM_LOOK};
	struct vfs_attr a;
	enum vs_err err;
	uint32_t at;

	op.tag = pick(u, ~0u);
	op.tag = op.tag ? op.tag : GM_ROOT;
	at = begin(u, &op);
	err = vfs_getattr(u->fs, id_of(u, op.tag), &a);
	if (!err)
		u->s->history[at].op.seen = seen_of(&a);
	end_look(u, at, err);
}

/* As cat does: in two parts, between which another node may replace or remove it (F92, F95). */
static enum vs_err VS_MUST_USE read_parts(struct call *u, struct vfs_handle *h, uint8_t *buf,
					  size_t *got)
{
	size_t more = 0;
	enum vs_err err = vfs_read(u->fs, h, 0, buf, rnd_between(&u->rnd, 1, 20000), got);

	group_dawdle(u);
	if (!err)
		err = vfs_read(u->fs, h, *got, buf + *got, GM_CONTENT_MAX + 1 - *got, &more);
	*got += more;
	return err;
}

/* As cp does, into a file without a name. */
static enum vs_err VS_MUST_USE read_copy(struct call *u, struct vfs_handle *h, uint8_t *buf,
					 size_t *got)
{
	uint64_t at = 0, n = 1;
	struct vfs_handle *to;
	struct vfs_attr a;
	enum vs_err err = vfs_tmpfile(u->fs, &u->c, OBJECT_ROOT, 0600, VFS_OPEN_WRITE, &to, &a);

	if (err)
		return err;
	for (; !err && n; at += n) {
		err = vfs_copy(u->fs, &u->c, h, at, to, at, 1 << 17, &n);
		group_dawdle(u);
	}
	if (!err)
		err = vfs_read(u->fs, to, 0, buf, GM_CONTENT_MAX + 1, got);
	vfs_release(u->fs, to);
	return err;
}

/* The whole content, which somebody must have written. */
static enum vs_err VS_MUST_USE read_file(struct call *u, uint64_t id, uint32_t *content)
{
	uint8_t *buf = alloc_sure(GM_CONTENT_MAX + 1);
	struct group_sim *s = u->s;
	struct vfs_handle *h;
	size_t got = 0;
	enum vs_err err = vfs_open(u->fs, &u->c, id, 0, &h);

	if (!err) {
		err = (u->number % 4 == 1 ? read_copy : read_parts)(u, h, buf, &got);
		vfs_release(u->fs, h);
		/* only a fault keeps a node from telling the others what it has open */
		if (err == VS_ERR_STALE || err == VS_ERR_NOENT)
			err = VS_ERR_LOST;
	}
	if (!err && !gm_which(buf, got, content))
		group_wrong(s, "P2: object %llu has %zu bytes, as of number %u, that nobody wrote",
			    (unsigned long long)id, got, *content & ~GM_PART);
	free(buf);
	return err;
}

static void op_read(struct call *u)
{
	struct gm_op op = {.kind = GM_READ};
	enum vs_err err;
	uint32_t at;

	op.tag = pick(u, 1u << GM_FILE);
	if (!op.tag)
		return;
	at = begin(u, &op);
	err = read_file(u, id_of(u, op.tag), &op.value);
	u->s->history[at].op.value = op.value;
	end_look(u, at, err);
}

/* As `veristore-admin object get root/NAME` does, past the file system. */
static void op_object_get(struct call *u)
{
	struct gm_op op = {.kind = GM_READ};
	struct object_path p;
	char path[16];
	uint8_t *buf;
	enum vs_err err;

	snprintf(path, sizeof path, "/root/%s", names[pick_name(u)]);
	if (object_api_find(u->fs->store, text(path), &p) || !p.id || !S_ISREG(p.o.mode))
		return;
	op.tag = p.o.uid;
	buf = alloc_sure(p.o.size);
	group_dawdle(u);
	err = object_api_read(u->fs->store, p.id, &p.o, 0, buf, p.o.size);
	if (!err && !gm_which(buf, p.o.size, &op.value))
		group_wrong(u->s, "P2: the object %s has bytes that nobody wrote", path);
	if (err != VS_ERR_STALE) /* else it was replaced meanwhile */
		end_look(u, begin(u, &op), err);
	free(buf);
}

struct listing {
	struct group_sim *s;
	struct fs *fs;
	uint32_t tag[GM_NAMES];
	uint64_t id[GM_NAMES];
};

static bool list_one(void *arg, const struct vfs_dirent *d)
{
	struct listing *l = arg;
	uint32_t name = 0;

	if (((const char *)d->name.p)[0] == '.')
		return true;
	while (name < GM_NAMES &&
	       (d->name.len != 1 || ((const char *)d->name.p)[0] != names[name][0]))
		name++;
	if (name == GM_NAMES || l->id[name]) {
		group_wrong(l->s, "P3: a listing has %.*s%s", (int)d->name.len,
			    (const char *)d->name.p, name < GM_NAMES ? " twice" : "");
		return false;
	}
	l->id[name] = d->id;
	if (d->attr)
		l->tag[name] = tag_of(d->attr);
	return true;
}

/* An entry whose object went meanwhile is known if anybody saw it before. */
static void name_unknown(struct listing *l)
{
	for (uint32_t i = 0; i < GM_NAMES; i++)
		for (uint32_t t = GM_FIRST_TAG; l->id[i] && !l->tag[i] && t < l->s->next; t++)
			if (l->s->object[t].id == l->id[i])
				l->tag[i] = t;
}

static enum vs_err VS_MUST_USE list(struct listing *l, uint64_t dir)
{
	uint64_t last;
	enum vs_err err = vfs_dir_end(l->fs, &last);

	if (!err)
		err = vfs_readdir(l->fs, dir, 0, last, 100, true, list_one, l);
	name_unknown(l);
	return err;
}

static void op_list(struct call *u)
{
	struct gm_op op = {.kind = GM_LIST};
	struct listing l = {.s = u->s, .fs = u->fs};
	enum vs_err err;
	uint32_t at;

	op.dir = pick_dir(u);
	at = begin(u, &op);
	err = list(&l, id_of(u, op.dir));
	memcpy(u->s->history[at].op.list, l.tag, sizeof l.tag);
	end_look(u, at, err);
}

static void op_check_data(struct call *u)
{
	enum vs_err err = group_data_check(u);

	if (group_is_answer(u, err) && err)
		group_wrong(u->s, "P4: operation %u cannot read: %s", u->number, vs_err_name(err));
}

/* --- one operation --- */

static const struct {
	void (*run)(struct call *u);
	uint32_t weight;
	bool moves; /* alone among the users of its node */
} ops[] = {
	{op_make, 14, false},       {op_create, 14, true},        {op_replace, 10, true},
	{op_remove, 14, true},      {op_rename, 16, true},        {op_link, 5, true},
	{op_chmod, 4, false},       {op_setxattr, 3, false},      {op_getxattr, 3, false},
	{op_lookup, 14, false},     {op_look, 8, false},          {op_read, 10, false},
	{op_list, 8, false},        {group_op_append, 14, false}, {group_op_update, 14, false},
	{group_op_count, 8, false}, {op_check_data, 3, false},    {op_object_get, 6, false},
};
enum { OPS = sizeof ops / sizeof *ops };

static uint32_t choose(struct rnd *r)
{
	uint64_t all = 0, at;
	uint32_t i = 0;

	for (uint32_t n = 0; n < OPS; n++)
		all += ops[n].weight;
	at = rnd_below(r, all);
	while (at >= ops[i].weight)
		at -= ops[i++].weight;
	return i;
}

static void take(struct rwlock *l, bool alone) NO_TSA
{
	(alone ? rwlock_wrlock : rwlock_rdlock)(l);
}

static void give(struct rwlock *l) NO_TSA
{
	rwlock_unlock(l);
}

void group_operation(struct group_sim *s)
{
	struct call u = {.s = s, .number = s->next++};
	struct group_node *n;
	uint32_t what;

	if (s->o.at)
		*s->o.at = u.number - GM_FIRST_TAG;
	if (s->o.skip && s->o.skip[u.number - GM_FIRST_TAG])
		return;
	u.rnd = rnd_of(s->o.seed ^ (uint64_t)u.number * 0xd1342543de82ef95u);
	u.node = 1 + (uint32_t)rnd_below(&u.rnd, s->o.nodes);
	u.c = (struct vfs_call){.uid = u.number};
	what = choose(&u.rnd);
	n = &s->node[u.node];
	take(&n->moving, ops[what].moves);
	if (mesh_enter(s->m, u.node)) {
		u.fs = n->fs;
		u.begin = ++s->moment;
		if (!vfs_fresh(u.fs))
			ops[what].run(&u);
		group_check_memory(&u);
		mesh_leave(s->m, u.node);
	}
	give(&n->moving);
}

/* --- everything --- */

static enum vs_err VS_MUST_USE load_object(struct call *u, uint64_t id, struct gm_object *o)
{
	struct vfs_attr a;
	enum vs_err err = vfs_getattr(u->fs, id, &a);

	if (err)
		return err;
	*o = (struct gm_object){.tag = tag_of(&a), .mode = a.mode & 07777, .type = type_of(a.mode)};
	learn(u->s, &a);
	if (o->type != GM_SYMLINK)
		err = get_xattr(u->fs, id, &o->xattr);
	if (!err && o->type == GM_FILE)
		err = read_file(u, id, &o->content);
	return err;
}

/* The object API lists the same, page by page. */
static enum vs_err VS_MUST_USE list_objects(const struct listing *l, uint64_t dir)
{
	struct object_listed page[2];
	uint64_t id[GM_NAMES] = {0};
	enum vs_err err = VS_OK;
	char after[2] = "";
	uint32_t count;

	for (bool more = true; more && !err;) {
		err = object_api_list(l->fs->store, dir, text(""), text(after), page, 2, &count,
				      &more);
		for (uint32_t i = 0; !err && i < count; i++) {
			after[0] = page[i].name[0];
			id[(uint32_t)(after[0] - 'a') % GM_NAMES] = page[i].id;
		}
	}
	if (!err && memcmp(id, l->id, sizeof id) != 0)
		group_wrong(l->s, "P3: bucket %llu is not its directory", (unsigned long long)dir);
	return err;
}

/* The entries of directory `tag` and their objects. */
static enum vs_err VS_MUST_USE load_dir(struct call *u, uint32_t tag, struct gm *out)
{
	struct listing l = {.s = u->s, .fs = u->fs};
	enum vs_err err = list(&l, id_of(u, tag));

	if (!err)
		err = list_objects(&l, id_of(u, tag));
	for (uint32_t i = 0; i < GM_NAMES && !err; i++) {
		struct gm_object o;

		if (!l.id[i])
			continue;
		err = load_object(u, l.id[i], &o);
		if (err)
			break;
		gm_add_entry(out, tag, i, o.tag);
		if (gm_object(out, o.tag))
			continue;
		gm_add_object(out, &o);
		if (o.type == GM_DIR)
			err = load_dir(u, o.tag, out);
	}
	return err;
}

enum vs_err group_load(struct call *u, struct gm *out)
{
	struct gm_object o;
	enum vs_err err = load_object(u, u->s->root, &o);

	memset(out, 0, sizeof *out);
	if (err)
		return err;
	gm_add_object(out, &o);
	return load_dir(u, GM_ROOT, out);
}
