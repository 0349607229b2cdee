/* veristore-bench: command line and choice of benchmark suites. */
#include "tests/bench/bench_cluster.h"
#include "tests/bench/bench_engine.h"
#include "tests/bench/bench_everyday.h"
#include "tests/bench/bench_full.h"
#include "tests/bench/bench_growth.h"
#include "tests/bench/bench_mount.h"
#include "tests/bench/bench_proc.h"
#include "tests/bench/bench_standby.h"
#include "tests/bench/bench_table.h"
#include "tests/bench/bench_volumes.h"
#include "tools/common/units.h"
#include "tools/common/version.h"

#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MIB ((uint64_t)1 << 20)
#define SIZE_MIN (1u << 20)
#define SIZE_MAX_BYTES ((uint64_t)1 << 40)
#define COUNT_MIN 100u
#define COUNT_MAX 10000000u
#define DELAY_MS_MAX 50
#define WORD_MAX 64u

enum {
	OPT_QUICK = 256,
	OPT_BIG,
	OPT_MARKDOWN,
	OPT_SIZE,
	OPT_FILES,
	OPT_DELAY,
	OPT_ONLY,
	OPT_VARIANTS,
	OPT_PROGRAMS,
	OPT_DRIVER
};

static const struct option options[] = {
	{"rounds", required_argument, NULL, 'n'},
	{"quick", no_argument, NULL, OPT_QUICK},
	{"big", no_argument, NULL, OPT_BIG},
	{"markdown", no_argument, NULL, OPT_MARKDOWN},
	{"size", required_argument, NULL, OPT_SIZE},
	{"files", required_argument, NULL, OPT_FILES},
	{"delay", required_argument, NULL, OPT_DELAY},
	{"only", required_argument, NULL, OPT_ONLY},
	{"variants", required_argument, NULL, OPT_VARIANTS},
	{"programs", required_argument, NULL, OPT_PROGRAMS},
	{"driver", required_argument, NULL, OPT_DRIVER},
	{"options", required_argument, NULL, 'o'},
	{"quiet", no_argument, NULL, 'q'},
	{"help", no_argument, NULL, 'h'},
	{"version", no_argument, NULL, 'V'},
	{NULL, 0, NULL, 0},
};

struct arguments {
	const struct suite *suite; /* NULL: all */
	struct bench_settings m;
	struct bench_engine_settings e;
	struct bench_cluster_settings c;
	struct bench_everyday_settings everyday;
};

static bool run_engine(const struct arguments *a)
{
	return bench_engine(&a->e);
}

static bool run_mount(const struct arguments *a)
{
	return bench_mount(&a->m);
}

static bool run_cluster(const struct arguments *a)
{
	return bench_cluster(&a->c);
}

static bool run_standby(const struct arguments *a)
{
	return bench_standby(&a->c);
}

static const char *standby_group(size_t i, const char **what)
{
	*what = "puts beside a standby, and its lag";
	return i ? NULL : "standby";
}

static bool run_everyday(const struct arguments *a)
{
	return bench_everyday(&a->m, &a->everyday);
}

static bool run_growth(const struct arguments *a)
{
	return bench_growth(&a->m);
}

static bool run_volumes(const struct arguments *a)
{
	return bench_volumes(&a->m);
}

static bool run_full(const struct arguments *a)
{
	return bench_full(&a->m);
}

static const struct suite {
	const char *name, *what;
	bool (*run)(const struct arguments *a);
	/* Both NULL if the suite ignores --only and --variants. */
	const char *(*group)(size_t i, const char **what);
	const char *variants;
} suites[] = {
	{"engine", "the storage engine, compared with a plain file", run_engine, NULL, NULL},
	{"mount", "one node, compared with the plain file system and a FUSE pass-through",
	 run_mount, bench_mount_group, "plain,pass,veristore"},
	{"cluster", "replication on three nodes", run_cluster, bench_cluster_group,
	 "plain,veristore"},
	{"standby", "three nodes with a standby behind a round trip of 50 ms", run_standby,
	 standby_group, "veristore"},
	{"everyday", "common programs on one node and on three, also with network delay",
	 run_everyday, bench_everyday_group, EVERYDAY_VARIANTS},
	{"growth", "time and memory as a store grows tenfold, and the cost of snapshots",
	 run_growth, bench_growth_group, "veristore"},
	{"volumes", "work in a volume and beside 1,000 of them, and clones", run_volumes,
	 bench_volumes_group, "veristore"},
	{"full", "sustained overwrites on a disk that is 50 % and 80 % full", run_full,
	 bench_full_group, "veristore"},
};

#define SUITES_END (suites + sizeof suites / sizeof *suites)

static void print_help(void)
{
	puts("usage: veristore-bench [SUITE | all] [OPTIONS] [DIR]\n"
	     "\n"
	     "Run the same workloads on VeriStore and on other systems, and compare them.\n"
	     "Uses a temporary directory in DIR (default: $TMPDIR or the current directory).\n"
	     "\n"
	     "options:\n"
	     "  -n, --rounds N       print the median of N rounds (default 5; everyday 3)\n"
	     "      --quick          use small sizes and 3 rounds (everyday: 1 round)\n"
	     "      --size SIZE      size of the large file (default 1G)\n"
	     "      --files N        number of small files (default 1000)\n"
	     "      --delay MS       round-trip delay of the -delay variants (default 1)\n"
	     "      --big            add one million names and a restart with 10 GiB;\n"
	     "                       growth: use the full sizes\n"
	     "      --only GROUPS    run only these groups of rows (comma-separated)\n"
	     "      --variants LIST  run only these columns (comma-separated)\n"
	     "  -o, --options LIST   mount options for the daemons, or for a client alone\n"
	     "      --programs DIR   directory of veristore (default: that of this program)\n"
	     "      --driver PROGRAM everyday: use the mounts of make bench-peers in DIR\n"
	     "      --markdown       print Markdown tables\n"
	     "  -q, --quiet          do not print progress\n"
	     "  -h, --help           print this help and exit\n"
	     "  -V, --version        print the version and exit\n"
	     "\n"
	     "suites, with their groups and variants:");
	for (const struct suite *s = suites; s < SUITES_END; s++) {
		const char *name, *what = "";

		printf("\n%s: %s\n", s->name, s->what);
		for (size_t i = 0; s->group && (name = s->group(i, &what)); i++)
			printf("  %-10s %s\n", name, what);
		if (s->variants)
			printf("  variants:  %s\n", s->variants);
	}
}

static void defaults(struct arguments *a, bool quick)
{
	struct bench_settings *m = &a->m;

	m->rounds = a->e.rounds = quick ? 3 : 5;
	m->big_bytes = (quick ? 128 : 1024) * MIB;
	m->update_bytes = 16 * MIB;
	m->tail_bytes = (quick ? 64 : 256) * MIB;
	m->small_count = quick ? 400 : 1000;
	m->list_count = m->small_count * 10;
	m->random_count = quick ? 5000 : 20000;
	m->update_count = quick ? 400 : 1600;
	m->million_count = 1000000;
	m->heavy_bytes = 10240 * MIB;
	a->e.put_count = quick ? 400 : 1600;
	a->e.get_count = quick ? 20000 : 100000;
	a->e.stream_bytes = m->big_bytes / 4;
	a->c.rounds = m->rounds;
	a->c.put_count = m->small_count;
	a->c.large_count = quick ? 64 : 512;
	a->c.kills = quick ? 2 : 4;
	a->everyday.rounds = quick ? 1 : 3;
	a->everyday.file_count = quick ? 100 : 1000;
	a->everyday.big_bytes = (quick ? 64 : 1024) * MIB;
	a->everyday.round_trip_us = 1000;
}

static bool number(const char *text, uint64_t min, uint64_t max, uint64_t *out)
{
	if (units_size(text, min, max, out) == VS_OK)
		return true;
	fprintf(stderr, "veristore-bench: invalid value '%s': expected %llu to %llu\n", text,
		(unsigned long long)min, (unsigned long long)max);
	return false;
}

static bool parse_delay(const char *text, uint32_t *us)
{
	char *end;
	double ms = strtod(text, &end);

	if (end != text && (!*end || !strcmp(end, "ms")) && ms >= 0 && ms <= DELAY_MS_MAX) {
		*us = (uint32_t)(ms * 1000);
		return true;
	}
	fprintf(stderr, "veristore-bench: invalid delay '%s': expected 0 to %d ms\n", text,
		DELAY_MS_MAX);
	return false;
}

static bool take(struct arguments *a, int opt, const char *arg)
{
	uint64_t v = 0;

	switch (opt) {
	case 'n':
		if (!number(arg, 1, TABLE_ROUNDS_MAX, &v))
			return false;
		a->m.rounds = a->e.rounds = a->c.rounds = a->everyday.rounds = (unsigned)v;
		return true;
	case OPT_SIZE:
		if (!number(arg, 4 * SIZE_MIN, SIZE_MAX_BYTES, &a->m.big_bytes))
			return false;
		a->e.stream_bytes = a->m.big_bytes / 4;
		a->c.large_count = a->m.big_bytes / 2 / MIB;
		a->everyday.big_bytes = a->m.big_bytes;
		return true;
	case OPT_FILES:
		if (!number(arg, COUNT_MIN, COUNT_MAX, &a->m.small_count))
			return false;
		a->m.list_count = a->m.small_count * 10;
		a->c.put_count = a->everyday.file_count = a->m.small_count;
		return true;
	case OPT_DELAY:
		return parse_delay(arg, &a->everyday.round_trip_us);
	case OPT_BIG:
		a->m.big = true;
		return true;
	case OPT_MARKDOWN:
		a->m.markdown = a->e.markdown = true;
		return true;
	case OPT_ONLY:
		a->m.only = arg;
		return true;
	case OPT_VARIANTS:
		a->m.variants = arg;
		return true;
	case OPT_PROGRAMS:
		a->m.programs = arg;
		return true;
	case OPT_DRIVER:
		a->everyday.driver = arg;
		return true;
	case 'o':
		a->m.options = arg;
		return true;
	case 'q':
		a->m.quiet = a->e.quiet = true;
		return true;
	default:
		return opt == OPT_QUICK;
	}
}

/* What the cluster has in common with the mount. */
static void share(struct arguments *a)
{
	a->c.dir = a->m.dir;
	a->c.programs = a->m.programs;
	a->c.options = a->m.options;
	a->c.only = a->m.only;
	a->c.variants = a->m.variants;
	a->c.small_count = a->m.small_count;
	a->c.big_bytes = a->m.big_bytes;
	a->c.markdown = a->m.markdown;
	a->c.quiet = a->m.quiet;
}

/* False if word does not name a suite. */
static bool take_suite(struct arguments *a, const char *word)
{
	for (const struct suite *s = suites; s < SUITES_END; s++)
		if (!strcmp(word, s->name))
			a->suite = s;
	return a->suite || !strcmp(word, "all");
}

/* Copy the first word of a comma-separated list and advance the list.  False at its end. */
static bool next_word(const char **list, char word[WORD_MAX])
{
	size_t len;

	*list += strspn(*list, ",");
	len = strcspn(*list, ",");
	snprintf(word, WORD_MAX, "%.*s", (int)len, *list);
	*list += len;
	return len != 0;
}

static bool has_group(const struct suite *s, const char *list)
{
	const char *name, *what;

	for (size_t i = 0; s->group && (name = s->group(i, &what)); i++)
		if (bench_chosen(list, name))
			return true;
	return false;
}

static bool has_variant(const struct suite *s, const char *list)
{
	char name[WORD_MAX];

	for (const char *rest = s->variants; rest && next_word(&rest, name);)
		if (bench_chosen(list, name))
			return true;
	return false;
}

/* Every word of the list must be known to some suite. */
static bool check_list(const char *kind, const char *list,
		       bool (*has)(const struct suite *s, const char *list))
{
	char word[WORD_MAX];

	while (next_word(&list, word)) {
		const struct suite *s = suites;

		while (s < SUITES_END && !has(s, word))
			s++;
		if (s == SUITES_END) {
			fprintf(stderr, "veristore-bench: unknown %s '%s'; see --help\n", kind,
				word);
			return false;
		}
	}
	return true;
}

static bool selected(const struct arguments *a, const struct suite *s)
{
	if (a->suite && a->suite != s)
		return false;
	return !s->group || (has_group(s, a->m.only) && has_variant(s, a->m.variants));
}

/* 0: go on; else the exit status + 1. */
static int parse(int argc, char **argv, struct arguments *a)
{
	const char *tmp = getenv("TMPDIR");
	bool quick = false;
	int opt;

	memset(a, 0, sizeof *a);
	a->m.options = a->m.only = a->m.variants = "";
	while ((opt = getopt_long(argc, argv, "n:o:qhV", options, NULL)) != -1) {
		if (opt == 'h') {
			print_help();
			return 1;
		}
		if (opt == 'V') {
			puts("veristore-bench " VS_VERSION);
			return 1;
		}
		if (opt == OPT_QUICK)
			quick = true;
		if (opt == '?')
			return 2;
	}
	defaults(a, quick);
	optind = 1;
	while ((opt = getopt_long(argc, argv, "n:o:qhV", options, NULL)) != -1)
		if (!take(a, opt, optarg))
			return 2;
	if (optind < argc && take_suite(a, argv[optind]))
		optind++;
	a->m.dir = optind < argc ? argv[optind++] : tmp && *tmp ? tmp : ".";
	a->e.dir = a->m.dir;
	share(a);
	if (optind < argc) {
		fprintf(stderr, "veristore-bench: %s: too many arguments; see --help\n",
			argv[optind]);
		return 2;
	}
	if (!check_list("group", a->m.only, has_group) ||
	    !check_list("variant", a->m.variants, has_variant))
		return 2;
	return 0;
}

int main(int argc, char **argv)
{
	struct arguments a;
	int status = parse(argc, argv, &a);
	bool ok = true, ran = false;

	if (status)
		return status - 1;
	proc_catch_signals();
	for (const struct suite *s = suites; s < SUITES_END && !proc_interrupted(); s++) {
		if (!selected(&a, s))
			continue;
		if (ran)
			putchar('\n');
		ok = s->run(&a) && ok;
		ran = true;
	}
	if (proc_interrupted())
		return 130;
	if (!ran)
		fputs("veristore-bench: this suite has no such group or variant; see --help\n",
		      stderr);
	return ok && ran ? 0 : 1;
}
