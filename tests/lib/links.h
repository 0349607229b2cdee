/*
 * links: the wires between the nodes of a cluster on this machine, each way of
 * each pair on its own.
 *
 * What it is: a process that listens where the nodes look for each other
 * (links_addr) and passes on to where they listen (links_own).  A node only sends
 * on connections it dialled, and its first frame has its number: so what comes in
 * on one connection is one way of one pair.  Without TLS only.
 *
 * Thread rule: one owner; made by a process that has one thread (it forks).
 */
#ifndef VS_TESTS_LINKS_H
#define VS_TESTS_LINKS_H

#include <stdbool.h>
#include <stdint.h>

#define LINKS_NODES 7u
#define LINKS_ADDR 32u

enum link_state {
	LINK_GOOD,
	LINK_SLOW, /* 20 ms later, and at most 1.6 MB a second */
	LINK_CUT,  /* nothing arrives until it is better; the connection stays */
};

struct links;

/* For nodes 1..count.  NULL: a port is taken, or no memory. */
struct links *links_new(uint32_t count);
void links_free(struct links *l);

/* Where the others find node id, and where it listens. */
void links_addr(const struct links *l, uint32_t id, char out[LINKS_ADDR]);
void links_own(const struct links *l, uint32_t id, char out[LINKS_ADDR]);

/* What node from says to node to; from is 0 for the clients.  Acts at once. */
void links_set(struct links *l, uint32_t from, uint32_t to, enum link_state state);
/* All of them. */
void links_set_all(struct links *l, enum link_state state);

#endif
