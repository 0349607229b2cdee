/*
 * volume_upgrade: brings old volumes (volume_record.h) under the limits on what users see.
 *
 * Writers go on meanwhile.  For each old volume:
 *
 *   1. Create its usage key with zeros.  From then on, apply adds each difference to it.
 *   2. Pin a later checkpoint.  There, the true usage less the value of that key is a correction
 *      that stays right for ever.
 *   3. In one transaction on the condition of the old record, add the correction, write the new
 *      record, and delete the old figures.
 *
 * After a crash or a change of leader, the next call repeats what is left.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_VOLUME_UPGRADE_H
#define VS_ENGINE_VOLUME_UPGRADE_H

#include "engine/store/store_volume.h"

/*
 * Upgrade all old volumes that are ready, and call `done` for each.  If its usage rises, its size
 * rises by as much, so that it keeps its room.  The cluster must have VOLUME_LEVEL.  VS_ERR_INTR,
 * VS_ERR_COND if a volume has changed meanwhile, and the errors of a proposal.
 */
enum vs_err VS_MUST_USE volume_upgrade_all(struct store *s, const struct vs_progress *progress,
					   volume_fn done, void *arg);

#endif
