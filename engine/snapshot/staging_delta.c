#include "engine/snapshot/staging_delta.h"

#include "engine/base/array.h"

#include <stdlib.h>
#include <sys/stat.h>

#define TIMES_MAX 128u /* in one transaction */
#define VISITS_PER_STEP 1024u
/* A copy would not have these. */
#define UNKEPT_FLAGS (OBJECT_RESERVED | OBJECT_IN_RECOVERED | OBJECT_SUPERSEDED)

/* A directory above the visited name.  The tag of a visit is the index of its directory. */
struct level {
	uint64_t from, live;
	uint64_t copy;             /* 0: nothing in it has differed yet */
	size_t name_off, name_len; /* in the path of a visit */
};

/* A name of a file with several, under which both sides are equal. */
struct link {
	uint64_t id[2];
	uint64_t nlink;
	bool is_counted; /* in g->bytes */
};

struct access_time {
	uint64_t id;
	int64_t time_ns;
};

struct comparison {
	struct staging *g;
	struct staging_delta *d;
	struct snapshot_walk walk;
	uint64_t visits;
	struct level *levels;
	size_t levels_cap;
	bool has_links; /* they have been looked for */
	struct link *links;
	size_t link_count, links_cap;
	struct access_time times[TIMES_MAX];
	uint32_t time_count;
	struct snapshot_file dir;
};

/* A long run of equal files writes nothing else. */
static enum vs_err step(struct comparison *c)
{
	struct staging *g = c->g;

	if (++c->visits % VISITS_PER_STEP)
		return VS_OK;
	if (!staging_step(g))
		return VS_ERR_INTR;
	return c->d->only_counts ? VS_OK : staging_renew(g);
}

/* --- comparing two files --- */

static int by_id(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static bool is_in_use(const struct staging_delta *d, uint64_t id)
{
	return d->in_use_count && bsearch(&id, d->in_use, d->in_use_count, sizeof id, by_id);
}

static bool records_differ(const struct object *a, const struct object *b)
{
	if (a->mode != b->mode || a->uid != b->uid || a->gid != b->gid ||
	    a->mtime_ns != b->mtime_ns || ((a->flags ^ b->flags) & OBJECT_USER_FLAGS))
		return true;
	return !S_ISDIR(a->mode) && (a->size != b->size || a->nlink != b->nlink ||
				     a->btime_ns != b->btime_ns || a->rdev != b->rdev ||
				     bytes_cmp(a->tail, b->tail) != 0 || (b->flags & UNKEPT_FLAGS));
}

static bool is_same_record(const struct snapshot_file f[2])
{
	return f[0].id == f[1].id && !bytes_cmp(pair_value(&f[0].record), pair_value(&f[1].record));
}

/* Whether it has a writer.  A saved version hides that, so only the stored record tells. */
static bool is_unsettled(const struct snapshot_file *f)
{
	struct object stored;

	return S_ISREG(f->o.mode) &&
	       (object_decode(pair_value(&f->record), &stored) || stored.session || stored.saver);
}

static enum vs_err compare(const struct comparison *c, const struct snapshot_file f[2],
			   bool *differ)
{
	const bool has_xattrs = (f[0].o.flags | f[1].o.flags) & OBJECT_HAS_XATTR;
	struct key_pair mark;
	struct key k;
	enum vs_err err;

	*differ = !f[0].id || !f[1].id || records_differ(&f[0].o, &f[1].o) || is_unsettled(&f[1]) ||
		  is_in_use(c->d, f[1].id);
	if (*differ || (is_same_record(f) && !has_xattrs))
		return VS_OK;
	key_u64_name(&k, KEY_XATTR, f[1].id, bytes_text(KEY_XATTR_MARK));
	err = has_xattrs ? keyspace_find(c->g->live, &k, &mark) : VS_ERR_NOENT;
	*differ = !err;
	return err == VS_ERR_NOENT ? snapshot_compare_keys(c->walk.view, f, differ) : err;
}

/* Take the live side from the visit of a directory below which nothing is kept. */
static enum vs_err drop_if_access_differs(const struct comparison *c, struct snapshot_file f[2])
{
	bool differ = false;
	const enum vs_err err = f[0].id && f[1].id && S_ISDIR(f[0].o.mode)
					? staging_compare_access(c->walk.view, f, &differ)
					: VS_OK;

	if (differ)
		f[1].id = 0;
	return err;
}

/* --- files with several names --- */

static bool has_several_names(const struct snapshot_file f[2])
{
	return f[0].id && f[1].id && !S_ISDIR(f[0].o.mode) && f[0].o.nlink > 1;
}

static int by_ids(const void *a, const void *b)
{
	const struct link *x = a, *y = b;

	return x->id[0] != y->id[0] ? by_id(&x->id[0], &y->id[0]) : by_id(&x->id[1], &y->id[1]);
}

static enum vs_err note_link(void *arg, struct snapshot_visit *v)
{
	struct comparison *c = arg;
	const struct snapshot_file *f = v->file;
	bool differ;
	enum vs_err err = step(c);

	if (err || staging_omits(c->g, v))
		return err;
	if (!has_several_names(f))
		return drop_if_access_differs(c, v->file);
	err = compare(c, f, &differ);
	if (err || differ)
		return err;
	if (!array_reserve(c->links, c->links_cap, c->link_count + 1))
		return VS_ERR_NOMEM;
	c->links[c->link_count++] = (struct link){{f[0].id, f[1].id}, f[0].o.nlink, false};
	return VS_OK;
}

/* Leave one item for each file that is equal under all its names. */
static enum vs_err find_links(struct comparison *c)
{
	struct snapshot_walk w = c->walk;
	size_t whole = 0;
	enum vs_err err;

	c->has_links = true;
	w.visit = note_link;
	err = snapshot_walk(&w);
	if (err || !c->link_count)
		return err;
	qsort(c->links, c->link_count, sizeof *c->links, by_ids);
	for (size_t first = 0, end = 1; end <= c->link_count; end++) {
		if (end < c->link_count && !by_ids(&c->links[first], &c->links[end]))
			continue;
		if (end - first == c->links[first].nlink)
			c->links[whole++] = c->links[first];
		first = end;
	}
	c->link_count = whole;
	return VS_OK;
}

/* *is_counted: its bytes are, under another name. */
static enum vs_err compare_link(struct comparison *c, const struct snapshot_file f[2], bool *differ,
				bool *is_counted)
{
	const struct link wanted = {.id = {f[0].id, f[1].id}};
	const enum vs_err err = c->has_links ? VS_OK : find_links(c);
	struct link *l = err || !c->link_count
				 ? NULL
				 : bsearch(&wanted, c->links, c->link_count, sizeof *l, by_ids);

	*differ = !l;
	if (l) {
		*is_counted = l->is_counted;
		l->is_counted = true;
	}
	return err;
}

/* --- access times --- */

static enum vs_err propose_times(struct comparison *c)
{
	struct keyspace *live = c->g->live;
	enum vs_err err = VS_OK;
	struct txn t;

	txn_init(&t);
	t.overdraws = true;
	for (const struct access_time *a = c->times; !err && a < c->times + c->time_count; a++) {
		err = object_get(live, a->id, &(struct object_raw){0}, &(struct object){0});
		if (!err)
			staging_txn_set_time(&t, a->id, OBJECT_OFF_ATIME, a->time_ns);
		err = err == VS_ERR_NOENT ? VS_OK : err;
	}
	if (!err && !txn_is_empty(&t))
		err = keyspace_propose(live, &t, &(struct txn_result){0});
	txn_fini(&t);
	return err;
}

static enum vs_err flush_times(struct comparison *c)
{
	enum vs_err err = VS_ERR_COND;

	/* It fails only if a program has just deleted one of the files. */
	for (uint32_t n = 0; err == VS_ERR_COND && n <= c->time_count; n++)
		err = propose_times(c);
	for (uint32_t n = 0; !err && n < c->time_count; n++)
		c->d->time_changed(c->d->arg, c->times[n].id);
	c->time_count = 0;
	return err;
}

static enum vs_err keep(struct comparison *c, const struct snapshot_file f[2])
{
	c->d->kept++;
	c->g->files++;
	if (c->d->only_counts || f[0].o.atime_ns == f[1].o.atime_ns)
		return VS_OK;
	c->times[c->time_count++] = (struct access_time){f[1].id, f[0].o.atime_ns};
	return c->time_count == TIMES_MAX ||
			       2 * c->time_count + 2 > keyspace_changes_max(c->g->live)
		       ? flush_times(c)
		       : VS_OK;
}

/* --- the walk --- */

/* Copy that level and those above it, as far as they have been equal so far. */
static enum vs_err copy_levels(struct comparison *c, size_t depth, struct bytes path)
{
	size_t at = depth;

	while (!c->levels[at].copy)
		at--;
	for (; at < depth; at++) {
		struct level *l = &c->levels[at + 1];
		enum vs_err err = snapshot_file_get(c->g->view, l->from, &c->dir);

		l->copy = c->levels[at].copy;
		if (!err)
			err = staging_copy(c->g, &c->dir,
					   bytes_of((const char *)path.p + l->name_off,
						    l->name_len),
					   &l->copy);
		if (err)
			return err;
		c->g->files--; /* it was counted when it was visited */
		staging_txn_mark(&c->g->txn, l->copy, l->live, true);
	}
	return VS_OK;
}

/* Give the visited directory a level. */
static enum vs_err enter(struct comparison *c, struct snapshot_visit *v, uint64_t copy)
{
	if (!array_reserve(c->levels, c->levels_cap, v->tag + 2))
		return VS_ERR_NOMEM;
	c->levels[++v->tag] = (struct level){v->file[0].id, v->file[1].id, copy,
					     v->path.len - v->name.len, v->name.len};
	return VS_OK;
}

static enum vs_err replace(struct comparison *c, struct snapshot_visit *v)
{
	struct snapshot_file *f = v->file;
	uint64_t copy;
	enum vs_err err;

	f[1].id = 0;
	if (c->d->only_counts) {
		f[0].id = 0;
		return VS_OK;
	}
	err = copy_levels(c, v->tag, v->path);
	copy = c->levels[v->tag].copy;
	if (err || !f[0].id)
		return err ? err : staging_add_removal(c->g, copy, v->name);
	err = staging_copy(c->g, &f[0], v->name, &copy);
	return err || !S_ISDIR(f[0].o.mode) ? err : enter(c, v, copy);
}

static enum vs_err visit(void *arg, struct snapshot_visit *v)
{
	struct comparison *c = arg;
	const struct snapshot_file *f = v->file;
	bool differ, is_counted = false;
	enum vs_err err = step(c);

	if (err || (!f[0].id && !f[1].id && !v->is_hidden[1]) || staging_omits(c->g, v))
		return err;
	err = drop_if_access_differs(c, v->file);
	if (!err)
		err = has_several_names(f) ? compare_link(c, f, &differ, &is_counted)
					   : compare(c, f, &differ);
	if (err)
		return err;
	if (f[0].id && f[1].id && S_ISDIR(f[0].o.mode) && S_ISDIR(f[1].o.mode)) {
		err = keep(c, f);
		if (!err)
			err = enter(c, v, 0);
		return err || c->d->only_counts || (!differ && v->tag > 1)
			       ? err
			       : copy_levels(c, v->tag, v->path);
	}
	if (differ)
		return replace(c, v);
	c->g->bytes += S_ISREG(f[0].o.mode) && !is_counted ? f[0].o.size : 0;
	return keep(c, f);
}

enum vs_err staging_copy_delta(struct staging *g, struct staging_delta *d)
{
	struct comparison *c = calloc(1, sizeof *c);
	enum vs_err err;

	if (!c || !array_reserve(c->levels, c->levels_cap, 1)) {
		free(c);
		return VS_ERR_NOMEM;
	}
	c->g = g;
	c->d = d;
	c->walk = (struct snapshot_walk){.view = {g->view, g->live},
					 .dir = {d->from, d->live},
					 .visit = visit,
					 .arg = c,
					 .only = d->only,
					 .visits_hidden = true};
	*c->levels = (struct level){.copy = g->copies};
	if (d->in_use_count)
		qsort(d->in_use, d->in_use_count, sizeof *d->in_use, by_id);
	if (d->live && !d->only_counts)
		staging_txn_mark(&g->txn, g->copies, d->live, false);
	err = snapshot_walk(&c->walk);
	if (!err)
		err = flush_times(c);
	free(c->links);
	free(c->levels);
	free(c);
	return err;
}

/* The tag of a visit is the live directory. */
static enum vs_err check_mark(void *arg, struct snapshot_visit *v)
{
	struct staging *g = arg;
	struct snapshot_file *copy = &v->file[0];
	struct object_entry live = {0};
	enum staging_role role = STAGING_COMPLETE;
	enum vs_err err;

	if (!S_ISDIR(copy->o.mode))
		return staging_renew(g);
	err = object_lookup(g->live, v->tag, v->name, &live);
	v->tag = err ? 0 : live.object;
	if (!err || err == VS_ERR_NOENT)
		err = staging_get_role(g->live, copy->id, v->tag, &role);
	if (role == STAGING_COMPLETE)
		copy->id = 0;
	return err ? err : role == STAGING_OUTDATED ? VS_ERR_CHANGED : staging_renew(g);
}

enum vs_err staging_check_delta(struct staging *g, uint64_t live)
{
	const struct snapshot_walk w = {
		.view = {g->live}, .dir = {g->copies}, .tag = live, .visit = check_mark, .arg = g};

	return snapshot_walk(&w);
}
