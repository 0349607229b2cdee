/*
 * keys: the binary, order-preserving keys of the tree.
 *
 * One prefix byte per kind; integers are big-endian so that byte order is
 * numeric order.  Kinds are upper case; lower case is kept for keys that would
 * be local to a replica and no part of the replicated state.
 *
 *   'O' id64                object or bucket record      (object.h)
 *   'E' bucket64 name       entry: name -> object        (object.h)
 *   'D' bucket64 cookie64   the same entries in listing order
 *   'X' content64 end64     extent; keyed by its END offset in the file, so
 *                           that the first key > (content, off) covers off
 *   'C' index64 off32       chunk: data at off of log entry index
 *   'A' object64 name       extended attribute
 *   'P' session64 object64  pending object: {bucket64le, cookie64le, name}
 *   'N' session64 content64 content of an uncommitted replacement  (values: fs/record/hold.h)
 *   'U' session64 object64  object without a name that is still open
 *   'L' object64 ...        locks on an object           (object_lock.h)
 *   'M' session64 object64  the session has locks there; object 0: its lock epoch
 *   'G' id64                content, or xattrs of an object that is gone, to be collected
 *   'R' object64            space kept for a file        (object_reserve.h)
 *   'V' session64 id64      unfinished version of a file, recovered if the session dies
 *   'Q' ...                 read leases, and delegations (object_delegation.h)
 *   'T', 'H', 'J'           named snapshots, their versions of keys, pruning (snapshot_catalog.h)
 *   'B' bucket64            staging directory of a snapshot restore (staging.h)
 *   'Y' ...                 the object store tier        (engine/tier/pack/pack.h)
 *   'W', 'I', 'F'           volumes, their ids and their usage (volume_record.h)
 *   'Z' session64           session: {sequence64le, ...}
 *   'K' bytes               keys of the key-value shell
 *   'S' text                system values, among them the access keys of the S3 endpoint
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_KEYS_H
#define VS_ENGINE_KEYS_H

#include "engine/base/bytes.h"
#include "engine/tree/tree_limits.h"

#define KEY_NAME_MAX 255u /* bytes of an entry or xattr name */

/*
 * The id of a snapshot is that of its volume, or 0 for the whole store, followed by a number of
 * SNAPSHOT_ID_BITS.  That number and an object id together fit an inode number.
 */
#define SNAPSHOT_ID_BITS 23u
#define SNAPSHOT_OBJECT_BITS 40u

static inline uint64_t snapshot_id(uint64_t volume, uint64_t number)
{
	return volume << SNAPSHOT_ID_BITS | number;
}

static inline uint64_t snapshot_volume(uint64_t id)
{
	return id >> SNAPSHOT_ID_BITS;
}

static inline uint64_t snapshot_number(uint64_t id)
{
	return id - snapshot_id(snapshot_volume(id), 0);
}

/* All that the effects of a transaction (txn.h) need to know about values. */
#define KEY_OBJECT_ATIME_OFF 40u /* of the access time in a record */
#define KEY_HOLD_LEN 16u         /* of a 'U' value that begins with the u64 id of its file */

enum key_kind {
	KEY_OBJECT = 'O',
	KEY_ENTRY = 'E',
	KEY_DIRENT = 'D',
	KEY_EXTENT = 'X',
	KEY_CHUNK = 'C',
	KEY_XATTR = 'A',
	KEY_PENDING = 'P',
	KEY_PENDING_CONTENT = 'N',
	KEY_UNLINKED = 'U',
	KEY_LOCK = 'L',
	KEY_LOCK_HOLDER = 'M',
	KEY_GARBAGE = 'G',
	KEY_RESERVE = 'R',
	KEY_RECOVERED = 'V',
	KEY_LEASE = 'Q',
	KEY_SNAPSHOT = 'T',
	KEY_VERSION = 'H',
	KEY_PRUNE = 'J',
	KEY_STAGING = 'B',
	KEY_TIER = 'Y',
	KEY_VOLUME = 'W',
	KEY_ID_OWNER = 'I',
	KEY_USAGE = 'F',
	KEY_SESSION = 'Z',
	KEY_KV = 'K',
	KEY_SYSTEM = 'S',
};

/* A key by value; passes cheaply, needs no cleanup. */
struct key {
	uint16_t len;
	uint8_t b[TREE_KEY_MAX];
};

static inline struct bytes key_bytes(const struct key *k)
{
	return bytes_of(k->b, k->len);
}

static inline void key_set(struct key *k, struct bytes from)
{
	memcpy(k->b, from.p, from.len);
	k->len = (uint16_t)from.len;
}

/* Make k the first key behind itself in key order. */
static inline void key_advance(struct key *k)
{
	if (k->len < TREE_KEY_MAX) {
		k->b[k->len++] = 0;
		return;
	}
	while (k->len > 1 && k->b[k->len - 1] == UINT8_MAX)
		k->len--;
	k->b[k->len - 1]++;
}

/* Kind alone: the prefix of all keys of a kind. */
static inline void key_kind(struct key *k, enum key_kind kind)
{
	k->b[0] = (uint8_t)kind;
	k->len = 1;
}

/* Kind and one number: O, G, Z; and the prefix of E, D, X, A, P, N, U. */
static inline void key_u64(struct key *k, enum key_kind kind, uint64_t a)
{
	k->b[0] = (uint8_t)kind;
	put_be64(k->b + 1, a);
	k->len = 9;
}

/* Kind and two numbers: D, X, P, N, U. */
static inline void key_u64_u64(struct key *k, enum key_kind kind, uint64_t a, uint64_t b)
{
	key_u64(k, kind, a);
	put_be64(k->b + 9, b);
	k->len = 17;
}

/* Whether it is "." or "..". */
static inline bool key_name_is_dots(struct bytes name)
{
	return name.len && name.len <= 2 && !memcmp(name.p, "..", name.len);
}

/* Whether a directory can have such an entry, so that it leads no path out of that directory. */
static inline bool key_name_is_plain(struct bytes name)
{
	return name.len && name.len <= KEY_NAME_MAX && !memchr(name.p, '/', name.len) &&
	       !memchr(name.p, 0, name.len) && !key_name_is_dots(name);
}

/* Kind, number, name (1..KEY_NAME_MAX bytes, not checked): E, A. */
static inline void key_u64_name(struct key *k, enum key_kind kind, uint64_t a, struct bytes name)
{
	key_u64(k, kind, a);
	if (name.len)
		memcpy(k->b + 9, name.p, name.len);
	k->len = (uint16_t)(9 + name.len);
}

static inline void key_chunk(struct key *k, uint64_t index, uint32_t off)
{
	key_u64(k, KEY_CHUNK, index);
	put_be32(k->b + 9, off);
	k->len = 13;
}

/* 'S' or 'K' followed by text or bytes. */
static inline void key_text(struct key *k, enum key_kind kind, struct bytes text)
{
	k->b[0] = (uint8_t)kind;
	if (text.len)
		memcpy(k->b + 1, text.p, text.len);
	k->len = (uint16_t)(1 + text.len);
}

/* System values that a file system uses, and that network clients may therefore read. */
#define KEY_NEXT_ID "Snext-id"
#define KEY_RESERVED_SUM "Sreserved"
#define KEY_DIR_RENAME "Sdir-rename"

/*
 * The key, with an empty value, that allows split blocks: extents that begin or end inside a block.
 * It sets a feature bit in the superblock and in backups.
 */
#define KEY_SPLIT_BLOCKS "Ssplit-blocks"

static inline bool key_is_split_blocks(struct bytes key)
{
	return key.len == sizeof KEY_SPLIT_BLOCKS - 1 && !memcmp(key.p, KEY_SPLIT_BLOCKS, key.len);
}

/* Whether keys of this kind are part of the replicated state. */
static inline bool key_replicated(struct bytes k)
{
	return k.len && !(((const uint8_t *)k.p)[0] >= 'a');
}

/* The first number of a key; 0 if it has none. */
static inline uint64_t key_id(struct bytes k)
{
	return k.len >= 9 ? get_be64((const uint8_t *)k.p + 1) : 0;
}

/* What follows that number: the name in E and A. */
static inline struct bytes key_name(struct bytes k)
{
	return k.len >= 9 ? bytes_of((const uint8_t *)k.p + 9, k.len - 9) : bytes_of("", 0);
}

#define VERSION_OF_VOLUME 0xffu /* sorts behind the kind of every key */

/* The prefix of the versions for a volume's snapshots.  Those for the store's come before all. */
static inline void key_versions(struct key *k, uint64_t volume)
{
	key_kind(k, KEY_VERSION);
	if (volume) {
		k->b[1] = VERSION_OF_VOLUME;
		put_be64(k->b + 2, volume);
		k->len = 10;
	}
}

/* The version of key that was saved for that snapshot.  Names contain no zero byte. */
static inline void key_version(struct key *k, struct bytes key, uint64_t volume, uint64_t number)
{
	key_versions(k, volume);
	memcpy(k->b + k->len, key.p, key.len);
	k->b[k->len + key.len] = 0;
	put_be64(k->b + k->len + key.len + 1, number);
	k->len = (uint16_t)(k->len + key.len + 9);
}

/* The volume for whose snapshots a version was saved; 0: for those of the store. */
static inline uint64_t version_volume(struct bytes version)
{
	const uint8_t *p = version.p;

	return version.len >= 10 && p[1] == VERSION_OF_VOLUME ? get_be64(p + 2) : 0;
}

/* The id of the snapshot for which it was saved. */
static inline uint64_t version_tag(struct bytes version)
{
	return snapshot_id(version_volume(version),
			   get_be64((const uint8_t *)version.p + version.len - 8));
}

/* The key that a version belongs to; empty if it is not the key of a version. */
static inline struct bytes version_key(struct bytes version)
{
	const uint8_t *p = version.p;
	size_t off;

	if (version.len <= 10 || p[0] != KEY_VERSION)
		return bytes_of("", 0);
	off = version_volume(version) ? 10 : 1;
	if (version.len <= off + 9 || p[version.len - 9] ||
	    get_be64(p + version.len - 8) >= UINT32_MAX)
		return bytes_of("", 0);
	return bytes_of(p + off, version.len - off - 9);
}

static inline bool key_is_version_of(struct bytes version, struct bytes key, uint64_t volume)
{
	return !bytes_cmp(version_key(version), key) && version_volume(version) == volume;
}

/* The value that a version saved; p is NULL if the key was absent. */
static inline struct bytes version_value(struct bytes value)
{
	const uint8_t *p = value.p;

	return value.len && p[0] ? bytes_of(p + 1, value.len - 1) : bytes_of(NULL, 0);
}

/* A chunk is identified by the log entry that brought it and its offset in the entry's data. */
struct chunk_id {
	uint64_t index;
	uint32_t data_off;
};

static inline int chunk_id_cmp(struct chunk_id a, struct chunk_id b)
{
	if (a.index != b.index)
		return a.index < b.index ? -1 : 1;
	return (a.data_off > b.data_off) - (a.data_off < b.data_off);
}

/*
 * Whether a pair holds a reference to a chunk, and to which.  This is all that the store knows
 * about the values of extents, extended attributes and shell keys.
 */
static inline bool key_references(struct bytes key, struct bytes value, struct chunk_id *out)
{
	const uint8_t *k = key.p, *v = value.p;

	if (version_key(key).len) {
		k = version_key(key).p;
		value = version_value(value);
		v = value.p;
	}
	if (k[0] == KEY_EXTENT && value.len == 24)
		v += 8;
	else if ((k[0] == KEY_XATTR || k[0] == KEY_KV) && value.len == 17 && v[0] == 1)
		v += 1;
	else
		return false;
	*out = (struct chunk_id){get_le64(v), get_le32(v + 8)};
	return true;
}

/* The names of the system's keys that hold the cluster's revoked TLS keys. */
#define KEY_REVOCATION_COUNT "revocations"
#define KEY_REVOCATION_PREFIX "revoked/"
/* The same for the access keys of the S3 endpoint. */
#define KEY_S3_KEY_PREFIX "s3/key/"
/* The extended attributes that make a bucket public. */
#define KEY_XATTR_POLICY "trusted.veristore.policy"
#define KEY_XATTR_PUBLIC "trusted.veristore.acl"
/* The one that makes a single object public, and the one that lets objects expire. */
#define KEY_XATTR_MARK "trusted.veristore.public"
#define KEY_XATTR_LIFECYCLE "trusted.veristore.lifecycle"

static inline bool key_is_xattr(struct bytes key, const char *name)
{
	return key.len > 9 && *(const uint8_t *)key.p == KEY_XATTR &&
	       !bytes_cmp(key_name(key), bytes_text(name));
}

static inline bool key_makes_public(struct bytes key)
{
	return key_is_xattr(key, KEY_XATTR_POLICY) || key_is_xattr(key, KEY_XATTR_PUBLIC);
}

#endif
