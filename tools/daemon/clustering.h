/*
 * clustering: from the command line to a node of a cluster, and from what the
 * node has to say to the log.
 *
 * Thread rule: pure but for the log.
 */
#ifndef VS_TOOLS_CLUSTERING_H
#define VS_TOOLS_CLUSTERING_H

#include "consensus/cluster.h"
#include "tools/common/config.h"

/* c has node != 0 and outlives *out. */
void clustering_config(const struct config *c, struct cluster_config *out);

/* Why the node could not start, as far as it said so; "" when it did not. */
const char *clustering_why(void);

#endif
