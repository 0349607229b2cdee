/* The reads that copy their results, built on keyspace_scan. */
#include "engine/store/keyspace.h"

#include <stdlib.h>

#define BATCH_BYTES 16384u
#define BATCH_FIRST 8u /* pairs; batches start small because many walks stop early */

static bool take_pair(void *arg, struct bytes key, struct bytes value)
{
	struct key_pair *p = arg;

	key_set(&p->key, key);
	memcpy(p->value, value.p, value.len);
	p->len = value.len;
	return false;
}

enum vs_err keyspace_first(struct keyspace *ks, const struct key *prefix, const struct key *first,
			   struct key_pair *out)
{
	enum vs_err err;

	out->key.len = 0;
	err = keyspace_scan(ks, prefix, first, take_pair, out);
	return err || out->key.len ? err : VS_ERR_END;
}

enum vs_err keyspace_find(struct keyspace *ks, const struct key *key, struct key_pair *out)
{
	enum vs_err err = keyspace_first(ks, key, key, out);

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

enum vs_err keyspace_walk(struct keyspace *ks, const struct key *prefix, const struct key *first,
			  keyspace_walk_fn each, void *arg)
{
	struct batch b = {.more = true, .next = *first};
	uint8_t *buf = malloc(BATCH_BYTES);
	enum vs_err err = buf ? VS_OK : VS_ERR_NOMEM;

	/* Batches grow, so that a caller that stops early has not paid for much more than it took.
	 */
	for (uint32_t count = BATCH_FIRST; !err && b.more;
	     count += count < BATCH_BYTES ? count : 0) {
		const struct key from = b.next;

		b.w = writer_of(buf, BATCH_BYTES);
		b.left = count;
		b.more = false;
		err = keyspace_scan(ks, prefix, &from, fill, &b);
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

enum vs_err keyspace_walk_kind(struct keyspace *ks, enum key_kind kind, keyspace_walk_fn each,
			       void *arg)
{
	struct key prefix;

	key_kind(&prefix, kind);
	return keyspace_walk(ks, &prefix, &prefix, each, arg);
}

enum vs_err keyspace_walk_id(struct keyspace *ks, enum key_kind kind, uint64_t id,
			     keyspace_walk_fn each, void *arg)
{
	struct key prefix;

	key_u64(&prefix, kind, id);
	return keyspace_walk(ks, &prefix, &prefix, each, arg);
}

enum vs_err keyspace_put_from_reserve(struct keyspace *ks, const struct key *k, struct bytes value)
{
	struct txn_result result;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.use_reserve = true;
	txn_put(&t, k, value);
	err = keyspace_propose(ks, &t, &result);
	txn_fini(&t);
	return err;
}
