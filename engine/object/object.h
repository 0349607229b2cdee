/*
 * object: buckets, entries, objects and their contents on top of transactions.
 *
 * What it is: the meaning of the keys of keys.h: record formats, functions
 * that add the changes of one thing to a transaction, reading of file
 * contents, and lookup by path (object_api.h).  POSIX rules, permissions,
 * caches and handles live in fs/.
 *
 * Contents.  A file's bytes belong to a *content*, a number in its record, not
 * to the object: replacing a file builds a new content beside the old one and
 * switches the number in one transaction (P2).  Extents are keyed by content.
 * A content that lost its object is queued ('G') and collected in steps.  A
 * content that is not yet an object's is listed under 'N' for its session and
 * collected when the session ends without a commit.
 *
 * Extents.  ['X' content end] -> {start, chunk index, chunk data offset, skip}.
 * File offset and skip are multiples of OBJECT_BLOCK; only the extent at the
 * end of the file may end elsewhere.  Holes are missing extents.  Bytes of the
 * last block behind the file's size are not stored.  In a store with split
 * blocks (keys.h), an extent may begin and end at any byte.
 *
 * Concurrency: every change of an object's record or extents is conditional on
 * the record being unchanged (txn_if_value) and bumps `change`, so evaluating
 * against the current state without a lock is safe: VS_ERR_COND means evaluate
 * again.  Directories change by ADD and MAX on fields of their record, so two
 * creations in one directory do not conflict.
 *
 * Thread rule: pure but for the functions that take a keyspace, which are
 * thread-safe.
 */
#ifndef VS_ENGINE_OBJECT_H
#define VS_ENGINE_OBJECT_H

#include "engine/store/volume_record.h"

#define OBJECT_ROOT 1u
#define OBJECT_RECOVERED_ROOT 2u                /* optional, and without an entry */
#define OBJECT_HIDDEN_ROOT VOLUME_HIDDEN_OFFSET /* optional; no path leads to it */
#define OBJECT_BLOCK 4096u
#define OBJECT_INLINE_MAX 2048u /* bytes of file data kept in the record */
#define OBJECT_TARGET_MAX 4095u /* bytes of a symlink's target */
#define OBJECT_SIZE_MAX INT64_MAX
#define OBJECT_LINK_MAX 65000u
#define OBJECT_XATTR_MAX 65536u     /* bytes of an xattr's value */
#define OBJECT_VALUE_MAX (1u << 20) /* bytes of the value of any other key */

enum object_flags {
	OBJECT_INLINE = 1,         /* the data is the record's tail; there are no extents */
	OBJECT_HAS_XATTR = 2,      /* some 'A' key exists or existed */
	OBJECT_HAS_ACL = 4,        /* system.posix_acl_access exists */
	OBJECT_HAS_DEFACL = 8,     /* system.posix_acl_default exists */
	OBJECT_RESERVED = 16,      /* an 'R' key exists or existed */
	OBJECT_IMMUTABLE = 1 << 5, /* this and the next three are set by chattr(1) */
	OBJECT_APPEND_ONLY = 1 << 6,
	OBJECT_NODUMP = 1 << 7,
	OBJECT_NOATIME = 1 << 8,
	OBJECT_SUSPENDED = 1 << 9,     /* abandoned until its session returns; else void */
	OBJECT_IN_RECOVERED = 1 << 10, /* a directory of /.recovered (object_recover.h) */
	OBJECT_EXCLUSIVE = 1 << 11,    /* pending, and created with O_EXCL */
	OBJECT_ABANDONED = 1 << 12,    /* the same after its session (object_session.h) */
	/* It lost its last name on the condition that nobody had changed it, so writes fail. */
	OBJECT_SUPERSEDED = 1 << 13,
	OBJECT_UNFILLED = 1 << 14, /* see object_is_unfilled */
	OBJECT_MOVED = 1 << 15, /* the mtime does not tell since when the name has this content */
};
/*
 * These flags count, modulo 256, the removals of a name that fail only the file's present writers:
 * of one of several names, as for OBJECT_SUPERSEDED, or of the last one while a mount was silent.
 * A file without a name fails only the writes from before.
 */
#define OBJECT_LINK_EPOCH (0xffu << 16)
#define OBJECT_LINK_EPOCH_ONE (1u << 16)
#define OBJECT_PROTECTED (OBJECT_IMMUTABLE | OBJECT_APPEND_ONLY)
#define OBJECT_USER_FLAGS (OBJECT_PROTECTED | OBJECT_NODUMP | OBJECT_NOATIME)

/* The decoded record; the encoding is fixed fields at the offsets below. */
struct object {
	uint32_t flags, mode, uid, gid;
	uint64_t nlink, size;
	uint64_t alloc_bytes; /* sum of extent lengths (st_blocks * 512, rounded up) */
	int64_t atime_ns, mtime_ns, ctime_ns, btime_ns;
	uint64_t content;
	uint64_t session; /* pending: the session that made it; 0 = committed */
	uint64_t parent;  /* buckets: the bucket that holds it; others: see object_txn_let_go */
	uint64_t entries; /* buckets: number of entries; regular files: see object_date.h */
	union {
		uint64_t rdev;  /* directories: the time of the last rename, or a lower number */
		uint64_t saver; /* regular files: see object_owner.h */
	};
	uint64_t change;   /* counts changes */
	struct bytes tail; /* inline data or symlink target; borrowed */
};

/* Field offsets in the encoded record, for ADD and MAX. */
enum object_field {
	OBJECT_OFF_FLAGS = 1,
	OBJECT_OFF_NLINK = 16,
	OBJECT_OFF_ALLOC = 32,
	OBJECT_OFF_ATIME = KEY_OBJECT_ATIME_OFF,
	OBJECT_OFF_MTIME = 48,
	OBJECT_OFF_CTIME = 56,
	OBJECT_OFF_PARENT = 88,
	OBJECT_OFF_ENTRIES = 96,
	OBJECT_OFF_RDEV = 104,
	OBJECT_OFF_CHANGE = 112,
	OBJECT_FIXED = 120, /* bytes before the tail */
};
#define OBJECT_RECORD_MAX (OBJECT_FIXED + OBJECT_TARGET_MAX)

/* A raw record with its bytes, as read; the base for a conditional change. */
struct object_raw {
	size_t len;
	uint8_t b[OBJECT_RECORD_MAX];
};

struct object_entry {
	uint64_t object;
	uint64_t cookie; /* position in listing order: a fresh id, kept while the name lasts */
	uint8_t type;    /* S_IFMT bits of mode >> 12, as d_type */
};

struct object_extent {
	uint64_t start, end; /* file offsets */
	uint64_t index;      /* chunk; 0 in a transaction: the entry's own data */
	uint32_t data_off;   /* chunk */
	uint32_t skip;       /* bytes into the chunk where start stands */
};

/* --- codecs ------------------------------------------------------------------ */

size_t object_encode(const struct object *o, uint8_t out[OBJECT_RECORD_MAX]);
enum vs_err VS_MUST_USE object_decode(struct bytes v, struct object *out);
enum vs_err VS_MUST_USE object_entry_decode(struct bytes v, struct object_entry *out);
/* Value of a 'D' key; name is borrowed from v, cookie is taken from the key. */
enum vs_err VS_MUST_USE object_dirent_decode(struct bytes key, struct bytes v,
					     struct object_entry *out, struct bytes *name);
#define OBJECT_EXTENT_BYTES 24u
void object_extent_encode(const struct object_extent *e, uint8_t out[OBJECT_EXTENT_BYTES]);
enum vs_err VS_MUST_USE object_extent_decode(struct bytes key, struct bytes v,
					     struct object_extent *out);

/* The directory at the top of a volume, or of the files that are in none. */
static inline uint64_t object_top_of(uint64_t volume)
{
	return volume ? volume : OBJECT_ROOT;
}

/* Take the first name off a path; empty at the end. */
struct bytes object_path_next(struct bytes *path);

/* --- reading ------------------------------------------------------------------ */

/* Read and decode the record; out->tail points into raw, or is empty for NULL.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE object_get(struct keyspace *ks, uint64_t id, struct object_raw *raw,
				   struct object *out);
/* VS_ERR_NOENT. */
enum vs_err VS_MUST_USE object_lookup(struct keyspace *ks, uint64_t bucket, struct bytes name,
				      struct object_entry *out);

/*
 * Read [off, off+len) of a content into buf; holes give zeros.  The caller
 * clips to the file's size.  Any alignment.  VS_ERR_CORRUPT_CHUNK, _IO_READ,
 * VS_ERR_STALE when the content was collected meanwhile.
 */
enum vs_err VS_MUST_USE object_read(struct keyspace *ks, uint64_t content, uint64_t off, void *buf,
				    size_t len);

/* The first extents, at most max, that end after `from` and start before `to`. */
enum vs_err VS_MUST_USE object_extents(struct keyspace *ks, uint64_t content, uint64_t from,
				       uint64_t to, struct object_extent *e, uint32_t max,
				       uint32_t *count, bool *more);

/*
 * Start of the first data (hole false) or hole (hole true) at or behind off in
 * a content, size = end of file, where a hole always begins.  VS_ERR_NXIO:
 * off >= size or no data behind off.
 */
enum vs_err VS_MUST_USE object_seek(struct keyspace *ks, uint64_t content, uint64_t size,
				    uint64_t off, bool hole, uint64_t *out);

/* --- changes; each adds to a transaction ---------------------------------------- */

/* Put the record of id; with old, only if it is unchanged.  The caller bumped o->change. */
void object_txn_put(struct txn *t, uint64_t id, const struct object *o,
		    const struct object_raw *old);

/*
 * Add entry (bucket, name) -> e if the name is absent and the bucket exists;
 * the bucket's entries +1, mtime and ctime to now.  Link counts are the
 * caller's.
 */
void object_txn_link(struct txn *t, uint64_t bucket, struct bytes name,
		     const struct object_entry *e, int64_t now_ns);
/* Only the entry, for a bucket whose record the same transaction creates. */
void object_txn_entry(struct txn *t, uint64_t bucket, struct bytes name,
		      const struct object_entry *e);
void object_txn_if_entry(struct txn *t, uint64_t bucket, struct bytes name,
			 const struct object_entry *e);
/* Remove the entry if it still is e; entries -1, mtime and ctime to now. */
void object_txn_unlink(struct txn *t, uint64_t bucket, struct bytes name,
		       const struct object_entry *e, int64_t now_ns);
/* Point the entry elsewhere if it still is old; the cookie stays.  mtime and ctime to now. */
void object_txn_relink(struct txn *t, uint64_t bucket, struct bytes name,
		       const struct object_entry *old, uint64_t object, uint8_t type,
		       int64_t now_ns);

/* Put one extent where the content has a hole.  Its chunk carries the reference already. */
void object_txn_put_extent(struct txn *t, uint64_t content, const struct object_extent *e);
/*
 * Put extents e[0..n), ascending and apart, into a content: what stood there
 * is cut or removed, and so is everything past size (UINT64_MAX: nothing).  Each
 * also clears the rest of its last block.  Reads the present extents; the transaction must be
 * conditional on the object's record, and have no other change of this
 * content's extents.  *alloc_delta += change of allocated bytes.  At most
 * max_extents present extents are touched, else VS_ERR_TOOBIG (do it in steps,
 * or by switching contents).  The chunks carry their references already
 * (txn_chunk, txn_ref).
 */
enum vs_err VS_MUST_USE object_txn_extents(struct keyspace *ks, struct txn *t, uint64_t content,
					   const struct object_extent *e, uint32_t n, uint64_t size,
					   uint32_t max_extents, int64_t *alloc_delta);
/* Make [start, end) (UINT64_MAX: everything behind), a hole; likewise. */
enum vs_err VS_MUST_USE object_txn_hole(struct keyspace *ks, struct txn *t, uint64_t content,
					uint64_t start, uint64_t end, uint32_t max_extents,
					int64_t *alloc_delta);
enum vs_err VS_MUST_USE object_txn_extent(struct keyspace *ks, struct txn *t, uint64_t content,
					  uint64_t start, uint64_t end,
					  const struct object_extent *e, uint32_t max_extents,
					  int64_t *alloc_delta);

/*
 * Drop a content that its object gives up in this transaction: removed at
 * once when it has at most 8 extents, else queued for collection.
 */
enum vs_err VS_MUST_USE object_txn_drop_content(struct keyspace *ks, struct txn *t,
						uint64_t content);

/*
 * Delete an object's record, xattrs and content (its last name is gone and
 * nobody has it open), if the record is unchanged.
 */
enum vs_err VS_MUST_USE object_txn_delete(struct keyspace *ks, struct txn *t, uint64_t id,
					  const struct object_raw *raw, const struct object *o);
/*
 * One of those that hold an object without a name lets go of it; the last one
 * deletes it.  Their number is in the record's parent; 0 and 1 are one.
 */
enum vs_err VS_MUST_USE object_txn_let_go(struct keyspace *ks, struct txn *t, uint64_t id,
					  const struct object_raw *raw, struct object *o);

/* --- extended attributes --------------------------------------------------------- */

/* Copy the value (at most cap bytes), *len its length.  VS_ERR_NODATA. */
enum vs_err VS_MUST_USE object_xattr_get(struct keyspace *ks, uint64_t id, struct bytes name,
					 void *buf, size_t cap, size_t *len);
/*
 * Put (value.p set) or remove (value.p NULL) an xattr.  Values above
 * TREE_VALUE_MAX - 16 become the entry's data: at most one per transaction,
 * and t->data must be free.  The old value's chunk is released.
 */
enum vs_err VS_MUST_USE object_txn_xattr(struct keyspace *ks, struct txn *t, uint64_t id,
					 struct bytes name, struct bytes value);

/*
 * The same for any key whose value may be long ('A', and 'K' of kv.h).
 * VS_ERR_NOENT.  A value longer than cap is not read, *len tells.
 */
enum vs_err VS_MUST_USE object_value_get(struct keyspace *ks, const struct key *k, void *buf,
					 size_t cap, size_t *len);
enum vs_err VS_MUST_USE object_txn_value(struct keyspace *ks, struct txn *t, const struct key *k,
					 struct bytes value);

/* Remove at most max xattrs of an object that goes; *count = how many. */
enum vs_err VS_MUST_USE object_txn_drop_xattrs(struct keyspace *ks, struct txn *t, uint64_t id,
					       uint32_t max, uint32_t *count);

/* Copy a value as object_value_get does, if its stored form v holds the bytes themselves. */
bool object_value_inline(struct bytes v, void *buf, size_t cap, size_t *len);
/* Whether an 'A' or 'K' value stands in a chunk, and in which. */
bool object_xattr_chunk(struct bytes v, uint64_t *index, uint32_t *data_off);

/* --- garbage ----------------------------------------------------------------------- */

/* One bounded step of collecting queued contents ('G').  *more: some are left. */
enum vs_err VS_MUST_USE object_gc_step(struct keyspace *ks, bool *more, uint64_t *contents);
/*
 * Undo what sessions other than `keep` left behind: pending objects, pending
 * contents, unlinked objects.  For recovery (keep 0: all sessions) and for the
 * end of a session.
 */
enum vs_err VS_MUST_USE object_sweep_sessions(struct keyspace *ks, uint64_t keep);
/* Of one session, and only while the key guard is there (NULL: anyhow); else VS_ERR_STALE. */
enum vs_err VS_MUST_USE object_sweep_session(struct keyspace *ks, uint64_t session,
					     const struct key *guard);
/* One attempt at what key k stands for, which is of one of these kinds; k may stay. */
#define OBJECT_SESSION_KINDS "MVPNU"
enum vs_err VS_MUST_USE object_sweep_key(struct keyspace *ks, const struct key *k,
					 const struct key *guard);
/* The same for the 'U' keys of one session, in one transaction if they fit. */
#define OBJECT_SWEEP_BATCH 32u
enum vs_err VS_MUST_USE object_sweep_unlinked(struct keyspace *ks, uint64_t session,
					      const uint64_t *ids, uint32_t count,
					      const struct key *guard);
/* Add the attempt at one key to t. */
enum vs_err VS_MUST_USE object_txn_sweep(struct keyspace *ks, struct txn *t, const struct key *k);
/* The same for a 'P' key; with keep_content the caller takes the object's content. */
enum vs_err VS_MUST_USE object_txn_drop_pending(struct keyspace *ks, struct txn *t,
						const struct key *k, bool keep_content);
/* *k becomes the first key with prefix at or behind it.  VS_ERR_END: there is none. */
enum vs_err VS_MUST_USE object_first_key(struct keyspace *ks, const struct key *prefix,
					 struct key *k);

/* Its only name is "." in itself, so the checks of every release find it in order. */
void object_txn_hidden_root(struct txn *t, uint64_t id, uint64_t cookie, int64_t now_ns);
/* Make the root bucket (id 1) of a new store. */
enum vs_err VS_MUST_USE object_format(struct keyspace *ks, uint32_t uid, uint32_t gid,
				      uint32_t mode);

#endif
