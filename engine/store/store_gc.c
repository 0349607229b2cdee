/*
 * Maintenance steps, collection on request, and mark and sweep of chunks.
 *
 * References of chunks are counted, so garbage is normally freed by the
 * transaction that drops the last one.  Mark and sweep checks that count
 * against what really refers to chunks, over a pinned root, and frees chunks
 * that nobody refers to (F85).
 */
#include "engine/store/space_int.h"

#include "engine/base/assert.h"

#define PROGRESS_KEYS 65536u

void store_prepare(struct store *s)
{
	enum vs_err err = VS_OK;

	if (!atomic_load(&s->stopped) && log_wants_prepare(s->log))
		err = log_prepare(s->log);
	store_judge(s, err);
}

void store_set_collector(struct store *s, store_collect_fn fn)
{
	s->collect = fn;
}

static uint64_t live_bytes(struct store *s)
{
	uint64_t bytes;

	rwlock_rdlock(&s->lock);
	bytes = s->counters.live_bytes;
	rwlock_unlock(&s->lock);
	return bytes;
}

static enum vs_err run_collector(struct store *s, bool *more, uint64_t *contents, uint64_t *bytes)
{
	uint64_t before = live_bytes(s), after;
	enum vs_err err = s->collect(&s->keyspace, more, contents);

	after = live_bytes(s);
	if (!err && *more && before > after)
		*bytes += before - after;
	return err;
}

enum vs_err store_collect_step(struct store *s, bool *more, uint64_t *contents, uint64_t *bytes)
{
	bool pruning;
	enum vs_err err = snapshot_prune_step(s, &pruning);

	*more = false;
	if (!err && s->collect)
		err = run_collector(s, more, contents, bytes);
	*more |= pruning;
	/* On a full disk, pruning makes the room that collecting needs. */
	return pruning && err == VS_ERR_NOSPC ? VS_OK : err;
}

void store_set_leader(struct store *s, bool leads)
{
	atomic_store(&s->follows, !leads);
}

/*
 * A store of its own cleans for the proposal that finds no room.  A member cannot refuse
 * what the group ordered, so it cleans ahead: when most of its room is garbage.
 */
static bool cleans_ahead(struct store *s)
{
	struct store_space space;

	return s->replog && !store_space(s, &space) && space.ready_bytes < space.sure_bytes / 2;
}

bool store_maintain(struct store *s)
{
	uint64_t contents = 0, bytes = 0, cleaned = 0, moved = 0;
	bool more = false;
	enum vs_err err = VS_OK;

	if (atomic_load(&s->stopped))
		return false;
	store_prepare(s);
	if (store_ckpt_due(s))
		err = store_checkpoint(s, NULL);
	if (!err && !atomic_load(&s->follows))
		err = store_collect_step(s, &more, &contents, &bytes);
	if (err == VS_ERR_NOSPC) /* the next steps may make room */
		err = VS_OK;
	if (!err && cleans_ahead(s))
		more |= store_judge(s, store_relieve(s)) == VS_OK;
	if (!err && !more)
		err = store_shrink_tree(s, false, &more);
	if (!err && !more)
		err = store_clean_step(s, false, &cleaned, &moved);
	store_judge(s, err);
	return !err && (more || cleaned);
}

/* --- mark and sweep --- */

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
		err = store_collect_step(s, &more, &out->contents, &out->bytes_freed);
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
			err = store_shrink_tree(s, true, &more);
		if (!err)
			err = store_clean_all(s, p, out);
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
