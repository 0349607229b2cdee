/*
 * shutdown: keeps a stopping member from waiting for a majority that does not come.
 *
 * While the cluster has a leader, the last commits may take as long as they need.  After a few
 * seconds without one, or timeout_ms if that is longer, the guard stops the node, so that waiting
 * and later calls fail at once. None of them was acknowledged.
 *
 * Thread rule: between start and stop, nothing else may stop or free the node.
 */
#ifndef VS_TOOLS_SHUTDOWN_H
#define VS_TOOLS_SHUTDOWN_H

#include "consensus/node/node.h"

#include <pthread.h>
#include <stdatomic.h>

struct shutdown_guard {
	struct node *node; /* NULL: not running */
	uint32_t timeout_ms;
	pthread_t thread;
	atomic_bool done;
};

/* g is zeroed.  Does nothing if node is NULL or no thread can be created. */
void shutdown_guard_start(struct shutdown_guard *g, struct node *node, uint32_t timeout_ms);
void shutdown_guard_stop(struct shutdown_guard *g);

#endif
