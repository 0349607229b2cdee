/*
 * volume_record: the keys that describe volumes, and what a pair costs its volume.
 *
 * A volume is a directory in the root with its own limits.  Its id is that of this directory.  It
 * takes ids in aligned blocks, and a block belongs to it for as long as it exists.  So the id in a
 * key of the file system reveals the key's volume.  Every other id belongs to volume 0, which has
 * no record and no limits.
 *
 * No other id of a volume's first block is given out.  Its directories without an entry are there,
 * at the volume's id plus OBJECT_RECOVERED_ROOT and plus OBJECT_HIDDEN_ROOT.  The lock version
 * (object_lock.h) at its id plus OBJECT_ROOT orders its moves of directories, as KEY_DIR_RENAME
 * does.
 *
 *   'W' volume64                u8 version 2, u8 state, u64 byte limit, u64 file limit, u64 time of
 *                               creation, u64 origin, u64 ceiling, u64 snapshot limit, u64 bytes
 *                               that the upgrade has added to the byte limit, name
 *   'S' "volume/" name          u64 volume
 *   'I' block64                 u64 volume that owns the VOLUME_ID_BLOCK ids from there on
 *   'F' volume64 'U'            u64 bytes, u64 files, u64 stored bytes; missing: none
 *   'F' volume64 index64 off32  u32 live references of the volume to that chunk, u32 its length
 *   'F' volume64 index64 off32 'H'  u32 references of the versions that its own snapshots read
 *
 * An *old* volume has a record of version 1, which lacks the three fields before the name.  Its
 * limits apply to other figures, until it is upgraded (engine/volume/volume_upgrade.h):
 *
 *   'F' volume64                u64 stored bytes, u64 records with a name; missing: none
 *
 * Apply derives the 'F' keys from the others (state/usage.h, state/snapshot_save.h), so they may
 * not be cached.  Values are little-endian.
 *
 * Thread rule: pure, but for the functions that take a keyspace, which are thread-safe.
 */
#ifndef VS_ENGINE_VOLUME_RECORD_H
#define VS_ENGINE_VOLUME_RECORD_H

#include "engine/store/keyspace.h"

#define VOLUME_ID_BLOCK 4096u
#define VOLUME_HIDDEN_OFFSET 3u
#define VOLUME_NAME_MAX 63u /* a volume is also an S3 bucket */
/* Of the numbers of new snapshots in a store with volumes.  Inode numbers need the other bit. */
#define VOLUME_SNAPSHOT_BITS (SNAPSHOT_ID_BITS - 1)
#define VOLUME_NAME_KEYS "Svolume/"
#define VOLUME_RECORD_MAX (58u + VOLUME_NAME_MAX)
#define VOLUME_LEVEL 6u /* the feature level of a volume that is not old */
#define VOLUME_USAGE_KEY_LEN 10u
#define VOLUME_USAGE_LEN 24u
#define VOLUME_OLD_USAGE_LEN 16u
#define VOLUME_CHUNK_LEN 8u
#define VOLUME_BLOCK 4096u
/* What the cost of a file depends on in its record (object.h). */
#define VOLUME_FLAGS_OFF 1u
#define VOLUME_NLINK_OFF 16u
#define VOLUME_SIZE_OFF 24u
#define VOLUME_ALLOC_OFF 32u
#define VOLUME_FIELDS_END 40u
#define VOLUME_FLAG_RESERVED 16u
#define VOLUME_FLAG_SEALED 1024u

/* A volume passes through these in order, and can skip the second. */
enum volume_state {
	VOLUME_CREATING = 1, /* its directory has no name yet */
	VOLUME_READY = 2,
	VOLUME_DELETING = 3, /* it has no name any more, and nothing can be added */
};

struct volume_usage {
	uint64_t bytes, files; /* what its users see: the sum of volume_file_cost */
	uint64_t stored;       /* all its pairs and chunks, seen or not.  As a limit: the ceiling */
};

struct volume {
	uint64_t id;
	enum volume_state state;
	struct volume_usage limit; /* UINT64_MAX: none */
	uint64_t snapshot_limit;   /* see volume_snapshot_limit; 0: the default; UINT64_MAX: none */
	uint64_t added_bytes;      /* the part of limit.bytes that nobody has asked for */
	bool is_old;
	uint64_t created_ns;
	uint64_t origin; /* of a clone: a hash of how its source was named; else 0 */
	char name[VOLUME_NAME_MAX + 1];
};

/* --- formats --- */

static inline void volume_owner_key(struct key *k, uint64_t id)
{
	key_u64(k, KEY_ID_OWNER, id - id % VOLUME_ID_BLOCK);
}

void volume_name_key(struct key *k, const char *name);
void volume_usage_key(struct key *k, uint64_t volume);
void volume_chunk_key(struct key *k, uint64_t volume, struct chunk_id chunk);
void volume_kept_chunk_key(struct key *k, uint64_t volume, struct chunk_id chunk);
struct bytes volume_encode(const struct volume *v, uint8_t out[VOLUME_RECORD_MAX]);
/* VS_ERR_CORRUPT_VALUE, VS_ERR_NEWER_FORMAT. */
enum vs_err VS_MUST_USE volume_decode(uint64_t id, struct bytes value, struct volume *out);
struct bytes volume_usage_encode(struct volume_usage usage, uint8_t out[VOLUME_USAGE_LEN]);
/* It leaves out usage.bytes, which equals usage.stored in an old volume. */
struct bytes volume_old_usage_encode(struct volume_usage usage, uint8_t out[VOLUME_USAGE_LEN]);
/* Either of the two.  A malformed value counts as zero; fsck corrects it. */
struct volume_usage volume_usage_decode(struct bytes value);

/* The kinds of keys that are charged to the volume of their id.  The marks of sessions are free. */
#define VOLUME_CHARGED_KINDS "ADEORX"
bool volume_charges(struct bytes key);
/* The stored bytes of such a pair, without the chunk that it may refer to. */
uint64_t volume_pair_cost(struct bytes key, struct bytes value);
/* Whether the pair counts as a file of an old volume. */
bool volume_pair_has_name(struct bytes key, struct bytes value);
/*
 * What an object costs: its written and reserved blocks, and at least one.  It is free without a
 * name, or sealed in .recovered.  The arguments are its 'O' and 'R' values, which may be empty.
 */
struct volume_usage volume_file_cost(struct bytes record, struct bytes reserve);
/* Whether that cost counts.  The hidden root is free, because its users can never remove it. */
static inline bool volume_counts_object(uint64_t volume, uint64_t id)
{
	return id != volume + VOLUME_HIDDEN_OFFSET;
}
/* The bytes of record `now`, if it has grown without a name; else 0. */
uint64_t volume_nameless_growth(struct bytes old, struct bytes now);
/* Whether the 'R' value counts for that record. */
static inline bool volume_record_reserves(struct bytes record)
{
	return record.len >= VOLUME_FIELDS_END &&
	       (((const uint8_t *)record.p)[VOLUME_FLAGS_OFF] & VOLUME_FLAG_RESERVED);
}

/* The default ceiling for a volume of that size. */
uint64_t volume_ceiling(uint64_t size_bytes);
/* Mounts stop so far below the ceiling, and a confined client can get so far above it. */
uint64_t volume_margin(const struct volume *v);
/* It gets no new snapshot while its snapshots hold more bytes than this. */
uint64_t volume_snapshot_limit(const struct volume *v);

/* --- reading --- */

/* The volume of an object, content or cookie id. */
enum vs_err VS_MUST_USE volume_of(struct keyspace *ks, uint64_t id, uint64_t *volume);
/* Whether id is `offset` more than the id of a volume other than 0.  False after an error. */
bool volume_has_at(struct keyspace *ks, uint64_t id, uint32_t offset);
/* As keyspace_new_volume_ids, for the volume of id. */
enum vs_err VS_MUST_USE volume_new_ids_beside(struct keyspace *ks, uint64_t id, uint32_t count,
					      uint64_t *first);
/* VS_ERR_NOENT; the errors of volume_decode. */
enum vs_err VS_MUST_USE volume_get(struct keyspace *ks, uint64_t id, struct volume *out);
enum vs_err VS_MUST_USE volume_find(struct keyspace *ks, const char *name, struct volume *out);
/* Make t fail if the record changes.  Volume 0 is always ready.  VS_ERR_STALE: it is not ready. */
enum vs_err VS_MUST_USE volume_txn_if_ready(struct keyspace *ks, struct txn *t, uint64_t id);
enum vs_err VS_MUST_USE volume_get_usage(struct keyspace *ks, uint64_t id,
					 struct volume_usage *out);
/* volume_file_cost of object id, which has that record. */
enum vs_err VS_MUST_USE volume_get_file_cost(struct keyspace *ks, uint64_t id, struct bytes record,
					     struct volume_usage *out);
/* How many references the volume has to the chunk. */
enum vs_err VS_MUST_USE volume_get_references(struct keyspace *ks, uint64_t id,
					      struct chunk_id chunk, uint32_t *out);
/* Call each for every volume, oldest first, as keyspace_walk does. */
typedef enum vs_err (*volume_fn)(void *arg, const struct volume *v);
enum vs_err VS_MUST_USE volume_each(struct keyspace *ks, volume_fn each, void *arg);

#endif
