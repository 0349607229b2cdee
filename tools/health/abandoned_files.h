/*
 * abandoned_files: the files that ended sessions have left (object_session.h), for status.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_ABANDONED_FILES_H
#define VS_TOOLS_ABANDONED_FILES_H

#include "engine/store/keyspace.h"

/* Add their number as abandoned_files, and the first paths as abandoned_path1 and so on. */
void abandoned_files_put(struct keyspace *ks, bool with_names, struct writer *w);

#endif
