/*
 * serve_status: the daemon's health and statistics.
 *
 *   status  health (health.h) and statistics (statistics.h).  Field names end in their
 *           unit.  Members of a cluster appear as nodeID_..., problems as problemN_...
 *   ops     for each kind in opstats.h, a field of that name with its histogram buckets
 *           (u64 little-endian, without trailing zeros), and NAME_sum in nanoseconds;
 *           has_activity (serve_activity.h)
 *
 * Neither waits for other nodes.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_STATUS_H
#define VS_TOOLS_SERVE_STATUS_H

#include "tools/control/admin_commands.h"
#include "tools/control/serve_kv.h"

#include <stdio.h>

serve_fn serve_status, serve_public_status, serve_ops;

/* The status of a daemon that does not serve yet; see health_starting. */
void serve_put_starting(const char *key_problem, struct writer *w);
/* The status without any text that may name a stored file.  c is NULL while starting. */
void serve_put_public_status(const struct admin_commands *c, struct writer *w);
void serve_put_ops(const struct admin_commands *c, struct writer *w);
void serve_put_scrub(const struct store_scrub_result *r, struct writer *w);

/* The health fields of a status reply as one line of JSON. */
void serve_print_health_json(FILE *out, struct bytes status);

#endif
