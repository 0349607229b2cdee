/* Walking two trees side by side, and listing their differences.  Memory grows with depth only. */
#include "engine/base/array.h"
#include "engine/object/object_date.h"
#include "engine/snapshot/snapshot_changes.h"

#include <stdlib.h>
#include <sys/stat.h>

#define PROGRESS_VISITS 1024u

/* The next entry of one side.  Finding it again would skip the same hidden keys every time. */
struct lookahead {
	bool valid;
	struct key key; /* empty at the end */
	uint64_t object;
};

struct level {
	uint64_t dir[2], tag;
	size_t name_off, name_len; /* of the entry visited last, in the path */
	struct lookahead next[2];
	struct bytes only; /* what is left of the walk's */
};

struct walker {
	const struct snapshot_walk *w;
	struct level *levels;
	char *path;
	size_t depth, cap, path_cap;
	bool may_have_cycle; /* a directory was not where its record says */
	struct snapshot_visit visit;
};

static enum vs_err descend(struct walker *k, struct level level)
{
	if (!array_reserve(k->levels, k->cap, k->depth + 1) ||
	    !array_reserve(k->path, k->path_cap, (k->depth + 1) * (KEY_NAME_MAX + 1)))
		return VS_ERR_NOMEM;
	if (level.name_off)
		k->path[level.name_off - 1] = '/';
	k->levels[k->depth++] = level;
	return VS_OK;
}

static enum vs_err ascend(struct walker *k)
{
	const uint64_t dir = k->levels[--k->depth].dir[0];
	const struct level *l = k->depth ? &k->levels[k->depth - 1] : NULL;

	return l && dir && k->w->leave
		       ? k->w->leave(k->w->arg, l->dir[0],
				     bytes_of(k->path + l->name_off, l->name_len), dir)
		       : VS_OK;
}

/* As keyspace_first, for the entries that may have changed. */
static enum vs_err first_changed(struct keyspace *view, const struct snapshot_changes *changes,
				 const struct key *prefix, struct key *first, struct key_pair *out)
{
	for (;; key_advance(first)) {
		const struct bytes next = snapshot_changes_next(changes, key_bytes(first));
		enum vs_err err;

		if (!bytes_starts(next, key_bytes(prefix)))
			return VS_ERR_END;
		key_set(first, next);
		err = keyspace_find(view, first, out);
		if (err != VS_ERR_NOENT)
			return err;
	}
}

/* As keyspace_first, for a directory of which one name is visited. */
static enum vs_err first_if_named(struct keyspace *view, uint64_t dir, struct bytes name,
				  const struct key *first, struct key_pair *out)
{
	struct key k;
	enum vs_err err = VS_ERR_END;

	key_u64_name(&k, KEY_ENTRY, dir, name);
	if (bytes_cmp(key_bytes(&k), key_bytes(first)) >= 0)
		err = keyspace_find(view, &k, out);
	return err == VS_ERR_NOENT ? VS_ERR_END : err;
}

static enum vs_err look_ahead(struct walker *k, struct level *l, int side)
{
	struct object_entry entry = {0};
	struct key_pair pair;
	struct key prefix, first;
	struct bytes rest = l->only;
	const struct bytes only = object_path_next(&rest);
	enum vs_err err;

	key_u64(&prefix, KEY_ENTRY, l->dir[side]);
	key_u64_name(&first, KEY_ENTRY, l->dir[side], bytes_of(k->path + l->name_off, l->name_len));
	key_advance(&first);
	if (!l->dir[side])
		err = VS_ERR_END;
	else if (only.len)
		err = first_if_named(k->w->view[side], l->dir[side], only, &first, &pair);
	else if (k->w->changes && l->dir[0] == l->dir[1])
		err = first_changed(k->w->view[side], k->w->changes, &prefix, &first, &pair);
	else
		err = keyspace_first(k->w->view[side], &prefix, &first, &pair);
	if (!err)
		err = object_entry_decode(pair_value(&pair), &entry);
	l->next[side] = (struct lookahead){.valid = true};
	if (!err)
		l->next[side] = (struct lookahead){true, pair.key, entry.object};
	return err == VS_ERR_END ? VS_OK : err;
}

/* A confined client can make a directory its own ancestor.  The entry that does so is left out. */
static bool closes_cycle(struct walker *k, int side, const struct snapshot_file *f)
{
	if (!f->id || !S_ISDIR(f->o.mode))
		return false;
	k->may_have_cycle |= f->o.parent != k->levels[k->depth - 1].dir[side];
	for (size_t n = 0; n < (k->may_have_cycle ? k->depth : 1); n++)
		if (k->levels[n].dir[side] == f->id)
			return true;
	return false;
}

/* Move to the next name on either side, and load what it stands for.  VS_ERR_END. */
static enum vs_err next_name(struct walker *k, struct level *l)
{
	struct snapshot_visit *v = &k->visit;
	struct bytes name[2], next;
	enum vs_err err;

	for (int side = 0; side < 2; side++) {
		err = l->next[side].valid ? VS_OK : look_ahead(k, l, side);
		if (err)
			return err;
		name[side] = key_name(key_bytes(&l->next[side].key));
	}
	next = name[!name[0].len || (name[1].len && bytes_cmp(name[1], name[0]) < 0)];
	if (!next.len || next.len > KEY_NAME_MAX)
		return next.len ? VS_ERR_CORRUPT_VALUE : VS_ERR_END;
	memcpy(k->path + l->name_off, next.p, next.len);
	l->name_len = next.len;
	v->name = bytes_of(k->path + l->name_off, next.len);
	v->path = bytes_of(k->path, l->name_off + next.len);
	v->tag = l->tag;
	for (int side = 0; side < 2; side++) {
		v->file[side].id = 0;
		v->is_hidden[side] = false;
		if (bytes_cmp(name[side], v->name) != 0)
			continue;
		l->next[side].valid = false;
		err = snapshot_file_get(k->w->view[side], l->next[side].object, &v->file[side]);
		if (err && err != VS_ERR_NOENT)
			return err;
		if (closes_cycle(k, side, &v->file[side]))
			v->file[side].id = 0;
		v->is_hidden[side] = !v->file[side].id;
	}
	return VS_OK;
}

static uint64_t dir_of(const struct snapshot_file *f)
{
	return f->id && S_ISDIR(f->o.mode) ? f->id : 0;
}

static struct bytes without_first_name(struct bytes path)
{
	(void)object_path_next(&path);
	return path;
}

enum vs_err snapshot_walk(const struct snapshot_walk *w)
{
	struct walker k = {.w = w};
	const struct snapshot_file *f = k.visit.file;
	const bool *is_hidden = k.visit.is_hidden;
	enum vs_err err =
		descend(&k, (struct level){.dir = {w->dir[0], w->dir[1]},
					   .tag = w->tag,
					   .only = w->only.len ? w->only : bytes_text("")});

	for (uint64_t n = 1; !err && k.depth; n++) {
		if (w->progress && n % PROGRESS_VISITS == 0 &&
		    !w->progress->step(w->progress->arg, n, 0))
			err = VS_ERR_INTR;
		else
			err = next_name(&k, &k.levels[k.depth - 1]);
		if (err == VS_ERR_END) {
			err = ascend(&k);
			continue;
		}
		if (!err &&
		    (f[0].id || f[1].id || (w->visits_hidden && (is_hidden[0] || is_hidden[1]))))
			err = w->visit(w->arg, &k.visit);
		if (!err && (dir_of(&f[0]) || dir_of(&f[1])))
			err = descend(&k, (struct level){.dir = {dir_of(&f[0]), dir_of(&f[1])},
							 .tag = k.visit.tag,
							 .name_off = k.visit.path.len + 1,
							 .only = without_first_name(
								 k.levels[k.depth - 1].only)});
	}
	free(k.levels);
	free(k.path);
	return err;
}

struct diff {
	struct keyspace *view[2];
	snapshot_change_fn each;
	void *arg;
};

static bool hash_pair(void *arg, struct bytes key, struct bytes value)
{
	uint64_t *hash = arg;
	const uint64_t parts[3] = {*hash, checksum_xxh3(key_name(key).p, key_name(key).len),
				   checksum_xxh3(value.p, value.len)};

	if (bytes_cmp(key_name(key), bytes_text(OBJECT_XATTR_LINKS)) &&
	    bytes_cmp(key_name(key), bytes_text(OBJECT_XATTR_MAPPABLE)))
		*hash = checksum_xxh3(parts, sizeof parts);
	return true;
}

/* Set *differ if the keys of a kind under two ids differ. */
static enum vs_err compare_keys(struct keyspace *const view[2], enum key_kind kind, uint64_t from,
				uint64_t to, bool *differ)
{
	uint64_t hash[2] = {0, 0};
	enum vs_err err = VS_OK;
	struct key prefix;

	for (int side = 0; side < 2 && !err && !*differ; side++) {
		key_u64(&prefix, kind, side ? to : from);
		err = keyspace_scan(view[side], &prefix, &prefix, hash_pair, &hash[side]);
	}
	*differ |= hash[0] != hash[1];
	return err;
}

enum vs_err snapshot_compare_keys(struct keyspace *const view[2], const struct snapshot_file f[2],
				  bool *differ)
{
	const enum vs_err err = compare_keys(view, KEY_XATTR, f[0].id, f[1].id, differ);

	return err ? err : compare_keys(view, KEY_EXTENT, f[0].o.content, f[1].o.content, differ);
}

static enum vs_err compare_files(const struct diff *d, const struct snapshot_file f[2],
				 bool *differ)
{
	const struct object *a = &f[0].o, *b = &f[1].o;

	*differ = a->mode != b->mode || a->uid != b->uid || a->gid != b->gid ||
		  ((a->flags ^ b->flags) & OBJECT_USER_FLAGS);
	if (!S_ISDIR(a->mode))
		*differ |= a->size != b->size || a->mtime_ns != b->mtime_ns || a->rdev != b->rdev ||
			   bytes_cmp(a->tail, b->tail) != 0;
	/* Defragmentation changes extents but leaves ctime alone. */
	if (f[0].id == f[1].id && a->ctime_ns == b->ctime_ns)
		return VS_OK;
	return snapshot_compare_keys(d->view, f, differ);
}

static enum vs_err diff_path(void *arg, struct snapshot_visit *v)
{
	const struct diff *d = arg;
	const struct snapshot_file *f = v->file;
	bool differ;
	enum vs_err err;

	if (!f[0].id)
		return d->each(d->arg, SNAPSHOT_ADDED, v->path, f[1].o.mode);
	if (!f[1].id)
		return d->each(d->arg, SNAPSHOT_REMOVED, v->path, f[0].o.mode);
	err = compare_files(d, f, &differ);
	return err || !differ ? err : d->each(d->arg, SNAPSHOT_CHANGED, v->path, f[1].o.mode);
}

enum vs_err snapshot_diff(struct keyspace *from, struct keyspace *to, uint64_t top,
			  const struct snapshot_changes *changes,
			  const struct vs_progress *progress, snapshot_change_fn each, void *arg)
{
	struct diff d = {{from, to}, each, arg};
	const struct snapshot_walk w = {.view = {from, to},
					.dir = {top, top},
					.visit = diff_path,
					.arg = &d,
					.progress = progress,
					.changes = changes};
	struct snapshot_visit root = {.path = {"", 0}};
	enum vs_err err = snapshot_file_get(from, top, &root.file[0]);

	if (!err)
		err = snapshot_file_get(to, top, &root.file[1]);
	if (!err)
		err = diff_path(&d, &root);
	return err ? err : snapshot_walk(&w);
}
