/*
 * transfer: all replicated state as of one log index, as one verified stream
 * (transfer_format.h); and a new store made from it.
 *
 * What it is: what a backup writes, what a restore reads, and what a replica
 * that is too far behind is sent.
 *
 * What it is not: it does not compress, send or store the stream.
 *
 * Writing: the state is that of a pin, so writers go on meanwhile; the space
 * that the pin keeps from being used again is the price.  The same pin gives
 * the same bytes, so that a receiver who has the first n gets the rest by
 * transfer_export_skip(n).  Memory: a chunk and 64 KiB.
 *
 * Reading: the stream is pushed into an import in pieces of any size.  Every
 * frame is verified before anything of it is used, and at the end counters and
 * state hash must be those of the source.  The directory holds a store when,
 * and only when, transfer_import_finish returned VS_OK; until then store_open
 * answers VS_ERR_UNFINISHED, after a crash, too, and an import may start over.
 *
 * Or it resumes, with the same or any later transfer of the same history, whoever
 * sends it.  Chunks never change and come in the order of their entries, so what an
 * interrupted import has is a base (transfer_import_base): only the data behind it
 * comes again, and the keys.  A member's old store is a base in the same way.
 *
 * Parts: the frames can also be written and read in parts, each a frame chain of its own.  The
 * keys decide where a part ends, so a later transfer has the same parts where nothing changed.
 *
 * Thread rule: one thread per object; exports run beside everything else on
 * the store.
 */
#ifndef VS_ENGINE_TRANSFER_H
#define VS_ENGINE_TRANSFER_H

#include "engine/store/last_copy.h"
#include "engine/transfer/backup_stream.h"
#include "engine/transfer/snapshot_source.h"

/* --- writing --------------------------------------------------------------- */

#define TRANSFER_CHUNK_KEY_LEN 13u
#define TRANSFER_PART_FULL (4u << 20) /* a part ends with the frame that reaches this length */
#define TRANSFER_PART_MAX (TRANSFER_PART_FULL + FRAME_HEADER + FRAME_META_MAX + FRAME_DATA_MAX)

struct transfer_export;

struct transfer_export_config {
	/*
	 * Leave out the data of chunks of entries up to this index: the reader has
	 * them from an earlier transfer of this store, as of this index.  0: none.
	 */
	uint64_t base_index;
	/* But not of these, which that transfer lacks: the keys of chunks, in ascending order. */
	struct bytes again;
	uint64_t id; /* for the head; 0: that of the store */
	/*
	 * For the head; index 0: that of the pin.  Opening a stopped member adds entries without
	 * data, whose indexes its cluster gives to others.
	 */
	struct store_log_end as_of;
	/*
	 * Feature bits that a reader must know: FRAME_FEATURES for a backup.  A transfer between
	 * nodes sets none, because the cluster's feature level already limits what the state holds.
	 */
	uint32_t features;
	/*
	 * For a replica of the same store: keep the records of the tier, and leave out the data
	 * that it holds.  Otherwise the stream has all data and no trace of the tier.
	 */
	bool keep_tier;
	uint32_t part_bytes; /* for transfer_export_part: the average length of a part's keys */
	/*
	 * The index to write (range_plan.h), which must be complete before the first read; or NULL.
	 * Not with keep_tier or snapshot.
	 */
	const struct ranges *ranges;
	/* Write only this named snapshot of the pin; it sets the base. */
	struct snapshot_source *snapshot;
	/*
	 * Called for each chunk that is damaged; it is left out.  NULL: reading the
	 * transfer fails at it.  transfer_export_skip then reads the data that it skips, except
	 * that of the first intact_bytes of the stream, of which an earlier export left out none.
	 */
	void (*lost)(void *arg, const struct store_chunk *c, enum vs_err err);
	uint64_t intact_bytes;
	void *arg;
};

/* Take the records of the tier out of the counters of a state.  The errors of store_scan. */
enum vs_err VS_MUST_USE transfer_uncount_tier(struct store *s, const struct store_pin *pin,
					      struct superblock_counters *counters);

/* pin stays the caller's and outlives the export; config NULL: all defaults.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE transfer_export_open(struct store *s, const struct store_pin *pin,
					     const struct transfer_export_config *config,
					     struct transfer_export **out);
void transfer_export_close(struct transfer_export *x);

/* What the first frame says; for progress: about counters.live_bytes are to come. */
const struct frame_head *transfer_export_head(const struct transfer_export *x);

/*
 * The next bytes; *got < cap only at the end.  Blocking.  VS_ERR_CORRUPT_CHUNK,
 * _CORRUPT_PAGE, _IO_READ, _NOMEM; the transfer is of no use afterwards.
 */
enum vs_err VS_MUST_USE transfer_export_read(struct transfer_export *x, void *buf, size_t cap,
					     size_t *got);
/*
 * Go on at byte off, at or behind the present one, without reading the data in
 * between.  VS_ERR_RANGE: the stream is shorter; else as transfer_export_read.
 */
enum vs_err VS_MUST_USE transfer_export_skip(struct transfer_export *x, uint64_t off);
/* In place of those two: the next part.  buf has TRANSFER_PART_MAX bytes; *len is 0 at the end. */
enum vs_err VS_MUST_USE transfer_export_part(struct transfer_export *x, void *buf, size_t *len);
/* Or the frames of range i of the index as one part.  Those of a thinned range have no data. */
enum vs_err VS_MUST_USE transfer_export_range(struct transfer_export *x, size_t i, void *buf,
					      size_t *len);

/* --- reading --------------------------------------------------------------- */

struct transfer_import;

struct transfer_import_config {
	struct env *env;      /* the directory of the new store; outlives the import */
	uint64_t cache_bytes; /* 0: the default */
	uint64_t cluster_id;  /* of the new store; 0: that of the transfer */
	bool lacks_packs;     /* the transfer refers to none, so the data that it omits is damage */
	/*
	 * A replica that replaces its store with the group's state: its term and vote,
	 * which must not be lost with the old store (F01).  NULL: a store of its own.
	 * Borrowed until the end of transfer_import_finish.
	 */
	const struct replog_hard *hard;
	/*
	 * For a transfer with a base: get the data of chunk c, which is verified
	 * then.  Asked for in ascending order of (index, data_off).  VS_ERR_NOENT: it is
	 * lost.
	 */
	enum vs_err (*base)(void *arg, const struct store_chunk *c, void *buf);
	void *arg;
	/*
	 * Takes the data of each chunk, in ascending order, in place of the local disk.  It may
	 * load records of the tier into s.  The transfer must have none.
	 */
	enum vs_err (*offload)(void *arg, struct store *s, const struct store_chunk *c,
			       const void *data);
	/* May change the verified state in s (store_load) before it becomes a store. */
	enum vs_err (*adjust)(void *arg, struct store *s);
	void *tier_arg; /* for those two, which may be NULL */
	bool resume;    /* go on with an interrupted import, which is the base */
	/*
	 * NULL, or the store that the new one replaces, with install_complete_reusing.  Its copies
	 * of chunks are reused (store_reuse.h), and it is taken to have all up to old_index.
	 */
	struct store *old;
	uint64_t old_index;
};

struct transfer_import_result {
	struct frame_head head;
	uint64_t lost; /* chunks without data: reading them fails */
};

/* Writes nothing yet.  VS_ERR_NOMEM; to resume: VS_ERR_NOENT, and the errors of store_open. */
enum vs_err VS_MUST_USE transfer_import_open(const struct transfer_import_config *config,
					     struct transfer_import **out);
/* The highest base_index that an import can take which resumes or has an old store; else 0. */
uint64_t transfer_import_base(const struct transfer_import *im);
/* Make what has come so far durable, for an import that resumes; else some of it comes again. */
void transfer_import_save(struct transfer_import *im);
/*
 * Have store `old` give back the disk space for the next len bytes, if they lack it.  With
 * may_drop it also loses the data that the transfer has shown to be deleted.
 */
void transfer_import_make_room(struct transfer_import *im, struct store *old, uint32_t len,
			       bool may_drop);
/*
 * Take the next bytes.  VS_ERR_EXIST, _NOT_STORE, _LOCKED: the directory is no
 * place for a new store; VS_ERR_BAD_SNAPSHOT, _NEWER_FORMAT; _NOSPC, _IO_*,
 * _NOMEM; _NOENT: a resumed import is no base for this transfer; _STALE: the old store lacks a
 * chunk, and transfer_import_base is now below it.  After an error only that, save and close
 * remain.
 */
enum vs_err VS_MUST_USE transfer_import_write(struct transfer_import *im, const void *buf,
					      size_t len);
/* The same for one whole part. */
enum vs_err VS_MUST_USE transfer_import_part(struct transfer_import *im, struct bytes part);
/* In place of those two: take a whole backup.  Also the errors of the stream. */
enum vs_err VS_MUST_USE transfer_import_backup(struct transfer_import *im,
					       const struct backup_stream *stream);
/*
 * Everything was written: compare, make the store durable and valid.  Its
 * applied index is that of the transfer and its log goes on behind it.
 * VS_ERR_BAD_SNAPSHOT: the end is missing or the state is not the source's.
 */
enum vs_err VS_MUST_USE transfer_import_finish(struct transfer_import *im,
					       struct transfer_import_result *out);
void transfer_import_close(struct transfer_import *im);

#endif
