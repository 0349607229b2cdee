#include "engine/store/damage_list.h"

#include "engine/base/assert.h"
#include "engine/base/checksum.h"

#define VERSION 1u
#define SUM_LEN 8u

bool damage_list_flag(struct damage_list *l, enum damage_flag flag)
{
	const bool is_new = !(l->flags & l->recent_flags & flag);

	l->flags |= flag;
	l->recent_flags |= flag;
	return is_new;
}

static uint32_t position(const struct damage_list *l, struct chunk_id id)
{
	uint32_t i = 0;

	while (i < l->count && chunk_id_cmp(l->chunk[i], id))
		i++;
	return i;
}

bool damage_list_add(struct damage_list *l, struct chunk_id id)
{
	if (position(l, id) < l->count)
		return false;
	if (l->count == STORE_DAMAGED_MAX)
		return damage_list_flag(l, DAMAGE_UNLISTED);
	l->chunk[l->count++] = id;
	return true;
}

bool damage_list_remove(struct damage_list *l, struct chunk_id id)
{
	const uint32_t i = position(l, id);

	if (i == l->count)
		return false;
	l->chunk[i] = l->chunk[--l->count];
	return true;
}

size_t damage_list_encode(const struct damage_list *l, uint8_t out[DAMAGE_LIST_BYTES_MAX])
{
	struct writer w = writer_of(out, DAMAGE_LIST_BYTES_MAX);

	writer_le32(&w, VERSION);
	writer_le32(&w, l->count);
	writer_le64(&w, l->store_made_ns);
	writer_le32(&w, l->flags);
	writer_le32(&w, l->recent_flags);
	for (uint32_t i = 0; i < l->count; i++) {
		writer_le64(&w, l->chunk[i].index);
		writer_le32(&w, l->chunk[i].data_off);
	}
	writer_le64(&w, checksum_xxh3(out, w.len));
	vs_assert(!w.bad);
	return w.len;
}

enum vs_err damage_list_decode(struct bytes file, struct damage_list *out)
{
	struct reader r = reader_of(file.p, file.len);
	const uint32_t version = reader_le32(&r);
	struct damage_list l = {.count = reader_le32(&r)};

	if (version != VERSION || l.count > STORE_DAMAGED_MAX)
		return VS_ERR_CORRUPT_VALUE;
	l.store_made_ns = reader_le64(&r);
	l.flags = reader_le32(&r);
	l.recent_flags = reader_le32(&r);
	for (uint32_t i = 0; i < l.count; i++) {
		l.chunk[i].index = reader_le64(&r);
		l.chunk[i].data_off = reader_le32(&r);
	}
	if (r.bad || r.off + SUM_LEN != file.len ||
	    reader_le64(&r) != checksum_xxh3(file.p, file.len - SUM_LEN))
		return VS_ERR_CORRUPT_VALUE;
	*out = l;
	return VS_OK;
}
