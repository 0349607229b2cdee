#include "engine/snapshot/snapshot_changes.h"

#include "engine/base/array.h"

#include <search.h>
#include <stdlib.h>
#include <sys/stat.h>

#define ITEMS_MAX (1u << 18) /* of names, and of files: under 100 MiB together */
#define PROGRESS_KEYS 65536u

struct name {
	uint16_t len;
	uint8_t key[];
};

struct snapshot_changes {
	struct name **names; /* in key order once all are found; some may be there twice */
	size_t count, cap;
};

/* A file or directory whose names are wanted. */
struct wanted {
	uint64_t id;
	bool is_parent; /* of a wanted directory */
	struct wanted *next;
};

struct search {
	struct keyspace *live, *view;
	uint64_t snapshot;
	const struct vs_progress *progress;
	struct snapshot_changes *changes;
	void *tree; /* of the wanted ones, for tsearch */
	struct wanted *list;
	size_t wanted_count;
	bool wants_file;
	uint64_t keys;
};

static int by_id(const void *a, const void *b)
{
	const uint64_t x = ((const struct wanted *)a)->id, y = ((const struct wanted *)b)->id;

	return (x > y) - (x < y);
}

static int by_key(const void *a, const void *b)
{
	const struct name *x = *(struct name *const *)a, *y = *(struct name *const *)b;

	return bytes_cmp(bytes_of(x->key, x->len), bytes_of(y->key, y->len));
}

static enum vs_err step(struct search *s)
{
	return ++s->keys % PROGRESS_KEYS || s->progress->step(s->progress->arg, s->keys, 0)
		       ? VS_OK
		       : VS_ERR_INTR;
}

static enum vs_err add_name(struct snapshot_changes *c, struct bytes key)
{
	struct name *name;

	if (c->count == ITEMS_MAX)
		return VS_ERR_TOOBIG;
	if (!array_reserve(c->names, c->cap, c->count + 1))
		return VS_ERR_NOMEM;
	name = malloc(sizeof *name + key.len);
	if (!name)
		return VS_ERR_NOMEM;
	name->len = (uint16_t)key.len;
	memcpy(name->key, key.p, key.len);
	c->names[c->count++] = name;
	return VS_OK;
}

static struct wanted *find_wanted(const struct search *s, uint64_t id)
{
	struct wanted *const *found = tfind(&(struct wanted){.id = id}, &s->tree, by_id);

	return found ? *found : NULL;
}

static enum vs_err add_wanted(struct search *s, uint64_t id, bool is_parent)
{
	struct wanted *w;

	if (s->wanted_count++ == ITEMS_MAX)
		return VS_ERR_TOOBIG;
	w = malloc(sizeof *w);
	if (w)
		*w = (struct wanted){id, is_parent, s->list};
	if (!w || !tsearch(w, &s->tree, by_id)) {
		free(w);
		return VS_ERR_NOMEM;
	}
	s->list = w;
	return VS_OK;
}

static enum vs_err get_record(struct keyspace *ks, uint64_t id, struct key_pair *record,
			      struct object *out)
{
	struct key k;
	enum vs_err err;

	key_u64(&k, KEY_OBJECT, id);
	err = keyspace_find(ks, &k, record);
	return err ? err : object_decode(pair_value(record), out);
}

/* Want a file or directory of the snapshot, and the directories above a directory. */
static enum vs_err want(struct search *s, uint64_t id)
{
	struct key_pair record;
	struct object o;

	for (bool is_parent = false;; is_parent = true, id = o.parent) {
		struct wanted *known = find_wanted(s, id);
		enum vs_err err;

		if (known) {
			known->is_parent |= is_parent;
			return VS_OK;
		}
		err = get_record(s->view, id, &record, &o);
		if (!err)
			err = add_wanted(s, id, is_parent);
		/* The entries of a file that was created or deleted have changed themselves. */
		if (!err && !S_ISDIR(o.mode) && !(err = get_record(s->live, id, &record, &o)))
			s->wants_file = true;
		if (err || !S_ISDIR(o.mode) || id == OBJECT_ROOT)
			return err == VS_ERR_NOENT ? VS_OK : err;
	}
}

static enum vs_err take_changed(struct search *s, struct bytes key)
{
	const uint8_t kind = *(const uint8_t *)key.p;
	enum vs_err err;

	/* The saved version of an open file can change without its record. */
	if (kind == KEY_RECOVERED)
		return key.len == 17 ? want(s, get_be64(key_name(key).p)) : VS_OK;
	err = kind == KEY_ENTRY ? add_name(s->changes, key) : VS_OK;
	return err ? err : want(s, key_id(key));
}

static enum vs_err take_version(void *search, struct bytes key, struct bytes value)
{
	struct search *s = search;
	const enum vs_err err = step(s);

	(void)value;
	if (err || !version_key(key).len || version_tag(key) < s->snapshot)
		return err;
	return take_changed(s, version_key(key));
}

static enum vs_err take_saved(void *search, struct bytes key, struct bytes value)
{
	(void)value;
	return take_changed(search, key);
}

static enum vs_err take_entry(void *search, struct bytes key, struct bytes value)
{
	struct search *s = search;
	struct object_entry e;
	enum vs_err err = step(s);

	if (!err)
		err = object_entry_decode(value, &e);
	return err || !find_wanted(s, e.object) ? err : add_name(s->changes, key);
}

/* The entries that have changed are known already, so the live ones are enough. */
static enum vs_err find_names(struct search *s)
{
	const size_t known = s->changes->count;
	enum vs_err err = VS_OK;

	if (s->wants_file) {
		err = keyspace_walk_kind(s->live, KEY_ENTRY, take_entry, s);
		for (size_t i = known; !err && i < s->changes->count; i++)
			err = want(s, get_be64(s->changes->names[i]->key + 1));
	}
	for (const struct wanted *w = s->list; !err && w; w = w->next)
		if (w->is_parent)
			err = keyspace_walk_id(s->live, KEY_ENTRY, w->id, take_entry, s);
	return err;
}

enum vs_err snapshot_changes_find(struct keyspace *live, uint64_t id, struct keyspace *view,
				  const struct vs_progress *progress, struct snapshot_changes **out)
{
	static const uint8_t kinds[] = {KEY_ENTRY, KEY_OBJECT, KEY_RECOVERED};
	struct search s = {live, view, id, progress, .changes = calloc(1, sizeof *s.changes)};
	enum vs_err err =
		s.changes ? keyspace_walk_kind(live, KEY_RECOVERED, take_saved, &s) : VS_ERR_NOMEM;

	for (size_t i = 0; !err && i < sizeof kinds; i++) {
		struct key versions;

		key_versions(&versions, snapshot_volume(id));
		versions.b[versions.len++] = kinds[i];
		err = keyspace_walk(live, &versions, &versions, take_version, &s);
	}
	if (!err)
		err = find_names(&s);
	tdestroy(s.tree, free);
	if (!err && s.changes->count)
		qsort(s.changes->names, s.changes->count, sizeof(struct name *), by_key);
	if (err)
		snapshot_changes_free(s.changes);
	*out = err ? NULL : s.changes;
	return err == VS_ERR_TOOBIG ? VS_OK : err;
}

void snapshot_changes_free(struct snapshot_changes *c)
{
	if (!c)
		return;
	for (size_t i = 0; i < c->count; i++)
		free(c->names[i]);
	free(c->names);
	free(c);
}

struct bytes snapshot_changes_next(const struct snapshot_changes *c, struct bytes first)
{
	size_t low = 0, high = c->count;

	while (low < high) {
		const size_t middle = low + (high - low) / 2;

		if (bytes_cmp(bytes_of(c->names[middle]->key, c->names[middle]->len), first) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low < c->count ? bytes_of(c->names[low]->key, c->names[low]->len) : bytes_of("", 0);
}
