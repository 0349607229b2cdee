#include "consensus/service/history.h"

#include "consensus/service/session.h"
#include "engine/object/object.h"
#include "engine/store/replog.h"

#define TERM_KEY "S" SESSION_KEYS "-term/"
#define RECORD_LEN 16u

/* The latest term sorts first. */
static void make_key(struct key *k, uint64_t term)
{
	key_set(k, bytes_text(TERM_KEY));
	put_be64(k->b + k->len, ~term);
	k->len += 8;
}

static struct bytes encode(const struct history_term *h, uint8_t out[RECORD_LEN])
{
	put_le64(out, h->nonce);
	put_le64(out + 8, h->last_index);
	return bytes_of(out, RECORD_LEN);
}

static enum vs_err VS_MUST_USE get(struct keyspace *ks, uint64_t term, struct history_term *out)
{
	uint8_t value[RECORD_LEN];
	struct key k;
	size_t len;
	enum vs_err err;

	make_key(&k, term);
	err = keyspace_get(ks, &k, value, sizeof value, &len);
	if (err || len != sizeof value)
		return err ? err : VS_ERR_CORRUPT_VALUE;
	*out = (struct history_term){term, get_le64(value), get_le64(value + 8)};
	return VS_OK;
}

static enum vs_err VS_MUST_USE get_latest(struct keyspace *ks, struct history_term *out)
{
	struct key prefix, k;
	enum vs_err err;

	key_set(&prefix, bytes_text(TERM_KEY));
	k = prefix;
	err = object_first_key(ks, &prefix, &k);
	if (err)
		return err == VS_ERR_END ? VS_ERR_NOENT : err;
	return get(ks, ~get_be64(k.b + k.len - 8), out);
}

/* Entry `later` is of a later term.  Compacted entries count as the term's, which refuses nobody.
 */
static uint64_t find_last_index(struct store *store, uint64_t term, uint64_t later)
{
	uint64_t last = 0;

	while (last + 1 < later) {
		const uint64_t middle = last + (later - last) / 2;
		uint64_t found;

		if (replog_info(store, middle, &found, NULL, NULL) || found <= term)
			last = middle;
		else
			later = middle;
	}
	return last;
}

/* previous.term is 0 for the first record.  VS_ERR_COND: another member was faster. */
static enum vs_err VS_MUST_USE append(struct store *store, struct history_term previous,
				      const struct history_term *next, uint64_t applied)
{
	uint8_t value[RECORD_LEN];
	struct txn_result result;
	struct key k;
	struct txn t;
	enum vs_err err;

	txn_init(&t);
	t.use_reserve = true;
	if (previous.term) {
		make_key(&k, previous.term);
		previous.last_index = UINT64_MAX;
		txn_if_value(&t, &k, encode(&previous, value));
		previous.last_index = find_last_index(store, previous.term, applied);
		txn_put(&t, &k, encode(&previous, value));
	} else {
		key_set(&k, bytes_text(TERM_KEY));
		txn_if_empty(&t, &k);
	}
	make_key(&k, next->term);
	txn_put(&t, &k, encode(next, value));
	err = keyspace_propose(store_keyspace(store), &t, &result);
	txn_fini(&t);
	return err;
}

enum vs_err history_extend(struct store *store, struct env *env, bool begin,
			   struct history_term *out)
{
	enum { ATTEMPTS_MAX = 10 };

	for (uint32_t n = 0; n < ATTEMPTS_MAX; n++) {
		struct history_term latest = {0}, next = {.last_index = UINT64_MAX};
		struct replog_boot log;
		enum vs_err err = get_latest(store_keyspace(store), &latest);

		if (!err || (err == VS_ERR_NOENT && begin))
			err = replog_boot(store, &log);
		if (err)
			return err;
		if (latest.term >= log.applied_term) {
			*out = latest;
			return VS_OK;
		}
		next.term = log.applied_term;
		env->ops->random(env, &next.nonce, sizeof next.nonce);
		err = append(store, latest, &next, log.applied_index);
		if (err && err != VS_ERR_COND)
			return err;
	}
	return VS_ERR_BUSY;
}

enum vs_err history_verify(struct store *store, const struct wire_position *seen)
{
	struct history_term h;
	enum vs_err err;

	if (!seen->term)
		return VS_OK;
	err = get(store_keyspace(store), seen->term, &h);
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_CONFIG : err;
	return h.nonce == seen->nonce && seen->index <= h.last_index ? VS_OK : VS_ERR_CONFIG;
}
