/* test_activity: meters, their reports, and what a member makes of reports that it cannot trust. */
#include "consensus/service/activity.h"
#include "engine/store/volume_record.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

/* Each of these blocks is a volume, named vBLOCK. */
#define FIRST_VOLUME 1u
#define LAST_VOLUME 9u
#define ID(block) ((uint64_t)(block)*VOLUME_ID_BLOCK)

static bool is_volume(uint64_t id)
{
	return id >= ID(FIRST_VOLUME) && id <= ID(LAST_VOLUME);
}

/* The owner of a block. */
static enum vs_err get(void *self, const struct key *k, void *buf, size_t cap, size_t *len)
{
	(void)self;
	*len = cap;
	put_le64(buf, key_id(key_bytes(k)));
	return is_volume(get_le64(buf)) ? VS_OK : VS_ERR_NOENT;
}

/* The record of a volume. */
static enum vs_err scan(void *self, const struct key *prefix, const struct key *first,
			keyspace_scan_fn each, void *arg)
{
	struct volume v = {.id = key_id(key_bytes(first)), .state = VOLUME_READY};
	uint8_t value[VOLUME_RECORD_MAX];

	(void)self;
	snprintf(v.name, sizeof v.name, "v%u", (unsigned)(v.id / VOLUME_ID_BLOCK));
	if (is_volume(v.id))
		each(arg, key_bytes(prefix), volume_encode(&v, value));
	return VS_OK;
}

static bool may_have_volumes(void *self)
{
	(void)self;
	return true;
}

static const struct keyspace_ops ops = {.get = get,
					.scan = scan,
					.may_have_volumes = may_have_volumes};
static struct keyspace keys = {&ops, NULL};
static struct meter meter;
static struct activity *activity;
static struct activity_table table;

static int set_up(void **state)
{
	(void)state;
	memset(&meter, 0, sizeof meter);
	meter_init(&meter);
	activity = activity_new(7);
	return !activity;
}

static int tear_down(void **state)
{
	(void)state;
	activity_table_clear(&table);
	activity_free(activity);
	meter_fini(&meter);
	return 0;
}

static void work(uint64_t id)
{
	meter_add(&meter, 0, id, &(struct meter_counts){1, 10, 20, 1000});
}

static void report(const char *client, uint64_t volume)
{
	uint8_t buf[METER_REPORT_MAX];
	uint32_t count = 0;

	for (size_t len; (len = meter_take(&meter, buf)); count++)
		assert_true(activity_add_report(activity, &keys,
						&(struct activity_sender){client, volume},
						bytes_of(buf, len)));
	assert_true(count <= METER_REPORTS_MAX);
}

static void read_table(struct activity_table *out)
{
	size_t len;
	uint8_t *encoded = activity_encode(activity, &len);

	activity_table_clear(out);
	assert_int_equal(activity_table_decode(bytes_of(encoded, len), out), VS_OK);
	free(encoded);
}

static uint64_t operations(enum activity_group group, const char *name)
{
	const struct activity_row *row = activity_rows_find(&table.group[group], name);

	return row ? row->counts.operations : 0;
}

static void a_report_counts_once(void **state)
{
	(void)state;
	work(ID(1) + 5);
	work(ID(1) + 6);
	work(ID(2));
	work(1);
	report("a", 0);
	report("a", 0);
	read_table(&table);
	assert_int_equal(operations(ACTIVITY_VOLUME, "v1"), 2);
	assert_int_equal(operations(ACTIVITY_VOLUME, "v2"), 1);
	assert_int_equal(operations(ACTIVITY_VOLUME, ACTIVITY_NO_VOLUME), 1);
	assert_memory_equal(&table.group[ACTIVITY_CLIENT].row->counts,
			    &((struct meter_counts){4, 40, 80, 4000}), sizeof(struct meter_counts));
	assert_int_equal(table.latency.cell[hist_bucket_of(1000)], 4);
	assert_int_equal(table.latency.cell[HIST_BUCKETS], 4000);
}

static void a_confined_client_counts_only_for_its_volume(void **state)
{
	(void)state;
	work(ID(1));
	work(ID(2));
	work(1);
	work(METER_UNKNOWN_ID);
	report("tenant", ID(2));
	read_table(&table);
	assert_int_equal(table.group[ACTIVITY_VOLUME].count, 1);
	assert_int_equal(operations(ACTIVITY_VOLUME, "v2"), 4);
}

static void a_full_meter_loses_no_operation(void **state)
{
	(void)state;
	for (uint32_t block = 0; block < 3 * METER_SLOTS; block++)
		work(ID(block));
	report("a", 0);
	read_table(&table);
	assert_int_equal(operations(ACTIVITY_CLIENT, "a"), 3 * METER_SLOTS);
	assert_true(operations(ACTIVITY_VOLUME, ACTIVITY_OTHER) >= 2 * METER_SLOTS);
}

static void malformed_input_counts_for_nothing(void **state)
{
	uint8_t buf[METER_REPORT_MAX], *encoded;
	size_t len;

	(void)state;
	work(ID(1));
	len = meter_take(&meter, buf);
	assert_false(activity_add_report(activity, &keys, &(struct activity_sender){"a", 0},
					 bytes_of(buf, len - 1)));
	read_table(&table);
	assert_int_equal(table.group[ACTIVITY_CLIENT].count, 0);
	assert_int_equal(table.latency.cell[HIST_BUCKETS], 0);

	work(ID(1));
	report("a", 0);
	encoded = activity_encode(activity, &len);
	for (size_t cut = 0; cut < len - 2 * METER_CELL_LEN; cut++) {
		activity_table_clear(&table);
		assert_int_equal(activity_table_decode(bytes_of(encoded, cut), &table),
				 VS_ERR_BAD_FRAME);
	}
	free(encoded);
}

static void request(const char *key)
{
	activity_add_request(activity, key, METER_S3_READ, ID(3),
			     &(struct meter_counts){.operations = 1});
}

static void rows_are_bounded_and_only_idle_ones_go(void **state)
{
	char name[16];

	(void)state;
	for (uint32_t i = 0; i < ACTIVITY_ROWS_MAX + 10; i++) {
		snprintf(name, sizeof name, "k%05u", i);
		request(name);
	}
	assert_true(activity_tend(activity, &keys, &meter, "own", ACTIVITY_IDLE_S - 1));
	request("k00001");
	read_table(&table);
	assert_int_equal(table.group[ACTIVITY_KEY].count, ACTIVITY_ROWS_MAX + 1);
	assert_int_equal(operations(ACTIVITY_KEY, ACTIVITY_OTHER), 10);
	assert_int_equal(operations(ACTIVITY_VOLUME, "v3"), ACTIVITY_ROWS_MAX + 10);

	activity_tend(activity, &keys, &meter, "own", ACTIVITY_IDLE_S);
	request("new");
	read_table(&table);
	assert_int_equal(table.group[ACTIVITY_KEY].count, 2);
	assert_int_equal(operations(ACTIVITY_KEY, "k00001"), 2);
	assert_int_equal(operations(ACTIVITY_KEY, "new"), 1);
}

static void a_change_has_only_what_is_new(void **state)
{
	static struct activity_table before, now;

	(void)state;
	request("idle");
	request("busy");
	read_table(&before);
	request("busy");
	request("new");
	read_table(&now);
	assert_int_equal(activity_table_add_change(&table, &before, &now), VS_OK);
	assert_int_equal(table.group[ACTIVITY_KEY].count, 2);
	assert_int_equal(operations(ACTIVITY_KEY, "busy"), 1);
	assert_int_equal(operations(ACTIVITY_KEY, "new"), 1);
	activity_table_clear(&before);
	activity_table_clear(&now);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_report_counts_once),
		TEST(a_confined_client_counts_only_for_its_volume),
		TEST(a_full_meter_loses_no_operation),
		TEST(malformed_input_counts_for_nothing),
		TEST(rows_are_bounded_and_only_idle_ones_go),
		TEST(a_change_has_only_what_is_new),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
