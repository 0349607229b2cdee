/*
 * bind_mount: whether a path would lead to the same file if its mounts were made again.
 *
 * A bind mount keeps its source after the host has renamed or replaced that, but a container's
 * next start binds whatever has the name then.  The kernel shows the source's present name, so the
 * first one is kept for comparison.  It is in the environment, where later workers find it.
 *
 * Thread rule: bind_mount_remember before any thread starts; the rest is thread-safe.
 */
#ifndef VS_TOOLS_BIND_MOUNT_H
#define VS_TOOLS_BIND_MOUNT_H

#include <stdbool.h>

void bind_mount_remember(const char *path);
/* Whether a remembered mount on the way to path has lost the name of its source. */
bool bind_mount_has_moved(const char *path);

#endif
