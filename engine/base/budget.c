#include "engine/base/budget.h"

#define FIRST_POLL_MS 2u /* releasing takes no lock, and wakes nobody */
#define CANCEL_POLL_MS 100u

struct budget_waiter {
	struct budget_waiter *next;
	struct cond turn;
};

void budget_init(struct budget *b, uint64_t limit_bytes)
{
	vs_assert(limit_bytes);
	*b = (struct budget){.limit_bytes = limit_bytes};
	mutex_init(&b->mutex);
}

void budget_fini(struct budget *b)
{
	vs_assert(!b->first);
	mutex_fini(&b->mutex);
}

/* The pointer to w in the queue; for NULL, the end of the queue. */
static struct budget_waiter **link_to(struct budget *b, const struct budget_waiter *w)
	REQUIRES(b->mutex)
{
	struct budget_waiter **at = &b->first;

	while (*at && *at != w)
		at = &(*at)->next;
	return at;
}

bool budget_take(struct budget *b, uint64_t bytes, const struct vs_cancel *cancel)
{
	struct budget_waiter self = {.next = NULL};
	bool admitted;

	cond_init(&self.turn);
	mutex_lock(&b->mutex);
	*link_to(b, NULL) = &self;
	for (;;) {
		admitted = b->first == &self && b->used_bytes < b->limit_bytes;
		if (admitted || cancel->wanted(cancel->arg))
			break;
		(void)cond_wait_ms(&self.turn, &b->mutex,
				   b->first == &self ? FIRST_POLL_MS : CANCEL_POLL_MS);
	}
	if (admitted)
		b->used_bytes += bytes;
	*link_to(b, &self) = self.next;
	if (b->first)
		cond_signal(&b->first->turn);
	mutex_unlock(&b->mutex);
	cond_fini(&self.turn);
	return admitted;
}

void budget_release(struct budget *b, uint64_t bytes)
{
	vs_assert(b->used_bytes >= bytes);
	b->used_bytes -= bytes;
}
