/*
 * path_walk: the places on which the resolution of a path depends.  realpath(3) gives only the
 * last.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_PATH_WALK_H
#define VS_TOOLS_PATH_WALK_H

#include <stdbool.h>

typedef bool path_test_fn(const char *path, const char *arg);

/*
 * Whether test holds for a symbolic link on the way, or for the end, which need not exist.  It gets
 * absolute paths whose directories are no links.  An empty path has no places.
 */
bool path_walk_any(const char *path, path_test_fn *test, const char *arg);

#endif
