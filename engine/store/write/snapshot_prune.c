/* Which snapshots read a version: pruning those that none reads, and accounting for the rest. */
#include "engine/base/tally.h"
#include "engine/store/read/read.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/space/space.h"
#include "engine/store/write/commit.h"

#define STEP_KEYS 16384u /* examined per transaction */
#define STEP_CHANGES 600u
#define STEP_BYTES (64u << 10)
#define PROGRESS_KEYS 4096u

/* Positions in the catalog. */
struct readers {
	uint32_t first, end;
};

static uint32_t first_after(const struct snapshot_catalog *c, uint64_t id)
{
	uint32_t lo = 0, hi = c->count;

	while (lo < hi) {
		uint32_t mid = (lo + hi) / 2;

		if (c->snapshots[mid].id <= id)
			lo = mid + 1;
		else
			hi = mid;
	}
	return lo;
}

/* The snapshots that read a version.  *previous is the version before it and becomes this one. */
static struct readers readers_of(const struct snapshot_catalog *c, struct key *previous,
				 struct bytes version)
{
	struct bytes key = version_key(version);
	struct readers r = {0, key.len ? first_after(c, version_tag(version)) : 0};

	if (key.len && key_is_version_of(key_bytes(previous), key))
		r.first = first_after(c, version_tag(key_bytes(previous)));
	while (r.first < r.end && !snapshot_covers(&c->snapshots[r.end - 1], key))
		r.end--;
	while (r.first < r.end && !snapshot_covers(&c->snapshots[r.first], key))
		r.first++;
	key_set(previous, version);
	return r;
}

struct usage {
	struct store *s;
	const struct snapshot_catalog *catalog;
	const struct vs_progress *progress;
	struct snapshot_usage *out;
	struct tally chunks;
	struct key previous;
	uint64_t keys, passes;
};

static void charge(struct usage *u, struct readers r, uint64_t bytes)
{
	for (uint32_t i = r.first; i < r.end; i++)
		u->out[i].held_bytes += bytes;
	if (r.first + 1 == r.end)
		u->out[r.first].exclusive_bytes += bytes;
}

static enum vs_err count_version(void *arg, struct bytes key, struct bytes value)
{
	struct usage *u = arg;
	struct readers r = readers_of(u->catalog, &u->previous, key);
	struct chunk_id id;

	if (++u->keys % PROGRESS_KEYS == 0 && u->progress &&
	    !u->progress->step(u->progress->arg, u->keys, 0))
		return VS_ERR_INTR;
	if (u->passes == 1)
		charge(u, r, key.len + value.len);
	if (!key_references(key, value, &id))
		return VS_OK;
	if (r.first == r.end)
		r = (struct readers){UINT16_MAX, 0};
	return tally_add(&u->chunks, (struct tally_item){id.index, id.data_off, (uint16_t)r.first,
							 (uint16_t)r.end, 1});
}

static enum vs_err count_versions(void *arg, struct tally *t)
{
	struct usage *u = arg;

	(void)t;
	u->passes++;
	u->previous.len = 0;
	return store_walk_kind(u->s, NULL, KEY_VERSION, count_version, u);
}

/* A chunk counts only if versions hold all its references. */
static enum vs_err count_chunk(void *arg, const struct tally_item *sum)
{
	struct usage *u = arg;
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record c;
	enum vs_err err = store_chunk_get(u->s, sum->id, sum->sub, value, &c);

	if (!err && c.refs == sum->count)
		charge(u, (struct readers){sum->low, sum->high}, c.len);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err snapshot_usage(struct store *s, const struct snapshot_catalog *c,
			   const struct vs_progress *progress, struct snapshot_usage *out)
{
	struct usage u = {.s = s, .catalog = c, .progress = progress, .out = out};

	memset(out, 0, c->count * sizeof *out);
	u.chunks = (struct tally){.source = count_versions, .arg = &u};
	return tally_each(&u.chunks, count_chunk, &u);
}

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
	struct readers r;
	struct key chunk;
	uint32_t len;
	enum vs_err err;

	p->more = p->keys++ == STEP_KEYS || p->txn.changes >= p->changes_max ||
		  p->txn.len > STEP_BYTES;
	if (p->more)
		return VS_ERR_END;
	r = readers_of(&p->catalog, &p->previous, key);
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
	struct prune p = {.s = s, .changes_max = changes_max};
	uint8_t next[8 + TREE_KEY_MAX];
	struct txn_result result;
	struct key prefix, first;
	enum vs_err err;

	if (cursor->len < 8 || cursor->len > sizeof next)
		return VS_ERR_CORRUPT_VALUE;
	key_kind(&prefix, KEY_VERSION);
	key_set(&p.previous, bytes_of(cursor->value + 8, cursor->len - 8));
	first = p.previous.len ? p.previous : prefix;
	key_advance(&first);
	txn_init(&p.txn);
	p.txn.use_reserve = true;
	txn_if_value(&p.txn, &cursor->key, pair_value(cursor));
	err = snapshot_catalog_load(s, NULL, &p.catalog);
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

enum vs_err snapshot_prune_step(struct store *s, bool *more)
{
	uint32_t changes = store_changes_max(s) - 3;
	struct key_pair cursor;
	enum vs_err err;

	*more = false;
	key_kind(&cursor.key, KEY_PRUNE);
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
