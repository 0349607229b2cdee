/*
 * unused_store: takes back the store of a start that was refused.  A later start would take it for
 * the data that belongs there, as when the disk is not mounted.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_UNUSED_STORE_H
#define VS_TOOLS_UNUSED_STORE_H

#include "engine/base/env.h"

/*
 * The store is closed, was created by this start, and has served nobody.  disk is the env of
 * data_dir.  A member's store stays once it has an identity, because it may have voted.
 */
void unused_store_remove(struct env *disk, const char *data_dir);

#endif
