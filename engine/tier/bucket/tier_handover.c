/*
 * Only the leader uploads, so one that cannot reach the bucket hands over to a member that can.
 *
 * The leader commits a random request.  Each follower tries to write to the bucket, and commits
 * the same number if it could.  In an outage of the bucket nobody answers, and the leader stays.
 */
#include "engine/tier/tier_int.h"

#include <inttypes.h>
#include <stdio.h>

#define WAIT_DIVISOR 8u /* of the timeout, so that writers do not run into it */
/* A node that has handed over is no candidate for so many timeouts, or two would take turns. */
#define REST_TIMEOUTS 20u

static void transfer_if_answered(struct tier *t)
{
	uint32_t ids[TIER_MEMBERS_MAX];
	uint32_t count = t->group.members(t->group.arg, ids);
	const uint64_t request = t->handover.request;

	for (uint32_t i = 0; i < count; i++) {
		uint64_t answer;

		if (tier_number_get(t->store, TIER_HANDOVER, ids[i], &answer) || answer != request)
			continue;
		t->handover.request = 0;
		if (t->group.transfer(t->group.arg, ids[i]))
			continue;
		t->handover.rest_until_ns = store_mono_ns(t->store) + UINT64_C(1000000) *
									      REST_TIMEOUTS *
									      t->config.timeout_ms;
		tier_log(t, TIER_EVENT_INFO, "node %u now leads, because it can reach the bucket",
			 ids[i]);
		return;
	}
}

enum vs_err tier_handover_ask(struct tier *t, const struct tier_state *st)
{
	const uint64_t timeout_ns = t->config.timeout_ms * UINT64_C(1000000);
	struct tier_handover *h = &t->handover;
	uint64_t now = store_mono_ns(t->store), request;
	enum vs_err err;

	if (!t->group.transfer || t->store->follows || !bucket_hinders_uploads(t)) {
		h->request = h->ask_ns = 0;
		return VS_OK;
	}
	if (!h->ask_ns)
		h->ask_ns = now + timeout_ns / WAIT_DIVISOR;
	if (now < h->ask_ns) {
		if (h->request)
			transfer_if_answered(t);
		return VS_OK;
	}
	request = tier_random(t);
	err = tier_commit_number(t, st, TIER_HANDOVER, 0, request);
	if (!err) {
		h->request = request;
		h->ask_ns = now + timeout_ns;
	}
	return err;
}

enum vs_err tier_handover_answer(struct tier *t, const struct tier_state *st)
{
	struct tier_handover *h = &t->handover;
	char name[PACK_NAME_MAX];
	uint64_t request = 0;
	bool changed;
	enum vs_err err = tier_number_or_zero(t->store, TIER_HANDOVER, 0, &request);

	if (err || request == h->seen)
		return err;
	h->seen = request;
	if (!request || st->mode != TIER_ACTIVE || store_mono_ns(t->store) < h->rest_until_ns)
		return VS_OK;
	snprintf(name, sizeof name, "%016" PRIx64 "/probes/%" PRIu32, st->id, t->group.self);
	if (tier_probe(t, st, &changed) || bucket_put(t, name, bytes_of("\n", 1)))
		return VS_OK;
	(void)!bucket_remove(t, name); /* a leader can upload without that permission */
	return tier_commit_number(t, st, TIER_HANDOVER, t->group.self, request);
}
