#include "engine/volume/volume_upgrade.h"

#include "engine/base/assert.h"
#include "engine/volume/volume.h"
#include "engine/volume/volume_count.h"

struct upgrade {
	struct keyspace *live, *pinned;
	const struct vs_progress *progress;
	volume_fn done;
	void *arg;
	uint64_t count; /* of old volumes */
};

static bool is_due(const struct volume *v)
{
	return v->is_old && v->state == VOLUME_READY;
}

/* It finishes t. */
static enum vs_err VS_MUST_USE propose(const struct upgrade *u, struct txn *t)
{
	struct txn_result result;
	enum vs_err err;

	t->use_reserve = true;
	err = keyspace_propose(u->live, t, &result);
	txn_fini(t);
	return err;
}

static enum vs_err begin_counting(void *arg, const struct volume *v)
{
	struct upgrade *u = arg;
	uint8_t zeros[VOLUME_USAGE_LEN] = {0};
	struct key_pair pair;
	struct key k;
	struct txn t;
	enum vs_err err;

	if (!is_due(v))
		return VS_OK;
	u->count++;
	volume_usage_key(&k, v->id);
	err = keyspace_find(u->live, &k, &pair);
	if (err != VS_ERR_NOENT)
		return err;
	txn_init(&t);
	volume_txn_change(&t, v, v);
	txn_if_absent(&t, &k);
	txn_put(&t, &k, bytes_of(zeros, sizeof zeros));
	return propose(u, &t);
}

static struct volume upgraded(const struct volume *old, uint64_t old_bytes, uint64_t bytes)
{
	struct volume v = *old;
	const uint64_t rise = bytes > old_bytes ? bytes - old_bytes : 0;

	v.is_old = false;
	v.added_bytes = (rise + VOLUME_BLOCK - 1) / VOLUME_BLOCK * VOLUME_BLOCK;
	if (v.added_bytes > UINT64_MAX - v.limit.bytes)
		v.added_bytes = 0;
	v.limit.bytes += v.added_bytes;
	v.limit.stored = volume_ceiling(v.limit.bytes);
	vs_assert(volume_snapshot_limit(&v) == UINT64_MAX);
	return v;
}

static enum vs_err finish(void *arg, const struct volume *old)
{
	const struct upgrade *u = arg;
	struct volume_usage sum, counted, old_usage;
	struct key_pair pair;
	struct volume v;
	struct key k;
	struct txn t;
	enum vs_err err;

	if (!is_due(old))
		return VS_OK;
	volume_usage_key(&k, old->id);
	err = keyspace_find(u->pinned, &k, &pair);
	if (err || pair.len != VOLUME_USAGE_LEN)
		return err == VS_ERR_NOENT ? VS_ERR_COND : err ? err : VS_ERR_CORRUPT_VALUE;
	counted = volume_usage_decode(pair_value(&pair));
	err = volume_get_usage(u->pinned, old->id, &old_usage);
	if (!err)
		err = volume_sum_files(u->pinned, old->id, u->progress, &sum);
	if (err)
		return err;
	v = upgraded(old, old_usage.stored, sum.bytes);
	txn_init(&t);
	volume_txn_change(&t, old, &v);
	txn_add(&t, &k, 0, (int64_t)(sum.bytes - counted.bytes));
	txn_add(&t, &k, 8, (int64_t)(sum.files - counted.files));
	txn_add(&t, &k, 16, (int64_t)(old_usage.stored - counted.stored));
	key_u64(&k, KEY_USAGE, old->id);
	txn_del(&t, &k);
	err = propose(u, &t);
	return err ? err : u->done(u->arg, &v);
}

enum vs_err volume_upgrade_all(struct store *s, const struct vs_progress *progress, volume_fn done,
			       void *arg)
{
	struct upgrade u = {.live = store_keyspace(s),
			    .progress = progress,
			    .done = done,
			    .arg = arg};
	struct store_view view;
	struct store_pin *pin;
	enum vs_err err = volume_each(u.live, begin_counting, &u);

	if (err || !u.count || (err = store_pin(s, true, &pin)))
		return err;
	u.pinned = store_view(&view, s, pin);
	err = volume_each(u.pinned, finish, &u);
	store_unpin(s, pin);
	return err;
}
