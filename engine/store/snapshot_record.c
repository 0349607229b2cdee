#include "engine/store/snapshot_record.h"

#include "engine/base/assert.h"

#define HAS_SAVED 0x80u /* in the byte of the period */

void snapshot_head_key(struct key *k, uint64_t volume)
{
	key_u64(k, KEY_SNAPSHOT, snapshot_id(volume, 0));
	k->len = volume ? k->len : 1;
}

void snapshot_prune_key(struct key *k, uint64_t volume)
{
	key_u64(k, KEY_PRUNE, volume);
	k->len = volume ? k->len : 1;
}

struct bytes snapshot_record_encode(const struct snapshot_record *n,
				    uint8_t out[SNAPSHOT_RECORD_MAX])
{
	struct writer w = writer_of(out, SNAPSHOT_RECORD_MAX);

	writer_le64(&w, n->id);
	writer_le64(&w, n->index);
	writer_le64(&w, n->created_ns);
	writer_le64(&w, n->ids_end);
	writer_u8(&w, n->period | (n->has_saved ? HAS_SAVED : 0));
	writer_u8(&w, n->unused_count);
	for (uint32_t i = 0; i < n->unused_count; i++)
		writer_le64(&w, n->unused[i]);
	writer_bytes(&w, n->name, strlen(n->name));
	vs_assert(!w.bad);
	return bytes_of(out, w.len);
}

enum vs_err snapshot_record_decode(struct bytes value, struct snapshot_record *out)
{
	struct reader r = reader_of(value.p, value.len);

	out->id = reader_le64(&r);
	out->index = reader_le64(&r);
	out->created_ns = reader_le64(&r);
	out->ids_end = reader_le64(&r);
	out->period = reader_u8(&r);
	out->has_saved = out->period & HAS_SAVED;
	out->period &= ~HAS_SAVED;
	out->unused_count = reader_u8(&r);
	if (out->unused_count > SNAPSHOT_UNUSED_MAX ||
	    snapshot_volume(out->id) >> SNAPSHOT_OBJECT_BITS)
		return VS_ERR_CORRUPT_VALUE;
	for (uint32_t i = 0; i < out->unused_count; i++)
		out->unused[i] = reader_le64(&r);
	if (r.bad || r.len - r.off > KEY_NAME_MAX || memchr(r.p + r.off, 0, r.len - r.off))
		return VS_ERR_CORRUPT_VALUE;
	memcpy(out->name, r.p + r.off, r.len - r.off);
	out->name[r.len - r.off] = 0;
	return VS_OK;
}

uint64_t snapshot_subject(struct bytes key)
{
	const uint8_t *k = key.p;

	if (key.len < 9 || key.len > 9 + KEY_NAME_MAX)
		return 0;
	switch (k[0]) {
	case KEY_EXTENT:
	case KEY_OBJECT:
	case KEY_ENTRY:
	case KEY_XATTR:
	case KEY_GARBAGE:
	case KEY_STAGING:
	case KEY_VOLUME:
	case KEY_ID_OWNER:
		return key_id(key);
	case KEY_DIRENT:
		return key.len == 17 ? key_id(key) : 0;
	/* With the marks of sessions, a backup of the snapshot recovers as after a crash. */
	case KEY_PENDING:
	case KEY_PENDING_CONTENT:
	case KEY_UNLINKED:
	case KEY_RECOVERED:
		return key.len == 17 ? get_be64(k + 9) : 0;
	default:
		return 0;
	}
}

bool snapshot_covers(const struct snapshot_record *snapshot, struct bytes key)
{
	const uint64_t id = snapshot_subject(key);
	const uint8_t *k = key.p;

	if (!id)
		return false;
	switch (k[0]) {
	case KEY_EXTENT:
		return snapshot_covers_content(snapshot, id);
	case KEY_DIRENT:
		return get_be64(k + 9) < snapshot->ids_end;
	case KEY_RECOVERED:
		return snapshot->has_saved && id < snapshot->ids_end;
	default:
		return id < snapshot->ids_end;
	}
}

bool snapshot_covers_content(const struct snapshot_record *n, uint64_t content)
{
	for (uint32_t i = 0; i < n->unused_count; i++)
		if (n->unused[i] == content)
			return false;
	return content < n->ids_end;
}
