/*
 * async_call: a call that may block on the kernel for long, made by a thread of its own.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_ASYNC_CALL_H
#define VS_FS_ASYNC_CALL_H

#include "engine/base/callback.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define ASYNC_CALL_FOREVER UINT32_MAX

enum async_call_result {
	ASYNC_CALL_FALSE,
	ASYNC_CALL_TRUE,
	ASYNC_CALL_RUNNING,
	ASYNC_CALL_NOT_RUN
};

/*
 * Call run with a copy of the len bytes at arg, and wait up to wait_ms for its result.  Unless that
 * is 0, it counts from the start of the call, so that a late thread is not taken for a blocked one.
 * With `cancel`, wait again and again until that is wanted.
 */
enum async_call_result async_call_run(bool (*run)(const void *arg), const void *arg, size_t len,
				      uint32_t wait_ms, const struct vs_cancel *cancel);

#endif
