/*
 * meter: counts operations, bytes and time in bounded memory, until a report takes them.
 *
 * It counts by block of object ids.  A block belongs to one volume, so the reader of a report can
 * tell the volumes, and the threads that serve requests look nothing up.
 *
 * A report is a list of little-endian items.  Clients send it to their members.
 *
 *   u16 METER_BLOCK_TAG, u64 first id of a block or METER_UNKNOWN_ID, the four u64 of meter_counts
 *   u16 index into meter_latency.cell, u64 what is added there; a reader skips unknown indexes
 *
 * Thread rule: a meter is thread-safe.  The rest is pure, and takes hostile input.
 */
#ifndef VS_BASE_METER_H
#define VS_BASE_METER_H

#include "engine/base/hash.h"
#include "engine/base/hist.h"
#include "engine/base/thread.h"

#include <stdbool.h>
#include <stddef.h>

struct reader;
struct writer;

#define METER_ID_BLOCK 4096u
#define METER_SLOTS 4096u           /* blocks between two reports */
#define METER_UNKNOWN_ID UINT64_MAX /* stands for the blocks that have found no slot */
#define METER_BLOCK_TAG UINT16_MAX
#define METER_REPORT_MAX (32u << 10)
#define METER_REPORTS_MAX 9u /* empty a full meter */

/* Kinds of operations.  Those below these two are the mount's (fs/state/opstats.h). */
enum { METER_S3_READ = 15, METER_S3_WRITE, METER_KINDS };

/* They may wrap around. */
struct meter_counts {
	uint64_t operations, read_bytes, written_bytes, duration_ns;
};
#define METER_COUNTS_LEN 32u

void meter_counts_add(struct meter_counts *sum, const struct meter_counts *more);
void meter_counts_encode(struct writer *w, const struct meter_counts *c);
struct meter_counts meter_counts_decode(struct reader *r);

/* For each kind the buckets of a histogram (hist.h) of nanoseconds, and then their sum. */
#define METER_KIND_CELLS (HIST_BUCKETS + 1)
#define METER_CELLS (METER_KINDS * METER_KIND_CELLS)
#define METER_CELL_LEN 10u
struct meter_latency {
	uint64_t cell[METER_CELLS];
};

struct meter_item {
	uint16_t tag;
	uint64_t number; /* the id, or what is added to the cell */
	struct meter_counts counts;
};

/* False at the end, or with r->bad if the report is malformed. */
bool meter_next_item(struct reader *r, struct meter_item *out);

struct meter_slot {
	struct hash_link link; /* its key is the id that is reported */
	struct meter_counts counts;
};

/* Zeroed before meter_init. */
struct meter {
	struct mutex mutex;
	bool has_news GUARDED_BY(mutex);
	struct meter_slot slot[METER_SLOTS + 1] GUARDED_BY(mutex); /* one is for all other blocks */
	struct hash used GUARDED_BY(mutex);                        /* the first slots */
	struct meter_latency latency GUARDED_BY(mutex);
};

void meter_init(struct meter *m);
void meter_fini(struct meter *m);
/* Count one operation on object id, or only bytes if c->operations is 0. */
void meter_add(struct meter *m, unsigned kind, uint64_t id, const struct meter_counts *c);
/* Move as much as fits into a report, and return its length.  0: the meter is empty. */
size_t meter_take(struct meter *m, uint8_t report[METER_REPORT_MAX]);

#endif
