#include "engine/store/write/ids.h"

#include "engine/store/state/snapshot_save.h"

#include <stdlib.h>

#define FIRST_ID 1024u /* below are the root and what a format may need */

struct ids {
	struct mutex mutex;
	uint64_t next GUARDED_BY(mutex), end GUARDED_BY(mutex); /* what is left of the block */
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

void store_unused_ids(struct store *s, uint64_t *from, uint64_t *to)
{
	mutex_lock(&s->ids->mutex);
	*from = s->ids->next;
	*to = s->ids->end;
	mutex_unlock(&s->ids->mutex);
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

/* Take the next block of ids from the replicated counter (E6). */
enum vs_err store_new_id_block(struct store *s, uint64_t *first)
{
	struct txn_result res;
	struct key k;
	struct txn t;
	enum vs_err err;

	store_ids_key(&k);
	txn_init(&t);
	do {
		uint8_t new[8];

		txn_reset(&t);
		t.use_reserve = true;
		err = store_txn_ids_end(s, &t, first);
		if (err)
			break;
		put_le64(new, *first + STORE_ID_BLOCK);
		txn_put(&t, &k, bytes_of(new, sizeof new));
		err = store_propose(s, &t, &res);
	} while (err == VS_ERR_COND);
	txn_fini(&t);
	/*
	 * Durable before the first id is given out: after power loss the block
	 * would be given out again, and a handle kept elsewhere (NFS) would name
	 * another file.
	 */
	return err ? err : store_sync(s, res.index);
}

enum vs_err store_new_ids(struct store *s, uint32_t count, uint64_t *first)
{
	struct ids *ids = s->ids;

	vs_assert(count && count <= STORE_ID_BLOCK);
	for (;;) {
		uint64_t block;
		enum vs_err err;

		mutex_lock(&ids->mutex);
		/* Drop a block from before a snapshot: each of its keys would need a version. */
		if (ids->next < snapshot_ids_end(s))
			ids->next = ids->end;
		if (ids->end - ids->next >= count) {
			*first = ids->next;
			ids->next += count;
			mutex_unlock(&ids->mutex);
			return VS_OK;
		}
		mutex_unlock(&ids->mutex);
		err = store_new_id_block(s, &block);
		if (err)
			return err;
		mutex_lock(&ids->mutex);
		if (ids->end - ids->next < count) {
			ids->next = block;
			ids->end = block + STORE_ID_BLOCK;
		}
		mutex_unlock(&ids->mutex);
	}
}
