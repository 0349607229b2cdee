/* When a scheduled backup is due or overdue, and which ones a schedule keeps. */
#include "engine/repository/schedule.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define HOUR UINT64_C(3600)
#define DAY (24 * HOUR)
#define MONDAY UINT64_C(1767571200) /* 2026-01-05 */
#define BACKUPS_MAX 64u

static const struct backup_schedule usual = {
	.place.url = "/safe",
	.keep = {[BACKUP_HOURLY] = 3, [BACKUP_DAILY] = 2, [BACKUP_WEEKLY] = 2},
	.since_s = MONDAY};

static size_t add_and_expire(struct listed_backup *backups, size_t count, uint64_t time_s)
{
	bool is_kept[BACKUPS_MAX];
	size_t kept = 0;

	backups[count++].id.time_s = time_s;
	backup_schedule_retain(&usual, backups, count, is_kept);
	for (size_t i = 0; i < count; i++)
		if (is_kept[i])
			backups[kept++] = backups[i];
	return kept;
}

static void each_count_keeps_the_first_of_its_periods(void **state)
{
	const uint64_t end = 17 * DAY + 9 * HOUR;
	const uint64_t expected[] = {7 * DAY,        14 * DAY,   16 * DAY, 17 * DAY,
				     end - 2 * HOUR, end - HOUR, end,      end + 120};
	struct listed_backup backups[BACKUPS_MAX];
	size_t count = 0;

	(void)state;
	for (uint64_t t = 0; t <= end; t += HOUR)
		count = add_and_expire(backups, count, MONDAY + t);
	count = add_and_expire(backups, count, MONDAY + end + 60);
	count = add_and_expire(backups, count, MONDAY + end + 120);
	assert_int_equal(count, sizeof expected / sizeof *expected);
	for (size_t i = 0; i < count; i++)
		assert_int_equal(backups[i].id.time_s, MONDAY + expected[i]);
}

static void downtime_expires_no_more_than_one_backup_does(void **state)
{
	struct listed_backup backups[BACKUPS_MAX];
	size_t count = 0;

	(void)state;
	for (uint64_t t = 0; t < 3 * HOUR; t += HOUR)
		count = add_and_expire(backups, count, MONDAY + t);
	assert_int_equal(add_and_expire(backups, count, MONDAY + 1000 * DAY), 4);
}

static void a_lifetime_ends_just_before_the_counts_expire_the_backup(void **state)
{
	const struct listed_backup backups[] = {{.id.time_s = MONDAY + 5},
						{.id.time_s = MONDAY + 9},
						{.id.time_s = MONDAY + HOUR + 7},
						{.id.time_s = MONDAY + DAY + HOUR}};

	(void)state;
	assert_int_equal(backup_schedule_lifetime_s(&usual, backups, 0), 14 * DAY - 6);
	assert_int_equal(backup_schedule_lifetime_s(&usual, backups, 1), 0);
	assert_int_equal(backup_schedule_lifetime_s(&usual, backups, 2), 3 * HOUR - 8);
	assert_int_equal(backup_schedule_lifetime_s(&usual, backups, 3), 2 * DAY - HOUR - 1);
}

static void a_backup_is_due_in_each_period_and_after_a_failure(void **state)
{
	struct backup_schedule s = usual;

	(void)state;
	s.number = s.written = 5;
	s.written_s = MONDAY + 10;
	assert_false(backup_schedule_is_due(&s, MONDAY + HOUR - 1));
	assert_true(backup_schedule_is_due(&s, MONDAY + HOUR));
	assert_true(backup_schedule_is_due(&s, MONDAY - 1)); /* the clock was set back */
	s.number++;
	assert_true(backup_schedule_is_due(&s, MONDAY + 20));
	backup_schedule_clear(&s);
	assert_false(backup_schedule_is_due(&s, MONDAY + HOUR));
}

static void only_a_good_backup_ends_the_warning(void **state)
{
	struct backup_schedule s = usual;

	(void)state;
	assert_false(backup_schedule_is_overdue(&s, MONDAY + 2 * HOUR));
	s.written_s = MONDAY + 3 * HOUR;
	assert_true(backup_schedule_is_overdue(&s, MONDAY + 3 * HOUR));
	s.good_s = s.written_s;
	assert_false(backup_schedule_is_overdue(&s, MONDAY + 5 * HOUR));
	assert_true(backup_schedule_is_overdue(&s, MONDAY + 5 * HOUR + 60));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_count_keeps_the_first_of_its_periods),
		cmocka_unit_test(downtime_expires_no_more_than_one_backup_does),
		cmocka_unit_test(a_lifetime_ends_just_before_the_counts_expire_the_backup),
		cmocka_unit_test(a_backup_is_due_in_each_period_and_after_a_failure),
		cmocka_unit_test(only_a_good_backup_ends_the_warning),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
