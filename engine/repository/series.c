#include "engine/repository/series.h"

#include <stdlib.h>

#define PREFIX "Sbackup/"
#define PREFIX_LEN (sizeof PREFIX - 1)
#define KEY_LEN (PREFIX_LEN + 32)
#define NS_PER_S UINT64_C(1000000000)
/* A leader that was cut off may still finish its backup, while another makes this many. */
#define LATE_ATTEMPTS 100u
#define DROPS_MAX 8u /* in one transaction */

static void encode(const struct backup_id *id, struct key *k)
{
	key_set(k, bytes_text(PREFIX));
	put_be64(k->b + PREFIX_LEN, id->tier);
	put_be64(k->b + PREFIX_LEN + 8, id->number);
	put_be64(k->b + PREFIX_LEN + 16, id->time_s);
	put_be64(k->b + PREFIX_LEN + 24, id->nonce);
	k->len = KEY_LEN;
}

static enum vs_err decode(struct bytes key, struct backup_id *out)
{
	const uint8_t *p = (const uint8_t *)key.p + PREFIX_LEN;

	if (key.len != KEY_LEN)
		return VS_ERR_CORRUPT_VALUE;
	*out = (struct backup_id){get_be64(p), get_be64(p + 8), get_be64(p + 16), get_be64(p + 24)};
	return VS_OK;
}

bool series_parse_record(struct bytes key, struct backup_id *out)
{
	return bytes_starts(key, bytes_text(PREFIX)) && !decode(key, out);
}

static enum vs_err walk_records(struct keyspace *ks, keyspace_walk_fn each, void *arg)
{
	struct key prefix;

	key_set(&prefix, bytes_text(PREFIX));
	return keyspace_walk(ks, &prefix, &prefix, each, arg);
}

struct recording {
	const struct backup_id *added;
	const struct inventory *listed;
	struct txn txn;
};

static enum vs_err drop_if_gone(void *recording, struct bytes key, struct bytes value)
{
	struct recording *r = recording;
	struct backup_id id;
	struct key k;
	const enum vs_err err = decode(key, &id);

	(void)value;
	if (err || id.tier != r->added->tier || id.number + LATE_ATTEMPTS > r->added->number ||
	    inventory_backup(r->listed, id.nonce))
		return err;
	key_set(&k, key);
	txn_del(&r->txn, &k);
	return r->txn.changes < DROPS_MAX ? VS_OK : VS_ERR_END;
}

enum vs_err series_record(struct keyspace *ks, const struct backup_id *id,
			  const struct inventory *listed)
{
	struct recording r = {.added = id, .listed = listed};
	struct txn_result result;
	struct key k;
	enum vs_err err;

	txn_init(&r.txn);
	r.txn.use_reserve = true; /* a full store needs its backups too */
	err = listed ? walk_records(ks, drop_if_gone, &r) : VS_OK;
	encode(id, &k);
	txn_put(&r.txn, &k, bytes_text(""));
	if (!err)
		err = keyspace_propose(ks, &r.txn, &result);
	txn_fini(&r.txn);
	return err ? err : keyspace_sync(ks, result.index);
}

enum vs_err series_find_own(struct keyspace *ks, const struct inventory *listed, uint64_t *series)
{
	uint64_t latest = 0;
	bool is_own = true;

	*series = 0;
	for (size_t i = 0; i < listed->backup_count; i++) {
		const struct backup_id *id = &listed->backup[i].id;
		struct key_pair record;
		struct key k;
		enum vs_err err;

		encode(id, &k);
		err = keyspace_find(ks, &k, &record);
		if (err && err != VS_ERR_NOENT)
			return err;
		is_own &= !err;
		if (i + 1 < listed->backup_count && listed->backup[i + 1].id.tier == id->tier)
			continue;
		if (is_own && id->number > latest) {
			*series = id->tier;
			latest = id->number;
		}
		is_own = true;
	}
	return VS_OK;
}

const struct listed_backup *series_newest(const struct inventory *listed, uint64_t series)
{
	const struct listed_backup *newest = NULL;

	for (size_t i = 0; i < listed->backup_count; i++) {
		const struct listed_backup *b = &listed->backup[i];

		if (series ? b->id.tier == series : !newest || b->id.time_s >= newest->id.time_s)
			newest = b;
	}
	return newest;
}

bool series_is_absent(const struct backup_schedule *s, const struct inventory *listed)
{
	return s->written && s->written_s && !series_newest(listed, s->series);
}

/* Each jump of the clock makes a backup due, so the counts alone would expire others early. */
enum vs_err series_mark_expired(struct keyspace *ks, const struct backup_schedule *s,
				struct inventory *listed, const struct listed_backup *next,
				size_t *expired)
{
	const size_t count = listed->backup_count + (next != NULL);
	struct listed_backup *all = calloc(count, sizeof *all);
	bool *is_kept = malloc(count * sizeof *is_kept);
	const enum vs_err err = all && is_kept ? VS_OK : VS_ERR_NOMEM;

	for (size_t i = 0; !err && i < count; i++)
		all[i] = next && i == listed->backup_count ? *next : listed->backup[i];
	if (!err)
		backup_schedule_retain(s, all, count, is_kept);
	*expired = 0;
	for (size_t i = 0; !err && i < listed->backup_count; i++) {
		const uint64_t lifetime_s = backup_schedule_lifetime_s(s, all, i);

		listed->backup[i].is_expired =
			!is_kept[i] &&
			(!lifetime_s || series_has_expired(ks, &all[i].id, lifetime_s));
		*expired += listed->backup[i].is_expired;
	}
	free(all);
	free(is_kept);
	return err;
}

bool series_has_expired(struct keyspace *ks, const struct backup_id *id, uint64_t lifetime_s)
{
	return keyspace_has_expired(ks, EXPIRY_BACKUP, id->nonce, id->time_s * NS_PER_S,
				    lifetime_s * NS_PER_S);
}

static enum vs_err age(void *ks, struct bytes key, struct bytes value)
{
	struct backup_id id;

	(void)value;
	if (!decode(key, &id))
		(void)series_has_expired(ks, &id, 0);
	return VS_OK;
}

void series_age(struct keyspace *ks)
{
	(void)!walk_records(ks, age, ks); /* a timer that is missed only keeps its backup longer */
}
