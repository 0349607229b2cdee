/*
 * clock: the dates that a client stores and sees, if the cluster's clocks differ.
 *
 * Sync tools compare an object's date with their own clock.  So of the times that this node knows
 * (the cluster's date, the majority's time, its own clock), a signed request goes by the one that
 * is nearest to its signature.  If those agree, as they should, the signature has no effect.
 *
 * A request never stores a date before the majority's time, so a wrong client misleads no other.
 *
 * Thread rule: that of the actor.
 */
#ifndef VS_TOOLS_CLOCK_H
#define VS_TOOLS_CLOCK_H

#include "tools/gateway/actor.h"

/* The client's clock read client_s at that time of opstats_now_ns.  0: it has not told. */
void clock_note_client(struct actor *a, int64_t client_s, uint64_t mono_ns);
/* The present time on the clock that the request goes by. */
int64_t clock_client_ns(const struct actor *a);
/* The date for what it changes now. */
int64_t clock_stored_ns(const struct actor *a);
/*
 * A stored date on that clock.  It is not in the future, where it would hide edits until then.
 * ctime_ns is the time of that change or a later one by its writer's clock, or else date_ns.
 */
int64_t clock_shown_ns(const struct actor *a, int64_t date_ns, int64_t ctime_ns);

#endif
