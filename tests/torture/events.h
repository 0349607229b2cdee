/* events: play a plan, with the steps that are more than a call: faults, S3 and snapshots. */
#ifndef VS_TORTURE_EVENTS_H
#define VS_TORTURE_EVENTS_H

#include "tests/torture/play.h"

/* Play up to the first difference, and heal the rig.  Returns the number of steps played. */
uint32_t events_play(struct play *p, const struct plan *plan);

#endif
