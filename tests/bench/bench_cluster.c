#include "tests/bench/bench_cluster.h"
#include "tests/bench/bench_alone.h"
#include "tests/bench/bench_client.h"
#include "tests/bench/bench_machine.h"
#include "tests/bench/bench_mount.h"
#include "tests/bench/bench_nodes.h"
#include "tests/bench/bench_table.h"
#include "tools/common/human.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MIB (1u << 20)
#define MANY_PROCESSES 8u
#define WARM_UP 100u
#define ALONE_TIMES 100u

enum kind { ALONE, VERISTORE, KINDS };
static const char *const kind_words[KINDS] = {"plain", "veristore"};
static const char *const kind_labels[KINDS] = {"disk alone", "VeriStore"};

/* What a turn has: a cluster, or none. */
struct cluster {
	enum kind kind;
	unsigned variant;
	struct nodes nodes;
};

struct bench {
	const struct bench_cluster_settings *s;
	struct table *table;
	enum kind kind[KINDS];
	const char *label[KINDS];
	unsigned count;
	char work[PROC_PATH_MAX], program[PROC_PATH_MAX];
	struct cluster c;
};

/* --- rows ------------------------------------------------------------------------------ */

static const struct {
	uint32_t bytes;
	const char *name;
} sizes[] = {{256, "256 B"}, {4096, "4 KiB"}, {MIB, "1 MiB"}};
static const unsigned clients[] = {1, 16, 64, 256};

#define SIZES (sizeof sizes / sizeof *sizes)
#define CLIENTS (sizeof clients / sizeof *clients)

enum { RATE, P50, P99, FIGURES };

static struct table_row put_rows[SIZES][CLIENTS][FIGURES];
static char put_names[SIZES][CLIENTS][FIGURES][48];

static const struct table_row row_file1 = {"4 KiB files durable, 1 process", "files/s", TABLE_MORE,
					   "file"};
static const struct table_row row_file8 = {"4 KiB files durable, 8 processes", "files/s",
					   TABLE_MORE, "file"};
static const struct table_row row_follower = {"  the same through a follower's mount", "files/s",
					      TABLE_MORE, "file"};
static const struct table_row row_write = {"sequential write + fsync (disk: / 3)", "MB/s",
					   TABLE_MORE, "MiB"};
static const struct table_row row_failover = {"leader killed, next put accepted", "ms", TABLE_LESS,
					      NULL};
static const struct table_row row_pause = {"leader paused, next mkdir done", "ms", TABLE_LESS,
					   NULL};

static void name_rows(void)
{
	static const char *const figures[FIGURES] = {"", "  p50", "  p99"};

	for (size_t s = 0; s < SIZES; s++)
		for (size_t c = 0; c < CLIENTS; c++)
			for (size_t f = 0; f < FIGURES; f++) {
				char *name = put_names[s][c][f];

				snprintf(name, sizeof put_names[s][c][f], "%s%s%s, %u client%s",
					 figures[f], f ? ", " : "put ", sizes[s].name, clients[c],
					 clients[c] > 1 ? "s" : "");
				put_rows[s][c][f] = (struct table_row){name, f ? "ms" : "puts/s",
								       f ? TABLE_LESS : TABLE_MORE,
								       f ? NULL : "put"};
			}
}

/* --- groups ---------------------------------------------------------------------------- */

static void failed(struct bench *b, const struct table_row *row, const char *text)
{
	if (!proc_interrupted())
		table_failed(b->table, row, b->c.variant, text);
}

/* Enough for every client, and not more than one client could do in the time. */
static uint64_t count_of(const struct bench_cluster_settings *s, size_t size, unsigned n)
{
	if (sizes[size].bytes == MIB) {
		uint64_t large = s->large_count / (n > 1 ? 1 : 4) + 1;

		return large > n ? large : n;
	}
	return s->put_count * (n == 1 ? 1 : n == 16 ? 4 : 16);
}

static void alone_put(struct bench *b, size_t size)
{
	const struct table_row *row = &put_rows[size][0][P50];
	unsigned times = sizes[size].bytes == MIB ? ALONE_TIMES / 5 : ALONE_TIMES;
	double ms;

	if (alone_put_ms(b->work, sizes[size].bytes, times, &ms))
		table_add(b->table, row, b->c.variant, ms, -1);
	else
		failed(b, row, strerror(errno));
}

static void group_puts(struct bench *b)
{
	struct puts warm = {.value_bytes = sizes[0].bytes, .clients = 1, .count = WARM_UP};
	struct puts_result r;

	if (b->c.kind == VERISTORE)
		nodes_puts(&b->c.nodes, &warm, &r);
	for (size_t s = 0; s < SIZES; s++) {
		if (b->c.kind == ALONE)
			alone_put(b, s);
		for (size_t n = 0; n < CLIENTS && b->c.kind != ALONE; n++) {
			struct puts p = {.value_bytes = sizes[s].bytes,
					 .clients = clients[n],
					 .count = count_of(b->s, s, clients[n])};
			const struct table_row *row = put_rows[s][n];

			if (proc_interrupted())
				return;
			if (!nodes_puts(&b->c.nodes, &p, &r)) {
				failed(b, &row[RATE], b->c.nodes.why);
				continue;
			}
			table_add(b->table, &row[RATE], b->c.variant, r.per_second,
				  r.cpu_s * 1e6 / (double)p.count);
			table_add(b->table, &row[P50], b->c.variant, r.p50_ms, -1);
			table_add(b->table, &row[P99], b->c.variant, r.p99_ms, -1);
		}
	}
}

/* Work on files: through the mount of node, or on the plain file system. */
static bool work(struct bench *b, unsigned node, const struct client_job *job,
		 struct client_result *r)
{
	struct client_job j = *job;
	uint64_t cpu = nodes_cpu_ns(&b->c.nodes);
	bool ok;

	j.dir = b->c.kind == ALONE ? b->work : b->c.nodes.node[node].dir;
	j.passes = 1;
	/* elsewhere close is not enough */
	j.sync = b->c.kind == ALONE;
	memset(r, 0, sizeof *r);
	ok = !proc_interrupted() && client_run(&j, 0, r);
	r->cpu_s += (double)(nodes_cpu_ns(&b->c.nodes) - cpu) * 1e-9;
	return ok;
}

static void make_files(struct bench *b, const struct table_row *row, unsigned node,
		       unsigned processes, const char *sub)
{
	struct client_job j = {.work = client_create,
			       .sub = sub,
			       .processes = processes,
			       .count = b->s->small_count / (processes > 1 ? 4 : 1)};
	double files = (double)(j.count * processes);
	struct client_result r;

	if (work(b, node, &j, &r))
		table_add(b->table, row, b->c.variant, files / r.seconds, r.cpu_s * 1e6 / files);
	else
		failed(b, row, r.why);
}

static void group_files(struct bench *b)
{
	struct client_job warm = {.work = client_warm_up,
				  .sub = "warm-up",
				  .processes = 1,
				  .count = WARM_UP / 2};
	unsigned leader = b->c.nodes.leader;
	struct client_result r;

	if (!work(b, leader, &warm, &r) && !proc_interrupted())
		fprintf(stderr, "veristore-bench: warm-up: %s\n", r.why);
	make_files(b, &row_file1, leader, 1, "one");
	if (b->c.kind == VERISTORE)
		make_files(b, &row_follower, (leader + 1) % NODES, 1, "follower");
	make_files(b, &row_file8, leader, MANY_PROCESSES, "many");
}

/* Three replicas share this disk, so the disk alone has a third of its speed to offer. */
static void group_stream(struct bench *b)
{
	struct client_job j = {.work = client_big_write,
			       .sub = "stream",
			       .processes = 1,
			       .bytes = b->s->big_bytes};
	double share = b->c.kind == ALONE ? NODES : 1;
	struct client_result r;

	if (work(b, b->c.nodes.leader, &j, &r))
		table_add(b->table, &row_write, b->c.variant,
			  (double)j.bytes / 1e6 / r.seconds / share,
			  r.cpu_s * 1e6 * MIB / (double)j.bytes);
	else
		failed(b, &row_write, r.why);
}

static void group_failover(struct bench *b)
{
	for (unsigned i = 0; i < b->s->kills && !proc_interrupted(); i++) {
		double ms;

		if (nodes_failover(&b->c.nodes, &ms))
			table_add(b->table, &row_failover, b->c.variant, ms, -1);
		else
			failed(b, &row_failover, b->c.nodes.why);
	}
	for (unsigned i = 0; b->c.kind == VERISTORE && i < b->s->kills && !proc_interrupted();
	     i++) {
		double ms;

		if (nodes_pause_leader(&b->c.nodes, &ms))
			table_add(b->table, &row_pause, b->c.variant, ms, -1);
		else
			failed(b, &row_pause, b->c.nodes.why);
	}
}

static const struct group {
	const char *name;
	void (*run)(struct bench *b);
	unsigned kinds; /* bit set of enum kind */
	const char *what;
} groups[] = {
	{"puts", group_puts, ~0u, "256 B, 4 KiB and 1 MiB by 1, 16, 64 and 256 clients"},
	{"files", group_files, 1 << ALONE | 1 << VERISTORE, "4 KiB files through one mount"},
	{"stream", group_stream, 1 << ALONE | 1 << VERISTORE, "a large file through one mount"},
	{"failover", group_failover, ~(1u << ALONE), "kill -9 and SIGSTOP of the leader"},
};

#define GROUPS (sizeof groups / sizeof *groups)

const char *bench_cluster_group(size_t i, const char **what)
{
	if (i >= GROUPS)
		return NULL;
	*what = groups[i].what;
	return groups[i].name;
}

/* --- rounds ---------------------------------------------------------------------------- */

static void take_turn(struct bench *b, const struct group *g, unsigned variant)
{
	struct cluster *c = &b->c;
	bool ok = true;

	memset(c, 0, sizeof *c);
	c->kind = b->kind[variant];
	c->variant = variant;
	sync();
	if (c->kind == VERISTORE)
		ok = nodes_up(&c->nodes, b->work, b->program, b->s->options);
	if (ok)
		g->run(b);
	else if (!proc_interrupted())
		fprintf(stderr, "veristore-bench: %s: %s\n", b->label[variant], c->nodes.why);
	nodes_down(&c->nodes);
}

static void run_groups(struct bench *b)
{
	for (size_t i = 0; i < GROUPS; i++) {
		const struct group *g = &groups[i];

		if (!bench_chosen(b->s->only, g->name))
			continue;
		for (unsigned n = 0; n < b->s->rounds && !proc_interrupted(); n++) {
			if (!b->s->quiet)
				fprintf(stderr, "veristore-bench: cluster, %s, round %u of %u\n",
					g->name, n + 1, b->s->rounds);
			/* VeriStore first: it has every row, in the right order */
			for (unsigned v = b->count; v-- && !proc_interrupted();)
				if (g->kinds >> b->kind[v] & 1)
					take_turn(b, g, v);
		}
	}
}

/* Whether this kind can run here; says why not. */
static bool usable(struct bench *b, enum kind k)
{
	char own[PROC_PATH_MAX];

	if (k != VERISTORE)
		return true;
	if (access("/dev/fuse", R_OK | W_OK)) {
		fprintf(stderr, "veristore-bench: no mounts: /dev/fuse: %s\n", strerror(errno));
		return false;
	}
	if ((!b->s->programs && !proc_own_dir(own)) ||
	    !proc_format(b->program, sizeof b->program, "%s/veristore",
			 b->s->programs ? b->s->programs : own) ||
	    access(b->program, X_OK)) {
		fprintf(stderr, "veristore-bench: no VeriStore: %s: %s\n", b->program,
			strerror(errno));
		return false;
	}
	return true;
}

static void print_settings(const struct bench_cluster_settings *s)
{
	char a[HUMAN_MAX], b[HUMAN_MAX];

	printf("Cluster, %u rounds: three nodes on loopback, all on this disk; a file of %s, %s "
	       "small files.  ",
	       s->rounds, human_bytes(s->big_bytes, a), human_count(s->small_count, b));
	printf("VeriStore's clients of puts are in the leader's daemon, as its mount is.  The disk "
	       "alone: for a put one fdatasync and one "
	       "loopback round trip.\n\n");
}

bool bench_cluster(const struct bench_cluster_settings *s)
{
	struct bench *b = calloc(1, sizeof *b);
	bool ok = false;

	if (!b)
		return false;
	b->s = s;
	if (!bench_work_dir(s->dir, b->work)) {
		fprintf(stderr, "veristore-bench: %s: %s\n", s->dir, strerror(errno));
		free(b);
		return false;
	}
	name_rows();
	for (enum kind k = ALONE; k < KINDS; k++)
		if (bench_chosen(s->variants, kind_words[k]) && usable(b, k)) {
			b->label[b->count] = kind_labels[k];
			b->kind[b->count++] = k;
		}
	if (b->count)
		b->table = table_new(b->label, b->count);
	if (b->table) {
		machine_print(b->work, stdout);
		print_settings(s);
		run_groups(b);
		table_print(b->table, s->markdown, stdout);
		ok = true;
	}
	proc_remove_tree(b->work);
	table_free(b->table);
	free(b);
	return ok;
}
