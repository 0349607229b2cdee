/*
 * pack: the replicated records of the tier, and the names of its objects.
 *
 * A pack is the data of consecutive live chunks, and a trailer (pack_trailer.h).  Offsets and
 * lengths here are those of the data, before any compression or encryption.
 * Chunk ids only grow and are uploaded in order, so packs cover disjoint ranges of ids.  Values
 * are little-endian.
 *
 *   'Y' 's'                 u8 version, then the fields of struct tier_state in order; version 1
 *                           ends with the address, and is written unless `framed` is set
 *   'Y' 'i' index64 off32   index block, keyed by its last chunk: pack id, u32 pack length,
 *                           u32 offset of its first chunk, {u64 index, u32 off, u32 length}...
 *                           Bits 30 and 31 of the pack length are its form.  With frames, their
 *                           table and any cipher header precede the chunks.
 *   'Y' 'k' node64          u64 id of the first key that this node has
 *   'Y' 'K' node64          u64 the same, recorded ahead of a change
 *   'Y' 'd' pack id         u64 time at which the pack became garbage
 *   'Y' 'm' nonce64         u64 epoch: this store may have written that owner marker
 *   'Y' 'a' node64          u64 time of the detach for which this node has all data
 *   'Y' 'h' 0               u64 time until which no pack is deleted, for a backup or a take-over
 *   'Y' 'h' 1               u64 duration of that hold
 *   'Y' 'b' 0               u64 epoch of the newest recorded pack, or of a new leader's marker
 *   'Y' 'c' 0               u64 first epoch after the store was found to be a copy
 *   'Y' 'e'                 the catalog of metadata backups (catalog.h)
 *   'Y' 'q' kind64          u64 number of a backup: a request to the leader
 *   'Y' 'r' nonce64         u64 number from which on no backup names that garbage pack
 *   'Y' 'o' key64           u64 number from which on backups need only that key; all ones: none yet
 *   'Y' 'f' node64          u64 the leader's request for a successor (node 0), or an answer
 *   'Y' 'p' 0               u64 that changes while a slow upload makes progress
 *   'Y' 'A' kind64          u64 number of a request to retry the deferred chunks, or of its answer
 *   'Y' 'D' 0               u64 that changes while the writers of some member wait for space
 *   'Y' 'F' 0               u64 twice the epoch in which the leader's requests fail, plus 1 if the
 *                           bucket is full; 0: they work
 *   'Y' 'G' digest64        u8 version 1, the key of an access grant that a backup may hold
 *   'Y' 'g' 0               u64 grace period in seconds
 *   'Y' 'J' node64          u64 seconds after which that member wants a backup; 0: never
 *   'Y' 'j' node64          u8 version 1, u32 seconds for which that member wants backups kept
 *   'Y' 'n' node64          u64 stamp of that node's data directory
 *   'Y' 'l' pack id         a pack that the bucket does not return intact: u8 version 1, u8 kind,
 *                           u32 node, offset, length and chunks (struct tier_fault)
 *   'Y' 'R' pack id         u8 version 1: the bucket has refused to delete that garbage pack
 *   'Y' 'T' 0               u64 epoch from which on every pack has a trailer
 *   'Y' 'T' 1               u64 that only release 0.4.0 uses
 *   'Y' 'U' index64         u64 offset of the last chunk of that log entry whose upload is deferred
 *   'Y' 'W'                 u8 version 1, u64 request, and for each pack that is recalled the id of
 *                           its first chunk and that after its last, as {u64 index, u32 off}
 *   'Y' 'X' node64          u64 the last such request for which that node has all data
 *
 * A release ignores records that it does not know.  The state must keep the last key.
 *
 * Objects, in hexadecimal: TIER/packs/EPOCH-NONCE-INDEX-OFF and TIER/owners/NONCE.
 *
 * Thread rule: thread-safe.  Functions that read return the errors of store_scan.
 */
#ifndef VS_ENGINE_PACK_H
#define VS_ENGINE_PACK_H

#include "engine/store/walk.h"
#include "engine/tier/pack/objstore.h"
#include "engine/tier/pack/pack_frames.h"

#define PACK_BLOCK_CHUNKS 250u
#define PACK_CHUNKS (8 * PACK_BLOCK_CHUNKS)
#define PACK_NAME_MAX 96u
#define TIER_KEYS_MAX 8u

enum tier_record {
	TIER_RETRY = 'A',
	TIER_DEMAND = 'D',
	TIER_FAILING = 'F',
	TIER_GRANT = 'G',
	TIER_INTERVAL = 'J',
	TIER_NEXT_KEY = 'K',
	TIER_RETAINED = 'R',
	TIER_TRAILERS = 'T',
	TIER_DEFERRED = 'U',
	TIER_RECALL = 'W',
	TIER_RECALLED = 'X',
	TIER_ACK = 'a',
	TIER_NEWEST = 'b',
	TIER_COPY = 'c',
	TIER_DEAD = 'd',
	TIER_CATALOG = 'e',
	TIER_HANDOVER = 'f',
	TIER_GRACE = 'g',
	TIER_HOLD = 'h',
	TIER_INDEX = 'i',
	TIER_RETENTION = 'j',
	TIER_KEY = 'k',
	TIER_FAULT = 'l',
	TIER_MARKER = 'm',
	TIER_STAMP = 'n',
	TIER_SOLE_KEY = 'o',
	TIER_PROGRESS = 'p',
	TIER_REQUEST = 'q',
	TIER_KEPT = 'r',
	TIER_STATE = 's',
};

enum tier_mode {
	TIER_NONE,
	TIER_ACTIVE,
	TIER_DETACHING, /* the nodes download everything; may return to TIER_ACTIVE */
	TIER_DETACHED,  /* they have; the packs are being deleted */
};

struct tier_key_use {
	uint64_t id, packs;
};

struct tier_state {
	enum tier_mode mode;
	uint64_t id;          /* random: separates stores that share a prefix */
	uint64_t epoch;       /* a pack can be recorded only in the epoch that its name has */
	uint64_t since_ns;    /* when the mode was entered */
	struct chunk_id next; /* the uploader has passed all chunks before it */
	uint64_t packs, bytes;
	uint64_t rival;   /* the owner marker of a copy of this store; 0: none */
	uint64_t missing; /* packs that the last listing lacked */
	struct objstore_address address;
	bool framed; /* packs may have frames, which release 0.2.0 would take for damage */
	uint64_t stored_bytes; /* what `bytes` take in the bucket */
	/* The key for new packs, then older ones that packs still have.  Id 0: none. */
	struct tier_key_use key[TIER_KEYS_MAX];
};

struct pack_id {
	uint64_t epoch, nonce;
	struct chunk_id first;
};

struct pack_entry {
	struct chunk_id id;
	uint32_t len;
};

/* Adjacent chunks of one pack. */
struct pack_range {
	struct pack_id pack;
	struct pack_layout layout;
	uint32_t pack_bytes, off, bytes, count;
	struct pack_entry entry[PACK_BLOCK_CHUNKS];
};

struct pack {
	struct pack_id id;
	uint32_t bytes, count;
	struct pack_entry entry[PACK_CHUNKS];
	struct pack_layout layout;
};

static inline struct chunk_id chunk_id_after(struct chunk_id id)
{
	return (struct chunk_id){id.index, id.data_off + 1};
}

static inline struct chunk_id pack_end(const struct pack *p)
{
	return chunk_id_after(p->entry[p->count - 1].id);
}

/* The length of the object without its trailer. */
uint32_t pack_body_bytes(const struct pack *p);

void tier_key(struct key *k, enum tier_record record);
/* The records that map a number to a number.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE tier_number_get(struct store *s, enum tier_record record, uint64_t id,
					uint64_t *out);
void tier_number_put(struct txn *t, enum tier_record record, uint64_t id, uint64_t number);
void tier_number_del(struct txn *t, enum tier_record record, uint64_t id);
/* For these two, 0 stands for a missing record.  The second adds a condition. */
enum vs_err VS_MUST_USE tier_number_or_zero(struct store *s, enum tier_record record, uint64_t id,
					    uint64_t *out);
void tier_number_expect(struct txn *t, enum tier_record record, uint64_t id, uint64_t number);

void tier_record_key(struct key *k, enum tier_record record, uint64_t id);

/* A member's TIER_RETENTION: 0 without a record, and UINT32_MAX if it cannot be understood. */
uint32_t tier_retention_get(struct store *s, uint32_t node);
void tier_retention_put(struct txn *t, uint32_t node, uint32_t keep_s);

/* All zero without a tier, and after an error.  VS_ERR_NEWER_FORMAT, _CORRUPT_VALUE. */
enum vs_err VS_MUST_USE tier_state_get(struct store *s, const struct store_pin *pin,
				       struct tier_state *out);
enum vs_err VS_MUST_USE tier_state_decode(struct bytes value, struct tier_state *out);
/* buf has TREE_VALUE_MAX bytes. */
struct bytes tier_state_encode(const struct tier_state *st, uint8_t *buf);
/* Make t conditional on old, and replace it unless next is NULL. */
void tier_state_txn(struct txn *t, const struct tier_state *old, const struct tier_state *next);
/* Make id the key for new packs.  False if too many older keys are still in use. */
bool tier_state_set_key(struct tier_state *st, uint64_t id);
/* Add a pack to the totals. */
void tier_state_count(struct tier_state *st, const struct pack *p);
/* The packs of an encrypted tier that have an older key, or none. */
uint64_t tier_stale_packs(const struct tier_state *st);

void pack_name(uint64_t tier, const struct pack_id *id, char name[PACK_NAME_MAX]);
/* False for a name that pack_name does not produce. */
bool pack_name_parse(uint64_t tier, const char *name, struct pack_id *out);
void pack_marker_name(uint64_t tier, uint64_t nonce, char name[PACK_NAME_MAX]);

/*
 * The range with the first uploaded chunk at or after id.  Ranges divide an index block into
 * parts of at most max_bytes, or of one larger chunk.  VS_ERR_NOENT.
 */
enum vs_err VS_MUST_USE pack_range_from(struct store *s, const struct store_pin *pin,
					struct chunk_id id, uint32_t max_bytes,
					struct pack_range *out);
/* The same within one index block.  VS_ERR_CORRUPT_VALUE. */
enum vs_err VS_MUST_USE pack_block_decode(struct bytes value, struct chunk_id id,
					  uint32_t max_bytes, struct pack_range *out);
/* The entry of a chunk and its offset in the range; NULL if it has none. */
const struct pack_entry *pack_range_find(const struct pack_range *r, struct chunk_id id,
					 uint32_t *off);
/* The pack with the first uploaded chunk at or after id.  VS_ERR_NOENT; _COND: it changed. */
enum vs_err VS_MUST_USE pack_from(struct store *s, struct chunk_id id, struct pack *out);
/* VS_OK if the index refers to this pack, else VS_ERR_NOENT. */
enum vs_err VS_MUST_USE pack_is_recorded(struct store *s, const struct pack_id *id);
/* The same, with its pack_body_bytes. */
enum vs_err VS_MUST_USE pack_recorded_bytes(struct store *s, const struct pack_id *id,
					    uint32_t *out);

/* Counts the packs of a listing, except truncated ones; pack_census_add is its callback. */
struct pack_census {
	struct store *store;
	uint64_t tier;
	uint64_t recorded, unknown;
	enum vs_err err;
};
void pack_census_add(void *census, const char *name, uint64_t len);

/* Add a pack to the index, or move it from there to the garbage; both adjust *state. */
void pack_txn_add(struct txn *t, const struct pack *p, struct tier_state *state);
void pack_txn_retire(struct txn *t, const struct pack *p, uint64_t now_ns,
		     struct tier_state *state);
/* block is a whole index block. */
void pack_txn_drop_block(struct txn *t, const struct pack_range *block);
void pack_txn_dead(struct txn *t, const struct pack_id *id, uint64_t now_ns);
void pack_dead_key(struct key *k, const struct pack_id *id);
bool pack_dead_parse(struct bytes key, struct pack_id *out);

#endif
