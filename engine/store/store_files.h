/*
 * store_files: whether the files of an open store still have their names.  Reads and scrubs do not
 * miss a removed file while it is open.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_STORE_FILES_H
#define VS_ENGINE_STORE_FILES_H

#include "engine/store/store.h"

/*
 * Whether is_missing(dir, NAME) holds for a file that the next start needs.  Of a long log only the
 * oldest and the newest segments are tried.
 */
bool store_lacks_file(struct store *s, const char *dir,
		      bool (*is_missing)(const char *dir, const char *name));

#endif
