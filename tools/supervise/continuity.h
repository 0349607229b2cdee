/*
 * continuity: a worker takes over only the store that the last one served.  In another, or in an
 * older copy, the inode numbers that the kernel has would name other files.
 *
 * Thread rule: thread-safe.  Without a supervisor every check passes.
 */
#ifndef VS_TOOLS_CONTINUITY_H
#define VS_TOOLS_CONTINUITY_H

#include "consensus/service/history.h"

/* Also notes the directory.  is_new: its store is empty, and will be filled by the cluster. */
bool continuity_accepts_directory(const char *path, bool is_new);
/* For replica_config; NULL without a supervisor.  A later worker has to verify it. */
struct history_mark *continuity_begin(struct env *env, bool is_member);

#endif
