/*
 * versioning_record: the attribute that makes a directory in the root a versioned S3 bucket.
 *
 *   u8 version (1) | u8 state | u8 has a lock | u8 default mode | u32 days | u32 years |
 *   u64 the hidden directory that has the versions (engine/object/object_versions.h)
 *
 * A store that has had one has VERSIONING_FEATURE, because an earlier release would show such a
 * bucket as empty, and let anybody remove it.
 *
 * Thread rule: pure.
 */
#ifndef VS_ENGINE_VERSIONING_RECORD_H
#define VS_ENGINE_VERSIONING_RECORD_H

#include "engine/base/bytes.h"

#define VERSIONING_XATTR "trusted.veristore.versioning"
#define VERSIONING_FEATURE 32u /* the bit in superblocks and in backups */
#define VERSIONING_LEN 20u
#define VERSIONING_FORMAT 1u

/* The numbers of both are stored. */
enum versioning_state { VERSIONING_OFF, VERSIONING_ENABLED, VERSIONING_SUSPENDED };
enum retention_mode { RETENTION_NONE, RETENTION_GOVERNANCE, RETENTION_COMPLIANCE };

/* Zeroed, the bucket has no attribute. */
struct versioning {
	enum versioning_state state;
	bool has_lock;
	enum retention_mode mode; /* of the default retention, which has either days or years */
	uint32_t days, years;
	uint64_t top;
};

static inline struct bytes versioning_encode(const struct versioning *v,
					     uint8_t buf[VERSIONING_LEN])
{
	struct writer w = writer_of(buf, VERSIONING_LEN);

	writer_u8(&w, VERSIONING_FORMAT);
	writer_u8(&w, (uint8_t)v->state);
	writer_u8(&w, v->has_lock);
	writer_u8(&w, (uint8_t)v->mode);
	writer_le32(&w, v->days);
	writer_le32(&w, v->years);
	writer_le64(&w, v->top);
	return bytes_of(buf, w.len);
}

static inline bool versioning_decode(struct bytes value, struct versioning *out)
{
	struct reader r = reader_of(value.p, value.len);
	const uint8_t format = reader_u8(&r);

	out->state = reader_u8(&r);
	out->has_lock = reader_u8(&r);
	out->mode = reader_u8(&r);
	out->days = reader_le32(&r);
	out->years = reader_le32(&r);
	out->top = reader_le64(&r);
	return !r.bad && format == VERSIONING_FORMAT && out->state != VERSIONING_OFF &&
	       out->state <= VERSIONING_SUSPENDED && out->mode <= RETENTION_COMPLIANCE;
}

#endif
