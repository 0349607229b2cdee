/*
 * unused_store: takes back the store of a start that was refused.  A later start would take it for
 * the data that belongs there, as when the disk is not mounted.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_UNUSED_STORE_H
#define VS_TOOLS_UNUSED_STORE_H

#include "engine/base/env.h"

/* A member that has an identity may have voted, or be known to the others by it. */
bool unused_store_has_identity(const char *data_dir);
/* This start has created the store, which has served nobody and is closed.  disk is its env. */
void unused_store_remove(struct env *disk, const char *data_dir);

#endif
