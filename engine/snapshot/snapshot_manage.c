/* Taking and deleting named snapshots, by hand and on a schedule. */
#include "engine/snapshot/snapshots.h"

#include "engine/object/object_recover.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define UNUSED_MIN_BYTES (256u << 10)
#define UNUSED_CANDIDATES 1024u /* of each kind, so that the time is bounded */
#define UNUSED_ATTEMPTS 4u
#define DUE_NAME_MAX 64u
#define NS_PER_S 1000000000u
#define HOUR_S UINT64_C(3600)
#define MONDAY_S (96 * HOUR_S) /* the first one in 1970 */

static const struct {
	const char *name, *format;
	uint64_t seconds;
} periods[SNAPSHOT_PERIODS] = {
	{"manual", NULL, 0},
	{"hourly", "YYYY-MM-DDTHH", HOUR_S},
	{"daily", "YYYY-MM-DD", 24 * HOUR_S},
	{"weekly", "YYYY-MM-DD", 168 * HOUR_S},
};

const char *snapshot_period_name(uint32_t period)
{
	return periods[period < SNAPSHOT_PERIODS ? period : SNAPSHOT_MANUAL].name;
}

const char *snapshot_name_invalid(struct bytes name)
{
	const uint8_t *p = name.p;

	if (!name.len || name.len > KEY_NAME_MAX)
		return "it must be 1 to 255 bytes long";
	if (name.len <= 2 && !memcmp(p, "..", name.len))
		return "'.' and '..' are reserved";
	if (p[0] == '-')
		return "it must not begin with '-'";
	for (size_t i = 0; i < name.len; i++)
		if (p[i] == '/' || p[i] < ' ' || p[i] == 0x7f)
			return "it must not contain '/' or control characters";
	return NULL;
}

static enum vs_err commit(struct store *s, const struct txn *t, uint64_t *index)
{
	struct txn_result result;
	enum vs_err err = store_propose(s, t, &result);

	if (!err && index)
		*index = result.index;
	return err ? err : store_sync(s, result.index);
}

struct creation {
	struct store *s;
	struct txn txn;
	struct snapshot_record *snapshot;
	uint32_t candidates;
};

/* Whether the content that this 'N' pair holds is the saved version of its file. */
static bool is_saved(struct store *s, struct bytes key, struct bytes value)
{
	struct object_aside saved;
	const enum vs_err err = value.len == KEY_HOLD_LEN
					? object_aside_get(store_keyspace(s), key_id(key),
							   get_le64(value.p), &saved)
					: VS_ERR_NOENT;

	return err ? err != VS_ERR_NOENT : saved.content == get_be64((const uint8_t *)key.p + 9);
}

/*
 * A large file that was just removed or replaced still has extents.  List its content as unused,
 * or the snapshot would hold data that it does not show.
 */
static enum vs_err note_unused(void *arg, struct bytes key, struct bytes value)
{
	struct creation *c = arg;
	struct key prefix, first, proof;
	struct key_pair extent;
	struct object_raw raw;
	struct object o;
	uint64_t content;
	enum vs_err err;

	if (c->snapshot->unused_count == SNAPSHOT_UNUSED_MAX || !c->candidates-- || key.len < 9)
		return VS_ERR_END;
	key_set(&proof, key);
	content = get_be64(proof.b + key.len - 8);
	if (proof.b[0] == KEY_PENDING_CONTENT && c->snapshot->has_saved &&
	    is_saved(c->s, key, value))
		return VS_OK;
	if (proof.b[0] == KEY_UNLINKED) {
		err = object_get(store_keyspace(c->s), content, &raw, &o);
		if (err || o.nlink)
			return err == VS_ERR_NOENT ? VS_OK : err;
		key_u64(&proof, KEY_OBJECT, content);
		value = bytes_of(raw.b, raw.len);
		content = o.content;
	}
	key_u64(&prefix, KEY_EXTENT, content);
	key_u64_u64(&first, KEY_EXTENT, content, UNUSED_MIN_BYTES);
	err = store_first(c->s, NULL, &prefix, &first, &extent);
	if (err)
		return err == VS_ERR_END ? VS_OK : err;
	/* Garbage stays garbage; the others may get a name before the snapshot is taken. */
	if (proof.b[0] != KEY_GARBAGE)
		txn_if_value(&c->txn, &proof, value);
	c->snapshot->unused[c->snapshot->unused_count++] = content;
	return VS_OK;
}

static enum vs_err create_once(struct creation *c, struct bytes name, uint32_t attempt)
{
	static const enum key_kind kinds[] = {KEY_GARBAGE, KEY_UNLINKED, KEY_PENDING_CONTENT};
	struct snapshot_catalog catalog;
	enum vs_err err = snapshot_catalog_load(c->s, NULL, &catalog);

	if (!err && snapshot_catalog_find(&catalog, name))
		err = VS_ERR_EXIST;
	txn_reset(&c->txn);
	c->snapshot->unused_count = 0;
	c->snapshot->created_ns = keyspace_agreed_ns(store_keyspace(c->s));
	/* If busy files keep failing the conditions, do without them. */
	for (uint32_t i = 0; !err && i + attempt / UNUSED_ATTEMPTS < sizeof kinds / sizeof *kinds;
	     i++) {
		c->candidates = UNUSED_CANDIDATES;
		err = store_walk_kind(c->s, NULL, kinds[i], note_unused, c);
	}
	if (!err)
		err = snapshot_txn_add(c->s, &c->txn, &catalog, c->snapshot);
	snapshot_catalog_free(&catalog);
	return err ? err : commit(c->s, &c->txn, &c->snapshot->index);
}

enum vs_err snapshot_create(struct store *s, struct bytes name, enum snapshot_period period,
			    bool has_saved, struct snapshot_record *out)
{
	struct creation c = {.s = s, .snapshot = out};
	enum vs_err err = VS_ERR_COND;

	if (snapshot_name_invalid(name))
		return VS_ERR_INVAL;
	*out = (struct snapshot_record){.period = (uint8_t)period, .has_saved = has_saved};
	memcpy(out->name, name.p, name.len);
	txn_init(&c.txn);
	for (uint32_t attempt = 0; err == VS_ERR_COND; attempt++)
		err = create_once(&c, name, attempt);
	txn_fini(&c.txn);
	return err;
}

static enum vs_err remove_snapshot(struct store *s, const struct snapshot_catalog *catalog,
				   const struct snapshot_record *snapshot)
{
	struct txn t;
	enum vs_err err;

	if (!snapshot)
		return VS_ERR_NOENT;
	txn_init(&t);
	snapshot_txn_remove(&t, catalog, snapshot->id);
	err = commit(s, &t, NULL);
	txn_fini(&t);
	return err;
}

enum vs_err snapshot_delete(struct store *s, struct bytes name)
{
	struct snapshot_catalog catalog;
	enum vs_err err;

	do {
		err = snapshot_catalog_load(s, NULL, &catalog);
		if (!err)
			err = remove_snapshot(s, &catalog, snapshot_catalog_find(&catalog, name));
		snapshot_catalog_free(&catalog);
	} while (err == VS_ERR_COND);
	return err;
}

enum vs_err snapshot_find(struct store *s, struct bytes name, struct snapshot_record *out)
{
	struct snapshot_catalog catalog;
	enum vs_err err = snapshot_catalog_load(s, NULL, &catalog);
	const struct snapshot_record *found = err ? NULL : snapshot_catalog_find(&catalog, name);

	if (found)
		*out = *found;
	else if (!err)
		err = VS_ERR_NOENT;
	snapshot_catalog_free(&catalog);
	return err;
}

/* The value is one u32 count for each period. */
static void schedule_key(struct key *k)
{
	static const char name[] = "snapshot-schedule";

	key_text(k, KEY_SYSTEM, bytes_of(name, sizeof name - 1));
}

enum vs_err snapshot_schedule_get(struct store *s, struct snapshot_schedule *out)
{
	uint8_t value[4 * SNAPSHOT_PERIODS] = {0};
	struct key k;
	size_t len;
	enum vs_err err;

	schedule_key(&k);
	err = store_get(s, &k, value, sizeof value, &len);
	for (size_t p = 0; p < SNAPSHOT_PERIODS; p++)
		out->keep[p] = get_le32(value + 4 * p);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err snapshot_schedule_set(struct store *s, const struct snapshot_schedule *schedule)
{
	uint8_t value[4 * SNAPSHOT_PERIODS] = {0};
	uint64_t total = 0;
	struct key k;
	struct txn t;
	enum vs_err err;

	for (size_t p = SNAPSHOT_HOURLY; p < SNAPSHOT_PERIODS; p++) {
		put_le32(value + 4 * p, schedule->keep[p]);
		total += schedule->keep[p];
	}
	/* A new snapshot is taken before the oldest is deleted. */
	if (total >= SNAPSHOTS_MAX)
		return VS_ERR_MLINK;
	schedule_key(&k);
	txn_init(&t);
	t.use_reserve = true; /* lowering a count is a way to free space */
	txn_put(&t, &k, bytes_of(value, sizeof value));
	err = commit(s, &t, NULL);
	txn_fini(&t);
	return err;
}

static uint64_t into_period_ns(enum snapshot_period period, uint64_t time_ns)
{
	const uint64_t length_ns = periods[period].seconds * NS_PER_S;

	return (time_ns + length_ns - MONDAY_S * NS_PER_S % length_ns) % length_ns;
}

/* The name is the start of the period, so a restart or a new leader takes no second one. */
static bool due_name(struct store *s, enum snapshot_period period, char name[DUE_NAME_MAX])
{
	const uint64_t now_ns = keyspace_agreed_ns(store_keyspace(s));
	const time_t start =
		(time_t)(now_ns / NS_PER_S - into_period_ns(period, now_ns) / NS_PER_S);
	char date[32];
	struct tm utc;

	if (!gmtime_r(&start, &utc) || !strftime(date, sizeof date, "%Y-%m-%dT%H", &utc))
		return false;
	snprintf(name, DUE_NAME_MAX, "%s-%.*s", periods[period].name,
		 (int)strlen(periods[period].format), date);
	return true;
}

enum vs_err snapshot_schedule_missing(struct store *s, bool *missing)
{
	struct snapshot_schedule schedule;
	enum vs_err err = snapshot_schedule_get(s, &schedule);

	for (enum snapshot_period p = SNAPSHOT_HOURLY; !err && p < SNAPSHOT_PERIODS; p++) {
		struct snapshot_record snapshot;
		char name[DUE_NAME_MAX];

		if (schedule.keep[p])
			err = due_name(s, p, name)
				      ? snapshot_find(s, bytes_of(name, strlen(name)), &snapshot)
				      : VS_ERR_RANGE;
	}
	if (err && err != VS_ERR_NOENT)
		return err;
	*missing = err == VS_ERR_NOENT;
	return VS_OK;
}

static enum vs_err take_due(struct store *s, enum snapshot_period period, bool has_saved)
{
	struct snapshot_record snapshot;
	char name[DUE_NAME_MAX];
	enum vs_err err;

	if (!due_name(s, period, name))
		return VS_ERR_RANGE;
	err = snapshot_create(s, bytes_of(name, strlen(name)), period, has_saved, &snapshot);
	return err == VS_ERR_EXIST ? VS_OK : err;
}

/*
 * The snapshot to delete next, or NULL.  Each jump of the clock makes a snapshot due, so one beyond
 * the count stays until it is as old as it would have become without jumps.
 */
static const struct snapshot_record *find_expired(struct store *s, const struct snapshot_catalog *c,
						  enum snapshot_period period, uint32_t keep)
{
	const struct snapshot_record *expired = NULL;
	uint32_t count = 0;

	for (uint32_t i = c->count; i-- > 0;) {
		const struct snapshot_record *n = &c->snapshots[i];
		const uint64_t lifetime_ns = keep * periods[period].seconds * NS_PER_S -
					     into_period_ns(period, n->created_ns);

		if (n->period != period)
			continue;
		count++;
		if (keyspace_has_expired(store_keyspace(s), EXPIRY_SNAPSHOT, n->id, n->created_ns,
					 lifetime_ns) &&
		    count > keep)
			expired = n;
	}
	return expired;
}

enum vs_err snapshot_schedule_follow(struct store *s)
{
	struct snapshot_schedule schedule;
	struct snapshot_catalog catalog;
	enum vs_err err = snapshot_catalog_load(s, NULL, &catalog);

	if (!err)
		err = snapshot_schedule_get(s, &schedule);
	for (enum snapshot_period p = SNAPSHOT_HOURLY; !err && p < SNAPSHOT_PERIODS; p++)
		if (schedule.keep[p])
			(void)find_expired(s, &catalog, p, schedule.keep[p]);
	snapshot_catalog_free(&catalog);
	return err;
}

static enum vs_err expire(struct store *s, enum snapshot_period period, uint32_t keep)
{
	enum vs_err err;

	do {
		struct snapshot_catalog catalog;

		err = snapshot_catalog_load(s, NULL, &catalog);
		if (!err)
			err = remove_snapshot(s, &catalog, find_expired(s, &catalog, period, keep));
		snapshot_catalog_free(&catalog);
	} while (!err || err == VS_ERR_COND);
	return err == VS_ERR_NOENT ? VS_OK : err;
}

enum vs_err snapshot_schedule_run(struct store *s, bool has_saved)
{
	struct snapshot_schedule schedule;
	enum vs_err err = snapshot_schedule_get(s, &schedule), not_taken = VS_OK;

	for (enum snapshot_period p = SNAPSHOT_HOURLY; !err && p < SNAPSHOT_PERIODS; p++) {
		if (!schedule.keep[p])
			continue;
		if (!not_taken)
			not_taken = take_due(s, p, has_saved);
		err = expire(s, p, schedule.keep[p]);
	}
	return err ? err : not_taken;
}

/* --- opening --- */

struct open_snapshot {
	struct store_view view; /* first, since the keyspace points at it */
	struct store_pin *pin;
};

enum vs_err snapshot_keyspace_open(struct store *s, uint64_t id, struct keyspace **out)
{
	struct open_snapshot *o = malloc(sizeof *o);
	enum vs_err err = o ? snapshot_view_open(s, NULL, id, &o->pin) : VS_ERR_NOMEM;

	if (err)
		free(o);
	else
		*out = store_view(&o->view, s, o->pin);
	return err;
}

void snapshot_keyspace_close(struct keyspace *view)
{
	struct open_snapshot *o = view ? view->self : NULL;

	if (o)
		snapshot_view_close(o->pin);
	free(o);
}
