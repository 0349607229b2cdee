/*
 * serve_cluster: what the daemon answers about its cluster.
 *
 * member     "op" add, add-standby (with "id", "addr"), promote, remove (with "id")
 * transfer   "to": the node that is to lead; 0: the best one
 * rebuild    this node takes a new copy of the state from the others
 * wait       "index": until this node has applied it
 *
 * scrub has the other nodes verify what they hold, too.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_SERVE_CLUSTER_H
#define VS_TOOLS_SERVE_CLUSTER_H

#include "tools/control/serve_kv.h"

/* The status fields of the cluster and its members. */
void serve_put_cluster(struct replica *r, const struct node_status *st, struct writer *w);

/* After a start, wait until each member has reported or counts as unreachable. */
void serve_await_reports(struct replica *r);
/* "single", or what this node is in its cluster; static. */
const char *serve_role(struct replica *r);

/* Why no command may wait for a member, even if it answers: "lacks memory".  Static, or NULL. */
const char *serve_peer_obstacle(const struct node_peer *p);

/*
 * This node did its part of node_scrub(scrub), with result own: wait for the others
 * and put the results.  VS_ERR_INTR.
 */
enum vs_err VS_MUST_USE serve_put_scrubs(struct node *n, uint64_t scrub,
					 const struct store_scrub_result *own,
					 const struct vs_progress *progress, struct writer *w);

serve_fn serve_member, serve_transfer, serve_rebuild, serve_wait;

#endif
