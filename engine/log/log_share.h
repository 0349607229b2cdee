/*
 * log_share: a new log that takes over segments of the old one whose place it is going to take.
 *
 * A record names its segment and its store, so both logs have the same cluster id, and a segment
 * keeps its id and its file.  The new log's own ids and file names begin some way above those of
 * the old one, which goes on working meanwhile.  Once the files of both are in one directory,
 * log_open frees each segment of the old log that the new checkpoint does not list.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_LOG_SHARE_H
#define VS_ENGINE_LOG_SHARE_H

#include "engine/log/log.h"

/* log_create for such a log, in another directory. */
enum vs_err VS_MUST_USE log_create_after(const struct log_config *config, struct log *old,
					 struct log **out);
/*
 * Whether all ids and names of l, which has no records, are still above those of old.  With old
 * NULL: whether l was made by log_create.
 */
bool log_is_after(struct log *l, struct log *old);

/* From now on old frees no segment and prepares none, so all data stays in place. */
void log_lend(struct log *old);
/*
 * List a segment of old in l, unless it is there already.  l can count its live data, but cannot
 * read it before it is opened again.  VS_ERR_NOENT, _NOMEM.
 */
enum vs_err VS_MUST_USE log_borrow(struct log *l, struct log *old, uint64_t id);

#endif
