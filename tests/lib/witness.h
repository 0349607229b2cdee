/*
 * witness: processes that work on all mounts of a cluster and write down what they
 * did and saw, for history_check.
 *
 * In the directory they are given there are registers:
 *   moved/K       replaced by a rename; up to 200 KB, read by several requests
 *   cut/K         opened with truncation, written, closed
 *   both/K        one or the other
 *   grown/NODE    a number appended and synced, by one process of node NODE
 *   linked/K      a symlink, replaced by a rename
 *
 * A call must not fail while its node is well; witness_trouble tells when it is not.
 * Who reads on the node where a file is written sees what was not committed yet;
 * that says nothing about the order and is not written down.  As on ext4, a file need not be
 * whole while it is overwritten, or after overwrites that overlapped or failed.
 *
 * Thread rule: what is shared is atomic; made by a process of one thread (it forks).
 */
#ifndef VS_TESTS_WITNESS_H
#define VS_TESTS_WITNESS_H

#include "tests/lib/history.h"

#include <stdatomic.h>
#include <sys/types.h>

#define WITNESS_NODES 7u
#define WITNESS_EACH 2u /* on each node one writes and one reads */
#define WITNESS_OPS (1u << 20)
#define WITNESS_PATH 640u
#define WITNESS_REGISTERS (5 * (WITNESS_NODES + 1))

/* The overwrites of one register, numbered as they begin. */
struct witness_overwrites {
	_Atomic uint32_t begun, ended;
	_Atomic uint32_t clean; /* the last that succeeded and overlapped no other */
};

struct witness {
	uint32_t nodes;
	char dir[WITNESS_NODES + 1][WITNESS_PATH]; /* as nodes 1.. see it */
	pid_t pid[WITNESS_NODES + 1][WITNESS_EACH];
	_Atomic uint64_t turns[WITNESS_NODES + 1][WITNESS_EACH]; /* calls that went well */
	_Atomic uint32_t trouble[WITNESS_NODES + 1];             /* odd: it is in trouble */
	_Atomic uint32_t writing[WITNESS_NODES + 1];             /* odd: a file is open for that */
	_Atomic bool full;                                       /* who writes may get ENOSPC */
	_Atomic bool stop, bad;
	char why[WITNESS_PATH * 2]; /* of the first that was bad */
	struct witness_overwrites overwrites[WITNESS_REGISTERS];
	_Atomic uint64_t count;
	struct history_op op[WITNESS_OPS];
};

/* NULL: no memory.  The owner fills in dir. */
struct witness *witness_open(uint32_t nodes);
void witness_close(struct witness *c);

/* Make the directory and its registers, and begin.  False: why says it. */
bool witness_start(struct witness *c, uint64_t seed);
/* The node is about to be in trouble, or well again. */
void witness_trouble(struct witness *c, uint32_t node, bool on);
/* Let them finish.  False: one does not end, or saw what must not be. */
bool witness_join(struct witness *c, uint32_t seconds);
/*
 * After the end: one order explains all they saw, and all that was appended is
 * there, on each mount.
 */
bool witness_check(struct witness *c);

#endif
