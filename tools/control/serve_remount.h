/*
 * serve_remount: change the flags of the daemon's mount.
 *
 *   remount  "options": as given to -o.  They replace all flags: mount(8) merges in the
 *            current ones itself, and expresses "exec" by leaving out "noexec".
 *
 * The daemon calls mount(2) itself, so that it and the kernel agree on ro and atime.
 *
 * Thread rule: thread-safe.  Blocks while the kernel writes back dirty pages.
 */
#ifndef VS_TOOLS_SERVE_REMOUNT_H
#define VS_TOOLS_SERVE_REMOUNT_H

#include "tools/control/admin_commands.h"
#include "tools/control/serve_kv.h"

serve_fn serve_remount;

/* Once the mount responds: apply the configured flags that libfuse cannot pass on. */
void serve_remount_initial(const struct config *config, struct fs *fs, const char *mountpoint);

#endif
