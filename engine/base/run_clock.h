/*
 * run_clock: the time during which this process has been running.
 *
 * A monotonic clock goes on while a process is stopped or starved, or its machine is suspended.
 * That time says nothing about a disk or a peer, so timeouts that judge them use this clock.
 * Its owner reads it regularly, and a longer gap between two readings counts only in part.
 *
 * It can only be slower than real time, so it must not decide until when a lease may be used.
 *
 * Thread rule: pure.
 */
#ifndef VS_BASE_RUN_CLOCK_H
#define VS_BASE_RUN_CLOCK_H

#include <stdint.h>

/* Starts as all zero. */
struct run_clock {
	uint64_t mono_ms; /* at the last reading */
	uint64_t run_ms;
};

/* The time in milliseconds.  It never decreases, and advances by at most step_max_ms. */
static inline uint64_t run_clock_read(struct run_clock *c, uint64_t mono_ms, uint64_t step_max_ms)
{
	if (mono_ms > c->mono_ms) {
		uint64_t step_ms = mono_ms - c->mono_ms;

		c->run_ms += c->mono_ms && step_ms > step_max_ms ? step_max_ms : step_ms;
		c->mono_ms = mono_ms;
	}
	return c->run_ms;
}

#endif
