/* The newest metadata backup grants no access that was withdrawn, or the status says so. */
#include "tests/fixtures/records.h"
#include "tests/unit/test_tier_backup_util.h"

#define S3_KEY bytes_text("Ss3/key/A")

static void expect_renewal(bool is_needed)
{
	const uint32_t before = manifests();

	assert_int_equal(status(&a).backups.outdated, is_needed);
	ok(tier_backups_review_grants(a.tier));
	assert_int_equal(status(&a).backups.outdated, is_needed);
	live(&a, 2 * GRACE_S);
	assert_false(status(&a).backups.outdated);
	assert_int_equal(manifests(), before + is_needed);
}

static void only_a_withdrawal_renews_the_backup(void **state)
{
	const struct bytes policy = FIXTURE_BYTES("A\0\0\0\0\0\0\0\7" KEY_XATTR_POLICY);

	(void)state;
	rounds(&a, 2);
	ok(back_up(&a));
	put_record(S3_KEY, bytes_text("secret"));
	put_record(policy, FIXTURE_BYTES("\0wide"));
	expect_renewal(false);
	put_record(bytes_text("S" KEY_REVOCATION_COUNT), FIXTURE_BYTES("\1\0\0\0"));
	expect_renewal(true);
	put_record(S3_KEY, bytes_text("another"));
	expect_renewal(true);
	put_record(policy, FIXTURE_BYTES("\0narrow"));
	expect_renewal(true);
	ok(restore(0));
	assert_false(status(&b).backups.outdated);
}

static void a_backup_with_unknown_grants_is_replaced(void **state)
{
	struct txn txn;

	(void)state;
	rounds(&a, 2);
	ok(back_up(&a));
	txn_init(&txn); /* as release 0.3.0 leaves it */
	tier_number_del(&txn, TIER_REQUEST, REQUEST_NOTED);
	ok(tier_commit(a.tier, &txn, NULL, NULL));
	expect_renewal(true);

	put_record(S3_KEY, bytes_text("secret"));
	put_record(FIXTURE_BYTES(GRANT_1_KEY), FIXTURE_BYTES(GRANT_1_VALUE));
	expect_renewal(false);
	put_record(FIXTURE_BYTES(GRANT_1_KEY), bytes_text("\2Ss3/key/A"));
	expect_renewal(true);
}

static void a_read_only_mount_doubts_unknown_grants(void **state)
{
	struct txn txn;

	(void)state;
	rounds(&a, 2);
	ok(back_up(&a));
	tier_set_read_only(a.tier, true);
	assert_false(status(&a).backups.outdated);
	txn_init(&txn);
	tier_number_del(&txn, TIER_REQUEST, REQUEST_NOTED);
	ok(tier_commit(a.tier, &txn, NULL, NULL));
	assert_true(status(&a).backups.outdated);
}

static void detach_and_withdraw(void)
{
	put_record(S3_KEY, bytes_text("secret"));
	ok(back_up(&a));
	ok(tier_detach(a.tier, &(struct vs_progress){drive, &a}));
	put_record(S3_KEY, bytes_text("another"));
}

static void expect_detached_and_outdated(struct rig *r)
{
	live(r, 4 * GRACE_S);
	assert_int_equal(manifests(), 1);
	assert_int_equal(status(r).state.mode, TIER_DETACHED);
	assert_true(status(r).backups.outdated);
}

static void copy_detached_store(void)
{
	upload_and_evict(&a);
	detach_and_withdraw();
	ok(store_checkpoint(a.store, NULL));
	start_copy(env_mem_clone(a.disk), true);
	expect_detached_and_outdated(&b);
}

static void a_store_that_is_moved_after_a_detach_answers_for_its_backups(void **state)
{
	(void)state;
	copy_detached_store();
	assert_true(status(&b).copy);
	ok(tier_take_over(b.tier));
	ok(tier_drop_backups(b.tier));
	live(&b, 8 * GRACE_S);
	assert_int_equal(status(&b).state.mode, TIER_NONE);
	assert_int_equal(packs() + manifests() + parts(), 0);
}

static void a_copy_of_a_detached_store_leaves_by_its_own_detach(void **state)
{
	(void)state;
	copy_detached_store();
	expect_detached_and_outdated(&a);
	ok(tier_detach(b.tier, &(struct vs_progress){drive, &b}));
	live(&b, 4 * GRACE_S);
	assert_int_equal(status(&b).state.mode, TIER_NONE);
	expect_detached_and_outdated(&a);
	assert_false(status(&a).state.rival);
}

static void drop_an_undeletable_backup(void)
{
	detach_and_withdraw();
	bucket.undeletable = MANIFEST_FOLDER;
	ok(tier_drop_backups(a.tier));
	expect_detached_and_outdated(&a);
	bucket.undeletable = NULL;
	live(&a, 8 * GRACE_S);
	assert_false(manifests() || status(&a).backups.outdated);
}

static void a_dropped_backup_is_outdated_until_it_is_deleted(void **state)
{
	(void)state;
	upload_and_evict(&a);
	drop_an_undeletable_backup();
}

static void a_tier_without_packs_waits_for_its_backups(void **state)
{
	(void)state;
	rounds(&a, 2);
	drop_an_undeletable_backup();
}

static void an_undeleted_backup_with_unknown_grants_is_outdated(void **state)
{
	struct txn txn;

	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	ok(tier_detach(a.tier, &(struct vs_progress){drive, &a}));
	bucket.undeletable = MANIFEST_FOLDER;
	ok(tier_drop_backups(a.tier));
	live(&a, 4 * GRACE_S);
	assert_false(status(&a).backups.outdated);
	assert_int_equal(status(&a).backups.undeleted, 1);
	txn_init(&txn); /* as release 0.3.0 leaves it */
	tier_number_del(&txn, TIER_REQUEST, REQUEST_NOTED);
	ok(tier_commit(a.tier, &txn, NULL, NULL));
	expect_detached_and_outdated(&a);
}

static void a_stored_request_to_leave_is_understood(void **state)
{
	struct txn txn;
	struct key k;

	(void)state;
	copy_detached_store();
	key_set(&k, FIXTURE_BYTES(LEAVE_1_KEY));
	txn_init(&txn);
	txn_put(&txn, &k, FIXTURE_BYTES(LEAVE_1_VALUE));
	ok(tier_commit(b.tier, &txn, NULL, NULL));
	live(&b, 4 * GRACE_S);
	assert_int_equal(status(&b).state.mode, TIER_NONE);
	assert_int_equal(manifests(), 1);
}

static void a_failed_scrub_of_the_backups_stays_reported(void **state)
{
	struct store_scrub_result result = {.errors = 0};
	bool more;

	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	bucket.unlistable = "metadata";
	assert_int_equal(tier_scrub(a.tier, &(struct vs_progress){go_on, NULL}, &result, no_finding,
				    NULL),
			 VS_ERR_TIER_REFUSED);
	ok(bucket_list(a.tier, "owners", &(struct objstore_listing){.each = NULL}));
	assert_string_not_equal(status(&a).error, "");
	bucket.unlistable = NULL;
	ok(tier_step_backup(a.tier, &more));
	assert_string_equal(status(&a).error, "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(only_a_withdrawal_renews_the_backup),
		TEST(a_backup_with_unknown_grants_is_replaced),
		TEST(a_read_only_mount_doubts_unknown_grants),
		TEST(a_store_that_is_moved_after_a_detach_answers_for_its_backups),
		TEST(a_copy_of_a_detached_store_leaves_by_its_own_detach),
		TEST(a_dropped_backup_is_outdated_until_it_is_deleted),
		TEST(a_tier_without_packs_waits_for_its_backups),
		TEST(an_undeleted_backup_with_unknown_grants_is_outdated),
		TEST(a_stored_request_to_leave_is_understood),
		TEST(a_failed_scrub_of_the_backups_stays_reported),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
