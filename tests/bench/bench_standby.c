#include "tests/bench/bench_standby.h"

#include "tests/bench/bench_machine.h"
#include "tests/bench/bench_mount.h"
#include "tests/bench/bench_nodes.h"
#include "tests/bench/bench_table.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#define ROUND_TRIP_US 50000u
#define SAMPLE_MS 200u
#define JOIN_MS 60000u

enum variant { NO_STANDBY, NEAR, FAR, VARIANTS };
static const char *const labels[VARIANTS] = {"no standby", "standby, 0 ms", "standby, 50 ms"};

static const struct load {
	uint32_t value_bytes;
	unsigned clients, count_factor; /* times put_count */
	struct table_row rate, lag;
} loads[] = {
	{4096,
	 1,
	 4,
	 {"put 4 KiB, 1 client", "puts/s", TABLE_MORE, "put"},
	 {"  greatest lag, 4 KiB, 1 client", "ms", TABLE_FIGURE, NULL}},
	{256,
	 64,
	 64,
	 {"put 256 B, 64 clients", "puts/s", TABLE_MORE, "put"},
	 {"  greatest lag, 256 B, 64 clients", "ms", TABLE_FIGURE, NULL}},
	{4096,
	 16,
	 16,
	 {"put 4 KiB, 16 clients", "puts/s", TABLE_MORE, "put"},
	 {"  greatest lag, 4 KiB, 16 clients", "ms", TABLE_FIGURE, NULL}},
};

#define LOADS_END (loads + sizeof loads / sizeof *loads)

struct bench {
	const struct bench_cluster_settings *s;
	struct table *table;
	char work[PROC_PATH_MAX], program[PROC_PATH_MAX], options[OPTIONS_MAX];
	struct nodes nodes;
	struct target standby;
	_Atomic uint64_t lag_ms; /* the greatest that the sampler has seen */
};

static bool fail(const char *what, const char *why)
{
	if (!proc_interrupted())
		fprintf(stderr, "veristore-bench: standby: %s: %s\n", what, why);
	return false;
}

static bool await_standby(struct bench *b)
{
	for (unsigned ms = 0; ms < JOIN_MS && !proc_interrupted(); ms += SAMPLE_MS) {
		if (nodes_leader_number(&b->nodes, "node4_has_caught_up") &&
		    !nodes_leader_number(&b->nodes, "node4_lag_bytes"))
			return true;
		proc_sleep_ms(SAMPLE_MS);
	}
	return fail("the standby", "it does not catch up");
}

static bool start_standby(struct bench *b, const struct network *net)
{
	if (!proc_format(b->options, sizeof b->options,
			 "node=4@%s:%u,join=%s:%u,standby,insecure-plaintext%s%s", net->ip[1],
			 NODES_PORT, net->ip[0], NODES_PORT, *b->s->options ? "," : "",
			 b->s->options) ||
	    !target_init(&b->standby, TARGET_VERISTORE, b->work, b->program, b->options))
		return fail("the standby", "its path or its options are too long");
	b->standby.no_mount = true;
	b->standby.netns = net->netns[1];
	return target_up(&b->standby) || fail("the standby", b->standby.why);
}

/* It runs in every variant, so that asking for the status costs them all the same. */
static _Noreturn void sample_lag(struct bench *b)
{
	prctl(PR_SET_PDEATHSIG, SIGKILL);
	for (;; proc_sleep_ms(SAMPLE_MS)) {
		const uint64_t ms = nodes_leader_number(&b->nodes, "node4_lag_ms");

		if (ms > b->lag_ms)
			b->lag_ms = ms;
	}
}

/* The lag is watched until the standby has the last put. */
static bool measure(struct bench *b, const struct load *l, enum variant v)
{
	const struct puts p = {l->value_bytes, l->clients, l->count_factor * b->s->put_count};
	struct puts_result r;
	pid_t sampler;
	bool ok;

	b->lag_ms = 0;
	sampler = fork();
	if (sampler < 0)
		return fail("fork", strerror(errno));
	if (!sampler)
		sample_lag(b);
	ok = (nodes_puts(&b->nodes, &p, &r) || fail(l->rate.name, b->nodes.why)) &&
	     (v == NO_STANDBY || await_standby(b));
	proc_stop(sampler, 0);
	if (!ok)
		return false;
	table_add(b->table, &l->rate, v, r.per_second, r.cpu_s * 1e6 / (double)p.count);
	if (v != NO_STANDBY)
		table_add(b->table, &l->lag, v, (double)b->lag_ms, -1);
	return true;
}

static bool take_turn(struct bench *b, enum variant v)
{
	struct network net, site;
	bool ok;

	if (!network_open(&net, v == FAR ? ROUND_TRIP_US : 0))
		return fail("the network needs root and /dev/net/tun", strerror(errno));
	site = net;
	for (unsigned i = 1; i < NODES; i++) {
		site.netns[i] = net.netns[0];
		memcpy(site.ip[i], net.ip[0], sizeof site.ip[i]);
	}
	sync();
	ok = (nodes_up_on(&b->nodes, &site, false, b->work, b->program, b->s->options) ||
	      fail("the members", b->nodes.why)) &&
	     (v == NO_STANDBY || (start_standby(b, &net) && await_standby(b)));
	for (const struct load *l = loads; ok && l < LOADS_END; l++)
		ok = measure(b, l, v);
	target_kill(&b->standby);
	if (*b->standby.home)
		target_down(&b->standby);
	nodes_down(&b->nodes);
	network_close(&net);
	return ok;
}

static bool run(struct bench *b)
{
	const struct bench_cluster_settings *s = b->s;
	bool ok = true;

	for (const struct load *l = loads; l < LOADS_END; l++) {
		table_add_row(b->table, &l->rate);
		table_add_row(b->table, &l->lag);
	}
	for (unsigned n = 0; ok && n < s->rounds; n++) {
		if (!s->quiet)
			fprintf(stderr, "veristore-bench: standby, round %u of %u\n", n + 1,
				s->rounds);
		/* Each variant takes each place in turn. */
		for (unsigned i = 0; ok && i < VARIANTS; i++)
			ok = take_turn(b, (n + i) % VARIANTS);
	}
	if (!ok)
		return false;
	machine_print(b->work, stdout);
	printf("Standby, %u rounds: three members and a standby on this machine, by the round trip "
	       "between them.  The CPU time is that of the members.\n\n",
	       s->rounds);
	table_print(b->table, s->markdown, stdout);
	return true;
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
