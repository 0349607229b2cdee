/*
 * admin_ops: what the daemon's answer to "ops" says, for top and metrics.
 *
 * Thread rule: pure.
 */
#ifndef VS_TOOLS_ADMIN_OPS_H
#define VS_TOOLS_ADMIN_OPS_H

#include "fs/state/opstats.h"
#include "tools/control/wire/admin_io.h"

struct admin_ops {
	struct hist latency[OPSTATS_KINDS]; /* nanoseconds; without max */
};

void admin_ops_of(const struct admin_frame *f, struct admin_ops *out);

/* now - before, for what happened in between. */
void admin_ops_between(const struct admin_ops *before, const struct admin_ops *now,
		       struct admin_ops *out);

#endif
