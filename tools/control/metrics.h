/*
 * metrics: the replies to "status" and "ops" in the Prometheus text format.  Used by both
 * `veristore-admin metrics` and /metrics.
 *
 * Thread rule: no shared state but the stream.
 */
#ifndef VS_TOOLS_METRICS_H
#define VS_TOOLS_METRICS_H

#include "consensus/service/activity_table.h"

#include <stdio.h>

/* A series whose field is missing from the replies is left out. */
void metrics_write(FILE *out, struct bytes status, struct bytes ops);
/* What one member has counted, with a label for the volume, client or key. */
void metrics_write_activity(FILE *out, const struct activity_table *t);

#endif
