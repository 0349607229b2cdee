#include "tests/bench/bench_counts.h"

#include "tests/bench/bench_proc.h"

#include <dirent.h>
#include <linux/perf_event.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#define DAEMONS_MAX 8u
#define THREADS_MAX 1024u
#define SOCKETS_MAX 256u
#define SYSCALL_EVENT "/sys/kernel/tracing/events/raw_syscalls/sys_enter/id"

struct thread {
	pid_t id;
	uint64_t switches;
	int syscalls; /* a perf event that the thread's children inherit; -1: none */
};

struct connection {
	uint64_t cookie, segments, bytes;
};

struct counts {
	pid_t daemon[DAEMONS_MAX];
	size_t daemon_count, thread_count, connection_count;
	struct thread thread[THREADS_MAX];
	struct connection connection[SOCKETS_MAX];
	uint64_t syscall_event; /* 0: unknown */
	bool has_begun;         /* the tables have the first reading */
	bool missing[COUNT_KINDS];
	double sum[COUNT_KINDS];
};

/* Call each for the numbers in /proc/PID/sub. */
static void each_number(struct counts *c, pid_t pid, const char *sub,
			void (*each)(struct counts *c, pid_t pid, int number))
{
	char path[64];
	DIR *dir =
		proc_format(path, sizeof path, "/proc/%d/%s", (int)pid, sub) ? opendir(path) : NULL;

	if (!dir) {
		memset(c->missing, true, sizeof c->missing);
		return;
	}
	for (const struct dirent *e; (e = readdir(dir));)
		if (e->d_name[0] != '.')
			each(c, pid, (int)strtol(e->d_name, NULL, 10));
	closedir(dir);
}

/* --- threads --- */

static uint64_t find_syscall_event(void)
{
	FILE *f = fopen(SYSCALL_EVENT, "re");
	char line[32];
	const uint64_t id = f && fgets(line, sizeof line, f) ? strtoull(line, NULL, 10) : 0;

	if (f)
		fclose(f);
	return id;
}

static int open_syscall_counter(uint64_t event, pid_t thread)
{
	struct perf_event_attr attr = {.type = PERF_TYPE_TRACEPOINT,
				       .size = sizeof attr,
				       .config = event,
				       .inherit = 1};

	return event ? (int)syscall(SYS_perf_event_open, &attr, thread, -1, -1,
				    PERF_FLAG_FD_CLOEXEC)
		     : -1;
}

static void read_thread(struct counts *c, pid_t pid, int id)
{
	uint64_t switches = proc_figure(id, "status", "voluntary_ctxt_switches");

	(void)pid;
	if (c->has_begun) {
		for (const struct thread *t = c->thread; t < c->thread + c->thread_count; t++)
			switches -= t->id == id && t->switches <= switches ? t->switches : 0;
		c->sum[COUNT_SWITCHES] += (double)switches;
	} else if (c->thread_count < THREADS_MAX) {
		c->thread[c->thread_count++] =
			(struct thread){id, switches, open_syscall_counter(c->syscall_event, id)};
	} else {
		c->missing[COUNT_SWITCHES] = c->missing[COUNT_SYSCALLS] = true;
	}
}

static void close_syscall_counters(struct counts *c)
{
	for (const struct thread *t = c->thread; t < c->thread + c->thread_count; t++) {
		uint64_t calls = 0;

		c->missing[COUNT_SYSCALLS] |=
			t->syscalls < 0 || read(t->syscalls, &calls, sizeof calls) != sizeof calls;
		c->sum[COUNT_SYSCALLS] += (double)calls;
		if (t->syscalls >= 0)
			close(t->syscalls);
	}
}

/* --- sockets --- */

/* False: the descriptor is no TCP socket.  Others are not copied: closing one may flush it. */
static bool query_socket(struct counts *c, pid_t pid, int number, struct connection *out)
{
	char path[64], target[8];
	struct tcp_info info = {0};
	socklen_t info_len = sizeof info, cookie_len = sizeof out->cookie;
	int process, fd;
	bool is_tcp;

	if (!proc_format(path, sizeof path, "/proc/%d/fd/%d", (int)pid, number) ||
	    readlink(path, target, sizeof target) != sizeof target ||
	    memcmp(target, "socket:[", sizeof target) != 0)
		return false;
	process = pidfd_open(pid, 0);
	fd = pidfd_getfd(process, number, 0);
	if (fd < 0 && !access(path, F_OK))
		c->missing[COUNT_SEGMENTS] = c->missing[COUNT_COPIED] = true;
	is_tcp = fd >= 0 && !getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &info_len) &&
		 !getsockopt(fd, SOL_SOCKET, SO_COOKIE, &out->cookie, &cookie_len);
	out->segments = info.tcpi_data_segs_out;
	out->bytes = info.tcpi_bytes_sent + info.tcpi_bytes_received;
	if (fd >= 0)
		close(fd);
	if (process >= 0)
		close(process);
	return is_tcp;
}

static void read_socket(struct counts *c, pid_t pid, int number)
{
	struct connection now, before = {0};

	if (!query_socket(c, pid, number, &now))
		return;
	if (c->has_begun) {
		for (size_t i = 0; i < c->connection_count; i++)
			if (c->connection[i].cookie == now.cookie)
				before = c->connection[i];
		c->sum[COUNT_SEGMENTS] += (double)(now.segments - before.segments);
		c->sum[COUNT_COPIED] += (double)(now.bytes - before.bytes) / 1024;
	} else if (c->connection_count < SOCKETS_MAX) {
		c->connection[c->connection_count++] = now;
	} else {
		c->missing[COUNT_SEGMENTS] = c->missing[COUNT_COPIED] = true;
	}
}

/* --- both readings --- */

static void read_daemons(struct counts *c)
{
	const double sign = c->has_begun ? 1 : -1;

	for (const pid_t *pid = c->daemon; pid < c->daemon + c->daemon_count; pid++) {
		each_number(c, *pid, "task", read_thread);
		each_number(c, *pid, "fd", read_socket);
		c->sum[COUNT_CPU] += sign * (double)proc_cpu_ns(*pid) / 1000;
		c->sum[COUNT_COPIED] += sign *
					(double)(proc_figure(*pid, "io", "rchar") +
						 proc_figure(*pid, "io", "wchar")) /
					1024;
	}
}

struct counts *counts_begin(const pid_t *daemons, size_t count)
{
	struct counts *c = count <= DAEMONS_MAX ? calloc(1, sizeof *c) : NULL;

	if (!c)
		return NULL;
	memcpy(c->daemon, daemons, count * sizeof *daemons);
	c->daemon_count = count;
	c->syscall_event = find_syscall_event();
	read_daemons(c);
	c->has_begun = true;
	return c;
}

void counts_end(struct counts *c, double out[COUNT_KINDS])
{
	read_daemons(c);
	close_syscall_counters(c);
	for (unsigned kind = 0; kind < COUNT_KINDS; kind++)
		out[kind] = c->missing[kind] ? -1 : c->sum[kind];
	free(c);
}
