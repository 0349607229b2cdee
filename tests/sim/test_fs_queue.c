/*
 * test_fs_queue: random transactions in a queue (fs/record/queue.h), and the same ones in a store.
 *
 * Each of three copies of the keys has a prefix of its own.
 */
#include "fs/record/delegation_int.h"
#include "fs/record/queue.h"
#include "tests/lib/rand.h"
#include "tests/sim/client_group.h"

enum { KEYS_MAX = 100, TXNS_MAX = 60, ITEMS_MAX = 4, FIELDS = 7, SEEDS = 400 };
enum copy { DIRECT, QUEUED, REPLAYED };

struct run {
	struct keyspace *store;
	struct queue *queue;
	uint64_t seed;
	uint32_t keys; /* one more is only ever required to be absent, as a prefix */
	uint32_t count;
	struct txn replay[TXNS_MAX];
};

static struct key key_of(const struct run *r, enum copy copy, uint64_t n)
{
	struct key k;

	key_u64_u64(&k, KEY_KV, 4 * r->seed + copy, n);
	return k;
}

static enum vs_err propose(struct keyspace *store, const struct txn *t)
{
	return keyspace_propose(store, t, &(struct txn_result){0});
}

static void add_put(struct txn *t, const struct key *k, struct rnd *rnd)
{
	uint8_t value[8 * FIELDS] = {(uint8_t)rnd_below(rnd, 3)};

	txn_put(t, k, bytes_of(value, sizeof value));
}

/* Conditions hold as a rule.  Each key occurs once. */
static void add_item(const struct run *r, struct txn *t, enum copy copy, uint64_t n,
		     struct rnd *rnd)
{
	const struct key k = key_of(r, copy, n), direct = key_of(r, DIRECT, n);
	const struct key spare = key_of(r, copy, r->keys);
	const uint16_t off = (uint16_t)(8 * rnd_below(rnd, FIELDS));
	const int64_t number = (int64_t)rnd_below(rnd, 7) - 3;
	struct key_pair pair = {.len = 0};
	const bool is_present = !keyspace_find(r->store, &direct, &pair) != rnd_chance(rnd, 1, 20);
	const uint64_t condition = rnd_below(rnd, 5), change = rnd_below(rnd, 6);

	if (condition == 0)
		txn_if_empty(t, &spare);
	else if (condition <= 2 && !is_present)
		txn_if_absent(t, &k);
	else if (condition == 1)
		txn_if_present(t, &k);
	else if (condition == 2)
		txn_if_value(t, &k, pair_value(&pair));
	if (change == 0)
		txn_del(t, &k);
	else if (change == 1 || (change < 5 && !is_present))
		add_put(t, &k, rnd);
	else if (change < 5)
		(change == 2 ? txn_max : txn_add)(t, &k, off, number);
}

static void build(const struct run *r, struct txn *t, enum copy copy, uint64_t seed)
{
	struct rnd rnd = rnd_of(seed);
	const uint64_t first = rnd_below(&rnd, r->keys);
	const struct key own = key_of(r, copy, KEYS_MAX + 1);

	txn_init(t);
	for (uint64_t n = rnd_between(&rnd, 1, ITEMS_MAX); n--;)
		add_item(r, t, copy, (first + n) % r->keys, &rnd);
	add_put(t, &own, &rnd); /* a transaction has a change */
}

struct digest {
	uint64_t hash, left;
};

static bool add_pair(void *arg, struct bytes key, struct bytes value)
{
	struct digest *d = arg;

	assert_true(d->left);
	d->hash = d->hash * 31 + get_be64((const uint8_t *)key.p + 9);
	d->hash = d->hash * 31 + checksum_xxh3(value.p, value.len);
	return --d->left;
}

/* Of at most so many pairs, from key `first` on. */
static uint64_t digest_of(const struct run *r, enum copy copy, uint64_t first, uint64_t most)
{
	const struct key from = key_of(r, copy, first);
	struct digest d = {.left = most};
	struct key prefix;

	key_u64(&prefix, KEY_KV, key_id(key_bytes(&from)));
	OK(copy == QUEUED ? queue_scan(r->queue, &prefix, &from, add_pair, &d)
			  : keyspace_scan(r->store, &prefix, &from, add_pair, &d));
	return d.hash;
}

static void change_behind_the_queue(const struct run *r, enum copy from, uint64_t n, uint64_t seed)
{
	struct txn t;

	txn_init(&t);
	for (enum copy copy = from; copy <= REPLAYED; copy++) {
		const struct key k = key_of(r, copy, n);
		struct rnd rnd = rnd_of(seed);

		if (rnd_chance(&rnd, 1, 3))
			txn_del(&t, &k);
		else
			add_put(&t, &k, &rnd);
	}
	OK(propose(r->store, &t));
	txn_fini(&t);
}

/* False: the batch is full. */
static bool add_txn(struct run *r, struct rnd *rnd)
{
	const uint64_t seed = rnd_next(rnd), first = rnd_below(rnd, r->keys);
	const uint64_t most = rnd_between(rnd, 1, 2 * (uint64_t)r->keys);
	struct txn direct, queued;
	enum vs_err err;

	build(r, &direct, DIRECT, seed);
	build(r, &queued, QUEUED, seed);
	build(r, &r->replay[r->count], REPLAYED, seed);
	err = queue_add(r->queue, &queued, NULL, &(struct queue_ticket){0});
	if (err != VS_ERR_BUSY)
		assert_int_equal(propose(r->store, &direct), err);
	if (err)
		txn_fini(&r->replay[r->count]);
	r->count += !err;
	txn_fini(&direct);
	txn_fini(&queued);
	assert_int_equal(digest_of(r, QUEUED, first, most), digest_of(r, DIRECT, first, most));
	return err != VS_ERR_BUSY;
}

/* Returns whether the queue was lost. */
static bool run_seed(struct run *r)
{
	struct rnd rnd = rnd_of(r->seed);
	const bool is_disturbed = r->seed % 4 < 2;
	enum vs_err err, replayed = VS_OK;

	r->keys = r->seed % 2 ? ITEMS_MAX : KEYS_MAX;
	r->count = 0;
	for (uint32_t n = 0; n < r->keys; n++)
		change_behind_the_queue(r, DIRECT, n, rnd_next(&rnd));
	for (uint64_t n = rnd_between(&rnd, 1, r->keys == KEYS_MAX ? TXNS_MAX : 8);
	     n && add_txn(r, &rnd); n--)
		;
	if (is_disturbed)
		change_behind_the_queue(r, QUEUED, rnd_below(&rnd, r->keys + 1), rnd_next(&rnd));
	err = queue_await(r->queue, queue_end(r->queue));
	for (uint32_t n = 0; n < r->count; txn_fini(&r->replay[n++]))
		replayed = replayed ? replayed : propose(r->store, &r->replay[n]);
	if (err && is_disturbed) {
		assert_int_equal(err, VS_ERR_LOST);
		return true;
	}
	OK(err);
	OK(replayed);
	assert_int_equal(digest_of(r, QUEUED, 0, UINT64_MAX),
			 digest_of(r, REPLAYED, 0, UINT64_MAX));
	return false;
}

static void a_batch_does_what_its_transactions_would(void **state)
{
	static struct run r;
	uint32_t losses = 0;
	struct group g;

	(void)state;
	begin_with(&g, 1, false);
	r.store = replica_keyspace(g.fs[1]->replica);
	r.queue = queue_new(g.fs[1]);
	assert_non_null(r.queue);
	for (r.seed = 1; r.seed <= SEEDS; r.seed++)
		losses += run_seed(&r);
	assert_in_range(losses, SEEDS / 20, SEEDS / 2 - SEEDS / 20);
	queue_free(r.queue);
	mesh_free(g.m);
}

static void the_table_of_delegations_is_a_set(void **state)
{
	static struct delegations all;
	static bool has[3 * DELEGATED_MAX];
	struct rnd rnd = rnd_of(1);
	uint32_t count = 0, refusals = 0;

	(void)state;
	for (uint32_t n = 0; n < 200000; n++) {
		const uint64_t at = rnd_below(&rnd, sizeof has), id = 1 + at * at;
		const struct delegation *d = hash_find(&all.table, id);

		assert_int_equal(d ? d->link.key : 0, has[at] ? id : 0);
		if (rnd_chance(&rnd, 1, 2)) {
			delegated_remove(&all, id);
			count -= has[at];
			has[at] = false;
		} else if (has[at] || count == DELEGATED_MAX) {
			assert_null(delegated_add(&all, id));
			refusals += !has[at];
		} else {
			assert_non_null(delegated_add(&all, id));
			has[at] = true;
			count++;
		}
		assert_int_equal(all.table.count, count);
	}
	assert_int_not_equal(refusals, 0);
	hash_fini(&all.table);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_batch_does_what_its_transactions_would),
		cmocka_unit_test(the_table_of_delegations_is_a_set),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
