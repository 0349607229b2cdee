/*
 * Two stores, a and b, on simulated disks, with tiers that a test runs step by step on
 * one faulty object store.  set_up gives a VALUES values that are not uploaded yet.
 *
 * Thread rule: one thread.
 */
#ifndef VS_TEST_TIER_UTIL_H
#define VS_TEST_TIER_UTIL_H

#include "engine/store/store_count.h"
#include "engine/tier/tier_int.h"
#include "tests/lib/env_mem.h"
#include "tests/lib/objstore_mem.h"
#include "tests/lib/rand.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#define VALUE 20000u
#define VALUES 12u /* four packs */
#define GRACE_S 10u
#define PATIENT_MS 60000u
#define NONBLOCK_MS 40u
#define ok(call) assert_int_equal(call, VS_OK)

struct rig {
	struct env_mem *disk;
	struct store *store;
	struct tier *tier;
};

static struct objstore_mem bucket;
static struct rig a, b;
static const struct keyring *keys; /* for the next open_tier */
static uint64_t place;             /* likewise */
static bool compressible;          /* the values are text */
static uint32_t later_len = VALUE; /* of the values after the first VALUES */

static inline bool go_on(void *arg, uint64_t done, uint64_t total)
{
	(void)arg;
	return done <= total;
}

static inline void no_finding(void *arg, const char *text)
{
	(void)arg;
	fail_msg("%s", text);
}

static inline void open_tier(struct rig *r, uint32_t timeout_ms, const struct tier_group *group)
{
	const struct tier_config config = {.address = {.url = "s3://b/p"},
					   .cache_bytes = 1,
					   .pack_bytes = 3 * VALUE,
					   .timeout_ms = timeout_ms,
					   .grace_s = GRACE_S,
					   .place = place,
					   .open = objstore_mem_open,
					   .arg = &bucket,
					   .keys = keys};

	if (r->tier)
		tier_close(r->tier);
	ok(tier_open(r->store, &config, group, &r->tier));
}

static inline void start(struct rig *r, struct env_mem *disk)
{
	const struct store_config config = {.env = env_mem_env(disk),
					    .cache_bytes = 4u << 20,
					    .chunk_bytes = 64u << 10,
					    .segment_bytes = 256u << 10,
					    .create = true};
	struct store_report report;

	*r = (struct rig){.disk = disk};
	ok(store_open(&config, &report, &r->store));
	open_tier(r, PATIENT_MS, NULL);
}

static inline void stop(struct rig *r)
{
	tier_close(r->tier);
	(void)store_close(r->store);
}

static inline void discard(struct rig *r)
{
	if (!r->disk)
		return;
	tier_join(r->tier); /* downloads may still be on their way to the disk */
	ok(store_count(r->store, no_finding, NULL));
	stop(r);
	env_mem_free(r->disk);
	r->disk = NULL;
}

static inline size_t value_of(uint32_t n, struct key *k, uint8_t data[VALUE])
{
	const size_t len = n < VALUES ? VALUE : later_len;
	struct rnd rnd = rnd_of(n);

	key_u64(k, KEY_KV, n);
	rnd_fill(&rnd, data, len);
	for (size_t i = 0; compressible && i < len; i++)
		data[i] = (uint8_t)('a' + data[i] % 4);
	return len;
}

static inline enum vs_err set(struct rig *r, uint32_t n, bool present)
{
	uint8_t data[VALUE];
	struct txn_result result;
	struct key k;
	struct txn t;
	size_t len;
	enum vs_err err;

	len = value_of(n, &k, data);
	txn_init(&t);
	err = object_txn_value(store_keyspace(r->store), &t, &k,
			       present ? bytes_of(data, len) : bytes_of(NULL, 0));
	if (!err && !txn_is_empty(&t))
		err = store_propose(r->store, &t, &result);
	txn_fini(&t);
	return err;
}

/* Wrong bytes fail the test. */
static inline enum vs_err get(struct rig *r, uint32_t n)
{
	uint8_t want[VALUE], got[VALUE];
	struct key k;
	size_t len, want_len = value_of(n, &k, want);
	enum vs_err err;

	err = object_value_get(store_keyspace(r->store), &k, got, VALUE, &len);
	assert_true(err || (len == want_len && !memcmp(want, got, len)));
	return err;
}

static inline void set_all(struct rig *r, bool present)
{
	for (uint32_t n = 0; n < VALUES; n++)
		ok(set(r, n, present));
}

static inline void get_all(struct rig *r)
{
	for (uint32_t n = 0; n < VALUES; n++)
		ok(get(r, n));
}

/* Run so many rounds of the collector; errors are the tier's to recover from. */
static inline void rounds(struct rig *r, uint32_t count)
{
	for (bool more; count--;) {
		env_mem_advance(r->disk, GRACE_S * TIER_NS_PER_S / 2);
		while (!tier_step_bucket(r->tier, &more) && more)
			;
	}
}

static inline enum vs_err evict_one(void *store, struct chunk_id id, const struct chunk_record *c)
{
	uint64_t bytes = 0;

	(void)c;
	return store_evict_chunk(store, id, &bytes);
}

static inline void evict_all(struct rig *r)
{
	downloads_drop(r->tier->downloads);
	if (!tier_walk_chunks(r->tier, (struct chunk_id){0, 0}, evict_one, r->store))
		(void)!store_checkpoint(r->store, NULL);
}

static inline struct tier_status status(struct rig *r)
{
	struct tier_status st;

	tier_status(r->tier, &st);
	return st;
}

static inline uint32_t packs(void)
{
	return objstore_mem_count(&bucket, "/packs/");
}

static inline void upload_and_evict(struct rig *r)
{
	rounds(r, 2);
	evict_all(r);
	assert_int_equal(status(r).remote_bytes, VALUES * VALUE);
}

static inline int set_up(void **state)
{
	(void)state;
	objstore_mem_init(&bucket);
	later_len = VALUE;
	start(&a, env_mem_new(1));
	set_all(&a, true);
	return (int)store_sync(a.store, store_last_index(a.store));
}

static inline int tear_down(void **state)
{
	(void)state;
	discard(&a);
	discard(&b);
	objstore_mem_fini(&bucket);
	return 0;
}

static inline bool drive(void *rig, uint64_t done, uint64_t total)
{
	struct rig *r = rig;
	bool more;

	(void)!tier_step_cache(r->tier, &more);
	rounds(r, 1);
	return done <= total && !env_mem_is_off(r->disk);
}

/* Start b on an image of a's disk, or on a copy of its files. */
static inline void start_copy(struct env_mem *image, bool files)
{
	uint8_t skipped[8000];

	if (files)
		env_mem_mark_copied(image);
	/* The clone has the same random state. */
	env_mem_env(image)->ops->random(env_mem_env(image), skipped, sizeof skipped);
	start(&b, image);
}

static inline void put_record(struct bytes key, struct bytes value)
{
	struct txn txn;
	struct key k;

	key_set(&k, key);
	txn_init(&txn);
	txn_put(&txn, &k, value);
	ok(tier_commit(a.tier, &txn, NULL, NULL));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
