/*
 * history: what clients saw of registers, and whether one order explains it.
 *
 * A register holds one value; each write has a value of its own, and 0 was
 * there before.  This is the model of a register for linear.h, which looks for the order (P4).
 *
 * Thread rule: one owner.
 */
#ifndef VS_TESTS_HISTORY_H
#define VS_TESTS_HISTORY_H

#include "tests/lib/linear.h"

/* The end of a write that failed: it may happen later, or never. */
#define HISTORY_UNKNOWN LINEAR_NO_ANSWER
#define HISTORY_WHY 256u

struct history_op {
	uint32_t reg, client;
	bool write;
	uint64_t value;
	uint64_t begin, end; /* in any unit, of one clock, from 1 */
};

/* Sorts ops.  False: why says what cannot be. */
bool history_check(struct history_op *ops, size_t count, char why[HISTORY_WHY]);

#endif
