/*
 * node_links: finds the members whose links lose large messages, as after a wrong MTU.
 *
 * Heartbeats and reports are small, so they do not show this.  Each node therefore sends its peers
 * a large probe with its report, and lists in the report whose large messages it has missed.  A
 * link is good if neither end lists the other.  A member that still reports is lossy if
 *
 *   - it has no good links to a majority, while another voter has; or
 *   - its link to a leader that is not lossy is bad.
 *
 * Thread rule: the node's mutex.
 */
#ifndef VS_CONSENSUS_NODE_LINKS_H
#define VS_CONSENSUS_NODE_LINKS_H

#include "consensus/node/node_reports.h"

/* More than a jumbo frame.  It also takes the transport's bulk connection, as entries do. */
#define NODE_LARGE_BYTES 16400u

/* NULL: no memory.  Release it with free. */
struct node_links *node_links_new(void);

/* Send the probes, unless that has just been done. */
void node_links_probe(struct node *n) REQUIRES(n->mutex);
/* A message of at least NODE_LARGE_BYTES has arrived. */
void node_links_note_large(struct node *n, uint32_t from) REQUIRES(n->mutex);
/* This node's list.  deaf: it may not have been reading its connections, so nobody is to blame. */
void node_links_missed(struct node *n, bool deaf, struct node_missed *out) REQUIRES(n->mutex);

/* Call when a report has been stored. */
void node_links_review(struct node *n) REQUIRES(n->mutex);
/* Whether the member has been lossy for longer than reports can be out of date. */
bool node_links_is_lossy(const struct node *n, uint32_t id) REQUIRES(n->mutex);
/* A member that is running, and whose large messages that one has long missed; or 0. */
uint32_t node_links_missed_by(const struct node *n, uint32_t id) REQUIRES(n->mutex);

#endif
