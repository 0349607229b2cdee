#include "consensus/wire/protocol.h"

#include "engine/base/checksum.h"

#define ID_PREFIX_LEN 9u

size_t wire_cached_prefix(struct bytes key)
{
	static const char *const system_keys[] = {KEY_NEXT_ID, KEY_RESERVED_SUM, KEY_DIR_RENAME,
						  KEY_SPLIT_BLOCKS};

	switch (key.len ? *(const uint8_t *)key.p : 0) {
	case KEY_OBJECT:
	case KEY_ENTRY:
	case KEY_DIRENT:
	case KEY_EXTENT:
	case KEY_XATTR:
	case KEY_LOCK:
	case KEY_RESERVE:
	case KEY_PENDING:
	case KEY_PENDING_CONTENT:
	case KEY_UNLINKED:
	case KEY_LOCK_HOLDER:
	case KEY_RECOVERED:
	case KEY_ID_OWNER:
	case KEY_LEASE:
		return key.len >= ID_PREFIX_LEN ? ID_PREFIX_LEN : 0;
	case KEY_SYSTEM:
		for (size_t i = 0; i < sizeof system_keys / sizeof *system_keys; i++)
			if (!bytes_cmp(key, bytes_text(system_keys[i])))
				return key.len;
		return 0;
	default:
		return 0;
	}
}

bool wire_range_next(struct wire_range *range, struct bytes *key, struct bytes *value)
{
	struct reader *r = &range->pairs;

	if (r->off == r->len)
		return false;
	key->len = reader_le16(r);
	value->len = reader_le16(r);
	key->p = reader_take(r, key->len);
	value->p = reader_take(r, value->len);
	return !r->bad;
}

bool wire_range_decode(struct reader *r, struct wire_range *out)
{
	struct bytes key, value, prefix, previous;
	struct wire_range rest;
	size_t len;
	bool any = false;

	out->flags = reader_u8(r);
	out->from.len = reader_le16(r);
	out->from.p = reader_take(r, out->from.len);
	len = reader_le32(r);
	out->pairs = reader_of(reader_take(r, len), len);
	if (r->bad || !out->from.len || out->from.len > TREE_KEY_MAX)
		return false;
	/* A scan of a whole kind passes from one id to the next. */
	prefix = bytes_of(out->from.p,
			  out->flags & WIRE_RANGE_CACHEABLE ? wire_cached_prefix(out->from) : 0);
	previous = out->from;
	for (rest = *out; wire_range_next(&rest, &key, &value); any = true) {
		if (key.len > TREE_KEY_MAX || value.len > TREE_VALUE_MAX ||
		    !bytes_starts(key, prefix) || bytes_cmp(key, previous) < any)
			return false;
		previous = key;
	}
	return !rest.pairs.bad && (any || out->flags & WIRE_RANGE_LAST) &&
	       (prefix.len || !(out->flags & WIRE_RANGE_CACHEABLE));
}

void wire_position_encode(struct writer *w, const struct wire_position *p)
{
	writer_le64(w, p->term);
	writer_le64(w, p->nonce);
	writer_le64(w, p->index);
}

struct wire_position wire_position_decode(struct reader *r)
{
	struct wire_position p;

	p.term = reader_le64(r);
	p.nonce = reader_le64(r);
	p.index = reader_le64(r);
	return p;
}

void wire_space_encode(struct writer *w, const struct wire_space *s)
{
	writer_le64(w, s->total_bytes);
	writer_le64(w, s->avail_bytes);
	writer_le64(w, s->sure_bytes);
	writer_le64(w, s->majority_total_bytes);
	writer_le64(w, s->majority_avail_bytes);
	writer_le64(w, s->majority_sure_bytes);
}

struct wire_space wire_space_decode(struct reader *r)
{
	struct wire_space s;

	s.total_bytes = reader_le64(r);
	s.avail_bytes = reader_le64(r);
	s.sure_bytes = reader_le64(r);
	s.majority_total_bytes = reader_le64(r);
	s.majority_avail_bytes = reader_le64(r);
	s.majority_sure_bytes = reader_le64(r);
	return s;
}

void wire_status_encode(struct writer *w, const struct wire_status *s)
{
	uint8_t members[MEMBERSHIP_ENCODED_MAX];

	writer_u8(w, s->flags);
	writer_le32(w, s->member);
	writer_le32(w, s->heartbeat_ms);
	writer_le32(w, s->session_ms);
	writer_le32(w, s->lease_ms);
	writer_le32(w, s->chunk_bytes);
	writer_le32(w, s->changes_max);
	writer_le64(w, s->cluster);
	writer_le64(w, s->ids_floor);
	wire_space_encode(w, &s->space);
	writer_bytes(w, members, membership_encode(&s->members, members, sizeof members));
}

bool wire_status_decode(struct reader *r, struct wire_status *out)
{
	struct bytes members;

	out->running = 0;
	out->flags = reader_u8(r);
	out->member = reader_le32(r);
	out->heartbeat_ms = reader_le32(r);
	out->session_ms = reader_le32(r);
	out->lease_ms = reader_le32(r);
	out->chunk_bytes = reader_le32(r);
	out->changes_max = reader_le32(r);
	out->cluster = reader_le64(r);
	out->ids_floor = reader_le64(r);
	out->space = wire_space_decode(r);
	members = wire_rest(r);
	return !r->bad && out->heartbeat_ms && out->chunk_bytes >= CHECKSUM_BLOCK &&
	       out->chunk_bytes <= WIRE_CHUNK_MAX && !(out->chunk_bytes & (out->chunk_bytes - 1)) &&
	       !membership_decode(&out->members, members);
}

struct bytes wire_rest(struct reader *r)
{
	const size_t len = r->bad ? 0 : r->len - r->off;

	return bytes_of(reader_take(r, len), len);
}
