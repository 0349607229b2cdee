/*
 * test_reuse: a transfer into a store that takes over the segments of the old one, with a crash at
 * every change of the disk.  The directory always holds one of the two, and the transfer can be
 * repeated.  F67, F70, F83.
 */
#include "engine/store/install.h"
#include "engine/store/replog_int.h"
#include "engine/store/store_reuse.h"
#include "engine/transfer/transfer.h"
#include "tests/unit/test_replog_util.h"

#define OK(e) assert_int_equal(e, VS_OK)
#define PIECE (128u << 10)
/* Entries up to OLD_LAST bring chunks, the next deletes every other one, and more chunks follow. */
#define OLD_APPLIED 66u
#define OLD_LAST 70u
#define NEW_LAST 90u
#define TIGHT_BYTES (3400u << 10) /* free beside the old store; the new one needs more */

static struct store *sender;
static struct store_pin *pin;

static void fill(uint64_t index, uint8_t data[MEMBER_CHUNK])
{
	struct rnd r = rnd_of(index);

	rnd_fill(&r, data, MEMBER_CHUNK);
}

static bool is_deleted(uint64_t index)
{
	return index <= OLD_LAST + 1 && index % 2;
}

static void write_entry(struct store *s, uint64_t index)
{
	uint8_t data[MEMBER_CHUNK];
	struct key k;
	struct txn t;

	txn_init(&t);
	if (index == OLD_LAST + 1) {
		for (uint64_t i = 1; i <= OLD_LAST; i += 2) {
			key_chunk(&k, i, 0);
			txn_ref(&t, &k, -1);
		}
	} else {
		fill(index, data);
		t.data = bytes_of(data, MEMBER_CHUNK);
		txn_chunk(&t, 0, MEMBER_CHUNK, 1);
	}
	OK(replog_room(s, MEMBER_CHUNK + 4096, 1, true));
	OK(member_entry(s, LOG_TXN, index, 1, bytes_of(t.buf, t.len), t.data));
	txn_fini(&t);
}

static struct store *member_with(struct env_mem *m, uint64_t applied, uint64_t last)
{
	struct store *s = member_open(m, true);

	OK(member_hard(s, 1, 0));
	for (uint64_t i = 1; i <= last; i++) {
		write_entry(s, i);
		if (i <= applied)
			member_apply(s, i);
	}
	OK(replog_sync(s));
	return s;
}

static enum vs_err send_stream(struct transfer_import *im, struct store *old, bool may_drop)
{
	const struct transfer_export_config config = {.base_index = transfer_import_base(im),
						      .keep_tier = true};
	static uint8_t piece[PIECE];
	struct transfer_import_result result;
	struct transfer_export *x;
	enum vs_err err = VS_OK;
	size_t len = PIECE;

	assert_true(config.base_index >= OLD_LAST);
	OK(transfer_export_open(sender, pin, &config, &x));
	while (!err && len == PIECE) {
		OK(transfer_export_read(x, piece, PIECE, &len));
		transfer_import_make_room(im, old, PIECE, may_drop);
		err = transfer_import_write(im, piece, len);
		if (!err)
			transfer_import_save(im);
	}
	transfer_export_close(x);
	return err ? err : transfer_import_finish(im, &result);
}

/* What a node does, from its start to its end. */
static enum vs_err receive(struct env_mem *m, bool may_drop)
{
	const struct replog_hard hard = {.term = 1};
	struct transfer_import_config config = {.cache_bytes = 2u << 20, .hard = &hard};
	struct transfer_import *im = NULL;
	struct store_report report;
	enum vs_err err = member_try(m, true, &report, &config.old);

	if (err)
		return err;
	config.old_index = store_reuse_last_index(config.old);
	config.resume = true;
	err = install_begin(env_mem_env(m), &config.env);
	if (!err && transfer_import_open(&config, &im)) {
		config.resume = false;
		err = install_discard(env_mem_env(m));
		if (!err)
			err = transfer_import_open(&config, &im);
	}
	if (!err)
		err = send_stream(im, config.old, may_drop);
	transfer_import_close(im);
	if (!err)
		err = install_complete_reusing(config.env);
	install_close(config.env);
	(void)!store_close(config.old);
	return err;
}

/* Returns whether the directory holds the new store. */
static bool check(struct env_mem *m, bool may_drop)
{
	uint8_t want[MEMBER_CHUNK], have[MEMBER_CHUNK];
	struct store *s = member_open(m, true);
	const bool is_new = store_last_index(s) == NEW_LAST;
	struct store_scrub_result scrub;

	assert_int_equal(store_last_index(s), is_new ? NEW_LAST : OLD_APPLIED);
	assert_int_equal(store_reuse_last_index(s), is_new ? NEW_LAST : OLD_LAST);
	for (uint64_t i = 1; i <= store_last_index(s); i++) {
		if (is_deleted(i) && (is_new || may_drop))
			continue;
		fill(i, want);
		OK(store_chunk_read_own(s, i, 0, 0, have, MEMBER_CHUNK));
		assert_true(!memcmp(have, want, MEMBER_CHUNK));
	}
	if (is_new) {
		OK(store_scrub(s, NULL, &scrub));
		assert_int_equal(scrub.errors, 0);
	}
	OK(store_close(s));
	return is_new;
}

static struct env_mem *old_disk(bool is_tight)
{
	struct env_mem *m = env_mem_new(2);
	struct env_space disk;

	OK(store_close(member_with(m, OLD_APPLIED, OLD_LAST)));
	OK(env_mem_env(m)->ops->space(env_mem_env(m), &disk));
	if (is_tight)
		env_mem_set_capacity(m, disk.total_bytes - disk.free_bytes + TIGHT_BYTES);
	return m;
}

static void crash_everywhere(bool is_tight)
{
	static const enum env_mem_crash modes[] = {ENV_MEM_LOSE, ENV_MEM_KEEP, ENV_MEM_BLOCKS,
						   ENV_MEM_TORN};
	struct env_mem *old = old_disk(is_tight);
	uint64_t k = 0;

	for (bool off = true; off;) {
		struct env_mem *m = env_mem_clone(old);
		struct store_report report;
		struct store *s;
		bool complete;

		env_mem_fail_at(m, ++k, ENV_MEM_FAIL_POWER);
		complete = !receive(m, is_tight);
		if (!member_try(m, true, &report, &s))
			(void)!store_close(s);
		off = env_mem_is_off(m);
		assert_true(off || complete);
		env_mem_crash(m, modes[k % 4], k);
		if (!check(m, is_tight)) {
			assert_false(complete);
			OK(receive(m, is_tight));
			assert_true(check(m, is_tight));
		}
		env_mem_free(m);
	}
	assert_true(k > 100);
	env_mem_free(old);
}

static void test_power_cut_everywhere_F67_F70(void **state)
{
	(void)state;
	crash_everywhere(false);
}

static void test_power_cut_while_deleted_data_is_dropped_F56(void **state)
{
	(void)state;
	crash_everywhere(true);
}

/* As a standby does. */
static void test_old_store_stays_whole_without_room_F56(void **state)
{
	struct env_mem *m = old_disk(true);

	(void)state;
	assert_int_equal(receive(m, false), VS_ERR_NOSPC);
	assert_false(check(m, false));
	env_mem_free(m);
}

/* A log with that entry would have it repaired.  In the new store, it would need a rebuild. */
static void test_damaged_entry_stays_behind(void **state)
{
	struct env_mem *m = old_disk(false);
	struct store *s = member_open(m, true);
	struct log_segment segment;
	struct replog_slot slot;
	char name[32];

	(void)state;
	assert_true(replog_find(s->replog, OLD_APPLIED + 1, &slot));
	OK(log_segment_get(s->log, slot.segment, &segment));
	OK(store_close(s));
	snprintf(name, sizeof name, "log/%08x", segment.slot);
	assert_true(env_mem_flip(m, name, slot.off + LOG_RECORD_HEADER, 4));
	OK(receive(m, false));
	assert_true(check(m, false));
	env_mem_free(m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_old_store_stays_whole_without_room_F56),
		cmocka_unit_test(test_power_cut_everywhere_F67_F70),
		cmocka_unit_test(test_power_cut_while_deleted_data_is_dropped_F56),
		cmocka_unit_test(test_damaged_entry_stays_behind),
	};
	struct env_mem *m = env_mem_new(1);
	int failed;

	sender = member_with(m, NEW_LAST, NEW_LAST);
	vs_assert(!store_pin(sender, true, &pin));
	failed = cmocka_run_group_tests(tests, NULL, NULL);
	store_unpin(sender, pin);
	vs_assert(!store_close(sender));
	env_mem_free(m);
	return failed;
}
