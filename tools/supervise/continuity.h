/*
 * continuity: a worker takes over only the store that the last one served.  In another, or in an
 * older copy, the inode numbers that the kernel has would name other files.
 *
 * Thread rule: thread-safe.  Without a supervisor every check passes.
 */
#ifndef VS_TOOLS_CONTINUITY_H
#define VS_TOOLS_CONTINUITY_H

#include "engine/store/store.h"

/* Also notes the directory.  is_new: its store is empty, and will be filled by the cluster. */
bool continuity_accepts_directory(const char *path, bool is_new);
/* A member has to catch up first. */
bool continuity_accepts_log(struct store *s);
/* For a worker thread: note how far the log has come. */
uint32_t continuity_step(void *store, bool timed_out);

#endif
