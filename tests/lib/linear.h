/*
 * linear: is there an order of operations that explains what each of them gave?
 * Each happens at one moment between its call and its answer; one without an
 * answer happens later, too, or never (Wing and Gong 1993, with the memory of
 * Lowe 2017).
 *
 * Thread rule: one owner.
 */
#ifndef VS_TESTS_LINEAR_H
#define VS_TESTS_LINEAR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LINEAR_NO_ANSWER UINT64_MAX

struct linear_op {
	const void *call;    /* for the model: what was asked, and the answer */
	uint64_t begin, end; /* of one clock; the end may be LINEAR_NO_ANSWER */
	bool only_reads;
};

/*
 * The model, whose states are copied and compared as bytes.  False: the call cannot have given its
 * answer in this state, which is undefined then.
 */
typedef bool linear_step_fn(void *state, const void *call);

enum linear_verdict {
	LINEAR_YES,
	LINEAR_NO,
	LINEAR_TOO_LONG, /* to find out: not a pass */
};

/*
 * `state` is that before the operations.  LINEAR_YES: it becomes one that they may have led to.
 * Else *stuck is an operation that the best attempt could not explain, and `state` what it met.
 */
enum linear_verdict linear_check(linear_step_fn *step, void *state, size_t state_len,
				 const struct linear_op *ops, uint32_t count, uint32_t *stuck);

#endif
