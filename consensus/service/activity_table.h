/*
 * activity_table: operations, bytes and time by volume, by client and by S3 key, and the latency of
 * each kind of operation.  Every operation counts for one volume, and for one client or key.
 *
 * Encoded, little-endian: u64 epoch, u32 count, that many rows, and the cells of the latency as the
 * items of a report (meter.h).  A row is u8 group, u8 length, name, and its counts.
 *
 * Thread rule: pure; hostile input is fine.
 */
#ifndef VS_CONSENSUS_ACTIVITY_TABLE_H
#define VS_CONSENSUS_ACTIVITY_TABLE_H

#include "engine/base/bytes.h"
#include "engine/base/err.h"
#include "engine/base/meter.h"

#define ACTIVITY_NAME_MAX 64u
#define ACTIVITY_ROWS_MAX 4096u /* in one group of one member, beside ACTIVITY_OTHER */

/* No volume or key can have these names. */
#define ACTIVITY_NO_VOLUME "(none)"
#define ACTIVITY_NO_KEY "(anonymous)"
#define ACTIVITY_OTHER "(other)" /* what has exceeded a bound */

enum activity_group { ACTIVITY_VOLUME, ACTIVITY_CLIENT, ACTIVITY_KEY, ACTIVITY_GROUPS };

/* "volume", "client" or "key". */
const char *activity_group_name(enum activity_group group);

struct activity_row {
	char name[ACTIVITY_NAME_MAX + 1]; /* any bytes: escape it for display */
	uint64_t used_s;                  /* for the table's owner; not encoded */
	struct meter_counts counts;
};

struct activity_rows {
	struct activity_row *row; /* sorted by name */
	uint32_t count, cap;
};

/* Zeroed, it is empty. */
struct activity_table {
	uint64_t epoch; /* another one means that the counts have begun anew */
	struct activity_rows group[ACTIVITY_GROUPS];
	struct meter_latency latency;
};

/* Release the rows, and make it empty. */
void activity_table_clear(struct activity_table *t);

/* NULL: there is none.  A row stays in its place until the next is added. */
struct activity_row *activity_rows_find(const struct activity_rows *rows, const char *name);
/* The same, but a missing row is added.  NULL: no memory. */
struct activity_row *activity_rows_get(struct activity_rows *rows, const char *name);

/* Returns memory from malloc, or NULL. */
uint8_t *activity_table_encode(const struct activity_table *t, size_t *len);
/* Into an empty table, which needs clearing in any case.  VS_ERR_BAD_FRAME, VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE activity_table_decode(struct bytes encoded, struct activity_table *out);

/* Add to sum what one member has counted between two of its tables.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE activity_table_add_change(struct activity_table *sum,
						  const struct activity_table *before,
						  const struct activity_table *now);

#endif
