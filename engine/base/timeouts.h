/*
 * timeouts: the times that a failover depends on, and their order.
 *
 * Whoever waits for a mount must outlast that mount's failover, or a pause becomes an error.
 * A cluster with sessions of less than ten heartbeats shortens the heartbeat.
 */
#ifndef VS_BASE_TIMEOUTS_H
#define VS_BASE_TIMEOUTS_H

#define TIMEOUT_PULSE_MS 100u   /* between a member's signs of life to a client that waits */
#define TIMEOUT_SILENCE_MS 600u /* without one, such a client leaves; longer on a slow link */
#define TIMEOUT_HEARTBEAT_MS 1000u
#define TIMEOUT_LEAVE_HEARTBEATS 3u /* any client leaves a member that is silent or unfit */
#define TIMEOUT_CLOSE_HEARTBEATS 5u /* a member closes the connection of a silent client */
#define TIMEOUT_DIAL_MS 2000u       /* for each step of connecting */
#define TIMEOUT_ELECTION_MS 2500u   /* the members have replaced their leader by then */
#define TIMEOUT_LEAVE_MS (TIMEOUT_LEAVE_HEARTBEATS * TIMEOUT_HEARTBEAT_MS)
/* A client leaves its member, tries one that is down too, and waits for an election. */
#define TIMEOUT_FAILOVER_MS (TIMEOUT_LEAVE_MS + TIMEOUT_DIAL_MS + TIMEOUT_ELECTION_MS)
#define TIMEOUT_GRACE_MS 10000u   /* for other mounts to hold a file that was removed */
#define TIMEOUT_GRACE_SLOWDOWN 5u /* it lasts so much longer while a mount is away or behind */
#define TIMEOUT_CALL_MS 30000u    /* the default of a call that finds no member */

_Static_assert(4 * TIMEOUT_PULSE_MS < TIMEOUT_SILENCE_MS, "a late pulse must not cause a move");
_Static_assert(TIMEOUT_SILENCE_MS < TIMEOUT_LEAVE_MS, "a client that waits leaves first");
_Static_assert(TIMEOUT_ELECTION_MS < TIMEOUT_LEAVE_MS, "an election must not cause a move");
_Static_assert(TIMEOUT_LEAVE_HEARTBEATS < TIMEOUT_CLOSE_HEARTBEATS, "the client decides first");
_Static_assert(TIMEOUT_FAILOVER_MS < TIMEOUT_GRACE_MS, "a failover must not lose an open file");
_Static_assert(TIMEOUT_FAILOVER_MS < TIMEOUT_CALL_MS, "a failover must not fail a call");

#endif
