/*
 * presence: tells whether a session was that of a client on this machine that no longer runs.
 *
 * The upper bits of a session id identify the machine.  While its daemon lives, even
 * stopped or unmounted, an abstract socket is bound to a name with that session id.  So no file is
 * needed, and a crash or a reboot leaves nothing behind.
 *
 * Thread rule: one owner.
 */
#ifndef VS_TOOLS_PRESENCE_H
#define VS_TOOLS_PRESENCE_H

#include "engine/base/env.h"

/* Starts as all zero. */
struct presence {
	uint64_t session; /* 0: no socket could be bound */
	int fd;
};

/* Choose a session id if that is 0, and mark it as running until presence_end. */
void presence_begin(struct presence *p, struct env *env, uint64_t session);
void presence_end(struct presence *p);
/* Mark it as running while the result is open, so also between two workers.  -1: it failed. */
int presence_supervise(uint64_t session);
/* For client_end_predecessors.  False if in doubt. */
bool presence_is_dead(void *presence, uint64_t session);

#endif
