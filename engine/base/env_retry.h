/*
 * env_retry: an environment that waits where the one below lacks space, descriptors or memory.
 *
 * The store admits a change only if its files have room for it, and cannot take the change back.
 * But an overwrite needs new space on btrfs and ZFS, after a reflink copy, and on a thin volume.
 * So a write inside a file, and a sync, first draw on the ballast (ballast.h) and then wait.
 * env_shortage tells the store to admit less meanwhile.  Creating or extending a file, and
 * dir_sync, still fail with VS_ERR_NOSPC.  Every other error is passed on.
 *
 * After a failed sync the kernel may have dropped the data, and would report the next sync as
 * successful.  So each change is kept in memory until it is synced, and all of them are made again
 * before another sync (E7).
 *
 * Thread rule: as env.
 */
#ifndef VS_BASE_ENV_RETRY_H
#define VS_BASE_ENV_RETRY_H

#include "engine/base/env.h"

struct env_retry_config {
	struct env *below; /* outlives the new environment */
	/* With more unsynced data than this, a write to a file that has 1 MiB of it also syncs. */
	uint64_t unsynced_bytes;
	/* Sleep before the next attempt of a call that has paused `count` times.  Any thread. */
	void (*pause)(void *arg, enum vs_err cause, uint32_t count);
	void *arg;
};

/* VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE env_retry_open(const struct env_retry_config *config, struct env **out);
/* The changes that a start needs are never refused: they use the last of the ballast, or wait. */
void env_retry_set_starting(struct env *e, bool starting);
/* All its files are closed.  Accepts NULL. */
void env_retry_close(struct env *e);

#endif
