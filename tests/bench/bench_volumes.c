#include "tests/bench/bench_volumes.h"

#include "tests/bench/bench_machine.h"
#include "tests/bench/bench_table.h"
#include "tests/bench/bench_target.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define STEP_MS (600u * 1000u)
#define FILES_PER_DIR 1000u
#define BLOCK 4096u
#define PIECE (128u << 10)
#define SYNC_EVERY 64u
#define MIB 1048576.0

enum group { INSIDE, BESIDE, CLONE, GROUPS };

static const struct {
	const char *name, *what, *columns[2];
} groups[GROUPS] = {
	{"inside", "work in a volume, against the same work outside", {"outside", "inside"}},
	{"beside",
	 "work beside --files idle volumes, each with a snapshot and a schedule",
	 {"no volumes", "idle volumes"}},
	{"clone",
	 "a clone of 100 times --files files, small or large",
	 {"100 B each", "256 KiB each"}},
};

/* Each column has a daemon of its own.  Both run at once, so that their turns can alternate. */
struct site {
	struct target target;
	char dir[PROC_PATH_MAX]; /* where the work is done */
};

struct bench {
	const struct bench_settings *s;
	struct table *table;
	char work[PROC_PATH_MAX], daemon[PROC_PATH_MAX], admin[PROC_PATH_MAX], options[1024];
	struct site site[2];
};

static char data[PIECE] = "data";

const char *bench_volumes_group(size_t i, const char **what)
{
	if (i >= GROUPS)
		return NULL;
	*what = groups[i].what;
	return groups[i].name;
}

#define ADMIN(b, t, ...)                                                                     \
	proc_run((const char *const[]){(b)->admin, "--timeout=600", "-s", (t)->target.store, \
				       __VA_ARGS__, NULL},                                   \
		 (t)->target.log, STEP_MS)

/* --- the work; each function returns how much it has done, or 0 after a failure --- */

static bool path_of(const struct site *t, uint64_t i, char path[PROC_PATH_MAX])
{
	return !proc_interrupted() && proc_format(path, PROC_PATH_MAX, "%s/%" PRIu64 "/%" PRIu64,
						  t->dir, i / FILES_PER_DIR, i);
}

static int create_file(const struct site *t, uint64_t i)
{
	char path[PROC_PATH_MAX];

	if (i % FILES_PER_DIR == 0 &&
	    proc_format(path, sizeof path, "%s/%" PRIu64, t->dir, i / FILES_PER_DIR) &&
	    mkdir(path, 0755) && errno != EEXIST)
		return -1;
	return path_of(t, i, path) ? open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644) : -1;
}

static int open_large(const struct site *t, int flags)
{
	char path[PROC_PATH_MAX];

	return proc_format(path, sizeof path, "%s/large", t->dir)
		       ? open(path, O_RDWR | O_CLOEXEC | flags, 0644)
		       : -1;
}

static bool finish(int fd, bool ok)
{
	return fd >= 0 && !close(fd) && ok;
}

static double create_small(const struct site *t, uint64_t scale)
{
	for (uint64_t i = 0; i < 5 * scale; i++) {
		const int fd = create_file(t, i);

		if (!finish(fd, fd >= 0 && write(fd, data, BLOCK) == BLOCK))
			return 0;
	}
	return 5 * (double)scale;
}

static double remove_small(const struct site *t, uint64_t scale)
{
	char path[PROC_PATH_MAX];

	for (uint64_t i = 0; i < 5 * scale; i++)
		if (!path_of(t, i, path) || unlink(path))
			return 0;
	return 5 * (double)scale;
}

static bool write_pieces(int fd, uint64_t count)
{
	while (count && !proc_interrupted() && write(fd, data, PIECE) == PIECE)
		count--;
	return !count && !fsync(fd);
}

static double write_large(const struct site *t, uint64_t scale)
{
	const int fd = open_large(t, O_CREAT | O_TRUNC);

	return finish(fd, fd >= 0 && write_pieces(fd, scale)) ? (double)scale * PIECE / MIB : 0;
}

static double overwrite(const struct site *t, uint64_t scale)
{
	const int fd = open_large(t, 0);
	bool ok = fd >= 0;

	for (uint64_t i = 1; ok && i <= 5 * scale; i++) {
		const uint64_t block = i * 2654435761u % (scale * (PIECE / BLOCK));

		ok = pwrite(fd, data, BLOCK, (off_t)(block * BLOCK)) == BLOCK &&
		     (i % SYNC_EVERY || !fsync(fd));
	}
	return finish(fd, ok) ? 5 * (double)scale : 0;
}

static const struct work {
	double (*run)(const struct site *t, uint64_t scale);
	struct table_row row;
} works[] = {
	{create_small, {"create 4 KiB", "files/s", TABLE_MORE, "file"}},
	{remove_small, {"remove", "files/s", TABLE_MORE, "file"}},
	{write_large, {"write a large file", "MiB/s", TABLE_MORE, "MiB"}},
	{overwrite, {"overwrite 4 KiB", "writes/s", TABLE_MORE, "write"}},
};

static bool measure_work(struct bench *b, const struct work *w, unsigned column)
{
	const struct site *t = &b->site[column];
	const uint64_t cpu = proc_cpu_ns(t->target.daemon), began = proc_now_ns();
	const double amount = w->run(t, b->s->small_count);

	if (amount > 0)
		table_add(b->table, &w->row, column, amount * 1e9 / (double)(proc_now_ns() - began),
			  (double)(proc_cpu_ns(t->target.daemon) - cpu) / 1e3 / amount);
	/* What is left for the background must not run during the other column's turn. */
	return amount > 0 && ADMIN(b, t, "gc");
}

static bool measure_clone(struct bench *b, unsigned column)
{
	static const struct table_row row = {"clone", "ms", TABLE_LESS, "file"};
	const struct site *t = &b->site[column];
	const uint64_t cpu = proc_cpu_ns(t->target.daemon), began = proc_now_ns();

	if (!ADMIN(b, t, "volume", "create", "clone", "--size=1T", "--from=work"))
		return false;
	table_add(b->table, &row, column, (double)(proc_now_ns() - began) / 1e6,
		  (double)(proc_cpu_ns(t->target.daemon) - cpu) / 1e5 / (double)b->s->small_count);
	return ADMIN(b, t, "volume", "delete", "clone", "--yes");
}

/* --- preparing --- */

static bool add_idle_volumes(const struct bench *b, const struct site *t)
{
	bool ok = true;
	char name[32];

	for (uint64_t i = 0; ok && i < b->s->small_count; i++) {
		snprintf(name, sizeof name, "idle%" PRIu64, i);
		ok = ADMIN(b, t, "volume", "create", name, "--size=1G") &&
		     ADMIN(b, t, "snapshot", "schedule", "--volume", name, "--weekly=4");
	}
	while (ok && !proc_interrupted()) { /* until the schedule has reached the last one */
		char path[PROC_PATH_MAX];
		struct stat st;

		ok = proc_format(path, sizeof path, "%s/%s/.snapshots", t->target.dir, name) &&
		     !stat(path, &st);
		if (ok && st.st_nlink > 2)
			break;
		proc_sleep_ms(100);
	}
	return ok;
}

/* Large files share the data of one, so that the disk need not hold them all. */
static bool add_source_files(const struct bench *b, const struct site *t, bool are_large)
{
	const int source = open_large(t, O_CREAT);
	bool ok = source >= 0 && write_pieces(source, 2);

	for (uint64_t i = 0; ok && i < 100 * b->s->small_count; i++) {
		const int fd = create_file(t, i);

		ok = finish(fd,
			    fd >= 0 && (are_large ? copy_file_range(source, &(off_t){0}, fd, NULL,
								    2 * PIECE, 0) == 2 * PIECE
						  : write(fd, data, 100) == 100));
	}
	return finish(source, ok) && ADMIN(b, t, "sync");
}

static bool site_up(struct bench *b, enum group group, unsigned column)
{
	struct site *t = &b->site[column];
	char home[PROC_PATH_MAX], dir[PROC_PATH_MAX];

	if (!bench_work_dir(b->work, home) ||
	    !target_init(&t->target, TARGET_VERISTORE, home, b->daemon, b->options) ||
	    !target_up(&t->target) || !proc_format(dir, sizeof dir, "%s/work", t->target.dir))
		return false;
	memcpy(t->dir, dir, sizeof dir);
	if (group == BESIDE || (group == INSIDE && !column))
		return !mkdir(t->dir, 0755) && (!column || add_idle_volumes(b, t));
	return ADMIN(b, t, "volume", "create", "work", "--size=1T", "--files=1G") &&
	       (group != CLONE || add_source_files(b, t, column));
}

/* The columns take turns at going first. */
static bool run_round(struct bench *b, enum group group, unsigned round)
{
	bool ok = true;

	if (group == CLONE)
		return measure_clone(b, 0) && measure_clone(b, 1);
	for (size_t n = 0; ok && n < 2 * sizeof works / sizeof *works; n++)
		ok = measure_work(b, &works[n / 2], (n + round) % 2);
	return ok;
}

static bool run_group(struct bench *b, enum group group)
{
	static const struct table_row peak = {"peak memory", "MiB", TABLE_LESS, NULL};
	bool ok;

	b->table = table_new(groups[group].columns, 2);
	if (!b->table)
		return false;
	if (!b->s->quiet)
		fprintf(stderr, "volumes: %s\n", groups[group].name);
	memset(b->site, 0, sizeof b->site);
	ok = site_up(b, group, 0) && site_up(b, group, 1);
	for (unsigned round = 0; ok && round < (group == CLONE ? 1 : b->s->rounds); round++)
		ok = run_round(b, group, round);
	if (!ok && !proc_interrupted())
		fprintf(stderr, "veristore-bench: %s failed: %s%s (%s)\n", groups[group].name,
			b->site[0].target.why, b->site[1].target.why, strerror(errno));
	for (unsigned column = 0; column < 2 && *b->site[column].target.home; column++) {
		struct target *t = &b->site[column].target;
		struct proc_memory memory;

		if (ok && proc_memory(t->daemon, &memory))
			table_add(b->table, &peak, column, (double)memory.peak_bytes / MIB, -1);
		target_kill(t);
		target_down(t);
	}
	putchar('\n');
	table_print(b->table, b->s->markdown, stdout);
	fflush(stdout);
	table_free(b->table);
	return ok;
}

bool bench_volumes(const struct bench_settings *s)
{
	static struct bench b;
	char own[PROC_PATH_MAX];
	const char *programs = s->programs ? s->programs : own;
	bool ok = true;

	b.s = s;
	if (!proc_own_dir(own) ||
	    !proc_format(b.daemon, sizeof b.daemon, "%s/veristore", programs) ||
	    !proc_format(b.admin, sizeof b.admin, "%s/veristore-admin", programs) ||
	    !proc_format(b.options, sizeof b.options, "scrub=0,durability=fsync%s%s",
			 *s->options ? "," : "", s->options) ||
	    !bench_work_dir(s->dir, b.work)) {
		fprintf(stderr, "veristore-bench: %s: %s\n", s->dir, strerror(errno));
		return false;
	}
	machine_print(s->dir, stdout);
	for (enum group group = INSIDE; group < GROUPS && !proc_interrupted(); group++)
		if (bench_chosen(s->only, groups[group].name))
			ok = run_group(&b, group) && ok;
	proc_remove_tree(b.work);
	return ok;
}
