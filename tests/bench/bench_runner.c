/* Runs a job of bench_client.h in child processes and collects their times. */
#include "tests/bench/bench_client_int.h"
#include "tests/bench/bench_proc.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

/* Wait until every child stands at the gate. */
static bool all_ready(int ready, unsigned processes)
{
	struct pollfd p = {.fd = ready, .events = POLLIN};
	char byte;

	for (unsigned n = 0; n < processes; n++)
		if (poll(&p, 1, (int)RUN_MS) != 1 || read(ready, &byte, 1) != 1)
			return false;
	return true;
}

/* Let them go and wait for all; after a failure the rest are killed. */
static bool finish(const pid_t *pid, unsigned processes, bool ok)
{
	for (unsigned i = 0; i < processes; i++) {
		int status = -1;

		if (!ok || !proc_wait(pid[i], RUN_MS, &status)) {
			kill(pid[i], SIGKILL);
			waitpid(pid[i], &status, 0);
			ok = false;
		} else if (!WIFEXITED(status) || WEXITSTATUS(status)) {
			ok = false;
		}
	}
	return ok;
}

static void collect(const struct slot *slot, unsigned processes, pid_t daemon,
		    struct client_result *out)
{
	uint64_t start = UINT64_MAX, end = 0, cpu = 0, written = 0;

	for (unsigned i = 0; i < processes; i++) {
		start = slot[i].start_ns < start ? slot[i].start_ns : start;
		end = slot[i].end_ns > end ? slot[i].end_ns : end;
		cpu += slot[i].cpu_ns;
		written += slot[i].write_bytes;
	}
	out->latency = slot->latency;
	/* behind a daemon the device is written by the daemon alone */
	out->write_bytes += daemon ? 0 : written;
	out->seconds = end > start ? (double)(end - start) * 1e-9 : 1e-9;
	out->cpu_s += (double)cpu * 1e-9;
}

static void explain(const struct slot *slot, unsigned processes, struct client_result *out)
{
	snprintf(out->why, sizeof out->why, "%s", proc_interrupted() ? "interrupted" : "timed out");
	for (unsigned i = 0; i < processes; i++)
		if (slot[i].why[0])
			memcpy(out->why, slot[i].why, sizeof out->why);
}

bool client_run(const struct client_job *j, pid_t daemon, struct client_result *out)
{
	size_t size = sizeof(struct slot) * CLIENT_PROCESSES_MAX;
	struct slot *slot;
	int ready[2], gate[2];
	pid_t pid[CLIENT_PROCESSES_MAX];
	uint64_t cpu, written;
	char go_bytes[CLIENT_PROCESSES_MAX] = {0};
	unsigned n = 0;
	bool ok;

	memset(out, 0, sizeof *out);
	/* cppcheck-suppress invalidFunctionArg ; -1 is no file */
	slot = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
	if (slot == MAP_FAILED || pipe2(ready, O_CLOEXEC) || pipe2(gate, O_CLOEXEC)) {
		snprintf(out->why, sizeof out->why, "no memory or files for a client");
		return false;
	}
	for (; n < j->processes; n++) {
		pid[n] = fork();
		if (pid[n] == 0) {
			close(ready[0]);
			close(gate[1]);
			client_main(j, &slot[n], n, ready[1], gate[0]);
		}
		if (pid[n] < 0)
			break;
	}
	close(ready[1]);
	close(gate[0]);
	ok = n == j->processes && all_ready(ready[0], n);
	cpu = proc_cpu_ns(daemon);
	written = proc_write_bytes(daemon);
	ok = ok && write(gate[1], go_bytes, n) == (ssize_t)n;
	close(gate[1]);
	ok = finish(pid, n, ok);
	close(ready[0]);
	out->cpu_s = (double)(proc_cpu_ns(daemon) - cpu) * 1e-9;
	out->write_bytes = proc_write_bytes(daemon) - written;
	collect(slot, n, daemon, out);
	if (!ok)
		explain(slot, n, out);
	munmap(slot, size);
	return ok;
}
