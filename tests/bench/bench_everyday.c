#include "tests/bench/bench_everyday.h"

#include "tests/bench/bench_client.h"
#include "tests/bench/bench_counts.h"
#include "tests/bench/bench_machine.h"
#include "tests/bench/bench_nodes.h"
#include "tests/bench/bench_table.h"
#include "tools/common/human.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define WARM_UP_FILES 10u
#define WARM_NS 200000000u /* a cached pass is too short to time, so it repeats this long */
#define SPAN_FILES 1000u   /* with so many or more, latency is measured for 4 s */
#define SETTLE_MS 36000u   /* by then the leases are returned, and the first checkpoint is over */
#define IDLE_MS 3000u
#define MEASURED 0u /* the node whose mount is used */

enum role { PLAIN, SINGLE, DRIVEN, PEER, LEADER, FOLLOWER, CLIENT };

static const struct variant {
	const char *name, *label;
	enum role role;
	bool delayed;
} variants[] = {
	{"plain", "plain", PLAIN, false},
	{"veristore", "one node", SINGLE, false},
	{"leader", "leader", LEADER, false},
	{"follower", "follower", FOLLOWER, false},
	{"client", "client", CLIENT, false},
	{"leader-delay", "leader, delay", LEADER, true},
	{"follower-delay", "follower, delay", FOLLOWER, true},
	{"client-delay", "client, TLS, delay", CLIENT, true},
	{"supervised", "client", DRIVEN, false},
	{"supervised-fsync", "client, fsync", DRIVEN, false},
	{"moosefs", "MooseFS", PEER, false},
	{"cephfs", "CephFS", PEER, false},
	{"glusterfs", "GlusterFS", PEER, false},
};

#define VARIANTS (sizeof variants / sizeof *variants)

enum cache {
	AS_IS,
	COLD, /* restart the daemon and evict its files first */
	WARM, /* repeat what the previous step has read */
};

/* One row.  It may depend on the files that earlier steps of its group have made. */
struct step {
	struct table_row row;
	bool (*work)(struct client *c); /* NULL: run the script */
	const char *script;             /* see client_script */
	uint64_t count;                 /* operations; 0: the number of files */
	enum cache cache;
	unsigned processes; /* 0: one; several work in a directory of their own */
	const struct table_row
		*tail;  /* two more rows: it measures latency, and `row` is the median */
	bool megabytes; /* the rate is of the large file, not of operations */
};

#define ROW(name, unit) .row = {name, unit, TABLE_MORE, "op"}
#define LARGE_ROW(name) .row = {name, "MB/s", TABLE_MORE, "MB"}, .megabytes = true
/* A real tree has far more directories for its files than the generated one. */
#define PICK_HEADERS                                                                              \
	"mkdir tree && (cd /usr/include && find . -type f | sort) >all && "                       \
	"awk -v n=\"$2\" -v all=\"$(wc -l <all)\" 'int(NR * n / all) > int((NR - 1) * n / all)' " \
	"all >picked && test \"$(wc -l <picked)\" = \"$2\" && "                                   \
	"tar -c -C /usr/include -T picked | tar -x -C tree"
#define READ_TREE "exec find tree -type f -exec cat {} + >/dev/null"
#define GIT_STATUS "changes=$(git -C clone status --porcelain) && test -z \"$changes\""

static const struct step copy_steps[] = {
	{ROW("cp -a", "files/s"), .script = "exec cp -a \"$1/tree\" tree"},
	{ROW("untar", "files/s"), .script = "exec tar xf \"$1/tree.tar\" --one-top-level=untar"},
	{ROW("find, cold", "files/s"), .script = "exec find tree >/dev/null", .cache = COLD},
	{ROW("read a tree, cold", "files/s"), .script = READ_TREE, .cache = COLD},
	{ROW("read a tree, warm", "files/s"), .script = READ_TREE, .cache = WARM},
};

static const struct step git_steps[] = {
	{ROW("git clone", "files/s"), .script = "exec git clone -q --no-local \"$1/repo\" clone"},
	{ROW("git status, cold", "files/s"), .script = GIT_STATUS, .cache = COLD},
	{ROW("git status, warm", "files/s"), .script = GIT_STATUS, .cache = WARM},
};

static const struct step file_steps[] = {
	{ROW("durable 4 KiB files, 1 process", "files/s"), .work = client_create},
	{ROW("durable 4 KiB files, 8 processes", "files/s"), .work = client_create, .processes = 8},
};

#define LATENCY(name)                        \
	{                                    \
		name, "ms", TABLE_LESS, NULL \
	}

static const struct table_row idle_tail[] = {LATENCY("4 KiB create, idle, p99"),
					     LATENCY("4 KiB create, idle, longest")};
static const struct table_row mixed_tail[] = {LATENCY("4 KiB create, mixed, p99"),
					      LATENCY("4 KiB create, mixed, longest")};

static const struct step mixed_steps[] = {
	{.row = LATENCY("4 KiB create, idle, median"), .work = client_mixed, .tail = idle_tail},
	{.row = LATENCY("4 KiB create, mixed, median"),
	 .work = client_mixed,
	 .processes = 2,
	 .tail = mixed_tail},
};

static const struct step list_steps[] = {
	{ROW("create empty files", "files/s"), .work = client_mknod},
	{ROW("stat, cold", "names/s"), .work = client_stat, .cache = COLD},
	{ROW("stat, warm", "names/s"), .work = client_stat, .cache = WARM},
	{ROW("ls -l, cold", "names/s"), .script = "exec ls -l d0 >/dev/null", .cache = COLD},
	{ROW("ls -l, warm", "names/s"), .script = "exec ls -l d0 >/dev/null", .cache = WARM},
};

static const struct step stream_steps[] = {
	{LARGE_ROW("sequential write + fsync"), .work = client_big_write},
	{LARGE_ROW("sequential read, cold"), .work = client_big_read, .cache = COLD},
	{LARGE_ROW("sequential read, warm"), .work = client_big_read, .cache = WARM},
	{ROW("4 KiB random read, warm", "ops/s"), .work = client_big_random, .count = 5000,
	 .cache = WARM},
	{LARGE_ROW("large append + fsync"), .work = client_big_append},
};

static const struct step append_steps[] = {
	{ROW("256 B append + fsync", "ops/s"), .work = client_append},
};

static const struct step sqlite_steps[] = {
	{ROW("SQLite transactions", "tx/s"),
	 .script = "exec sqlite3 -init /dev/null -bail test.db <\"$1/inserts.sql\""},
};

static const struct step rsync_steps[] = {
	{ROW("rsync -a", "files/s"), .script = "exec rsync -a \"$1/tree\" ."},
};

static const struct step server_steps[] = {
	{ROW("create files to serve", "files/s"), .work = client_server_files},
	{ROW("file server's mix", "turns/s"), .work = client_server_mix},
};

static const struct step name_steps[] = {
	{ROW("mkdir", "ops/s"), .work = client_mkdir},
	{ROW("create 4 KiB files to rename", "files/s"), .work = client_create},
	{ROW("rename", "ops/s"), .work = client_rename},
	{ROW("unlink", "ops/s"), .work = client_unlink_renamed},
};

#define STEPS(list) list, sizeof(list) / sizeof *(list)

/* Groups that delete files come last; see bench_target.h. */
static const struct group {
	const char *name, *what;
	const struct step *steps; /* NULL: count_idle_members */
	size_t step_count;
	const char *program; /* the group is skipped if this is not installed */
	const char *prepare; /* script that makes the input, in the source directory */
} groups[] = {
	{"copy", "cp -a, untar, find, reading a tree", STEPS(copy_steps), "tar",
	 "tar cf tree.tar tree"},
	{"git", "git clone and git status", STEPS(git_steps), "git",
	 "cp -a tree repo && cd repo && git init -q -b main && git add -A && "
	 "git -c gc.auto=0 -c user.name=bench -c user.email=bench@localhost commit -qm tree && "
	 "git repack -qa"},
	{"rsync", "rsync -a", STEPS(rsync_steps), "rsync", NULL},
	{"create", "durable 4 KiB files by 1 and 8 processes", STEPS(file_steps), NULL, NULL},
	{"mixed", "latency of durable 4 KiB files, idle and beside a large writer",
	 STEPS(mixed_steps), NULL, NULL},
	{"list", "stat and ls -l", STEPS(list_steps), NULL, NULL},
	{"stream", "a large file: write, cold and warm reads, append", STEPS(stream_steps), NULL,
	 NULL},
	{"append", "small appends, each with fsync", STEPS(append_steps), NULL, NULL},
	{"sqlite", "one SQLite insert per transaction", STEPS(sqlite_steps), "sqlite3",
	 "{ echo 'PRAGMA synchronous=FULL; CREATE TABLE t(id INTEGER PRIMARY KEY, v);' && "
	 "seq 2 \"$2\" | sed 's/.*/INSERT INTO t VALUES(&, randomblob(64));/'; } >inserts.sql"},
	{"idle", "wake-ups of idle members; only for the variant client", NULL, 0, NULL, NULL},
	{"server", "overwriting, appending to, reading and removing files", STEPS(server_steps),
	 NULL, NULL},
	{"names", "mkdir, rename, unlink", STEPS(name_steps), NULL, NULL},
};

#define GROUPS (sizeof groups / sizeof *groups)

/* The columns of the table of counts: those of the kernel, then two of the daemons' own. */
enum { COUNT_REQUESTS = COUNT_KINDS, COUNT_ENTRIES, COUNT_COLUMNS };
static const char *const count_names[COUNT_COLUMNS] = {[COUNT_SWITCHES] = "switches",
						       [COUNT_SYSCALLS] = "system calls",
						       [COUNT_SEGMENTS] = "TCP segments",
						       [COUNT_COPIED] = "KiB copied",
						       [COUNT_CPU] = "CPU us",
						       [COUNT_REQUESTS] = "requests",
						       [COUNT_ENTRIES] = "log entries"};

static const struct table_row row_delay = {"measured round trip", "ms", TABLE_FIGURE, NULL};

struct bench {
	const struct bench_settings *common;
	const struct bench_everyday_settings *s;
	char work[PROC_PATH_MAX], source[PROC_PATH_MAX], program[PROC_PATH_MAX];
	struct network network;
	bool has_network, failed;

	struct table *table;
	struct table *counts; /* of the variant "client"; NULL without it */
	const struct variant *variant[VARIANTS];
	const char *label[VARIANTS];
	unsigned column_count, base_column, peer_count; /* the peers come last */

	/* The current turn. */
	unsigned column;
	struct target single, *target;
	struct nodes nodes;
	char why[CLIENT_WHY_MAX];
};

const char *bench_everyday_group(size_t i, const char **what)
{
	if (i >= GROUPS)
		return NULL;
	*what = groups[i].what;
	return groups[i].name;
}

static bool fail(struct bench *b, const char *why)
{
	snprintf(b->why, sizeof b->why, "%s", why);
	b->failed = true;
	return false;
}

static bool is_driven(const struct variant *v)
{
	return v->role == DRIVEN || v->role == PEER;
}

static enum role role_of(const struct bench *b)
{
	return b->variant[b->column]->role;
}

static bool is_counted(const struct bench *b)
{
	return role_of(b) == CLIENT && !b->variant[b->column]->delayed;
}

static bool assign_role(struct bench *b)
{
	return role_of(b) < LEADER ||
	       nodes_set_leader(&b->nodes, role_of(b) == LEADER ? MEASURED : MEASURED + 1) ||
	       fail(b, b->nodes.why);
}

/* An election during a step could put its result in the wrong column. */
static bool check_role(struct bench *b)
{
	if (role_of(b) < LEADER)
		return true;
	if (!nodes_find_leader(&b->nodes))
		return fail(b, b->nodes.why);
	return (b->nodes.leader == MEASURED) == (role_of(b) == LEADER) ||
	       fail(b, "the leader changed during the measurement");
}

static struct client_job new_job(const struct bench *b, const char *dir, const char *sub)
{
	return (struct client_job){.dir = dir,
				   .sub = sub,
				   .source = b->source,
				   .processes = 1,
				   .passes = 1,
				   .count = b->s->file_count,
				   .bytes = b->s->big_bytes,
				   .sync = true};
}

/* Let a daemon that has just started finish joining, without touching the measured files. */
static bool warm_up(struct bench *b)
{
	struct client_job job = new_job(b, b->target->dir, "warm-up");
	struct client_result result;

	job.work = client_warm_up;
	job.count = WARM_UP_FILES;
	return assign_role(b) && (client_run(&job, 0, &result) || fail(b, result.why));
}

/* In a cluster the large file is written on a follower other than the measured node. */
static bool measure_latency(struct bench *b, const struct step *step)
{
	struct client_job job = new_job(b, b->target->dir, step->processes ? "parallel" : "work");
	struct client_result result;

	job.work = step->work;
	job.processes = step->processes ? step->processes : 1;
	job.span_ms = 4 * (job.count < SPAN_FILES ? (uint32_t)job.count : SPAN_FILES);
	job.other_dir = role_of(b) < LEADER || role_of(b) == CLIENT ? job.dir
								    : b->nodes.node[NODES - 1].dir;
	if (!client_run(&job, 0, &result))
		return fail(b, result.why);
	if (!check_role(b))
		return false;
	table_add(b->table, &step->row, b->column, result.latency.median_ms, -1);
	table_add(b->table, &step->tail[0], b->column, result.latency.p99_ms, -1);
	table_add(b->table, &step->tail[1], b->column, result.latency.longest_ms, -1);
	return true;
}

/* NULL: this variant is not counted.  The daemons' own figures begin in `figure`. */
static struct counts *begin_counting(struct bench *b, double figure[COUNT_COLUMNS])
{
	struct nodes *n = &b->nodes;
	const pid_t daemons[] = {n->node[0].daemon, n->node[1].daemon, n->node[2].daemon,
				 n->client.daemon};

	if (!is_counted(b))
		return NULL;
	if (!b->counts)
		b->counts = table_new(count_names, COUNT_COLUMNS);
	figure[COUNT_REQUESTS] = -(double)nodes_client_requests(n);
	figure[COUNT_ENTRIES] = -(double)nodes_log_entries(n);
	return b->counts ? counts_begin(daemons, sizeof daemons / sizeof *daemons) : NULL;
}

static void end_counting(struct bench *b, struct counts *counts, double figure[COUNT_COLUMNS],
			 const struct table_row *row, double amount)
{
	if (!counts)
		return;
	counts_end(counts, figure);
	figure[COUNT_REQUESTS] += (double)nodes_client_requests(&b->nodes);
	figure[COUNT_ENTRIES] += (double)nodes_log_entries(&b->nodes);
	for (unsigned i = 0; amount > 0 && i < COUNT_COLUMNS; i++)
		if (figure[i] >= 0)
			table_add(b->counts, row, i, figure[i] / amount, -1);
}

static bool measure(struct bench *b, const struct step *step)
{
	struct client_job job = new_job(b, b->target->dir, step->processes ? "parallel" : "work");
	double amount = 0, seconds = 0, figure[COUNT_COLUMNS] = {0};
	struct client_result result;
	struct counts *counts;
	uint64_t start;
	bool ok;

	job.work = step->work ? step->work : client_script;
	job.script = step->script;
	if (step->count)
		job.count = step->count;
	if (step->processes) {
		job.processes = step->processes;
		job.count = job.count * 2 / step->processes;
	}
	if (step->cache == COLD && !target_cold(b->target))
		return fail(b, b->target->why);
	if (step->cache == COLD && !warm_up(b))
		return false;
	counts = begin_counting(b, figure);
	start = proc_now_ns();
	do {
		ok = client_run(&job, 0, &result);
		amount += step->megabytes ? (double)job.bytes / 1e6
					  : (double)(job.count * job.processes);
		seconds += result.seconds;
	} while (ok && step->cache == WARM && proc_now_ns() - start < WARM_NS);
	end_counting(b, counts, figure, &step->row, ok ? amount : 0);
	if (!ok)
		return fail(b, result.why);
	if (!check_role(b))
		return false;
	table_add(b->table, &step->row, b->column, amount / seconds, -1);
	return true;
}

static bool start_target(struct bench *b)
{
	const struct variant *v = b->variant[b->column];
	const char *options = b->common->options;
	const struct network *net = v->delayed ? &b->network : NULL;
	double ms;

	if (v->role < LEADER) {
		b->target = &b->single;
		if (!(is_driven(v)
			      ? target_init_driven(b->target, b->common->dir, v->name, b->s->driver)
			      : target_init(b->target,
					    v->role == PLAIN ? TARGET_PLAIN : TARGET_VERISTORE,
					    b->work, b->program, options)))
			return fail(b, "the path is too long");
		return target_up(b->target) || fail(b, b->target->why);
	}
	b->target = v->role == CLIENT ? &b->nodes.client : &b->nodes.node[MEASURED];
	if (!nodes_up_on(&b->nodes, net, v->role == CLIENT, b->work, b->program,
			 v->role == CLIENT ? "" : options) ||
	    (v->role == CLIENT && !(nodes_set_leader(&b->nodes, MEASURED + 1) &&
				    nodes_add_client(&b->nodes, net, b->work, options))))
		return fail(b, b->nodes.why);
	if (!v->delayed)
		return true;
	if (!network_round_trip_ms(&b->network, &ms))
		return fail(b, "the delayed network does not forward packets");
	table_add(b->table, &row_delay, b->column, ms, -1);
	return true;
}

/* Each member is counted alone, for each second. */
static void count_idle_members(struct bench *b)
{
	static const struct table_row rows[NODES] = {{"idle follower with the client", "",
						      TABLE_FIGURE, "second"},
						     {"idle leader", "", TABLE_FIGURE, "second"},
						     {"idle follower", "", TABLE_FIGURE, "second"}};
	bool ok = start_target(b);

	if (!b->counts)
		b->counts = table_new(count_names, COUNT_COLUMNS);
	for (unsigned ms = 0; ok && ms < SETTLE_MS && !proc_interrupted(); ms += 100)
		proc_sleep_ms(100);
	for (unsigned i = 0; ok && b->counts && i < NODES && !proc_interrupted(); i++) {
		struct counts *counts = counts_begin(&b->nodes.node[i].daemon, 1);
		const uint64_t start = proc_now_ns();
		double figure[COUNT_KINDS], seconds;

		if (!counts) {
			ok = fail(b, "out of memory");
			break;
		}
		proc_sleep_ms(IDLE_MS);
		seconds = (double)(proc_now_ns() - start) / 1e9;
		counts_end(counts, figure);
		ok = (nodes_find_leader(&b->nodes) && b->nodes.leader == MEASURED + 1) ||
		     fail(b, "the leader changed during the measurement");
		for (unsigned kind = 0; ok && kind < COUNT_KINDS; kind++)
			if (figure[kind] >= 0)
				table_add(b->counts, &rows[i], kind, figure[kind] / seconds, -1);
	}
	if (!ok)
		fprintf(stderr, "veristore-bench: idle members: %s\n", b->why);
	nodes_down(&b->nodes);
}

static void take_turn(struct bench *b, const struct group *g)
{
	bool ok = start_target(b) && warm_up(b);

	for (size_t i = 0; i < g->step_count && !proc_interrupted(); i++) {
		ok = ok && (g->steps[i].tail ? measure_latency : measure)(b, &g->steps[i]);
		if (!ok && !proc_interrupted())
			table_failed(b->table, &g->steps[i].row, b->column, b->why);
	}
	if (role_of(b) < LEADER)
		target_down(&b->single);
	else
		nodes_down(&b->nodes);
}

static bool prepare_input(struct bench *b, bool (*work)(struct client *c), const char *script)
{
	struct client_job job = new_job(b, b->work, b->source);
	struct client_result result;

	job.work = work;
	job.script = script;
	if (client_run(&job, 0, &result))
		return true;
	fprintf(stderr, "veristore-bench: cannot prepare the input: %s\n", result.why);
	return fail(b, result.why);
}

static void run_group(struct bench *b, const struct group *g)
{
	const char *const version[] = {g->program, "--version", NULL};

	if (g->program && !proc_run(version, NULL, 60000)) {
		fprintf(stderr, "veristore-bench: skipping group %s: %s is not installed\n",
			g->name, g->program);
		return;
	}
	if (g->prepare && !prepare_input(b, client_script, g->prepare))
		return;
	for (unsigned round = 1; round <= b->s->rounds && !proc_interrupted(); round++) {
		if (!b->common->quiet)
			fprintf(stderr, "veristore-bench: everyday, %s, round %u of %u\n", g->name,
				round, b->s->rounds);
		for (b->column = 0; b->column < b->column_count && !proc_interrupted(); b->column++)
			if (g->steps)
				take_turn(b, g);
			else if (is_counted(b) && round == 1)
				count_idle_members(b);
	}
}

/* NULL if v can run here; otherwise what it needs, with errno set. */
static const char *missing_requirement(struct bench *b, const struct variant *v)
{
	if (v->role == PLAIN)
		return NULL;
	if (access("/dev/fuse", R_OK | W_OK))
		return "/dev/fuse";
	if (access(b->program, X_OK))
		return b->program;
	if (v->delayed && !b->has_network)
		b->has_network = network_open(&b->network, b->s->round_trip_us);
	return v->delayed && !b->has_network ? "root and /dev/net/tun" : NULL;
}

static void choose_columns(struct bench *b)
{
	for (const struct variant *v = variants; v < variants + VARIANTS; v++) {
		const char *missing;

		if (!bench_chosen(b->common->variants, v->name) ||
		    (v->role != PLAIN && is_driven(v) != (b->s->driver != NULL)))
			continue;
		missing = missing_requirement(b, v);
		if (missing) {
			fprintf(stderr, "veristore-bench: skipping %s, which needs %s: %s\n",
				v->name, missing, strerror(errno));
			continue;
		}
		if (v->role == SINGLE)
			b->base_column = b->column_count;
		b->peer_count += v->role == PEER;
		b->label[b->column_count] = v->label;
		b->variant[b->column_count++] = v;
	}
}

static void run_groups(struct bench *b)
{
	char size[HUMAN_MAX];

	machine_print(b->work, stdout);
	printf("Everyday workloads, %u round%s: %" PRIu64
	       " files, and a large file of %s.  All nodes share this machine and disk.\n",
	       b->s->rounds, b->s->rounds == 1 ? "" : "s", b->s->file_count,
	       human_bytes(b->s->big_bytes, size));
	if (b->has_network) {
		printf("The delay columns add %.2f ms to each round trip between machines.\n",
		       b->s->round_trip_us / 1e3);
		table_add_row(b->table, &row_delay);
	}
	putchar('\n');
	for (size_t i = 0; i < GROUPS && !proc_interrupted(); i++)
		if (bench_chosen(b->common->only, groups[i].name))
			run_group(b, &groups[i]);
	if (b->peer_count)
		table_print_with_peers(b->table, b->peer_count, stdout);
	else
		table_print_relative(b->table, b->base_column, b->common->markdown, stdout);
	if (!b->counts)
		return;
	puts("\nCounts through the client, summed over it and the three nodes; idle rows are of "
	     "one node:\n");
	table_print_figures(b->counts, b->common->markdown, stdout);
}

bool bench_everyday(const struct bench_settings *common, const struct bench_everyday_settings *s)
{
	struct bench *b = calloc(1, sizeof *b);
	char own[PROC_PATH_MAX];
	bool ok;

	if (!b || !proc_own_dir(own) || !bench_work_dir(common->dir, b->work)) {
		fprintf(stderr, "veristore-bench: %s: %s\n", common->dir, strerror(errno));
		free(b);
		return false;
	}
	b->common = common;
	b->s = s;
	if (proc_format(b->source, sizeof b->source, "%s/source", b->work) &&
	    proc_format(b->program, sizeof b->program, "%s/veristore",
			common->programs ? common->programs : own))
		choose_columns(b);
	else
		fputs("veristore-bench: the path is too long\n", stderr);
	if (b->column_count)
		b->table = table_new(b->label, b->column_count);
	if (b->table && (s->driver ? prepare_input(b, client_script, PICK_HEADERS)
				   : prepare_input(b, client_source_tree, NULL)))
		run_groups(b);
	ok = b->table && !b->failed;
	if (b->has_network)
		network_close(&b->network);
	proc_remove_tree(b->work);
	table_free(b->table);
	table_free(b->counts);
	free(b);
	return ok;
}
