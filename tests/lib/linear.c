/*
 * Depth first: of the operations that may be next, those with the earliest answer
 * are tried first, and those without an answer last.  What was tried once with the same
 * operations behind it and the same state is not tried again.
 */
#include "tests/lib/linear.h"

#include "engine/base/assert.h"
#include "engine/base/checksum.h"

#include <stdlib.h>
#include <string.h>

#define SLOTS_MIN (1u << 11) /* of the memory; a search that fills it begins again with more */
#define SLOTS_MAX (1u << 23)

struct search {
	linear_step_fn *step;
	const struct linear_op *ops;
	uint32_t count, answered;
	uint32_t *order; /* of ops, by their answers; "place" is an index into this */
	size_t state_len;
	uint8_t *now;         /* the model's state, followed by `done` */
	uint8_t *done;        /* by place */
	uint32_t *taken;      /* the places of the steps so far */
	uint8_t *before;      /* the state before each step */
	uint32_t depth, left; /* left: operations with an answer still to come */
	uint64_t *seen;
	uint32_t slots, tried;
};

static const struct linear_op *op_at(const struct search *s, uint32_t at)
{
	return &s->ops[s->order[at]];
}

/* The place of the operation whose answer is the next one to be explained. */
static uint32_t next_answer(const struct search *s)
{
	const uint8_t *open = memchr(s->done, 0, s->answered);

	vs_assert(open);
	return (uint32_t)(open - s->done);
}

/* False: this was tried before. */
static bool is_new(struct search *s)
{
	uint64_t h = checksum_xxh3(s->now, s->state_len + s->count) | 1;
	uint32_t at = (uint32_t)(h >> 40) % s->slots;

	while (s->seen[at] && s->seen[at] != h)
		at = (at + 1) % s->slots;
	if (s->seen[at])
		return false;
	s->seen[at] = h;
	s->tried++;
	return true;
}

/* Go on with the first operation from place `at` on that may be next; false: there is none. */
static bool go_on(struct search *s, uint32_t at)
{
	const uint32_t first = next_answer(s);
	uint8_t *before = s->before + s->depth * s->state_len;

	memcpy(before, s->now, s->state_len);
	for (at = at > first ? at : first; at < s->count; at++) {
		const struct linear_op *o = op_at(s, at);

		if (s->done[at] || o->begin > op_at(s, first)->end)
			continue;
		if (s->step(s->now, o->call)) {
			s->done[at] = 1;
			if (is_new(s)) {
				s->taken[s->depth++] = at;
				s->left -= at < s->answered;
				return true;
			}
			s->done[at] = 0;
		}
		memcpy(s->now, before, s->state_len);
	}
	return false;
}

static uint32_t go_back(struct search *s)
{
	const uint32_t at = s->taken[--s->depth];

	memcpy(s->now, s->before + s->depth * s->state_len, s->state_len);
	s->done[at] = 0;
	s->left += at < s->answered;
	/* An order that has this read later would also work with it here. */
	return op_at(s, at)->only_reads ? s->count : at + 1;
}

static enum linear_verdict look(struct search *s, void *best, uint32_t *stuck)
{
	uint32_t at = 0, least = UINT32_MAX;

	for (;;) {
		if (s->left < least) {
			least = s->left;
			memcpy(best, s->now, s->state_len);
			if (!least)
				return LINEAR_YES;
			*stuck = s->order[next_answer(s)];
		}
		if (s->tried > s->slots / 2)
			return LINEAR_TOO_LONG;
		if (go_on(s, at))
			at = 0;
		else if (s->depth)
			at = go_back(s);
		else
			return LINEAR_NO;
	}
}

static const struct linear_op *sorted; /* for qsort */

static int by_answer(const void *a, const void *b)
{
	const struct linear_op *x = &sorted[*(const uint32_t *)a],
			       *y = &sorted[*(const uint32_t *)b];

	if (x->end != y->end)
		return x->end < y->end ? -1 : 1;
	return x->begin < y->begin ? -1 : x->begin > y->begin;
}

enum linear_verdict linear_check(linear_step_fn *step, void *state, size_t state_len,
				 const struct linear_op *ops, uint32_t count, uint32_t *stuck)
{
	struct search s = {.step = step, .ops = ops, .count = count, .state_len = state_len};
	enum linear_verdict verdict = LINEAR_TOO_LONG;

	s.order = calloc(count + 1, sizeof *s.order);
	s.taken = calloc(count + 1, sizeof *s.taken);
	s.before = calloc(count + 1, state_len);
	s.now = calloc(1, state_len + count);
	vs_assert(s.order && s.taken && s.before && s.now);
	s.done = s.now + state_len;
	for (uint32_t i = 0; i < count; i++) {
		s.order[i] = i;
		s.answered += ops[i].end != LINEAR_NO_ANSWER;
	}
	s.left = s.answered;
	sorted = ops;
	qsort(s.order, count, sizeof *s.order, by_answer);
	memcpy(s.now, state, state_len);
	for (s.slots = SLOTS_MIN; verdict == LINEAR_TOO_LONG && s.slots <= SLOTS_MAX;
	     s.slots *= 16) {
		while (s.depth)
			(void)go_back(&s);
		s.tried = 0;
		s.seen = calloc(s.slots, sizeof *s.seen);
		vs_assert(s.seen);
		verdict = look(&s, state, stuck);
		free(s.seen);
	}
	free(s.order);
	free(s.taken);
	free(s.before);
	free(s.now);
	return verdict;
}
