/* The monitor of a node; see node_int.h. */
#include "consensus/node/node_int.h"

#include "engine/base/assert.h"

#include <stdarg.h>
#include <stdio.h>

#define TIMEOUT_MS 30000u
#define ABSENT_MS 600000u
#define MARK_MS 10000u

static void for_each_cond(struct node_conds *c, void (*each)(struct cond *cond))
{
	each(&c->write);
	each(&c->apply);
	each(&c->progress);
	each(&c->slot_free);
	each(&c->reply);
	each(&c->transfer);
	each(&c->report);
	each(&c->active);
	for (uint32_t i = 0; i < NODE_PROPOSAL_SLOTS; i++)
		each(&c->outcome[i]);
}

void node_monitor_init(struct node *n, const struct node_config *config)
{
	n->cfg = *config;
	n->cfg.timeout_ms = config->timeout_ms ? config->timeout_ms : TIMEOUT_MS;
	n->cfg.absent_ms = config->absent_ms ? config->absent_ms : ABSENT_MS;
	n->cfg.mark_ms = config->mark_ms ? config->mark_ms : MARK_MS;
	n->store = config->store;
	mutex_init(&n->mutex);
	for_each_cond(&n->cond, cond_init);
}

void node_monitor_fini(struct node *n)
{
	for_each_cond(&n->cond, cond_fini);
	mutex_fini(&n->mutex);
}

uint64_t node_now(struct node *n)
{
	uint64_t ms = n->cfg.env->ops->now_mono_ns(n->cfg.env) / 1000000 + 1;

	n->now_ms = run_clock_read(&n->clock, ms, 4 * NODE_TICK_MS);
	return n->now_ms;
}

bool node_pause(struct node *n, struct cond *cond, uint64_t until_ms)
{
	uint64_t now = node_now(n);

	if (now >= until_ms)
		return false;
	(void)cond_wait_ms(cond, &n->mutex, (uint32_t)(until_ms - now));
	return true;
}

void node_sleep(struct node *n, uint32_t ms)
{
	uint64_t until;

	mutex_lock(&n->mutex);
	until = node_now(n) + ms;
	while (!node_has_ended(n) && node_pause(n, &n->cond.reply, until))
		;
	mutex_unlock(&n->mutex);
}

bool node_sleep_while_idle(struct node *n, uint32_t ms)
{
	bool is_idle;

	mutex_lock(&n->mutex);
	is_idle = n->is_idle && !node_has_ended(n);
	if (is_idle)
		(void)cond_wait_ms(&n->cond.active, &n->mutex, ms);
	mutex_unlock(&n->mutex);
	return is_idle;
}

void node_note_activity(struct node *n)
{
	n->active_ms = n->now_ms;
	if (n->is_idle)
		cond_broadcast(&n->cond.active);
	n->is_idle = false;
}

void node_wake_all(struct node *n)
{
	for_each_cond(&n->cond, cond_broadcast);
}

void node_fail(struct node *n, enum vs_err err)
{
	vs_assert(err != VS_OK);
	if (node_has_ended(n))
		return;
	n->failed = replog_stop_cause(n->store, err);
	node_wake_all(n);
	if (n->cfg.failed)
		n->cfg.failed(n->cfg.arg, n->failed);
}

void node_notify(struct node *n, enum node_news what, const char *format, ...)
{
	char text[256];
	va_list ap;

	if (!n->cfg.news)
		return;
	va_start(ap, format);
	vsnprintf(text, sizeof text, format, ap);
	va_end(ap);
	n->cfg.news(n->cfg.arg, what, text);
}

void node_suspend(struct node *n, uint64_t index)
{
	if (!n->suspect)
		node_notify(n, NODE_NEWS_DIVERGED,
			    "the state at index %llu differs from the leader's: this node stops "
			    "serving until a majority decides",
			    (unsigned long long)index);
	n->suspect = true;
}

void node_resume(struct node *n)
{
	if (!n->suspect)
		return;
	n->suspect = false;
	cond_broadcast(&n->cond.progress);
	cond_broadcast(&n->cond.slot_free);
	node_notify(n, NODE_NEWS_DIVERGED, "a majority confirms this node's state: serving again");
}
