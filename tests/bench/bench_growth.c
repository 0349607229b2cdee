#include "tests/bench/bench_growth.h"

#include "tests/bench/bench_machine.h"
#include "tests/bench/bench_nodes.h"
#include "tests/bench/bench_table.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define STEP_MS (3600u * 1000u)
#define FILES_PER_DIR 1000u
#define SEGMENT_DATA (192u << 10) /* three chunks fill a segment of 256 KiB */
#define SNAPSHOTS 100u
#define BIG_SCALE 10000u
#define MIB 1048576.0

enum group { FILES, SEGMENTS, WITH_SNAPSHOTS, GROUPS };

static const char *const groups[GROUPS][2] = {
	{"inodes", "50 and 500 times --files small files (--big: 0.5 and 5 million)"},
	{"segments", "0.2 and 2 times --files segments (--big: 2,000 and 20,000)"},
	{"snapshots", "create, rewrite and remove small files with 0 and 100 snapshots"},
};

struct growth {
	const struct bench_settings *s;
	enum group group;
	uint64_t count; /* of files or segments */
	unsigned column;
	struct table *table;
	char work[PROC_PATH_MAX], daemon[PROC_PATH_MAX], admin[PROC_PATH_MAX];
	char options[2][1024], ip[16];
	struct target node[2];
	struct rusage fsck;
};

const char *bench_growth_group(size_t i, const char **what)
{
	if (i >= GROUPS)
		return NULL;
	*what = groups[i][1];
	return groups[i][0];
}

static bool admin(struct growth *g, const char *command, const char *first, const char *second)
{
	const char *const argv[] = {g->admin, "--timeout=600", "-s",   g->node[0].store,
				    command,  first,           second, NULL};

	return proc_run(argv, g->node[0].log, STEP_MS);
}

static bool path_of(const struct target *t, uint64_t i, char path[PROC_PATH_MAX])
{
	return !proc_interrupted() && proc_format(path, PROC_PATH_MAX, "%s/%" PRIu64 "/%" PRIu64,
						  t->dir, i / FILES_PER_DIR, i);
}

/* One small file in 16 has a chunk; the others fit their records. */
static bool write_file(const struct growth *g, uint64_t i)
{
	static char data[SEGMENT_DATA] = "data";
	size_t len = g->group == SEGMENTS ? SEGMENT_DATA : i % 16 ? 100 : 4096;
	char path[PROC_PATH_MAX];
	bool ok;
	int fd;

	if (i % FILES_PER_DIR == 0 &&
	    proc_format(path, sizeof path, "%s/%" PRIu64, g->node[0].dir, i / FILES_PER_DIR) &&
	    mkdir(path, 0755) && errno != EEXIST)
		return false;
	fd = path_of(g->node, i, path) ? open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644)
				       : -1;
	if (fd < 0)
		return false;
	ok = write(fd, data, len) == (ssize_t)len;
	return !close(fd) && ok;
}

static bool write_range(const struct growth *g, uint64_t first, uint64_t end)
{
	while (first < end && write_file(g, first))
		first++;
	return first == end;
}

static bool write_all(struct growth *g)
{
	return write_range(g, 0, g->count);
}

static bool write_more(struct growth *g)
{
	return write_range(g, 2 * g->count, 3 * g->count);
}

static bool remove_old(struct growth *g)
{
	char path[PROC_PATH_MAX];

	for (uint64_t i = g->count; i < 2 * g->count; i++)
		if (!path_of(g->node, i, path) || unlink(path))
			return false;
	return true;
}

/* Both columns do the same writes; only the second takes snapshots between them. */
static bool make_history(struct growth *g)
{
	bool ok = write_range(g, 0, 2 * g->count);
	char name[16];

	for (unsigned i = 0; ok && i < SNAPSHOTS; i++) {
		snprintf(name, sizeof name, "%u", i);
		ok = write_range(g, i * g->count / SNAPSHOTS, (i + 1) * g->count / SNAPSHOTS) &&
		     (!g->column || admin(g, "snapshot", "create", name));
	}
	return ok && admin(g, "snapshot", NULL, NULL);
}

static bool sync_all(struct growth *g)
{
	return admin(g, "sync", NULL, NULL);
}

static bool take_snapshot(struct growth *g)
{
	return admin(g, "snapshot", "create", "s");
}

/* Unmounting makes the kernel drop millions of inodes, which is no part of the restart. */
static bool kill_daemon(struct growth *g)
{
	const char *const argv[] = {"fusermount3", "-u", g->node[0].dir, NULL};

	target_kill(g->node);
	return proc_run(argv, g->node[0].log, STEP_MS);
}

static bool start(struct growth *g)
{
	return target_start(g->node);
}

static bool stop(struct growth *g)
{
	return target_stop(g->node);
}

static bool collect(struct growth *g)
{
	return admin(g, "gc", NULL, NULL);
}

static bool scrub(struct growth *g)
{
	return admin(g, "scrub", NULL, NULL);
}

static bool check(struct growth *g)
{
	const char *const argv[] = {g->admin, "fsck", g->node[0].store, NULL};
	int status = -1;
	pid_t pid;

	if (!proc_start(argv, g->node[0].log, &pid))
		return false;
	if (wait4(pid, &status, 0, &g->fsck) < 0)
		proc_stop(pid, 0);
	return !status;
}

static bool set_options(struct growth *g, unsigned node, const char *cluster)
{
	return proc_format(g->options[node], sizeof g->options[node], "scrub=0%s%s%s%s",
			   g->group == SEGMENTS ? ",segment=256K,chunk=64K" : "", cluster,
			   *g->s->options ? "," : "", g->s->options);
}

static bool form_cluster(struct growth *g)
{
	char first[96], second[96];

	snprintf(first, sizeof first, ",node=1,cluster=1@%s:7100", g->ip);
	snprintf(second, sizeof second, ",node=2@%s:7101,join=%s:7100", g->ip, g->ip);
	return set_options(g, 0, first) && set_options(g, 1, second) && start(g) &&
	       target_make(&g->node[1]);
}

/* An empty node gets the state by snapshot transfer, as one does that is rebuilt. */
static bool rebuild(struct growth *g)
{
	uint64_t end = proc_now_ns() + STEP_MS * UINT64_C(1000000);
	struct proc_memory running;
	char path[PROC_PATH_MAX];

	if (!target_launch(&g->node[1]))
		return false;
	while (path_of(&g->node[1], g->count - 1, path) && proc_now_ns() < end &&
	       proc_memory(g->node[1].daemon, &running)) {
		if (!access(path, F_OK))
			return true;
		proc_sleep_ms(20);
	}
	return false;
}

struct step {
	bool (*run)(struct growth *g);
	struct table_row time, cpu, memory; /* without names: not measured */
};

/* clang-format off */
#define MEASURE(run, name) \
	{run, {name, "ms", TABLE_LESS, NULL}, {name ", CPU", "ms", TABLE_LESS, NULL}, \
	 {name ", peak memory", "MiB", TABLE_LESS, NULL}}
/* clang-format on */

static const struct step size_steps[] = {
	MEASURE(write_all, "create"),
	{.run = sync_all},
	MEASURE(take_snapshot, "snapshot create"),
	{.run = kill_daemon},
	MEASURE(start, "restart after kill -9"),
	MEASURE(collect, "gc"),
	MEASURE(scrub, "scrub"),
	{.run = stop},
	MEASURE(check, "fsck"),
	{.run = form_cluster},
	MEASURE(rebuild, "rebuild"),
	{.run = NULL},
};

static const struct step snapshot_steps[] = {
	{.run = make_history},
	MEASURE(write_more, "create"),
	MEASURE(write_all, "rewrite"),
	MEASURE(remove_old, "remove"),
	{.run = NULL},
};

static double ms_of(struct timeval t)
{
	return (double)t.tv_sec * 1e3 + (double)t.tv_usec / 1e3;
}

/* CPU time is that of all daemons, memory the peak of the largest since it started. */
static bool run_step(struct growth *g, const struct step *step)
{
	uint64_t cpu = proc_cpu_ns(g->node[0].daemon), began = proc_now_ns();
	struct proc_memory memory;
	double peak;

	memset(&g->fsck, 0, sizeof g->fsck);
	if (!step->run(g))
		return false;
	if (!step->time.name)
		return true;
	table_add(g->table, &step->time, g->column, (double)(proc_now_ns() - began) / 1e6, -1);
	cpu = proc_cpu_ns(g->node[0].daemon) + proc_cpu_ns(g->node[1].daemon) - cpu;
	table_add(g->table, &step->cpu, g->column,
		  (double)cpu / 1e6 + ms_of(g->fsck.ru_utime) + ms_of(g->fsck.ru_stime), -1);
	peak = (double)g->fsck.ru_maxrss * 1024;
	for (unsigned i = 0; i < 2; i++)
		if (proc_memory(g->node[i].daemon, &memory) && (double)memory.peak_bytes > peak)
			peak = (double)memory.peak_bytes;
	table_add(g->table, &step->memory, g->column, peak / MIB, -1);
	return true;
}

static bool run_column(struct growth *g, const char *label)
{
	const struct step *step = g->group == WITH_SNAPSHOTS ? snapshot_steps : size_steps;
	char home[2][PROC_PATH_MAX];
	bool ok;

	for (unsigned i = 0; i < 2; i++)
		if (!bench_work_dir(g->work, home[i]) ||
		    !target_init(&g->node[i], TARGET_VERISTORE, home[i], g->daemon, g->options[i]))
			return false;
	if (!g->s->quiet)
		fprintf(stderr, "growth: %s\n", label);
	nodes_address(g->ip);
	ok = set_options(g, 0, ",durability=fsync") && target_up(g->node);
	while (ok && step->run && (ok = run_step(g, step)))
		step++;
	if (!ok)
		fprintf(stderr, "veristore-bench: %s: %s failed: %s\n", label,
			step->time.name ? step->time.name : "preparation",
			*g->node[0].why ? g->node[0].why : strerror(errno));
	for (unsigned i = 0; i < 2; i++) {
		target_kill(&g->node[i]);
		target_down(&g->node[i]);
		proc_remove_tree(home[i]);
	}
	return ok;
}

static bool run_group(struct growth *g)
{
	uint64_t scale = g->s->big ? BIG_SCALE : g->s->small_count;
	const uint64_t counts[GROUPS][2] = {{50 * scale, 500 * scale},
					    {scale / 5, 2 * scale},
					    {10 * g->s->small_count, 10 * g->s->small_count}};
	char label[2][48] = {"no snapshots", "100 snapshots"};
	const char *const labels[] = {label[0], label[1]};
	unsigned rounds = g->group == WITH_SNAPSHOTS ? g->s->rounds : 1;
	bool ok = true;

	for (unsigned i = 0; i < 2 && g->group != WITH_SNAPSHOTS; i++)
		snprintf(label[i], sizeof label[i], "%" PRIu64 " %s", counts[g->group][i],
			 g->group == FILES ? "files" : "segments");
	g->table = table_new(labels, 2);
	if (!g->table)
		return false;
	for (unsigned turn = 0; ok && turn < 2 * rounds; turn++) {
		g->column = turn % 2;
		g->count = counts[g->group][g->column];
		ok = run_column(g, label[g->column]);
	}
	putchar('\n');
	table_print(g->table, g->s->markdown, stdout);
	fflush(stdout);
	table_free(g->table);
	return ok;
}

bool bench_growth(const struct bench_settings *s)
{
	static struct growth g;
	char own[PROC_PATH_MAX];
	const char *programs = s->programs ? s->programs : own;
	bool ok = true;

	g.s = s;
	if (!proc_own_dir(own) ||
	    !proc_format(g.daemon, sizeof g.daemon, "%s/veristore", programs) ||
	    !proc_format(g.admin, sizeof g.admin, "%s/veristore-admin", programs) ||
	    !bench_work_dir(s->dir, g.work)) {
		fprintf(stderr, "veristore-bench: %s: %s\n", s->dir, strerror(errno));
		return false;
	}
	machine_print(s->dir, stdout);
	for (g.group = FILES; g.group < GROUPS && !proc_interrupted(); g.group++)
		if (bench_chosen(s->only, groups[g.group][0]))
			ok = run_group(&g) && ok;
	proc_remove_tree(g.work);
	return ok;
}
