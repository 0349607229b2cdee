/*
 * serve_status: the figures of the daemon, and what they mean.
 *
 *   status  state, reason, advice, attention, figures
 *   ops     how many operations of each kind took how long: for every kind of
 *           opstats.h a field of its name with the buckets of its histogram
 *           (u64 little-endian each, up to the last that is not zero), and
 *           name_sum in nanoseconds
 *
 * State:
 *   healthy      everything works
 *   degraded     damage was found, or commits failed; the rest works
 *   read-only    nothing can be written: mounted so, or no room
 *   unavailable  the device failed; the process is about to end.  Without a
 *                daemon veristore-admin says it itself.
 * attention: 0 as it should be, 1 somebody has to do something.
 *
 * Names of fields end in their unit: _bytes, _ns, _us, _s.  The figures are of
 * this node; those of others in a cluster are to be nodeN_..., N from 1.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_STATUS_H
#define VS_TOOLS_SERVE_STATUS_H

#include "tools/server/serve_kv.h"

serve_fn serve_status, serve_ops;

void serve_put_scrub(const struct store_scrub_result *r, struct writer *w);

#endif
