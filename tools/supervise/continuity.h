/*
 * continuity: a mount goes on only with the store that it has served, whether its worker or its
 * store is replaced.  In another, or in an older copy, the inode numbers that the kernel has would
 * name other files.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_CONTINUITY_H
#define VS_TOOLS_CONTINUITY_H

#include "consensus/service/history.h"

/* Also notes the directory.  is_new: its store is empty, and will be filled by the cluster. */
bool continuity_accepts_directory(const char *path, bool is_new);
/* For replica_config; NULL if neither can be replaced.  Verify it after each replacement. */
struct history_mark *continuity_begin(struct env *env, bool is_member);

#endif
