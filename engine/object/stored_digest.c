#include "engine/object/stored_digest.h"

#define VERSION 1u

struct bytes stored_digest_encode(const struct stored_digest *d, uint8_t *buf)
{
	struct writer w = writer_of(buf, STORED_DIGEST_MIN + d->sum.len);

	writer_u8(&w, VERSION);
	writer_le64(&w, d->size);
	writer_le64(&w, (uint64_t)d->time_ns);
	writer_bytes(&w, d->md5, sizeof d->md5);
	writer_le16(&w, d->parts);
	writer_bytes(&w, d->upload, sizeof d->upload);
	writer_u8(&w, d->sum_kind);
	writer_u8(&w, d->is_composite);
	writer_bytes(&w, d->sum.p, d->sum.len);
	return bytes_of(buf, w.len);
}

static void read_bytes(struct reader *r, uint8_t *out, size_t len)
{
	const uint8_t *p = reader_take(r, len);

	if (p)
		memcpy(out, p, len);
}

bool stored_digest_decode(struct bytes value, struct stored_digest *out)
{
	struct reader r = reader_of(value.p, value.len);

	if (value.len < STORED_DIGEST_MIN || value.len > STORED_DIGEST_MAX ||
	    reader_u8(&r) != VERSION)
		return false;
	out->size = reader_le64(&r);
	out->time_ns = (int64_t)reader_le64(&r);
	read_bytes(&r, out->md5, sizeof out->md5);
	out->parts = reader_le16(&r);
	read_bytes(&r, out->upload, sizeof out->upload);
	out->sum_kind = reader_u8(&r);
	out->is_composite = reader_u8(&r);
	out->sum = bytes_of((const uint8_t *)value.p + STORED_DIGEST_MIN,
			    value.len - STORED_DIGEST_MIN);
	return true;
}
