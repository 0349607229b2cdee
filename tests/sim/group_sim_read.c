/* Operations that only read, and reading a whole tree. */
#include "tests/sim/group_sim_int.h"

#include "fs/background/background.h"
#include "fs/coherence/cache.h"
#include "fs/ops/vfs.h"
#include "tests/lib/alloc_sure.h"
#include "tests/lib/coop.h"
#include "tools/s3/server/source.h"

#include <stdio.h>
#include <stdlib.h>

/* --- looking --- */

static enum vs_err VS_MUST_USE get_xattr(struct fs *fs, uint64_t id, uint32_t *value)
{
	size_t len = 0;
	enum vs_err err = vfs_getxattr(fs, id, group_text(GROUP_XATTR), value, sizeof *value, &len);

	if (err)
		*value = 0;
	return err == VS_ERR_NODATA ? VS_OK : err;
}

void group_op_getxattr(struct call *u)
{
	struct gm_op op = {.kind = GM_GETXATTR};
	enum vs_err err;
	uint32_t at;

	op.tag = group_pick(u, 1u << GM_FILE | 1u << GM_DIR);
	if (!op.tag || !group_prepare(u, &op))
		return;
	at = group_begin(u, &op);
	err = cache_fresh(u->fs, group_id_of(u, op.tag), u->kc.pid, NULL);
	if (!err)
		err = get_xattr(u->fs, group_id_of(u, op.tag), &op.value);
	u->s->history[at].op.value = op.value;
	(void)group_end(u, at, err);
}

/* Whether u may see v although it is not committed: on the writer's node, or once it is saved. */
static bool may_see_unfinished(const struct call *u, const struct group_version *v)
{
	uint64_t due_ms = GROUP_COMMIT_MS - GROUP_COMMIT_MS / COMMITTER_TICKS - 1;

	if (u->s->o.faults & WEATHER_CLOCK)
		due_ms = due_ms * 2 / 3;
	return v->tag && v->end > u->begin &&
	       ((!u->fs && v->node == u->node) ||
		(u->s->recovered_s && coop_now_ns() - v->opened_ns >= due_ms * 1000000));
}

/* Whether an unfinished version explains that size of a file or of its directory. */
static bool is_unfinished_size(const struct call *u, uint32_t tag, uint64_t size)
{
	for (uint32_t n = u->s->first; n < u->s->next; n++) {
		const struct group_version *v = &u->s->version[n];
		bool own = !u->fs && v->node == u->node;

		if (may_see_unfinished(u, v) &&
		    (own ? v->tag == tag || v->dir == tag
			 : v->tag == tag && (!size || size == v->first_len || size == gm_size(n))))
			return true;
	}
	return false;
}

/* a: what the operation saw, unless it failed. */
static void add_seen(struct call *u, struct gm_op op, enum vs_err err, const struct vfs_attr *a)
{
	if (!err) {
		group_learn(u->s, a);
		op.seen = group_seen_of(a);
		if (is_unfinished_size(u, op.seen.tag, a->size))
			op.seen.size = GM_ANY_SIZE;
	}
	(void)group_end(u, group_begin(u, &op), err);
}

static void add_name(struct call *u, uint32_t dir, uint32_t name, uint32_t tag)
{
	struct gm_op op = {.kind = GM_NAME, .dir = dir, .name = name, .tag = tag};

	(void)group_end(u, group_begin(u, &op), VS_OK);
}

void group_stat(struct call *u, uint32_t tag)
{
	struct vfs_attr a;
	enum vs_err err = km_getattr(&u->kc, group_id_of(u, tag), &a);

	add_seen(u, (struct gm_op){.kind = GM_LOOK, .tag = tag}, err, &a);
}

void group_stat_name(struct call *u, uint32_t dir, uint32_t name)
{
	struct vfs_attr a;
	enum vs_err err = km_lookup(&u->kc, group_id_of(u, dir), group_name(name), &a);

	if (u->kc.hit) {
		group_learn(u->s, &a);
		add_name(u, dir, name, a.uid);
		group_stat(u, a.uid);
	} else if (u->kc.reread) {
		/* As in stat(2), resolving the name and reading the attributes are two steps. */
		group_learn(u->s, &a);
		add_name(u, dir, name, a.uid);
		add_seen(u, (struct gm_op){.kind = GM_LOOK, .tag = a.uid}, err, &a);
	} else {
		add_seen(u, (struct gm_op){.kind = GM_LOOKUP, .dir = dir, .name = name}, err, &a);
	}
}

void group_op_lookup(struct call *u)
{
	uint32_t dir = group_pick_dir(u);

	group_stat_name(u, dir, group_pick_name(u));
}

void group_op_look(struct call *u)
{
	uint32_t tag = group_pick(u, ~0u);

	group_stat(u, tag ? tag : GM_ROOT);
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

/* As the kernel does, which reads and writes if the daemon refuses. */
static enum vs_err VS_MUST_USE copy_range(struct call *u, struct vfs_handle *from,
					  struct vfs_handle *to, uint64_t off, uint64_t *copied)
{
	uint8_t buf[OBJECT_BLOCK];
	size_t got = 0;
	enum vs_err err = vfs_copy(u->fs, &u->c, from, off, to, off, 1 << 17, copied);

	if (err != VS_ERR_NOTSUP)
		return err;
	err = vfs_read(u->fs, from, off, buf, sizeof buf, &got);
	*copied = got;
	return err ? err : vfs_write(u->fs, &u->c, to, off, buf, got, false);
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
		err = copy_range(u, h, to, at, &n);
		group_dawdle(u);
	}
	if (!err)
		err = vfs_read(u->fs, to, 0, buf, GM_CONTENT_MAX + 1, got);
	vfs_release(u->fs, to);
	return err;
}

#define MIXTURE UINT32_MAX /* in place of a content */

/* Whether a version of the file other than `except` may have been committed while u ran. */
static bool overlaps_overwrite(const struct call *u, uint32_t tag, uint32_t except)
{
	for (uint32_t n = u->s->first; tag && n < u->s->next; n++) {
		const struct group_version *v = &u->s->version[n];

		if (n != except && v->tag == tag && !v->dir && v->end > u->begin)
			return true;
	}
	return false;
}

/* Whether each byte is what some version of the file has at that offset. */
static bool is_mixture(const struct group_sim *s, uint32_t tag, const uint8_t *buf, size_t len)
{
	uint8_t *version = alloc_sure(GM_CONTENT_MAX), *explained = alloc_sure(len + 1);
	bool is;

	memset(explained, 0, len);
	for (uint32_t n = GM_FIRST_TAG; n < s->next; n++) {
		const size_t size = s->version[n].tag == tag ? gm_size(n) : 0;

		if (size)
			gm_fill(n, version);
		for (size_t at = 0; at < len && at < size; at++)
			explained[at] |= buf[at] == version[at];
	}
	is = !memchr(explained, 0, len);
	free(explained);
	free(version);
	return is;
}

/*
 * The whole content, which somebody must have written.  Only a reader that overlaps an overwrite
 * of file `tag` can get a MIXTURE, as on ext4.  Tag 0: nobody writes.
 */
static enum vs_err VS_MUST_USE read_file(struct call *u, uint64_t id, uint32_t tag,
					 uint32_t *content)
{
	uint8_t *buf = alloc_sure(GM_CONTENT_MAX + 1);
	struct group_sim *s = u->s;
	struct vfs_handle *h;
	size_t got = 0;
	bool is_written;
	struct vfs_call root = {.of_program = u->c.of_program}; /* the model has no permissions */
	enum vs_err err = vfs_open(u->fs, &root, id, 0, &h);

	if (!err) {
		err = (u->number % 4 == 1 ? read_copy : read_parts)(u, h, buf, &got);
		vfs_release(u->fs, h);
		/* only a fault keeps a node from telling the others what it has open */
		if (err == VS_ERR_STALE || err == VS_ERR_NOENT)
			err = VS_ERR_LOST;
	}
	is_written = err || gm_which(buf, got, content);
	if (!err && (!is_written || *content & GM_PART) &&
	    overlaps_overwrite(u, tag, is_written ? *content & ~GM_PART : 0) &&
	    is_mixture(s, tag, buf, got))
		*content = MIXTURE;
	else if (!is_written)
		group_wrong(s, "P2: object %llu has %zu bytes, as of number %u, that nobody wrote",
			    (unsigned long long)id, got, *content & ~GM_PART);
	free(buf);
	return err;
}

static bool is_unfinished_content(const struct call *u, uint32_t tag, uint32_t content)
{
	uint32_t n = content & ~GM_PART;

	if (!content)
		return is_unfinished_size(u, tag, 0);
	return n >= u->s->first && n < u->s->next && u->s->version[n].tag == tag &&
	       may_see_unfinished(u, &u->s->version[n]);
}

void group_read(struct call *u, uint32_t tag)
{
	struct gm_op op = {.kind = GM_READ, .tag = tag};
	enum vs_err err;
	uint32_t at;

	if (!op.tag || !group_prepare(u, &op))
		return;
	at = group_begin(u, &op);
	err = read_file(u, group_id_of(u, op.tag), op.tag, &op.value);
	u->s->history[at].op.value = op.value;
	if (!group_end(u, at, err) || err)
		return;
	if (op.value == MIXTURE) {
		u->s->history[at].op.kind = GM_KINDS;
	} else if (is_unfinished_content(u, op.tag, op.value)) {
		u->s->history[at].op.kind = GM_KINDS;
		u->s->counts.unfinished_reads += (op.value & GM_PART) != 0;
	}
}

void group_op_read(struct call *u)
{
	group_read(u, group_pick(u, 1u << GM_FILE));
}

/* As a GET and `veristore-admin object get` do, beside the writers of the mounts. */
void group_op_object_get(struct call *u)
{
	struct actor a = {.fs = u->fs,
			  .call = {.uid = u->c.uid, .gid = u->c.gid, .umask = u->c.umask},
			  .privileged = true};
	struct gm_op op = {.kind = GM_READ};
	struct source source;
	uint8_t *buf;
	size_t size;
	enum vs_err err;

	if (vfs_fresh(u->fs) ||
	    source_open(&a, u->s->root, group_name(group_pick_name(u)), &source))
		return;
	op.tag = source.version.attr.uid;
	size = source.version.attr.size;
	buf = alloc_sure(size);
	group_dawdle(u);
	err = source_read(&source, 0, buf, size);
	source_close(&source);
	if (!err && !gm_which(buf, size, &op.value))
		group_wrong(u->s, "P2: object #%u has bytes that nobody wrote", op.tag);
	if (err != VS_ERR_STALE) /* else it was replaced meanwhile */
		(void)group_end(u, group_begin(u, &op), err);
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
	       (d->name.len != 1 || ((const char *)d->name.p)[0] != (char)('a' + name)))
		name++;
	if (name == GM_NAMES || l->id[name]) {
		group_wrong(l->s, "P3: a listing has %.*s%s", (int)d->name.len,
			    (const char *)d->name.p, name < GM_NAMES ? " twice" : "");
		return false;
	}
	l->id[name] = d->id;
	if (d->attr)
		l->tag[name] = d->attr->uid;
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
	struct replica_ids last;
	enum vs_err err = vfs_dir_end(l->fs, dir, &last);

	if (!err)
		err = vfs_readdir(l->fs, dir, 0, &last, true, list_one, l);
	name_unknown(l);
	return err;
}

void group_op_list(struct call *u)
{
	struct gm_op op = {.kind = GM_LIST};
	struct listing l = {.s = u->s, .fs = u->fs};
	enum vs_err err;

	op.dir = group_pick_dir(u);
	err = km_list(&u->kc, group_id_of(u, op.dir), list_one, &l);
	name_unknown(&l);
	memcpy(op.list, l.tag, sizeof l.tag);
	/* Under a lease a listing may wait for a barrier between two entries. */
	if (err || !u->s->node[u->node].lease_ms)
		(void)group_end(u, group_begin(u, &op), err);
	else
		for (uint32_t name = 0; name < GM_NAMES; name++)
			add_name(u, op.dir, name, l.tag[name]);
}

/* --- everything --- */

static enum vs_err VS_MUST_USE load_object(struct call *u, uint64_t id, struct gm_object *o)
{
	struct vfs_attr a;
	enum vs_err err = vfs_getattr(u->fs, id, &a);

	if (err)
		return err;
	*o = (struct gm_object){.tag = a.uid,
				.mode = a.mode & 07777,
				.type = group_seen_of(&a).type};
	group_learn(u->s, &a);
	if (o->type != GM_SYMLINK)
		err = get_xattr(u->fs, id, &o->xattr);
	if (!err && o->type == GM_FILE)
		err = read_file(u, id, 0, &o->content);
	return err;
}

/* A bucket lists the same, in the order of names. */
static enum vs_err VS_MUST_USE list_objects(const struct listing *l, uint64_t dir)
{
	uint64_t id[GM_NAMES] = {0};
	struct vfs_name name;
	char from[2] = "";
	enum vs_err err;

	while (!(err = files_next_name(l->fs, dir, group_text(from), &name))) {
		id[(uint32_t)(name.text[0] - 'a') % GM_NAMES] = name.id;
		from[0] = (char)(name.text[0] + 1);
	}
	if (err != VS_ERR_END)
		return err;
	if (memcmp(id, l->id, sizeof id) != 0)
		group_wrong(l->s, "P3: bucket %llu is not its directory", (unsigned long long)dir);
	return VS_OK;
}

/* The entries of directory `tag` and their objects. */
static enum vs_err VS_MUST_USE load_dir(struct call *u, uint32_t tag, struct gm *out)
{
	struct listing l = {.s = u->s, .fs = u->fs};
	enum vs_err err = list(&l, group_id_of(u, tag));

	if (!err)
		err = list_objects(&l, group_id_of(u, tag));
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

struct recovered_walk {
	struct call *u;
	enum vs_err err;
};

static bool check_recovered(void *arg, const struct vfs_dirent *d)
{
	struct recovered_walk *w = arg, below = {.u = w->u};
	struct group_sim *s = w->u->s;
	uint32_t content = 0;
	bool archived = false;
	struct vfs_attr a;

	if (d->off <= 2)
		return true;
	w->err = vfs_getattr(w->u->fs, d->id, &a);
	if (!w->err && S_ISDIR(a.mode)) {
		w->err = vfs_readdir(w->u->fs, d->id, 0, NULL, false, check_recovered, &below);
		w->err = w->err ? w->err : below.err;
		return !w->err;
	}
	if (!w->err)
		w->err = group_is_archive_file(w->u->fs->keys, d->id, &archived);
	if (!w->err && !archived)
		w->err = group_is_burst_file(w->u, d->id, &archived);
	if (!w->err && !archived)
		w->err = read_file(w->u, d->id, 0, &content);
	if (w->err || archived)
		return !w->err;
	content &= ~GM_PART;
	/* A file whose path was not found belongs to root. */
	if (!content || content >= s->next || (a.uid && s->version[content].tag != a.uid))
		group_wrong(s, "P2: /.recovered has content %u for #%u", content, a.uid);
	s->counts.recovered_files++;
	return true;
}

enum vs_err group_check_recovered(struct call *u)
{
	struct recovered_walk w = {.u = u};

	(void)check_recovered(&w,
			      &(struct vfs_dirent){.id = OBJECT_RECOVERED_ROOT, .off = UINT64_MAX});
	return w.err;
}
