/* veristore-torture: run seeds, each on a new cluster, and shrink those that fail
 * (tests/torture/README.md). */
#include "tests/torture/events.h"

#include <err.h>
#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <linux/magic.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/statfs.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

enum { EXIT_SKIPPED = 77 };

/* The bits of `on` are always set, and those of `off` never.  The seed picks the others. */
struct choice {
	uint32_t on, off;
};

static struct {
	uint64_t seed, seeds, seconds, steps, shrink_seconds;
	struct choice settings, kinds;
	const char *bin, *options;
	bool trace, keep;
} config = {.steps = 400, .shrink_seconds = 30, .bin = "build/release"};

static struct rig rig;
static pid_t rig_owner;

struct attempt {
	struct plan plan;
	struct play play;
	char *trace;
};

static void print_names(const char *before, const char *const *names, uint32_t bits)
{
	printf("%s%s", before, bits ? "" : "none");
	for (int n = 0, count = 0; names[n]; n++)
		if (bits >> n & 1)
			printf("%s%s", count++ ? "," : "", names[n]);
}

static void usage(void)
{
	puts("usage: veristore-torture [OPTION...]\n"
	     "  --seed N         the first seed (default: from the time)\n"
	     "  --seeds N        how many seeds to run (default: 1, or no limit with --seconds)\n"
	     "  --seconds N      start no seed after that time\n"
	     "  --steps N        steps for each seed (400)\n"
	     "  --settings LIST  NAME,... or all or none; with -NAME,... the seed picks from the "
	     "rest\n"
	     "  --ops LIST       the same for the kinds of operations\n"
	     "  --bin DIR        where the programs are (build/release)\n"
	     "  --options TEXT   more mount options for members and clients\n"
	     "  --shrink N       seconds to spend on shrinking a failure (30)\n"
	     "  --trace          print the calls of a seed that passes too\n"
	     "  --keep           keep the logs and data of a seed that fails");
	print_names("settings: ", plan_setting_names, UINT32_MAX);
	print_names("\nops: ", plan_kind_names, UINT32_MAX);
	putchar('\n');
}

static uint64_t parse_number(const char *text, uint64_t min, uint64_t max)
{
	uint64_t value;
	char *end;

	errno = 0;
	value = strtoull(text, &end, 10);
	if (*text < '0' || *text > '9' || *end || errno || value < min || value > max)
		errx(2, "invalid number '%s': expected %" PRIu64 " to %" PRIu64, text, min, max);
	return value;
}

static struct choice parse_choice(char *list, const char *const *names)
{
	struct choice c = {.off = *list == '-' ? 0 : UINT32_MAX};

	for (const char *word; (word = strsep(&list, ","));) {
		const char *name = word + (*word == '-');
		uint32_t bits = 0;

		for (int n = 0; names[n]; n++)
			if (!strcmp(name, names[n]) || !strcmp(name, "all"))
				bits |= 1u << n;
		if (!bits && strcmp(word, "none") != 0)
			errx(2, "unknown name '%s': --help lists the names", word);
		c.on = *word == '-' ? c.on & ~bits : c.on | bits;
		c.off = *word == '-' ? c.off | bits : c.off & ~bits;
	}
	return c;
}

static void parse(int argc, char **argv)
{
	static const struct option options[] = {{"seed", 1, NULL, 's'},
						{"seeds", 1, NULL, 'n'},
						{"seconds", 1, NULL, 't'},
						{"steps", 1, NULL, 'l'},
						{"settings", 1, NULL, 'S'},
						{"ops", 1, NULL, 'O'},
						{"bin", 1, NULL, 'b'},
						{"options", 1, NULL, 'o'},
						{"shrink", 1, NULL, 'r'},
						{"trace", 0, NULL, 'v'},
						{"keep", 0, NULL, 'k'},
						{"help", 0, NULL, 'h'},
						{0}};

	config.seed = (uint64_t)time(NULL) * 10;
	for (int c; (c = getopt_long(argc, argv, "", options, NULL)) != -1;) {
		switch (c) {
		case 's':
			config.seed = parse_number(optarg, 0, INT64_MAX);
			break;
		case 'n':
			config.seeds = parse_number(optarg, 1, UINT32_MAX);
			break;
		case 't':
			config.seconds = parse_number(optarg, 1, UINT32_MAX);
			break;
		case 'l':
			config.steps = parse_number(optarg, 1, STEPS_MAX);
			break;
		case 'r':
			config.shrink_seconds = parse_number(optarg, 0, UINT32_MAX);
			break;
		case 'S':
			config.settings = parse_choice(optarg, plan_setting_names);
			break;
		case 'O':
			config.kinds = parse_choice(optarg, plan_kind_names);
			break;
		case 'b':
			config.bin = optarg;
			break;
		case 'o':
			config.options = optarg;
			break;
		case 'v':
			config.trace = true;
			break;
		case 'k':
			config.keep = true;
			break;
		default:
			usage();
			exit(c == 'h' ? 0 : 2);
		}
	}
	if (optind < argc)
		errx(2, "unexpected argument '%s'", argv[optind]);
	if (!config.seeds)
		config.seeds = config.seconds ? UINT64_MAX : 1;
}

/* Play a->plan in a new directory, and cut it after the step that fails. */
static void attempt(struct attempt *a)
{
	static uint32_t number;
	size_t len;
	FILE *trace = open_memstream(&a->trace, &len);

	if (!trace)
		err(2, "cannot record the trace");
	play_start(&a->play, &rig, number++, trace);
	a->plan.count = events_play(&a->play, &a->plan);
	play_stop(&a->play);
	fclose(trace);
}

enum property { POSITION, PROCESS, ACTION };

/* Drop the steps whose property is in [from, to), if the rest fails the same way. */
static bool try_without(struct attempt *best, enum property by, uint32_t from, uint32_t to,
			uint64_t end)
{
	static struct attempt next;

	next.plan.count = 0;
	for (uint32_t n = 0; n < best->plan.count; n++) {
		const struct step *s = &best->plan.step[n];
		uint32_t value =
			by == POSITION ? n : (uint32_t)(by == PROCESS ? s->process : s->action);

		if (value < from || value >= to)
			next.plan.step[next.plan.count++] = *s;
	}
	if (next.plan.count == best->plan.count || best->play.hung || next.play.hung ||
	    testfs_now_ms() >= end)
		return false;
	attempt(&next);
	if (strcmp(next.play.finding, best->play.finding) != 0) {
		free(next.trace);
		return false;
	}
	free(best->trace);
	*best = next;
	return true;
}

/* Delta debugging: leave out kinds of events, processes, then ever shorter runs of steps. */
static void shrink(struct attempt *best)
{
	uint64_t end = testfs_now_ms() + config.shrink_seconds * 1000;

	while (try_without(best, POSITION, 0, best->plan.count / 2, end))
		;
	for (uint32_t action = E_DEADLOCK; action < ACTIONS; action++)
		try_without(best, ACTION, action, action + 1, end);
	for (uint32_t process = 0; process < PROCESSES; process++)
		try_without(best, PROCESS, process, process + 1, end);
	for (uint32_t len = (best->plan.count + 2) / 3; len; len /= 2)
		for (uint32_t at = 0; at < best->plan.count;)
			if (!try_without(best, POSITION, at, at + len, end))
				at += len;
}

static void stop_rig(void)
{
	if (getpid() == rig_owner)
		rig_stop(&rig);
}

static void on_termination(int number)
{
	stop_rig();
	_exit(128 + number);
}

static int play_seed(uint64_t seed, const char *top)
{
	const struct sigaction action = {.sa_handler = on_termination};
	static struct attempt a;

	rig = (struct rig){.top = top, .bin = config.bin, .options = config.options, .seed = seed};
	rig.settings = (plan_settings(seed) | config.settings.on) & ~config.settings.off;
	rig.kinds = (plan_kinds(seed) | config.kinds.on) & ~config.kinds.off;
	printf("--seed %" PRIu64 " --steps %" PRIu64, seed, config.steps);
	print_names(" --settings ", plan_setting_names, rig.settings);
	print_names(" --ops ", plan_kind_names, rig.kinds);
	putchar('\n');
	rig_owner = getpid();
	atexit(stop_rig);
	sigaction(SIGTERM, &action, NULL);
	sigaction(SIGINT, &action, NULL);
	prctl(PR_SET_PDEATHSIG, SIGTERM);
	rig_start(&rig);
	plan_draw(&a.plan, seed, rig.settings, rig.kinds, (uint32_t)config.steps);
	attempt(&a);
	/* A supervisor, a later restart or the other members would hide that. */
	if (rig_has_crashed(&rig)) {
		printf("FAILED: seed %" PRIu64 ": a daemon has crashed\n%s%s", seed, a.trace,
		       rig.output);
		return 1;
	}
	if (!*a.play.finding) {
		printf("%spassed: %u calls\n", config.trace ? a.trace : "", a.play.calls);
		return 0;
	}
	printf("FAILED: seed %" PRIu64 ", step %u: %s\n", seed, a.plan.count, a.play.finding);
	shrink(&a);
	printf("trace of %u steps:\n%s", a.plan.count, a.trace);
	return 1;
}

/* In a child, so that a cluster that cannot go on ends only its own seed. */
static bool seed_passes(uint64_t seed)
{
	struct testfs dir;
	struct statfs fs;
	sigset_t stops;
	int status;
	pid_t pid;

	if (!testfs_init(&dir) || statfs(dir.top, &fs))
		err(2, "%s", dir.top);
	if (fs.f_type != EXT4_SUPER_MAGIC) {
		testfs_remove(dir.top);
		errx(EXIT_SKIPPED, "%s is not on ext4; set TMPDIR", dir.top);
	}
	/* An interrupt ends the child at once, and this process once it has cleaned up. */
	sigemptyset(&stops);
	sigaddset(&stops, SIGINT);
	sigaddset(&stops, SIGTERM);
	sigprocmask(SIG_BLOCK, &stops, NULL);
	if (!(pid = fork())) {
		sigprocmask(SIG_UNBLOCK, &stops, NULL);
		exit(play_seed(seed, dir.top));
	}
	if (pid < 0 || waitpid(pid, &status, 0) < 0)
		err(2, "cannot run a seed");
	if (WIFSIGNALED(status) || WEXITSTATUS(status) > 1)
		printf("FAILED: seed %" PRIu64 ": the test has ended with %s %d\n", seed,
		       WIFSIGNALED(status) ? "signal" : "status",
		       WIFSIGNALED(status) ? WTERMSIG(status) : WEXITSTATUS(status));
	if (status && config.keep)
		printf("kept: %s\n", dir.top);
	else
		testfs_remove(dir.top);
	sigprocmask(SIG_UNBLOCK, &stops, NULL);
	return !status;
}

int main(int argc, char **argv)
{
	uint64_t begin = testfs_now_ms(), count = 0, failed = 0;

	setvbuf(stdout, NULL, _IOLBF, 0);
	parse(argc, argv);
	umask(022);
	setenv("VS_BIN", config.bin, 1);
	if (testfs_missing())
		errx(2, "cannot mount with the programs in %s: %s", config.bin, testfs_missing());
	if (!rig_isolate())
		errx(EXIT_SKIPPED, "cannot set up namespaces: this needs root and ip(8)");
	while (count < config.seeds &&
	       (!config.seconds || testfs_now_ms() - begin < config.seconds * 1000))
		failed += !seed_passes(config.seed + count++);
	printf("%" PRIu64 " of %" PRIu64 " seeds failed\n", failed, count);
	return failed != 0;
}
