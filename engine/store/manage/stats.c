/* store_stats: the statistics of all parts. */
#include "engine/store/space/space.h"
#include "engine/store/state/checkpoint.h"
#include "engine/store/state/integrity.h"
#include "engine/store/state/replog_table.h"
#include "engine/store/state/state.h"
#include "engine/store/state/tier_hooks.h"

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
	out->mended_chunks = integrity_total(s, INTEGRITY_REPAIRED_CHUNK);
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
