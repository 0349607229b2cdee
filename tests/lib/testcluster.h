/*
 * testcluster: one real daemon, or a cluster of three on a loopback address, each with a mount.
 *
 * With VS_CLIENT=1 in the environment each node runs without a mount, and a client of it has the
 * mount instead.  Signals then go to that client.
 *
 * Thread rule: as for testfs.h.
 */
#ifndef VS_TESTS_TESTCLUSTER_H
#define VS_TESTS_TESTCLUSTER_H

#include "tests/lib/testfs.h"

enum { TESTCLUSTER_MAX = 3 };

struct testcluster {
	uint32_t count;
	bool clients;                        /* VS_CLIENT */
	struct testfs node[TESTCLUSTER_MAX]; /* node[n] has the id n + 1 */
	char address[24];    /* HOST:PORT without the last digit, which is the node id */
	const char *options; /* mount options for the next start; owned by the caller */
};

/* Start `count` nodes on new directories and wait until every mount accepts a change. */
bool testcluster_init(struct testcluster *c, uint32_t count, const char *options);
/* Kill the nodes and remove their directories.  Also accepts a zeroed struct. */
void testcluster_fini(struct testcluster *c);

/* Start node[n] again after it was stopped. */
bool testcluster_start(struct testcluster *c, uint32_t n);
/* Kill all nodes with SIGKILL and start them again. */
bool testcluster_crash(struct testcluster *c);

#endif
