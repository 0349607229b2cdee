/*
 * ballast: with SET_FULL, keeps the volume at its limit by a reservation beside the test directory.
 *
 * The reservation is removed before each call that may add a block.  So all other calls meet a full
 * volume, and must still do what they do on ext4.
 */
#ifndef VS_TORTURE_BALLAST_H
#define VS_TORTURE_BALLAST_H

#include "tests/torture/play.h"

/* All mounts have committed.  Compare the usage with a recount, and reserve all that is left. */
void ballast_add(struct play *p, int mount);
/* After a call on ext4: whether it may have added a block since the last of these two. */
bool ballast_is_in_way(struct play *p, const struct step *s);
void ballast_remove(struct play *p, int process);

#endif
