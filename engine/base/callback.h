/*
 * callback: how the caller of a long or asynchronous operation follows it, in every layer.
 *
 * Thread rule: the operation says from which thread it calls back.
 */
#ifndef VS_ENGINE_CALLBACK_H
#define VS_ENGINE_CALLBACK_H

#include "engine/base/err.h"

#include <stdbool.h>
#include <stdint.h>

struct vs_progress {
	/* done of total in any unit; returning false interrupts (VS_ERR_INTR) */
	bool (*step)(void *arg, uint64_t done, uint64_t total);
	void *arg;
};

/* Ends a wait with VS_ERR_INTR once wanted returns true. */
struct vs_cancel {
	bool (*wanted)(void *arg);
	void *arg;
};

/* A waiter for durability; embedded by the caller, untouched until done is called. */
struct sync_waiter {
	uint64_t index;
	void (*done)(struct sync_waiter *w, enum vs_err err);
	struct sync_waiter *next;
};

#endif
