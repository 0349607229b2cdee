/*
 * wire_pool: an event loop for many wires, and the threads that run it.
 *
 * All idle threads await the alarms of all wires.  The one that an alarm wakes does the work
 * itself, so nothing is handed over.  That work may block, so a thread that leaves no idle one
 * behind starts another (C18).  Threads that are not needed for some seconds end.
 *
 * Thread rule: thread-safe, but for free.  Its mutex is held across no call of wire_serve_fn.
 */
#ifndef VS_CONSENSUS_WIRE_POOL_H
#define VS_CONSENSUS_WIRE_POOL_H

#include "consensus/wire/wire.h"

struct wire_pool;

/* Called with the wire's turn when there may be input.  Without wire_end_turn, it is the last. */
typedef void wire_serve_fn(void *arg);

/* For at most so many wires at a time.  NULL: no memory. */
struct wire_pool *wire_pool_new(uint32_t wires_max, wire_serve_fn *serve);
/* All wires have been removed.  p may be NULL. */
void wire_pool_free(struct wire_pool *p);

/*
 * As wire_new, but the wire uses the pool's threads.  The caller has the first turn.
 * VS_ERR_NOMEM: there is no memory, descriptor or thread, or the pool is full.
 */
enum vs_err VS_MUST_USE wire_pool_add(struct wire_pool *p, struct channel *channel,
				      _Atomic uint64_t *queued_bytes, void *arg, struct wire **out);
/* False: a thread is still working for it.  Otherwise none will, and wire_free may follow. */
bool wire_pool_remove(struct wire_pool *p, const struct wire *w);

/* Start threads until so many are idle; only after a wire was added.  False: there are no more. */
bool wire_pool_keep_idle(struct wire_pool *p, uint32_t count);
/* The threads that are working for a wire now. */
uint32_t wire_pool_busy_count(struct wire_pool *p);

#endif
