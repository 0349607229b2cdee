/*
 * name_lock: makes the calls of this process that concern one volume or snapshot take turns.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_CSI_NAME_LOCK_H
#define VS_TOOLS_CSI_NAME_LOCK_H

#include "tools/csi/grpc/grpc.h"

#include <sys/queue.h>

/* The pods of one volume start at once, so a call waits for its turn before it is refused. */
#define NAME_LOCK_WAIT_MS 10000u

struct name_lock {
	LIST_ENTRY(name_lock) link;
	const char *name;
};

/* The name is borrowed until the release.  GRPC_ABORTED: another call has kept it for wait_ms. */
enum grpc_code name_lock_take(struct name_lock *l, const char *name, uint32_t wait_ms, char *why);
void name_lock_release(struct name_lock *l);

#endif
