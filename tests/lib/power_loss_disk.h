/*
 * power_loss_disk: a disk for the real daemon whose plug can be pulled.
 *
 * What it is: a file system mounted on a directory, served by a process of its own
 * from the simulated disk of env_mem.h.  It takes what the daemon's system calls
 * give it (that is what the simulator cannot try) and forgets, after a power loss,
 * what they did not sync: blocks, sizes, names.  A sync takes a random time, so there is
 * always something under way.
 *
 *   serving --plug_pull--> off (every call gives EIO) --plug_restore--> serving
 *
 * What it is not: a general file system.  Names are "file" or "dir/file", and
 * everything is in memory.  The process ends with the test that made it.
 *
 * Thread rule: one owner; a single-threaded process (it forks).
 */
#ifndef VS_TESTS_POWER_LOSS_DISK_H
#define VS_TESTS_POWER_LOSS_DISK_H

#include "tests/lib/env_mem.h"

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct plug {
	char dir[512];
	pid_t pid; /* 0: not started */
	int fd;    /* to the process */
};

/* An empty disk on dir, which is made.  False: it could not be mounted. */
bool plug_start(struct plug *p, const char *dir, uint64_t seed);
/* Unmount, even with users.  With VS_KEEP=1 the files are copied to DIR.kept first. */
void plug_end(struct plug *p);

/* Power goes at the k-th change from now on (1: the next; a sync is one), or now (0). */
bool plug_pull(struct plug *p, uint32_t k);
bool plug_is_off(struct plug *p);
/* What the disk holds when the power is back; files opened before stay dead. */
bool plug_restore(struct plug *p, enum env_mem_crash mode, uint64_t seed);
/* From now on syncs of files report success and do nothing: as for a daemon that leaves them out.
 */
bool plug_ignore_syncs(struct plug *p);
/* Syncs of files take so much longer, also those under way. */
bool plug_slow(struct plug *p, uint32_t ms);

#endif
