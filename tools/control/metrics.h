/*
 * metrics: the replies to "status" and "ops" in the Prometheus text format.  Used by both
 * `veristore-admin metrics` and /metrics.
 *
 * Thread rule: no shared state but the stream.
 */
#ifndef VS_TOOLS_METRICS_H
#define VS_TOOLS_METRICS_H

#include "engine/base/bytes.h"

#include <stdio.h>

/* A series whose field is missing from the replies is left out. */
void metrics_write(FILE *out, struct bytes status, struct bytes ops);

#endif
