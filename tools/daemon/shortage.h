/*
 * shortage: what the daemon does while its store lacks space, descriptors or memory.
 *
 * It logs the cause and waits.  If it is to stop meanwhile, it exits as after a crash (P9).
 */
#ifndef VS_TOOLS_SHORTAGE_H
#define VS_TOOLS_SHORTAGE_H

#include "engine/base/env_retry.h"
#include "tools/daemon/process.h"

/* Syncs and messages free copies of file data.  glibc would unmap them, and fault them in again. */
void shortage_keep_freed_memory(const struct config *config);

/* env_retry_open over `disk`, for the store of p. */
enum vs_err VS_MUST_USE shortage_open_env(struct process *p, struct env *disk, struct env **out);

/* Log the cause, and exit with a status after which systemd restarts the daemon.  Any thread. */
_Noreturn void shortage_exit(struct process *p, enum vs_err cause);

#endif
