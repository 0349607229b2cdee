#include "tools/s3/server/admission.h"

#include "engine/base/assert.h"

#include <stdatomic.h>

static void pool_init(struct admission_pool *p, uint32_t requests_max, uint64_t memory_bytes)
{
	p->requests_max = requests_max;
	atomic_init(&p->requests, 0);
	budget_init(&p->memory, memory_bytes);
}

void admission_init(struct admission *a, uint32_t requests_max, uint64_t memory_bytes)
{
	vs_assert(requests_max);
	pool_init(&a->all, requests_max, memory_bytes);
	pool_init(&a->anonymous, requests_max > 1 ? requests_max * 3 / 4 : 1, memory_bytes / 4 * 3);
}

void admission_fini(struct admission *a)
{
	budget_fini(&a->all.memory);
	budget_fini(&a->anonymous.memory);
}

static bool pool_enter(struct admission_pool *p)
{
	uint32_t count = atomic_load(&p->requests);

	while (count < p->requests_max)
		if (atomic_compare_exchange_weak(&p->requests, &count, count + 1))
			return true;
	return false;
}

bool admission_enter(struct admission *a, bool is_anonymous, struct admission_ticket *out)
{
	vs_assert(!out->is_valid);
	if (is_anonymous && !pool_enter(&a->anonymous))
		return false;
	if (!pool_enter(&a->all)) {
		atomic_fetch_sub(&a->anonymous.requests, is_anonymous);
		return false;
	}
	*out = (struct admission_ticket){.is_valid = true, .is_anonymous = is_anonymous};
	return true;
}

bool admission_take_memory(struct admission *a, struct admission_ticket *t, uint64_t bytes,
			   const struct vs_cancel *cancel)
{
	vs_assert(t->is_valid && !t->bytes);
	if (t->is_anonymous && !budget_take(&a->anonymous.memory, bytes, cancel))
		return false;
	if (!budget_take(&a->all.memory, bytes, cancel)) {
		if (t->is_anonymous)
			budget_release(&a->anonymous.memory, bytes);
		return false;
	}
	t->bytes = bytes;
	return true;
}

void admission_keep_memory(struct admission *a, struct admission_ticket *t, uint64_t bytes)
{
	if (t->bytes <= bytes)
		return;
	budget_release(&a->all.memory, t->bytes - bytes);
	if (t->is_anonymous)
		budget_release(&a->anonymous.memory, t->bytes - bytes);
	t->bytes = bytes;
}

void admission_leave(struct admission *a, struct admission_ticket *t)
{
	admission_keep_memory(a, t, 0);
	atomic_fetch_sub(&a->all.requests, t->is_valid);
	atomic_fetch_sub(&a->anonymous.requests, t->is_anonymous);
	*t = (struct admission_ticket){.is_valid = false};
}
