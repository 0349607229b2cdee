/* The list of packs that the bucket does not return intact, and all that depends on it. */
#include "engine/store/chunk/chunk_read.h"
#include "engine/tier/tier_deferred_int.h"
#include "tests/fixtures/records.h"
#include "tests/unit/test_tier_backup_util.h"

#include <stdlib.h>

static void watch(void)
{
	bool more;

	for (uint32_t i = 0; i < 2; i++) {
		rounds(&a, 1);
		ok(tier_step_watch(a.tier, &more));
	}
	live(&a, GRACE_S);
}

static void unnoticed_damage_keeps_its_copy_and_is_repaired(void **state)
{
	bool more;

	(void)state;
	for (uint32_t n = VALUES; n < 4 * VALUES; n++)
		ok(set(&a, n, true));
	rounds(&a, 3);
	ok(back_up(&a));
	pack_object(2)->data[100] ^= 1;
	ok(tier_step_cache(a.tier, &more));
	assert_true(status(&a).remote_bytes && status(&a).damaged);
	watch();
	assert_int_equal(status(&a).damaged + scrub_errors(), 0);
	restore_whole(0);
}

static void every_finding_outlasts_a_restart_and_an_outage(void **state)
{
	bool more;

	(void)state;
	for (uint32_t n = VALUES; n < 4 * VALUES; n++)
		ok(set(&a, n, true));
	rounds(&a, 3);
	bucket.unreadable = "/packs/";
	watch();
	open_tier(&a, PATIENT_MS, NULL);
	assert_non_null(strstr(status(&a).error, "/packs/"));
	bucket.fault = OBJSTORE_ABSENT;
	assert_true(tier_wait_for_space(a.tier, true));
	a.tier->config.timeout_ms = 1; /* any outage is a long one */
	store_set_leader(a.store, false);
	ok(tier_step_cache(a.tier, &more));
	store_set_leader(a.store, true);
	assert_int_equal(status(&a).remote_bytes, 0);
	open_tier(&a, PATIENT_MS, NULL);
	bucket.fault = OBJSTORE_WORKS;
	bucket.unreadable = NULL;
	watch();
	assert_string_equal(status(&a).error, "");
}

static void a_restore_reports_unreadable_and_altered_packs(void **state)
{
	(void)state;
	upload_and_evict(&a);
	ok(back_up(&a));
	pack_object(0)->data[100] ^= 1;
	assert_int_equal(get(&a, 0), VS_ERR_CORRUPT_CHUNK);
	watch();
	bucket.unreadable = pack_object(3)->name;
	ok(restore(0));
	assert_true(restored.altered_packs == 1 && restored.unreadable_packs == 1);
	assert_true(status(&b).damaged && *status(&b).error);
	bucket.unreadable = NULL;
	pack_object(0)->data[100] ^= 1;
	restore_whole(0);
	assert_int_equal(restored.altered_packs + restored.unreadable_packs + status(&b).damaged,
			 0);
}

static void a_scrub_verifies_what_only_a_backup_needs(void **state)
{
	(void)state;
	for (uint32_t retired = 0; retired < 2; retired++) {
		struct objstore_mem_object *pack;

		set_all(&a, true);
		rounds(&a, 4);
		ok(back_up(&a));
		pack = pack_object(1);
		set_all(&a, false);
		rounds(&a, 4 * retired);
		assert_int_equal(scrub_errors(), 0);
		pack->data[100] ^= 1;
		assert_int_equal(scrub_errors(), 1);
		assert_true(status(&a).backups.damaged);
		live(&a, 2 * GRACE_S);
		assert_int_equal(scrub_errors() + status(&a).backups.damaged, 0);
	}
}

static void a_fault_counts_until_no_restore_needs_its_pack(void **state)
{
	(void)state;
	for (enum fault_kind kind = FAULT_UNREADABLE; kind <= FAULT_UNREPAIRED; kind++) {
		static struct pack pack;

		set_all(&a, true);
		rounds(&a, 4);
		ok(back_up(&a));
		ok(pack_from(a.store, (struct chunk_id){0, 0}, &pack));
		tier_fault_add(a.tier,
			       (struct tier_fault){.pack = pack.id, .kind = kind, .len = 1});
		set_all(&a, false);
		rounds(&a, 4);
		assert_int_equal(pack_is_recorded(a.store, &pack.id), VS_ERR_NOENT);
		open_tier(&a, PATIENT_MS, NULL);
		assert_true(status(&a).backups.damaged);
		watch();
		watch();
		assert_false(status(&a).backups.damaged || tier_fault_of(a.tier, &pack.id));
		ok(restore(0));
		assert_int_equal(status(&b).state.packs, 0);
	}
}

static void a_node_that_leaves_uploads_its_last_copies(void **state)
{
	(void)state;
	rounds(&a, 2);
	pack_object(1)->data[100] ^= 1;
	bucket.unreadable = pack_object(2)->name;
	bucket.unwritable = "/packs/";
	assert_int_equal(tier_secure(a.tier, TIER_LEAVER_SELF, NULL), VS_ERR_TIER_REFUSED);
	bucket.unwritable = NULL;
	ok(tier_secure(a.tier, TIER_LEAVER_SELF, NULL));
	evict_all(&a);
	get_all(&a);
}

static enum vs_err fetch(void *peer, uint64_t index, uint32_t data_off, void *buf, uint32_t len)
{
	return store_chunk_read_own(peer, index, data_off, 0, buf, len);
}

static void a_node_that_stays_takes_the_last_copies(void **state)
{
	(void)state;
	start_copy(env_mem_clone(a.disk), false);
	upload_and_evict(&a);
	ok(tier_secure(a.tier, TIER_LEAVER_SILENT, NULL));
	pack_object(1)->data[100] ^= 1;
	bucket.unreadable = pack_object(2)->name;
	assert_int_equal(tier_secure(a.tier, TIER_LEAVER_SILENT, NULL), VS_ERR_CORRUPT_CHUNK);
	store_set_fetch(a.store, fetch, b.store);
	ok(tier_secure(a.tier, TIER_LEAVER_RUNNING, NULL));
	store_set_fetch(a.store, NULL, NULL);
	get_all(&a);
}

static void count_lost(void *count, const struct store_chunk *c, enum vs_err err)
{
	(void)c;
	(void)err;
	++*(uint32_t *)count;
}

static void an_archived_pack_costs_a_backup_only_its_chunks(void **state)
{
	static uint8_t buf[2 * VALUES * VALUE];
	uint32_t lost = 0;
	const struct transfer_export_config config = {.lost = count_lost, .arg = &lost};
	struct transfer_export *x;
	struct store_pin *pin;
	size_t got;

	(void)state;
	upload_and_evict(&a);
	open_tier(&a, 3000, NULL);
	bucket.unreadable = pack_object(0)->name;
	ok(store_pin(a.store, true, &pin));
	ok(transfer_export_open(a.store, pin, &config, &x));
	ok(transfer_export_read(x, buf, sizeof buf, &got));
	transfer_export_close(x);
	store_unpin(a.store, pin);
	assert_true(lost == 3 && got > (VALUES - 3) * VALUE);
}

static void rewrites_that_cannot_be_read_back_pause(void **state)
{
	(void)state;
	rounds(&a, 2);
	for (uint32_t n = 0; n < VALUES; n++)
		if (n % 3)
			ok(set(&a, n, false));
	open_tier(&a, NONBLOCK_MS, NULL);
	bucket.unreadable = "/packs/";
	bucket.undeletable = "/packs/";
	rounds(&a, 8);
	assert_int_equal(packs(), 4 + 4);
	bucket.unreadable = bucket.undeletable = NULL;
	rounds(&a, 8);
	assert_int_equal(status(&a).state.bytes, 4 * VALUE);
}

static void alter_new_packs(void *epoch, const char *name)
{
	struct pack_id id;

	if (pack_name_parse(strtoull(name, NULL, 16), name, &id) && id.epoch > *(uint64_t *)epoch &&
	    objstore_mem_count(&bucket, name))
		memset(object_with(name)->data, 0, 100);
}

static void a_rewrite_that_the_bucket_alters_replaces_nothing(void **state)
{
	uint64_t epoch;

	(void)state;
	upload_and_evict(&a);
	ok(set(&a, 1, false));
	ok(set(&a, 2, false));
	epoch = status(&a).state.epoch;
	bucket.hook_arg = &epoch;
	bucket.hook = alter_new_packs;
	rounds(&a, 2);
	assert_true(packs() > 4 && status(&a).state.bytes == VALUES * VALUE);
	open_tier(&a, PATIENT_MS, NULL);
	bucket.hook = NULL;
	ok(get(&a, 0));
}

static void stored_records_are_read_and_later_versions_keep_data(void **state)
{
	struct key at = {.len = 0};
	struct tier_recall recall;
	struct tier_fault f;
	uint64_t since, failing, answered;

	(void)state;
	rounds(&a, 2);
	put_record(FIXTURE_BYTES(RETENTION_1_KEY), FIXTURE_BYTES(RETENTION_1_VALUE));
	put_record(FIXTURE_BYTES(FAULT_1_KEY), FIXTURE_BYTES(FAULT_1_VALUE));
	put_record(FIXTURE_BYTES(DEFERRED_1_KEY), FIXTURE_BYTES(DEFERRED_1_VALUE));
	put_record(FIXTURE_BYTES(TRAILERS_1_KEY), FIXTURE_BYTES(TRAILERS_1_VALUE));
	put_record(FIXTURE_BYTES(RECALL_1_KEY), FIXTURE_BYTES(RECALL_1_VALUE));
	ok(tier_recall_get(a.store, &recall));
	assert_true(recall.request == 2 && tier_recall_has(&recall, (struct chunk_id){5, 6}) &&
		    !tier_recall_has(&recall, (struct chunk_id){7, 0}));
	put_record(FIXTURE_BYTES(FAILING_1_KEY), FIXTURE_BYTES(FAILING_1_VALUE));
	put_record(FIXTURE_BYTES(RETRY_1_KEY), FIXTURE_BYTES(RETRY_1_VALUE));
	ok(tier_number_get(a.store, TIER_FAILING, 0, &failing));
	ok(tier_number_get(a.store, TIER_RETRY, RETRY_ANSWERED, &answered));
	assert_true(failing == 7 && answered == 2);
	put_record(FIXTURE_BYTES(CHECKED_1_KEY), FIXTURE_BYTES(CHECKED_1_VALUE));
	ok(tier_number_get(a.store, TIER_TRAILERS, 0, &since));
	assert_true(since == 3 && tier_is_deferred(a.tier, (struct chunk_id){5, 6}));
	assert_int_equal(tier_retention_get(a.store, 2), 86400);
	ok(tier_fault_next(a.tier, &at, &f));
	assert_true(f.pack.epoch == 3 && f.pack.nonce == 4 && f.pack.first.index == 5 &&
		    f.pack.first.data_off == 6);
	assert_true(f.kind == FAULT_UNREADABLE && f.node == 2 && f.off == 7 && f.len == 8);
	put_record(FIXTURE_BYTES(RETENTION_1_KEY), FIXTURE_BYTES("\2\1\0\0\0"));
	put_record(FIXTURE_BYTES(FAULT_1_KEY), FIXTURE_BYTES("\2"));
	assert_int_equal(tier_retention_get(a.store, 2), UINT32_MAX);
	assert_int_equal(tier_fault_of(a.tier, &f.pack), FAULT_DAMAGED);
	/* That pack is not recorded, as after a leader of an earlier release has retired it. */
	assert_int_equal(status(&a).damaged, 0);
	watch();
	assert_int_equal(tier_fault_of(a.tier, &f.pack), FAULT_NONE);
}

static void a_stored_refusal_counts_while_the_pack_is_garbage(void **state)
{
	const uint8_t since[8] = {1};
	struct key dead;

	(void)state;
	rounds(&a, 2);
	put_record(FIXTURE_BYTES(RETAINED_1_KEY), FIXTURE_BYTES(RETAINED_1_VALUE));
	assert_string_equal(status(&a).error, "");
	pack_dead_key(&dead, &(struct pack_id){3, 4, {5, 6}});
	put_record(key_bytes(&dead), bytes_of(since, sizeof since));
	assert_non_null(strstr(status(&a).error, "/packs/00000003-0000000000000004-5-6"));
}

static void a_pack_that_outlasts_a_detach_is_reported(void **state)
{
	(void)state;
	rounds(&a, 2);
	bucket.undeletable = pack_object(1)->name;
	ok(tier_detach(a.tier, &(struct vs_progress){drive, &a}));
	rounds(&a, 8);
	assert_non_null(strstr(status(&a).error, "cannot delete"));
	bucket_resign(a.tier); /* another member leads now */
	assert_non_null(strstr(status(&a).error, bucket.undeletable));
	bucket.undeletable = NULL;
	rounds(&a, 4);
	assert_true(!packs() && !*status(&a).error);
}

static void only_an_early_garbage_pack_may_lack_its_trailer(void **state)
{
	struct objstore_mem_object *pack;
	uint64_t since;
	struct txn txn;

	(void)state;
	rounds(&a, 4);
	ok(back_up(&a));
	pack = pack_object(0);
	set_all(&a, false);
	rounds(&a, 4);
	pack->len = 3 * VALUE;
	ok(tier_number_get(a.store, TIER_TRAILERS, 0, &since));
	for (uint32_t is_new = 0; is_new < 2; is_new++) {
		txn_init(&txn);
		tier_number_put(&txn, TIER_TRAILERS, 0, since + !is_new);
		ok(tier_commit(a.tier, &txn, NULL, NULL));
		assert_int_equal(scrub_errors(), is_new);
	}
}

#define FILTERED 4u /* the value in the middle of the second pack */

static struct objstore unfiltered;
static enum vs_err filter_reply;
static atomic_bool reported_during_search;

static enum vs_err put_filtered(struct objstore *o, const char *name, struct bytes data,
				bool *confirmed, char *cause)
{
	uint8_t value[VALUE];
	struct key k;

	(void)value_of(FILTERED, &k, value);
	if (data.len > VALUE && data.len < 2 * VALUE && *status(&a).error &&
	    !tier_check_deferred(a.tier, (struct chunk_id){0, 0}, status(&a).state.next))
		reported_during_search = true;
	return memmem(data.p, data.len, value + 100, 30)
		       ? filter_reply
		       : unfiltered.put(o, name, data, confirmed, cause);
}

static void filter(enum vs_err reply)
{
	unfiltered.put = bucket.base.put;
	bucket.base.put = put_filtered;
	filter_reply = reply;
	reported_during_search = false;
	rounds(&a, 4);
}

static void refused_content_stops_neither_uploads_nor_backups(void **state)
{
	(void)state;
	filter(VS_ERR_TIER_REFUSED);
	open_tier(&a, PATIENT_MS, NULL);
	rounds(&a, 2);
	evict_all(&a);
	assert_int_equal(status(&a).remote_bytes, (VALUES - 1) * VALUE);
	assert_true(status(&a).pending_bytes == VALUE && *status(&a).error && status(&a).writable);
	assert_int_equal(tier_flush(a.tier, &(struct vs_progress){drive, &a}), VS_ERR_TIER_REFUSED);
	ok(back_up(&a));
	ok(restore(0));
	assert_int_equal(restored.lost, 1);
	for (uint32_t n = 0; n < VALUES; n++)
		assert_int_equal(get(&b, n) == VS_OK, n != FILTERED);
	bucket.base.put = unfiltered.put;
	rounds(&a, 14);
	assert_true(status(&a).state.bytes == VALUES * VALUE && !*status(&a).error);
	ok(step_backup(&a));
	ok(restore(0));
	assert_int_equal(restored.lost, 0);
	evict_all(&a);
	get_all(&a);
}

static void a_control_upload_that_is_left_spoils_no_backup(void **state)
{
	(void)state;
	bucket.undeletable = "/packs/";
	bucket.unlisted = "/packs/"; /* so that it becomes garbage only after the backup */
	filter(VS_ERR_TIER_REFUSED);
	bucket.base.put = unfiltered.put;
	ok(back_up(&a));
	bucket.unlisted = NULL;
	rounds(&a, 40);
	assert_true(packs() > status(&a).state.packs);
	assert_int_equal(scrub_errors() + status(&a).backups.damaged, 0);
}

static bool step_in_no_time(void *arg, uint64_t done, uint64_t total)
{
	bool more;

	(void)arg;
	(void)!tier_step_bucket(a.tier, &more);
	return done <= total;
}

static void a_flush_tries_refused_data_again(void **state)
{
	const struct vs_progress p = {step_in_no_time, NULL};

	(void)state;
	filter(VS_ERR_TIER_REFUSED);
	assert_int_equal(tier_flush(a.tier, &p), VS_ERR_TIER_REFUSED);
	bucket.base.put = unfiltered.put;
	ok(tier_flush(a.tier, &p));
	assert_int_equal(status(&a).state.bytes, VALUES * VALUE);
}

static void a_refusal_ends_with_its_file(void **state)
{
	(void)state;
	open_tier(&a, NONBLOCK_MS, NULL);
	filter(VS_ERR_TIER_REFUSED);
	assert_int_not_equal(status(&a).pending_bytes, 0);
	ok(set(&a, FILTERED, false));
	rounds(&a, 3);
	assert_true(!status(&a).pending_bytes && !*status(&a).error);
}

static void content_that_breaks_the_connection_stops_no_other_upload(void **state)
{
	(void)state;
	open_tier(&a, NONBLOCK_MS, NULL);
	filter(VS_ERR_TIER_DOWN);
	assert_true(reported_during_search);
	open_tier(&a, PATIENT_MS, NULL);
	assert_int_equal(status(&a).pending_bytes, VALUE);
	assert_string_not_equal(status(&a).error, "");
	rounds(&a, 4);
	assert_true(status(&a).writable);
	ok(back_up(&a));
}

static void a_failed_upload_is_not_repeated_with_deleted_data(void **state)
{
	bool more;

	(void)state;
	open_tier(&a, NONBLOCK_MS, NULL);
	a.tier->collector.control_ns = UINT64_MAX; /* as after an outage: nothing is deferred yet */
	filter(VS_ERR_TIER_DOWN);
	for (uint32_t i = 0; i < 8; i++)
		(void)!tier_step_bucket(a.tier, &more);
	assert_int_equal(status(&a).state.packs, 1);
	ok(set(&a, FILTERED, false));
	ok(tier_step_bucket(a.tier, &more));
	assert_true(status(&a).state.packs > 1);
}

static void a_requested_backup_is_repeated_until_it_completes(void **state)
{
	(void)state;
	rounds(&a, 4);
	ok(back_up(&a));
	ok(set(&a, 0, false));
	ok(tier_backups_renew(a.tier));
	bucket.unwritable = "backups/";
	(void)step_backup(&a);
	bucket.unwritable = NULL;
	open_tier(&a, PATIENT_MS, NULL);
	live(&a, 2 * GRACE_S);
	assert_int_equal(status(&a).backups.count, 2);
}

static void a_full_bucket_defers_nothing(void **state)
{
	(void)state;
	bucket.unwritable = "/packs/";
	rounds(&a, 8);
	assert_int_equal(status(&a).state.next.index, 0);
}

static enum vs_err is_caught_up(void *arg)
{
	(void)arg;
	return VS_OK;
}

static enum vs_err fetch_from_b(void *arg, uint64_t index, uint32_t data_off, void *buf,
				uint32_t len)
{
	return *(bool *)arg ? store_chunk_read_own(b.store, index, data_off, 0, buf, len)
			    : VS_ERR_NOENT;
}

/* E50 */
static void a_member_that_missed_a_recall_fetches_the_data(void **state)
{
	static bool b_answers;
	struct tier_state st, old;
	static struct pack p;
	struct txn txn;
	bool more;

	(void)state;
	ok(store_checkpoint(a.store, NULL));
	start_copy(env_mem_clone(a.disk), false);
	upload_and_evict(&a);
	open_tier(&a, NONBLOCK_MS, &(struct tier_group){.self = 1, .prepare = is_caught_up});
	store_set_fetch(a.store, fetch_from_b, &b_answers);
	ok(tier_state_get(a.store, NULL, &old));
	ok(pack_from(a.store, (struct chunk_id){0, 0}, &p));
	st = old;
	txn_init(&txn);
	for (uint32_t i = 0; i < p.count; i++)
		tier_number_put(&txn, TIER_DEFERRED, p.entry[i].id.index, p.entry[i].id.data_off);
	pack_txn_retire(&txn, &p, 0, &st);
	ok(tier_commit(a.tier, &txn, &old, &st));

	ok(tier_step_cache(a.tier, &more));
	assert_true(status(&a).lacks_data);
	assert_int_equal(store_damage(a.store).chunks, p.count);
	b_answers = true;
	env_mem_advance(a.disk, 60 * TIER_NS_PER_S);
	ok(tier_step_cache(a.tier, &more));
	assert_false(status(&a).lacks_data);
	assert_int_equal(status(&a).remote_bytes, VALUES * VALUE - p.bytes);
	assert_int_equal(store_damage(a.store).chunks, 0);
	b_answers = false;
	get_all(&a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(unnoticed_damage_keeps_its_copy_and_is_repaired),
		TEST(every_finding_outlasts_a_restart_and_an_outage),
		TEST(a_restore_reports_unreadable_and_altered_packs),
		TEST(a_scrub_verifies_what_only_a_backup_needs),
		TEST(a_node_that_leaves_uploads_its_last_copies),
		TEST(a_node_that_stays_takes_the_last_copies),
		TEST(an_archived_pack_costs_a_backup_only_its_chunks),
		TEST(rewrites_that_cannot_be_read_back_pause),
		TEST(a_rewrite_that_the_bucket_alters_replaces_nothing),
		TEST(a_stored_refusal_counts_while_the_pack_is_garbage),
		TEST(a_pack_that_outlasts_a_detach_is_reported),
		TEST(only_an_early_garbage_pack_may_lack_its_trailer),
		TEST(refused_content_stops_neither_uploads_nor_backups),
		TEST(a_flush_tries_refused_data_again),
		TEST(a_refusal_ends_with_its_file),
		TEST(content_that_breaks_the_connection_stops_no_other_upload),
		TEST(a_failed_upload_is_not_repeated_with_deleted_data),
		TEST(a_requested_backup_is_repeated_until_it_completes),
		TEST(a_fault_counts_until_no_restore_needs_its_pack),
		TEST(a_control_upload_that_is_left_spoils_no_backup),
		TEST(a_full_bucket_defers_nothing),
		TEST(a_member_that_missed_a_recall_fetches_the_data),
		TEST(stored_records_are_read_and_later_versions_keep_data),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
