/*
 * node: the node service of CSI, which kubelet calls.
 *
 * The plugin keeps nothing in memory, and no mount depends on it.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_CSI_NODE_H
#define VS_TOOLS_CSI_NODE_H

#include "tools/csi/state.h"

struct node_plugin {
	char *id;
	struct state state;
};

/* Their argument is a struct node_plugin. */
extern const struct grpc_method node_plugin_methods[];

#endif
