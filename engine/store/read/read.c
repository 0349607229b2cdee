#include "engine/store/read/read.h"

#include "engine/store/read/paging.h"
#include "engine/store/read/snapshot_scan.h"
#include "engine/store/state/pin.h"

enum vs_err store_get(struct store *s, const struct key *k, void *buf, size_t cap, size_t *len)
{
	for (;;) {
		struct tree_ref miss;
		struct bytes v;
		enum vs_err err;

		rwlock_rdlock(&s->lock);
		err = tree_get(s->tree, key_bytes(k), &v, &miss);
		if (!err) {
			*len = v.len;
			memcpy(buf, v.p, v.len < cap ? v.len : cap);
		}
		rwlock_unlock(&s->lock);
		if (err != VS_ERR_MISS)
			return err;
		err = paging_fault(s, miss);
		if (err)
			return err;
	}
}

/*
 * One run of a scan under one hold of the lock, at most `burst` entries, so
 * that a long listing does not keep writers out.  *next: where to go on.
 */
static enum vs_err scan_run(struct store *s, const struct store_pin *pin, struct bytes prefix,
			    struct key *next, keyspace_scan_fn each, void *arg,
			    struct tree_ref *miss, bool *done) REQUIRES_RD(s->lock)
{
	struct tree_cursor c;
	uint32_t burst = 256;
	enum vs_err err;

	if (pin && pin->snapshot.id)
		return snapshot_scan_run(s, pin, prefix, next, each, arg, miss, done);
	tree_cursor_init(&c, s->tree, pin ? pin->pin : NULL);
	err = tree_cursor_seek(&c, key_bytes(next), miss);
	while (!err && burst--) {
		if (!bytes_starts(c.key, prefix) || !each(arg, c.key, c.value)) {
			*done = true;
			return VS_OK;
		}
		memcpy(next->b, c.key.p, c.key.len);
		next->len = (uint16_t)c.key.len;
		key_advance(next);
		err = tree_cursor_next(&c, miss);
	}
	*done = err == VS_ERR_END;
	return *done ? VS_OK : err;
}

enum vs_err store_scan(struct store *s, const struct store_pin *pin, const struct key *prefix,
		       const struct key *first, keyspace_scan_fn each, void *arg)
{
	struct key next = *first;
	bool done = false;

	vs_assert(prefix->len <= TREE_KEY_MAX && first->len <= TREE_KEY_MAX);
	while (!done) {
		struct tree_ref miss;
		enum vs_err err;

		rwlock_rdlock(&s->lock);
		err = scan_run(s, pin, key_bytes(prefix), &next, each, arg, &miss, &done);
		rwlock_unlock(&s->lock);
		if (err == VS_ERR_MISS)
			err = paging_fault(s, miss);
		if (err)
			return err;
	}
	return VS_OK;
}

enum vs_err store_chunk_len(struct store *s, uint64_t index, uint32_t data_off, uint32_t *len)
{
	uint8_t v[CHUNK_FIXED];
	struct key k;
	size_t got;
	enum vs_err err;

	key_chunk(&k, index, data_off);
	err = store_get(s, &k, v, sizeof v, &got);
	if (!err && got < sizeof v)
		err = VS_ERR_CORRUPT_VALUE;
	if (!err)
		*len = get_le32(v + 16);
	return err;
}

enum vs_err store_chunk_get(struct store *s, uint64_t index, uint32_t data_off,
			    uint8_t value[CHUNK_VALUE_MAX], struct chunk_record *out)
{
	struct key k;
	size_t len;
	enum vs_err err;

	key_chunk(&k, index, data_off);
	err = store_get(s, &k, value, CHUNK_VALUE_MAX, &len);
	return err ? err : chunk_decode(bytes_of(value, len), out);
}

enum vs_err store_chunk_verify(struct store *s, uint64_t index, const struct chunk_record *c,
			       uint8_t *buf)
{
	enum vs_err err = log_read(s->log, index, c->place, 0, buf, c->len);

	return err || chunk_matches(buf, c->len, c->table) ? err : VS_ERR_CORRUPT_CHUNK;
}
