/*
 * key_holder: the keys that each name and each member has used, so that a revocation by
 * name covers them all.
 *
 *   'S' "holder/" HOLDER "/" HEX   HOLDER is "client-NAME", "node-ID" or "ROLE-NAME".  Empty, or
 *                                  for a client u8 version (1), u8 read-only, u64 volume_tag.
 *   'S' "holder-revoked/" HOLDER   u8 version (1), u64: when it was last revoked by name, in Unix
 *                                  seconds.  Only health reads this.
 *   'S' "holder-escaped/" HEX      u8 version (1), u8 1 if the key was last used under a revoked
 *                                  name, with a certificate from before that.  Likewise.
 *
 * Numbers are little-endian.
 *
 * Thread rule: thread-safe.
 */
#ifndef VS_CONSENSUS_KEY_HOLDER_H
#define VS_CONSENSUS_KEY_HOLDER_H

#include "consensus/net/channel.h"
#include "consensus/net/tls.h"
#include "engine/store/keyspace.h"

struct key_holder {
	uint32_t node;      /* 0: a client */
	const char *client; /* its name */
	const char *role;   /* instead of a client, an administrator with this tls_role_name */
};

/* Proposes only if the key is new, and the holder has a name.  The errors of a proposal. */
enum vs_err VS_MUST_USE key_holder_add(struct keyspace *ks, struct key_holder h,
				       const uint8_t *fingerprint);
/*
 * Record the rights of a client's key.  VS_ERR_NOTSUP: its name has a key that is confined or
 * read-only where this one is not, and that is not revoked; `narrower` is that key.  Also the
 * errors of a proposal.
 */
enum vs_err VS_MUST_USE key_holder_keep_rights(struct keyspace *ks, const struct channel_peer *peer,
					       uint8_t narrower[TLS_FINGERPRINT_LEN]);
/* Call each for every key of the holder, as keyspace_walk does. */
typedef enum vs_err (*key_holder_fn)(void *arg, const uint8_t *fingerprint);
enum vs_err VS_MUST_USE key_holder_each(struct keyspace *ks, struct key_holder h,
					key_holder_fn each, void *arg);

enum vs_err VS_MUST_USE key_holder_mark_revoked(struct keyspace *ks, struct key_holder h);
/* Unix seconds; 0: never, or at a date in the future, which no renewal could follow. */
int64_t key_holder_revoked_at(struct keyspace *ks, struct key_holder h);

/* key_holder_add for a key in use.  issued_by is that of its certificate (tls_identity). */
enum vs_err VS_MUST_USE key_holder_note_use(struct keyspace *ks, struct key_holder h,
					    const uint8_t *fingerprint, int64_t issued_by);
/* As key_holder_each, for the keys that a revocation by name has missed.  Some are revoked by now.
 */
enum vs_err VS_MUST_USE key_holder_each_escaped(struct keyspace *ks, key_holder_fn each, void *arg);

#endif
