/*
 * revocation: the keys that may no longer connect.  A key is revoked for good, with all of its
 * certificates, and is identified by its fingerprint (net/tls.h).
 *
 * Replicated, with integers in little-endian:
 *   'S' "revocations"    u32 count; each revocation is conditional on it, in its first item
 *   'S' "revoked/" HEX   u8 version (1), u64 when (Unix ns), u32 node (0: none), then the name
 *   'S' "certificate/ID" the fingerprint of the key that this member uses, or last used
 *
 * A member also keeps the fingerprints in memory, and in the file "veristore.revoked".  The file
 * covers the time in which its store is damaged, or empty for a rebuild:
 *   "VSREVK1\0", u32 count, the fingerprints, u32 CRC32C of the bytes before it
 *
 * Thread rule: thread-safe, but calls of revocation_set_save must not overlap.
 */
#ifndef VS_CONSENSUS_REVOCATION_H
#define VS_CONSENSUS_REVOCATION_H

#include "consensus/net/tls.h"
#include "engine/base/env.h"
#include "engine/store/keyspace.h"

#define REVOCATION_FILE "veristore.revoked"
#define REVOCATION_MEMBER_KEYS "certificate/"
#define REVOCATIONS_MAX 65536u

struct revocation {
	uint8_t fingerprint[TLS_FINGERPRINT_LEN];
	uint64_t when_ns;
	uint32_t node;           /* the member that used the key then; 0: none */
	char name[TLS_NAME_MAX]; /* from a certificate, so escape it for display; may be "" */
};

/* --- the replicated list --- */

enum vs_err VS_MUST_USE revocation_count(struct keyspace *ks, uint32_t *count);
/* VS_ERR_NOENT, VS_ERR_CORRUPT_VALUE. */
enum vs_err VS_MUST_USE revocation_get(struct keyspace *ks, const uint8_t *fingerprint,
				       struct revocation *out);
/* Call each for every revocation, as keyspace_walk does. */
enum vs_err VS_MUST_USE revocation_each(struct keyspace *ks,
					enum vs_err (*each)(void *arg, const struct revocation *r),
					void *arg);
/* Make the empty transaction t add r to a list that still has `count` entries. */
void revocation_add(struct txn *t, uint32_t count, const struct revocation *r);
/* Add r with the present time unless it is listed, in a store that nobody else changes. */
enum vs_err VS_MUST_USE revocation_ensure(struct keyspace *ks, const struct revocation *r);
/* Whether an encoded transaction is such a one.  It reads only the first item of others. */
bool revocation_in_txn(struct bytes meta, struct revocation *out);

/* VS_ERR_NOENT, VS_ERR_CORRUPT_VALUE. */
enum vs_err VS_MUST_USE revocation_member_key(struct keyspace *ks, uint32_t id,
					      uint8_t fingerprint[TLS_FINGERPRINT_LEN]);
/* Proposes only if the record differs.  The errors of a proposal. */
enum vs_err VS_MUST_USE revocation_record_member_key(struct keyspace *ks, uint32_t id,
						     const uint8_t *fingerprint);

/* --- a member's copy --- */

struct revocation_set;

/* NULL: out of memory. */
struct revocation_set *revocation_set_new(void);
void revocation_set_free(struct revocation_set *s);

/* These two allocate nothing and do no I/O. */
void revocation_set_add(struct revocation_set *s, const uint8_t *fingerprint);
bool revocation_set_has(struct revocation_set *s, const uint8_t *fingerprint);

/*
 * Add what the file has, if there is one, and then the replicated list, unless ks is NULL.  After
 * an error in either it still has what could be read.  VS_ERR_CORRUPT_*, _IO_*, _NOMEM.
 */
enum vs_err VS_MUST_USE revocation_set_load(struct revocation_set *s, struct env *env,
					    struct keyspace *ks);
/* Write the file if it lacks something.  The errors of env_replace_file, and VS_ERR_NOMEM. */
enum vs_err VS_MUST_USE revocation_set_save(struct revocation_set *s, struct env *env);
/*
 * Add to the list what the file in env has, for a store that nobody else changes.
 * VS_ERR_CORRUPT_VALUE and _IO_* of the file; _NOMEM; the errors of a proposal.
 */
enum vs_err VS_MUST_USE revocation_restore(struct keyspace *ks, struct env *env);
/* End the sessions of the clients whose key is in the set.  The errors of a proposal. */
enum vs_err VS_MUST_USE revocation_set_evict(struct revocation_set *s, struct keyspace *ks);

#endif
