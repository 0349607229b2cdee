/*
 * restore_withdrawals: keeps the restore of an older scheduled backup from undoing a withdrawal.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TOOLS_RESTORE_WITHDRAWALS_H
#define VS_TOOLS_RESTORE_WITHDRAWALS_H

#include "tools/admin/backup_source.h"
#include "tools/control/withdrawals.h"

/*
 * Apply to a store that was restored from source what the newest backup of its series has
 * withdrawn, and the newest of each other series whose store has had the restored state.  A later
 * backup that is damaged, or needs another key, is named, and the one before it is used.
 */
enum vs_err VS_MUST_USE restore_withdrawals(struct backup_source *source, struct keyspace *restored,
					    struct withdrawals *out);

#endif
