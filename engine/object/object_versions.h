/*
 * object_versions: where a versioned S3 bucket keeps its objects.
 *
 * The bucket's directory has no entries, only its permissions and settings (versioning_record.h).
 * Each version is a file below the hidden root of the bucket's volume:
 *
 *   -BUCKET/KEY/NUMBER
 *
 * BUCKET is the directory's id in hexadecimal; the '-' sorts before the names of uploads.  KEY is
 * coded so that its order stays and no '.' or '/' is left: each byte from '.' upwards is raised by
 * two, which UTF-8 leaves room for.  It is cut into names of VERSIONS_SEGMENT bytes, and a name
 * that another one continues also has the byte VERSIONS_GOES_ON.  tools/s3/server/versions.h
 * describes the files.
 *
 * Thread rule: that of the keyspace.
 */
#ifndef VS_ENGINE_OBJECT_VERSIONS_H
#define VS_ENGINE_OBJECT_VERSIONS_H

#include "engine/object/object.h"
#include "engine/store/versioning_record.h"

#define VERSIONS_XATTR "trusted.veristore.version" /* of each version */
#define VERSIONS_TOP_LEN 17u
#define VERSIONS_SEGMENT 254u
#define VERSIONS_GOES_ON 0xffu
#define VERSIONS_ABOVE_ALL 0xfeu /* the code of the bytes that no key has */

static inline uint8_t versions_code(uint8_t byte)
{
	if (byte < '.')
		return byte;
	return byte < VERSIONS_ABOVE_ALL - 2 ? byte + 2u : VERSIONS_ABOVE_ALL;
}

static inline uint8_t versions_decode(uint8_t code)
{
	return code < '.' ? code : code - 2;
}

/* The hidden root that has the uploads and the versions of a bucket. */
uint64_t object_hidden_root_of(struct keyspace *ks, uint64_t bucket);
/* The name that the directory of its versions has there. */
struct bytes object_versions_name(uint64_t bucket, char buf[VERSIONS_TOP_LEN + 1]);

/* VS_ERR_CORRUPT_VALUE. */
enum vs_err VS_MUST_USE object_versioning_get(struct keyspace *ks, uint64_t bucket,
					      struct versioning *out);
/* VS_ERR_NOTSUP: the object with this id and record is a versioned bucket. */
enum vs_err VS_MUST_USE object_check_unversioned(struct keyspace *ks, uint64_t id,
						 const struct object *o);
/* The same for what has that name in the root, if anything has. */
enum vs_err VS_MUST_USE object_check_unversioned_name(struct keyspace *ks, struct bytes name);
/* Add to t the condition that it is none.  VS_ERR_PERM. */
enum vs_err VS_MUST_USE object_txn_if_unversioned(struct keyspace *ks, struct txn *t, uint64_t id,
						  const struct object *o);
/* The same, but a bucket passes once the directory of its versions is gone. */
enum vs_err VS_MUST_USE object_txn_if_no_versions(struct keyspace *ks, struct txn *t, uint64_t id,
						  const struct object *o);
/* Add to t the condition that the bucket has no lock, or no versions.  VS_ERR_PERM. */
enum vs_err VS_MUST_USE object_txn_if_no_locks(struct keyspace *ks, struct txn *t, uint64_t bucket);
/* VS_ERR_NOENT: the object is a version, or a directory on the way to one. */
enum vs_err VS_MUST_USE object_check_no_version(struct keyspace *ks, uint64_t id);

#endif
