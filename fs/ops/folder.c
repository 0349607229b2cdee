/*
 * folder: keeps the digest of a folder object true when a program sets its attributes, as root's
 * rsync -X does.
 */
#include "engine/base/checksum.h"
#include "fs/ops/ops.h"

static bool equal(struct bytes a, struct bytes b)
{
	return a.len == b.len && (!a.len || !memcmp(a.p, b.p, a.len));
}

struct bytes folder_digest_copied(struct fs *fs, struct bytes present, struct bytes copied,
				  uint8_t buf[STORED_DIGEST_MAX])
{
	struct stored_digest d, old;

	if (!stored_digest_decode(copied, &d))
		return copied;
	if (stored_digest_decode(present, &old))
		d.time_ns = old.time_ns;
	if (!equal(present, stored_digest_encode(&d, buf)))
		d.time_ns = (int64_t)keyspace_date_ns(fs->keys);
	return stored_digest_encode(&d, buf);
}

struct bytes folder_digest_of_body(struct fs *fs, struct bytes present, struct bytes old_body,
				   struct bytes body, uint8_t buf[STORED_DIGEST_MAX])
{
	struct stored_digest d;

	if (!stored_digest_decode(present, &d) || equal(old_body, body))
		return bytes_of(NULL, 0);
	/* As for a file that a mount has written, the ETag ends in "-1" and is no MD5. */
	d = (struct stored_digest){.size = body.len,
				   .time_ns = (int64_t)keyspace_date_ns(fs->keys),
				   .parts = 1,
				   .sum = bytes_text("")};
	put_le64(d.md5, checksum_xxh3(body.len ? body.p : "", body.len));
	return stored_digest_encode(&d, buf);
}
