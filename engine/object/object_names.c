/* From chunks to contents (extents), to objects (records), to names (entries), to paths. */
#include "engine/object/object_names.h"

#include "engine/base/assert.h"
#include "engine/store/snapshot_catalog.h"

#include <stdio.h>
#include <stdlib.h>

#define DEPTH_MAX 4096

struct ids {
	uint64_t *id;
	uint32_t count, cap;
};

struct name {
	uint64_t bucket, object;
	uint16_t len;
	uint8_t b[KEY_NAME_MAX];
};

struct search {
	const struct object_chunk *chunks;
	uint32_t count;
	struct ids contents, objects, named;
	const char *prefix; /* of the paths */
	struct name *name;
	uint32_t names, name_cap;
	enum vs_err err;
};

static bool add_id(struct search *s, struct ids *ids, uint64_t id)
{
	if (ids->count && ids->id[ids->count - 1] == id)
		return true;
	if (ids->count == ids->cap) {
		uint32_t cap = ids->cap ? 2 * ids->cap : 64;
		uint64_t *p = realloc(ids->id, cap * sizeof *p);

		if (!p) {
			s->err = VS_ERR_NOMEM;
			return false;
		}
		ids->id = p;
		ids->cap = cap;
	}
	ids->id[ids->count++] = id;
	return true;
}

static int by_id(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

static bool has_id(const struct ids *ids, uint64_t id)
{
	return ids->count && bsearch(&id, ids->id, ids->count, sizeof id, by_id);
}

static int by_chunk(const void *a, const void *b)
{
	const struct object_chunk *x = a, *y = b;

	if (x->index != y->index)
		return x->index > y->index ? 1 : -1;
	return (x->data_off > y->data_off) - (x->data_off < y->data_off);
}

static bool has_chunk(const struct search *s, uint64_t index, uint32_t off)
{
	struct object_chunk c = {index, off};

	return bsearch(&c, s->chunks, s->count, sizeof c, by_chunk) != NULL;
}

/* --- the scans --- */

static bool look_at_extent(void *arg, struct bytes key, struct bytes value)
{
	struct search *s = arg;
	struct object_extent e;

	if (object_extent_decode(key, value, &e) || !has_chunk(s, e.index, e.data_off))
		return true;
	return add_id(s, &s->contents, get_be64((const uint8_t *)key.p + 1));
}

static bool look_at_xattr(void *arg, struct bytes key, struct bytes value)
{
	struct search *s = arg;
	uint64_t index;
	uint32_t off;

	if (!object_xattr_chunk(value, &index, &off) || !has_chunk(s, index, off))
		return true;
	return add_id(s, &s->objects, get_be64((const uint8_t *)key.p + 1));
}

static bool look_at_object(void *arg, struct bytes key, struct bytes value)
{
	struct search *s = arg;
	struct object o;

	if (object_decode(value, &o) || !o.content || !has_id(&s->contents, o.content))
		return true;
	return add_id(s, &s->objects, get_be64((const uint8_t *)key.p + 1));
}

static bool look_at_entry(void *arg, struct bytes key, struct bytes value)
{
	struct search *s = arg;
	struct object_entry e;
	struct name *n;

	if (key.len <= 9 || key.len - 9 > KEY_NAME_MAX || object_entry_decode(value, &e) ||
	    !has_id(&s->objects, e.object))
		return true;
	if (s->names == s->name_cap) {
		s->name_cap = s->name_cap ? 2 * s->name_cap : 64;
		n = realloc(s->name, s->name_cap * sizeof *n);
		if (!n) {
			s->err = VS_ERR_NOMEM;
			return false;
		}
		s->name = n;
	}
	n = &s->name[s->names++];
	n->bucket = get_be64((const uint8_t *)key.p + 1);
	n->object = e.object;
	n->len = (uint16_t)(key.len - 9);
	memcpy(n->b, (const uint8_t *)key.p + 9, n->len);
	return add_id(s, &s->named, e.object);
}

static enum vs_err scan(struct store *store, const struct store_pin *pin, enum key_kind kind,
			keyspace_scan_fn each, struct search *s)
{
	struct key prefix;
	enum vs_err err;

	key_kind(&prefix, kind);
	err = store_scan(store, pin, &prefix, &prefix, each, s);
	return err ? err : s->err;
}

/* --- paths --- */

struct lookup {
	uint64_t id; /* what is searched for */
	bool found;
	uint64_t parent;
	struct name name;
};

static bool take_parent(void *arg, struct bytes key, struct bytes value)
{
	struct lookup *l = arg;
	struct object o;

	l->found = get_be64((const uint8_t *)key.p + 1) == l->id && !object_decode(value, &o);
	if (l->found)
		l->parent = o.parent;
	return false;
}

static bool take_name(void *arg, struct bytes key, struct bytes value)
{
	struct lookup *l = arg;
	struct object_entry e;

	if (key.len - 9 > KEY_NAME_MAX || object_entry_decode(value, &e) || e.object != l->id)
		return true;
	l->found = true;
	l->name.len = (uint16_t)(key.len - 9);
	memcpy(l->name.b, (const uint8_t *)key.p + 9, l->name.len);
	return false;
}

/* Where bucket id is and how it is called there. */
static enum vs_err find_bucket(struct store *s, const struct store_pin *pin, struct lookup *l)
{
	struct key k;
	enum vs_err err;

	l->found = false;
	key_u64(&k, KEY_OBJECT, l->id);
	err = store_scan(s, pin, &k, &k, take_parent, l);
	if (err || !l->found)
		return err;
	l->found = false;
	key_u64(&k, KEY_ENTRY, l->parent);
	return store_scan(s, pin, &k, &k, take_name, l);
}

/* Put name and a slash (unless it is the last one) in front of what is at *at. */
static bool prepend(char *path, size_t *at, struct bytes name, bool last)
{
	size_t need = name.len + !last;

	if (need > *at)
		return false;
	*at -= need;
	memcpy(path + *at, name.p, name.len);
	if (!last)
		path[*at + name.len] = '/';
	return true;
}

enum vs_err object_path_of(struct store *s, const struct store_pin *pin, uint64_t bucket,
			   struct bytes name, char *path, size_t cap)
{
	size_t at = cap - 1;
	struct lookup *l = malloc(sizeof *l);
	enum vs_err err = l ? VS_OK : VS_ERR_NOMEM;
	bool fits;

	vs_assert(cap > KEY_NAME_MAX);
	path[at] = 0;
	fits = prepend(path, &at, name, true);
	for (int depth = 0; !err && fits && bucket != OBJECT_ROOT && depth < DEPTH_MAX; depth++) {
		if (bucket == OBJECT_RECOVERED_ROOT) {
			(void)prepend(path, &at, bytes_of(".recovered", 10), false);
			break;
		}
		*l = (struct lookup){.id = bucket};
		err = find_bucket(s, pin, l);
		if (err)
			break;
		if (!l->found) {
			(void)prepend(path, &at, bytes_of("(lost)", 6), false);
			break;
		}
		fits = prepend(path, &at, bytes_of(l->name.b, l->name.len), false);
		bucket = l->parent;
	}
	free(l);
	memmove(path, path + at, cap - at);
	return err;
}

static enum vs_err tell(struct store *store, const struct store_pin *pin, struct search *s,
			void (*each)(void *arg, const char *path), void *arg)
{
	char path[4096];
	size_t at = (size_t)snprintf(path, sizeof path, "%s", s->prefix);
	enum vs_err err = VS_OK;

	for (uint32_t i = 0; i < s->names && !err; i++) {
		const struct name *n = &s->name[i];

		err = object_path_of(store, pin, n->bucket, bytes_of(n->b, n->len), path + at,
				     sizeof path - at);
		if (!err)
			each(arg, path);
	}
	if (s->named.count)
		qsort(s->named.id, s->named.count, sizeof *s->named.id, by_id);
	for (uint32_t i = 0; i < s->objects.count && !err; i++) {
		if (has_id(&s->named, s->objects.id[i]) ||
		    (i && s->objects.id[i] == s->objects.id[i - 1]))
			continue;
		snprintf(path + at, sizeof path - at, "(object %llu)",
			 (unsigned long long)s->objects.id[i]);
		each(arg, path);
	}
	return err;
}

static enum vs_err names_in(struct store *store, const struct store_pin *pin, struct search s,
			    void (*each)(void *arg, const char *path), void *arg)
{
	enum vs_err err = scan(store, pin, KEY_EXTENT, look_at_extent, &s);

	if (!err)
		err = scan(store, pin, KEY_XATTR, look_at_xattr, &s);
	if (!err)
		err = scan(store, pin, KEY_OBJECT, look_at_object, &s);
	if (!err && s.objects.count)
		qsort(s.objects.id, s.objects.count, sizeof *s.objects.id, by_id);
	if (!err)
		err = scan(store, pin, KEY_ENTRY, look_at_entry, &s);
	if (!err)
		err = tell(store, pin, &s, each, arg);
	free(s.contents.id);
	free(s.objects.id);
	free(s.named.id);
	free(s.name);
	return err;
}

static bool look_at_version(void *arg, struct bytes key, struct bytes value)
{
	struct search *s = arg;
	struct chunk_id id;

	return !key_references(key, value, &id) || !has_chunk(s, id.index, id.data_off) ||
	       add_id(s, &s->objects, version_tag(key));
}

/* A file that only snapshots have is named in the newest of them. */
static enum vs_err names_in_snapshots(struct store *store, const struct store_pin *pin,
				      struct search s, void (*each)(void *arg, const char *path),
				      void *arg)
{
	char prefix[KEY_NAME_MAX + sizeof ".snapshots//"];
	struct search tags = s;
	struct snapshot_catalog c;
	enum vs_err err = snapshot_catalog_load(store, pin, &c);

	if (!err)
		err = scan(store, pin, KEY_VERSION, look_at_version, &tags);
	s.prefix = prefix;
	for (uint32_t i = 0; i < c.count && !err; i++) {
		uint64_t id = c.snapshots[i].id,
			 next = i + 1 < c.count ? c.snapshots[i + 1].id : UINT64_MAX;
		struct store_pin *view = NULL;
		bool affected = false;

		for (uint32_t t = 0; t < tags.objects.count; t++)
			affected |= tags.objects.id[t] >= id && tags.objects.id[t] < next;
		if (!affected)
			continue;
		snprintf(prefix, sizeof prefix, ".snapshots/%s/", c.snapshots[i].name);
		err = snapshot_view_open(store, pin, id, &view);
		if (!err)
			err = names_in(store, view, s, each, arg);
		snapshot_view_close(view);
	}
	snapshot_catalog_free(&c);
	free(tags.objects.id);
	return err;
}

enum vs_err object_names(struct store *store, const struct store_pin *pin,
			 struct object_chunk *chunks, uint32_t count,
			 void (*each)(void *arg, const char *path), void *arg)
{
	const struct search s = {.chunks = chunks, .count = count, .prefix = ""};
	enum vs_err err;

	if (!count)
		return VS_OK;
	qsort(chunks, count, sizeof *chunks, by_chunk);
	err = names_in(store, pin, s, each, arg);
	return err ? err : names_in_snapshots(store, pin, s, each, arg);
}
