/*
 * serve_cluster: what the daemon answers about its cluster.
 *
 * member     "op" add (with "id", "addr"), promote, remove (with "id")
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

#include "tools/server/serve_kv.h"

/*
 * The part of `status` that is about the cluster; nothing for a file system of
 * its own.  Returns a sentence when the cluster is degraded or waits, else "";
 * it lives in why (ADMIN_WHY_MAX bytes).
 */
const char *serve_put_cluster(struct replica *r, struct writer *w, char *why);

/* "single", or what this node is in its cluster; static. */
const char *serve_role(struct replica *r);

/*
 * This node did its part of node_scrub(scrub), with result own: wait for the others
 * and put the results.  VS_ERR_INTR.
 */
enum vs_err VS_MUST_USE serve_put_scrubs(struct node *n, uint64_t scrub,
					 const struct store_scrub_result *own,
					 const struct store_progress *progress, struct writer *w);

serve_fn serve_member, serve_transfer, serve_rebuild, serve_wait;

#endif
