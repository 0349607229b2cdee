/*
 * hangup: whether the client of a request has given up.
 *
 * Such a client may have repeated its change elsewhere, and made newer ones.  One that closes only
 * its sending side, and waits for the reply, sends the same FIN.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_TOOLS_HANGUP_H
#define VS_TOOLS_HANGUP_H

#include <stdbool.h>

/* Whether the FIN has come on a TCP socket, which may be -1. */
bool hangup_has_closed(int socket);
/* Only then.  It waits for a round trip, at most a second. */
bool hangup_is_abandoned(int socket);

#endif
