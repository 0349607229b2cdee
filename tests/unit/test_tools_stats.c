/* test_tools_stats: what is counted, the slowest, and how long the space lasts. */
#include "fs/fuse/rawreq.h"
#include "tools/control/maintenance.h"
#include "tools/control/metrics.h"

#include <linux/fuse.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define S UINT64_C(1000000000)
#define HOUR (3600 * S)

static void requests_have_kinds(void **state)
{
	static const struct {
		uint32_t opcode;
		enum opstats_kind kind;
	} rows[] = {
		{FUSE_READ, OPSTATS_READ},       {FUSE_FLUSH, OPSTATS_CLOSE},
		{FUSE_RENAME2, OPSTATS_RENAME},  {FUSE_READDIRPLUS, OPSTATS_LIST},
		{FUSE_FORGET, OPSTATS_KINDS},    {FUSE_RELEASE, OPSTATS_KINDS},
		{FUSE_FALLOCATE, OPSTATS_OTHER}, {0, OPSTATS_OTHER},
		{UINT32_MAX, OPSTATS_OTHER},
	};

	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		assert_int_equal(rawreq_kind_of(rows[i].opcode).counts_as, rows[i].kind);
}

static void add(struct opstats *s, uint64_t inode, uint64_t ns, uint64_t now)
{
	struct opstats_op op = {OPSTATS_WRITE, inode, now - ns};

	opstats_add(s, &op, now);
}

/* The slowest of the last hour, whatever came before and between. */
static void slowest_of_late(void **state)
{
	struct opstats *s = calloc(1, sizeof *s);
	struct opstats_slow slow[OPSTATS_SLOW];
	uint64_t now = 10 * HOUR;

	(void)state;
	opstats_init(s);
	assert_int_equal(opstats_slowest(s, now, slow), 0);
	for (uint64_t i = 1; i <= 1000; i++)
		add(s, i, i * 1000, now);
	assert_int_equal(opstats_slowest(s, now, slow), OPSTATS_SLOW);
	for (unsigned i = 0; i < OPSTATS_SLOW; i++)
		assert_int_equal(slow[i].inode, 1000 - i);
	assert_int_equal(atomic_load(&s->latency[OPSTATS_WRITE].count), 1000);
	/* two hours later small ones count again */
	now += 2 * HOUR;
	assert_int_equal(opstats_slowest(s, now, slow), 0);
	add(s, 7, 500, now);
	add(s, 8, 900, now + S);
	assert_int_equal(opstats_slowest(s, now + S, slow), 2);
	assert_true(slow[0].inode == 8 && slow[1].inode == 7);
	opstats_fini(s);
	free(s);
}

static void space_runs_out(void **state)
{
	static const struct {
		uint64_t from, from_avail, to, to_avail;
		bool known;
		int64_t per_hour;
		uint64_t runway_s;
	} rows[] = {
		{0, 1000, 10 * S, 0, false, 0, 0},        /* too short a time */
		{0, 7200, HOUR, 3600, true, 3600, 3600},  /* half of it in an hour */
		{HOUR, 3600, 2 * HOUR, 3600, true, 0, 0}, /* nothing happens */
		{0, 1000, HOUR, 4600, true, -3600, 0},    /* it grows */
		{0, 3600, HOUR, 0, true, 3600, 0},        /* it is gone */
	};

	(void)state;
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct maintenance_growth g =
			maintenance_growth_of(rows[i].from, rows[i].from_avail, rows[i].to,
					      rows[i].to_avail);

		assert_int_equal(g.known, rows[i].known);
		assert_int_equal(g.bytes_per_h, rows[i].per_hour);
		assert_int_equal(g.runway_s, rows[i].runway_s);
	}
}

static void names_stay_label_values(void **state)
{
	static struct activity_table t;
	char *text;
	size_t len;
	FILE *out = open_memstream(&text, &len);

	(void)state;
	activity_rows_get(&t.group[ACTIVITY_CLIENT], "a\"} 1\n\\\xff\xc3\xa9")->counts.operations =
		7;
	metrics_write_activity(out, &t);
	assert_int_equal(fclose(out), 0);
	assert_non_null(strstr(text, "\nveristore_client_operations_total"
				     "{client=\"a\\\"} 1\\\\x0a\\\\\\\\xff\xc3\xa9\"} 7\n"));
	free(text);
	activity_table_clear(&t);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(requests_have_kinds),
		cmocka_unit_test(names_stay_label_values),
		cmocka_unit_test(slowest_of_late),
		cmocka_unit_test(space_runs_out),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
