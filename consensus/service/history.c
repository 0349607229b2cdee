#include "consensus/service/history.h"

#include "consensus/service/session.h"
#include "engine/object/object.h"
#include "engine/store/last_copy.h"
#include "engine/store/replog.h"

#include <stdatomic.h>

#define TERM_KEY "S" SESSION_KEYS "-term/"
#define RUN_KEY "S" SESSION_KEYS "-run"
#define RUN_VERSION 1u
#define RECORD_LEN 16u

void history_note_index(struct history_mark *m, uint64_t index)
{
	uint64_t noted = m && m->is_kept ? m->index : UINT64_MAX;

	while (noted < index && !atomic_compare_exchange_weak(&m->index, &noted, index))
		;
}

void history_note_position(struct history_mark *m, struct wire_position seen)
{
	if (!m || !m->is_kept || seen.index <= m->seen[m->copy].index)
		return;
	m->seen[!m->copy] = seen;
	m->copy ^= 1;
}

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
	struct replog_boot log;
	enum vs_err err;

	if (!seen->term)
		return VS_OK;
	err = get(store_keyspace(store), seen->term, &h);
	if (!err)
		err = replog_boot(store, &log);
	if (err)
		return err == VS_ERR_NOENT ? VS_ERR_CONFIG : err;
	/* The end of the term may not be recorded yet. */
	if (h.last_index == UINT64_MAX && log.applied_term > h.term)
		h.last_index = find_last_index(store, h.term, log.applied_index);
	return h.nonce == seen->nonce && seen->index <= h.last_index ? VS_OK : VS_ERR_CONFIG;
}

/* The record is read first, so the entry is not older than the record's own. */
struct wire_position history_position(struct store *store)
{
	struct history_term h;
	struct replog_boot log;

	if (get_latest(store_keyspace(store), &h) || replog_boot(store, &log))
		return (struct wire_position){0};
	return (struct wire_position){h.term, h.nonce,
				      log.applied_term == h.term ? log.applied_index : 0};
}

bool history_excludes(struct store *store, const struct wire_position *seen)
{
	struct history_term h;
	struct replog_boot log;

	if (!seen->term || replog_boot(store, &log))
		return false;
	/* Without an index, it may have committed in any later term, but records stay in order. */
	if (seen->index ? log.applied_term > seen->term : history_position(store).term > seen->term)
		return history_verify(store, seen) == VS_ERR_CONFIG;
	return !get(store_keyspace(store), seen->term, &h) && h.nonce != seen->nonce;
}

/* --- a mount's mark --- */

/* Without a record, the nonce and the last index are 0. */
static enum vs_err VS_MUST_USE get_run(struct store *store, struct history_term *out)
{
	struct key_pair pair;
	struct key k;
	enum vs_err err;

	key_set(&k, bytes_text(RUN_KEY));
	err = keyspace_find(store_keyspace(store), &k, &pair);
	*out = (struct history_term){0};
	if (!err && pair.len == 1 + RECORD_LEN && pair.value[0] == RUN_VERSION)
		*out = (struct history_term){0, get_le64(pair.value + 1), get_le64(pair.value + 9)};
	return err == VS_ERR_NOENT ? VS_OK : err;
}

static enum vs_err VS_MUST_USE verify_run(struct store *store, const struct history_mark *m)
{
	struct history_term run;
	const enum vs_err err = get_run(store, &run);

	return err || (run.nonce == m->run && m->index <= run.last_index) ? err : VS_ERR_CONFIG;
}

enum vs_err history_verify_mark(struct store *store, struct history_mark *m)
{
	enum vs_err err = m->run ? verify_run(store, m) : history_verify(store, &m->seen[m->copy]);

	if (!err && m->index > (m->run ? store_opened_end(store).index : store_last_index(store)))
		err = VS_ERR_CONFIG;
	/* Each attempt makes the log longer, so the next one must not measure it again. */
	if (err == VS_ERR_CONFIG)
		m->index = UINT64_MAX;
	m->is_kept = !err;
	return err;
}

enum vs_err history_begin_run(struct store *store, struct history_mark *m)
{
	uint8_t value[1 + RECORD_LEN] = {RUN_VERSION};
	struct history_term run, next;
	struct key k;
	enum vs_err err = get_run(store, &run);

	next = run;
	if (m)
		next = (struct history_term){.nonce = m->run, .last_index = UINT64_MAX};
	else if (run.last_index == UINT64_MAX)
		next.last_index = store_opened_end(store).index;
	if (err || (next.nonce == run.nonce && next.last_index == run.last_index))
		return err;
	(void)encode(&next, value + 1);
	key_set(&k, bytes_text(RUN_KEY));
	return keyspace_put_from_reserve(store_keyspace(store), &k, bytes_of(value, sizeof value));
}
