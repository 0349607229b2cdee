/*
 * pace: how many chunks a mount keeps in flight.
 *
 * The log has one order, so every other change waits behind the chunks in flight.  While there are
 * none, the limit grows quickly.  While there are, it is halved whenever the latency shows a queue,
 * as in delay-based congestion control; it then grows only slowly, to cover a long round trip.
 * At a limit of one, a short rest after each chunk lets the other changes pass.
 *
 * Thread rule: pure; one owner.
 */
#ifndef VS_FS_PACE_H
#define VS_FS_PACE_H

#include <stdbool.h>
#include <stdint.h>

#define PACE_LIMIT_MAX 8u

struct pace {
	uint32_t limit;      /* 1 to PACE_LIMIT_MAX */
	uint64_t rest_ns;    /* before the next chunk */
	uint32_t waited;     /* chunks since the limit last changed */
	uint32_t shared_for; /* chunks */
	uint64_t base_ns;    /* the latency without a queue */
};

void pace_init(struct pace *p);
/* A chunk took latency_ns.  changed: another change was made meanwhile. */
void pace_note(struct pace *p, uint64_t latency_ns, bool changed);

#endif
