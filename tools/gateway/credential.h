/*
 * credential: the access keys, which are system values of the replicated state.
 *
 *   'S' "s3/key/ACCESS_KEY"  u8 version (1) | u8 read-only | u32 uid | u32 gid | u64 created |
 *                            secret | name, NUL | the buckets with a space between them
 *   'S' "s3/name/NAME"       the access key
 *
 * Signature V4 needs the secret itself, so it is stored as it is.  No file, snapshot directory or
 * key of the shell leads to a system value.
 *
 * Thread rule: thread-safe.  Reads need a barrier before them, and changes a sync after them.
 */
#ifndef VS_TOOLS_CREDENTIAL_H
#define VS_TOOLS_CREDENTIAL_H

#include "engine/store/keyspace.h"

#define CREDENTIAL_ID_LEN 20u
#define CREDENTIAL_SECRET_LEN 40u
#define CREDENTIAL_NAME_MAX 64u
#define CREDENTIAL_BUCKETS_MAX 4096u /* bytes */

struct credential {
	char name[CREDENTIAL_NAME_MAX + 1];
	char id[CREDENTIAL_ID_LEN + 1], secret[CREDENTIAL_SECRET_LEN + 1];
	uint32_t uid, gid;
	bool read_only;
	uint64_t created_s;
	char buckets[CREDENTIAL_BUCKETS_MAX + 1]; /* empty: all */
};

/* Letters, digits, '.', '_' and '-', of which the first is not '.': a key's or a bucket's name. */
bool credential_is_name(const char *name, size_t max);
bool credential_allows(const struct credential *c, const char *bucket);

/* Set the id, the secret and the time, and store c.  VS_ERR_EXIST; VS_ERR_INVAL: a bad name. */
enum vs_err VS_MUST_USE credential_create(struct keyspace *ks, struct credential *c);
/* VS_ERR_NOENT. */
enum vs_err VS_MUST_USE credential_delete(struct keyspace *ks, const char *name);
/* id is untrusted.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE credential_find(struct keyspace *ks, const char *id,
					struct credential *out);
/* The one whose name follows `after`, which may be out->name.  VS_ERR_END. */
enum vs_err VS_MUST_USE credential_next(struct keyspace *ks, const char *after,
					struct credential *out);

#endif
