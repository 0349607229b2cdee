/*
 * credential: the access keys, which are system values of the replicated state.
 *
 *   'S' "s3/key/ACCESS_KEY"  u8 version (1) | u8 read-only | u32 uid | u32 gid | u64 created |
 *                            secret | name, NUL | the buckets with a space between them
 *   'S' "s3/name/NAME"       the access key
 *
 * Version 2 has "u8 umask | u8 length of the secret" before the secret.  It is used only for keys
 * that version 1 cannot hold: that has umask 022, and ids and secrets of the generated lengths.
 *
 * Version 3 adds "groups (groups.h) | prefixes, NUL" after those two bytes.  It is used only for
 * keys that have either, and release 0.4.0 refuses every request of such a key.
 *
 * Version 4 adds "u64 volume" after the prefixes.  It is used only for a key that is confined to a
 * volume, whose name is its only bucket.  The id keeps it from a later bucket of that name.
 *
 * Signature V4 needs the secret itself, so it is stored as it is.  No file, snapshot directory or
 * key of the shell leads to a system value.
 *
 * Thread rule: thread-safe.  Reads need a barrier before them, and changes a sync after them.
 */
#ifndef VS_TOOLS_CREDENTIAL_H
#define VS_TOOLS_CREDENTIAL_H

#include "engine/store/keyspace.h"
#include "tools/s3/server/groups.h"

#define CREDENTIAL_ID_LEN 20u
#define CREDENTIAL_SECRET_LEN 40u
#define CREDENTIAL_ID_MIN 3u /* of an imported key, as in MinIO */
#define CREDENTIAL_SECRET_MIN 8u
#define CREDENTIAL_TEXT_MAX 128u /* of both */
#define CREDENTIAL_UMASK 022u
#define CREDENTIAL_UMASK_MAX 077u
#define CREDENTIAL_NAME_MAX 64u
#define CREDENTIAL_BUCKETS_MAX 4096u  /* bytes */
#define CREDENTIAL_PREFIXES_MAX 2048u /* bytes */

struct credential {
	char name[CREDENTIAL_NAME_MAX + 1];
	char id[CREDENTIAL_TEXT_MAX + 1], secret[CREDENTIAL_TEXT_MAX + 1];
	uint32_t uid, gid, umask;
	bool read_only;
	uint64_t created_s;
	uint64_t volume;                            /* that it is confined to; 0: none */
	char buckets[CREDENTIAL_BUCKETS_MAX + 1];   /* empty: all */
	char prefixes[CREDENTIAL_PREFIXES_MAX + 1]; /* with a newline between them; empty: all */
	struct groups groups;
};

/* Letters, digits, '.', '_' and '-', of which the first is not '.': a key's or a bucket's name. */
bool credential_is_name(const char *name, size_t max);
/* id: of the directory that has this name; 0: there is none. */
bool credential_allows(const struct credential *c, const char *bucket, uint64_t id);
bool credential_allows_name(const struct credential *c, const char *bucket);
/* Whether an object's key, or the prefix of a listing, begins with one of its prefixes. */
bool credential_allows_key(const struct credential *c, const char *key);
bool credential_is_id(const char *id);
bool credential_is_secret(const char *secret);

/* Set a random id and secret. */
enum vs_err VS_MUST_USE credential_generate(struct credential *c);
/* Set the time, and store c.  VS_ERR_EXIST: its name or its id.  VS_ERR_INVAL, _TOOBIG. */
enum vs_err VS_MUST_USE credential_create(struct keyspace *ks, struct credential *c);
/* The same in place of the key of that name.  VS_ERR_NOENT: there is none.  VS_ERR_EXIST: its id.
 */
enum vs_err VS_MUST_USE credential_replace(struct keyspace *ks, struct credential *c);
/*
 * Whether the key of c's name is what storing c would make, but for the time, and for id and secret
 * if both were generated.  Then c becomes that key.
 */
bool credential_find_same(struct keyspace *ks, struct credential *c, bool is_generated);
/* Whether they are equal but for the time. */
bool credential_is_same(const struct credential *a, const struct credential *b);
/* Confine the stored key c to another volume.  VS_ERR_COND: it has changed. */
enum vs_err VS_MUST_USE credential_move(struct keyspace *ks, const struct credential *c,
					uint64_t volume);
/* VS_ERR_NOENT. */
enum vs_err VS_MUST_USE credential_delete(struct keyspace *ks, const char *name);
/* id is untrusted.  VS_ERR_NOENT. */
enum vs_err VS_MUST_USE credential_find(struct keyspace *ks, const char *id,
					struct credential *out);
/* The one whose name follows `after`, which may be out->name.  VS_ERR_END. */
enum vs_err VS_MUST_USE credential_next(struct keyspace *ks, const char *after,
					struct credential *out);

#endif
