#include "fs/snapshot/restore_record.h"

#include "engine/base/assert.h"

#define PREFIX "restore/"
#define LAST_CHANGE "restored"
#define VERSION 1u

_Static_assert(2 + 4 * 8 + 2 + RESTORE_PATH_MAX <= TREE_VALUE_MAX, "a record fits a value");

void restore_record_key(struct key *k, uint64_t top)
{
	key_text(k, KEY_SYSTEM, bytes_text(PREFIX));
	put_be64(k->b + k->len, top);
	k->len += 8;
}

void restore_record_txn_put(struct txn *t, const struct restore_record *r)
{
	const uint64_t numbers[] = {r->snapshot, r->volume, r->dir, r->copies};
	uint8_t value[TREE_VALUE_MAX];
	struct writer w = writer_of(value, sizeof value);
	struct key k;

	writer_u8(&w, VERSION);
	writer_u8(&w, r->lacks_settings);
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
		writer_le64(&w, numbers[i]);
	writer_le16(&w, (uint16_t)r->above.len);
	writer_bytes(&w, r->above.p, r->above.len);
	writer_bytes(&w, r->rest.p, r->rest.len);
	vs_assert(!w.bad);
	restore_record_key(&k, r->top);
	txn_put(t, &k, bytes_of(value, w.len));
}

enum vs_err restore_record_next(struct keyspace *keys, uint64_t top, struct key_pair *pair,
				struct restore_record *out)
{
	struct key prefix, first;
	struct reader r;
	uint16_t above_len;
	enum vs_err err;

	key_text(&prefix, KEY_SYSTEM, bytes_text(PREFIX));
	restore_record_key(&first, top + 1);
	err = keyspace_first(keys, &prefix, &first, pair);
	if (err)
		return err;
	r = reader_of(pair->value, pair->len);
	if (reader_u8(&r) != VERSION)
		return VS_ERR_CORRUPT_VALUE;
	out->top = get_be64(pair->key.b + pair->key.len - 8);
	out->lacks_settings = reader_u8(&r);
	out->snapshot = reader_le64(&r);
	out->volume = reader_le64(&r);
	out->dir = reader_le64(&r);
	out->copies = reader_le64(&r);
	above_len = reader_le16(&r);
	out->above = bytes_of(reader_take(&r, above_len), above_len);
	out->rest = bytes_of(r.p + r.off, r.len - r.off);
	return r.bad || restore_record_path(out).len > RESTORE_PATH_MAX ? VS_ERR_CORRUPT_VALUE
									: VS_OK;
}

struct bytes restore_record_path(const struct restore_record *r)
{
	return bytes_of(r->above.p, r->above.len + r->rest.len);
}

enum vs_err restore_record_end(struct keyspace *keys, uint64_t top, const struct staging *own)
{
	struct key k;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	key_u64(&k, KEY_STAGING, top);
	if (own) {
		staging_txn_check(own, &t);
	} else if (staging_get(keys, top, &(struct staging_mark){0}) != VS_ERR_NOENT) {
		/* In one step, so that its holder cannot write it again. */
		txn_if_present(&t, &k);
		txn_put(&t, &k, bytes_of("", 0));
	}
	restore_record_key(&k, top);
	txn_del(&t, &k);
	t.use_reserve = true;
	err = keyspace_propose(keys, &t, &(struct txn_result){0});
	txn_fini(&t);
	return err == VS_ERR_COND ? VS_ERR_STALE : err;
}

void restore_record_txn_note_change(struct txn *t)
{
	struct key k;

	key_text(&k, KEY_SYSTEM, bytes_text(LAST_CHANGE));
	txn_put_self(t, &k, bytes_of(&(uint64_t){0}, sizeof(uint64_t)), 0);
}

enum vs_err restore_record_last_change(struct keyspace *keys, uint64_t *out)
{
	struct key k;
	enum vs_err err;

	*out = 0;
	key_text(&k, KEY_SYSTEM, bytes_text(LAST_CHANGE));
	err = keyspace_get(keys, &k, out, sizeof *out, &(size_t){0});
	return err == VS_ERR_NOENT ? VS_OK : err;
}
