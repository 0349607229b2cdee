/*
 * ballast: disk space that is set aside for overwrites, where the file system copies on write.
 *
 * It is 1/16 of the disk, at most 128 MiB.  One half is the file BALLAST_FILE, which keeps its
 * space while the daemon is stopped.  The other half has no name, so that no snapshot or reflink
 * copy can share it.  Neither holds data.
 *
 * Thread rule: thread-safe, except for init and fini.
 */
#ifndef VS_BASE_BALLAST_H
#define VS_BASE_BALLAST_H

#include "engine/base/env.h"
#include "engine/base/thread.h"

#define BALLAST_FILE "veristore.ballast"

struct ballast_half {
	struct env_file *file; /* NULL: not open */
	uint32_t pieces;
};

struct ballast {
	struct env *env;
	_Atomic enum env_shortage shortage;
	_Atomic bool postponed; /* the disk has not had space for it since the start */
	struct mutex mutex;     /* guards the rest, and is held across I/O */
	uint64_t piece_bytes;   /* 0: not started, or not needed */
	uint64_t refill_ns;     /* no refill before this time */
	struct ballast_half named, unnamed;
};

/* Its whole size on a disk of that size. */
uint64_t ballast_bytes(uint64_t disk_bytes);

void ballast_init(struct ballast *b, struct env *env);
void ballast_fini(struct ballast *b);

/* Set the space aside, once the disk has half of it.  The caller has locked the directory. */
void ballast_start(struct ballast *b);
/* Take back what was released, as far as the disk has space. */
void ballast_refill(struct ballast *b);
/* Give one piece to the file system.  False: none is left. */
bool ballast_release(struct ballast *b);

#endif
