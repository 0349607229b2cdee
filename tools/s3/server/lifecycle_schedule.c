#include "tools/s3/server/lifecycle_schedule.h"

#include "tools/s3/wire/lifecycle_rules.h"

#include <inttypes.h>
#include <stdio.h>

#define PREFIX "s3/expiry/"
#define DUE "due/"
#define WALK "walk/"
#define DIGITS 16u
#define PART_LEN (1 + sizeof PREFIX - 1 + 2 * DIGITS + 1) /* of a key, with its kind */
#define VERSION 1u
#define WALK_LEN 17u
#define CHANGES_MAX 256u

static void key_of(const struct schedule *s, const char *rest, struct key *k)
{
	char text[TREE_KEY_MAX];

	snprintf(text, sizeof text, PREFIX "%016" PRIx64 "%016" PRIx64 "/%s", s->bucket,
		 s->rules_hash, rest);
	key_text(k, KEY_SYSTEM, bytes_text(text));
}

/* False: the key has no such number there. */
static bool field_at(struct bytes key, size_t off, uint64_t *out)
{
	char digits[DIGITS + 1] = "";
	uint8_t number[8];

	if (key.len >= off + DIGITS)
		memcpy(digits, (const char *)key.p + off, DIGITS);
	if (!text_from_hex(digits, number, sizeof number))
		return false;
	*out = get_be64(number);
	return true;
}

static uint32_t changes_max(const struct schedule *s)
{
	const uint32_t max = keyspace_changes_max(s->keys);

	return max < CHANGES_MAX ? max : CHANGES_MAX;
}

static enum vs_err VS_MUST_USE propose(const struct schedule *s, struct txn *t)
{
	struct txn_result result;
	const enum vs_err err = txn_is_empty(t) ? VS_OK : keyspace_propose(s->keys, t, &result);

	txn_fini(t);
	return err;
}

/* --- objects --- */

static void txn_entry(const struct schedule *s, struct txn *t, const struct schedule_entry *e,
		      bool adds)
{
	const size_t len = strlen(e->key);
	uint8_t value[1 + PATH_KEY_MAX] = {VERSION};
	char rest[sizeof DUE + 2 * DIGITS];
	struct key k;

	snprintf(rest, sizeof rest, DUE "%016" PRIx64 "%016" PRIx64, (uint64_t)e->due_s,
		 checksum_xxh3(e->key, len));
	key_of(s, rest, &k);
	memcpy(value + 1, e->key, len);
	if (!adds)
		txn_del(t, &k);
	else if (keyspace_get(s->keys, &k, &(uint8_t){0}, 0, &(size_t){0}))
		txn_put(t, &k, bytes_of(value, 1 + len));
}

static enum vs_err VS_MUST_USE change_entries(const struct schedule *s,
					      const struct schedule_entry *entries, uint32_t count,
					      bool adds)
{
	enum vs_err err = VS_OK;

	for (uint32_t n = 0; n < count && !err;) {
		struct txn t;

		txn_init(&t);
		t.use_reserve = !adds;
		do
			txn_entry(s, &t, &entries[n++], adds);
		while (n < count && t.changes < changes_max(s));
		err = propose(s, &t);
	}
	return err;
}

enum vs_err schedule_add(const struct schedule *s, const struct schedule_entry *entries,
			 uint32_t count)
{
	return change_entries(s, entries, count, true);
}

enum vs_err schedule_remove(const struct schedule *s, const struct schedule_entry *entries,
			    uint32_t count)
{
	return change_entries(s, entries, count, false);
}

struct due_scan {
	int64_t now_s;
	struct schedule_entry *out;
	uint32_t count, max;
};

/* An entry of a later release is left to that. */
static bool take_due(void *arg, struct bytes key, struct bytes value)
{
	struct due_scan *scan = arg;
	struct schedule_entry *e = &scan->out[scan->count];
	uint64_t due_s;

	if (!field_at(key, PART_LEN + strlen(DUE), &due_s) || due_s > (uint64_t)scan->now_s)
		return false;
	if (value.len < 2 || value.len > 1 + PATH_KEY_MAX || *(const uint8_t *)value.p != VERSION)
		return true;
	e->due_s = (int64_t)due_s;
	memcpy(e->key, (const char *)value.p + 1, value.len - 1);
	e->key[value.len - 1] = 0;
	return ++scan->count < scan->max;
}

enum vs_err schedule_read_due(const struct schedule *s, int64_t now_s, struct schedule_entry *out,
			      uint32_t max, uint32_t *count)
{
	struct due_scan scan = {now_s, out, 0, max};
	struct key prefix;
	enum vs_err err;

	key_of(s, DUE, &prefix);
	err = keyspace_scan(s->keys, &prefix, &prefix, take_due, &scan);
	*count = scan.count;
	return err;
}

/* --- walks --- */

static void key_of_walk(const struct schedule *s, uint32_t number, struct key *k)
{
	char rest[sizeof WALK + DIGITS];

	snprintf(rest, sizeof rest, WALK "%016" PRIx32, number);
	key_of(s, rest, k);
}

enum vs_err schedule_get_walk(const struct schedule *s, uint32_t number, int64_t now_s,
			      int64_t *due_s)
{
	uint8_t value[WALK_LEN];
	struct key k;
	size_t len;
	enum vs_err err;

	key_of_walk(s, number, &k);
	err = keyspace_get(s->keys, &k, value, sizeof value, &len);
	*due_s = 0;
	if (!err && len == sizeof value && *value == VERSION &&
	    (int64_t)get_le64(value + 1) < now_s + LIFECYCLE_DAY_S)
		*due_s = (int64_t)get_le64(value + 9);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err schedule_set_walk(const struct schedule *s, uint32_t number, int64_t now_s,
			      int64_t due_s)
{
	uint8_t value[WALK_LEN] = {VERSION};
	struct key k;

	key_of_walk(s, number, &k);
	put_le64(value + 1, (uint64_t)now_s);
	put_le64(value + 9, (uint64_t)due_s);
	return keyspace_put_from_reserve(s->keys, &k, bytes_of(value, sizeof value));
}

/* --- parts --- */

enum vs_err schedule_next(struct schedule *s)
{
	const size_t off = 1 + strlen(PREFIX);
	struct key prefix, after;
	struct key_pair pair;
	enum vs_err err;

	key_text(&prefix, KEY_SYSTEM, bytes_text(PREFIX));
	key_of(s, "\xff", &after);
	err = keyspace_first(s->keys, &prefix, &after, &pair);
	if (err)
		return err;
	return field_at(key_bytes(&pair.key), off, &s->bucket) &&
			       field_at(key_bytes(&pair.key), off + DIGITS, &s->rules_hash)
		       ? VS_OK
		       : VS_ERR_CORRUPT_VALUE;
}

struct discard_scan {
	struct txn txn;
	uint32_t max;
};

static bool discard_one(void *arg, struct bytes key, struct bytes value)
{
	struct discard_scan *scan = arg;
	struct key k;

	(void)value;
	key_set(&k, key);
	txn_del(&scan->txn, &k);
	return !scan->txn.bad && scan->txn.changes < scan->max;
}

/* The walks go first: should the same rules return, they restore the entries that are gone. */
enum vs_err schedule_discard_some(const struct schedule *s)
{
	struct discard_scan scan = {.max = changes_max(s)};
	struct key prefix;
	enum vs_err err;

	txn_init(&scan.txn);
	scan.txn.use_reserve = true;
	key_of(s, WALK, &prefix);
	err = keyspace_scan(s->keys, &prefix, &prefix, discard_one, &scan);
	key_of(s, "", &prefix);
	if (!err && txn_is_empty(&scan.txn))
		err = keyspace_scan(s->keys, &prefix, &prefix, discard_one, &scan);
	if (!err && !txn_is_empty(&scan.txn))
		return propose(s, &scan.txn);
	txn_fini(&scan.txn);
	return err ? err : VS_ERR_END;
}
