/*
 * store_tier: what the store offers to, and asks of, the object store tier (engine/tier).
 *
 * A chunk whose place has segment 0 has no local copy.  Places are not replicated, so each node
 * evicts on its own.  A change of place becomes durable with the next checkpoint.
 *
 * Thread rule: thread-safe, except store_set_tier.
 */
#ifndef VS_ENGINE_STORE_TIER_H
#define VS_ENGINE_STORE_TIER_H

#include "engine/store/chunk_record.h"
#include "engine/store/store.h"

struct chunk_request {
	const struct store_pin *pin; /* NULL: the working state */
	struct chunk_id id;
	uint32_t off, len;
	const uint8_t *table; /* checksums of the blocks from off on */
	void *buf;
	bool cache;           /* a user is reading: keep a local copy if there is space */
	uint32_t nonblock_ms; /* 0, or as for store_chunk_try_read */
};

struct store_tier_ops {
	/* VS_OK if the chunk is in a pack, VS_ERR_NOENT if not.  Does not contact the bucket. */
	enum vs_err (*find)(void *arg, const struct store_pin *pin, struct chunk_id id);
	/* Whether a replica made from pin needs no local copies of uploaded chunks. */
	bool (*active)(void *arg, const struct store_pin *pin);
	/* Download and verify.  VS_ERR_NOENT, _CORRUPT_CHUNK, _TIER_*, _INTR. */
	enum vs_err (*read)(void *arg, const struct chunk_request *r);
	void (*used)(void *arg, uint64_t segment);
	bool (*wait)(void *arg, bool for_data);
	/* Whether a failed read is the fault of the whole bucket, and not of one pack. */
	bool (*is_down)(void *arg);
};

/* Call while no other thread uses the store.  ops NULL removes the tier.  VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE store_set_tier(struct store *s, const struct store_tier_ops *ops,
				       void *arg);

bool store_tier_attached(struct store *s);

struct store_data_bytes {
	uint64_t local;  /* live data in this store's segments */
	uint64_t absent; /* live data without a local copy; valid while a tier is attached */
	uint64_t freed;  /* chunks and records deleted since the store was opened */
};
struct store_data_bytes store_data_bytes(struct store *s);

/* The operations above, also for a store without a tier. */
enum vs_err VS_MUST_USE store_tier_find(struct store *s, const struct store_pin *pin,
					struct chunk_id id);
bool store_tier_has(struct store *s, const struct store_pin *pin, struct chunk_id id);
bool store_tier_active(struct store *s, const struct store_pin *pin);
enum vs_err VS_MUST_USE store_tier_read(struct store *s, const struct chunk_request *r);
bool store_tier_is_down(struct store *s);
void store_tier_used(struct store *s, uint64_t segment);
/* Space is short.  True after a brief wait if uploading and evicting may still free some. */
bool store_tier_wait(struct store *s, bool for_data);

/*
 * A member that lags can fill its disk before it learns that the data was uploaded.  Its way out is
 * a rebuild, so keep the space free that the empty store for one needs.
 */
void store_keep_rebuild_space(struct store *s, bool keep);

/*
 * As store_chunk_read, but unless nonblock_ms is 0 the caller cannot wait for the bucket, and has
 * been asking for that long.  VS_ERR_INTR: ask again later; the download has started if a slot was
 * free.
 */
enum vs_err VS_MUST_USE store_chunk_try_read(struct store *s, struct chunk_id id, uint32_t off,
					     void *buf, uint32_t len, uint32_t nonblock_ms);
/* Whether a chunk has no local copy, but is in a pack. */
bool store_chunk_is_evicted(struct store *s, struct chunk_id id);
/* Drop the local copies of those of these chunks, or of a segment's chunks, that are in packs. */
enum vs_err VS_MUST_USE store_evict_chunk(struct store *s, struct chunk_id id, uint64_t *bytes);
/* may_evict is asked before each chunk; false ends the eviction. */
enum vs_err VS_MUST_USE store_evict_segment(struct store *s, uint64_t segment,
					    bool (*may_evict)(void *arg, struct chunk_id id),
					    void *arg, uint64_t *bytes);
/* Read a whole chunk from this replica or another, without asking the tier. */
enum vs_err VS_MUST_USE store_chunk_read_replicas(struct store *s, struct chunk_id id, void *buf,
						  uint32_t len);
/* Give a chunk a local copy if it has none.  VS_ERR_NOENT, _CORRUPT_CHUNK, _NOSPC, _IO_*. */
enum vs_err VS_MUST_USE store_cache_chunk(struct store *s, struct chunk_id id, struct bytes data);

#endif
