#include "engine/store/read/snapshot_scan.h"

#include "engine/store/state/pin.h"

#define BURST 128u /* keys per hold of the lock */
#define AFTER_ALL_TAGS UINT32_MAX

struct merge {
	struct tree_cursor live, versions; /* with an empty key at the end */
	struct tree_ref *miss;
	uint64_t volume; /* whose versions are read */
};

static enum vs_err moved(struct tree_cursor *c, enum vs_err err)
{
	if (err != VS_ERR_END)
		return err;
	c->key = bytes_of("", 0);
	return VS_OK;
}

/* The key of the version at the cursor; empty behind the last one of the catalog. */
static struct bytes saved_key(const struct merge *m)
{
	return version_volume(m->versions.key) == m->volume ? version_key(m->versions.key)
							    : bytes_of("", 0);
}

static enum vs_err seek_version(struct merge *m, struct bytes key, uint64_t number)
{
	struct key k;

	key_version(&k, key, m->volume, number);
	return moved(&m->versions, tree_cursor_seek(&m->versions, key_bytes(&k), m->miss));
}

/* Pruning starts after the record is gone, so under the same lock the versions are complete. */
static enum vs_err check_exists(struct merge *m, uint64_t id)
{
	struct key k;
	enum vs_err err;

	key_u64(&k, KEY_SNAPSHOT, id);
	err = moved(&m->live, tree_cursor_seek(&m->live, key_bytes(&k), m->miss));
	return !err && bytes_cmp(m->live.key, key_bytes(&k)) ? VS_ERR_STALE : err;
}

static enum vs_err start(struct merge *m, struct bytes first)
{
	struct bytes key;
	struct key k;
	size_t len;
	enum vs_err err = moved(&m->live, tree_cursor_seek(&m->live, first, m->miss));

	key_versions(&k, m->volume);
	len = first.len + k.len < TREE_KEY_MAX ? first.len : TREE_KEY_MAX - k.len;
	memcpy(k.b + k.len, first.p, len);
	k.len = (uint16_t)(k.len + len);
	if (!err)
		err = moved(&m->versions, tree_cursor_seek(&m->versions, key_bytes(&k), m->miss));
	/* A scan continues at the last key plus a zero byte, which is where its versions are. */
	while (!err && (key = saved_key(m)).len && bytes_cmp(key, first) < 0)
		err = seek_version(m, key, AFTER_ALL_TAGS);
	return err;
}

enum vs_err snapshot_scan_run(struct store *s, const struct store_pin *view, struct bytes prefix,
			      struct key *next, keyspace_scan_fn each, void *arg,
			      struct tree_ref *miss, bool *done)
{
	struct merge m = {.miss = miss, .volume = snapshot_volume(view->snapshot.id)};
	enum vs_err err;

	tree_cursor_init(&m.live, s->tree, view->pin);
	tree_cursor_init(&m.versions, s->tree, view->pin);
	err = check_exists(&m, view->snapshot.id);
	if (!err)
		err = start(&m, key_bytes(next));
	for (uint32_t n = 0; !err && n < BURST; n++) {
		struct bytes saved = saved_key(&m);
		int order = !saved.len ? -1 : !m.live.key.len ? 1 : bytes_cmp(m.live.key, saved);
		struct bytes key = order <= 0 ? m.live.key : saved;
		struct bytes value = order <= 0 ? m.live.value : bytes_of(NULL, 0);

		*done = !key.len || !bytes_starts(key, prefix);
		if (!*done && order >= 0)
			err = seek_version(&m, key, snapshot_number(view->snapshot.id)); /* E30 */
		if (*done || err)
			break;
		if (key_is_version_of(m.versions.key, key, m.volume))
			value = version_value(m.versions.value);
		*done = value.p && snapshot_covers(&view->snapshot, key) && !each(arg, key, value);
		if (*done)
			break;
		key_set(next, key);
		key_advance(next);
		if (order <= 0)
			err = moved(&m.live, tree_cursor_next(&m.live, miss));
		if (!err && order >= 0)
			err = seek_version(&m, key, AFTER_ALL_TAGS);
	}
	return err;
}
