/* Pruning the versions that no snapshot reads. */
#include "engine/store/read/read.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/space/space.h"
#include "engine/store/write/commit.h"

#define STEP_KEYS 16384u /* examined per transaction */
#define STEP_CHANGES 600u
#define STEP_BYTES (64u << 10)

struct prune {
	struct store *s;
	struct snapshot_catalog catalog;
	struct txn txn;
	struct key previous;
	uint32_t keys, changes_max;
	bool more;
};

static enum vs_err prune_version(void *arg, struct bytes key, struct bytes value)
{
	struct prune *p = arg;
	struct chunk_id id;
	struct snapshot_readers r;
	struct key chunk;
	uint32_t len;
	enum vs_err err;

	if (version_volume(key) != p->catalog.volume)
		return VS_ERR_END;
	p->more = p->keys++ == STEP_KEYS || p->txn.changes >= p->changes_max ||
		  p->txn.len > STEP_BYTES;
	if (p->more)
		return VS_ERR_END;
	r = snapshot_readers_of(&p->catalog, &p->previous, key);
	/* E31; a higher tag belongs to a snapshot that was taken after the catalog was read. */
	if (r.first < r.end ||
	    (version_key(key).len && version_tag(key) > snapshot_last_id(&p->catalog.head)))
		return VS_OK;
	txn_del(&p->txn, &p->previous);
	if (!key_references(key, value, &id))
		return VS_OK;
	/* In a damaged store the chunk may be missing, which would fail every attempt. */
	err = store_chunk_len(p->s, id.index, id.data_off, &len);
	key_chunk(&chunk, id.index, id.data_off);
	if (!err)
		txn_ref(&p->txn, &chunk, -1);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

/* The transaction depends on the cursor, so two pruners never drop a reference twice. */
static enum vs_err prune_batch(struct store *s, const struct key_pair *cursor, uint32_t changes_max)
{
	const uint64_t volume = key_id(key_bytes(&cursor->key));
	struct prune p = {.s = s, .changes_max = changes_max};
	uint8_t next[8 + TREE_KEY_MAX];
	struct txn_result result;
	struct key prefix, first;
	enum vs_err err;

	if (cursor->len < 8 || cursor->len > sizeof next)
		return VS_ERR_CORRUPT_VALUE;
	key_versions(&prefix, volume);
	key_set(&p.previous, bytes_of(cursor->value + 8, cursor->len - 8));
	first = p.previous.len ? p.previous : prefix;
	key_advance(&first);
	txn_init(&p.txn);
	p.txn.use_reserve = true;
	txn_if_value(&p.txn, &cursor->key, pair_value(cursor));
	err = snapshot_catalog_load(s, NULL, volume, &p.catalog);
	if (!err)
		err = store_walk(s, NULL, &prefix, &first, prune_version, &p);
	memcpy(next, cursor->value, 8);
	memcpy(next + 8, p.previous.b, p.previous.len);
	if (p.more)
		txn_put(&p.txn, &cursor->key, bytes_of(next, 8u + p.previous.len));
	else
		txn_del(&p.txn, &cursor->key);
	if (!err)
		err = commit_reserved(s, &p.txn, &result);
	txn_fini(&p.txn);
	snapshot_catalog_free(&p.catalog);
	return err == VS_ERR_COND ? VS_OK : err;
}

enum vs_err snapshot_prune_catalog_step(struct store *s, uint64_t volume, bool *more)
{
	uint32_t changes = store_changes_max(s) - 3;
	struct key_pair cursor;
	enum vs_err err;

	*more = false;
	snapshot_prune_key(&cursor.key, volume);
	err = store_get(s, &cursor.key, cursor.value, sizeof cursor.value, &cursor.len);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	/* A member cannot refuse what was ordered, so stay within the pages that are free. */
	changes = changes < STEP_CHANGES ? changes : STEP_CHANGES;
	while (changes > 8 && !space_has_pages(s, 2 * changes))
		changes /= 2;
	do {
		err = prune_batch(s, &cursor, changes);
		changes /= 4;
	} while ((err == VS_ERR_NOSPC || err == VS_ERR_TOOBIG) && changes);
	*more = !err;
	return err;
}

enum vs_err snapshot_prune_step(struct store *s, bool *more)
{
	struct key_pair cursor;
	struct key prefix;
	enum vs_err err;

	*more = false;
	key_kind(&prefix, KEY_PRUNE);
	err = store_first(s, NULL, &prefix, &prefix, &cursor);
	if (err)
		return err == VS_ERR_END ? VS_OK : err;
	return snapshot_prune_catalog_step(s, key_id(key_bytes(&cursor.key)), more);
}
