#include "engine/store/volume_record.h"

#include "engine/base/assert.h"

#define VERSION 1u
#define HELD_MAX (INT64_MAX / 2 / TXN_ITEMS_MAX) /* so that the sum of a transaction fits */

/* --- formats --- */

void volume_name_key(struct key *k, const char *name)
{
	const size_t len = strlen(name);

	vs_assert(len <= VOLUME_NAME_MAX);
	key_set(k, bytes_text(VOLUME_NAME_KEYS));
	memcpy(k->b + k->len, name, len); /* NOLINT(bugprone-not-null-terminated-result) */
	k->len = (uint16_t)(k->len + len);
}

void volume_chunk_key(struct key *k, uint64_t volume, struct chunk_id chunk)
{
	key_u64_u64(k, KEY_USAGE, volume, chunk.index);
	put_be32(k->b + k->len, chunk.data_off);
	k->len += 4;
}

void volume_kept_chunk_key(struct key *k, uint64_t volume, struct chunk_id chunk)
{
	volume_chunk_key(k, volume, chunk);
	k->b[k->len++] = KEY_VERSION;
}

struct bytes volume_encode(const struct volume *v, uint8_t out[VOLUME_RECORD_MAX])
{
	struct writer w = writer_of(out, VOLUME_RECORD_MAX);

	writer_u8(&w, VERSION);
	writer_u8(&w, (uint8_t)v->state);
	writer_le64(&w, v->limit.bytes);
	writer_le64(&w, v->limit.files);
	writer_le64(&w, v->created_ns);
	writer_le64(&w, v->origin);
	writer_bytes(&w, v->name, strlen(v->name));
	return bytes_of(out, w.len);
}

enum vs_err volume_decode(uint64_t id, struct bytes value, struct volume *out)
{
	struct reader r = reader_of(value.p, value.len);
	const uint8_t version = reader_u8(&r), state = reader_u8(&r);
	struct volume v = {.id = id, .state = (enum volume_state)state};
	size_t name_len;

	if (!r.bad && version > VERSION)
		return VS_ERR_NEWER_FORMAT;
	v.limit.bytes = reader_le64(&r);
	v.limit.files = reader_le64(&r);
	v.created_ns = reader_le64(&r);
	v.origin = reader_le64(&r);
	name_len = r.len - r.off;
	if (r.bad || !version || state < VOLUME_CREATING || state > VOLUME_DELETING || !name_len ||
	    name_len > VOLUME_NAME_MAX)
		return VS_ERR_CORRUPT_VALUE;
	memcpy(v.name, reader_take(&r, name_len), name_len);
	*out = v;
	return VS_OK;
}

struct bytes volume_usage_encode(struct volume_usage usage, uint8_t out[VOLUME_USAGE_LEN])
{
	put_le64(out, usage.bytes);
	put_le64(out + 8, usage.files);
	return bytes_of(out, VOLUME_USAGE_LEN);
}

struct volume_usage volume_usage_decode(struct bytes value)
{
	const uint8_t *v = value.p;

	return value.len == VOLUME_USAGE_LEN ? (struct volume_usage){get_le64(v), get_le64(v + 8)}
					     : (struct volume_usage){0, 0};
}

bool volume_charges(struct bytes key)
{
	return key.len >= 9 && memchr(VOLUME_CHARGED_KINDS, *(const uint8_t *)key.p,
				      sizeof VOLUME_CHARGED_KINDS - 1);
}

struct volume_usage volume_pair_cost(struct bytes key, struct bytes value)
{
	const uint8_t kind = *(const uint8_t *)key.p;
	/* The value of a reservation begins with the bytes that it holds (object_reserve.h). */
	const uint64_t held = kind == KEY_RESERVE && value.len >= 8 ? get_le64(value.p) : 0;
	const bool has_links = value.len >= VOLUME_NLINK_OFF + 8 &&
			       get_le64((const uint8_t *)value.p + VOLUME_NLINK_OFF);

	vs_assert(volume_charges(key));
	return (struct volume_usage){key.len + value.len + (held < HELD_MAX ? held : HELD_MAX),
				     kind == KEY_OBJECT && has_links};
}

/* --- reading --- */

static enum vs_err VS_MUST_USE get_id(struct keyspace *ks, const struct key *k, uint64_t *out)
{
	uint8_t value[8];
	size_t len;
	const enum vs_err err = keyspace_get(ks, k, value, sizeof value, &len);

	if (err || len != sizeof value)
		return err ? err : VS_ERR_CORRUPT_VALUE;
	*out = get_le64(value);
	return VS_OK;
}

enum vs_err volume_of(struct keyspace *ks, uint64_t id, uint64_t *volume)
{
	struct key k;
	enum vs_err err;

	*volume = 0;
	if (id < VOLUME_ID_BLOCK || !keyspace_may_have_volumes(ks))
		return VS_OK;
	volume_owner_key(&k, id);
	err = get_id(ks, &k, volume);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

bool volume_has_at(struct keyspace *ks, uint64_t id, uint32_t offset)
{
	uint64_t volume;

	return id % VOLUME_ID_BLOCK == offset && !volume_of(ks, id, &volume) && volume &&
	       volume + offset == id;
}

struct block_search {
	uint64_t volume, found;
};

static bool is_of_other_volume(void *arg, struct bytes key, struct bytes value)
{
	struct block_search *s = arg;

	if (value.len == 8 && get_le64(value.p) == s->volume)
		s->found = key_id(key);
	return !s->found;
}

enum vs_err volume_next_id(struct keyspace *ks, uint64_t volume, uint64_t *id)
{
	struct block_search s = {.volume = volume};
	struct key prefix, first;
	enum vs_err err;

	key_kind(&prefix, KEY_ID_OWNER);
	volume_owner_key(&first, *id > volume ? *id : volume);
	err = keyspace_scan(ks, &prefix, &first, is_of_other_volume, &s);
	if (err || !s.found)
		return err ? err : VS_ERR_END;
	*id = *id > s.found ? *id : s.found;
	return VS_OK;
}

enum vs_err volume_new_ids_beside(struct keyspace *ks, uint64_t id, uint32_t count, uint64_t *first)
{
	uint64_t volume;
	const enum vs_err err = volume_of(ks, id, &volume);

	return err ? err : keyspace_new_volume_ids(ks, volume, count, first);
}

enum vs_err volume_get(struct keyspace *ks, uint64_t id, struct volume *out)
{
	struct key_pair pair;
	struct key k;
	enum vs_err err;

	key_u64(&k, KEY_VOLUME, id);
	err = keyspace_find(ks, &k, &pair);
	return err ? err : volume_decode(id, pair_value(&pair), out);
}

enum vs_err volume_find(struct keyspace *ks, const char *name, struct volume *out)
{
	struct key k;
	uint64_t id;
	enum vs_err err;

	if (strlen(name) > VOLUME_NAME_MAX)
		return VS_ERR_NOENT;
	volume_name_key(&k, name);
	err = get_id(ks, &k, &id);
	return err ? err : volume_get(ks, id, out);
}

enum vs_err volume_txn_if_ready(struct keyspace *ks, struct txn *t, uint64_t id)
{
	uint8_t record[VOLUME_RECORD_MAX];
	struct volume v;
	struct key k;
	enum vs_err err;

	if (!id)
		return VS_OK;
	err = volume_get(ks, id, &v);
	if (err || v.state != VOLUME_READY)
		return err && err != VS_ERR_NOENT ? err : VS_ERR_STALE;
	key_u64(&k, KEY_VOLUME, id);
	txn_if_value(t, &k, volume_encode(&v, record));
	return VS_OK;
}

enum vs_err volume_get_usage(struct keyspace *ks, uint64_t id, struct volume_usage *out)
{
	uint8_t value[VOLUME_USAGE_LEN];
	struct key k;
	size_t len = 0;
	enum vs_err err;

	key_u64(&k, KEY_USAGE, id);
	err = keyspace_get(ks, &k, value, sizeof value, &len);
	if (err && err != VS_ERR_NOENT)
		return err;
	*out = volume_usage_decode(bytes_of(value, err ? 0 : len));
	return VS_OK;
}

enum vs_err volume_get_references(struct keyspace *ks, uint64_t id, struct chunk_id chunk,
				  uint32_t *out)
{
	uint8_t value[VOLUME_CHUNK_LEN] = {0};
	struct key k;
	enum vs_err err;

	volume_chunk_key(&k, id, chunk);
	err = keyspace_get(ks, &k, value, sizeof value, &(size_t){0});
	*out = get_le32(value);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

struct visit {
	volume_fn each;
	void *arg;
};

static enum vs_err visit_record(void *arg, struct bytes key, struct bytes value)
{
	const struct visit *visit = arg;
	struct volume v;
	const enum vs_err err = volume_decode(key_id(key), value, &v);

	return err ? err : visit->each(visit->arg, &v);
}

enum vs_err volume_each(struct keyspace *ks, volume_fn each, void *arg)
{
	return keyspace_may_have_volumes(ks) ? keyspace_walk_kind(ks, KEY_VOLUME, visit_record,
								  &(struct visit){each, arg})
					     : VS_OK;
}
