/*
 * folder: keeps the digest of a folder object true when a program sets its attributes, as root's
 * rsync -X does.  The digest holds the object's date and ETag (tools/gateway/meta.h):
 *
 *   u8 version (1) | u64 size | i64 date | 16 bytes MD5 | u16 parts | 16 bytes | checksum
 */
#include "engine/base/checksum.h"
#include "fs/ops/ops.h"

#define DIGEST_VERSION 1u
#define SIZE_OFF 1u
#define DATE_OFF 9u
#define MD5_OFF 17u
#define PARTS_OFF 33u
#define DIGEST_MIN 53u /* without a checksum */

static bool is_digest(struct bytes value)
{
	return value.len >= DIGEST_MIN && value.len <= FOLDER_DIGEST_MAX &&
	       *(const uint8_t *)value.p == DIGEST_VERSION;
}

static bool equal(struct bytes a, struct bytes b)
{
	return a.len == b.len && (!a.len || !memcmp(a.p, b.p, a.len));
}

struct bytes folder_digest_copied(struct fs *fs, struct bytes present, struct bytes copied,
				  uint8_t buf[FOLDER_DIGEST_MAX])
{
	if (!is_digest(copied))
		return copied;
	memcpy(buf, copied.p, copied.len);
	if (is_digest(present))
		memcpy(buf + DATE_OFF, (const uint8_t *)present.p + DATE_OFF, MD5_OFF - DATE_OFF);
	if (!equal(present, bytes_of(buf, copied.len)))
		put_le64(buf + DATE_OFF, keyspace_date_ns(fs->keys));
	return bytes_of(buf, copied.len);
}

struct bytes folder_digest_of_body(struct fs *fs, struct bytes present, struct bytes old_body,
				   struct bytes body, uint8_t buf[FOLDER_DIGEST_MAX])
{
	if (!is_digest(present) || equal(old_body, body))
		return bytes_of(NULL, 0);
	memset(buf, 0, DIGEST_MIN);
	buf[0] = DIGEST_VERSION;
	put_le64(buf + SIZE_OFF, body.len);
	put_le64(buf + DATE_OFF, keyspace_date_ns(fs->keys));
	/* As for a file that a mount has written, the ETag ends in "-1" and is no MD5. */
	put_le64(buf + MD5_OFF, checksum_xxh3(body.len ? body.p : "", body.len));
	buf[PARTS_OFF] = 1;
	return bytes_of(buf, DIGEST_MIN);
}
