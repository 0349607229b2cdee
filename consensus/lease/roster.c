#include "consensus/lease/roster.h"

#define ENCODED_MAX (8u + 17u * MEMBERS_MAX)

static struct bytes encode(const struct roster *r, uint8_t out[ENCODED_MAX])
{
	struct writer w = writer_of(out, ENCODED_MAX);

	writer_le64(&w, r->epoch);
	for (uint32_t i = 0; i < r->count; i++) {
		writer_le32(&w, r->holder[i].node);
		writer_le32(&w, r->holder[i].lease_ms);
		writer_le64(&w, r->holder[i].joined);
		writer_u8(&w, r->holder[i].revoked);
	}
	return bytes_of(out, w.len);
}

enum vs_err roster_load(struct store *s, struct roster *out)
{
	uint8_t v[ENCODED_MAX];
	struct reader r;
	struct key k;
	size_t len;
	enum vs_err err;

	out->epoch = out->count = 0;
	key_kind(&k, KEY_LEASE);
	err = store_get(s, &k, v, sizeof v, &len);
	if (err)
		return err == VS_ERR_NOENT ? VS_OK : err;
	if (len > sizeof v)
		return VS_ERR_CORRUPT_VALUE;
	r = reader_of(v, len);
	out->epoch = reader_le64(&r);
	while (!r.bad && r.off < r.len) {
		struct roster_holder *h = &out->holder[out->count++];

		h->node = reader_le32(&r);
		h->lease_ms = reader_le32(&r);
		h->joined = reader_le64(&r);
		h->revoked = reader_u8(&r);
	}
	return r.bad || !out->epoch ? VS_ERR_CORRUPT_VALUE : VS_OK;
}

const struct roster_holder *roster_find(const struct roster *r, uint32_t node)
{
	for (uint32_t i = 0; i < r->count; i++)
		if (r->holder[i].node == node)
			return &r->holder[i];
	return NULL;
}

void roster_txn_require(struct txn *t, const struct roster *r)
{
	uint8_t v[ENCODED_MAX];
	struct key k;

	key_kind(&k, KEY_LEASE);
	if (r->epoch)
		txn_if_value(t, &k, encode(r, v));
	else
		txn_if_absent(t, &k);
}

enum vs_err roster_change(struct store *s, const struct roster *r, uint32_t node,
			  const struct roster_holder *h)
{
	struct roster next = {.epoch = r->epoch + 1};
	struct txn_result result;
	uint8_t v[ENCODED_MAX];
	struct key k;
	struct txn t;
	enum vs_err err;

	for (uint32_t i = 0; i < r->count; i++)
		if (r->holder[i].node != node)
			next.holder[next.count++] = r->holder[i];
	if (h && next.count == MEMBERS_MAX)
		return VS_ERR_RANGE;
	if (h)
		next.holder[next.count++] = *h;
	key_kind(&k, KEY_LEASE);
	txn_init(&t);
	t.use_reserve = true; /* a delete may need a revocation first (P7) */
	roster_txn_require(&t, r);
	txn_put(&t, &k, encode(&next, v));
	err = store_propose(s, &t, &result);
	txn_fini(&t);
	return err;
}
