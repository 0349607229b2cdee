#include "tests/bench/bench_standby.h"

#include "tests/bench/bench_machine.h"
#include "tests/bench/bench_mount.h"
#include "tests/bench/bench_nodes.h"
#include "tests/bench/bench_table.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define ROUND_TRIP_US 50000u
#define SAMPLE_MS 100u
#define POLL_MS 10u
#define JOIN_MS 60000u
#define TURN_MS_PER_PUT 0.4 /* of put_count, so that a turn takes 0.4 s on any machine */
#define LAG_TURNS 6u        /* the lag is watched under a load that lasts this many */

enum variant { NO_STANDBY, NEAR, FAR, VARIANTS };
static const char *const labels[VARIANTS] = {"no standby", "standby, 0 ms", "standby, 50 ms"};

static const struct load {
	uint32_t value_bytes;
	unsigned clients;
	struct table_row rate;
} loads[] = {
	{4096, 1, {"put 4 KiB, 1 client", "puts/s", TABLE_MORE, "put"}},
	{256, 64, {"put 256 B, 64 clients", "puts/s", TABLE_MORE, "put"}},
	{4096, 16, {"put 4 KiB, 16 clients", "puts/s", TABLE_MORE, "put"}},
};

#define LOADS (sizeof loads / sizeof *loads)

/* One for each variant.  All run at once, so that their turns can follow each other closely. */
struct site {
	char work[PROC_PATH_MAX], options[OPTIONS_MAX];
	struct network net;
	bool has_network;
	struct nodes nodes;
	struct target standby;
};

struct bench {
	const struct bench_cluster_settings *s;
	struct table *table;
	char work[PROC_PATH_MAX], program[PROC_PATH_MAX];
	struct site site[VARIANTS];
	struct puts puts[LOADS];              /* of one turn */
	double cost[LOADS][TABLE_ROUNDS_MAX]; /* of the link, in percent of the rate without it */
	_Atomic uint64_t lag_ms[LOADS];       /* the greatest that the sampler has seen */
};

static bool fail(const char *what, const char *why)
{
	if (!proc_interrupted())
		fprintf(stderr, "veristore-bench: standby: %s: %s\n", what, why);
	return false;
}

static bool await_standby(struct site *t)
{
	for (unsigned ms = 0; ms < JOIN_MS && !proc_interrupted(); ms += POLL_MS) {
		if (nodes_leader_number(&t->nodes, "node4_has_caught_up") &&
		    !nodes_leader_number(&t->nodes, "node4_lag_bytes"))
			return true;
		proc_sleep_ms(POLL_MS);
	}
	return fail("the standby", "it does not catch up");
}

static bool start_standby(const struct bench *b, struct site *t)
{
	const struct network net = t->net;

	if (!proc_format(t->options, sizeof t->options,
			 "node=4@%s:%u,join=%s:%u,standby,insecure-plaintext%s%s", net.ip[1],
			 NODES_PORT, net.ip[0], NODES_PORT, *b->s->options ? "," : "",
			 b->s->options) ||
	    !target_init(&t->standby, TARGET_VERISTORE, t->work, b->program, t->options))
		return fail("the standby", "its path or its options are too long");
	t->standby.no_mount = true;
	t->standby.netns = net.netns[1];
	return target_up(&t->standby) ? await_standby(t) : fail("the standby", t->standby.why);
}

static bool site_up(struct bench *b, enum variant v)
{
	struct site *t = &b->site[v];
	struct network members;

	if (!proc_format(t->work, sizeof t->work, "%s/%d", b->work, (int)v) || mkdir(t->work, 0700))
		return fail(b->work, strerror(errno));
	t->has_network = network_open(&t->net, v == FAR ? ROUND_TRIP_US : 0);
	if (!t->has_network)
		return fail("the network needs root and /dev/net/tun", strerror(errno));
	members = t->net;
	for (unsigned i = 1; i < NODES; i++) {
		members.netns[i] = t->net.netns[0];
		memcpy(members.ip[i], t->net.ip[0], sizeof members.ip[i]);
	}
	if (!nodes_up_on(&t->nodes, &members, false, t->work, b->program, b->s->options))
		return fail("the members", t->nodes.why);
	return v == NO_STANDBY || start_standby(b, t);
}

static void site_down(struct site *t)
{
	if (!t->has_network)
		return;
	target_kill(&t->standby);
	if (*t->standby.home)
		target_down(&t->standby);
	nodes_down(&t->nodes);
	network_close(&t->net);
}

/* It ends when the standby has the last put, so that the next turn has the machine to itself. */
static bool take_turn(struct bench *b, enum variant v, const struct puts *p,
		      struct puts_result *out)
{
	struct site *t = &b->site[v];

	if (!nodes_puts(&t->nodes, p, out))
		return fail("put", t->nodes.why);
	return v == NO_STANDBY || await_standby(t);
}

static bool size_turn(struct bench *b, size_t l)
{
	struct puts *p = &b->puts[l];
	struct puts_result r = {0};

	*p = (struct puts){loads[l].value_bytes, loads[l].clients, 50 * (uint64_t)loads[l].clients};
	if (!take_turn(b, NEAR, p, &r))
		return false;
	p->count = p->clients + (uint64_t)(r.per_second * TURN_MS_PER_PUT * b->s->put_count / 1000);
	return true;
}

/* Each variant takes each place in turn. */
static bool measure_rates(struct bench *b, size_t l, unsigned round)
{
	struct puts_result r[VARIANTS] = {{0}};

	for (unsigned i = 0; i < VARIANTS; i++) {
		const enum variant v = (round + i) % VARIANTS;

		if (!take_turn(b, v, &b->puts[l], &r[v]))
			return false;
		table_add(b->table, &loads[l].rate, v, r[v].per_second,
			  r[v].cpu_s * 1e6 / (double)b->puts[l].count);
	}
	b->cost[l][round] = 100 * (1 - r[FAR].per_second / r[NEAR].per_second);
	return true;
}

static _Noreturn void sample_lag(struct bench *b, size_t l)
{
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	for (;; proc_sleep_ms(SAMPLE_MS)) {
		const uint64_t ms = nodes_leader_number(&b->site[FAR].nodes, "node4_lag_ms");

		if (ms > b->lag_ms[l])
			b->lag_ms[l] = ms;
	}
}

static bool measure_lag(struct bench *b, size_t l)
{
	const pid_t sampler = fork();
	struct puts p = b->puts[l];
	struct puts_result r;
	bool ok;

	if (sampler < 0)
		return fail("fork", strerror(errno));
	if (!sampler)
		sample_lag(b, l);
	p.count *= LAG_TURNS;
	ok = take_turn(b, FAR, &p, &r);
	proc_stop(sampler, 0);
	return ok;
}

static int compare_costs(const void *a, const void *b)
{
	const double x = *(const double *)a, y = *(const double *)b;

	return (x > y) - (x < y);
}

static void print_results(struct bench *b)
{
	const unsigned rounds = b->s->rounds;

	machine_print(b->work, stdout);
	printf("Standby, %u rounds: three members and a standby on this machine, by the round trip "
	       "between them.  The CPU time is that of the members.\n\n",
	       rounds);
	table_print(b->table, b->s->markdown, stdout);
	puts("\nWhat the round trip of 50 ms costs writers, beyond a standby without one (median "
	     "and "
	     "range of the rounds), and the greatest lag behind it:\n");
	for (size_t l = 0; l < LOADS; l++) {
		double *cost = b->cost[l];

		qsort(cost, rounds, sizeof *cost, compare_costs);
		printf("* %s: cost %.1f %% (%.1f to %.1f), greatest lag %" PRIu64 " ms\n",
		       loads[l].rate.name, (cost[(rounds - 1) / 2] + cost[rounds / 2]) / 2, cost[0],
		       cost[rounds - 1], (uint64_t)b->lag_ms[l]);
	}
}

static bool run(struct bench *b)
{
	const struct bench_cluster_settings *s = b->s;
	bool ok = true;

	for (enum variant v = 0; ok && v < VARIANTS; v++)
		ok = site_up(b, v);
	for (size_t l = 0; ok && l < LOADS; l++)
		ok = size_turn(b, l);
	for (unsigned n = 0; ok && n < s->rounds; n++) {
		if (!s->quiet)
			fprintf(stderr, "veristore-bench: standby, round %u of %u\n", n + 1,
				s->rounds);
		for (size_t l = 0; ok && l < LOADS; l++)
			ok = measure_rates(b, l, n);
	}
	for (size_t l = 0; ok && l < LOADS; l++)
		ok = measure_lag(b, l);
	for (enum variant v = 0; v < VARIANTS; v++)
		site_down(&b->site[v]);
	if (ok)
		print_results(b);
	return ok;
}

bool bench_standby(const struct bench_cluster_settings *s)
{
	/* The sampler is a child process. */
	struct bench *b =
		/* cppcheck-suppress invalidFunctionArg */
		mmap(NULL, sizeof *b, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	char own[PROC_PATH_MAX];
	bool ok;

	if (b == MAP_FAILED)
		return fail("mmap", strerror(errno));
	b->s = s;
	b->table = table_new(labels, VARIANTS);
	ok = b->table && (s->programs || proc_own_dir(own)) &&
	     proc_format(b->program, sizeof b->program, "%s/veristore",
			 s->programs ? s->programs : own) &&
	     bench_work_dir(s->dir, b->work);
	if (ok) {
		ok = run(b);
		proc_remove_tree(b->work);
	} else {
		fail(s->dir, strerror(errno));
	}
	table_free(b->table);
	munmap(b, sizeof *b);
	return ok;
}
