/* diverge: make a store's state hash differ from that of the other replicas (F75). */
#ifndef VS_TESTS_DIVERGE_H
#define VS_TESTS_DIVERGE_H

#include "engine/store/state/state.h"

static inline void diverge(struct store *s)
{
	struct superblock_counters counters;
	struct backlog backlog;

	rwlock_wrlock(&s->lock);
	counters = state_counters(s);
	backlog = state_backlog(s);
	counters.state_hash ^= 1;
	state_restore(s, state_applied(s), counters);
	state_backlog_add(s, backlog);
	rwlock_unlock(&s->lock);
}

#endif
