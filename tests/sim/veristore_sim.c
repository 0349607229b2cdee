/*
 * veristore-sim: run the simulated node (fs_sim.h) or a group of them
 * (group_sim.h) from seeds; a run that fails is repeated without what it does not
 * need, and printed.
 */
#include "tests/sim/fs_sim.h"
#include "tests/sim/group_sim.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

struct fault {
	const char *name;
	uint32_t fault;
};

static const struct fault node_faults[] = {
	{"kill", FS_SIM_KILL},
	{"power", FS_SIM_POWER},
	{"read", FS_SIM_READ},
	{"garble", FS_SIM_GARBLE},
	{"write", FS_SIM_WRITE},
	{"sync", FS_SIM_SYNC},
	{"space", FS_SIM_SPACE},
	{"memory", FS_SIM_MEMORY},
	{"rot", FS_SIM_ROT},
	{"hang", FS_SIM_HANG},
	{"all", FS_SIM_FAULTS},
	{"none", 0},
	{NULL, 0},
};

static const struct fault group_faults[] = {
	{"kill", WEATHER_KILL},
	{"power", WEATHER_POWER},
	{"together", WEATHER_ALL},
	{"cut", WEATHER_CUT},
	{"parts", WEATHER_PARTS},
	{"loss", WEATHER_LOSS},
	{"pause", WEATHER_PAUSE},
	{"clock", WEATHER_CLOCK},
	{"slow", WEATHER_SLOW},
	{"fail", WEATHER_FAIL},
	{"full", WEATHER_FULL},
	{"read", WEATHER_READ},
	{"rot", WEATHER_ROT},
	{"gone", WEATHER_GONE},
	{"admin", WEATHER_ADMIN},
	{"break", WEATHER_BREAK},
	{"memory", WEATHER_MEMORY},
	{"options", WEATHER_OPTIONS},
	{"restore", WEATHER_RESTORE},
	{"scatter", WEATHER_SCATTER},
	{"suspend", WEATHER_SUSPEND},
	{"crawl", WEATHER_CRAWL},
	{"mtu", WEATHER_MTU},
	{"liveness", WEATHER_LIVENESS},
	{"ruin", WEATHER_RUIN},
	{"all", WEATHER_FAULTS},
	{"none", 0},
	{NULL, 0},
};

static const struct fault activities[] = {
	{"snapshots", GROUP_SNAPSHOTS},
	{"backups", GROUP_BACKUPS},
	{"offline", GROUP_OFFLINE},
	{"objects", GROUP_OBJECTS},
	{"damage", GROUP_DAMAGE},
	{"tier", GROUP_TIER},
	{"clients", GROUP_CLIENTS},
	{"volumes", GROUP_VOLUMES},
	{"all", GROUP_ACTIVITIES},
	{"none", 0},
	{NULL, 0},
};

static const char usage[] =
	"usage: veristore-sim [OPTIONS]\n"
	"  --nodes N      1 (the default), or a group: 3, 5, or 0 for either\n"
	"  --seed N       first seed (1)\n"
	"  --seeds N      how many (1)\n"
	"  --jobs N       processes at once (1)\n"
	"  --ticks N      operations of a run (600)\n"
	"  --clients N    users of the file system (drawn from the seed)\n"
	"  --faults LIST  those allowed, with commas, all or none (all), or their sum\n"
	"                 one node: kill power read garble write sync space memory rot hang\n"
	"                 a group: kill power together cut parts loss pause clock slow\n"
	"                 fail full read rot gone admin break memory options restore ruin\n"
	"                 scatter suspend crawl mtu liveness\n"
	"  --with LIST    what else a group may do, likewise (all):\n"
	"                 snapshots backups offline damage tier objects clients volumes\n"
	"  --only LIST    only these operations, as a failing run prints them\n"
	"  --trace        print every operation\n"
	"  --keep         do not make a failing run shorter\n";

struct command {
	uint32_t nodes, jobs, ticks, clients, faults, with;
	uint64_t seed, seeds;
	const uint8_t *skip;
	bool trace, keep;
};

static bool parse_faults(char *list, const struct fault *all, uint32_t *out)
{
	char *end;

	*out = (uint32_t)strtoul(list, &end, 0);
	if (end != list && !*end)
		return true;
	*out = 0;
	for (char *save, *word = strtok_r(list, ",", &save); word;
	     word = strtok_r(NULL, ",", &save)) {
		const struct fault *f = all;

		while (f->name && strcmp(f->name, word) != 0)
			f++;
		if (!f->name)
			return false;
		*out |= f->fault;
	}
	return true;
}

/* "3,7-9": everything else is left out. */
static bool parse_only(const char *list, uint8_t *skip, uint32_t ops)
{
	memset(skip, 1, ops);
	while (*list) {
		char *end;
		unsigned long from = strtoul(list, &end, 10), to = from;

		if (end == list)
			return false;
		if (*end == '-')
			to = strtoul(end + 1, &end, 10);
		for (unsigned long i = from; i <= to && i < ops; i++)
			skip[i] = 0;
		list = *end == ',' ? end + 1 : end;
		if (*end && *end != ',')
			return false;
	}
	return true;
}

static bool run_node(const struct command *c, uint64_t first, uint64_t seeds)
{
	struct fs_sim_options o = {.seed = first,
				   .ops = c->ticks,
				   .clients = c->clients,
				   .faults = c->faults,
				   .skip = c->skip,
				   .trace = c->trace};

	if (c->keep || c->trace) /* the search for failures is silent */
		return fs_sim_apart(&o, seeds, false, NULL, NULL);
	return !fs_sim_seeds(&o, seeds, 5);
}

static bool run_group(const struct command *c, uint64_t first, uint64_t seeds)
{
	struct group_sim_options o = {.seed = first,
				      .nodes = c->nodes,
				      .ops = c->ticks,
				      .users = c->clients,
				      .with = c->with,
				      .faults = c->faults,
				      .skip = c->skip,
				      .trace = c->trace};

	return c->keep ? group_sim_apart(&o, seeds) : !group_sim_seeds(&o, seeds, 5);
}

/* The seeds in as many equal parts as there are jobs. */
static bool run(const struct command *c)
{
	uint64_t part = (c->seeds + c->jobs - 1) / c->jobs;
	bool good = true;
	int status;

	for (uint32_t job = 0; job < c->jobs; job++) {
		uint64_t from = job * part < c->seeds ? job * part : c->seeds;
		uint64_t count = c->seeds - from < part ? c->seeds - from : part;
		bool ok;

		if (c->jobs > 1 && fork())
			continue;
		ok = (c->nodes == 1 ? run_node : run_group)(c, c->seed + from, count);
		fflush(stdout);
		if (c->jobs > 1)
			_exit(ok ? 0 : 1);
		good = ok;
	}
	while (c->jobs > 1 && wait(&status) > 0)
		good = good && WIFEXITED(status) && !WEXITSTATUS(status);
	return good;
}

/* False: usage. */
static bool parse(int argc, char **argv, struct command *c, char **faults, const char **only)
{
	static const struct option options[] = {
		{"seed", 1, NULL, 's'},  {"seeds", 1, NULL, 'n'},   {"jobs", 1, NULL, 'j'},
		{"ticks", 1, NULL, 't'}, {"clients", 1, NULL, 'c'}, {"faults", 1, NULL, 'f'},
		{"only", 1, NULL, 'o'},  {"trace", 0, NULL, 'v'},   {"keep", 0, NULL, 'k'},
		{"nodes", 1, NULL, 'm'}, {"with", 1, NULL, 'w'},    {"help", 0, NULL, 'h'},
		{NULL, 0, NULL, 0},
	};
	int opt;

	while ((opt = getopt_long(argc, argv, "h", options, NULL)) != -1) {
		switch (opt) {
		case 's':
			c->seed = strtoull(optarg, NULL, 0);
			break;
		case 'n':
			c->seeds = strtoull(optarg, NULL, 0);
			break;
		case 'j':
			c->jobs = (uint32_t)strtoul(optarg, NULL, 0);
			break;
		case 't':
			c->ticks = (uint32_t)strtoul(optarg, NULL, 0);
			break;
		case 'c':
			c->clients = (uint32_t)strtoul(optarg, NULL, 0);
			break;
		case 'm':
			c->nodes = (uint32_t)strtoul(optarg, NULL, 0);
			break;
		case 'f':
			*faults = optarg;
			break;
		case 'w':
			if (!parse_faults(optarg, activities, &c->with))
				return false;
			break;
		case 'o':
			*only = optarg;
			break;
		case 'v':
			c->trace = true;
			break;
		case 'k':
			c->keep = true;
			break;
		case 'h':
			fputs(usage, stdout);
			exit(0);
		default:
			return false;
		}
	}
	return optind == argc && c->jobs && c->nodes <= MESH_NODES;
}

int main(int argc, char **argv)
{
	struct command c = {
		.nodes = 1, .seed = 1, .seeds = 1, .jobs = 1, .ticks = 600, .with = GROUP_DEFAULT};
	char all[] = "all", *faults = all;
	const char *only = NULL;
	uint8_t *skip = NULL;
	bool good = parse(argc, argv, &c, &faults, &only);

	good = good && parse_faults(faults, c.nodes == 1 ? node_faults : group_faults, &c.faults);
	if (good && only) {
		skip = calloc(c.ticks + 1, 1);
		good = skip && parse_only(only, skip, c.ticks);
		c.skip = skip;
		c.keep = true;
	}
	if (!good) {
		fputs(usage, stderr);
		free(skip);
		return 2;
	}
	good = run(&c);
	if (good)
		printf("%llu seeds, none failed\n", (unsigned long long)c.seeds);
	free(skip);
	return good ? 0 : 1;
}
