/*
 * node_standby: how far each standby is behind, in time and in bytes.
 *
 * The leader notes when each run of entries that a standby lacks was committed, and publishes the
 * lag in its report.  Every other node keeps that as one run.  So a new leader continues the
 * measurement, and so does a node that restarts with node_config.lags.  Times err on the side of
 * a greater lag, and need no agreement between clocks.
 *
 * Thread rule: the node's mutex.
 */
#ifndef VS_CONSENSUS_NODE_STANDBY_H
#define VS_CONSENSUS_NODE_STANDBY_H

#include "consensus/node/node_reports.h"

/* NULL: no memory.  Release it with free. */
struct node_standbys *node_standby_new(const struct node_config *config);

void node_standby_tick(struct node *n) REQUIRES(n->mutex);
/* The end of this node's report. */
void node_standby_publish(struct node *n, struct writer *w) REQUIRES(n->mutex);
/* rest: the end of that report, which an older release does not send. */
void node_standby_on_report(struct node *n, const struct node_report *report, struct reader *rest)
	REQUIRES(n->mutex);

/* The lag of that standby now.  Without news from a leader, it grows with the time. */
struct node_lag node_standby_lag(const struct node *n, uint32_t id) REQUIRES(n->mutex);

#endif
