#include "engine/store/write/ids.h"

#include "engine/store/state/snapshot_save.h"
#include "engine/store/store_volume.h"

#include <stdlib.h>

#define FIRST_ID 1024u /* below are the root and what a format may need */

struct ids {
	struct mutex mutex;
	struct id_ranges ranges GUARDED_BY(mutex);
};

struct ids *ids_new(void)
{
	struct ids *ids = calloc(1, sizeof *ids);

	if (ids)
		mutex_init(&ids->mutex);
	return ids;
}

void ids_free(struct ids *ids)
{
	if (ids)
		mutex_fini(&ids->mutex);
	free(ids);
}

void store_ids_key(struct key *k)
{
	key_set(k, bytes_text(KEY_NEXT_ID));
}

enum vs_err store_ids_end(struct store *s, uint64_t *end)
{
	uint8_t v[8];
	struct key k;
	size_t len;
	enum vs_err err;

	store_ids_key(&k);
	err = store_get(s, &k, v, sizeof v, &len);
	if (err && err != VS_ERR_NOENT)
		return err;
	*end = err ? FIRST_ID : get_le64(v);
	return !err && len != sizeof v ? VS_ERR_CORRUPT_VALUE : VS_OK;
}

void store_unused_volume_ids(struct store *s, uint64_t volume, uint64_t *from, uint64_t *to)
{
	struct id_range range;

	mutex_lock(&s->ids->mutex);
	range = id_ranges_get(&s->ids->ranges, volume);
	mutex_unlock(&s->ids->mutex);
	*from = range.next;
	*to = range.end;
}

enum vs_err store_txn_ids_end(struct store *s, struct txn *t, uint64_t *end)
{
	uint8_t value[8];
	struct key k;
	enum vs_err err = store_ids_end(s, end);

	if (err)
		return err;
	store_ids_key(&k);
	put_le64(value, *end);
	if (*end == FIRST_ID)
		txn_if_absent(t, &k);
	else
		txn_if_value(t, &k, bytes_of(value, sizeof value));
	return VS_OK;
}

static void txn_set_ids_end(struct txn *t, uint64_t end)
{
	uint8_t value[8];
	struct key k;

	store_ids_key(&k);
	put_le64(value, end);
	txn_put(t, &k, bytes_of(value, sizeof value));
}

enum vs_err store_txn_volume_block(struct store *s, struct txn *t, uint64_t volume, uint64_t *first)
{
	uint8_t owner[8];
	struct key k;
	const enum vs_err err = store_txn_ids_end(s, t, first);

	if (err)
		return err;
	*first = (*first + VOLUME_ID_BLOCK - 1) / VOLUME_ID_BLOCK * VOLUME_ID_BLOCK;
	txn_set_ids_end(t, *first + VOLUME_ID_BLOCK);
	volume_owner_key(&k, *first);
	put_le64(owner, volume ? volume : *first);
	txn_put(t, &k, bytes_of(owner, sizeof owner));
	return VS_OK;
}

static enum vs_err txn_next_block(struct store *s, struct txn *t, uint64_t volume, uint64_t *first)
{
	uint8_t record[VOLUME_RECORD_MAX];
	struct volume v;
	struct key k;
	enum vs_err err;

	if (!volume) {
		err = store_txn_ids_end(s, t, first);
		if (!err)
			txn_set_ids_end(t, *first + STORE_ID_BLOCK);
		return err;
	}
	err = volume_get(store_keyspace(s), volume, &v);
	if (err || v.state == VOLUME_DELETING)
		return err && err != VS_ERR_NOENT ? err : VS_ERR_STALE;
	key_u64(&k, KEY_VOLUME, volume);
	txn_if_value(t, &k, volume_encode(&v, record));
	return store_txn_volume_block(s, t, volume, first);
}

/* Take the next block of ids from the replicated counter (E6). */
enum vs_err store_new_volume_block(struct store *s, uint64_t volume, struct id_range *out)
{
	struct txn_result res;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	do {
		txn_reset(&t);
		t.use_reserve = true;
		err = txn_next_block(s, &t, volume, &out->next);
		if (!err)
			err = store_propose(s, &t, &res);
	} while (err == VS_ERR_COND);
	txn_fini(&t);
	if (err)
		return err;
	out->volume = volume;
	out->end = out->next + (volume ? VOLUME_ID_BLOCK : STORE_ID_BLOCK);
	out->next += volume != 0; /* that id has a key: the one that names the owner */
	/*
	 * Durable before the first id is given out: after power loss the block
	 * would be given out again, and a handle kept elsewhere (NFS) would name
	 * another file.
	 */
	return store_sync(s, res.index);
}

enum vs_err store_new_volume_ids(struct store *s, uint64_t volume, uint32_t count, uint64_t *first)
{
	struct id_range block = {.volume = volume};
	struct ids *ids = s->ids;

	vs_assert(count && count <= (volume ? VOLUME_ID_BLOCK - 1 : STORE_ID_BLOCK));
	for (;;) {
		/* Drop a block from before a snapshot: each of its keys would need a version. */
		const uint64_t floor = snapshot_ids_floor(s, volume);
		enum vs_err err;
		bool taken;

		mutex_lock(&ids->mutex);
		taken = id_ranges_take(&ids->ranges, volume, floor, count, first);
		if (!taken && block.end) {
			id_ranges_set(&ids->ranges, block);
			taken = id_ranges_take(&ids->ranges, volume, floor, count, first);
		}
		mutex_unlock(&ids->mutex);
		if (taken)
			return VS_OK;
		err = store_new_volume_block(s, volume, &block);
		if (err)
			return err;
	}
}
