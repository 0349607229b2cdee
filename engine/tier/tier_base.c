/* What all parts of the tier use: time, events, and transactions on its replicated state. */
#include "engine/tier/tier_int.h"

#include <stdarg.h>
#include <stdio.h>

uint64_t tier_now_ms(void)
{
	struct timespec now = {0, 0};

	clock_gettime(CLOCK_MONOTONIC, &now);
	return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1000000;
}

bool tier_sleep(struct tier *t, uint32_t ms)
{
	mutex_lock(&t->mutex);
	if (!t->stop && ms)
		(void)cond_wait_ms(&t->stopping, &t->mutex, ms);
	mutex_unlock(&t->mutex);
	return !t->stop;
}

bool tier_interrupted(const struct tier *t)
{
	return t->config.interrupted && t->config.interrupted();
}

uint64_t tier_random(struct tier *t)
{
	uint64_t n = 0;

	while (!n)
		t->store->env->ops->random(t->store->env, &n, sizeof n);
	return n;
}

void tier_log(struct tier *t, enum tier_event kind, const char *format, ...)
{
	char text[1024];
	va_list ap;

	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	if (t->config.event)
		t->config.event(t->config.arg, kind, text);
}

enum vs_err tier_commit(struct tier *t, struct txn *txn, const struct tier_state *old,
			const struct tier_state *next)
{
	struct txn_result result;
	enum vs_err err;

	vs_assert(!t->config.passive);
	txn->use_reserve = true; /* uploading is what frees a full disk */
	tier_state_txn(txn, old, next);
	err = store_propose(t->store, txn, &result);
	txn_fini(txn);
	/* What is done to the bucket next cannot be undone by a power loss. */
	return err ? err : store_sync(t->store, result.index);
}

enum vs_err tier_change(struct tier *t, const struct tier_state *old, const struct tier_state *next)
{
	struct txn txn;

	txn_init(&txn);
	return tier_commit(t, &txn, old, next);
}
