#include "engine/store/walk.h"

#include <stdlib.h>

#define BATCH_BYTES 16384u
#define BATCH_FIRST 8u /* pairs; batches start small because many walks stop early */

static bool take_pair(void *arg, struct bytes key, struct bytes value)
{
	struct store_pair *p = arg;

	key_set(&p->key, key);
	memcpy(p->value, value.p, value.len);
	p->len = value.len;
	return false;
}

enum vs_err store_first(struct store *s, const struct store_pin *pin, const struct key *prefix,
			const struct key *first, struct store_pair *out)
{
	enum vs_err err;

	out->key.len = 0;
	err = store_scan(s, pin, prefix, first, take_pair, out);
	return err || out->key.len ? err : VS_ERR_END;
}

enum vs_err store_find(struct store *s, const struct store_pin *pin, const struct key *key,
		       struct store_pair *out)
{
	enum vs_err err = store_first(s, pin, key, key, out);

	return err == VS_ERR_END || (!err && out->key.len != key->len) ? VS_ERR_NOENT : err;
}

struct batch {
	struct writer w;
	uint32_t left;
	bool more;
	struct key next;
};

static bool fill(void *arg, struct bytes key, struct bytes value)
{
	struct batch *b = arg;

	if (!b->left || b->w.cap - b->w.len < 4 + key.len + value.len) {
		key_set(&b->next, key);
		b->more = true;
		return false;
	}
	b->left--;
	writer_le16(&b->w, (uint16_t)key.len);
	writer_le16(&b->w, (uint16_t)value.len);
	writer_bytes(&b->w, key.p, key.len);
	writer_bytes(&b->w, value.p, value.len);
	return true;
}

enum vs_err store_walk(struct store *s, const struct store_pin *pin, const struct key *prefix,
		       const struct key *first, store_walk_fn each, void *arg)
{
	struct batch b = {.left = BATCH_FIRST, .more = true, .next = *first};
	uint8_t *buf = malloc(BATCH_BYTES);
	enum vs_err err = buf ? VS_OK : VS_ERR_NOMEM;

	for (; !err && b.more; b.left = UINT32_MAX) {
		const struct key from = b.next;

		b.w = writer_of(buf, BATCH_BYTES);
		b.more = false;
		err = store_scan(s, pin, prefix, &from, fill, &b);
		for (size_t off = 0; !err && off < b.w.len;) {
			struct bytes key = bytes_of(buf + off + 4, get_le16(buf + off));
			struct bytes value =
				bytes_of(buf + off + 4 + key.len, get_le16(buf + off + 2));

			off += 4 + key.len + value.len;
			err = each(arg, key, value);
		}
	}
	free(buf);
	return err == VS_ERR_END ? VS_OK : err;
}

enum vs_err store_walk_kind(struct store *s, const struct store_pin *pin, enum key_kind kind,
			    store_walk_fn each, void *arg)
{
	struct key prefix;

	key_kind(&prefix, kind);
	return store_walk(s, pin, &prefix, &prefix, each, arg);
}

enum vs_err store_walk_id(struct store *s, const struct store_pin *pin, enum key_kind kind,
			  uint64_t id, store_walk_fn each, void *arg)
{
	struct key prefix;

	key_u64(&prefix, kind, id);
	return store_walk(s, pin, &prefix, &prefix, each, arg);
}
