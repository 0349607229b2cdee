/*
 * log_hold: keeping a segment for a reader of its deleted data.  log_unmark_live ends all holds.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_LOG_HOLD_H
#define VS_ENGINE_LOG_HOLD_H

#include "engine/log/log.h"

/* Keep log_free from taking a segment.  False: it is gone. */
bool log_segment_hold(struct log *l, uint64_t segment);
/* True if that was the last hold of a segment without live data. */
bool log_segment_release(struct log *l, uint64_t segment);

#endif
