#include "engine/volume/volume_view.h"

#include "engine/base/assert.h"
#include "engine/object/object_owner.h"

#define ID_KEY_LEN 9u
#define PAIR_KEY_LEN 17u

enum vs_err volume_view_admit_id(const struct volume_view *v, uint64_t id)
{
	uint64_t volume;
	const enum vs_err err = volume_of(v->live, id, &volume);

	return err || volume == v->volume ? err : VS_ERR_NOENT;
}

enum vs_err volume_view_admit_snapshot(const struct volume_view *v, uint64_t snapshot)
{
	return snapshot >> SNAPSHOT_ID_BITS == v->volume ? VS_OK : VS_ERR_NOENT;
}

enum vs_err volume_view_admit_chunk(const struct volume_view *v, struct chunk_id chunk)
{
	struct key_pair pair;
	struct key prefix;
	enum vs_err err;

	volume_chunk_key(&prefix, v->volume, chunk);
	err = keyspace_first(v->live, &prefix, &prefix, &pair);
	return err == VS_ERR_END ? VS_ERR_NOENT : err;
}

static bool is_shared_figure(struct bytes key)
{
	return !bytes_cmp(key, bytes_text(KEY_NEXT_ID)) ||
	       !bytes_cmp(key, bytes_text(KEY_RESERVED_SUM)) || key_is_split_blocks(key);
}

static bool is_mark(uint8_t kind)
{
	return memchr(OBJECT_SESSION_KINDS, kind, sizeof OBJECT_SESSION_KINDS - 1);
}

static enum vs_err VS_MUST_USE admit_mark(const struct volume_view *v, struct bytes key)
{
	const uint8_t *k = key.p;
	const uint64_t id = key.len == PAIR_KEY_LEN ? get_be64(k + ID_KEY_LEN) : UINT64_MAX;

	if (k[0] != KEY_LOCK_HOLDER)
		return volume_view_admit_id(v, id);
	if (!id)
		return key_id(key) == v->session ? VS_OK : VS_ERR_NOENT;
	return volume_view_admit_id(v, id & ~OBJECT_OWNER_BIT);
}

enum vs_err volume_view_admit_key(const struct volume_view *v, struct bytes key)
{
	const uint8_t kind = key.len >= ID_KEY_LEN ? *(const uint8_t *)key.p : 0;

	switch (kind) {
	case KEY_OBJECT:
	case KEY_ENTRY:
	case KEY_DIRENT:
	case KEY_EXTENT:
	case KEY_XATTR:
	case KEY_RESERVE:
	case KEY_GARBAGE:
	case KEY_ID_OWNER:
		return volume_view_admit_id(v, key_id(key));
	case KEY_LOCK:
		return volume_view_admit_id(v, key_id(key) & ~OBJECT_OWNER_BIT);
	case KEY_LEASE:
		return key.len == ID_KEY_LEN && key_id(key) == v->session
			       ? VS_OK
			       : volume_view_admit_id(v, key_id(key));
	case KEY_VOLUME:
	case KEY_USAGE:
		return key_id(key) == v->volume ? VS_OK : VS_ERR_NOENT;
	case KEY_SNAPSHOT:
		return volume_view_admit_snapshot(v, key_id(key));
	default:
		if (is_mark(kind))
			return admit_mark(v, key);
		return is_shared_figure(key) ? VS_OK : VS_ERR_NOENT;
	}
}

/* --- the keyspace --- */

static enum vs_err get(void *self, const struct key *k, void *buf, size_t cap, size_t *len)
{
	const struct volume_view *v = self;
	const enum vs_err err = volume_view_admit_key(v, key_bytes(k));

	return err ? err : keyspace_get(v->base, k, buf, cap, len);
}

struct filter {
	const struct volume_view *view;
	uint64_t last_id; /* no key behind those with this first id is shown */
	keyspace_scan_fn each;
	void *arg;
};

static enum vs_err pass_if_shown(void *arg, struct bytes key, struct bytes value)
{
	const struct filter *f = arg;
	const enum vs_err err =
		key_id(key) > f->last_id ? VS_ERR_END : volume_view_admit_key(f->view, key);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return f->each(f->arg, key, value) ? VS_OK : VS_ERR_END;
}

static enum vs_err scan(void *self, const struct key *prefix, const struct key *first,
			keyspace_scan_fn each, void *arg)
{
	const struct volume_view *v = self;
	const uint8_t kind = prefix->len ? prefix->b[0] : 0;
	struct filter f = {v, UINT64_MAX, each, arg};
	enum vs_err err;

	if (kind == KEY_SNAPSHOT)
		f.last_id = ((v->volume + 1) << SNAPSHOT_ID_BITS) - 1;
	if (prefix->len < ID_KEY_LEN || kind == KEY_SYSTEM || is_mark(kind))
		return keyspace_walk(v->base, prefix, first, pass_if_shown, &f);
	/* The prefix has the id that decides. */
	err = volume_view_admit_key(v, key_bytes(prefix));
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return keyspace_scan(v->base, prefix, first, each, arg);
}

static enum vs_err chunk_read(void *self, uint64_t index, uint32_t data_off, uint32_t off,
			      void *buf, uint32_t len)
{
	const struct volume_view *v = self;
	const enum vs_err err = volume_view_admit_chunk(v, (struct chunk_id){index, data_off});

	return err ? err : keyspace_chunk_read(v->base, index, data_off, off, buf, len);
}

static enum vs_err chunk_len(void *self, uint64_t index, uint32_t data_off, uint32_t *len)
{
	const struct volume_view *v = self;
	const enum vs_err err = volume_view_admit_chunk(v, (struct chunk_id){index, data_off});

	return err ? err : keyspace_chunk_len(v->base, index, data_off, len);
}

struct keyspace *volume_view_init(struct volume_view *v, struct keyspace *live,
				  struct keyspace *base, uint64_t volume, uint64_t session)
{
	static const struct keyspace_ops ops = {.get = get,
						.scan = scan,
						.chunk_read = chunk_read,
						.chunk_len = chunk_len};

	vs_assert(volume);
	*v = (struct volume_view){{&ops, v}, live, base, volume, session};
	return &v->keyspace;
}
