/*
 * serve_activity: who uses what, for top, the status page and the metrics.
 *
 *   activity  a stream with, for each member: u32 id (0 on a single node), u32 length, and its
 *             encoded activity_table, which is empty if the member has not answered
 *   series    a stream with the metrics that have a label for each volume, client or key
 *
 * Only a daemon with a store has them, and says so with the field has_activity of `ops`.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_ACTIVITY_H
#define VS_TOOLS_SERVE_ACTIVITY_H

#include "tools/control/admin_commands.h"

#include <stdio.h>

/* A meter is emptied several times between two lines of top, so that its rates are steady. */
#define ACTIVITY_BUSY_MS 200u
#define ACTIVITY_IDLE_MS 1000u

/* A worker_fn that keeps the activity of a struct admin_commands up to date. */
uint32_t serve_activity_step(void *commands, bool timed_out);

enum vs_err VS_MUST_USE serve_activity(void *arg, struct bytes request, struct admin_stream *s,
				       struct writer *w, char *why);
enum vs_err VS_MUST_USE serve_series(void *arg, struct bytes request, struct admin_stream *s,
				     struct writer *w, char *why);

/* Take one member from the stream of `activity`.  r->bad: that is malformed. */
struct bytes serve_activity_next(struct reader *r, uint32_t *member);

/* For HTTP; c is NULL while starting.  False: no memory.  The first asks the other members. */
bool serve_write_activity_json(const struct admin_commands *c, FILE *out);
bool serve_write_series(const struct admin_commands *c, FILE *out);

#endif
