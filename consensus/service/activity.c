#include "consensus/service/activity.h"

#include "engine/store/volume_record.h"

#include <stdlib.h>

_Static_assert(METER_ID_BLOCK == VOLUME_ID_BLOCK, "a block of a meter has one volume");
_Static_assert(VOLUME_NAME_MAX <= ACTIVITY_NAME_MAX, "a row holds the name");

struct activity {
	struct meter requests; /* of S3, until their volumes are looked up */
	struct mutex mutex;
	uint64_t now_s GUARDED_BY(mutex);
	struct activity_table table GUARDED_BY(mutex);
};

struct activity *activity_new(uint64_t epoch) NO_TSA
{
	struct activity *a = calloc(1, sizeof *a);

	if (!a)
		return NULL;
	meter_init(&a->requests);
	mutex_init(&a->mutex);
	a->table.epoch = epoch;
	return a;
}

void activity_free(struct activity *a) NO_TSA
{
	if (!a)
		return;
	activity_table_clear(&a->table);
	mutex_fini(&a->mutex);
	meter_fini(&a->requests);
	free(a);
}

static void count(struct activity *a, enum activity_group group, const char *name,
		  const struct meter_counts *c) EXCLUDES(a->mutex)
{
	struct activity_rows *rows;
	struct activity_row *row;

	mutex_lock(&a->mutex);
	rows = &a->table.group[group];
	row = activity_rows_find(rows, name);
	if (!row)
		row = activity_rows_get(rows,
					rows->count < ACTIVITY_ROWS_MAX ? name : ACTIVITY_OTHER);
	if (row) {
		meter_counts_add(&row->counts, c);
		row->used_s = a->now_s;
	}
	mutex_unlock(&a->mutex);
}

/* Only the volumes that exist get rows, whatever ids a report has. */
static const char *volume_name(struct keyspace *keys, uint64_t volume, uint64_t id,
			       struct volume *v)
{
	if (!volume && (id == METER_UNKNOWN_ID || volume_of(keys, id, &volume)))
		return ACTIVITY_OTHER;
	if (!volume)
		return ACTIVITY_NO_VOLUME;
	return volume_get(keys, volume, v) ? ACTIVITY_OTHER : v->name;
}

/* Without sender->client, the caller has counted who it was. */
static void add_items(struct activity *a, struct keyspace *keys,
		      const struct activity_sender *sender, struct bytes report)
{
	struct reader r = reader_of(report.p, report.len);
	struct meter_counts sum = {0};
	struct meter_item item;
	struct volume v;

	while (meter_next_item(&r, &item)) {
		if (item.tag == METER_BLOCK_TAG) {
			count(a, ACTIVITY_VOLUME,
			      volume_name(keys, sender->volume, item.number, &v), &item.counts);
			meter_counts_add(&sum, &item.counts);
		} else if (item.tag < METER_CELLS) {
			mutex_lock(&a->mutex);
			a->table.latency.cell[item.tag] += item.number;
			mutex_unlock(&a->mutex);
		}
	}
	if (sender->client)
		count(a, ACTIVITY_CLIENT, sender->client, &sum);
}

bool activity_add_report(struct activity *a, struct keyspace *keys,
			 const struct activity_sender *sender, struct bytes report)
{
	struct reader r = reader_of(report.p, report.len);
	struct meter_item item;

	if (report.len > METER_REPORT_MAX)
		return false;
	while (meter_next_item(&r, &item))
		;
	if (!r.bad)
		add_items(a, keys, sender, report);
	return !r.bad;
}

void activity_add_request(struct activity *a, const char *key, unsigned kind, uint64_t bucket,
			  const struct meter_counts *c)
{
	meter_add(&a->requests, kind, bucket, c);
	count(a, ACTIVITY_KEY, key, c);
}

static void forget_idle(struct activity_rows *rows, uint64_t now_s)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < rows->count; i++)
		if (rows->row[i].used_s + ACTIVITY_IDLE_S > now_s)
			rows->row[kept++] = rows->row[i];
	rows->count = kept;
}

static bool empty_meter(struct activity *a, struct keyspace *keys, struct meter *m,
			const char *client)
{
	uint8_t report[METER_REPORT_MAX];
	uint32_t taken = 0;

	for (size_t len; taken < METER_REPORTS_MAX && (len = meter_take(m, report)); taken++)
		add_items(a, keys, &(struct activity_sender){client, 0}, bytes_of(report, len));
	return taken;
}

bool activity_tend(struct activity *a, struct keyspace *keys, struct meter *mount,
		   const char *client, uint64_t now_s)
{
	bool has_news;

	mutex_lock(&a->mutex);
	for (enum activity_group g = 0; g < ACTIVITY_GROUPS; g++)
		if (a->table.group[g].count >= ACTIVITY_ROWS_MAX && a->now_s != now_s)
			forget_idle(&a->table.group[g], now_s);
	a->now_s = now_s;
	mutex_unlock(&a->mutex);
	has_news = empty_meter(a, keys, mount, client);
	return empty_meter(a, keys, &a->requests, NULL) || has_news;
}

uint8_t *activity_encode(struct activity *a, size_t *len)
{
	uint8_t *encoded;

	mutex_lock(&a->mutex);
	encoded = activity_table_encode(&a->table, len);
	mutex_unlock(&a->mutex);
	return encoded;
}
