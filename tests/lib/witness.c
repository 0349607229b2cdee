#include "tests/lib/witness.h"

#include "tests/lib/rand.h"
#include "tests/lib/testfs.h"

#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define OF_A_KIND 2u /* registers that all write */
#define WORDS_MAX 25600u
#define WORDS_SMALL 500u /* one request reads them */
#define READ_WORDS (1u << 20)
#define PAUSE_MS 2u
#define NO_VALUE UINT64_MAX

enum kind { MOVED, CUT, BOTH, LINKED, GROWN, KINDS };
_Static_assert(KINDS *(WITNESS_NODES + 1) == WITNESS_REGISTERS, "reg_of");

/* One of the processes. */
struct member {
	struct witness *c;
	uint32_t node, who;
	struct rnd r;
	uint64_t sequence;
	uint64_t *buf; /* READ_WORDS */
	char what[WITNESS_PATH + 64];
};

static uint64_t now_ns(void)
{
	struct timespec t;

	clock_gettime(CLOCK_MONOTONIC, &t);
	return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static uint32_t reg_of(enum kind k, uint32_t n)
{
	return (uint32_t)k * (WITNESS_NODES + 1) + n;
}

static void path_of(const struct witness *c, uint32_t node, uint32_t reg,
		    char path[WITNESS_PATH + 64])
{
	static const char *const names[KINDS] = {"moved", "cut", "both", "linked", "grown"};

	snprintf(path, WITNESS_PATH + 64, "%s/%s/%u", c->dir[node],
		 names[reg / (WITNESS_NODES + 1)], reg % (WITNESS_NODES + 1));
}

/* How many words a file with this value has. */
static size_t words_of(enum kind k, uint64_t value)
{
	struct rnd r = rnd_of(value);

	return 1 + rnd_below(&r, k == MOVED && value % 4 == 0 ? WORDS_MAX : WORDS_SMALL);
}

static void say_bad(struct witness *c, const char *what, const char *why)
{
	if (!atomic_exchange(&c->bad, true))
		snprintf(c->why, sizeof c->why, "%s: %s", what, why);
}

/* --- writing; 0 or an errno --- */

static int write_words(int fd, const uint64_t *buf, size_t count)
{
	const char *p = (const char *)buf;
	size_t left = count * sizeof *buf;
	int err = fd < 0 ? errno : 0;

	while (!err && left) {
		ssize_t n = write(fd, p, left);

		if (n <= 0) {
			err = n ? errno : ENOSPC;
		} else {
			p += n;
			left -= (size_t)n;
		}
	}
	return err;
}

static int finish(int fd, int err)
{
	if (fd >= 0 && close(fd) && !err)
		err = errno;
	return err;
}

static int put(struct member *m, const char *path, int flags, enum kind k, uint64_t value)
{
	size_t count = words_of(k, value);
	int fd, err;

	for (size_t i = 0; i < count; i++)
		m->buf[i] = value;
	atomic_fetch_add(&m->c->writing[m->node], 1);
	fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | flags, 0644);
	err = finish(fd, write_words(fd, m->buf, count));
	atomic_fetch_add(&m->c->writing[m->node], 1);
	return err;
}

static int overwrite(struct member *m, struct witness_overwrites *o, enum kind k, uint64_t value)
{
	const uint32_t number = atomic_fetch_add(&o->begun, 1) + 1;
	const bool is_first = atomic_load(&o->ended) == number - 1;
	const int err = put(m, m->what, O_TRUNC, k, value);

	if (!err && is_first && atomic_load(&o->begun) == number)
		atomic_store(&o->clean, number);
	atomic_fetch_add(&o->ended, 1);
	return err;
}

static int move(struct member *m, const char *path, enum kind k, uint64_t value)
{
	char tmp[WITNESS_PATH + 64];
	int err;

	snprintf(tmp, sizeof tmp, "%s/tmp.%u", m->c->dir[m->node], m->node);
	err = put(m, tmp, O_TRUNC, k, value);
	return err ? err : rename(tmp, path) ? errno : 0;
}

static int grow(struct member *m, const char *path, uint64_t value)
{
	int fd, err;

	atomic_fetch_add(&m->c->writing[m->node], 1);
	fd = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
	err = write_words(fd, &value, 1);
	err = finish(fd, err ? err : fsync(fd) ? errno : 0);
	atomic_fetch_add(&m->c->writing[m->node], 1);
	return err;
}

static int link_to(struct member *m, const char *path, uint64_t value)
{
	char tmp[WITNESS_PATH + 64], target[24];

	snprintf(tmp, sizeof tmp, "%s/tmp.%u.%llx", m->c->dir[m->node], m->node,
		 (unsigned long long)value);
	snprintf(target, sizeof target, "%llx", (unsigned long long)value);
	return symlink(target, tmp) || rename(tmp, path) ? errno : 0;
}

static int change(struct member *m, uint32_t reg, uint64_t value)
{
	enum kind k = (enum kind)(reg / (WITNESS_NODES + 1));
	bool moves = k == MOVED || (k == BOTH && rnd_chance(&m->r, 1, 2));

	if (k == GROWN)
		return grow(m, m->what, value);
	if (k == LINKED)
		return link_to(m, m->what, value);
	return moves ? move(m, m->what, k, value) : overwrite(m, &m->c->overwrites[reg], k, value);
}

/* --- reading --- */

static int read_words(struct member *m, const char *path, size_t *count)
{
	int fd = open(path, O_RDONLY | O_CLOEXEC), err = fd < 0 ? errno : 0;
	size_t len = 0;

	while (!err) {
		ssize_t n = read(fd, (char *)m->buf + len, READ_WORDS * sizeof *m->buf - len);

		if (n < 0)
			err = errno;
		if (n <= 0)
			break;
		len += (size_t)n;
	}
	*count = len / sizeof *m->buf;
	return finish(fd, err);
}

/* The value of a file, NO_VALUE when it is not whole. */
static uint64_t value_of(const struct member *m, enum kind k, size_t count)
{
	if (k == GROWN) {
		for (size_t i = 1; i < count; i++)
			if (m->buf[i] <= m->buf[i - 1])
				return NO_VALUE;
		return count ? m->buf[count - 1] : 0;
	}
	for (size_t i = 1; i < count; i++)
		if (m->buf[i] != m->buf[0])
			return NO_VALUE;
	return count && count == words_of(k, m->buf[0]) ? m->buf[0] : NO_VALUE;
}

/* sure: what was seen counts. */
static int look(struct member *m, uint32_t reg, uint64_t *value, bool *sure)
{
	enum kind k = (enum kind)(reg / (WITNESS_NODES + 1));
	_Atomic uint32_t *writing = &m->c->writing[m->node];
	uint32_t before = atomic_load(writing);
	const uint32_t clean = atomic_load(&m->c->overwrites[reg].clean);
	size_t count = 0;
	char text[160];
	int err;

	if (k == LINKED) {
		char target[24] = "";

		err = readlink(m->what, target, sizeof target - 1) < 0 ? errno : 0;
		*value = strtoull(target, NULL, 16);
	} else {
		err = read_words(m, m->what, &count);
		*value = value_of(m, k, count);
	}
	*sure = k == LINKED || k == MOVED || (!(before & 1) && before == atomic_load(writing));
	/* docs/limits.md has the errors of a read that overlaps a truncation. */
	if (atomic_load(&m->c->overwrites[reg].begun) != clean &&
	    (err ? err == EINTR || err == ESTALE : *value == NO_VALUE)) {
		*sure = false;
		return 0;
	}
	if (!err && *value == NO_VALUE && *sure) {
		snprintf(text, sizeof text,
			 "neither old nor new: %zu words from %llx to %llx, %zu make the first one",
			 count, (unsigned long long)m->buf[0],
			 (unsigned long long)m->buf[count ? count - 1 : 0], words_of(k, m->buf[0]));
		say_bad(m->c, m->what, text);
	}
	return err;
}

/* --- a process --- */

static uint32_t choose(struct member *m)
{
	enum kind k = (enum kind)rnd_below(&m->r, KINDS);

	if (k < GROWN)
		return reg_of(k, (uint32_t)rnd_below(&m->r, OF_A_KIND));
	return reg_of(k, m->who ? 1 + (uint32_t)rnd_below(&m->r, m->c->nodes) : m->node);
}

static void turn(struct member *m)
{
	struct witness *c = m->c;
	struct history_op o = {.reg = choose(m), .client = m->node, .write = !m->who};
	uint32_t trouble = atomic_load(&c->trouble[m->node]);
	bool sure = true;
	uint64_t at;
	int err;

	path_of(c, m->node, o.reg, m->what);
	if (o.write)
		o.value = (uint64_t)m->node << 32 | ++m->sequence;
	o.begin = now_ns();
	err = o.write ? change(m, o.reg, o.value) : look(m, o.reg, &o.value, &sure);
	o.end = err ? HISTORY_UNKNOWN : now_ns();
	if (err && !(err == ENOSPC && o.write && atomic_load(&c->full)) && !(trouble & 1) &&
	    trouble == atomic_load(&c->trouble[m->node]))
		say_bad(c, m->what, strerror(err));
	if (o.write || (!err && sure)) {
		at = atomic_fetch_add(&c->count, 1);
		if (at < WITNESS_OPS)
			c->op[at] = o;
	}
	if (!err)
		atomic_fetch_add(&c->turns[m->node][m->who], 1);
}

static void __attribute__((noreturn))
work(struct witness *c, uint32_t node, uint32_t who, uint64_t seed)
{
	struct member m = {.c = c, .node = node, .who = who};

	prctl(PR_SET_PDEATHSIG, SIGKILL);
	m.r = rnd_of(seed + node * WITNESS_EACH + who);
	m.buf = malloc(READ_WORDS * sizeof *m.buf);
	while (m.buf && !atomic_load(&c->stop) && atomic_load(&c->count) < WITNESS_OPS) {
		turn(&m);
		testfs_sleep_ms(PAUSE_MS);
	}
	_exit(m.buf ? 0 : 1);
}

/* --- all of them --- */

struct witness *witness_open(uint32_t nodes)
{
	struct witness *c =
		/* cppcheck-suppress invalidFunctionArg ; -1 is no file */
		mmap(NULL, sizeof *c, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	if (c == MAP_FAILED)
		return NULL;
	c->nodes = nodes;
	return c;
}

void witness_close(struct witness *c)
{
	if (!c)
		return;
	for (uint32_t n = 1; n <= c->nodes; n++)
		for (uint32_t i = 0; i < WITNESS_EACH; i++)
			if (c->pid[n][i] > 0)
				kill(c->pid[n][i], SIGKILL);
	munmap(c, sizeof *c);
}

static int make_register(struct member *m, uint32_t reg)
{
	enum kind k = (enum kind)(reg / (WITNESS_NODES + 1));

	path_of(m->c, 1, reg, m->what);
	if (k == LINKED)
		return symlink("0", m->what) ? errno : 0;
	if (k == GROWN)
		return mknod(m->what, S_IFREG | 0644, 0) ? errno : 0;
	return put(m, m->what, O_EXCL, k, 0);
}

static int make_registers(struct member *m)
{
	static const char *const dirs[] = {"", "moved", "cut", "both", "linked", "grown"};
	int err = 0;

	for (uint32_t i = 0; i < sizeof dirs / sizeof *dirs && !err; i++) {
		snprintf(m->what, sizeof m->what, "%s/%s", m->c->dir[1], dirs[i]);
		err = mkdir(m->what, 0755) ? errno : 0;
	}
	for (uint32_t i = 0; i < OF_A_KIND; i++)
		for (int k = MOVED; k < GROWN && !err; k++)
			err = make_register(m, reg_of((enum kind)k, i));
	for (uint32_t n = 1; n <= m->c->nodes && !err; n++)
		err = make_register(m, reg_of(GROWN, n));
	return err;
}

bool witness_start(struct witness *c, uint64_t seed)
{
	struct member m = {.c = c, .node = 1, .buf = malloc(WORDS_MAX * sizeof *m.buf)};
	int err = m.buf ? make_registers(&m) : ENOMEM;

	free(m.buf);
	if (err) {
		say_bad(c, m.what, strerror(err));
		return false;
	}
	for (uint32_t n = 1; n <= c->nodes; n++)
		for (uint32_t i = 0; i < WITNESS_EACH; i++) {
			pid_t pid = fork(); /* c is the child's, too */

			if (!pid)
				work(c, n, i, seed);
			c->pid[n][i] = pid;
		}
	return true;
}

void witness_trouble(struct witness *c, uint32_t node, bool on)
{
	if ((atomic_load(&c->trouble[node]) & 1) != on)
		atomic_fetch_add(&c->trouble[node], 1);
}

bool witness_join(struct witness *c, uint32_t seconds)
{
	uint64_t end = testfs_now_ms() + (uint64_t)seconds * 1000;

	atomic_store(&c->stop, true);
	for (uint32_t n = 1; n <= c->nodes; n++)
		for (uint32_t i = 0; i < WITNESS_EACH; i++) {
			int status = 0;

			while (!waitpid(c->pid[n][i], &status, WNOHANG) && testfs_now_ms() < end)
				testfs_sleep_ms(2);
			if (testfs_now_ms() >= end)
				say_bad(c, c->dir[n], "a process does not end");
			else
				c->pid[n][i] = 0;
			if (status)
				say_bad(c, c->dir[n], "a process failed");
		}
	return !atomic_load(&c->bad);
}

/* Whether each acknowledged number is in the file; both ascend. */
static bool all_grown(struct member *m, uint32_t reg, const struct history_op *ops, size_t count)
{
	size_t have = 0, at = 0;

	path_of(m->c, m->node, reg, m->what);
	if (read_words(m, m->what, &have))
		return false;
	for (size_t i = 0; i < count; i++) {
		if (ops[i].reg != reg || !ops[i].write || ops[i].end == HISTORY_UNKNOWN)
			continue;
		while (at < have && m->buf[at] < ops[i].value)
			at++;
		if (at == have || m->buf[at] != ops[i].value)
			return false;
	}
	return true;
}

bool witness_check(struct witness *c)
{
	struct member m = {.c = c, .buf = malloc(READ_WORDS * sizeof *m.buf)};
	size_t count = atomic_load(&c->count);
	char why[HISTORY_WHY];

	count = count < WITNESS_OPS ? count : WITNESS_OPS;
	if (!history_check(c->op, count, why))
		say_bad(c, "no order explains it", why);
	for (m.node = 1; m.buf && m.node <= c->nodes; m.node++)
		for (uint32_t n = 1; n <= c->nodes; n++)
			if (!all_grown(&m, reg_of(GROWN, n), c->op, count))
				say_bad(c, m.what, "what was acknowledged is not there");
	if (!m.buf)
		say_bad(c, "witness_check", strerror(ENOMEM));
	free(m.buf);
	return !atomic_load(&c->bad);
}
