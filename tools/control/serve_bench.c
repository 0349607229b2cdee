/*
 * BENCH of the key-value shell: puts by several clients (threads) in the
 * daemon, so that the store is measured and not the socket.  Its keys begin with
 * PREFIX and are removed at the end; what a crash left goes at the next one.
 */
#include "engine/base/assert.h"
#include "engine/base/clock.h"
#include "engine/base/hist.h"
#include "tools/control/serve_kv.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#define PREFIX "\0bench\0"
#define PREFIX_LEN (sizeof PREFIX - 1)
#define DELETE_STEP 64u

struct bench {
	struct replica *replica;
	struct store *store;
	uint64_t count, batch;
	uint8_t *value;
	size_t value_len;
	const struct vs_progress *progress;
	_Atomic uint64_t next, done;
	_Atomic uint64_t ended_ns; /* when the last client did */
	atomic_int err;            /* the first (enum vs_err) */
	atomic_bool stop;          /* told to, or a client failed */
	struct hist hist;
};

static void failed(struct bench *b, enum vs_err err)
{
	int none = VS_OK;

	if (!err)
		return;
	atomic_compare_exchange_strong(&b->err, &none, (int)err);
	atomic_store(&b->stop, true);
}

static void *client(void *arg)
{
	struct bench *b = arg;
	uint64_t i, index = 0, unsynced = 0;
	uint8_t key[PREFIX_LEN + 8] = PREFIX;

	while (!atomic_load(&b->stop) && (i = atomic_fetch_add(&b->next, 1)) < b->count) {
		uint64_t began = clock_mono_ns();
		enum vs_err err;

		put_be64(key + PREFIX_LEN, i);
		err = serve_kv_change(b->replica, bytes_of(key, sizeof key),
				      bytes_of(b->value, b->value_len), &index);
		if (!err && ++unsynced == b->batch) {
			err = replica_sync(b->replica, index);
			unsynced = 0;
		}
		failed(b, err);
		hist_add(&b->hist, clock_mono_ns() - began);
		atomic_fetch_add(&b->done, 1);
	}
	if (unsynced)
		failed(b, replica_sync(b->replica, index));
	atomic_store(&b->ended_ns, clock_mono_ns());
	return NULL;
}

static void run_clients(struct bench *b, unsigned clients)
{
	pthread_t t[KV_CLIENTS_MAX];
	unsigned n = 0;

	while (n < clients && !pthread_create(&t[n], NULL, client, b))
		n++;
	if (n < clients)
		failed(b, VS_ERR_NOMEM);
	while (atomic_load(&b->done) < b->count && !atomic_load(&b->stop)) {
		struct timespec pause = {0, 10000000};

		if (!b->progress->step(b->progress->arg, atomic_load(&b->done), b->count))
			failed(b, VS_ERR_INTR);
		nanosleep(&pause, NULL);
	}
	while (n)
		vs_assert(!pthread_join(t[--n], NULL));
}

struct found {
	struct key key[DELETE_STEP];
	uint32_t count;
};

static bool take(void *arg, struct bytes key, struct bytes value)
{
	struct found *f = arg;

	(void)value;
	memcpy(f->key[f->count].b, key.p, key.len);
	f->key[f->count++].len = (uint16_t)key.len;
	return f->count < DELETE_STEP;
}

/* Remove every key of a benchmark, some in each transaction. */
static enum vs_err VS_MUST_USE clean(struct bench *b)
{
	struct txn_result res;
	struct found f;
	struct key prefix;
	struct txn t;
	enum vs_err err;

	key_text(&prefix, KEY_KV, bytes_of(PREFIX, PREFIX_LEN));
	txn_init(&t);
	do {
		f.count = 0;
		txn_reset(&t);
		t.use_reserve = true;
		err = store_scan(b->store, NULL, &prefix, &prefix, take, &f);
		for (uint32_t i = 0; i < f.count && !err; i++)
			err = object_txn_value(store_keyspace(b->store), &t, &f.key[i],
					       bytes_of(NULL, 0));
		if (!err && f.count)
			err = replica_propose(b->replica, &t, &res);
	} while (!err && f.count);
	txn_fini(&t);
	return err;
}

/* Clean when anybody is told the outcome: a benchmark must leave nothing. */
static enum vs_err VS_MUST_USE measure(struct bench *b, unsigned clients, struct writer *w)
{
	struct store_stats before, after;
	uint64_t began, ns;
	enum vs_err err = clean(b), clean_err;

	if (err)
		return err;
	store_stats(b->store, &before);
	b->ended_ns = began = clock_mono_ns();
	run_clients(b, clients);
	ns = b->ended_ns - began;
	store_stats(b->store, &after);
	clean_err = clean(b);
	err = (enum vs_err)atomic_load(&b->err);
	admin_put_number(w, "ops", b->count);
	admin_put_number(w, "clients", clients);
	admin_put_number(w, "duration_ns", ns);
	admin_put_number(w, "ops_per_second",
			 (uint64_t)((double)b->count * 1e9 / (double)(ns ? ns : 1)));
	admin_put_number(w, "p50_ns", hist_quantile(&b->hist, 500));
	admin_put_number(w, "p99_ns", hist_quantile(&b->hist, 990));
	admin_put_number(w, "max_ns", atomic_load(&b->hist.max));
	admin_put_number(w, "fsyncs", after.log.syncs - before.log.syncs);
	return err ? err : clean_err;
}

static uint64_t number(struct bytes request, const char *name)
{
	struct admin_field f;

	return admin_find(request, name, ADMIN_NUMBER, &f) ? 0 : f.number;
}

enum vs_err serve_kv_bench(void *arg, struct bytes request, const struct vs_progress *progress,
			   struct writer *w, char *why)
{
	const struct admin_commands *c = arg;
	uint64_t clients = number(request, "clients");
	struct bench *b;
	enum vs_err err;

	b = calloc(1, sizeof *b);
	if (!b)
		return VS_ERR_NOMEM;
	b->replica = c->replica;
	b->store = c->store;
	b->progress = progress;
	b->count = number(request, "count");
	b->batch = number(request, "batch");
	b->value_len = number(request, "value_bytes");
	if (!b->count || b->count > KV_BENCH_MAX || !b->batch ||
	    b->value_len > KV_BENCH_VALUE_MAX || !clients || clients > KV_CLIENTS_MAX) {
		snprintf(why, ADMIN_WHY_MAX,
			 "BENCH takes 1 to %u puts of at most %u bytes by 1 to %u clients",
			 KV_BENCH_MAX, KV_BENCH_VALUE_MAX, KV_CLIENTS_MAX);
		free(b);
		return VS_ERR_INVAL;
	}
	b->value = malloc(b->value_len + 1);
	if (b->value) {
		memset(b->value, 'v', b->value_len + 1);
		err = measure(b, (unsigned)clients, w);
	} else {
		err = VS_ERR_NOMEM;
	}
	free(b->value);
	free(b);
	return err;
}
