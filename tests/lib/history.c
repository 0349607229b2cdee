#include "tests/lib/history.h"

#include "engine/base/assert.h"

#include <stdio.h>
#include <stdlib.h>

static int compare(uint64_t a, uint64_t b)
{
	return (a > b) - (a < b);
}

/* By register, then value; the write first. */
static int by_value(const void *x, const void *y)
{
	const struct history_op *a = x, *b = y;
	int c = compare(a->reg, b->reg);

	if (!c)
		c = compare(a->value, b->value);
	return c ? c : (int)b->write - (int)a->write;
}

static bool step(void *state, const void *call)
{
	const struct history_op *o = call;
	uint64_t *value = state;

	if (o->write)
		*value = o->value;
	return *value == o->value;
}

/* ops are those of one register, sorted. */
static bool check_register(const struct history_op *ops, size_t count, char why[HISTORY_WHY])
{
	struct linear_op *calls = calloc(count, sizeof *calls);
	enum linear_verdict verdict;
	uint32_t used = 0, stuck = 0;
	uint64_t value = 0;

	vs_assert(calls);
	for (const struct history_op *o = ops; o < ops + count; o++) {
		const bool is_read = o + 1 < ops + count && o[1].value == o->value;

		/* A failed write that nobody has read need never have happened. */
		if (o->end != HISTORY_UNKNOWN || is_read)
			calls[used++] = (struct linear_op){o, o->begin, o->end, !o->write};
	}
	verdict = linear_check(step, &value, sizeof value, calls, used, &stuck);
	if (verdict != LINEAR_YES) {
		const struct history_op *o = calls[stuck].call;

		snprintf(
			why, HISTORY_WHY,
			"register %u: %s the %s of %llx by client %u from %llu to %llu, after %llx",
			o->reg, verdict == LINEAR_NO ? "nothing explains" : "too long to explain",
			o->write ? "write" : "read", (unsigned long long)o->value, o->client,
			(unsigned long long)o->begin, (unsigned long long)o->end,
			(unsigned long long)value);
	}
	free(calls);
	return verdict == LINEAR_YES;
}

bool history_check(struct history_op *ops, size_t count, char why[HISTORY_WHY])
{
	qsort(ops, count, sizeof *ops, by_value);
	for (size_t first = 0, end = 0; first < count; first = end) {
		while (end < count && ops[end].reg == ops[first].reg)
			end++;
		if (!check_register(ops + first, end - first, why))
			return false;
	}
	return true;
}
