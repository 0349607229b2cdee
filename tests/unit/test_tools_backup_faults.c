/*
 * Scheduled backups with a place that breaks at each request in turn: of a backup with its expiry,
 * of a check and of a restore.  Whatever happens, every backup that the place lists restores bit
 * for bit, and the one that the schedule calls good is among them.  VS_SEEDS, VS_SEED_FIRST.
 *
 * test-suite: long, ci
 */
#include "engine/object/object.h"
#include "engine/repository/series.h"
#include "engine/repository/stored_backup.h"
#include "engine/tier/bucket/bucket_reply.h"
#include "engine/transfer/transfer.h"
#include "engine/volume/volume_heir.h"
#include "tests/fixtures/backup_records.h"
#include "tests/fixtures/records.h"
#include "tests/lib/env_mem.h"
#include "tests/lib/objstore_mem.h"
#include "tests/lib/rand.h"
#include "tests/lib/work.h"
#include "tools/control/backup_site.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#define ok(call) assert_int_equal(call, VS_OK)
#define NS_PER_S UINT64_C(1000000000)
#define EVERY_S 100u
#define VALUES 80u
#define LARGE 9000u /* bytes of every 16th value, which is then in a chunk */
#define SMALL 1500u
#define STATES_MAX 4096u
#define LATE_MAX 8u

enum fault {
	/* A repeated request gets past these. */
	FAILS_ONCE,
	LOSES_REPLY,
	COMES_LATE, /* it fails, and takes effect after the operation */
	GARBLES_ONCE,
	/* These may fail the operation. */
	REFUSES_ONCE,
	FORGETS_ONCE,
	GOES_AWAY,
	FILLS_UP,
	FAULTS
};

struct late {
	char name[MANIFEST_NAME_MAX];
	struct blob data; /* none: a deletion */
};

struct state {
	uint64_t time_s;
	uint32_t version[VALUES];
};

static struct objstore_mem bucket;
static struct objstore place;
static struct env_mem *disk;
static struct backup_site site;
static struct grants grants;
static struct rnd rnd;
static struct state states[STATES_MAX], now; /* as of each attempt, and the present one */
static size_t state_count;

static enum fault fault;
static uint32_t fault_at; /* 0: never */
static _Atomic uint32_t requests, late_count;
static _Atomic uint64_t sent_bytes, read_bytes;
static struct late late[LATE_MAX];
static const char *archived; /* part of the names that the listing shows as such */

/* --- the place --- */

/* The fault of this request, or FAULTS. */
static enum fault next_request(char *why)
{
	const uint32_t n = ++requests;

	snprintf(why, OBJSTORE_WHY_MAX, "injected fault");
	return fault_at && (n == fault_at || (n > fault_at && fault >= GOES_AWAY)) ? fault : FAULTS;
}

static enum vs_err early_error(enum fault f)
{
	return f == FAILS_ONCE || f == COMES_LATE || f == GOES_AWAY ? VS_ERR_TIER_DOWN
	       : f == REFUSES_ONCE                                  ? VS_ERR_TIER_REFUSED
								    : VS_OK;
}

static void keep_for_later(const char *name, struct bytes data)
{
	struct late *l = &late[late_count++];

	snprintf(l->name, sizeof l->name, "%s", name);
	l->data = (struct blob){data.len ? malloc(data.len) : NULL, data.len};
	if (l->data.p)
		memcpy(l->data.p, data.p, data.len);
}

static enum vs_err put(struct objstore *o, const char *name, struct bytes data, bool *confirmed,
		       char *why)
{
	const enum fault f = next_request(why);
	enum vs_err err = early_error(f);

	(void)o;
	*confirmed = true;
	if (f == COMES_LATE)
		keep_for_later(name, data);
	if (f == FILLS_UP) {
		snprintf(why, OBJSTORE_WHY_MAX, BUCKET_FULL);
		return VS_ERR_TIER_REFUSED;
	}
	if (!err && f != FORGETS_ONCE)
		err = bucket.base.put(&bucket.base, name, data, confirmed, why);
	sent_bytes += err ? 0 : data.len;
	return f == LOSES_REPLY ? VS_ERR_TIER_DOWN : err;
}

static enum vs_err get(struct objstore *o, const char *name, uint32_t off, void *buf, uint32_t len,
		       char *why)
{
	const enum fault f = next_request(why);
	enum vs_err err = f == LOSES_REPLY ? VS_ERR_TIER_DOWN : early_error(f);

	(void)o;
	if (!err)
		err = bucket.base.get(&bucket.base, name, off, buf, len, why);
	if (!err && f == GARBLES_ONCE)
		((uint8_t *)buf)[len / 2] ^= 1;
	read_bytes += err ? 0 : len;
	return err;
}

static enum vs_err erase(struct objstore *o, const char *name, char *why)
{
	const enum fault f = next_request(why);
	enum vs_err err = early_error(f);

	(void)o;
	if (f == COMES_LATE)
		keep_for_later(name, bytes_of(NULL, 0));
	if (!err)
		err = bucket.base.remove(&bucket.base, name, why);
	return f == LOSES_REPLY ? VS_ERR_TIER_DOWN : err;
}

static enum vs_err list(struct objstore *o, struct objstore_listing *listing, char *why)
{
	const enum fault f = next_request(why);
	const enum vs_err err = f == LOSES_REPLY ? VS_ERR_TIER_DOWN : early_error(f);

	(void)o;
	listing->is_archived = archived && strstr(listing->prefix, archived);
	return err ? err : bucket.base.list(&bucket.base, listing, why);
}

static void break_at(enum fault f, uint32_t request)
{
	fault = f;
	fault_at = request;
	requests = 0;
}

/* False if the operation has ended before its fault. */
static bool heal(void)
{
	const bool has_struck = requests >= fault_at;
	char why[OBJSTORE_WHY_MAX];

	fault_at = 0;
	while (late_count) {
		const struct late *l = &late[--late_count];

		ok(l->data.p
			   ? bucket.base.put(&bucket.base, l->name,
					     bytes_of(l->data.p, l->data.len), &(bool){false}, why)
			   : bucket.base.remove(&bucket.base, l->name, why));
		free(l->data.p);
	}
	return has_struck;
}

/* --- the store --- */

static struct bytes value_of(uint32_t n, uint32_t version, struct key *k, uint8_t buf[LARGE])
{
	struct rnd content = rnd_of((uint64_t)version << 32 | n);
	const size_t len = n % 16 ? SMALL : LARGE;

	key_u64(k, KEY_KV, n);
	rnd_fill(&content, buf, len);
	return bytes_of(buf, len);
}

static void change(uint32_t n)
{
	uint8_t buf[LARGE];
	struct key k;
	struct txn t;
	const struct bytes value = value_of(n, ++now.version[n], &k, buf);

	txn_init(&t);
	ok(object_txn_value(store_keyspace(site.store), &t, &k, value));
	ok(store_propose(site.store, &t, &(struct txn_result){0}));
	txn_fini(&t);
}

static void change_all(void)
{
	for (uint32_t n = 0; n < VALUES; n++)
		change(n);
}

static struct backup_schedule schedule(void)
{
	struct backup_schedule s;

	ok(backup_schedule_get(store_keyspace(site.store), &s));
	return s;
}

static bool back_up_after(uint64_t seconds)
{
	const struct backup_schedule s = schedule();

	env_mem_advance(disk, seconds * NS_PER_S);
	now.time_s = backup_site_now_s(&site);
	assert_true(state_count < STATES_MAX);
	states[state_count++] = now;
	return backup_site_back_up(&site, &s);
}

static bool back_up(void)
{
	return back_up_after(EVERY_S);
}

static bool rehearse(void)
{
	const struct backup_schedule s = schedule();

	return backup_site_rehearse(&site, &s);
}

static enum vs_err keep(void *count, struct backup_schedule *s)
{
	snprintf(s->place.url, sizeof s->place.url, "s3://b/p");
	s->every_s = EVERY_S;
	s->keep[BACKUP_EVERY] = *(const uint32_t *)count;
	return VS_OK;
}

static void set_count(uint32_t count)
{
	ok(backup_schedule_change(store_keyspace(site.store), keep, &count));
}

static enum vs_err open_place(void *arg, const struct objstore_address *address,
			      struct objstore **out)
{
	(void)arg;
	(void)address;
	*out = &place;
	return VS_OK;
}

static enum vs_err save_nothing(void *arg, char *why)
{
	(void)arg;
	*why = 0;
	return VS_OK;
}

static void explain_nothing(void *arg, enum vs_err err, char *why)
{
	(void)arg;
	(void)err;
	*why = 0;
}

static bool goes_on(void *arg)
{
	return !arg;
}

static void begin(uint64_t seed)
{
	struct store_report report;

	objstore_mem_init(&bucket);
	place = (struct objstore){.put = put, .get = get, .remove = erase, .list = list};
	disk = env_mem_new(seed);
	rnd = rnd_of(seed);
	now = (struct state){.time_s = 0};
	state_count = fault_at = 0;
	archived = NULL;
	site = (struct backup_site){.timeout_ms = 1, /* one repetition */
				    .threads = seed % 2 ? 4 : 0,
				    .has_checks = true,
				    .open = open_place,
				    .save_open_files = save_nothing,
				    .explain = explain_nothing,
				    .goes_on = goes_on,
				    .grants = &grants};
	ok(store_open(&(struct store_config){.env = env_mem_env(disk),
					     .cache_bytes = 4u << 20,
					     .chunk_bytes = 64u << 10,
					     .segment_bytes = 256u << 10,
					     .create = true},
		      &report, &site.store));
	change_all();
	set_count(1);
	assert_true(back_up());
}

static int set_up(void **state)
{
	(void)state;
	begin(2);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	ok(store_close(site.store));
	grants_fini(&grants);
	env_mem_free(disk);
	objstore_mem_fini(&bucket);
	return 0;
}

/* --- restoring --- */

static void compare(struct env *env, uint64_t time_s)
{
	const struct state *expected = states;
	struct store_report report;
	struct store *s;

	while (expected->time_s != time_s)
		assert_true(++expected < states + state_count);
	ok(store_open(&(struct store_config){.env = env, .cache_bytes = 4u << 20}, &report, &s));
	for (uint32_t n = 0; n < VALUES; n++) {
		uint8_t buf[LARGE], got[LARGE];
		struct key k;
		const struct bytes value = value_of(n, expected->version[n], &k, buf);
		size_t len;

		ok(object_value_get(store_keyspace(s), &k, got, sizeof got, &len));
		assert_int_equal(bytes_cmp(bytes_of(got, len), value), 0);
	}
	ok(store_close(s));
}

/* Wrong contents fail the test. */
static enum vs_err restore(struct repository *r, const struct listed_backup *listed)
{
	struct env_mem *target = env_mem_new(0);
	const struct transfer_import_config config = {.env = env_mem_env(target),
						      .cache_bytes = 4u << 20};
	struct transfer_import_result result;
	struct transfer_import *im = NULL;
	struct stored_backup b;
	enum vs_err err = stored_backup_open(r, listed, &b);

	if (!err) {
		const struct backup_stream stream = stored_backup_stream(&b);

		ok(transfer_import_open(&config, &im));
		err = transfer_import_backup(im, &stream);
	}
	if (!err)
		err = transfer_import_finish(im, &result);
	transfer_import_close(im);
	if (!err)
		compare(config.env, listed->id.time_s);
	stored_backup_fini(&b);
	env_mem_free(target);
	return err;
}

static struct repository reader(void)
{
	return (struct repository){.objects = &place, .retry_for_ms = 1, .threads = site.threads};
}

static enum vs_err restore_newest(void)
{
	struct repository r = reader();
	enum vs_err err = repository_list(&r);

	if (!err)
		err = restore(&r, series_newest(&r.inventory, schedule().series));
	repository_fini(&r);
	return err;
}

static void expect_all_to_restore(void)
{
	struct repository r = reader();
	bool has_good = false;

	ok(repository_list(&r));
	for (size_t i = 0; i < r.inventory.backup_count; i++) {
		ok(restore(&r, &r.inventory.backup[i]));
		has_good |= r.inventory.backup[i].id.time_s == schedule().good_s;
	}
	assert_true(has_good);
	repository_fini(&r);
}

static void expect_one_backup_and_no_leftovers(void)
{
	struct repository r = reader();
	struct manifest m = {.part = NULL};

	ok(repository_list(&r));
	assert_int_equal(r.inventory.backup_count, 1);
	ok(repository_get_manifest(&r, r.inventory.backup, &m));
	assert_int_equal(objstore_mem_count(&bucket, "/metadata/"), m.count);
	manifest_fini(&m);
	repository_fini(&r);
}

/* --- faults at each request --- */

static void break_backups(enum fault f)
{
	bool has_struck = true;

	for (uint32_t at = 1; has_struck; at++) {
		bool is_made;

		change(16 * (uint32_t)rnd_below(&rnd, VALUES / 16));
		change((uint32_t)rnd_below(&rnd, VALUES));
		break_at(f, at);
		is_made = back_up();
		has_struck = heal();
		assert_true(is_made || (has_struck && f >= GARBLES_ONCE));
		assert_int_equal(*schedule().error == 0, is_made);
		assert_true(!is_made || schedule().good_s == now.time_s);
		expect_all_to_restore();
		assert_true(back_up());
		expect_one_backup_and_no_leftovers();
	}
}

static void break_restores(enum fault f)
{
	bool has_struck = true;

	for (uint32_t at = 1; has_struck; at++) {
		enum vs_err err;

		break_at(f, at);
		err = restore_newest();
		has_struck = heal();
		assert_true(!err || (has_struck && (f == REFUSES_ONCE || f == GOES_AWAY)));
	}
}

static void break_rehearsals(enum fault f)
{
	bool has_struck = true;

	for (uint32_t at = 1; has_struck; at++) {
		env_mem_advance(disk, 3600 * NS_PER_S);
		break_at(f, at);
		(void)rehearse();
		has_struck = heal();
		assert_int_equal(schedule().is_doubted, *schedule().error != 0);
		assert_true(!schedule().is_doubted || (f == REFUSES_ONCE && back_up()));
	}
	assert_int_equal(schedule().checks.verified_s, schedule().good_s);
}

static void the_place_breaks_at_each_request(void **state)
{
	const uint64_t first = work_number("VS_SEED_FIRST", 1), count = work_number("VS_SEEDS", 1);

	for (uint64_t seed = first; seed < first + count; seed++)
		for (enum fault f = 0; f < FAULTS; f++) {
			print_message("seed %llu, fault %u\n", (unsigned long long)seed, f);
			begin(seed);
			break_backups(f);
			break_restores(f);
			break_rehearsals(f);
			(void)tear_down(state);
		}
}

/* --- single faults --- */

static void an_interrupted_backup_sends_each_byte_once(void **state)
{
	uint64_t whole;
	uint32_t attempts = 0;

	(void)state;
	change_all();
	sent_bytes = 0;
	assert_true(back_up());
	whole = sent_bytes;
	change_all();
	sent_bytes = 0;
	do
		break_at(GOES_AWAY, 3 * ++attempts);
	while (!back_up_after(1) && schedule().good_s != now.time_s);
	(void)heal();
	/* The schedule, the index and the manifest differ in each attempt. */
	assert_true(attempts > 5 && sent_bytes < whole + whole / 4);
	expect_all_to_restore();
}

static void a_full_place_keeps_the_last_good_backup(void **state)
{
	const uint64_t one = objstore_mem_bytes(&bucket);

	(void)state;
	set_count(100);
	bucket.quota = 2 * one + one / 2;
	change_all();
	assert_true(back_up());
	change_all();
	assert_false(back_up());
	assert_non_null(strstr(schedule().error, "lower the counts"));
	assert_int_equal(objstore_mem_count(&bucket, MANIFEST_FOLDER), 2);
	set_count(2); /* the oldest gives way before the third is written, and not after it */
	assert_true(back_up());
	expect_all_to_restore();

	set_count(1);
	bucket.quota = one + one / 2;
	change_all();
	assert_false(back_up());
	assert_int_equal(objstore_mem_count(&bucket, MANIFEST_FOLDER), 1);
	expect_all_to_restore();
}

static void damage_largest_part(void)
{
	struct objstore_mem_object *largest = bucket.object;

	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++)
		if (bucket.object[i].len > largest->len)
			largest = &bucket.object[i];
	largest->data[100] ^= 1;
}

static void a_rehearsal_finds_damage_and_has_it_replaced(void **state)
{
	(void)state;
	assert_false(rehearse());
	assert_int_equal(schedule().checks.verified_s, schedule().good_s);
	read_bytes = 0;
	assert_false(rehearse());
	assert_true(read_bytes < 1000); /* no round is due */

	damage_largest_part();
	env_mem_advance(disk, NS_PER_S * 14 * 86400);
	assert_false(rehearse());
	assert_true(schedule().is_requested && !schedule().good_s);
	assert_non_null(strstr(schedule().error, "is damaged"));
	assert_true(back_up());
	expect_all_to_restore();
}

static void lost_parts_are_noticed_between_rounds(void **state)
{
	(void)state;
	assert_false(rehearse());
	objstore_mem_lose(&bucket, "/metadata/");
	assert_false(rehearse());
	assert_non_null(strstr(schedule().error, "is missing"));
	assert_true(back_up());
	expect_all_to_restore();
}

static void a_backup_builds_on_no_unreadable_part(void **state)
{
	static char name[sizeof bucket.object->name];

	(void)state;
	archived = "/metadata/";
	sent_bytes = 0;
	assert_true(back_up());
	assert_true(sent_bytes > VALUES * SMALL);
	archived = NULL;
	for (uint32_t i = 0; i < OBJSTORE_MEM_OBJECTS; i++)
		if (bucket.object[i].len > 10 * SMALL)
			bucket.unreadable = memcpy(name, bucket.object[i].name, sizeof name);
	assert_int_equal(restore_newest(), VS_ERR_TIER_REFUSED);
	assert_true(back_up());
	expect_all_to_restore();
}

static void an_emptied_place_begins_no_new_series(void **state)
{
	struct backup_schedule s = schedule();

	(void)state;
	assert_true(backup_site_check_access(&site, &s, true));
	objstore_mem_lose(&bucket, "/");
	assert_false(backup_site_check_access(&site, &s, true));
	assert_string_equal(schedule().checks.barred_why, SERIES_ABSENT);
	assert_false(back_up());
	assert_false(back_up());
	assert_string_equal(schedule().error, SERIES_ABSENT);
	assert_int_equal(objstore_mem_bytes(&bucket), 0);
}

static void the_records_of_level_6_are_read(void **state)
{
	struct keyspace *ks = store_keyspace(site.store);
	struct backup_schedule s;
	uint64_t tag = 0x0102030405061000;
	struct key k;

	(void)state;
	key_set(&k, FIXTURE_BYTES(SCHEDULE_2_KEY));
	ok(keyspace_put_from_reserve(ks, &k, FIXTURE_BYTES(SCHEDULE_2_VALUE)));
	s = schedule();
	assert_true(s.is_doubted && s.good_s == 6 && s.keep[BACKUP_WEEKLY] == 4);
	assert_true(s.checks.salt == 1 && s.checks.grants == 2 && s.checks.verified_s == 3);
	assert_true(s.checks.round_s == 4 && s.checks.round_of_s == 5 && s.checks.cursor == 6);
	assert_true(s.checks.barred_node == 7 && !strcmp(s.checks.barred_why, "why"));
	key_set(&k, FIXTURE_BYTES(VOLUME_HEIR_KEY));
	ok(keyspace_put_from_reserve(ks, &k, FIXTURE_BYTES(VOLUME_HEIR_VALUE)));
	ok(volume_heir_follow(ks, &tag));
	assert_int_equal(tag, 0x0a0b0c0d0e0f2000);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(an_interrupted_backup_sends_each_byte_once),
		TEST(a_full_place_keeps_the_last_good_backup),
		TEST(a_rehearsal_finds_damage_and_has_it_replaced),
		TEST(lost_parts_are_noticed_between_rounds),
		TEST(a_backup_builds_on_no_unreadable_part),
		TEST(the_records_of_level_6_are_read),
		TEST(an_emptied_place_begins_no_new_series),
		cmocka_unit_test(the_place_breaks_at_each_request),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
