/* The transactions that add a named snapshot to the catalog and remove one. */
#include "engine/store/snapshot_catalog.h"
#include "engine/store/volume_record.h"
#include "engine/store/write/ids.h"

void snapshot_txn_if_unchanged(struct txn *t, const struct snapshot_catalog *c)
{
	uint8_t buf[SNAPSHOT_RECORD_MAX];
	struct key k;

	snapshot_head_key(&k, c->volume);
	if (c->head.index)
		txn_if_value(t, &k, snapshot_record_encode(&c->head, buf));
	else
		txn_if_absent(t, &k);
}

/* The head decides what apply saves, so it skips only contents that no snapshot uses. */
static void put_head(struct txn *t, const struct snapshot_catalog *c,
		     const struct snapshot_record *newest, uint64_t removed)
{
	struct snapshot_record head = {.id = newest->id,
				       .ids_end = newest->ids_end,
				       .has_saved = newest->has_saved};
	uint8_t buf[SNAPSHOT_RECORD_MAX];
	struct key k;

	head.created_ns = removed ? snapshot_last_id(&c->head) : newest->id;
	for (uint32_t u = 0; u < newest->unused_count; u++) {
		bool used = false;

		for (uint32_t i = 0; i < c->count && !used; i++)
			used = c->snapshots[i].id != removed &&
			       snapshot_covers_content(&c->snapshots[i], newest->unused[u]);
		if (!used)
			head.unused[head.unused_count++] = newest->unused[u];
	}
	snapshot_head_key(&k, c->volume);
	snapshot_txn_if_unchanged(t, c);
	txn_put_self(t, &k, snapshot_record_encode(&head, buf), SNAPSHOT_RECORD_INDEX_OFF);
}

enum vs_err snapshot_txn_add(struct store *s, struct txn *t, const struct snapshot_catalog *c,
			     struct snapshot_record *snapshot)
{
	uint8_t buf[SNAPSHOT_RECORD_MAX];
	struct key k;
	enum vs_err err = store_txn_ids_end(s, t, &snapshot->ids_end);

	if (err)
		return err;
	if (c->count >= SNAPSHOTS_MAX)
		return VS_ERR_MLINK;
	snapshot->has_saved |= c->head.has_saved; /* the head must cover what older ones do */
	snapshot->id = snapshot_last_id(&c->head) + 1;
	if ((snapshot->id - snapshot_id(c->volume, 0)) >>
		    (s->had_volumes ? VOLUME_SNAPSHOT_BITS : SNAPSHOT_ID_BITS) ||
	    snapshot->ids_end >> SNAPSHOT_OBJECT_BITS)
		return VS_ERR_RANGE;
	put_head(t, c, snapshot, 0);
	key_u64(&k, KEY_SNAPSHOT, snapshot->id);
	txn_put_self(t, &k, snapshot_record_encode(snapshot, buf), SNAPSHOT_RECORD_INDEX_OFF);
	return VS_OK;
}

void snapshot_txn_remove(struct txn *t, const struct snapshot_catalog *c, uint64_t id)
{
	static const struct snapshot_record none;
	static const uint8_t from_start[8];
	const struct snapshot_record *newest = &none;
	struct key k;

	for (uint32_t i = 0; i < c->count; i++)
		if (c->snapshots[i].id != id)
			newest = &c->snapshots[i];
	t->use_reserve = true;
	put_head(t, c, newest, id);
	key_u64(&k, KEY_SNAPSHOT, id);
	txn_del(t, &k);
	snapshot_prune_key(&k, c->volume);
	txn_put_self(t, &k, bytes_of(from_start, sizeof from_start), 0);
}
