/*
 * cluster_refusal: the texts of NODE_NEWS_REFUSED that end a data directory's membership for good.
 */
#ifndef VS_CONSENSUS_CLUSTER_REFUSAL_H
#define VS_CONSENSUS_CLUSTER_REFUSAL_H

#define CLUSTER_JOIN_ANEW "start this node with an empty directory, a new id and join="
#define CLUSTER_FOREIGN                                                      \
	"this node id belonged to another data directory, which is lost or " \
	"emptied; " CLUSTER_JOIN_ANEW
#define CLUSTER_FENCED \
	"this node is fenced: its cluster was replaced with force-new-cluster; " CLUSTER_JOIN_ANEW

#endif
