#include "tools/bench/bench_etcd.h"
#include "engine/base/bytes.h"
#include "engine/base/hist.h"

#include <inttypes.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define CLIENT_PORT 7201u
#define PEER_PORT 7301u
#define TRY                                                                                       \
	"--command-timeout=300ms" /* a put that a dead leader swallowed is tried again after that \
				   */
#define WAIT_MS 120000u
#define PUTS_MS 900000u
#define STOP_MS 5000u
#define STEP_MS 10u
#define KEY "bench"
#define KEY_LEN (sizeof KEY - 1)

bool etcd_installed(void)
{
	const char *etcd[] = {"etcd", "--version", NULL};
	const char *ctl[] = {"etcdctl", "version", NULL};
	const char *load[] = {"h2load", "--version", NULL};

	return proc_run(etcd, NULL, STOP_MS) && proc_run(ctl, NULL, STOP_MS) &&
	       proc_run(load, NULL, STOP_MS);
}

static bool fail(struct etcd *e, const char *what)
{
	snprintf(e->why, sizeof e->why, "%s", proc_interrupted() ? "interrupted" : what);
	return false;
}

/* --- members ------------------------------------------------------------------------- */

static bool start(struct etcd *e, unsigned i)
{
	char name[8], data[PROC_PATH_MAX + 16], log[PROC_PATH_MAX + 16], client[64], peer[64];
	char all[256];
	const char *argv[] = {"etcd",        "--name",
			      name,          "--data-dir",
			      data,          "--listen-client-urls",
			      client,        "--advertise-client-urls",
			      client,        "--listen-peer-urls",
			      peer,          "--initial-advertise-peer-urls",
			      peer,          "--initial-cluster",
			      all,           "--quota-backend-bytes",
			      "17179869184", NULL};

	return proc_format(name, sizeof name, "m%u", i + 1) &&
	       proc_format(data, sizeof data, "%s/m%u", e->home, i + 1) &&
	       proc_format(log, sizeof log, "%s/log%u", e->home, i + 1) &&
	       proc_format(client, sizeof client, "http://%s:%u", e->ip, CLIENT_PORT + i) &&
	       proc_format(peer, sizeof peer, "http://%s:%u", e->ip, PEER_PORT + i) &&
	       proc_format(all, sizeof all, "m1=http://%s:%u,m2=http://%s:%u,m3=http://%s:%u",
			   e->ip, PEER_PORT, e->ip, PEER_PORT + 1, e->ip, PEER_PORT + 2) &&
	       proc_start(argv, log, &e->member[i]);
}

/* Put through member i until one is accepted. */
static bool accepted(struct etcd *e, unsigned i)
{
	uint64_t end = proc_now_ns() + (uint64_t)WAIT_MS * 1000000u;
	char at[64];
	const char *argv[] = {"etcdctl", "--endpoints", at, TRY, "put", "failover", "x", NULL};

	snprintf(at, sizeof at, "%s:%u", e->ip, CLIENT_PORT + i);
	while (!proc_interrupted() && proc_now_ns() < end)
		if (proc_run(argv, NULL, WAIT_MS))
			return true;
	return fail(e, "etcd accepts no put");
}

/* The last line that etcdctl prints about member i; false when there is none. */
static bool ask(const struct etcd *e, unsigned i, const char *const what[4], char line[512])
{
	char at[64], name[PROC_PATH_MAX + 16];
	const char *argv[] = {"etcdctl", "--endpoints", at,      what[0],
			      what[1],   what[2],       what[3], NULL};
	bool found = false;
	FILE *f;

	snprintf(at, sizeof at, "%s:%u", e->ip, CLIENT_PORT + i);
	if (!proc_format(name, sizeof name, "%s/answer", e->home))
		return false;
	unlink(name);
	if (!proc_run(argv, name, STOP_MS))
		return false;
	f = fopen(name, "re");
	while (f && fgets(line, 512, f))
		found = true;
	if (f)
		fclose(f);
	return found;
}

/* "ADDRESS, ID, VERSION, SIZE, leads, learns, ..." */
static bool leads(const struct etcd *e, unsigned i)
{
	static const char *const status[4] = {"endpoint", "status"};
	char line[512], *p = line;

	if (!ask(e, i, status, line))
		return false;
	for (unsigned comma = 0; comma < 4 && p; comma++) {
		p = strchr(p, ',');
		p = p ? p + 1 : NULL;
	}
	return p && !strncmp(p, " true,", 6);
}

static bool find_leader(struct etcd *e)
{
	uint64_t end = proc_now_ns() + (uint64_t)WAIT_MS * 1000000u;

	while (!proc_interrupted() && proc_now_ns() < end) {
		for (unsigned i = 0; i < NODES; i++)
			if (e->member[i] && leads(e, i)) {
				e->leader = i;
				return true;
			}
		proc_sleep_ms(STEP_MS);
	}
	return fail(e, "no member of etcd leads");
}

bool etcd_up(struct etcd *e, const char *work)
{
	memset(e, 0, sizeof *e);
	nodes_address(e->ip);
	if (!proc_format(e->home, sizeof e->home, "%s/etcd", work) || mkdir(e->home, 0700))
		return fail(e, "cannot make the directory of etcd");
	for (unsigned i = 0; i < NODES; i++)
		if (!start(e, i))
			return fail(e, "cannot start etcd");
	return accepted(e, 0) && find_leader(e);
}

static void kill_member(struct etcd *e, unsigned i)
{
	int status;

	if (!e->member[i])
		return;
	kill(e->member[i], SIGKILL);
	waitpid(e->member[i], &status, 0);
	e->member[i] = 0;
}

void etcd_down(struct etcd *e)
{
	for (unsigned i = 0; i < NODES; i++)
		kill_member(e, i);
	if (e->home[0])
		proc_remove_tree(e->home);
}

bool etcd_failover(struct etcd *e, double *ms)
{
	uint64_t began;
	unsigned old, other;

	if (!find_leader(e))
		return false;
	old = e->leader;
	other = (old + 1) % NODES;
	if (!accepted(e, other))
		return false;
	began = proc_now_ns();
	kill_member(e, old);
	if (!accepted(e, other))
		return false;
	*ms = (double)(proc_now_ns() - began) / 1e6;
	if (!start(e, old))
		return fail(e, "cannot start etcd");
	return accepted(e, old);
}

/* --- many puts ----------------------------------------------------------------------- */

static size_t varint(uint8_t *p, uint64_t v)
{
	size_t n = 0;

	for (; v >= 0x80; v >>= 7)
		p[n++] = (uint8_t)(v | 0x80);
	p[n++] = (uint8_t)v;
	return n;
}

/* gRPC's five bytes, then PutRequest {bytes key = 1; bytes value = 2;} */
static bool write_request(const char *name, uint32_t value_bytes)
{
	uint8_t head[32], *p = head + 5;
	FILE *f = fopen(name, "we");
	bool ok;

	if (!f)
		return false;
	*p++ = 1 << 3 | 2;
	*p++ = KEY_LEN;
	memcpy(p, KEY, KEY_LEN);
	p += KEY_LEN;
	*p++ = 2 << 3 | 2;
	p += varint(p, value_bytes);
	head[0] = 0; /* not compressed */
	put_be32(head + 1, (uint32_t)(p - head) - 5 + value_bytes);
	ok = fwrite(head, (size_t)(p - head), 1, f) == 1;
	for (uint32_t i = 0; i < value_bytes && ok; i++)
		ok = putc('v', f) != EOF;
	return !fclose(f) && ok;
}

/* h2load's log: start in us, HTTP status, us until the end of the answer. */
static bool read_times(const char *name, uint64_t count, struct puts_result *out)
{
	struct hist *h = calloc(1, sizeof *h);
	FILE *f = fopen(name, "re");
	uint64_t first = UINT64_MAX, last = 0, n = 0;
	char line[128], *p;

	while (h && f && fgets(line, sizeof line, f)) {
		uint64_t start = strtoull(line, &p, 10);
		unsigned long status = strtoul(p, &p, 10);
		uint64_t us = strtoull(p, NULL, 10);

		hist_add(h, us * 1000);
		first = start < first ? start : first;
		last = start + us > last ? start + us : last;
		n += status == 200;
	}
	if (n == count) {
		out->per_second = (double)count * 1e6 / (double)(last - first + 1);
		out->p50_ms = (double)hist_quantile(h, 500) / 1e6;
		out->p99_ms = (double)hist_quantile(h, 990) / 1e6;
	}
	if (f)
		fclose(f);
	free(h);
	return n == count;
}

/* How often the key was put: an error of gRPC has HTTP status 200, too. */
static uint64_t put_before(const struct etcd *e)
{
	static const char *const get[4] = {"get", "--write-out=json", "--keys-only", KEY};
	char line[512];
	const char *p;

	if (!ask(e, e->leader, get, line))
		return 0;
	p = strstr(line, "\"version\":");
	return p ? strtoull(p + 10, NULL, 10) : 0;
}

static uint64_t cpu_ns(const struct etcd *e)
{
	struct rusage u;
	uint64_t sum;

	getrusage(RUSAGE_CHILDREN, &u); /* h2load, when it has ended */
	sum = (uint64_t)(u.ru_utime.tv_sec + u.ru_stime.tv_sec) * 1000000000u +
	      (uint64_t)(u.ru_utime.tv_usec + u.ru_stime.tv_usec) * 1000u;
	for (unsigned i = 0; i < NODES; i++)
		sum += proc_cpu_ns(e->member[i]);
	return sum;
}

bool etcd_puts(struct etcd *e, const struct puts *p, struct puts_result *out)
{
	char request[PROC_PATH_MAX + 16], times[PROC_PATH_MAX + 32], url[96], n[24], c[16];
	const char *argv[] = {"h2load", "-t1",          "-m1", "-n",
			      n,        "-c",           c,     "-d",
			      request,  times,          "-H",  "content-type: application/grpc",
			      "-H",     "te: trailers", url,   NULL};
	const char *log = times + strlen("--log-file=");
	uint64_t before, cpu;

	if (!find_leader(e) || !proc_format(request, sizeof request, "%s/request", e->home) ||
	    !proc_format(times, sizeof times, "--log-file=%s/times", e->home) ||
	    !write_request(request, p->value_bytes))
		return fail(e, "cannot prepare the puts");
	snprintf(url, sizeof url, "http://%s:%u/etcdserverpb.KV/Put", e->ip,
		 CLIENT_PORT + e->leader);
	snprintf(n, sizeof n, "%" PRIu64, p->count);
	snprintf(c, sizeof c, "%u", p->clients);
	unlink(log);
	before = put_before(e);
	cpu = cpu_ns(e);
	if (!proc_run(argv, NULL, PUTS_MS))
		return fail(e, "h2load failed");
	out->cpu_s = (double)(cpu_ns(e) - cpu) * 1e-9;
	if (!read_times(log, p->count, out) || put_before(e) != before + p->count)
		return fail(e, "a put failed");
	return true;
}
