#include "engine/store/manage/gc.h"

#include "engine/store/space/cleaner.h"
#include "engine/store/space/reclaim.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/walk.h"
#include "engine/store/write/collect.h"

#define PROGRESS_KEYS 65536u

static bool step(const struct vs_progress *p, uint64_t done, uint64_t total)
{
	return !p || p->step(p->arg, done, total);
}

struct marking {
	struct store *s;
	const struct store_pin *pin;
	const struct vs_progress *progress;
	struct tally *tally;
	uint64_t keys;
};

static enum vs_err mark_pair(void *arg, struct bytes key, struct bytes value)
{
	struct marking *m = arg;
	const uint8_t *k = key.p;
	struct chunk_record c;
	struct chunk_id id;

	if (m->keys++ % PROGRESS_KEYS == 0 && !step(m->progress, m->keys, 0))
		return VS_ERR_INTR;
	if (key_references(key, value, &id))
		return tally_add(m->tally, (struct tally_item){.id = id.index,
							       .sub = id.data_off,
							       .count = 1});
	if (k[0] != KEY_CHUNK || key.len != 13 || chunk_decode(value, &c))
		return VS_OK;
	return tally_add(m->tally, (struct tally_item){.id = key_id(key),
						       .sub = get_be32(k + 9),
						       .count = -(int64_t)c.refs});
}

static enum vs_err mark_all(void *arg, struct tally *t)
{
	static const enum key_kind kinds[] = {KEY_CHUNK, KEY_EXTENT, KEY_XATTR, KEY_KV,
					      KEY_VERSION};
	struct marking *m = arg;
	enum vs_err err = VS_OK;

	m->tally = t;
	for (size_t i = 0; i < sizeof kinds / sizeof *kinds && !err; i++)
		err = store_walk_kind(m->s, m->pin, kinds[i], mark_pair, m);
	return err;
}

enum vs_err store_check_refs(struct store *s, const struct store_pin *pin,
			     const struct vs_progress *p,
			     enum vs_err (*each)(void *arg, const struct tally_item *sum),
			     void *arg)
{
	struct marking m = {.s = s, .pin = pin, .progress = p};
	struct tally t = {.source = mark_all, .arg = &m, .nonzero = true};

	return tally_each(&t, each, arg);
}

struct sweeping {
	struct store *s;
	struct store_pin *pin;
	struct store_gc_result *out;
};

/* Free a chunk that nothing referred to in the pinned state, if its count is unchanged. */
static enum vs_err sweep_one(void *arg, const struct tally_item *sum)
{
	struct sweeping *w = arg;
	struct chunk_record c = {.refs = 0};
	struct key_pair record;
	struct txn_result res;
	struct key k;
	struct txn t;
	enum vs_err err;

	key_chunk(&k, sum->id, sum->sub);
	err = store_find(w->s, w->pin, &k, &record);
	if (!err)
		err = chunk_decode(pair_value(&record), &c);
	w->out->leaked_chunks += !err;
	if (err || c.refs != -sum->count)
		return err == VS_ERR_NOENT ? VS_OK : err;
	txn_init(&t);
	t.use_reserve = true;
	txn_if_value(&t, &k, bytes_of(record.value + CHUNK_LOCAL, record.len - CHUNK_LOCAL));
	txn_ref(&t, &k, -(int32_t)c.refs);
	err = store_propose(w->s, &t, &res);
	txn_fini(&t);
	w->out->chunks_freed += !err;
	w->out->bytes_freed += err ? 0 : c.len;
	return err == VS_ERR_COND ? VS_OK : err;
}

static enum vs_err mark_and_sweep(struct store *s, const struct vs_progress *p,
				  struct store_gc_result *out)
{
	struct sweeping w = {.s = s, .out = out};
	enum vs_err err = store_pin_keys(s, &w.pin);

	if (err)
		return err;
	err = store_check_refs(s, w.pin, p, sweep_one, &w);
	store_unpin(s, w.pin);
	return err;
}

enum vs_err store_gc(struct store *s, const struct vs_progress *p, struct store_gc_result *out)
{
	uint64_t cleaned = 1, done = 0;
	struct store_stats before, after;
	bool more = true;
	enum vs_err err = VS_OK;

	memset(out, 0, sizeof *out);
	store_stats(s, &before);
	while (!err && more) {
		err = collect_step(s, &more, &out->contents, &out->bytes_freed);
		done++;
		if (!err && !step(p, done, done + 1))
			err = VS_ERR_INTR;
	}
	store_stats(s, &after);
	if (before.live_bytes > after.live_bytes + out->bytes_freed) /* by pruning */
		out->bytes_freed = before.live_bytes - after.live_bytes;
	if (before.chunks > after.chunks)
		out->chunks_freed = before.chunks - after.chunks;
	if (!err)
		err = mark_and_sweep(s, p, out);
	while (!err && cleaned) {
		err = store_checkpoint(s, NULL);
		cleaned = out->segments_cleaned;
		if (!err)
			err = reclaim_tree(s, true, &more);
		if (!err)
			err = cleaner_run(s, p, out);
		/* on a full disk cleaning ends here; what was collected stays collected */
		if (err == VS_ERR_NOSPC)
			err = VS_OK;
		cleaned = out->segments_cleaned - cleaned;
		done++;
		if (!err && !step(p, done, done + 1))
			err = VS_ERR_INTR;
	}
	return err;
}
