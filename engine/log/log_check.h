/*
 * log_check: whether the log works, and its files still have what this process has written.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_ENGINE_LOG_CHECK_H
#define VS_ENGINE_LOG_CHECK_H

#include "engine/log/log.h"

enum log_layer { LOG_IN_CACHE, LOG_ON_DEVICE };

/* Whether a segment from that one on has lost its last record, as under an old copy of its file. */
bool log_is_overwritten(struct log *l, uint64_t first_segment, enum log_layer layer);
/* The error that has stopped the log, or VS_OK. */
enum vs_err log_stop_cause(struct log *l);

#endif
