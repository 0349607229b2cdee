/*
 * admin_ops: the requests that top and metrics share.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_ADMIN_OPS_H
#define VS_TOOLS_ADMIN_OPS_H

#include "tools/admin/admin_client.h"

#include <stdio.h>

/* The answer to "ops" (serve_status.h). */
enum admin_exit admin_ops_get(struct admin_client *c, struct admin_frame *out);
/* Write the stream of a command of serve_activity.h to out. */
enum admin_exit admin_ops_copy(struct admin_client *c, const char *command, FILE *out);

#endif
