#include "tools/s3/server/listing.h"

#include <stdlib.h>

#define TEXT_MAX (PATH_KEY_MAX + KEY_NAME_MAX + 2)
#define DEPTH_MAX (PATH_KEY_MAX / 2 + 1)
#define WATCHED_BYTES (4u << 20) /* beyond that, a page is mostly empty directories */

struct text_buffer {
	size_t len;
	uint8_t b[TEXT_MAX];
};

struct watched {
	uint64_t dir, change;
};

struct listing {
	struct text watched; /* the directories that it has read, as struct watched */
	struct actor *actor;
	const struct listing_query *query;
	uint32_t count;
	struct text_buffer bound; /* the next item is not below it */
	struct text_buffer key;   /* of the entry at hand */
	/* The directories that the walk is in, and the lengths of their keys. */
	uint32_t depth;
	struct level {
		uint64_t dir;
		size_t len;
		int64_t moved_ns; /* the latest from the bucket to it */
	} level[DEPTH_MAX];
};

static struct bytes text_of(const struct text_buffer *t)
{
	return bytes_of(t->b, t->len);
}

size_t listing_common_prefix(struct bytes key, struct bytes prefix, struct bytes delimiter)
{
	const char *p = key.p;
	const char *at = delimiter.len ? memmem(p + prefix.len, key.len - prefix.len, delimiter.p,
						delimiter.len)
				       : NULL;

	return at ? (size_t)(at - p) + delimiter.len : 0;
}

/* --- the order within one directory --- */

/* Whether `name` sorts before directory `dir` although it is above dir's name: "a-b" and "a". */
static bool precedes_dir(struct bytes name, struct bytes dir)
{
	return name.len > dir.len && bytes_starts(name, dir) &&
	       ((const uint8_t *)name.p)[dir.len] < '/';
}

static struct bytes name_of(const struct vfs_name *n)
{
	return bytes_of(n->text, n->len);
}

/* The entry that sorts first among those whose names are not below `from`. */
static enum vs_err VS_MUST_USE first_from(struct fs *fs, uint64_t dir, struct bytes from,
					  struct vfs_name *out)
{
	enum vs_err err = files_next_name(fs, dir, from, out);

	while (!err && out->is_dir) {
		char after[KEY_NAME_MAX + 1] = {0};
		struct vfs_name next;

		memcpy(after, out->text, out->len);
		err = files_next_name(fs, dir, bytes_of(after, out->len + 1u), &next);
		if (err || !precedes_dir(name_of(&next), name_of(out)))
			return err == VS_ERR_END ? VS_OK : err;
		*out = next;
	}
	return err;
}

/* The first entry that sorts at or after `from`, which has a '/' at most at its end. */
static enum vs_err VS_MUST_USE next_entry(struct fs *fs, uint64_t dir, struct bytes from,
					  struct vfs_name *out)
{
	enum vs_err err = first_from(fs, dir, from, out);

	if (err && err != VS_ERR_END)
		return err;
	/* A directory whose name is a prefix of `from` may still be due, the longest one first. */
	for (size_t len = from.len ? from.len - 1 : 0; len; len--) {
		const struct bytes name = bytes_of(from.p, len);
		struct files_attr attr;
		enum vs_err find_err;

		if (!err && precedes_dir(name_of(out), name))
			break;
		if (len > KEY_NAME_MAX || ((const uint8_t *)from.p)[len] > '/')
			continue;
		find_err = files_find(fs, dir, name, &attr);
		if (find_err && find_err != VS_ERR_NOENT)
			return find_err;
		if (!find_err && S_ISDIR(attr.mode)) {
			*out = (struct vfs_name){.id = attr.id,
						 .is_dir = true,
						 .len = (uint8_t)len};
			memcpy(out->text, name.p, len);
			return VS_OK;
		}
	}
	return err;
}

/* --- the walk --- */

static void raise_bound(struct listing *l, struct bytes to)
{
	if (bytes_cmp(to, text_of(&l->bound)) <= 0)
		return;
	l->bound.len = to.len;
	memcpy(l->bound.b, to.p, to.len);
}

/* Go on after this key.  Keys have no zero byte, and none is longer than the buffer. */
static void pass_key(struct listing *l, struct bytes key)
{
	struct text_buffer next = {.len = key.len < TEXT_MAX ? key.len : TEXT_MAX - 1};

	memcpy(next.b, key.p, next.len);
	next.len++;
	raise_bound(l, text_of(&next));
}

/* Go on after all keys that begin with the first len bytes of l->key.  False: none can follow. */
static bool pass_prefix(struct listing *l, size_t len)
{
	struct text_buffer next;

	while (len && l->key.b[len - 1] == UINT8_MAX)
		len--;
	if (!len)
		return false;
	memcpy(next.b, l->key.b, len);
	next.b[len - 1]++;
	raise_bound(l, bytes_of(next.b, len));
	return true;
}

/* VS_ERR_RANGE: the page is full. */
static enum vs_err VS_MUST_USE emit(struct listing *l, size_t len, const struct version *v)
{
	char key[TEXT_MAX + 1];

	if (l->count++ == l->query->max)
		return VS_ERR_RANGE;
	if (len > PATH_KEY_MAX)
		return VS_ERR_NAMETOOLONG;
	memcpy(key, l->key.b, len);
	key[len] = 0;
	l->query->each(l->query->arg, bytes_of(key, len), v);
	return VS_OK;
}

/* The length of the common prefix that stands for l->key, or 0. */
static size_t common_len(const struct listing *l)
{
	return listing_common_prefix(text_of(&l->key), l->query->prefix, l->query->delimiter);
}

static enum vs_err VS_MUST_USE emit_prefix(struct listing *l, size_t len)
{
	enum vs_err err = emit(l, len, NULL);

	return err || pass_prefix(l, len) ? err : VS_ERR_END;
}

/* Show l->key or its common prefix, if that is due.  VS_ERR_NOENT: it is no object. */
static enum vs_err VS_MUST_USE visit_object(struct listing *l, const struct files_attr *attr)
{
	const size_t common = common_len(l);
	const struct level *at = &l->level[l->depth - 1];
	struct version v;
	enum vs_err err;

	if (bytes_cmp(text_of(&l->key), text_of(&l->bound)) < 0)
		return VS_OK;
	err = meta_version_load(l->actor, attr, &v);
	if (!err)
		err = meta_version_named(l->actor, &v, at->dir,
					 bytes_of(l->key.b + at->len, l->key.len - at->len),
					 at->moved_ns);
	if (err)
		return err;
	return common ? emit_prefix(l, common) : emit(l, l->key.len, &v);
}

/* For the directory whose key is l->key; moved_ns is that of the level above. */
static struct level level_of(const struct listing *l, const struct files_attr *dir,
			     int64_t moved_ns)
{
	return (struct level){dir->id, l->key.len,
			      dir->moved_ns > moved_ns ? dir->moved_ns : moved_ns};
}

/*
 * Call after reading a directory.  If a rename has put another in its place, it may have lost keys
 * that the bucket had all the time.  One that was removed and made again was empty in between.
 */
static enum vs_err VS_MUST_USE confirm(const struct listing *l, const struct level *above,
				       struct level was)
{
	struct path p;
	enum vs_err err = path_resolve(l->actor, above->dir,
				       bytes_of(l->key.b + above->len, was.len - above->len), &p);

	if (err || !p.found)
		return err == VS_ERR_NOTDIR || err == VS_ERR_NOENT ||
				       (err == VS_ERR_NXIO && above->len)
			       ? VS_OK
			       : err;
	if (above->moved_ns > p.moved_ns)
		p.moved_ns = above->moved_ns;
	if (level_of(l, &p.attr, p.moved_ns).moved_ns != was.moved_ns ||
	    (p.attr.id != was.dir && p.attr.moved_ns))
		return VS_ERR_CHANGED;
	return VS_OK;
}

static void watch(struct listing *l, const struct files_attr *dir)
{
	const struct watched w = {dir->id, dir->change};

	if (l->watched.len < WATCHED_BYTES)
		text_add(&l->watched, bytes_of(&w, sizeof w));
}

/* A file that has moved from ahead of the walk to behind it is listed under neither name. */
static enum vs_err VS_MUST_USE confirm_watched(const struct listing *l)
{
	const uint64_t tolerated = l->query->is_strict ? 0 : FILES_MOVE_CHANGES - 1;
	enum vs_err err = l->watched.bad ? VS_ERR_NOMEM : VS_OK;

	for (size_t at = 0; at < l->watched.len && !err; at += sizeof(struct watched)) {
		struct files_attr now;
		struct watched w;

		memcpy(&w, l->watched.p + at, sizeof w);
		err = files_stat(l->actor->fs, w.dir, &now);
		if (err == VS_ERR_NOENT) /* it was empty */
			err = VS_OK;
		else if (!err && now.change - w.change > tolerated)
			err = VS_ERR_CHANGED;
	}
	return err;
}

static enum vs_err VS_MUST_USE leave(struct listing *l)
{
	const struct level bucket = {.dir = l->query->bucket}, *at = &l->level[--l->depth];

	return confirm(l, l->depth ? at - 1 : &bucket, *at);
}

static enum vs_err VS_MUST_USE enter(struct listing *l, const struct files_attr *dir,
				     int64_t moved_ns)
{
	enum vs_err err = l->key.len > PATH_KEY_MAX
				  ? VS_ERR_NAMETOOLONG
				  : actor_may(l->actor, dir, VFS_MAY_READ | VFS_MAY_SEARCH);

	/* A confined client can make a directory its own ancestor. */
	for (uint32_t n = 0; n < l->depth && !err; n++)
		if (l->level[n].dir == dir->id)
			err = VS_ERR_LOOP;
	if (!err)
		l->level[l->depth++] = level_of(l, dir, moved_ns);
	return err;
}

static enum vs_err VS_MUST_USE visit_dir(struct listing *l, const struct files_attr *dir)
{
	const size_t common = common_len(l);
	const struct level *at = &l->level[l->depth - 1];
	enum vs_err err = visit_object(l, dir);

	if ((err && err != VS_ERR_NOENT) || (!err && common))
		return err;
	watch(l, dir);
	if (!dir->size)
		return confirm(l, at, level_of(l, dir, at->moved_ns));
	err = enter(l, dir, at->moved_ns);
	/* The prefix covers whatever is inside, so the listing is complete. */
	if (common && (err == VS_ERR_ACCES || err == VS_ERR_NAMETOOLONG))
		return emit_prefix(l, common);
	return err;
}

/* Deal with the entry whose key is l->key.  VS_ERR_NOENT: it is no object. */
static enum vs_err VS_MUST_USE visit(struct listing *l, const struct vfs_name *entry)
{
	const uint64_t parent = l->level[l->depth - 1].dir;
	const size_t common = common_len(l);
	struct files_attr attr;
	enum vs_err err;

	if (common && bytes_cmp(bytes_of(l->key.b, common), l->query->after) <= 0)
		return pass_prefix(l, common) ? VS_OK : VS_ERR_END;
	err = files_stat(l->actor->fs, entry->id, &attr);
	do {
		if (err == VS_ERR_NOENT) /* it may have been replaced just now */
			err = files_find(l->actor->fs, parent, name_of(entry), &attr);
		if (err || (entry->is_dir ? !S_ISDIR(attr.mode) : !S_ISREG(attr.mode)))
			return err ? err : VS_ERR_NOENT;
		if (entry->is_dir)
			return visit_dir(l, &attr);
		err = visit_object(l, &attr);
	} while (err == VS_ERR_NOENT);
	return err;
}

/* What the bound says about the directory at hand.  False: it lies beyond the directory. */
static bool bound_within(const struct listing *l, struct bytes dir_key, struct bytes *from)
{
	const uint8_t *start = l->bound.b + dir_key.len, *slash;

	*from = bytes_text("");
	if (!bytes_starts(text_of(&l->bound), dir_key))
		return bytes_cmp(text_of(&l->bound), dir_key) < 0;
	slash = memchr(start, '/', l->bound.len - dir_key.len);
	*from = bytes_of(start, slash ? (size_t)(slash - start) + 1 : l->bound.len - dir_key.len);
	return true;
}

/* Take one entry, or leave the directory.  VS_ERR_END: no key with the prefix is left. */
static enum vs_err VS_MUST_USE step(struct listing *l)
{
	const struct level *at = &l->level[l->depth - 1];
	const uint32_t depth = l->depth;
	struct vfs_name entry;
	struct bytes from;
	enum vs_err err = bound_within(l, bytes_of(l->key.b, at->len), &from)
				  ? next_entry(l->actor->fs, at->dir, from, &entry)
				  : VS_ERR_END;

	if (err == VS_ERR_END && depth > 1)
		return pass_prefix(l, at->len) ? leave(l) : VS_ERR_END;
	if (err)
		return err;
	memcpy(l->key.b + at->len, entry.text, entry.len);
	l->key.len = at->len + entry.len;
	if (entry.is_dir)
		l->key.b[l->key.len++] = '/';
	if (!bytes_starts(text_of(&l->key), l->query->prefix))
		return VS_ERR_END;
	err = visit(l, &entry);
	if (err && err != VS_ERR_NOENT)
		return err;
	if (!entry.is_dir || l->depth > depth)
		pass_key(l, text_of(&l->key));
	else
		(void)pass_prefix(l, l->key.len);
	return VS_OK;
}

/* Enter the directory that the prefix lies in.  VS_ERR_END: there is none. */
static enum vs_err VS_MUST_USE start(struct listing *l)
{
	const struct listing_query *q = l->query;
	const struct bytes dir = path_names_dir(q->prefix) ? q->prefix : path_parent(q->prefix);
	struct path p;
	enum vs_err err;

	if (path_is_overgrown(dir) || path_is_respelt(l->actor, q->bucket, q->after))
		return VS_ERR_ILSEQ;
	if (q->prefix.len > PATH_KEY_MAX || (dir.len && path_check_key(dir)))
		return VS_ERR_END;
	err = path_resolve(l->actor, q->bucket, dir, &p);
	/* A mount shows files there, so a sync must not take it for empty. */
	if ((!err || err == VS_ERR_NOTDIR) && p.found && S_ISLNK(p.attr.mode))
		return VS_ERR_NOTDIR;
	if (err == VS_ERR_NOTDIR || (!err && (!p.found || !S_ISDIR(p.attr.mode))))
		return VS_ERR_END;
	if (err)
		return err;
	raise_bound(l, q->prefix);
	if (q->after.len)
		pass_key(l, q->after);
	memcpy(l->key.b, dir.p, dir.len);
	l->key.len = dir.len;
	watch(l, &p.attr);
	err = enter(l, &p.attr, p.moved_ns);
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_END : err;
	if (dir.len && dir.len == q->prefix.len)
		err = visit_object(l, &p.attr);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err listing_run(struct actor *a, const struct listing_query *q, bool *more)
{
	struct listing *l = calloc(1, sizeof *l);
	enum vs_err err;

	if (!l)
		return VS_ERR_NOMEM;
	l->actor = a;
	l->query = q;
	for (err = start(l); !err;)
		err = step(l);
	*more = err == VS_ERR_RANGE;
	if (err == VS_ERR_RANGE || err == VS_ERR_END)
		err = VS_OK;
	while (!err && l->depth)
		err = leave(l);
	if (!err)
		err = confirm_watched(l);
	text_fini(&l->watched);
	if (q->obstacle && (err == VS_ERR_ACCES || err == VS_ERR_NAMETOOLONG))
		text_add(q->obstacle, text_of(&l->key));
	free(l);
	return err;
}
