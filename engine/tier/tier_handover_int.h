/*
 * tier_handover_int: passing the leadership to a member that can reach the bucket.
 *
 * Thread rule: the leader asks in the cache step, and a follower answers in the bucket step.
 */
#ifndef VS_ENGINE_TIER_HANDOVER_INT_H
#define VS_ENGINE_TIER_HANDOVER_INT_H

#include "engine/tier/tier.h"

struct tier_handover {
	uint64_t request,
		ask_ns; /* owned by the cache step: the open request, and the next one's time */
	uint64_t seen;  /* owned by the bucket step: the last request of a leader */
	_Atomic uint64_t rest_until_ns;
};

enum vs_err VS_MUST_USE tier_handover_ask(struct tier *t, const struct tier_state *st);
enum vs_err VS_MUST_USE tier_handover_answer(struct tier *t, const struct tier_state *st);

#endif
