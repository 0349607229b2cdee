#include "engine/store/write/collect.h"

#include "engine/store/snapshot_catalog.h"
#include "engine/store/state/state.h"

#include <stdlib.h>

struct collector {
	store_collect_fn step; /* or NULL; set before the first proposal */
};

struct collector *collector_new(void)
{
	return calloc(1, sizeof(struct collector));
}

void store_set_collector(struct store *s, store_collect_fn fn)
{
	s->collector->step = fn;
}

static uint64_t live_bytes(struct store *s)
{
	uint64_t bytes;

	rwlock_rdlock(&s->lock);
	bytes = state_counters(s).live_bytes;
	rwlock_unlock(&s->lock);
	return bytes;
}

static enum vs_err run_collector(struct store *s, bool *more, uint64_t *contents, uint64_t *bytes)
{
	uint64_t before = live_bytes(s), after;
	enum vs_err err = s->collector->step(&s->keyspace, more, contents);

	after = live_bytes(s);
	if (!err && *more && before > after)
		*bytes += before - after;
	return err;
}

enum vs_err collect_step(struct store *s, bool *more, uint64_t *contents, uint64_t *bytes)
{
	bool pruning;
	enum vs_err err = snapshot_prune_step(s, &pruning);

	*more = false;
	if (!err && s->collector->step)
		err = run_collector(s, more, contents, bytes);
	*more |= pruning;
	/* On a full disk, pruning makes the room that collecting needs. */
	return pruning && err == VS_ERR_NOSPC ? VS_OK : err;
}

enum vs_err collect_all(struct store *s)
{
	uint64_t contents = 0, bytes = 0;
	bool more = true;
	enum vs_err err = VS_OK;

	while (!err && more)
		err = collect_step(s, &more, &contents, &bytes);
	return err == VS_ERR_NOSPC ? VS_OK : err;
}
