/* Local damage in data that the bucket does not have yet. */
#include "tests/fixtures/records.h"
#include "tests/unit/test_tier_backup_util.h"

#include <stdlib.h>

#define DAMAGED 4u /* in the middle of a pack */
/* The timeout is also the pause between uploads, which the rounds have to outlast. */
#define RETRY_MS 2000u

static struct log_place places[VALUES];

static enum vs_err note_chunk(void *count, struct chunk_id id, const struct chunk_record *c)
{
	uint32_t *n = count;

	(void)id;
	places[(*n)++] = c->place;
	return VS_OK;
}

static void flip(uint32_t n)
{
	const struct log_segment *s;
	struct log_segment *segments;
	uint32_t count = 0;
	char name[32];

	ok(tier_walk_chunks(a.tier, (struct chunk_id){0, 0}, note_chunk, &count));
	s = segments = store_segments(a.store, &count);
	while (s->id != places[n].segment)
		s++;
	snprintf(name, sizeof name, "log/%08x", s->slot);
	free(segments);
	assert_true(env_mem_flip(a.disk, name, places[n].off, 1));
}

static void repair(uint32_t n)
{
	struct store_scrub_result result;

	flip(n);
	ok(store_scrub(a.store, NULL, &result));
}

static void a_damaged_chunk_is_uploaded_once_it_is_repaired(void **state)
{
	(void)state;
	open_tier(&a, RETRY_MS, NULL);
	flip(DAMAGED);
	flip(DAMAGED + 1);
	flip(VALUES - 1);
	rounds(&a, 4);
	assert_int_equal(status(&a).pending_bytes, 3 * VALUE);
	assert_non_null(strstr(status(&a).error, "damaged"));
	assert_int_equal(tier_flush(a.tier, &(struct vs_progress){drive, &a}), VS_ERR_TIER_REFUSED);
	repair(DAMAGED);
	repair(VALUES - 1);
	rounds(&a, 6);
	assert_int_equal(status(&a).pending_bytes, VALUE);
	repair(DAMAGED + 1);
	rounds(&a, 4);
	assert_string_equal(status(&a).error, "");
	upload_and_evict(&a);
	get_all(&a);
}

static void a_backup_that_lacks_data_is_reported_until_it_is_replaced(void **state)
{
	(void)state;
	open_tier(&a, NONBLOCK_MS, NULL);
	flip(DAMAGED);
	rounds(&a, 2);
	ok(back_up(&a));
	live(&a, 200);
	open_tier(&a, NONBLOCK_MS, NULL);
	assert_true(status(&a).backups.lacks_data && status(&a).backups.count == 1);
	ok(restore(0));
	assert_true(status(&b).backups.lacks_data && store_damage(b.store).chunks == 1);
	ok(set(&a, DAMAGED, false));
	live(&a, 200);
	assert_true(!status(&a).backups.lacks_data && status(&a).backups.count);
	assert_string_equal(status(&a).error, "");
}

static void the_stored_record_of_such_a_backup_is_read(void **state)
{
	(void)state;
	rounds(&a, 2);
	ok(back_up(&a));
	put_record(FIXTURE_BYTES(LACKING_1_KEY), FIXTURE_BYTES(LACKING_1_VALUE));
	assert_true(status(&a).backups.lacks_data);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_damaged_chunk_is_uploaded_once_it_is_repaired),
		TEST(a_backup_that_lacks_data_is_reported_until_it_is_replaced),
		TEST(the_stored_record_of_such_a_backup_is_read),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
