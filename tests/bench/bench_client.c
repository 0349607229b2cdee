#include "tests/bench/bench_client_int.h"
#include "tests/bench/bench_proc.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <time.h>
#include <unistd.h>

#define BIG_STEP (1u << 20)
#define TREE_FANOUT 100u
#define SOURCE_FANOUT 10u
#define APPEND_BYTES 256
#define SERVED_FANOUT 20u
#define SERVED_BYTES_MAX (256u << 10)
#define SERVED_APPEND_MAX (16u << 10)
#define LATENCIES_MAX (1u << 20)
#define NAME_CAP 64u

struct client {
	const struct client_job *job;
	struct slot *slot;
	int ready, gate;
	unsigned who;
	uint64_t random;
	uint8_t *buf; /* BIG_STEP bytes, page aligned, not zeros */
};

static bool fail(struct client *c, const char *what, const char *name)
{
	snprintf(c->slot->why, sizeof c->slot->why, "%.40s %.100s: %.100s", what, name,
		 errno ? strerror(errno) : "unexpected result");
	return false;
}

/* Wait for the others; work that counts begins behind it. */
static void go(struct client *c)
{
	char byte = 1;

	if (write(c->ready, &byte, 1) != 1 || read(c->gate, &byte, 1) != 1)
		_exit(1);
	c->slot->cpu_ns = proc_cpu_ns(getpid());
	c->slot->write_bytes = proc_write_bytes(getpid());
	c->slot->start_ns = proc_now_ns();
}

/* xorshift64 (Marsaglia 2003) */
static uint64_t random_below(struct client *c, uint64_t n)
{
	c->random ^= c->random << 13;
	c->random ^= c->random >> 7;
	c->random ^= c->random << 17;
	return c->random % n;
}

static bool enter_own(struct client *c)
{
	char name[NAME_CAP];

	snprintf(name, sizeof name, "d%u", c->who);
	if ((mkdir(name, 0755) && errno != EEXIST) || chdir(name))
		return fail(c, "enter", name);
	return true;
}

static void small_name(char name[NAME_CAP], uint64_t i)
{
	snprintf(name, NAME_CAP, "file-%07llu", (unsigned long long)i);
}

static bool make_small(struct client *c, const char *name)
{
	int fd = open(name, O_CREAT | O_WRONLY | O_TRUNC, 0644);

	if (fd < 0 || write(fd, c->buf, CLIENT_SMALL) != CLIENT_SMALL ||
	    (c->job->sync && fsync(fd)) || close(fd))
		return fail(c, "create", name);
	return true;
}

static bool read_small(struct client *c, const char *name)
{
	int fd = open(name, O_RDONLY);

	errno = fd < 0 ? errno : 0;
	if (fd < 0 || read(fd, c->buf, CLIENT_SMALL) != CLIENT_SMALL || close(fd))
		return fail(c, "read", name);
	return true;
}

bool client_probe(struct client *c)
{
	int fd = open("probe", O_CREAT | O_RDWR, 0600);

	if (fd < 0 || pwrite(fd, c->buf, CLIENT_SMALL, 0) != CLIENT_SMALL || fsync(fd))
		return fail(c, "create", "probe");
	go(c);
	for (uint64_t i = 0; i < c->job->count; i++)
		if (pwrite(fd, c->buf, CLIENT_SMALL, 0) != CLIENT_SMALL || fdatasync(fd))
			return fail(c, "write", "probe");
	close(fd);
	return true;
}

bool client_warm_up(struct client *c)
{
	char name[NAME_CAP];
	struct stat st;

	if (!enter_own(c))
		return false;
	go(c);
	for (uint64_t i = 0; i < c->job->count; i++) {
		small_name(name, i);
		if (!make_small(c, name) || !read_small(c, name))
			return false;
		if (lstat(name, &st))
			return fail(c, "lstat", name);
	}
	return true;
}

static bool write_all(struct client *c, int fd, uint64_t bytes, const char *name)
{
	for (uint64_t done = 0; done < bytes;) {
		uint64_t left = bytes - done;
		ssize_t n = write(fd, c->buf, left < BIG_STEP ? left : BIG_STEP);

		if (n <= 0)
			return fail(c, "write", name);
		done += (uint64_t)n;
	}
	return true;
}

static bool write_big(struct client *c, const char *name, int flags)
{
	int fd;

	go(c);
	fd = open(name, O_CREAT | O_WRONLY | flags, 0644);
	if (fd < 0)
		return fail(c, "create", name);
	if (!write_all(c, fd, c->job->bytes, name))
		return false;
	if (fsync(fd) || close(fd))
		return fail(c, "sync", name);
	return true;
}

bool client_big_write(struct client *c)
{
	return write_big(c, "big", O_TRUNC);
}

bool client_big_append(struct client *c)
{
	return write_big(c, "appended", O_APPEND);
}

bool client_big_read(struct client *c)
{
	uint64_t done = 0;
	ssize_t n;
	int fd;

	go(c);
	fd = open("big", O_RDONLY);
	if (fd < 0)
		return fail(c, "open", "big");
	errno = 0;
	while ((n = read(fd, c->buf, BIG_STEP)) > 0)
		done += (uint64_t)n;
	close(fd);
	return n == 0 && done == c->job->bytes ? true : fail(c, "read", "big");
}

bool client_big_random(struct client *c)
{
	uint64_t blocks = c->job->bytes / CLIENT_SMALL;
	int fd = open("big", O_RDONLY);

	if (fd < 0)
		return fail(c, "open", "big");
	posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
	if (c->job->forget)
		posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
	go(c);
	for (uint64_t i = 0; i < c->job->count; i++) {
		off_t off = (off_t)(random_below(c, blocks) * CLIENT_SMALL);

		errno = 0;
		if (pread(fd, c->buf, CLIENT_SMALL, off) != CLIENT_SMALL)
			return fail(c, "read", "big");
	}
	close(fd);
	return true;
}

bool client_update_make(struct client *c)
{
	char name[NAME_CAP];
	int fd;

	go(c);
	snprintf(name, sizeof name, "u%u", c->who);
	fd = open(name, O_CREAT | O_WRONLY | O_TRUNC, 0644);
	if (fd < 0)
		return fail(c, "create", name);
	if (!write_all(c, fd, c->job->bytes, name))
		return false;
	if (fsync(fd) || close(fd))
		return fail(c, "sync", name);
	return true;
}

bool client_update(struct client *c)
{
	uint64_t blocks = c->job->bytes / CLIENT_SMALL;
	char name[NAME_CAP];
	int fd;

	snprintf(name, sizeof name, "u%u", c->who);
	fd = open(name, O_RDWR);
	if (fd < 0)
		return fail(c, "open", name);
	go(c);
	for (uint64_t i = 0; i < c->job->count; i++) {
		off_t off = (off_t)(random_below(c, blocks) * CLIENT_SMALL);

		if (pwrite(fd, c->buf, CLIENT_SMALL, off) != CLIENT_SMALL || fdatasync(fd))
			return fail(c, "write", name);
	}
	c->slot->end_ns = proc_now_ns();
	close(fd);
	return true;
}

/* Call each(c, name) for count names in the process's own directory. */
static bool for_small(struct client *c, bool (*each)(struct client *c, const char *name))
{
	char name[NAME_CAP];

	if (!enter_own(c))
		return false;
	go(c);
	for (uint64_t i = 0; i < c->job->count * c->job->passes; i++) {
		small_name(name, i % c->job->count);
		if (!each(c, name))
			return false;
	}
	return true;
}

bool client_create(struct client *c)
{
	return for_small(c, make_small);
}

static void served_name(char name[NAME_CAP], uint64_t i)
{
	snprintf(name, NAME_CAP, "%llu/file-%07llu", (unsigned long long)(i / SERVED_FANOUT),
		 (unsigned long long)i);
}

static bool write_served(struct client *c, const char *name, int flags, uint64_t most_bytes)
{
	const int fd = open(name, O_WRONLY | flags, 0644);

	if (fd < 0)
		return fail(c, "open", name);
	return write_all(c, fd, 1 + random_below(c, most_bytes), name) &&
	       (!close(fd) || fail(c, "close", name));
}

static bool read_served(struct client *c, const char *name)
{
	const int fd = open(name, O_RDONLY);
	ssize_t n;

	if (fd < 0)
		return fail(c, "open", name);
	while ((n = read(fd, c->buf, BIG_STEP)) > 0)
		;
	return (!n && !close(fd)) || fail(c, "read", name);
}

bool client_server_files(struct client *c)
{
	char name[NAME_CAP];

	if (!enter_own(c))
		return false;
	go(c);
	for (uint64_t i = 0; i < c->job->count; i++) {
		snprintf(name, sizeof name, "%llu", (unsigned long long)(i / SERVED_FANOUT));
		if (i % SERVED_FANOUT == 0 && mkdir(name, 0755))
			return fail(c, "mkdir", name);
		served_name(name, i);
		if (!write_served(c, name, O_CREAT | O_EXCL, SERVED_BYTES_MAX))
			return false;
	}
	return true;
}

static bool serve(struct client *c, uint64_t turn, const char *name)
{
	struct stat st;

	switch (turn % 5) {
	case 0:
		return write_served(c, name, O_TRUNC, SERVED_BYTES_MAX);
	case 1:
		return write_served(c, name, O_APPEND, SERVED_APPEND_MAX);
	case 2:
		return read_served(c, name);
	case 3:
		return unlink(name) ? fail(c, "unlink", name)
				    : write_served(c, name, O_CREAT | O_EXCL, SERVED_BYTES_MAX);
	default:
		return !stat(name, &st) || fail(c, "stat", name);
	}
}

bool client_server_mix(struct client *c)
{
	char name[NAME_CAP];

	if (!enter_own(c))
		return false;
	go(c);
	for (uint64_t turn = 0; turn < c->job->count; turn++) {
		served_name(name, random_below(c, c->job->count));
		if (!serve(c, turn, name))
			return false;
	}
	return true;
}

static int by_value(const void *a, const void *b)
{
	const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return (x > y) - (x < y);
}

/* Returns how many it has created, or 0 after an error. */
static uint32_t time_creates(struct client *c, uint64_t end_ns, uint64_t *took_ns)
{
	uint64_t now_ns = proc_now_ns();
	char name[NAME_CAP];
	uint32_t count = 0;

	do {
		const uint64_t began_ns = now_ns;

		small_name(name, count);
		if (!make_small(c, name))
			return 0;
		now_ns = proc_now_ns();
		took_ns[count++] = now_ns - began_ns;
	} while (now_ns < end_ns && count < LATENCIES_MAX);
	return count;
}

static bool record_latency(struct client *c, uint64_t end_ns)
{
	uint64_t *took_ns = malloc(LATENCIES_MAX * sizeof *took_ns);
	const uint32_t count = took_ns ? time_creates(c, end_ns, took_ns) : 0;

	if (!took_ns)
		return fail(c, "allocate", "latencies");
	if (count) {
		const uint32_t median = count / 2, p99 = count - 1 - count / 100;

		qsort(took_ns, count, sizeof *took_ns, by_value);
		c->slot->latency = (struct client_latency){(double)took_ns[median] / 1e6,
							   (double)took_ns[p99] / 1e6,
							   (double)took_ns[count - 1] / 1e6};
	}
	free(took_ns);
	return count;
}

static bool keep_writing(struct client *c, uint64_t end_ns)
{
	if (chdir(c->job->other_dir))
		return fail(c, "enter", c->job->other_dir);
	while (proc_now_ns() < end_ns) {
		int fd = open("big", O_CREAT | O_WRONLY | O_TRUNC, 0644);

		if (fd < 0)
			return fail(c, "create", "big");
		for (uint64_t done = 0; done < c->job->bytes && proc_now_ns() < end_ns;
		     done += BIG_STEP)
			if (!write_all(c, fd, BIG_STEP, "big"))
				return false;
		if (fsync(fd) || close(fd))
			return fail(c, "sync", "big");
	}
	return true;
}

bool client_mixed(struct client *c)
{
	go(c);
	return (c->who ? keep_writing
		       : record_latency)(c,
					 c->slot->start_ns + c->job->span_ms * UINT64_C(1000000));
}

bool client_read_small(struct client *c)
{
	return for_small(c, read_small);
}

static bool unlink_one(struct client *c, const char *name)
{
	return !unlink(name) || fail(c, "unlink", name);
}

bool client_unlink(struct client *c)
{
	return for_small(c, unlink_one);
}

static bool rename_one(struct client *c, const char *name)
{
	char to[NAME_CAP];

	snprintf(to, sizeof to, "renamed-%.40s", name);
	return !rename(name, to) || fail(c, "rename", name);
}

bool client_rename(struct client *c)
{
	return for_small(c, rename_one);
}

static bool unlink_renamed_one(struct client *c, const char *name)
{
	char renamed[NAME_CAP];

	snprintf(renamed, sizeof renamed, "renamed-%.40s", name);
	return unlink_one(c, renamed);
}

bool client_unlink_renamed(struct client *c)
{
	return for_small(c, unlink_renamed_one);
}

static bool mkdir_one(struct client *c, const char *name)
{
	char dir[NAME_CAP];

	snprintf(dir, sizeof dir, "dir-%.40s", name);
	return !mkdir(dir, 0755) || fail(c, "mkdir", dir);
}

bool client_mkdir(struct client *c)
{
	return for_small(c, mkdir_one);
}

static bool mknod_one(struct client *c, const char *name)
{
	return !mknod(name, S_IFREG | 0644, 0) || fail(c, "mknod", name);
}

bool client_mknod(struct client *c)
{
	return for_small(c, mknod_one);
}

static bool stat_one(struct client *c, const char *name)
{
	struct stat st;

	return !lstat(name, &st) || fail(c, "lstat", name);
}

bool client_stat(struct client *c)
{
	return for_small(c, stat_one);
}

bool client_missing(struct client *c)
{
	char name[NAME_CAP];
	struct stat st;

	if (!enter_own(c))
		return false;
	go(c);
	for (uint64_t i = 0; i < c->job->count * c->job->passes; i++) {
		snprintf(name, sizeof name, "none-%u", (unsigned)(i % 8));
		if (!lstat(name, &st) || errno != ENOENT)
			return fail(c, "lstat", name);
	}
	return true;
}

static bool list_once(struct client *c, bool details)
{
	uint64_t seen = 0;
	struct dirent *e;
	struct stat st;
	DIR *d;

	d = opendir(".");
	if (!d)
		return fail(c, "opendir", ".");
	while (errno = 0, e = readdir(d)) {
		seen++;
		if (!details || e->d_name[0] == '.')
			continue;
		if (lstat(e->d_name, &st))
			return fail(c, "lstat", e->d_name);
		if (lgetxattr(e->d_name, "system.posix_acl_access", NULL, 0) < 0 &&
		    errno != ENODATA && errno != ENOTSUP)
			return fail(c, "getxattr", e->d_name);
	}
	if (errno || seen < c->job->count)
		return fail(c, "readdir", ".");
	closedir(d);
	return true;
}

static bool list(struct client *c, bool details)
{
	if (!enter_own(c))
		return false;
	go(c);
	for (unsigned i = 0; i < c->job->passes; i++)
		if (!list_once(c, details))
			return false;
	return true;
}

bool client_ls(struct client *c)
{
	return list(c, false);
}

bool client_ls_long(struct client *c)
{
	return list(c, true);
}

bool client_tree(struct client *c)
{
	char name[NAME_CAP];

	go(c);
	if (mkdir("tree", 0755))
		return fail(c, "mkdir", "tree");
	for (uint64_t i = 0; i < c->job->count; i++) {
		unsigned dir = (unsigned)(i / TREE_FANOUT);

		snprintf(name, sizeof name, "tree/%u", dir);
		if (i % TREE_FANOUT == 0 && mkdir(name, 0755))
			return fail(c, "mkdir", name);
		snprintf(name, sizeof name, "tree/%u/%llu", dir, (unsigned long long)i);
		if (!mknod_one(c, name))
			return false;
	}
	return true;
}

/* Number of names below the directory at, one level of directories deep or more. */
static uint64_t find_below(int at, const char *name, unsigned depth)
{
	int fd = openat(at, name, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
	DIR *d = fd < 0 ? NULL : fdopendir(fd);
	struct dirent *e;
	uint64_t seen = 0;

	while (d && (e = readdir(d))) {
		if (e->d_name[0] == '.')
			continue;
		seen++;
		if (e->d_type == DT_DIR && depth)
			seen += find_below(fd, e->d_name, depth - 1);
	}
	if (d)
		closedir(d);
	return seen;
}

bool client_find(struct client *c)
{
	go(c);
	for (unsigned i = 0; i < c->job->passes; i++) {
		errno = 0;
		if (find_below(AT_FDCWD, "tree", 8) < c->job->count)
			return fail(c, "find", "tree");
	}
	return true;
}

bool client_append(struct client *c)
{
	int fd = open("log", O_CREAT | O_WRONLY | O_APPEND, 0644);

	if (fd < 0)
		return fail(c, "create", "log");
	go(c);
	for (uint64_t i = 0; i < c->job->count; i++)
		if (write(fd, c->buf, APPEND_BYTES) != APPEND_BYTES || fsync(fd))
			return fail(c, "append to", "log");
	return !close(fd) || fail(c, "close", "log");
}

bool client_source_tree(struct client *c)
{
	char name[NAME_CAP];

	go(c);
	if (mkdir("tree", 0755))
		return fail(c, "mkdir", "tree");
	for (uint64_t i = 0; i < c->job->count; i++) {
		const unsigned dir = (unsigned)(i / SOURCE_FANOUT);
		const uint64_t least = UINT64_C(256) << random_below(c, 8);
		const uint64_t len = least + random_below(c, least);
		int fd;

		snprintf(name, sizeof name, "tree/%u", dir);
		if (i % SOURCE_FANOUT == 0 && mkdir(name, 0755))
			return fail(c, "mkdir", name);
		for (uint64_t k = 0; k < len; k++)
			c->buf[k] = (uint8_t)('a' + random_below(c, 16));
		snprintf(name, sizeof name, "tree/%u/%u.txt", dir, (unsigned)i);
		fd = open(name, O_CREAT | O_WRONLY, 0644);
		if (fd < 0 || !write_all(c, fd, len, name) || close(fd))
			return fail(c, "create", name);
	}
	return true;
}

/* Keep the user's locale and settings, such as GIT_DIR or TAR_OPTIONS, out of a script. */
static bool reset_environment(void)
{
	const char *inherited = getenv("PATH");
	char *path = strdup(inherited ? inherited : "/usr/bin:/bin");
	bool ok = path && !clearenv() && !setenv("PATH", path, 1) &&
		  !setenv("GIT_CONFIG_NOSYSTEM", "1", 1);

	free(path);
	return ok;
}

bool client_script(struct client *c)
{
	char log[PROC_PATH_MAX], count[NAME_CAP], line[CLIENT_WHY_MAX] = "";
	const char *const argv[] = {"sh", "-c", c->job->script, "sh", c->job->source, count, NULL};
	FILE *output;

	snprintf(count, sizeof count, "%llu", (unsigned long long)c->job->count);
	if (!proc_format(log, sizeof log, "%s/script.log", c->job->source) ||
	    (truncate(log, 0) && errno != ENOENT) || !reset_environment())
		return fail(c, "prepare", c->job->script);
	go(c);
	if (proc_run(argv, log, RUN_MS))
		return true;
	output = fopen(log, "re");
	if (output && fgets(line, sizeof line, output))
		line[strcspn(line, "\n")] = 0;
	if (output)
		fclose(output);
	snprintf(c->slot->why, sizeof c->slot->why, "%s", *line ? line : c->job->script);
	return false;
}

_Noreturn void client_main(const struct client_job *j, struct slot *slot, unsigned who, int ready,
			   int gate)
{
	struct client c = {.job = j, .slot = slot, .who = who, .ready = ready, .gate = gate};
	struct sigaction dfl = {.sa_handler = SIG_DFL};
	bool ok;

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	sigaction(SIGINT, &dfl, NULL);
	sigaction(SIGTERM, &dfl, NULL);
	sigaction(SIGHUP, &dfl, NULL);
	c.random = 0x9e3779b97f4a7c15u * (who + 1);
	c.buf = aligned_alloc(CLIENT_SMALL, BIG_STEP);
	if (!c.buf)
		_exit(1);
	for (uint32_t i = 0; i < BIG_STEP; i += 8) {
		uint64_t v = random_below(&c, UINT64_MAX);

		memcpy(c.buf + i, &v, sizeof v);
	}
	if (chdir(j->dir) || (mkdir(j->sub, 0755) && errno != EEXIST) || chdir(j->sub)) {
		fail(&c, "enter", j->sub);
		_exit(1);
	}
	ok = j->work(&c);
	if (!slot->end_ns)
		slot->end_ns = proc_now_ns();
	slot->cpu_ns = proc_cpu_ns(getpid()) - slot->cpu_ns;
	slot->write_bytes = proc_write_bytes(getpid()) - slot->write_bytes;
	_exit(ok ? 0 : 1);
}
