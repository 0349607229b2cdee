/*
 * member_file: the empty file IDENTITY.member, which says that this machine has been a member.
 * It tells a new machine from one whose data disk is not mounted.
 *
 * Thread rule: one per process; call member_file_marker while no cluster is open.
 */
#ifndef VS_TOOLS_MEMBER_FILE_H
#define VS_TOOLS_MEMBER_FILE_H

#include "consensus/cluster/cluster.h"
#include "tools/config/config_cluster.h"

/* Static; NULL without identity=, whose path must be absolute. */
const struct cluster_marker *member_file_marker(const struct config_cluster *c);

#endif
