/*
 * caller: the process whose request the current thread serves.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_FS_CALLER_H
#define VS_FS_CALLER_H

#include <stdbool.h>
#include <stdint.h>

/* Whether the request is read-ahead for a process that has ended. */
bool caller_has_ended(void);
/* 0 if this thread may wait for the bucket; otherwise the age of its request (tier_queue.h). */
uint32_t caller_nonblock_ms(void);

#endif
