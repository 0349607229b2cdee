/* The commands flush, warm and evict. */
#include "engine/base/array.h"
#include "engine/base/clock.h"
#include "engine/object/object_versions.h"
#include "engine/tier/tier_deferred_int.h"

#include <stdlib.h>
#include <sys/stat.h>

#define PROOF_SLOTS 1024u
#define PROOF_MS 600000u

static enum vs_err first_chunk(void *index, struct chunk_id id, const struct chunk_record *c)
{
	(void)c;
	*(uint64_t *)index = id.index;
	return VS_ERR_END;
}

/* Until the leader's next marker, an image of its disk could take the new packs for garbage. */
static enum vs_err await_marker(struct tier *t, const struct vs_progress *p, uint64_t total)
{
	uint64_t start_ms = clock_mono_ms(), newest = 0;
	enum vs_err err = tier_number_or_zero(t->store, TIER_NEWEST, 0, &newest);

	while (!err && newest && newest >= t->marked_epoch && !t->store->follows && !t->read_only &&
	       store_tier_active(t->store, NULL)) {
		if (tier_has_waited_too_long(t, start_ms))
			return VS_ERR_TIER_DOWN;
		if (!p->step(p->arg, total, total) || !tier_sleep(t, TIER_POLL_MS))
			return VS_ERR_INTR;
	}
	return err;
}

/* A refusal may be out of date, so have the leader try again. */
static enum vs_err flush_deferred(struct tier *t, struct chunk_id end, const struct vs_progress *p,
				  uint64_t total)
{
	const uint64_t start_ms = clock_mono_ms();
	uint64_t asked = 0, answered = 0;
	enum vs_err err = tier_check_deferred(t, (struct chunk_id){0, 0}, end);

	if (err != VS_ERR_TIER_REFUSED || t->read_only)
		return err;
	err = tier_number_or_zero(t->store, TIER_RETRY, RETRY_ASKED, &asked);
	if (!err)
		err = tier_commit_number(t, NULL, TIER_RETRY, RETRY_ASKED, ++asked);
	while (!err && answered < asked) {
		const uint64_t moved_ms = t->progress_ms;

		if (clock_mono_ms() - (moved_ms > start_ms ? moved_ms : start_ms) >
		    t->config.timeout_ms)
			break;
		if (!p->step(p->arg, total, total) || !tier_sleep(t, TIER_POLL_MS))
			return VS_ERR_INTR;
		err = tier_number_or_zero(t->store, TIER_RETRY, RETRY_ANSWERED, &answered);
	}
	return err ? err : tier_check_deferred(t, (struct chunk_id){0, 0}, end);
}

enum vs_err tier_flush(struct tier *t, const struct vs_progress *p)
{
	uint64_t last = store_last_index(t->store), reached = 0, reached_ms = 0, total = 0;

	for (;;) {
		uint64_t first = UINT64_MAX, left;
		struct tier_state st;
		enum vs_err err = tier_state_get(t->store, NULL, &st);

		if (!err && st.mode != TIER_ACTIVE)
			err = VS_ERR_NOTSUP;
		if (!err)
			err = tier_require_keys(&st, t->config.keys, NULL);
		if (!err)
			err = tier_walk_chunks(t, st.next, first_chunk, &first);
		if (!err && first > last && reached)
			err = await_marker(t, p, total);
		if (err || first > last)
			return err ? err : flush_deferred(t, st.next, p, total);
		if (t->read_only)
			return VS_ERR_ROFS;
		if (first != reached) {
			reached = first;
			reached_ms = clock_mono_ms();
		}
		if (t->progress_ms > reached_ms)
			reached_ms = t->progress_ms;
		if (tier_has_waited_too_long(t, reached_ms))
			return VS_ERR_TIER_DOWN;
		t->hurry = true;
		left = tier_pending_bytes(t, &st);
		total = left > total ? left : total;
		if (!p->step(p->arg, total - left, total) || !tier_sleep(t, TIER_POLL_MS))
			return VS_ERR_INTR;
	}
}

struct tier_proof {
	uint64_t nonce, until_ms;
	bool holds;
};

/* A walk over the chunks of a tree of files. */
struct visit {
	struct tier *t;
	const struct vs_progress *progress;
	enum vs_err (*each)(struct visit *v, struct chunk_id id); /* NULL: add up the sizes */
	uint64_t done, total, bytes;
	uint64_t *directories; /* still to be visited */
	size_t count, cap;
	struct tier_proof proof[PROOF_SLOTS]; /* by the nonce of the pack */
	enum vs_err skipped; /* why a chunk was left as it is; reported at the end */
};

static enum vs_err report(const struct visit *v)
{
	return v->progress->step(v->progress->arg, v->done, v->total) ? VS_OK : VS_ERR_INTR;
}

static enum vs_err visit_extent(void *arg, struct bytes key, struct bytes value)
{
	struct visit *v = arg;
	struct object_extent e;
	enum vs_err err = object_extent_decode(key, value, &e);

	if (err)
		return err;
	err = v->each(v, (struct chunk_id){e.index, e.data_off});
	v->done += e.end - e.start;
	return err && err != VS_ERR_NOENT ? err : report(v);
}

static enum vs_err push_directory(struct visit *v, uint64_t id)
{
	if (!array_reserve(v->directories, v->cap, v->count + 1))
		return VS_ERR_NOMEM;
	v->directories[v->count++] = id;
	return VS_OK;
}

/* A versioned bucket has its files below a hidden root. */
static enum vs_err push_versions(struct visit *v, uint64_t bucket)
{
	struct keyspace *keys = store_keyspace(v->t->store);
	char name[VERSIONS_TOP_LEN + 1];
	struct object_entry top;
	const enum vs_err err = object_lookup(keys, object_hidden_root_of(keys, bucket),
					      object_versions_name(bucket, name), &top);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return push_directory(v, top.object);
}

static enum vs_err visit_object(struct visit *v, uint64_t id)
{
	struct object_raw raw;
	struct object o;
	enum vs_err err = object_get(store_keyspace(v->t->store), id, &raw, &o);

	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	err = object_check_unversioned(store_keyspace(v->t->store), id, &o);
	if (err)
		return err == VS_ERR_NOTSUP ? push_versions(v, id) : err;
	if (S_ISDIR(o.mode))
		return push_directory(v, id);
	if (!S_ISREG(o.mode) || (o.flags & OBJECT_INLINE))
		return report(v);
	if (v->each)
		return store_walk_id(v->t->store, NULL, KEY_EXTENT, o.content, visit_extent, v);
	v->total += o.alloc_bytes;
	return report(v);
}

static enum vs_err visit_entry(void *arg, struct bytes key, struct bytes value)
{
	struct object_entry e;
	enum vs_err err = object_entry_decode(value, &e);

	(void)key;
	return err ? err : visit_object(arg, e.object);
}

static enum vs_err visit_tree(struct visit *v, uint64_t root)
{
	struct store *s = v->t->store;
	enum vs_err err = store_tier_active(s, NULL) ? visit_object(v, root) : VS_ERR_NOTSUP;

	while (!err && v->count)
		err = store_walk_id(s, NULL, KEY_ENTRY, v->directories[--v->count], visit_entry, v);
	free(v->directories);
	v->directories = NULL;
	v->count = v->cap = 0;
	return err;
}

static enum vs_err warm_chunk(struct visit *v, struct chunk_id id)
{
	uint8_t value[CHUNK_VALUE_MAX];
	struct chunk_record c;
	enum vs_err err = store_chunk_get(v->t->store, id.index, id.data_off, value, &c);

	if (err)
		return err;
	if (c.place.segment) {
		tier_cache_touch(v->t, c.place.segment);
		return VS_OK;
	}
	err = tier_fetch(v->t, id, c.len);
	v->bytes += err ? 0 : c.len;
	if ((err != VS_ERR_TIER_REFUSED && err != VS_ERR_CORRUPT_CHUNK) || bucket_is_down(v->t))
		return err;
	v->skipped = err;
	return VS_OK;
}

/* VS_ERR_BUSY: the bucket has lost the chunk's pack; _NOENT: it is in none; _COND: in another. */
static enum vs_err prove_chunk(struct visit *v, struct chunk_id id)
{
	struct pack_range range;
	struct tier_proof *proof;
	uint32_t off;
	enum vs_err err = pack_range_from(v->t->store, NULL, id, 0, &range);

	if (err || !pack_range_find(&range, id, &off))
		return err ? err : VS_ERR_NOENT;
	proof = &v->proof[range.pack.nonce % PROOF_SLOTS];
	if (proof->nonce == range.pack.nonce && clock_mono_ms() < proof->until_ms)
		return proof->holds ? VS_OK : VS_ERR_TIER_REFUSED;
	err = tier_prove_pack(v->t, &range.pack);
	if (!err || err == VS_ERR_TIER_REFUSED)
		*proof = (struct tier_proof){range.pack.nonce, clock_mono_ms() + PROOF_MS, !err};
	return err == VS_ERR_NOENT ? VS_ERR_BUSY : err;
}

static enum vs_err evict_chunk(struct visit *v, struct chunk_id id)
{
	enum vs_err err;

	if (store_chunk_is_evicted(v->t->store, id))
		return VS_OK;
	do
		err = tier_is_deferred(v->t, id) ? VS_ERR_TIER_REFUSED : prove_chunk(v, id);
	while (err == VS_ERR_COND);
	if (err != VS_ERR_TIER_REFUSED)
		return err ? err : tier_cache_evict_chunk(v->t, id, &v->bytes);
	v->skipped = err;
	return VS_OK;
}

enum vs_err tier_warm(struct tier *t, uint64_t object, const struct vs_progress *p, uint64_t *bytes)
{
	struct visit v = {.t = t, .progress = p};
	enum vs_err err = visit_tree(&v, object);

	v.each = warm_chunk;
	if (!err)
		err = v.total > tier_cache_capacity(t) ? VS_ERR_NOSPC : visit_tree(&v, object);
	*bytes += v.bytes;
	if (!err)
		err = store_checkpoint(t->store, NULL);
	return err ? err : v.skipped;
}

enum vs_err tier_evict(struct tier *t, uint64_t object, const struct vs_progress *p,
		       uint64_t *bytes)
{
	struct visit v = {.t = t, .progress = p};
	struct tier_state st;
	bool changed;
	enum vs_err err = visit_tree(&v, object);

	v.each = evict_chunk;
	downloads_drop(t->downloads);
	if (!err)
		err = tier_state_get(t->store, NULL, &st);
	if (!err)
		err = tier_probe(t, &st, &changed);
	if (!err)
		err = visit_tree(&v, object);
	*bytes += v.bytes;
	if (!err)
		err = store_checkpoint(t->store, NULL);
	return err ? err : v.skipped;
}
