/* stats: the statistics of all parts, and what they know about a chunk. */
#include "engine/store/read/read.h"
#include "engine/store/snapshot_catalog.h"
#include "engine/store/space/space.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/state/integrity.h"
#include "engine/store/state/replog_table.h"
#include "engine/store/state/state.h"
#include "engine/store/state/tier_hooks.h"
#include "engine/store/store_tier.h"

void store_stats(struct store *s, struct store_stats *out)
{
	uint64_t now = store_mono_ns(s), local;
	struct superblock_counters counters;

	memset(out, 0, sizeof *out);
	out->cluster_id = s->cluster_id;
	out->chunk_bytes = s->chunk_bytes;
	out->segment_bytes = s->segment_bytes;
	out->term = s->replog ? replog_hard_term(s->replog) : s->term;
	out->last_index = log_last_index(s->log);
	out->synced_index = log_synced_index(s->log);
	checkpoint_stats(s, out);
	out->corrupt_chunks = integrity_total(s, INTEGRITY_CORRUPT_CHUNK);
	out->known_damage = integrity_known(s);
	out->repaired_chunks = integrity_total(s, INTEGRITY_REPAIRED_CHUNK);
	out->uptime_ns = now - s->started_ns;
	out->stopped = atomic_load(&s->stopped);
	rwlock_rdlock(&s->lock);
	out->applied_index = state_applied(s);
	counters = state_counters(s);
	out->objects = counters.objects;
	out->keys = counters.keys;
	out->chunks = counters.chunks;
	out->live_bytes = counters.live_bytes;
	local = store_local_bytes(s);
	out->garbage_contents = counters.garbage_contents;
	out->state_hash = counters.state_hash;
	tree_stats(s->tree, &out->tree);
	rwlock_unlock(&s->lock);
	out->tree.corrupt_pages = integrity_total(s, INTEGRITY_CORRUPT_PAGE);
	log_stats(s->log, &out->log);
	log_sync_times(s->log, &out->log);
	out->garbage_bytes = space_garbage(s, &out->log, local);
	out->scrub = integrity_last_scrub(s);
}

struct store_churn store_churn(struct store *s)
{
	struct store_churn churn;

	rwlock_rdlock(&s->lock);
	churn = (struct store_churn){state_freed_bytes(s), state_dead_counter(s)};
	rwlock_unlock(&s->lock);
	return churn;
}

enum vs_err store_describe_chunks(struct store *s, struct chunk_status *chunks, uint32_t count)
{
	struct chunk_id damaged[STORE_DAMAGED_MAX];
	const uint32_t damaged_count = store_damaged_chunks(s, damaged);
	const bool has_unlisted_damage = store_damage(s).unlisted;
	/* In a shortage, the file system below may keep what is overwritten. */
	const bool is_pinned = store_data_is_pinned(s) || env_shortage(s->env);

	for (struct chunk_status *c = chunks; c < chunks + count; c++) {
		uint8_t value[CHUNK_VALUE_MAX];
		struct chunk_record record = {.len = 0};
		const enum vs_err err =
			store_chunk_get(s, c->id.index, c->id.data_off, value, &record);

		if (err && err != VS_ERR_NOENT)
			return err;
		*c = (struct chunk_status){c->id, record.len, record.refs,
					   is_pinned ? CHUNK_PINNED : 0};
		if (!record.place.segment && store_chunk_is_evicted(s, c->id))
			c->flags |= CHUNK_EVICTED;
		else if (has_unlisted_damage)
			c->flags |= CHUNK_DAMAGED;
		for (uint32_t n = 0; n < damaged_count; n++)
			c->flags |= chunk_id_cmp(damaged[n], c->id) ? 0 : CHUNK_DAMAGED;
	}
	return VS_OK;
}
