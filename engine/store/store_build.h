/*
 * store_build: make a whole store out of pairs and chunks, in an empty
 * directory.
 *
 * What it is: the way into a new store that is not a log: for transfers from
 * elsewhere (transfer.h) and for what is salvaged from a damaged store.  Pairs
 * go straight into the tree, data into value segments; memory is bounded by
 * checkpoints on the way.
 *
 * What it is not: it does not judge what it is given beyond its form; who
 * calls it compares the counters with what they should be.
 *
 * Crash story: until store_build_finish returned, the file "building" says
 * that the directory holds nothing of use; store_open refuses it, and the next
 * store_build_open starts over, or goes on with what the last checkpoint has.
 *
 * Thread rule: one thread per object.
 */
#ifndef VS_ENGINE_STORE_BUILD_H
#define VS_ENGINE_STORE_BUILD_H

#include "engine/store/replog.h"
#include "engine/store/superblock.h"

struct store_build;

struct store_build_config {
	struct env *env;        /* outlives the object */
	uint64_t cluster_id;    /* 0: a random one */
	uint64_t cache_bytes;   /* 0: the default */
	uint32_t chunk_bytes;   /* as in struct store_config */
	uint32_t segment_bytes; /* as in struct store_config */
	/*
	 * Go on with the unfinished store that is there (else VS_ERR_NOENT), which keeps its id
	 * and sizes.  What is put then replaces what it has.
	 */
	bool resume;
	/*
	 * NULL, or the store whose data it reuses (store_reuse.h).  It gets that one's id and
	 * sizes, and resumes only if it was begun for that one.
	 */
	struct store *old;
	/* store_build_finish leaves it unfinished, until store_build_release. */
	bool has_more_steps;
};

/* A chunk without its place. */
struct store_chunk {
	uint64_t index; /* identity: data_off of entry index */
	uint32_t data_off;
	uint32_t len, refs;   /* 1 or more */
	const uint8_t *table; /* one CRC32C for each 4096 bytes */
};

/*
 * VS_ERR_EXIST: the directory holds a store; VS_ERR_NOT_STORE: it holds other
 * files; _LOCKED, _CONFIG, _NOSPC, _IO_*, _NOMEM.
 */
enum vs_err VS_MUST_USE store_build_open(const struct store_build_config *config,
					 struct store_build **out);

/*
 * Put a pair, in any order (ascending is fastest and packs best).  Not for
 * chunks.  VS_ERR_EXIST: the key is there already; VS_ERR_CORRUPT_VALUE: no key
 * or value of a store; _NOSPC, _IO_*, _NOMEM.
 */
enum vs_err VS_MUST_USE store_build_put(struct store_build *b, struct bytes key,
					struct bytes value);
/*
 * Put a chunk and its data, which is not verified here.  Reads fail with VS_ERR_CORRUPT_CHUNK where
 * it does not match the table, and everywhere if data is NULL.  Errors as store_build_put.
 */
enum vs_err VS_MUST_USE store_build_chunk(struct store_build *b, const struct store_chunk *c,
					  const void *data);

/* No pack has the data of that chunk of store_build_store either, so it is known damage. */
void store_build_note_lost(struct store *s, struct chunk_id id);

/* Of a store that was resumed: store_build_chunk with the data it has.  VS_ERR_NOENT: it has none.
 */
enum vs_err VS_MUST_USE store_build_keep(struct store_build *b, const struct store_chunk *c);
/* Remove what is behind key `after` and before `before`; an empty one is no limit. */
enum vs_err VS_MUST_USE store_build_drop(struct store_build *b, const struct key *after,
					 struct bytes before);

/* For scans of what has been put so far; its counters. */
struct store *store_build_store(struct store_build *b);
void store_build_counters(struct store_build *b, struct superblock_counters *out);

/*
 * Make it a store whose state is that of entry index of term, durably; its log
 * goes on at index + 1.  index is not below that of any chunk.  With hard, it is
 * that of a member of a group.  Only close remains afterwards.
 */
enum vs_err VS_MUST_USE store_build_finish(struct store_build *b, uint64_t index, uint64_t term,
					   const struct replog_hard *hard);
/* Let everybody open the closed store, which had more steps.  Errors of env. */
enum vs_err VS_MUST_USE store_build_release(struct env *env);

/* Without a successful finish the directory stays marked as unfinished. */
void store_build_close(struct store_build *b);

#endif
