#include "engine/store/chunk_record.h"

struct bytes chunk_encode(const struct chunk_record *c, uint8_t out[CHUNK_VALUE_MAX])
{
	uint32_t table_len = 4 * checksum_blocks(c->len);

	put_le64(out, c->place.segment);
	put_le32(out + 8, c->place.off);
	put_le32(out + 12, 0);
	put_le32(out + 16, c->len);
	put_le32(out + 20, c->refs);
	memcpy(out + CHUNK_FIXED, c->table, table_len);
	return bytes_of(out, CHUNK_FIXED + table_len);
}

enum vs_err chunk_decode(struct bytes v, struct chunk_record *out)
{
	const uint8_t *p = v.p;

	if (v.len < CHUNK_FIXED)
		return VS_ERR_CORRUPT_VALUE;
	out->place.segment = get_le64(p);
	out->place.off = get_le32(p + 8);
	out->len = get_le32(p + 16);
	out->refs = get_le32(p + 20);
	out->table = p + CHUNK_FIXED;
	if (v.len != CHUNK_FIXED + 4u * (size_t)checksum_blocks(out->len))
		return VS_ERR_CORRUPT_VALUE;
	return VS_OK;
}

bool chunk_matches(const uint8_t *buf, uint32_t len, const uint8_t *table)
{
	for (uint32_t done = 0; done < len; done += CHECKSUM_BLOCK, table += 4)
		if (checksum_block(buf, len, done) != get_le32(table))
			return false;
	return true;
}

bool chunk_is_at(const struct chunk_record *c, struct log_place place)
{
	return c->place.segment == place.segment && c->place.off == place.off;
}
