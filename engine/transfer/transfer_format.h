/*
 * transfer_format: the bytes of a transfer: what it consists of, and how a piece of it
 * is told from damage.
 *
 * A transfer is a stream of frames, each with a header, meta and data
 * (little-endian):
 *    0 u32 magic "VSX1"   4 u8 type   5 three bytes 0
 *    8 u64 where the frame starts in the stream
 *   16 u32 meta length   20 u32 data length   24 u32 CRC32C of meta
 *   28 u32 CRC32C of bytes 0..27, continued from that of the frame before
 * so that a frame left out, repeated or of another transfer is noticed.  A
 * length is believed only after the header verified; data is covered by the
 * checksum table in the meta.
 *
 * Frames in order:
 *   HEAD    struct frame_head
 *   RANGES  with FRAME_INDEXED: the index (ranges.h), in pieces
 *   PAIRS   runs of u16 key length, u16 value length, key, value
 *   CHUNK   u64 index, u32 data offset, u32 length, u32 references, one CRC32C
 *           for each 4096 bytes of data; data
 *   LOST    as CHUNK without data: it is in the tier, or was damaged at the source
 *   BASE    as CHUNK without data: it is in the transfer this one is based on
 *   TAIL    struct frame_totals
 * PAIRS and chunks are in key order, a chunk standing where its 'C' key would.
 * The place of a chunk in the log is no part of it: it differs between
 * replicas.  A transfer with an index has no frames for the ranges that are kept
 * from its base, and no frame spans two ranges.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_TRANSFER_FORMAT_H
#define VS_ENGINE_TRANSFER_FORMAT_H

#include "engine/store/store_build.h"

#define FRAME_HEADER 32u
#define FRAME_PAIRS_BYTES (64u << 10) /* a PAIRS frame ends when the next pair would exceed it */
#define FRAME_META_MAX FRAME_PAIRS_BYTES
#define FRAME_DATA_MAX (4u << 20)
#define FRAME_FORMAT 1u
#define FRAME_FEATURES 1u     /* 1: may hold named snapshots, recovered files, leases, file flags */
#define FRAME_SPLIT_BLOCKS 2u /* a feature that is set only if the store uses it (keys.h) */
#define FRAME_INDEXED 4u      /* a feature of backups that have an index */
#define FRAME_VOLUMES 8u      /* likewise of a store that has had a volume (volume_record.h) */
#define FRAME_FILE_USAGE 16u  /* likewise of one with SUPERBLOCK_FILE_USAGE */

enum frame_type {
	FRAME_HEAD = 1,
	FRAME_PAIRS = 2,
	FRAME_CHUNK = 3,
	FRAME_LOST = 4,
	FRAME_BASE = 5,
	FRAME_TAIL = 6,
	FRAME_RANGES = 7,
};

/*
 * u32 format, u32 incompatible feature bits, u64 cluster id, u32 chunk bytes,
 * u32 segment bytes, u64 index, u64 term, u64 base index, u64 each of the
 * counters in their order.
 */
struct frame_head {
	uint64_t cluster_id;
	uint32_t features;
	uint32_t chunk_bytes, segment_bytes;
	uint64_t index, term; /* what the state is as of */
	uint64_t base_index;  /* chunks of entries up to here are in the base; 0: there is none */
	struct superblock_counters counters;
};
#define FRAME_HEAD_LEN (48u + 6 * 8)

/* u64 each. */
struct frame_totals {
	uint64_t pairs, chunks, lost, based, data_bytes;
};
#define FRAME_TAIL_LEN 40u

/* Where the next frame starts and what it continues; zeros at the beginning. */
struct frame_chain {
	uint64_t off;
	uint32_t crc;
};

struct frame {
	uint8_t type;
	struct bytes meta, data;
};

/* --- writing --------------------------------------------------------------- */

/* Write the header of the next frame and advance the chain behind the frame. */
void frame_encode(struct frame_chain *chain, enum frame_type type, struct bytes meta,
		  uint32_t data_len, uint8_t out[FRAME_HEADER]);
void frame_head_encode(const struct frame_head *h, uint8_t out[FRAME_HEAD_LEN]);
void frame_totals_encode(const struct frame_totals *t, uint8_t out[FRAME_TAIL_LEN]);
/* The meta of a chunk frame, to w. */
void frame_chunk_encode(const struct store_chunk *c, struct writer *w);

/* --- reading --------------------------------------------------------------- */

/* Takes a stream in pieces of any size.  Zero it before use. */
struct frame_parser {
	struct frame_chain chain;
	uint8_t *buf; /* the frame under way: header, meta, data */
	size_t cap, have, need;
	bool verified; /* the header is, and need is the length of the whole frame */
	bool taken;    /* the frame in buf was answered */
	struct frame_chain next;
};

void frame_parser_fini(struct frame_parser *p);
/* Whether no part of a frame is waiting for its rest. */
static inline bool frame_parser_idle(const struct frame_parser *p)
{
	return p->taken || !p->have;
}
/*
 * Consume bytes from the front of *in.  *whole: a frame is complete, verified
 * (the data of a CHUNK, too) and in *out, borrowed until the next call; else all
 * of *in was consumed.  VS_ERR_BAD_SNAPSHOT, _NOMEM; the parser is of no use
 * afterwards.
 */
enum vs_err VS_MUST_USE frame_parse(struct frame_parser *p, struct bytes *in, struct frame *out,
				    bool *whole);

/* VS_ERR_BAD_SNAPSHOT, VS_ERR_NEWER_FORMAT. */
enum vs_err VS_MUST_USE frame_head_decode(struct bytes meta, struct frame_head *out);
/* The same from the first bytes of a stream. */
enum vs_err VS_MUST_USE frame_head_peek(struct bytes stream, struct frame_head *out);
enum vs_err VS_MUST_USE frame_totals_decode(struct bytes meta, struct frame_totals *out);
/* The table is borrowed. */
enum vs_err VS_MUST_USE frame_chunk_decode(struct bytes meta, struct store_chunk *out);
/* The next pair of a PAIRS frame, borrowed.  VS_ERR_END, VS_ERR_BAD_SNAPSHOT. */
enum vs_err VS_MUST_USE frame_pair(struct reader *r, struct bytes *key, struct bytes *value);

#endif
