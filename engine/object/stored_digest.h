/*
 * stored_digest: the value of VFS_XATTR_DIGEST, which holds the date and the ETag of an S3 object.
 * tools/s3/server/meta.h has its meaning and its other values.
 *
 *   u8 version (1) | u64 size | i64 time | 16 bytes MD5 | u16 parts | 16 bytes upload id |
 *   u8 checksum kind | u8 composite | checksum
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_STORED_DIGEST_H
#define VS_ENGINE_STORED_DIGEST_H

#include "engine/base/bytes.h"

#define STORED_DIGEST_MIN 53u /* bytes without the checksum */
#define STORED_DIGEST_MAX 128u

struct stored_digest {
	uint64_t size;
	int64_t time_ns;
	uint8_t md5[16];
	uint16_t parts;
	uint8_t upload[16];
	uint8_t sum_kind, is_composite;
	struct bytes sum; /* borrowed */
};

/* buf has space for STORED_DIGEST_MIN bytes and the checksum. */
struct bytes stored_digest_encode(const struct stored_digest *d, uint8_t *buf);
/* The value is untrusted.  False: it has another version or an impossible length. */
bool stored_digest_decode(struct bytes value, struct stored_digest *out);

#endif
