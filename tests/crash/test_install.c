/*
 * test_install: a new store takes the place of the old one, with the power cut
 * at every change of the disk.  The directory always holds one of the two, whole;
 * the new one as soon as install_complete returned.  F67, F70.
 */
#include "engine/base/env_overlay.h"
#include "engine/store/install.h"
#include "tests/unit/test_replog_util.h"

static struct env *place_in(struct env_mem *m)
{
	struct env *place = NULL;

	return install_discard(env_mem_env(m)) || install_begin(env_mem_env(m), &place) ? NULL
											: place;
}

static enum vs_err put_one(struct store *s, const char *value)
{
	struct txn_result res;
	struct key k;
	struct txn t;
	enum vs_err err;

	key_text(&k, KEY_KV, bytes_of("who", 3));
	txn_init(&t);
	txn_put(&t, &k, bytes_of(value, strlen(value)));
	err = store_propose(s, &t, &res);
	txn_fini(&t);
	return err;
}

/* Make the new store in its place; *complete: it counts. */
static void make_new(struct env_mem *m, bool *complete)
{
	struct env *place = place_in(m);
	struct store_config c = {.env = place,
				 .cache_bytes = 2u << 20,
				 .chunk_bytes = MEMBER_CHUNK,
				 .segment_bytes = 512u << 10,
				 .create = true};
	struct store_report report;
	struct store *s;
	enum vs_err err, e;

	*complete = false;
	if (!place)
		return;
	err = store_open(&c, &report, &s);
	if (!err) {
		err = put_one(s, "new");
		e = store_close(s);
		err = err ? err : e;
	}
	if (!err)
		*complete = install_complete(place) == VS_OK;
	install_close(place);
}

/* "old" or "new", as the store in the directory says; NULL: it does not open. */
static const char *who(struct env_mem *m, char buf[16])
{
	struct store_report report;
	struct store *s;
	struct key k;
	size_t len = 0;
	enum vs_err err = member_try(m, false, &report, &s);

	if (err) {
		if (!env_mem_is_off(m))
			print_error("open: %s\n", report.text);
		return NULL;
	}
	key_text(&k, KEY_KV, bytes_of("who", 3));
	err = store_get(s, &k, buf, 15, &len);
	buf[err ? 0 : len] = 0;
	(void)!store_close(s);
	return buf;
}

static struct env_mem *with_old(uint64_t seed)
{
	struct env_mem *m = env_mem_new(seed);
	struct store *s = member_open(m, false);

	assert_int_equal(put_one(s, "old"), VS_OK);
	assert_int_equal(store_close(s), VS_OK);
	return m;
}

/* A crash at the k-th change, then one during the start that follows it. */
static void test_power_cut_everywhere_F67_F70(void **state)
{
	static const enum env_mem_crash modes[] = {ENV_MEM_LOSE, ENV_MEM_KEEP, ENV_MEM_BLOCKS,
						   ENV_MEM_TORN};
	struct env_mem *old = with_old(1);
	uint64_t k = 0;
	bool off = true;

	(void)state;
	while (off) {
		struct env_mem *m = env_mem_clone(old);
		char buf[16];
		const char *name;
		bool complete;

		env_mem_fail_at(m, ++k, ENV_MEM_FAIL_POWER);
		make_new(m, &complete);
		name = who(m, buf);
		off = env_mem_is_off(m);
		for (uint64_t again = 1; again < 4; again++) {
			env_mem_crash(m, modes[(k + again) % 4], k);
			env_mem_fail_at(m, again * 7 + k % 7, ENV_MEM_FAIL_POWER);
			name = who(m, buf);
			if (name && complete)
				assert_string_equal(name, "new");
		}
		env_mem_crash(m, ENV_MEM_LOSE, k);
		name = who(m, buf);
		if (!name)
			fail_msg("power cut at %llu: no store", (unsigned long long)k);
		assert_true(!strcmp(name, "new") || (!complete && !strcmp(name, "old")));
		env_mem_free(m);
	}
	assert_true(k > 50);
	env_mem_free(old);
}

/* kill -9 leaves a mark unsynced.  The next start acts on it, and then the power fails. */
static void test_kill_then_power_cut_F66(void **state)
{
	struct env_mem *old = with_old(4);
	bool killed = true;

	(void)state;
	for (uint64_t k = 1; killed; k++) {
		struct env_mem *first = env_mem_clone(old);
		bool complete, switching;
		char buf[16];

		env_mem_fail_at(first, k, ENV_MEM_FAIL_POWER);
		make_new(first, &complete);
		(void)who(first, buf);
		killed = env_mem_is_off(first);
		env_mem_kill(first);
		switching = install_pending(env_mem_env(first));
		for (uint64_t cut = 1; switching && cut <= 16; cut++) {
			struct env_mem *m = env_mem_clone(first);

			env_mem_fail_at(m, cut, ENV_MEM_FAIL_POWER);
			(void)who(m, buf);
			env_mem_crash(m, ENV_MEM_LOSE, k);
			if (!who(m, buf) ||
			    (strcmp(buf, "new") != 0 && (complete || strcmp(buf, "old") != 0)))
				fail_msg("kill at %llu, power cut at %llu: the store is lost",
					 (unsigned long long)k, (unsigned long long)cut);
			env_mem_free(m);
		}
		env_mem_free(first);
	}
	env_mem_free(old);
}

/* An attempt that was given up leaves no trace in the next one, nor in the store. */
static void test_again(void **state)
{
	struct env_mem *m = with_old(2);
	struct store_space before, after;
	struct env *place;
	char buf[16];
	bool complete;

	(void)state;
	struct store *s = member_open(m, false);

	assert_int_equal(store_space(s, &before), VS_OK);
	make_new(m, &complete);
	assert_true(complete);
	place = place_in(m); /* thinks better of it */
	assert_non_null(place);
	assert_false(install_pending(env_mem_env(m)));
	/* the old store's names are none of the place, its room is */
	assert_int_equal(place->ops->rename(place, "tree", "bush"), VS_ERR_NOENT);
	assert_int_equal(place->ops->space(place, &(struct env_space){0}), VS_OK);
	install_close(place);
	assert_int_equal(store_space(s, &after), VS_OK);
	assert_int_equal(before.avail_bytes, after.avail_bytes);
	assert_int_equal(store_close(s), VS_OK);
	assert_string_equal(who(m, buf), "old");
	make_new(m, &complete);
	assert_true(complete);
	assert_string_equal(who(m, buf), "new");
	assert_string_equal(who(m, buf), "new");
	env_mem_free(m);
}

/* The old store must not go on because the mark could not be opened: it would be replaced later. */
static void test_mark_cannot_be_read(void **state)
{
	(void)state;
	for (uint64_t k = 1; k < 12; k++) {
		struct env_mem *m = with_old(3);
		struct store_report report;
		struct store *s;
		bool complete;
		char buf[16];

		make_new(m, &complete);
		env_mem_fail_mask(m, ENV_MEM_LOOK);
		env_mem_fail_at(m, k, ENV_MEM_FAIL_ONCE);
		assert_int_not_equal(member_try(m, false, &report, &s), VS_OK);
		assert_string_equal(who(m, buf), "new");
		env_mem_free(m);
	}
}

/* Commands that only read cannot make the switch. */
static void test_read_only_names_the_cure(void **state)
{
	struct env_mem *m = with_old(3);
	struct store_config config = {.cache_bytes = 8u << 20};
	struct store_report report;
	struct store *s;
	bool complete;
	char buf[16];

	(void)state;
	make_new(m, &complete);
	assert_int_equal(env_overlay_open(env_mem_env(m), &config.env), VS_OK);
	assert_int_equal(store_open(&config, &report, &s), VS_ERR_NOTSUP);
	env_overlay_close(config.env);
	assert_non_null(strstr(report.text, "start the node once"));
	assert_string_equal(who(m, buf), "new");
	env_mem_free(m);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_power_cut_everywhere_F67_F70),
		cmocka_unit_test(test_kill_then_power_cut_F66),
		cmocka_unit_test(test_again),
		cmocka_unit_test(test_read_only_names_the_cure),
		cmocka_unit_test(test_mark_cannot_be_read),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
