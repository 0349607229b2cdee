/*
 * clustering: from the command line to a node of a cluster, and from what the
 * node has to say to the log.
 *
 * Thread rule: pure but for the log.
 */
#ifndef VS_TOOLS_CLUSTERING_H
#define VS_TOOLS_CLUSTERING_H

#include "consensus/cluster/cluster.h"
#include "tools/config/config.h"

/* c has node != 0 and outlives *out. */
void clustering_config(const struct config *c, struct cluster_config *out);

/* replica_catch_up for a new node, which meanwhile tells its user and health why it waits. */
struct replica;
enum vs_err VS_MUST_USE clustering_join(struct replica *r, const char *data_dir);

/* Why the node could not start, as far as it said so; "" when it did not. */
const char *clustering_why(void);
/* Whether that says that its id belongs to another data directory. */
bool clustering_is_foreign(void);

/*
 * cluster_heal for a store that failed with `damage`; with `wait`, without a time limit.
 * False: why (CONFIG_WHY_MAX bytes) has the reason and what to do.
 */
bool clustering_heal(const struct config *c, struct env *env, enum vs_err damage, bool wait,
		     const struct vs_cancel *cancel, char *why);

#endif
