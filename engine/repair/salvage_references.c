/* What the saved keys refer to, but the lost pages have taken: chunks, and versions of snapshots.
 */
#include "engine/repair/salvage_int.h"

#include "engine/base/array.h"
#include "engine/object/object.h"
#include "engine/store/chunk_record.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/walk.h"
#include "engine/store/write/load.h"
#include "engine/transfer/transfer_format.h"

#include <stdlib.h>

typedef unsigned long long ull;

struct ref {
	uint64_t index;
	uint32_t off, len, count;
};

struct refs {
	struct ref *ref;
	size_t count, cap;
	enum vs_err err;
};

static bool add_ref(struct refs *r, uint64_t index, uint32_t off, uint64_t end)
{
	if (!array_reserve(r->ref, r->cap, r->count + 1)) {
		r->err = VS_ERR_NOMEM;
		return false;
	}
	r->ref[r->count++] =
		(struct ref){index, off, end < FRAME_DATA_MAX ? (uint32_t)end : FRAME_DATA_MAX, 1};
	return true;
}

static bool see_extent(void *arg, struct bytes key, struct bytes value)
{
	struct object_extent e;

	return object_extent_decode(key, value, &e) ||
	       add_ref(arg, e.index, e.data_off, e.skip + (e.end - e.start));
}

static bool see_value(void *arg, struct bytes key, struct bytes value)
{
	uint64_t index;
	uint32_t off;

	(void)key;
	return !object_xattr_chunk(value, &index, &off) ||
	       add_ref(arg, index, off, get_le32((const uint8_t *)value.p + 13));
}

static bool see_version(void *arg, struct bytes key, struct bytes value)
{
	struct bytes saved = version_value(value);
	struct chunk_id id;

	if (!saved.p || !key_references(key, value, &id))
		return true;
	key = version_key(key);
	return (*(const uint8_t *)key.p == KEY_EXTENT ? see_extent : see_value)(arg, key, saved);
}

static int by_place(const void *a, const void *b)
{
	const struct ref *x = a, *y = b;

	return x->index != y->index ? (x->index > y->index ? 1 : -1)
				    : (x->off > y->off) - (x->off < y->off);
}

/* Each chunk once, with its references counted. */
static void merge(struct refs *r)
{
	size_t n = 0;

	if (r->count)
		qsort(r->ref, r->count, sizeof *r->ref, by_place);
	for (size_t i = 0; i < r->count; i++) {
		struct ref *last = n ? &r->ref[n - 1] : NULL;

		if (!last || by_place(last, &r->ref[i]) != 0) {
			r->ref[n++] = r->ref[i];
			continue;
		}
		last->count++;
		last->len = last->len > r->ref[i].len ? last->len : r->ref[i].len;
	}
	r->count = n;
}

static enum vs_err put_lost(struct salvage *s, struct store *store, const struct refs *r)
{
	static const uint8_t table[4 * (FRAME_DATA_MAX / CHECKSUM_BLOCK)];
	enum vs_err err = VS_OK;

	for (size_t i = 0; i < r->count && !err; i++) {
		const struct ref *f = &r->ref[i];
		const struct chunk_record record = {.len = f->len,
						    .refs = f->count,
						    .table = table};
		uint8_t buf[CHUNK_VALUE_MAX];
		struct bytes value;
		struct key k;

		if (!f->len || f->len > STORE_CHUNK_MAX)
			continue;
		value = chunk_encode(&record, buf);
		key_chunk(&k, f->index, f->off);
		err = store_load(store, key_bytes(&k), &value, false);
		if (!err) {
			s->r.lost_chunks++;
			salvage_report(s, "where chunk %llu/%u stood is lost", (ull)f->index,
				       f->off);
		}
		err = err == VS_ERR_EXIST ? VS_OK : err;
	}
	return err;
}

/* Reading a chunk that has no record would look like a file that just changed.
 */
static enum vs_err mark_lost(struct salvage *s, struct store *store)
{
	static const enum key_kind kinds[] = {KEY_EXTENT, KEY_XATTR, KEY_KV, KEY_VERSION};
	static const keyspace_scan_fn see[] = {see_extent, see_value, see_value, see_version};
	struct refs r = {.err = VS_OK};
	enum vs_err err = VS_OK;

	for (size_t i = 0; i < sizeof kinds / sizeof *kinds && !err; i++) {
		struct key prefix;

		key_kind(&prefix, kinds[i]);
		err = store_scan(store, NULL, &prefix, &prefix, see[i], &r);
		err = err ? err : r.err;
	}
	merge(&r);
	if (!err)
		err = put_lost(s, store, &r);
	free(r.ref);
	return err;
}

struct dropping {
	struct store *store;
	uint64_t count;
};

static enum vs_err drop_pair(void *arg, struct bytes key, struct bytes value)
{
	struct dropping *d = arg;

	(void)value;
	d->count++;
	return store_load(d->store, key, NULL, false);
}

/* Those of the volumes follow those of the store, so `volume` 1 spares only the latter. */
static enum vs_err drop_snapshots(struct salvage *s, struct store *store, uint64_t volume)
{
	struct dropping d = {.store = store};
	struct key prefix, first;
	enum vs_err err;

	key_versions(&prefix, 0);
	key_versions(&first, volume);
	err = store_walk(store, NULL, &prefix, &first, drop_pair, &d);
	snapshot_head_key(&prefix, 0);
	snapshot_head_key(&first, volume);
	if (!err)
		err = store_walk(store, NULL, &prefix, &first, drop_pair, &d);
	if (d.count)
		salvage_report(s, "%s are left out, because some of their metadata is lost",
			       volume ? "the snapshots of volumes" : "named snapshots");
	return err;
}

/*
 * A snapshot that lost a version would show newer data as its own (P5).  It also shares every key
 * that has not changed with the live files.
 */
static bool are_snapshots_lost(const struct salvage *s)
{
	static const uint8_t needed[] = {KEY_XATTR,  KEY_DIRENT,   KEY_ENTRY, KEY_VERSION,
					 KEY_OBJECT, KEY_SNAPSHOT, KEY_EXTENT};

	for (size_t i = 0; i < sizeof needed; i++)
		if (s->lost_kind[needed[i]])
			return true;
	return false;
}

enum vs_err salvage_references(struct salvage *s, struct store *store)
{
	const enum vs_err err = are_snapshots_lost(s)         ? drop_snapshots(s, store, 0)
				: salvage_has_lost_volumes(s) ? drop_snapshots(s, store, 1)
							      : VS_OK;

	return err ? err : mark_lost(s, store);
}
