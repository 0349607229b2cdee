/*
 * keyspace: ordered keys, the chunks that they refer to, and transactions on both.
 *
 * This is all that the object layer and the file system need from below.  A store implements it
 * (store_keyspace), and so do a replica and, for reading, a named snapshot.  Every operation
 * could be served over a network: none hands out memory, a lock or a place on a disk.
 *
 * Besides the errors named below, reads return VS_ERR_CORRUPT_PAGE and VS_ERR_IO_READ.
 *
 * Thread rule: thread-safe.  Any call but keyspace_changes_max and those about time may block.
 */
#ifndef VS_ENGINE_KEYSPACE_H
#define VS_ENGINE_KEYSPACE_H

#include "engine/base/expiry.h"
#include "engine/store/txn.h"

/* It must be quick and must not call the keyspace.  key and value are valid until it returns. */
typedef bool (*keyspace_scan_fn)(void *arg, struct bytes key, struct bytes value);

/* What an implementation provides; see the functions of the same names. */
struct keyspace_ops {
	enum vs_err (*get)(void *self, const struct key *k, void *buf, size_t cap, size_t *len);
	enum vs_err (*scan)(void *self, const struct key *prefix, const struct key *first,
			    keyspace_scan_fn each, void *arg);
	enum vs_err (*chunk_read)(void *self, uint64_t index, uint32_t data_off, uint32_t off,
				  void *buf, uint32_t len);
	enum vs_err (*chunk_len)(void *self, uint64_t index, uint32_t data_off, uint32_t *len);
	/* A read-only keyspace has none of these, and it is a bug to call them on one. */
	enum vs_err (*propose)(void *self, const struct txn *t, struct txn_result *out);
	enum vs_err (*sync)(void *self, uint64_t index);
	enum vs_err (*new_ids)(void *self, uint32_t count, uint64_t *first);
	enum vs_err (*new_volume_ids)(void *self, uint64_t volume, uint32_t count, uint64_t *first);
	bool (*may_have_volumes)(void *self);
	uint32_t (*changes_max)(void *self);
	uint64_t (*now_ns)(void *self);
	struct expiry *(*expiry)(void *self); /* only with a store */
	uint64_t (*date_ns)(void *self);      /* only without one */
};

struct keyspace {
	const struct keyspace_ops *ops;
	void *self;
};

/* Copy at most cap bytes of the value of k; *len is its whole length.  VS_ERR_NOENT. */
static inline enum vs_err VS_MUST_USE keyspace_get(struct keyspace *ks, const struct key *k,
						   void *buf, size_t cap, size_t *len)
{
	return ks->ops->get(ks->self, k, buf, cap, len);
}

/*
 * Call each, until it returns false, for the pairs with the prefix from `first` on, in key order.
 * A pair that changes during the scan may or may not show its change.
 */
static inline enum vs_err VS_MUST_USE keyspace_scan(struct keyspace *ks, const struct key *prefix,
						    const struct key *first, keyspace_scan_fn each,
						    void *arg)
{
	return ks->ops->scan(ks->self, prefix, first, each, arg);
}

/*
 * Read and verify len bytes at byte off of chunk (index, data_off).  off is a multiple of 4096.
 * VS_ERR_NOENT, VS_ERR_CORRUPT_CHUNK.
 */
static inline enum vs_err VS_MUST_USE keyspace_chunk_read(struct keyspace *ks, uint64_t index,
							  uint32_t data_off, uint32_t off,
							  void *buf, uint32_t len)
{
	return ks->ops->chunk_read(ks->self, index, data_off, off, buf, len);
}

/* The length of a chunk, which it occupies as long as anything refers to it.  VS_ERR_NOENT. */
static inline enum vs_err VS_MUST_USE keyspace_chunk_len(struct keyspace *ks, uint64_t index,
							 uint32_t data_off, uint32_t *len)
{
	return ks->ops->chunk_len(ks->self, index, data_off, len);
}

/*
 * Order and apply t.  On VS_OK later reads of this keyspace see it.  VS_ERR_COND: a condition
 * failed and nothing changed.  VS_ERR_NO_QUORUM: the outcome is unknown.  VS_ERR_NOSPC, _TOOBIG,
 * _NOMEM, _STOPPED.
 */
static inline enum vs_err VS_MUST_USE keyspace_propose(struct keyspace *ks, const struct txn *t,
						       struct txn_result *out)
{
	return ks->ops->propose(ks->self, t, out);
}

/* Propose one small record that the system needs even on a full disk. */
enum vs_err VS_MUST_USE keyspace_put_from_reserve(struct keyspace *ks, const struct key *k,
						  struct bytes value);

/* Wait until the transaction with this index, and every earlier one, is durable. */
static inline enum vs_err VS_MUST_USE keyspace_sync(struct keyspace *ks, uint64_t index)
{
	return ks->ops->sync(ks->self, index);
}

/* count consecutive ids that were never given out, not even before a crash.  As a proposal. */
static inline enum vs_err VS_MUST_USE keyspace_new_ids(struct keyspace *ks, uint32_t count,
						       uint64_t *first)
{
	return ks->ops->new_ids(ks->self, count, first);
}

/* The same for ids of a volume (volume_record.h).  VS_ERR_STALE: it is being deleted, or gone. */
static inline enum vs_err VS_MUST_USE keyspace_new_volume_ids(struct keyspace *ks, uint64_t volume,
							      uint32_t count, uint64_t *first)
{
	return volume ? ks->ops->new_volume_ids(ks->self, volume, count, first)
		      : keyspace_new_ids(ks, count, first);
}

/* False if no id has ever belonged to a volume.  Does not block. */
static inline bool keyspace_may_have_volumes(struct keyspace *ks)
{
	return !ks->ops->may_have_volumes || ks->ops->may_have_volumes(ks->self);
}

/* The most changes (txn.changes) that one transaction may have. */
static inline uint32_t keyspace_changes_max(struct keyspace *ks)
{
	return ks->ops->changes_max(ks->self);
}

/* The wall clock for the times that transactions carry. */
static inline uint64_t keyspace_now_ns(struct keyspace *ks)
{
	return ks->ops->now_ns(ks->self);
}

/* The timers of this node.  NULL on a client, which leaves expiry to the members. */
static inline struct expiry *keyspace_expiry(struct keyspace *ks)
{
	return ks->ops->expiry ? ks->ops->expiry(ks->self) : NULL;
}

/* As expiry_date_ns.  A client follows its member. */
static inline uint64_t keyspace_date_ns(struct keyspace *ks)
{
	struct expiry *e = keyspace_expiry(ks);

	if (e)
		return expiry_date_ns(e);
	return ks->ops->date_ns ? ks->ops->date_ns(ks->self) : keyspace_now_ns(ks);
}

/* As expiry_now_ns.  A client has only its own clock. */
static inline uint64_t keyspace_agreed_ns(struct keyspace *ks)
{
	struct expiry *e = keyspace_expiry(ks);

	return e ? expiry_now_ns(e) : keyspace_now_ns(ks);
}

/* As expiry_is_due.  Never on a client. */
static inline bool keyspace_has_expired(struct keyspace *ks, enum expiry_kind kind, uint64_t id,
					uint64_t stamp_ns, uint64_t lifetime_ns)
{
	struct expiry *e = keyspace_expiry(ks);

	return e && expiry_is_due(e, kind, id, stamp_ns, lifetime_ns);
}

/* --- reads that copy their results, so that the caller may use the keyspace meanwhile --- */

struct key_pair {
	struct key key;
	size_t len;
	uint8_t value[TREE_VALUE_MAX];
};

static inline struct bytes pair_value(const struct key_pair *p)
{
	return bytes_of(p->value, p->len);
}

/* The first pair with the prefix at or after `first`.  VS_ERR_END. */
enum vs_err VS_MUST_USE keyspace_first(struct keyspace *ks, const struct key *prefix,
				       const struct key *first, struct key_pair *out);
/* The pair with exactly this key.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE keyspace_find(struct keyspace *ks, const struct key *key,
				      struct key_pair *out);

/*
 * As keyspace_scan, but no lock is held while each runs.  It returns VS_ERR_END to stop early;
 * any other error is passed on.  VS_ERR_NOMEM.
 */
typedef enum vs_err (*keyspace_walk_fn)(void *arg, struct bytes key, struct bytes value);
enum vs_err VS_MUST_USE keyspace_walk(struct keyspace *ks, const struct key *prefix,
				      const struct key *first, keyspace_walk_fn each, void *arg);
/* Walk all keys of a kind, or those of a kind that begin with id. */
enum vs_err VS_MUST_USE keyspace_walk_kind(struct keyspace *ks, enum key_kind kind,
					   keyspace_walk_fn each, void *arg);
enum vs_err VS_MUST_USE keyspace_walk_id(struct keyspace *ks, enum key_kind kind, uint64_t id,
					 keyspace_walk_fn each, void *arg);

#endif
