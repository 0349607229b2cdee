/*
 * access_grant: the pairs of a store that decide who gets in, and that a restore would bring back.
 *
 * They are the S3 keys, the settings and names of public buckets, and the count of revoked TLS
 * keys, which admits all that are revoked later.  A grant is withdrawn when its value changes or
 * goes.
 *
 * Thread rule: thread-safe.  The errors are those of the keyspace.
 */
#ifndef VS_ENGINE_ACCESS_GRANT_H
#define VS_ENGINE_ACCESS_GRANT_H

#include "engine/store/keyspace.h"

/* digest covers the key and its value. */
typedef enum vs_err access_grant_fn(void *arg, struct bytes key, uint64_t digest);

/* The grants to S3 and TLS keys. */
enum vs_err VS_MUST_USE access_grant_walk_keys(struct keyspace *ks, access_grant_fn *each,
					       void *arg);
/* The grants to the public.  Reads all extended attributes. */
enum vs_err VS_MUST_USE access_grant_walk_public(struct keyspace *ks, access_grant_fn *each,
						 void *arg);
/* The present digest of a grant; a missing value counts as empty.  VS_ERR_CORRUPT_VALUE. */
enum vs_err VS_MUST_USE access_grant_digest(struct keyspace *ks, struct bytes key, uint64_t *out);

#endif
