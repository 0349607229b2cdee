#include "tools/s3/server/change.h"

#include "tools/s3/server/public.h"
#include "tools/s3/wire/request.h"
#include "tools/s3/wire/text.h"

#include <pthread.h>
#include <stdlib.h>

#define DEPTH_MAX (PATH_KEY_MAX / 2)
#define HOLDER_THREADS 31u

struct guard {
	struct actor *actor;
	const struct change *change;
	struct path path;
	uint64_t asked_id; /* of a delete: the file whose writers were looked for */
	bool has_writers;
	int64_t asked_date_ns;
};

static const struct vfs_xattr made = {{VFS_XATTR_MADE, sizeof VFS_XATTR_MADE - 1}, {"", 0}};

/* --- conditions --- */

typedef enum vs_err check_fn(void *arg, const struct vfs_target *t);

static enum vs_err VS_MUST_USE resolve(struct guard *g, struct bytes key)
{
	struct files_attr bucket;
	const enum vs_err err = files_find(g->actor->fs, OBJECT_ROOT, g->change->bucket, &bucket);

	if (err || (g->change->volume && bucket.id != g->change->volume))
		return !err || err == VS_ERR_NOENT ? VS_ERR_NXIO : err;
	return path_resolve(g->actor, bucket.id, key, &g->path);
}

/* Prepare a change in g->path.dir, which was resolved from the key or a prefix of it. */
static struct vfs_condition condition_of(struct guard *g, check_fn *check, bool on_content)
{
	const char *key = g->change->key.p, *rest = g->path.rest.p;

	if (on_content && g->path.found)
		files_prepare_condition(g->actor->fs, g->path.attr.id);
	return (struct vfs_condition){.check = check,
				      .arg = g,
				      .on_content = on_content,
				      .top = g->change->bucket,
				      .below = bytes_of(key, (size_t)(rest - key))};
}

/* `refusal`, unless the directory was made for a key. */
static enum vs_err VS_MUST_USE check_made(const struct guard *g, uint64_t dir, enum vs_err refusal)
{
	const enum vs_err err = vfs_getxattr(g->actor->fs, dir, made.name, NULL, 0, &(size_t){0});

	return err == VS_ERR_NODATA ? refusal : err;
}

/* VS_ERR_EXIST: mkdir has taken the directory's key, and no request has put or deleted it since. */
static enum vs_err VS_MUST_USE check_not_taken(const struct guard *g, uint64_t dir)
{
	const enum vs_err err = vfs_getxattr(g->actor->fs, dir, bytes_text(VFS_XATTR_DIGEST), NULL,
					     0, &(size_t){0});

	return err == VS_ERR_NODATA ? check_made(g, dir, VS_ERR_EXIST) : err;
}

/* Such a request competes with mkdir, although a directory is no object. */
static bool is_exclusive(const struct change *c)
{
	return c->if_none_match && meta_etag_listed(c->if_none_match, "\"*\"");
}

/* The record of a directory also changes with its entries. */
static bool is_same_file(const struct files_attr *now, const struct files_attr *then)
{
	return now->id == then->id &&
	       (S_ISDIR(now->mode) ? now->mtime_ns == then->mtime_ns : now->change == then->change);
}

bool change_conditions_hold(const struct change *c, const struct version *v)
{
	if (c->if_none_match && meta_etag_listed(c->if_none_match, v->etag))
		return false;
	if ((c->has_size && c->if_size != v->attr.size) ||
	    (c->has_date && c->if_modified_s != v->modified_ns / 1000000000))
		return false;
	return !c->if_match || (meta_etag_listed_strongly(c->if_match, v->etag) &&
				(!c->if_same || is_same_file(&v->attr, c->if_same)));
}

/* A pending file is no object yet, and may never become one, but its creator has the name. */
static enum vs_err VS_MUST_USE check_conditions(const struct guard *g, const struct vfs_target *t)
{
	const struct change *c = g->change;
	struct version v;
	enum vs_err err;

	if (!c->if_match && !c->if_none_match && !c->has_size && !c->has_date)
		return VS_OK;
	if (t && t->pending)
		return c->if_match ? VS_ERR_NOENT : VS_ERR_BUSY;
	err = t ? meta_version_load(g->actor, &t->attr, &v) : VS_ERR_NOENT;
	if (err == VS_ERR_NOENT && !c->if_match)
		return t && S_ISDIR(t->attr.mode) && is_exclusive(c)
			       ? check_not_taken(g, t->attr.id)
			       : VS_OK;
	if (err)
		return err;
	if (!change_conditions_hold(c, &v))
		return VS_ERR_EXIST;
	return c->if_match && t->dirty ? VS_ERR_BUSY : VS_OK;
}

/* A copy onto itself would undo what has been written since it read the object. */
static enum vs_err VS_MUST_USE check_source(const struct guard *g, const struct vfs_target *t)
{
	struct version v;
	enum vs_err err;

	if (!g->change->source_etag)
		return VS_OK;
	err = t && !t->pending && !t->dirty ? meta_version_load(g->actor, &t->attr, &v)
					    : VS_ERR_NOENT;
	if (err == VS_ERR_NOENT || (!err && strcmp(v.etag, g->change->source_etag) != 0))
		return VS_ERR_BUSY;
	return err;
}

/* VS_ERR_NOTEMPTY: the directory is an object. */
static enum vs_err VS_MUST_USE check_no_object(struct actor *a, const struct files_attr *dir)
{
	struct version v;
	enum vs_err err = meta_version_load(a, dir, &v);

	return err == VS_ERR_NOENT ? VS_OK : err ? err : VS_ERR_NOTEMPTY;
}

/* The xattrs of a sticky directory are its owner's. */
static enum vs_err VS_MUST_USE check_may_mark(const struct guard *g, const struct files_attr *dir)
{
	const enum vs_err err = actor_may(g->actor, dir, VFS_MAY_WRITE);

	return err ? err : actor_may_rename(g->actor, dir, dir);
}

/*
 * No entry of the parent changes, but that protects a folder object as it does a file.  `if_none`
 * is the result for a directory that is no object; VS_OK goes on.
 */
static enum vs_err VS_MUST_USE check_folder(const struct guard *g, const struct files_attr *dir,
					    enum vs_err if_none)
{
	enum vs_err err = check_no_object(g->actor, dir);
	const bool is_object = err == VS_ERR_NOTEMPTY;

	if (!is_object && (err || if_none))
		return err ? err : if_none;
	if (g->path.dir.flags & (is_object ? OBJECT_PROTECTED : OBJECT_IMMUTABLE))
		return VS_ERR_PERM;
	err = check_may_mark(g, dir);
	return err || !is_object || dir->uid == g->actor->call.uid
		       ? err
		       : actor_may_rename(g->actor, &g->path.dir, dir);
}

/* Replacing a file takes the permission to write it, since it keeps its owner and its mode. */
static enum vs_err VS_MUST_USE check_file(const struct guard *g, const struct files_attr *file)
{
	const enum vs_err err =
		S_ISREG(file->mode) ? actor_may(g->actor, file, VFS_MAY_WRITE) : VS_ERR_NOTDIR;

	return err ? err : actor_may_rename(g->actor, &g->path.dir, file);
}

static enum vs_err check_put(void *arg, const struct vfs_target *t)
{
	const struct guard *g = arg;
	const bool is_dir = t && S_ISDIR(t->attr.mode);
	enum vs_err err;

	if (!t)
		err = actor_may_rename(g->actor, &g->path.dir, NULL);
	else if (is_dir != path_names_dir(g->change->key))
		err = is_dir ? VS_ERR_ISDIR : VS_ERR_NOTDIR;
	else
		err = is_dir ? check_folder(g, &t->attr, VS_OK) : check_file(g, &t->attr);
	if (!err)
		err = check_conditions(g, t);
	return err ? err : check_source(g, t);
}

static enum vs_err check_unmark(void *arg, const struct vfs_target *t)
{
	const enum vs_err err = t && S_ISDIR(t->attr.mode)
					? check_folder(arg, &t->attr, VS_ERR_NOENT)
					: VS_ERR_NOENT;

	return err ? err : check_conditions(arg, t);
}

/* A delete may be half of a move, whose read has not seen the writes that are not committed. */
static enum vs_err VS_MUST_USE check_committed(const struct guard *g, const struct vfs_target *t)
{
	/* Those may have been committed while the mounts were asked. */
	const bool has_changed = t->attr.date.time_ns / OBJECT_DATE_TICK_NS !=
				 g->asked_date_ns / OBJECT_DATE_TICK_NS;

	return t->dirty || (t->attr.id == g->asked_id && (g->has_writers || has_changed))
		       ? VS_ERR_BUSY
		       : VS_OK;
}

static enum vs_err check_unlink(void *arg, const struct vfs_target *t)
{
	const struct guard *g = arg;
	enum vs_err err = S_ISREG(t->attr.mode) && (!t->pending || t->abandoned)
				  ? actor_may_rename(g->actor, &g->path.dir, &t->attr)
				  : VS_ERR_NOENT;

	if (!err)
		err = check_conditions(g, t);
	return err || t->pending || t->attr.nlink > 1 ? err : check_committed(g, t);
}

/* --- directories without objects --- */

/* In the checks below, VS_ERR_NOTEMPTY means that the directory is to stay. */
static enum vs_err check_rmdir(void *arg, const struct vfs_target *t)
{
	const struct guard *g = arg;
	enum vs_err err = t->attr.size ? VS_ERR_NOTEMPTY : check_no_object(g->actor, &t->attr);

	return err ? err : actor_may_rename(g->actor, &g->path.dir, &t->attr);
}

static enum vs_err check_prune(void *arg, const struct vfs_target *t)
{
	const enum vs_err err = check_made(arg, t->attr.id, VS_ERR_NOTEMPTY);

	return err ? err : check_rmdir(arg, t);
}

static enum vs_err VS_MUST_USE remove_dir(struct guard *g, check_fn *check)
{
	return actor_remove(g->actor, g->path.dir.id, g->path.rest, true,
			    condition_of(g, check, false));
}

/* For a directory that is in the way of that change. */
static check_fn *check_of_obstacle(const struct change *c)
{
	return is_exclusive(c) ? check_prune : check_rmdir;
}

/* A directory that stays is no failure of the operation. */
static enum vs_err VS_MUST_USE unless_refused(enum vs_err err)
{
	return vs_err_class(err) == VS_CLASS_USER || vs_err_class(err) == VS_CLASS_SPACE ? VS_OK
											 : err;
}

/* Remove directory `key` and those above it, as far as they are empty, disposable and unused (V35).
 */
static enum vs_err VS_MUST_USE prune_upwards(struct actor *a, const struct change *c,
					     struct bytes key)
{
	enum vs_err err = VS_OK;
	struct guard g = {.actor = a, .change = c};

	for (; key.len && !err; key = path_parent(key)) {
		err = resolve(&g, key);
		/* Asking first saves a round trip for a directory that stays. */
		if (!err && g.path.found &&
		    !(err = check_prune(&g, &(struct vfs_target){.attr = g.path.attr})))
			err = files_may_be_held(a->fs, g.path.attr.id)
				      ? VS_ERR_NOTEMPTY
				      : remove_dir(&g, check_prune);
		if (err == VS_ERR_CHANGED) /* those above may be empty now */
			err = VS_OK;
	}
	return unless_refused(err);
}

struct level {
	struct files_attr dir;
	char name[KEY_NAME_MAX + 1]; /* of the entry at hand */
};

/* Go into the next entry of at->dir, which must be a removable directory.  VS_ERR_END. */
static enum vs_err VS_MUST_USE descend(const struct guard *top, struct level *at,
				       struct level *below)
{
	struct actor *a = top->actor;
	struct vfs_name next;
	enum vs_err err =
		files_next_name(a->fs, at->dir.id, bytes_of(at->name, strlen(at->name) + 1), &next);

	if (err || !next.is_dir)
		return err ? err : VS_ERR_NOTEMPTY;
	memcpy(at->name, next.text, next.len);
	at->name[next.len] = *below->name = 0;
	err = actor_may(a, &at->dir, VFS_MAY_READ);
	if (!err)
		err = files_stat(a->fs, next.id, &below->dir);
	if (!err)
		err = actor_may_rename(a, &at->dir, &below->dir);
	if (!err && is_exclusive(top->change))
		err = check_made(top, next.id, VS_ERR_NOTEMPTY);
	return err ? err : check_no_object(a, &below->dir);
}

/* Empty directories that wait for one transaction. */
struct leaves {
	uint32_t count;
	bool progress; /* one has been removed */
	struct leaf {
		struct guard guard;
		struct vfs_removal removal;
		struct text key;
	} leaf[VFS_REMOVALS_MAX];
};

static enum vs_err VS_MUST_USE remove_leaves(struct actor *a, struct leaves *l)
{
	struct vfs_removal *round[VFS_REMOVALS_MAX] = {NULL};
	enum vs_err err;

	for (uint32_t n = 0; n < l->count; n++)
		round[n] = &l->leaf[n].removal;
	err = actor_remove_many(a, round, l->count);
	for (; l->count; l->count--)
		l->progress |= l->leaf[l->count - 1].removal.done;
	return err;
}

/* Prepare the removal of the entry at hand of `at`, on the condition of its whole path. */
static enum vs_err VS_MUST_USE plan_leaf(const struct guard *top, const struct level *levels,
					 const struct level *at, struct leaf *f)
{
	const size_t len = strlen(at->name);

	f->key.len = 0;
	text_add(&f->key, top->change->key);
	for (; levels <= at; levels++)
		text_printf(&f->key, "/%s", levels->name);
	if (f->key.bad)
		return VS_ERR_NOMEM;
	f->guard = (struct guard){.actor = top->actor, .path.dir = at->dir};
	f->removal =
		(struct vfs_removal){.dir = at->dir.id,
				     .name = bytes_of(f->key.p + f->key.len - len, len),
				     .is_dir = true,
				     .id = at[1].dir.id,
				     .condition = {.check = check_of_obstacle(top->change),
						   .arg = &f->guard,
						   .top = top->change->bucket,
						   .below = bytes_of(f->key.p, f->key.len - len)}};
	return VS_OK;
}

/* Called for the entry at hand of `at`, after those below it.  at[1] describes it. */
typedef enum vs_err visit_fn(const struct guard *top, const struct level *levels,
			     const struct level *at, struct leaves *l);

static enum vs_err add_leaf(const struct guard *top, const struct level *levels,
			    const struct level *at, struct leaves *l)
{
	enum vs_err err;

	if (*at[1].name) /* it has entries */
		return VS_OK;
	err = plan_leaf(top, levels, at, &l->leaf[l->count]);
	return err || ++l->count < VFS_REMOVALS_MAX ? err : remove_leaves(top->actor, l);
}

static enum vs_err remove_entry(const struct guard *top, const struct level *levels,
				const struct level *at, struct leaves *l)
{
	const struct vfs_removal *r = &l->leaf->removal;
	const enum vs_err err = plan_leaf(top, levels, at, l->leaf);

	return err ? err : actor_remove(top->actor, r->dir, r->name, true, r->condition);
}

/* Check that there are only directories below the one that top has found.  visit may be NULL. */
static enum vs_err VS_MUST_USE walk_empty_tree(const struct guard *top, visit_fn *visit,
					       struct leaves *l)
{
	struct level *levels = calloc(DEPTH_MAX + 1, sizeof *levels), *at = levels;
	enum vs_err err = VS_OK;

	if (!levels)
		return VS_ERR_NOMEM;
	at->dir = top->path.attr;
	while (!err || err == VS_ERR_NOENT) {
		err = at < levels + DEPTH_MAX ? descend(top, at, at + 1) : VS_ERR_NOTEMPTY;
		if (!err) {
			at++;
		} else if (err == VS_ERR_END && at > levels) {
			at--;
			err = visit ? visit(top, levels, at, l) : VS_OK;
		}
	}
	free(levels);
	return err == VS_ERR_END ? VS_OK : unless_refused(err) ? err : VS_ERR_NOTEMPTY;
}

static enum vs_err VS_MUST_USE prune_below(const struct guard *top)
{
	struct leaves *l = calloc(1, sizeof *l);
	enum vs_err err = l ? walk_empty_tree(top, NULL, NULL) : VS_ERR_NOMEM;

	/* In batches from the leaves up, then the rest one by one. */
	for (uint32_t n = 0; l && !err && n < DEPTH_MAX && (!n || l->progress); n++) {
		l->progress = false;
		err = walk_empty_tree(top, add_leaf, l);
		if (!err)
			err = remove_leaves(top->actor, l);
	}
	if (l && !err)
		err = walk_empty_tree(top, remove_entry, l);
	for (uint32_t n = 0; l && n < VFS_REMOVALS_MAX; n++)
		text_fini(&l->leaf[n].key);
	free(l);
	return err;
}

enum vs_err change_prune_bucket(struct actor *a, const char *name, const struct files_attr *dir)
{
	const struct change c = {.bucket = bytes_text(name), .key = bytes_text("")};

	return prune_below(&(struct guard){.actor = a, .change = &c, .path.attr = *dir});
}

/* --- put --- */

/* Resolve the key.  Directories without objects give way to a file; `clears` removes them. */
static enum vs_err VS_MUST_USE find_place(struct guard *g, bool clears)
{
	const struct change *c = g->change;
	struct path *p = &g->path;
	enum vs_err err = resolve(g, c->key);

	if (err || !p->found || !S_ISDIR(p->attr.mode) || path_names_dir(c->key))
		return err;
	clears &= !c->if_match && !c->source_etag;
	err = check_no_object(g->actor, &p->attr);
	if (!err && is_exclusive(c))
		err = check_made(g, p->attr.id, VS_ERR_NOTEMPTY);
	if (!err)
		err = actor_may_rename(g->actor, &p->dir, &p->attr);
	if (!err)
		err = clears ? prune_below(g) : walk_empty_tree(g, NULL, NULL);
	if (!err && clears)
		err = remove_dir(g, check_of_obstacle(c));
	p->found = err != VS_OK;
	return unless_refused(err);
}

enum vs_err change_check_put(struct actor *a, const struct change *c, uint64_t *dir)
{
	struct guard g = {.actor = a, .change = c};
	struct files_attr again;
	enum vs_err err = find_place(&g, false);

	if (err)
		return err;
	*dir = g.path.dir.id;
	if (!g.path.found) /* a pending file may have the name */
		return c->if_match ? VS_ERR_NOENT : check_put(&g, NULL);
	err = check_put(&g, &(struct vfs_target){.attr = g.path.attr});
	/* Without a lock, the answer counts only if the object has not changed meanwhile. */
	if (err && (files_stat(a->fs, g.path.attr.id, &again) || !again.nlink ||
		    again.change != g.path.attr.change))
		return VS_OK;
	return err;
}

/* s3fs and rclone store the others with every folder, and they are no secret. */
static bool tells_more_than_stat(const struct meta_headers *m)
{
	for (uint32_t n = 0; n < m->count; n++)
		if (!request_word_in("content-type x-amz-meta-mode x-amz-meta-uid x-amz-meta-gid "
				     "x-amz-meta-atime x-amz-meta-btime x-amz-meta-ctime "
				     "x-amz-meta-mtime " META_PRIVATE " ",
				     meta_header_name(m, n)))
			return true;
	return false;
}

/* A directory keeps its content in an attribute.  headers may be NULL. */
static enum vs_err VS_MUST_USE as_directory(struct vfs_placement *p, struct vfs_xattr *xattrs,
					    const struct meta_headers *headers)
{
	if (p->file || p->data.len > VFS_PLACE_XATTR_MAX)
		return VS_ERR_FBIG;
	p->has_user_data = p->data.len || (headers && tells_more_than_stat(headers));
	xattrs[p->xattr_count++] =
		(struct vfs_xattr){bytes_text(META_XATTR_BODY),
				   bytes_of(p->data.len ? p->data.p : NULL, p->data.len)};
	p->mode = S_IFDIR | 0777;
	p->obsolete = bytes_text(META_HEADER_PREFIX);
	p->data = bytes_of(NULL, 0);
	return VS_OK;
}

static enum vs_err VS_MUST_USE put_once(struct guard *g, struct vfs_placement *p)
{
	const struct change *c = g->change;
	const enum vs_err err = find_place(g, true);

	if (err)
		return err;
	p->dir = g->path.dir.id;
	p->path = g->path.rest;
	p->condition = condition_of(g, check_put, c->if_match || c->source_etag);
	return actor_place(g->actor, p);
}

/* Date conditions would miss a put that is dated before the version that it replaces. */
static bool may_date(struct actor *a, const struct change *c, int64_t date_ns)
{
	struct guard g = {.actor = a, .change = c};
	struct version v;

	return !resolve(&g, c->key) && (!g.path.found || meta_version_load(a, &g.path.attr, &v) ||
					v.modified_ns <= date_ns);
}

/* The file's date holds this exactly, so Last-Modified stays when a touch replaces the mtime. */
static int64_t put_time_ns(struct actor *a, const struct change *c)
{
	const int64_t now_ns = actor_now_ns(a), chosen_ns = actor_change_ns(a);
	const int64_t date_ns =
		chosen_ns >= now_ns || may_date(a, c, chosen_ns) ? chosen_ns : now_ns;

	return date_ns / OBJECT_DATE_TICK_NS * OBJECT_DATE_TICK_NS;
}

/* The public mark for a content of that date, or the removal of any. */
static struct vfs_xattr mark_of(const struct change *c, int64_t date_ns,
				uint8_t buf[PUBLIC_MARK_LEN])
{
	return (struct vfs_xattr){bytes_text(VFS_XATTR_MARK),
				  c->public_in
					  ? public_mark_encode(c->public_in, c->key, date_ns, buf)
					  : bytes_of(NULL, 0)};
}

enum vs_err change_put(struct actor *a, const struct change *c, struct sink *content,
		       struct version *out)
{
	struct vfs_xattr xattrs[META_HEADERS_MAX + META_OWN_XATTRS];
	struct guard g = {.actor = a, .change = c};
	struct vfs_placement p = {.mode = S_IFREG | 0666,
				  .mtime_ns = put_time_ns(a, c),
				  .xattrs = xattrs,
				  .xattr_count = meta_headers_list(c->headers, xattrs),
				  .new_dirs = made,
				  .mode_change = c->mode,
				  .token = c->upload};
	uint8_t buf[META_DIGEST_MAX], mark[PUBLIC_MARK_LEN];
	struct bytes digest = {"", 1}; /* unknown */
	enum vs_err err = sink_content(content, &p);

	if (c->public_in || path_names_dir(c->key))
		p.bound = mark_of(c, p.mtime_ns, mark);
	/* An empty folder object has nothing to hide, and its mode governs the keys below it. */
	if (content->size || !path_names_dir(c->key))
		p.audience = audience_bytes(&content->audience);
	if (c->digest)
		digest = meta_digest_encode(c->digest, content->size, p.mtime_ns, buf);
	xattrs[p.xattr_count++] = (struct vfs_xattr){bytes_text(VFS_XATTR_DIGEST), digest};
	if (!err && path_names_dir(c->key))
		err = as_directory(&p, xattrs, c->headers);
	for (uint32_t n = 1; !err; n++) {
		err = put_once(&g, &p);
		if (err != VS_ERR_CHANGED)
			break;
		err = n < CHANGE_ATTEMPTS ? VS_OK : VS_ERR_CHANGED;
	}
	if (!err)
		meta_version_of(&p.attr, digest, out);
	return err;
}

/* The digest is for the file that was found, and a later put may have the same ETag. */
static enum vs_err check_describe(void *arg, const struct vfs_target *t)
{
	const struct guard *g = arg;

	return t && t->attr.id == g->path.attr.id ? check_put(arg, t) : VS_ERR_BUSY;
}

enum vs_err change_describe(struct actor *a, const struct change *c, struct bytes parts,
			    struct version *out)
{
	struct vfs_xattr xattrs[META_HEADERS_MAX + META_OWN_XATTRS];
	struct guard g = {.actor = a, .change = c};
	const struct files_attr *file = &g.path.attr;
	struct vfs_placement p = {.mode = S_IFREG,
				  .xattrs = xattrs,
				  .xattr_count = meta_headers_list(c->headers, xattrs),
				  .obsolete = bytes_text(META_HEADER_PREFIX),
				  .keeps_file = true,
				  .mode_change = c->mode,
				  .token = c->upload};
	uint8_t buf[META_DIGEST_MAX], mark[PUBLIC_MARK_LEN];
	struct bytes digest;
	enum vs_err err = resolve(&g, c->key);

	if (err || !g.path.found)
		return err ? err : VS_ERR_BUSY;
	/* The file keeps its date, because mappings take a new one for new content. */
	digest = meta_digest_redated(c->digest, file, actor_change_ns(a), buf);
	xattrs[p.xattr_count++] = (struct vfs_xattr){bytes_text(VFS_XATTR_DIGEST), digest};
	xattrs[p.xattr_count++] = (struct vfs_xattr){.name = bytes_text(VFS_XATTR_STAMP)};
	if (parts.len)
		xattrs[p.xattr_count++] = (struct vfs_xattr){bytes_text(META_XATTR_PARTS), parts};
	p.dir = g.path.dir.id;
	p.path = g.path.rest;
	p.bound = mark_of(c, file->date.time_ns, mark);
	p.condition = condition_of(&g, check_describe, false);
	err = actor_place(a, &p);
	if (!err)
		meta_version_of(&p.attr, digest, out);
	return err == VS_ERR_CHANGED ? VS_ERR_BUSY : err;
}

/* --- delete --- */

/* The directory stops being an object. */
static enum vs_err VS_MUST_USE unmark(struct guard *g)
{
	const struct vfs_xattr xattrs[] = {{.name = bytes_text(VFS_XATTR_DIGEST)},
					   {.name = bytes_text(META_XATTR_BODY)}};
	struct vfs_placement p = {.dir = g->path.dir.id,
				  .path = g->path.rest,
				  .mode = S_IFDIR,
				  .xattrs = xattrs,
				  .xattr_count = sizeof xattrs / sizeof *xattrs,
				  .obsolete = bytes_text(META_HEADER_PREFIX),
				  .condition = condition_of(g, check_unmark, false)};

	return actor_place(g->actor, &p);
}

static enum vs_err check_release(void *arg, const struct vfs_target *t)
{
	const struct guard *g = arg;
	enum vs_err err = t && S_ISDIR(t->attr.mode) && t->attr.id == g->path.attr.id
				  ? check_not_taken(g, t->attr.id)
				  : VS_OK;

	if (err != VS_ERR_EXIST)
		return err ? err : VS_ERR_NOENT;
	return check_may_mark(g, &t->attr);
}

/* A mount's directory outlasts the deletion of its key, but no longer keeps that from a put. */
static enum vs_err VS_MUST_USE delete_dir_key(struct guard *g)
{
	const struct vfs_xattr unknown = {bytes_text(VFS_XATTR_DIGEST), {"", 1}};
	struct vfs_placement p = {.dir = g->path.dir.id,
				  .path = g->path.rest,
				  .mode = S_IFDIR,
				  .xattrs = &unknown,
				  .xattr_count = 1,
				  .condition = condition_of(g, check_release, false)};
	enum vs_err err = unmark(g);

	if (err && (err != VS_ERR_NOENT || g->change->if_match))
		return err;
	err = actor_place(g->actor, &p);
	return err == VS_ERR_CHANGED ? VS_OK : unless_refused(err);
}

/* For check_committed, if the key leads to a file that is new to g. */
static void find_writers(struct guard *g)
{
	const struct files_attr *file = &g->path.attr;
	struct version v;

	if (!g->path.found || !S_ISREG(file->mode) || file->id == g->asked_id)
		return;
	if (!meta_version_load(g->actor, file, &v) && !meta_may_have_writers(g->actor, &v))
		return;
	g->asked_id = file->id;
	g->asked_date_ns = file->date.time_ns;
	g->has_writers = files_prepare_removal(g->actor->fs, file->id);
}

static struct vfs_condition condition_of_unlink(struct guard *g)
{
	return condition_of(g, check_unlink, g->change->if_match);
}

/* For a key that is no object. */
static bool has_pending_file(const struct guard *g)
{
	return g->path.has_parent &&
	       files_name_is_taken(g->actor->fs, g->path.dir.id, g->path.rest);
}

static enum vs_err VS_MUST_USE delete_once(struct guard *g)
{
	const struct change *c = g->change;
	const enum vs_err err = resolve(g, c->key);

	if (err)
		return err;
	if (path_names_dir(c->key))
		return g->path.found ? delete_dir_key(g) : VS_ERR_NOENT;
	if (!g->path.found && !has_pending_file(g))
		return VS_ERR_NOENT;
	find_writers(g);
	return actor_remove(g->actor, g->path.dir.id, g->path.rest, false, condition_of_unlink(g));
}

static enum vs_err VS_MUST_USE delete_key(struct guard *g)
{
	const struct change *c = g->change;
	bool is_dir = path_names_dir(c->key);
	enum vs_err err = VS_ERR_CHANGED;

	if (path_is_overgrown(c->key))
		return VS_ERR_ILSEQ;
	if (path_check_key(c->key))
		return c->if_match ? VS_ERR_NOENT : VS_OK;
	for (uint32_t n = 0; n < CHANGE_ATTEMPTS && err == VS_ERR_CHANGED; n++)
		err = delete_once(g);
	if (err == VS_ERR_NOENT || err == VS_ERR_NOTDIR || err == VS_ERR_ISDIR)
		err = c->if_match ? VS_ERR_NOENT : VS_OK;
	return err ? err : prune_upwards(g->actor, c, is_dir ? c->key : path_parent(c->key));
}

enum vs_err change_delete(struct actor *a, const struct change *c)
{
	return delete_key(&(struct guard){.actor = a, .change = c});
}

/* --- deleting many: rounds of batched removals from the leaves up, then the rest one by one --- */

struct deletion {
	struct guard guard;
	struct vfs_removal removal;
	struct bytes next; /* the key, and once that is deleted the directory above it */
};

/* An empty directory that is an object goes as a whole, if it would be pruned once unmarked. */
static enum vs_err check_dir_object(void *arg, const struct vfs_target *t)
{
	const struct guard *g = arg;
	enum vs_err err =
		t->attr.size ? VS_ERR_NOTEMPTY : check_made(g, t->attr.id, VS_ERR_NOTEMPTY);

	if (!err)
		err = check_unmark(arg, t);
	return err ? err : actor_may_rename(g->actor, &g->path.dir, &t->attr);
}

static bool is_deleted(const struct deletion *d)
{
	return d->next.len < d->guard.change->key.len;
}

/* False: nothing can be removed in this round. */
static bool plan_removal(struct deletion *d)
{
	struct guard *g = &d->guard;
	const bool is_dir = path_names_dir(d->next);

	d->removal.done = false;
	if (path_check_key(d->next) || resolve(g, d->next) || !g->path.found ||
	    (is_dir && g->path.attr.size))
		return false;
	d->removal =
		(struct vfs_removal){.dir = g->path.dir.id,
				     .name = g->path.rest,
				     .is_dir = is_dir,
				     .id = g->path.attr.id,
				     .condition = is_dir ? condition_of(g, check_dir_object, false)
							 : condition_of_unlink(g)};
	if (is_deleted(d))
		d->removal.condition.check = check_prune;
	return !d->removal.condition.check(g, &(struct vfs_target){.attr = g->path.attr});
}

struct holder_search {
	struct fs *fs;
	struct vfs_removal **round;
	uint32_t count;
	_Atomic uint32_t next;
};

static void *clear_held(void *arg)
{
	struct holder_search *s = arg;

	for (uint32_t n; (n = s->next++) < s->count;) {
		const struct vfs_removal *r = s->round[n];

		vs_assert(r); /* no other thread has got n */
		if (r->is_dir && files_may_be_held(s->fs, r->id))
			s->round[n] = NULL;
	}
	return NULL;
}

/*
 * Take out the directories that a mount may be using, and return how many removals are left.  Each
 * broadcast costs a round trip to every mount, so several threads ask at once.
 */
static uint32_t omit_held(struct fs *fs, struct vfs_removal **round, uint32_t count)
{
	struct holder_search s = {.fs = fs, .round = round, .count = count};
	pthread_t threads[HOLDER_THREADS];
	uint32_t dirs = 0, started = 0, kept = 0;

	for (uint32_t n = 0; n < count; n++)
		dirs += round[n]->is_dir;
	while (started + 1 < dirs && started < HOLDER_THREADS &&
	       !pthread_create(&threads[started], NULL, clear_held, &s))
		started++;
	(void)clear_held(&s);
	while (started)
		pthread_join(threads[--started], NULL);
	for (uint32_t n = 0; n < count; n++)
		if (round[n])
			round[kept++] = round[n];
	return kept;
}

static enum vs_err VS_MUST_USE delete_in_rounds(struct actor *a, struct deletion *all,
						uint32_t count)
{
	struct vfs_removal **round = calloc(count, sizeof(struct vfs_removal *));
	enum vs_err err = round ? VS_OK : VS_ERR_NOMEM;

	for (struct deletion *d = all; !err && d < all + count; d++)
		if (!path_check_key(d->next) && !resolve(&d->guard, d->next))
			find_writers(&d->guard);

	for (bool progress = true; progress && !err;) {
		uint32_t planned = 0;

		for (struct deletion *d = all; d < all + count; d++)
			if (plan_removal(d))
				round[planned++] = &d->removal;
		err = actor_remove_many(a, round, omit_held(a->fs, round, planned));
		progress = false;
		for (struct deletion *d = all; d < all + count; d++) {
			progress |= d->removal.done;
			if (d->removal.done)
				d->next = path_parent(d->next);
		}
	}
	free(round);
	return err;
}

enum vs_err change_delete_many(struct actor *a, const struct change *changes, uint32_t count,
			       enum vs_err *outcomes)
{
	struct deletion *all = count ? calloc(count, sizeof *all) : NULL;
	enum vs_err err;

	if (!all)
		return count ? VS_ERR_NOMEM : VS_OK;
	for (uint32_t n = 0; n < count; n++)
		all[n] = (struct deletion){.guard = {.actor = a, .change = &changes[n]},
					   .next = changes[n].key};
	err = delete_in_rounds(a, all, count);
	for (uint32_t n = 0; n < count && !err; n++) {
		outcomes[n] = is_deleted(&all[n]) ? prune_upwards(a, &changes[n], all[n].next)
						  : delete_key(&all[n].guard);
		if (outcomes[n] && vs_err_class(outcomes[n]) == VS_CLASS_RETRY &&
		    outcomes[n] != VS_ERR_BUSY)
			err = outcomes[n];
	}
	free(all);
	return err;
}
