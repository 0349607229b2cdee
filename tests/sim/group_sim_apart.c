/* group_sim_apart: seeds in processes of their own; those that fail are made short (apart.h). */
#include "tests/sim/apart.h"
#include "tests/sim/group_sim.h"

#include "engine/base/assert.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TRIES 100u /* of making a run shorter: each takes some tenths of a second */

static void print_counts(const struct group_sim_counts *c)
{
	printf("hits: %" PRIu64 " lease, %" PRIu64 " attribute, %" PRIu64 " name; %" PRIu64
	       " fences, %" PRIu64 " queued creates, %" PRIu64 " queued changes, %" PRIu64
	       " revocations, %" PRIu64 " excused, %" PRIu64 " unfinished reads, %" PRIu64
	       " recovered files\n",
	       c->kernel.lease_hits, c->kernel.attr_hits, c->kernel.name_hits, c->kernel.fences,
	       c->queued_creates, c->queued_changes, c->revocations, c->excused,
	       c->unfinished_reads, c->recovered_files);
	printf("%" PRIu64 " queued renames, %" PRIu64 " recalled bursts, %" PRIu64
	       " missed bursts\n",
	       c->queued_renames, c->recalled_bursts, c->missed_bursts);
	printf("%" PRIu64 " snapshots, %" PRIu64 " restores, %" PRIu64 " full backups, %" PRIu64
	       " read-only opens, %" PRIu64 " last copies of chunks, %" PRIu64 " heals\n",
	       c->snapshots, c->restores, c->full_backups, c->read_only_opens, c->last_chunk_copies,
	       c->heals);
}

static bool run(const void *arg, uint64_t seed, volatile uint64_t *at)
{
	struct group_sim_options o = *(const struct group_sim_options *)arg;
	struct group_sim_result r;
	bool ok;

	o.seed = seed;
	o.at = at;
	ok = group_sim_run(&o, &r);
	if (!ok)
		printf("%sseed %llu: %s\n", r.last, (unsigned long long)seed, r.why);
	if (o.trace)
		print_counts(&r.counts);
	if (o.trace)
		printf("seed %llu: %u answers, %u unknown, %u crashes, trace %016llx\n",
		       (unsigned long long)seed, r.known, r.unknown, r.crashes,
		       (unsigned long long)r.trace);
	free(r.last);
	return ok;
}

bool group_sim_apart(const struct group_sim_options *o, uint64_t seeds)
{
	return apart(run, o, o->seed, seeds, false, NULL, NULL);
}

static bool fails(const void *arg)
{
	const struct group_sim_options *o = arg;

	return !apart(run, o, o->seed, 1, true, NULL, NULL);
}

/* Set *number to less as long as the run fails. */
static void fewer(const struct group_sim_options *o, uint32_t *number, uint32_t less)
{
	uint32_t was = *number;

	*number = less;
	if (!fails(o))
		*number = was;
}

static void shrink(struct group_sim_options *o, uint8_t *skip)
{
	fewer(o, &o->nodes, 3);
	for (uint32_t users = 1; users < 4 && !o->users; users++)
		fewer(o, &o->users, users);
	for (uint32_t fault = 1; fault < WEATHER_FAULTS; fault <<= 1)
		if (o->faults & fault)
			fewer(o, &o->faults, o->faults & ~fault);
	(void)apart_shrink(skip, o->ops, TRIES, fails, o);
}

static void report(struct group_sim_options o)
{
	uint8_t *skip = calloc(o.ops + 1, 1);

	vs_assert(skip);
	if (o.skip)
		memcpy(skip, o.skip, o.ops);
	o.skip = skip;
	printf("seed %llu fails\n", (unsigned long long)o.seed); /* shrinking can take an hour */
	if (!getenv("VS_KEEP"))
		shrink(&o, skip);
	(void)group_sim_apart(&o, 1);
	printf("again: veristore-sim --nodes %u --seed %llu --ticks %u --clients %u --faults %u "
	       "--with %u --trace --only ",
	       o.nodes, (unsigned long long)o.seed, o.ops, o.users, o.faults, o.with);
	apart_print_only(skip, o.ops);
	free(skip);
}

uint32_t group_sim_seeds(const struct group_sim_options *base, uint64_t seeds, uint32_t most)
{
	struct group_sim_options o = *base;
	uint64_t end = o.seed + seeds, good;
	uint32_t failed = 0;

	while (o.seed < end && failed < most) {
		if (apart(run, &o, o.seed, end - o.seed, !o.trace, &good, NULL))
			break;
		o.seed += good;
		report(o);
		failed++;
		o.seed++;
	}
	return failed;
}
