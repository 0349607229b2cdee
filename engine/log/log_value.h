/*
 * log_value: value segments, which hold data that was moved out of the log's segments.
 *
 * Thread rule: as in log.h.
 */
#ifndef VS_ENGINE_LOG_VALUE_H
#define VS_ENGINE_LOG_VALUE_H

#include "engine/log/log.h"

/*
 * Append a piece of moved data to the current value segment (one is taken from
 * the spares when needed), in a LOG_VALUE record whose meta is the caller's.
 * Blocking.  VS_ERR_NOSPC when one spare is left: that is the log's (F84).
 * Value segments that no checkpoint lists are free after a restart.
 */
enum vs_err VS_MUST_USE log_value_append(struct log *l, struct bytes meta, const void *data,
					 uint32_t len, const uint8_t *table, struct log_place *out);
/*
 * Begin a value segment, even in the last spare.  Not between log_room and log_order.  Blocking.
 * VS_ERR_NOSPC: there is none.
 */
enum vs_err VS_MUST_USE log_value_take_last(struct log *l);
/* Seal the current value segment if nothing in it is live, so that a checkpoint frees it. */
void log_value_seal_unused(struct log *l);
/* Make all value segments durable. */
enum vs_err VS_MUST_USE log_value_sync(struct log *l);
/* log_value_append writes to no segment with a lower id from now on. */
uint64_t log_value_floor(struct log *l);

#endif
