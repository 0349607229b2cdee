/*
 * log_types: the words of the log: limits, types of records, segments, places.
 *
 * What it is not: functions; those are in log.h.
 *
 * Thread rule: types only.
 */
#ifndef VS_ENGINE_LOG_TYPES_H
#define VS_ENGINE_LOG_TYPES_H

#include "engine/base/err.h"

#include <stdint.h>

#define LOG_RECORD_HEADER 72u
#define LOG_META_MAX (1u << 20) /* bytes */
#define LOG_HARD_LEN 64u        /* bytes of the meta of a LOG_HARD */
#define LOG_DATA_MAX (8u << 20) /* bytes; and a record fits a segment */
#define LOG_SEGMENT_MIN (256u << 10)
#define LOG_SEGMENT_MAX (1u << 30)
#define LOG_SEGMENTS_MAX (1u << 22) /* in one store */

enum log_type {
	LOG_NOOP = 1,       /* start of a term */
	LOG_TXN = 2,        /* a transaction (txn.h) */
	LOG_CHECKPOINT = 3, /* replicas checkpoint the state as of this index */
	LOG_ROLL = 4,       /* no index of its own; meta: u64 id of the next segment */
	LOG_VALUE = 5,      /* value segments only: a chunk moved by the cleaner */
	LOG_CONFIG = 6,     /* who belongs to the group */
	LOG_HARD = 7,       /* no index of its own; meta: term, vote and so on (replog.c) */
	LOG_CUT = 8, /* entries behind its index are superseded; index and term are the last's */
	LOG_TYPE_END,
};

enum log_kind {
	LOG_KIND_LOG = 1,   /* holds a run of the log */
	LOG_KIND_VALUE = 2, /* written by the cleaner; not part of the log */
};

enum log_state {
	LOG_SEG_FREE,    /* contents are garbage; may be recycled or deleted */
	LOG_SEG_SPARE,   /* prepared: header durable, will be used next */
	LOG_SEG_ACTIVE,  /* records are appended here */
	LOG_SEG_SEALED,  /* full; part of the log */
	LOG_SEG_ADOPTED, /* wholly below the checkpoint; kept for its live data */
};

/* Where the data of a record stands. */
struct log_place {
	uint64_t segment;
	uint32_t off; /* of the first data byte, in the segment file */
};

struct log_segment {
	uint64_t id;
	uint32_t slot;
	uint8_t kind, state;
	bool spoilt;                      /* see log_segment_spoilt; not stored */
	uint64_t first_index, last_index; /* of its records; 0, 0 when none */
	uint32_t used_bytes;              /* end of the last record */
	uint64_t live_bytes;              /* data bytes that somebody refers to */
	uint32_t live_count;              /* pieces of data that somebody refers to */
	uint32_t holds;                   /* see log_segment_hold; not stored */
	/* The first and last checkpoint generation with live data here; 0: none.  Not stored. */
	uint64_t live_from, live_until;
};

/* From where log_open reads on; stored in the superblock. */
struct log_position {
	uint64_t segment;         /* 0: a new, empty log */
	uint32_t off;             /* of the first record not covered by the checkpoint */
	uint32_t prev_crc;        /* chain value before it */
	uint64_t index;           /* last index before it */
	uint64_t term;            /* term of that index */
	uint64_t next_segment_id; /* no id at or above it was given out */
	uint64_t synced;          /* record_place up to which the log was known durable */
};

struct log_stats {
	uint64_t segments, free_segments, spare_segments, log_bytes; /* log_bytes: sealed+active */
	uint64_t blank_bytes; /* the ends of active segments, not written yet */
	/* While a new segment's file is made, what the disk had free before; otherwise 0. */
	uint64_t free_before_bytes;
	uint64_t records, syncs, bytes_written;
	uint64_t sync_ns_total, sync_ns_max;
	uint32_t sync_us_p50, sync_us_p99; /* of the last 1024 syncs */
	uint64_t batch_records_total;      /* records made durable, for the mean batch */
	enum vs_err stopped;               /* VS_OK while it works */
};

#endif
