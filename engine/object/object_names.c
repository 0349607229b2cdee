/* From chunks to contents (extents), to objects (records), to names (entries), to paths. */
#include "engine/object/object_names.h"

#include "engine/base/array.h"
#include "engine/base/assert.h"
#include "engine/object/object_recover.h"
#include "engine/object/object_versions.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/volume_record.h"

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
	struct name *name;
	uint32_t names, name_cap;
	enum vs_err err;
};

static void search_fini(struct search *s)
{
	free(s->contents.id);
	free(s->objects.id);
	free(s->named.id);
	free(s->name);
}

static bool add_id(struct search *s, struct ids *ids, uint64_t id)
{
	if (ids->count && ids->id[ids->count - 1] == id)
		return true;
	if (!array_reserve(ids->id, ids->cap, ids->count + 1)) {
		s->err = VS_ERR_NOMEM;
		return false;
	}
	ids->id[ids->count++] = id;
	return true;
}

static int by_id(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

/* And drop duplicates. */
static void sort_ids(struct ids *ids)
{
	uint32_t kept = 0;

	if (ids->count)
		qsort(ids->id, ids->count, sizeof *ids->id, by_id);
	for (uint32_t i = 0; i < ids->count; i++)
		if (!kept || ids->id[kept - 1] != ids->id[i])
			ids->id[kept++] = ids->id[i];
	ids->count = kept;
}

static bool has_id(const struct ids *ids, uint64_t id)
{
	return ids->count && bsearch(&id, ids->id, ids->count, sizeof id, by_id);
}

int object_chunk_compare(const void *a, const void *b)
{
	const struct object_chunk *x = a, *y = b;

	if (x->index != y->index)
		return x->index > y->index ? 1 : -1;
	return (x->data_off > y->data_off) - (x->data_off < y->data_off);
}

static bool has_chunk(const struct search *s, uint64_t index, uint32_t off)
{
	struct object_chunk c = {index, off};

	return bsearch(&c, s->chunks, s->count, sizeof c, object_chunk_compare) != NULL;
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
	if (!array_reserve(s->name, s->name_cap, s->names + 1)) {
		s->err = VS_ERR_NOMEM;
		return false;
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

/* Change the path -BUCKET/KEY/NUMBER at *at into "(versions)/NAME/KEY", with the key decoded. */
static enum vs_err name_version(struct store *s, const struct store_pin *pin, struct lookup *l,
				char *path, size_t *at)
{
	char *key, *to, *end = strrchr(path + *at, '/');
	enum vs_err err;

	*l = (struct lookup){.id = strtoull(path + *at + 1, &key, 16)};
	to = key;
	if (end && key < end) {
		for (const char *from = ++to; from < end; from++)
			if (*from != '/' && (uint8_t)*from != VERSIONS_GOES_ON)
				*to++ = (char)versions_decode((uint8_t)*from);
	}
	*to = 0;
	err = find_bucket(s, pin, l);
	if (!err && l->found) {
		*at = (size_t)(key - path);
		(void)prepend(path, at, bytes_of(l->name.b, l->name.len), true);
	}
	(void)prepend(path, at, bytes_text("(versions)"), false);
	return err;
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
		if (object_is_recovered_root(store_keyspace(s), bucket)) {
			fits = prepend(path, &at, bytes_of(".recovered", 10), false);
			bucket = object_recovered_root(bucket).parent;
			continue;
		}
		if (bucket == OBJECT_HIDDEN_ROOT ||
		    volume_has_at(store_keyspace(s), bucket, OBJECT_HIDDEN_ROOT)) {
			if (path[at] == '-')
				err = name_version(s, pin, l, path, &at);
			else
				(void)prepend(path, &at, bytes_text("(uploads)"), false);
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
	enum vs_err err = VS_OK;

	for (uint32_t i = 0; i < s->names && !err; i++) {
		const struct name *n = &s->name[i];

		err = object_path_of(store, pin, n->bucket, bytes_of(n->b, n->len), path,
				     sizeof path);
		if (!err)
			each(arg, path);
	}
	sort_ids(&s->named);
	for (uint32_t i = 0; i < s->objects.count && !err; i++) {
		if (has_id(&s->named, s->objects.id[i]))
			continue;
		snprintf(path, sizeof path, "(object %llu)", (unsigned long long)s->objects.id[i]);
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
	sort_ids(&s.objects);
	if (!err)
		err = scan(store, pin, KEY_ENTRY, look_at_entry, &s);
	if (!err)
		err = tell(store, pin, &s, each, arg);
	search_fini(&s);
	return err;
}

/* --- snapshots: one search finds the candidates, and each snapshot is then asked for those --- */

struct versions {
	enum key_kind kind;
	keyspace_scan_fn each;
	struct search *s;
};

static bool look_at_version(void *arg, struct bytes key, struct bytes value)
{
	const struct versions *v = arg;
	const struct bytes saved = version_key(key);

	return !saved.len || *(const uint8_t *)saved.p != v->kind || !version_value(value).p ||
	       v->each(v->s, saved, version_value(value));
}

/* The live pairs of a kind, and their older versions. */
static enum vs_err scan_all(struct store *store, const struct store_pin *pin, enum key_kind kind,
			    keyspace_scan_fn each, struct search *s)
{
	struct versions v = {kind, each, s};
	enum vs_err err = scan(store, pin, kind, each, s);
	struct key prefix;

	key_kind(&prefix, KEY_VERSION);
	if (!err)
		err = store_scan(store, pin, &prefix, &prefix, look_at_version, &v);
	return err ? err : s->err;
}

static int by_name(const void *a, const void *b)
{
	const struct name *x = a, *y = b;

	if (x->object != y->object)
		return by_id(&x->object, &y->object);
	if (x->bucket != y->bucket)
		return by_id(&x->bucket, &y->bucket);
	return bytes_cmp(bytes_of(x->b, x->len), bytes_of(y->b, y->len));
}

static enum vs_err find_candidates(struct store *store, const struct store_pin *pin,
				   struct search *s)
{
	enum vs_err err = scan_all(store, pin, KEY_EXTENT, look_at_extent, s);

	sort_ids(&s->contents);
	if (!err)
		err = scan_all(store, pin, KEY_XATTR, look_at_xattr, s);
	if (!err)
		err = scan_all(store, pin, KEY_OBJECT, look_at_object, s);
	sort_ids(&s->objects);
	if (!err)
		err = scan_all(store, pin, KEY_ENTRY, look_at_entry, s);
	if (s->names)
		qsort(s->name, s->names, sizeof *s->name, by_name);
	return err;
}

static enum vs_err scan_id(struct keyspace *ks, enum key_kind kind, uint64_t id,
			   keyspace_scan_fn each, struct search *s)
{
	struct key prefix;
	enum vs_err err;

	key_u64(&prefix, kind, id);
	err = keyspace_scan(ks, &prefix, &prefix, each, s);
	return err ? err : s->err;
}

/* Add object id to s->objects if it has one of the chunks in ks. */
static enum vs_err confirm_object(struct keyspace *ks, uint64_t id, struct search *s)
{
	struct object_raw raw;
	struct object o;
	enum vs_err err = object_get(ks, id, &raw, &o);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	s->contents.count = 0;
	err = scan_id(ks, KEY_XATTR, id, look_at_xattr, s);
	if (!err && o.content)
		err = scan_id(ks, KEY_EXTENT, o.content, look_at_extent, s);
	if (!err && s->contents.count)
		(void)add_id(s, &s->objects, id);
	return err ? err : s->err;
}

/* Add the name to s->name if it leads to one of s->objects in ks. */
static enum vs_err confirm_name(struct keyspace *ks, const struct name *n, struct search *s)
{
	struct object_entry e;
	struct key_pair pair;
	struct key k;
	enum vs_err err;

	key_u64_name(&k, KEY_ENTRY, n->bucket, bytes_of(n->b, n->len));
	err = keyspace_find(ks, &k, &pair);
	if (!err && !object_entry_decode(pair_value(&pair), &e) && e.object == n->object)
		(void)look_at_entry(s, key_bytes(&k), pair_value(&pair));
	return err && err != VS_ERR_NOENT ? err : s->err;
}

struct in_snapshots {
	struct store *store;
	const struct store_pin *pin;
	struct search all;
	bool has_candidates;
	void (*each)(void *arg, const char *path);
	void *arg;
	/* The snapshot that is being searched; the name of volume 0 is empty. */
	const char *name;
	struct volume volume;
};

/* A volume's snapshots are in its own directory. */
static void tell_in_snapshot(void *arg, const char *path)
{
	const struct in_snapshots *in = arg;
	const size_t len = strlen(in->volume.name);
	char whole[4096];

	if (len && !strncmp(path, in->volume.name, len) && path[len] == '/')
		path += len + 1;
	snprintf(whole, sizeof whole, "%s%s.snapshots/%s/%s", in->volume.name, len ? "/" : "",
		 in->name, path);
	in->each(in->arg, whole);
}

static enum vs_err confirm_all(struct in_snapshots *in, const struct store_pin *opened,
			       struct search *s)
{
	const struct search *all = &in->all;
	struct store_view live, view;
	struct keyspace *ks = store_view(&view, in->store, opened);
	enum vs_err err = VS_OK;

	for (uint32_t i = 0; !err && i < all->objects.count; i++) {
		uint64_t volume = 0;

		if (in->volume.id)
			err = volume_of(store_view(&live, in->store, in->pin), all->objects.id[i],
					&volume);
		if (!err && volume == in->volume.id)
			err = confirm_object(ks, all->objects.id[i], s);
	}
	for (uint32_t i = 0; !err && i < all->names; i++)
		if (!i || by_name(&all->name[i - 1], &all->name[i]))
			err = confirm_name(ks, &all->name[i], s);
	return err;
}

static enum vs_err names_in_snapshot(void *arg, const struct snapshot_record *snapshot)
{
	struct in_snapshots *in = arg;
	struct search s = {.chunks = in->all.chunks, .count = in->all.count};
	struct store_pin *opened;
	struct store_view live;
	enum vs_err err =
		in->has_candidates ? VS_OK : find_candidates(in->store, in->pin, &in->all);

	in->has_candidates = true;
	in->name = snapshot->name;
	if (!err && snapshot_volume(snapshot->id) != in->volume.id)
		err = volume_get(store_view(&live, in->store, in->pin),
				 snapshot_volume(snapshot->id), &in->volume);
	if (!err)
		err = snapshot_view_open(in->store, in->pin, snapshot->id, &opened);
	if (err)
		return err;
	err = confirm_all(in, opened, &s);
	if (!err)
		err = tell(in->store, opened, &s, tell_in_snapshot, in);
	snapshot_view_close(opened);
	search_fini(&s);
	return err;
}

static enum vs_err names_in_snapshots(struct store *store, const struct store_pin *pin,
				      struct search s, void (*each)(void *arg, const char *path),
				      void *arg)
{
	struct in_snapshots in = {.store = store, .pin = pin, .all = s, .each = each, .arg = arg};
	struct store_view live;
	const enum vs_err err =
		snapshot_each(store_view(&live, store, pin), names_in_snapshot, &in);

	search_fini(&in.all);
	return err;
}

enum vs_err object_names(struct store *store, const struct store_pin *pin,
			 struct object_chunk *chunks, uint32_t count,
			 void (*each)(void *arg, const char *path), void *arg)
{
	const struct search s = {.chunks = chunks, .count = count};
	enum vs_err err;

	if (!count)
		return VS_OK;
	qsort(chunks, count, sizeof *chunks, object_chunk_compare);
	err = names_in(store, pin, s, each, arg);
	return err ? err : names_in_snapshots(store, pin, s, each, arg);
}
