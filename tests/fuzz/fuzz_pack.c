/*
 * fuzz_pack: the input is read as a pack's object, as a block of the index and as the tier's state.
 * What is accepted can be used: its frames lie inside the object, and decode within bounds.
 */
#include "engine/base/assert.h"
#include "engine/tier/pack/pack_trailer.h"

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

#define KEY "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f"
#define TIER 6u

static const struct pack_id id = {1, 2, {3, 4}};
static struct keyring *keys;

/* Otherwise few changes would get past the footer's checksum. */
static void fix_checksum(uint8_t *object, size_t len)
{
	uint8_t *footer = object + len - PACK_FOOTER_LEN;
	uint32_t list_len = get_le32(footer + 28);

	if (list_len <= len - PACK_FOOTER_LEN)
		put_le32(footer + 36, checksum_crc32c(footer - list_len, list_len + 36));
}

static void decode_body(const struct pack *p, uint8_t *body)
{
	uint8_t *data = malloc(p->bytes);
	struct cipher *opener;

	vs_assert(data && !pack_opener(TIER, &id, keys, &p->layout, &opener));
	vs_assert(!pack_frames_decode(&p->layout, opener, body, 0, data, p->bytes));
	cipher_free(opener);
	free(data);
}

static void parse_object(const uint8_t *data, size_t len)
{
	static const uint8_t *tables[PACK_CHUNKS];
	static struct pack p;
	uint8_t *object = malloc(len ? len : 1);

	vs_assert(object);
	memcpy(object, data, len);
	if (len >= PACK_FOOTER_LEN)
		fix_checksum(object, len);
	if (!pack_trailer_parse(TIER, &id, keys, (struct pack_tail){object, len, len}, &p,
				tables)) {
		vs_assert(p.count && p.bytes <= PACK_BYTES && pack_body_bytes(&p) < len);
		for (uint32_t i = 0; i < p.count; i++)
			vs_assert(tables[i] + 4 * (size_t)checksum_blocks(p.entry[i].len) <
				  object + len);
		if (p.layout.form != PACK_PLAIN)
			decode_body(&p, object);
	}
	free(object);
}

static void parse_block(struct bytes value, uint32_t max_bytes)
{
	static struct pack_range r;
	struct pack_span span;

	if (pack_block_decode(value, id.first, max_bytes, &r))
		return;
	vs_assert(r.count && r.bytes && r.off + r.bytes <= PACK_BYTES);
	if (r.layout.form == PACK_PLAIN)
		return;
	span = pack_frames_span(&r.layout, r.off, r.bytes);
	vs_assert(span.len && span.off + span.len <= PACK_BODY_MAX);
}

static void parse_state(struct bytes value)
{
	uint8_t buf[TREE_VALUE_MAX];
	struct tier_state st, again;

	if (tier_state_decode(value, &st))
		return;
	vs_assert(!tier_state_decode(tier_state_encode(&st, buf), &again));
	vs_assert(again.framed == st.framed && !memcmp(again.key, st.key, sizeof st.key));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	char why[KEYRING_WHY_MAX];

	vs_assert(keys || !keyring_parse(bytes_text(KEY), &keys, why));
	parse_object(data, len);
	parse_block(bytes_of(data, len), PACK_BYTES);
	parse_block(bytes_of(data, len), 0);
	parse_state(bytes_of(data, len));
	return 0;
}
