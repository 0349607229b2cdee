#include "engine/tier/pack/pack.h"

#include "engine/base/assert.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#define STATE_PLAIN 1u /* versions */
#define STATE_FRAMED 2u
#define RETENTION_VERSION 1u
#define ID_LEN 28u
#define FORM_SHIFT 30u

_Static_assert(ID_LEN + 8 + PACK_TABLE_MAX + CIPHER_HEADER_LEN + 16 * PACK_BLOCK_CHUNKS <=
		       TREE_VALUE_MAX,
	       "a block is one value");

static uint32_t body_bytes(const struct pack_layout *l, uint32_t pack_bytes)
{
	return l->form == PACK_PLAIN ? pack_bytes : pack_frames_span(l, 0, l->data_bytes).len;
}

uint32_t pack_body_bytes(const struct pack *p)
{
	return body_bytes(&p->layout, p->bytes);
}

void tier_key(struct key *k, enum tier_record record)
{
	key_kind(k, KEY_TIER);
	k->b[k->len++] = (uint8_t)record;
}

void tier_record_key(struct key *k, enum tier_record record, uint64_t id)
{
	tier_key(k, record);
	put_be64(k->b + k->len, id);
	k->len += 8;
}

enum vs_err tier_number_get(struct store *s, enum tier_record record, uint64_t id, uint64_t *out)
{
	uint8_t value[8];
	struct key k;
	size_t len;
	enum vs_err err;

	tier_record_key(&k, record, id);
	err = store_get(s, &k, value, sizeof value, &len);
	if (err || len != sizeof value)
		return err ? err : VS_ERR_CORRUPT_VALUE;
	*out = get_le64(value);
	return VS_OK;
}

static void put_number(struct txn *t, const struct key *k, uint64_t number)
{
	uint8_t value[8];

	put_le64(value, number);
	txn_put(t, k, bytes_of(value, sizeof value));
}

void tier_number_put(struct txn *t, enum tier_record record, uint64_t id, uint64_t number)
{
	struct key k;

	tier_record_key(&k, record, id);
	put_number(t, &k, number);
}

void tier_number_del(struct txn *t, enum tier_record record, uint64_t id)
{
	struct key k;

	tier_record_key(&k, record, id);
	txn_del(t, &k);
}

enum vs_err tier_number_or_zero(struct store *s, enum tier_record record, uint64_t id,
				uint64_t *out)
{
	enum vs_err err = tier_number_get(s, record, id, out);

	if (err != VS_ERR_NOENT)
		return err;
	*out = 0;
	return VS_OK;
}

void tier_number_expect(struct txn *t, enum tier_record record, uint64_t id, uint64_t number)
{
	uint8_t value[8];
	struct key k;

	tier_record_key(&k, record, id);
	put_le64(value, number);
	if (number)
		txn_if_value(t, &k, bytes_of(value, sizeof value));
	else
		txn_if_absent(t, &k);
}

uint32_t tier_retention_get(struct store *s, uint32_t node)
{
	uint8_t value[5];
	struct key k;
	size_t len;
	enum vs_err err;

	tier_record_key(&k, TIER_RETENTION, node);
	err = store_get(s, &k, value, sizeof value, &len);
	if (err || len != sizeof value || value[0] != RETENTION_VERSION)
		return err == VS_ERR_NOENT ? 0 : UINT32_MAX;
	return get_le32(value + 1);
}

void tier_retention_put(struct txn *t, uint32_t node, uint32_t keep_s)
{
	uint8_t value[5] = {RETENTION_VERSION};
	struct key k;

	tier_record_key(&k, TIER_RETENTION, node);
	put_le32(value + 1, keep_s);
	txn_put(t, &k, bytes_of(value, sizeof value));
}

/* --- fields --- */

static void write_chunk(struct writer *w, struct chunk_id id)
{
	writer_le64(w, id.index);
	writer_le32(w, id.data_off);
}

static void read_chunk(struct reader *r, struct chunk_id *out)
{
	out->index = reader_le64(r);
	out->data_off = reader_le32(r);
}

static void write_id(struct writer *w, const struct pack_id *id)
{
	writer_le64(w, id->epoch);
	writer_le64(w, id->nonce);
	write_chunk(w, id->first);
}

static void read_id(struct reader *r, struct pack_id *out)
{
	out->epoch = reader_le64(r);
	out->nonce = reader_le64(r);
	read_chunk(r, &out->first);
}

static void write_text(struct writer *w, const char *text)
{
	writer_le16(w, (uint16_t)strlen(text));
	writer_bytes(w, text, strlen(text));
}

static void read_text(struct reader *r, char *out, size_t cap)
{
	uint16_t len = reader_le16(r);
	const uint8_t *text = reader_take(r, len);

	r->bad |= len >= cap;
	if (!r->bad)
		snprintf(out, cap, "%.*s", (int)len, (const char *)text);
}

/* --- the state --- */

enum vs_err tier_state_get(struct store *s, const struct store_pin *pin, struct tier_state *out)
{
	struct key_pair pair;
	struct key k;
	enum vs_err err;

	*out = (struct tier_state){.mode = TIER_NONE};
	tier_key(&k, TIER_STATE);
	err = store_find(s, pin, &k, &pair);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	return tier_state_decode(pair_value(&pair), out);
}

enum vs_err tier_state_decode(struct bytes value, struct tier_state *out)
{
	struct tier_state st = {.mode = TIER_NONE};
	struct reader r = reader_of(value.p, value.len);
	const uint8_t version = reader_u8(&r);

	if (version != STATE_PLAIN && version != STATE_FRAMED)
		return VS_ERR_NEWER_FORMAT;
	st.mode = reader_u8(&r);
	st.id = reader_le64(&r);
	st.epoch = reader_le64(&r);
	st.since_ns = reader_le64(&r);
	read_chunk(&r, &st.next);
	st.packs = reader_le64(&r);
	st.bytes = reader_le64(&r);
	st.rival = reader_le64(&r);
	st.missing = reader_le64(&r);
	read_text(&r, st.address.url, sizeof st.address.url);
	read_text(&r, st.address.endpoint, sizeof st.address.endpoint);
	read_text(&r, st.address.region, sizeof st.address.region);
	st.address.virtual_host = reader_u8(&r);
	st.framed = version == STATE_FRAMED;
	st.stored_bytes = st.framed ? reader_le64(&r) : st.bytes;
	for (uint32_t i = 0; st.framed && i < TIER_KEYS_MAX; i++) {
		st.key[i].id = reader_le64(&r);
		st.key[i].packs = reader_le64(&r);
	}
	if (!reader_done(&r) || st.mode == TIER_NONE || st.mode > TIER_DETACHED)
		return VS_ERR_CORRUPT_VALUE;
	*out = st;
	return VS_OK;
}

struct bytes tier_state_encode(const struct tier_state *st, uint8_t *buf)
{
	struct writer w = writer_of(buf, TREE_VALUE_MAX);

	vs_assert(buf);
	writer_u8(&w, st->framed ? STATE_FRAMED : STATE_PLAIN);
	writer_u8(&w, (uint8_t)st->mode);
	writer_le64(&w, st->id);
	writer_le64(&w, st->epoch);
	writer_le64(&w, st->since_ns);
	write_chunk(&w, st->next);
	writer_le64(&w, st->packs);
	writer_le64(&w, st->bytes);
	writer_le64(&w, st->rival);
	writer_le64(&w, st->missing);
	write_text(&w, st->address.url);
	write_text(&w, st->address.endpoint);
	write_text(&w, st->address.region);
	writer_u8(&w, (uint8_t)st->address.virtual_host);
	if (st->framed)
		writer_le64(&w, st->stored_bytes);
	for (uint32_t i = 0; st->framed && i < TIER_KEYS_MAX; i++) {
		writer_le64(&w, st->key[i].id);
		writer_le64(&w, st->key[i].packs);
	}
	return bytes_of(buf, w.len);
}

void tier_state_txn(struct txn *t, const struct tier_state *old, const struct tier_state *next)
{
	uint8_t buf[TREE_VALUE_MAX];
	struct key k;

	tier_key(&k, TIER_STATE);
	if (old->mode == TIER_NONE)
		txn_if_absent(t, &k);
	else
		txn_if_value(t, &k, tier_state_encode(old, buf));
	if (next)
		txn_put(t, &k, tier_state_encode(next, buf));
}

/* The entry of a key, or else a free one for an older key.  NULL: there is neither. */
static struct tier_key_use *key_use(struct tier_state *st, uint64_t id)
{
	struct tier_key_use *unused = NULL;

	vs_assert(id);
	for (struct tier_key_use *k = st->key; k < st->key + TIER_KEYS_MAX; k++) {
		if (k->id == id)
			return k;
		if (!unused && !k->id && k > st->key)
			unused = k;
	}
	return unused;
}

bool tier_state_set_key(struct tier_state *st, uint64_t id)
{
	const struct tier_key_use old = st->key[0];
	struct tier_key_use *k = key_use(st, id);

	if (!k)
		return false;
	st->framed = true;
	st->key[0] = (struct tier_key_use){id, k->packs};
	if (k != st->key)
		*k = old.packs ? old : (struct tier_key_use){0, 0};
	return true;
}

void tier_state_count(struct tier_state *st, const struct pack *p)
{
	const uint64_t id = pack_key_id(&p->layout);
	struct tier_key_use *k = id ? key_use(st, id) : NULL;

	st->packs++;
	st->bytes += p->bytes;
	st->stored_bytes += pack_body_bytes(p);
	st->framed |= p->layout.form != PACK_PLAIN;
	if (k)
		*k = (struct tier_key_use){id, k->packs + 1};
}

static void uncount(struct tier_state *st, const struct pack *p)
{
	const uint64_t id = pack_key_id(&p->layout);
	struct tier_key_use *k = id ? key_use(st, id) : NULL;

	st->packs--;
	st->bytes -= p->bytes;
	st->stored_bytes -= pack_body_bytes(p);
	if (k && k->packs && !--k->packs && k != st->key)
		k->id = 0;
}

uint64_t tier_stale_packs(const struct tier_state *st)
{
	return st->key[0].id ? st->packs - st->key[0].packs : 0;
}

/* --- names --- */

void pack_name(uint64_t tier, const struct pack_id *id, char name[PACK_NAME_MAX])
{
	snprintf(name, PACK_NAME_MAX,
		 "%016" PRIx64 "/packs/%08" PRIx64 "-%016" PRIx64 "-%" PRIx64 "-%" PRIx32, tier,
		 id->epoch, id->nonce, id->first.index, id->first.data_off);
}

bool pack_name_parse(uint64_t tier, const char *name, struct pack_id *out)
{
	char again[PACK_NAME_MAX], *at = strrchr(name, '/');
	uint64_t field[4] = {0};

	for (uint32_t i = 0; i < 4 && at && *at; i++)
		field[i] = strtoull(at + 1, &at, 16);
	*out = (struct pack_id){field[0], field[1], {field[2], (uint32_t)field[3]}};
	pack_name(tier, out, again);
	return !strcmp(name, again);
}

void pack_marker_name(uint64_t tier, uint64_t nonce, char name[PACK_NAME_MAX])
{
	snprintf(name, PACK_NAME_MAX, "%016" PRIx64 "/owners/%016" PRIx64, tier, nonce);
}

/* --- the index --- */

static void block_key(struct key *k, struct chunk_id last)
{
	tier_record_key(k, TIER_INDEX, last.index);
	put_be32(k->b + k->len, last.data_off);
	k->len += 4;
}

static void write_block_head(struct writer *w, const struct pack *p, uint32_t off)
{
	write_id(w, &p->id);
	writer_le32(w, p->bytes | (uint32_t)p->layout.form << FORM_SHIFT);
	writer_le32(w, off);
	if (p->layout.form != PACK_PLAIN)
		pack_table_write(w, &p->layout);
	if (p->layout.form == PACK_ENCRYPTED)
		writer_bytes(w, p->layout.header, CIPHER_HEADER_LEN);
}

static void read_block_head(struct reader *r, struct pack_range *out)
{
	struct pack_layout *l = &out->layout;
	const uint8_t *header;
	uint32_t word;

	read_id(r, &out->pack);
	word = reader_le32(r);
	out->pack_bytes = word & ((1u << FORM_SHIFT) - 1);
	out->off = reader_le32(r);
	*l = (struct pack_layout){.form = (enum pack_form)(word >> FORM_SHIFT)};
	if (l->form == PACK_PLAIN)
		return;
	pack_table_read(r, l);
	r->bad |= out->pack_bytes > l->data_bytes;
	if (l->form == PACK_FRAMED)
		return;
	r->bad |= l->form != PACK_ENCRYPTED;
	header = reader_take(r, CIPHER_HEADER_LEN);
	if (header)
		memcpy(l->header, header, CIPHER_HEADER_LEN);
}

enum vs_err pack_block_decode(struct bytes value, struct chunk_id id, uint32_t max_bytes,
			      struct pack_range *out)
{
	struct reader r = reader_of(value.p, value.len);
	bool found = false;

	read_block_head(&r, out);
	out->bytes = out->count = 0;
	while (!reader_done(&r)) {
		struct pack_entry e;

		read_chunk(&r, &e.id);
		e.len = reader_le32(&r);
		if (r.bad || !e.len || out->count == PACK_BLOCK_CHUNKS ||
		    out->pack_bytes > PACK_BYTES ||
		    (uint64_t)out->off + out->bytes + e.len > out->pack_bytes)
			return VS_ERR_CORRUPT_VALUE;
		if (out->bytes + e.len > max_bytes) {
			if (found)
				break;
			out->off += out->bytes;
			out->bytes = out->count = 0;
		}
		out->entry[out->count++] = e;
		out->bytes += e.len;
		found = chunk_id_cmp(e.id, id) >= 0;
	}
	return found ? VS_OK : VS_ERR_CORRUPT_VALUE;
}

enum vs_err pack_range_from(struct store *s, const struct store_pin *pin, struct chunk_id id,
			    uint32_t max_bytes, struct pack_range *out)
{
	struct key_pair pair;
	struct key prefix, first;
	enum vs_err err;

	tier_key(&prefix, TIER_INDEX);
	block_key(&first, id);
	err = store_first(s, pin, &prefix, &first, &pair);
	if (err)
		return err == VS_ERR_END ? VS_ERR_NOENT : err;
	return pack_block_decode(pair_value(&pair), id, max_bytes, out);
}

const struct pack_entry *pack_range_find(const struct pack_range *r, struct chunk_id id,
					 uint32_t *off)
{
	*off = 0;
	for (uint32_t i = 0; i < r->count; i++) {
		if (!chunk_id_cmp(r->entry[i].id, id))
			return &r->entry[i];
		*off += r->entry[i].len;
	}
	return NULL;
}

enum vs_err pack_from(struct store *s, struct chunk_id id, struct pack *out)
{
	struct pack_range block;
	enum vs_err err = pack_range_from(s, NULL, id, PACK_BYTES, &block);

	if (err)
		return err;
	out->id = block.pack;
	out->layout = block.layout;
	out->bytes = out->count = 0;
	id = out->id.first;
	do {
		err = pack_range_from(s, NULL, id, PACK_BYTES, &block);
		if (err && err != VS_ERR_NOENT)
			return err;
		if (err || block.pack.nonce != out->id.nonce)
			return pack_is_recorded(s, &out->id) ? VS_ERR_COND : VS_ERR_CORRUPT_VALUE;
		if (block.off != out->bytes || out->count + block.count > PACK_CHUNKS)
			return VS_ERR_CORRUPT_VALUE;
		memcpy(out->entry + out->count, block.entry, block.count * sizeof *block.entry);
		out->count += block.count;
		out->bytes += block.bytes;
		id = pack_end(out);
	} while (out->bytes < block.pack_bytes);
	return VS_OK;
}

enum vs_err pack_recorded_bytes(struct store *s, const struct pack_id *id, uint32_t *out)
{
	struct pack_range block;
	enum vs_err err = pack_range_from(s, NULL, id->first, PACK_BYTES, &block);

	*out = err ? 0 : body_bytes(&block.layout, block.pack_bytes);
	return err || block.pack.nonce == id->nonce ? err : VS_ERR_NOENT;
}

enum vs_err pack_is_recorded(struct store *s, const struct pack_id *id)
{
	uint32_t bytes;

	return pack_recorded_bytes(s, id, &bytes);
}

void pack_census_add(void *census, const char *name, uint64_t len)
{
	struct pack_census *c = census;
	struct pack_id id;
	uint32_t bytes;
	enum vs_err err;

	if (c->err || !pack_name_parse(c->tier, name, &id))
		return;
	err = pack_recorded_bytes(c->store, &id, &bytes);
	c->recorded += !err && len >= bytes;
	c->unknown += err == VS_ERR_NOENT;
	c->err = err == VS_ERR_NOENT ? VS_OK : err;
}

static void txn_blocks(struct txn *t, const struct pack *p, bool add)
{
	for (uint32_t i = 0, off = 0; i < p->count;) {
		uint8_t buf[TREE_VALUE_MAX];
		struct writer w = writer_of(buf, sizeof buf);
		struct key k;

		write_block_head(&w, p, off);
		do {
			write_chunk(&w, p->entry[i].id);
			writer_le32(&w, p->entry[i].len);
			off += p->entry[i++].len;
		} while (i < p->count && i % PACK_BLOCK_CHUNKS);
		block_key(&k, p->entry[i - 1].id);
		if (add) {
			txn_put(t, &k, bytes_of(buf, w.len));
		} else {
			txn_if_value(t, &k, bytes_of(buf, w.len));
			txn_del(t, &k);
		}
	}
}

void pack_txn_add(struct txn *t, const struct pack *p, struct tier_state *state)
{
	txn_blocks(t, p, true);
	if (p->count)
		tier_state_count(state, p);
}

void pack_txn_retire(struct txn *t, const struct pack *p, uint64_t now_ns, struct tier_state *state)
{
	txn_blocks(t, p, false);
	pack_txn_dead(t, &p->id, now_ns);
	uncount(state, p);
}

void pack_txn_drop_block(struct txn *t, const struct pack_range *block)
{
	struct key k;

	block_key(&k, block->entry[block->count - 1].id);
	txn_del(t, &k);
}

void pack_txn_dead(struct txn *t, const struct pack_id *id, uint64_t now_ns)
{
	struct key k;

	pack_dead_key(&k, id);
	put_number(t, &k, now_ns);
}

void pack_dead_key(struct key *k, const struct pack_id *id)
{
	struct writer w;

	tier_key(k, TIER_DEAD);
	w = writer_of(k->b + k->len, ID_LEN);
	write_id(&w, id);
	k->len += ID_LEN;
}

bool pack_dead_parse(struct bytes key, struct pack_id *out)
{
	struct reader r = reader_of(key.p, key.len);

	(void)reader_take(&r, 2);
	read_id(&r, out);
	return reader_done(&r);
}
