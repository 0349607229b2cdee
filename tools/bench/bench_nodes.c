#include "tools/bench/bench_nodes.h"
#include "tools/common/admin_io.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PORT 7100u
#define SILENCE_MS 60000u /* the daemon says something every second */
#define WAIT_MS 120000u   /* for a leader, and for a node that catches up */
#define STEP_MS 10u
#define LEASE_LISTINGS 15u /* for 1.5 s, which outlasts the pause after a revocation */

_Static_assert(NODES == NETWORK_HOSTS, "one host for each node");

void nodes_address(char ip[16])
{
	static unsigned turns;
	uint64_t x = (proc_now_ns() >> 10) * 0x9e3779b97f4a7c15u + (uint64_t)getpid() + ++turns;

	snprintf(ip, 16, "127.%u.%u.%u", (unsigned)(x >> 24) % 250 + 1,
		 (unsigned)(x >> 34) % 250 + 1, (unsigned)(x >> 44) % 250 + 1);
}

/* --- asking a daemon --------------------------------------------------------------- */

static struct writer request(uint8_t *buf, const char *command)
{
	struct writer w = writer_of(buf, ADMIN_PAYLOAD_MAX);

	admin_put_text(&w, "command", command);
	return w;
}

/* False: n->why, when the daemon said one. */
static bool ask(struct nodes *n, unsigned i, struct bytes payload, struct admin_frame *out)
{
	struct admin_field text = {0};
	int fd;
	enum vs_err err = admin_connect(n->node[i].store, SILENCE_MS, &fd);

	if (!err) {
		err = admin_send(fd, ADMIN_REQUEST, payload, SILENCE_MS);
		while (!err && !proc_interrupted()) {
			err = admin_receive(fd, SILENCE_MS, NULL, out);
			if (err || out->type != ADMIN_PROGRESS)
				break;
		}
		close(fd);
	}
	if (!err && !proc_interrupted() && out->type == ADMIN_RESULT)
		return true;
	if (!err && out->type == ADMIN_ERROR &&
	    !admin_find(bytes_of(out->buf, out->len), "text", ADMIN_TEXT, &text))
		snprintf(n->why, sizeof n->why, "node %u: %.200s", i + 1, text.text);
	else
		snprintf(n->why, sizeof n->why, "node %u: %s", i + 1,
			 err ? vs_err_text(err) : "interrupted");
	return false;
}

static uint64_t number(const struct admin_frame *f, const char *name)
{
	struct admin_field field;

	return admin_find(bytes_of(f->buf, f->len), name, ADMIN_NUMBER, &field) ? 0 : field.number;
}

static uint64_t status_number(struct nodes *n, unsigned i, const char *name)
{
	static struct admin_frame f;
	static uint8_t buf[ADMIN_PAYLOAD_MAX];
	struct writer w = request(buf, "status");

	return ask(n, i, bytes_of(buf, w.len), &f) ? number(&f, name) : 0;
}

/* --- up and down ------------------------------------------------------------------- */

static bool fail(struct nodes *n, const char *what)
{
	snprintf(n->why, sizeof n->why, "%s", proc_interrupted() ? "interrupted" : what);
	return false;
}

bool nodes_find_leader(struct nodes *n)
{
	uint64_t end = proc_now_ns() + (uint64_t)WAIT_MS * 1000000u;

	while (!proc_interrupted() && proc_now_ns() < end) {
		for (unsigned i = 0; i < NODES; i++)
			if (n->node[i].daemon && status_number(n, i, "leader") == i + 1) {
				n->leader = i;
				return true;
			}
		proc_sleep_ms(STEP_MS);
	}
	return fail(n, "no leader was elected");
}

static bool prepare(struct nodes *n, const struct network *net, unsigned i, const char *work,
		    const char *options)
{
	char home[PROC_PATH_MAX];

	return proc_format(n->options[i], sizeof n->options[i],
			   "node=%u,cluster=1@%s:%u+2@%s:%u+3@%s:%u%s%s%s", i + 1,
			   net ? net->ip[0] : n->ip, PORT, net ? net->ip[1] : n->ip, PORT + 1,
			   net ? net->ip[2] : n->ip, PORT + 2, net ? ",insecure-plaintext" : "",
			   *options ? "," : "", options) &&
	       proc_format(home, sizeof home, "%s/node%u", work, i + 1) &&
	       (!mkdir(home, 0700) || !access(home, W_OK)) &&
	       target_init(&n->node[i], TARGET_VERISTORE, home, n->program, n->options[i]) &&
	       target_make(&n->node[i]);
}

bool nodes_up(struct nodes *n, const char *work, const char *program, const char *options)
{
	return nodes_up_on(n, NULL, work, program, options);
}

bool nodes_up_on(struct nodes *n, const struct network *net, const char *work, const char *program,
		 const char *options)
{
	memset(n, 0, sizeof *n);
	n->program = program;
	nodes_address(n->ip);
	for (unsigned i = 0; i < NODES; i++)
		if (!prepare(n, net, i, work, options))
			return fail(n, "cannot make the directories of a node");
	for (unsigned i = 0; net && i < NODES; i++)
		n->node[i].netns = net->netns[i];
	for (unsigned i = 0; i < NODES; i++)
		if (!target_launch(&n->node[i]))
			return fail(n, n->node[i].why);
	for (unsigned i = 0; i < NODES; i++)
		if (!target_ready(&n->node[i]))
			return fail(n, n->node[i].why);
	return nodes_find_leader(n);
}

/* All at once: the last ones could not end in order without the others. */
void nodes_down(struct nodes *n)
{
	for (unsigned i = 0; i < NODES; i++)
		target_kill(&n->node[i]);
	for (unsigned i = 0; i < NODES; i++)
		if (n->node[i].home[0])
			target_down(&n->node[i]);
}

uint64_t nodes_cpu_ns(const struct nodes *n)
{
	uint64_t sum = 0;

	for (unsigned i = 0; i < NODES; i++)
		sum += proc_cpu_ns(n->node[i].daemon);
	return sum;
}

/* --- work -------------------------------------------------------------------------- */

bool nodes_puts(struct nodes *n, const struct puts *p, struct puts_result *out)
{
	static struct admin_frame f;
	static uint8_t buf[ADMIN_PAYLOAD_MAX];
	struct writer w = request(buf, "kv_bench");
	uint64_t cpu = nodes_cpu_ns(n), ns;

	admin_put_number(&w, "count", p->count);
	admin_put_number(&w, "value_bytes", p->value_bytes);
	admin_put_number(&w, "clients", p->clients);
	admin_put_number(&w, "batch", 1);
	if (!ask(n, n->leader, bytes_of(buf, w.len), &f))
		return false;
	ns = number(&f, "duration_ns");
	out->per_second = (double)p->count * 1e9 / (double)(ns ? ns : 1);
	out->p50_ms = (double)number(&f, "p50_ns") / 1e6;
	out->p99_ms = (double)number(&f, "p99_ns") / 1e6;
	out->cpu_s = (double)(nodes_cpu_ns(n) - cpu) * 1e-9;
	return true;
}

static bool put_one(struct nodes *n, unsigned i)
{
	static struct admin_frame f;
	static uint8_t buf[ADMIN_PAYLOAD_MAX];
	struct writer w = request(buf, "kv_put");

	admin_put_bytes(&w, "key", bytes_of("failover", 8));
	admin_put_bytes(&w, "value", bytes_of("x", 1));
	admin_put_number(&w, "sync", 1);
	return ask(n, i, bytes_of(buf, w.len), &f);
}

/* Until node i has everything that node of has now. */
static bool catch_up(struct nodes *n, unsigned i, unsigned of)
{
	uint64_t want = status_number(n, of, "applied_index");
	uint64_t end = proc_now_ns() + (uint64_t)WAIT_MS * 1000000u;

	while (want && !proc_interrupted() && proc_now_ns() < end) {
		if (status_number(n, i, "applied_index") >= want)
			return true;
		proc_sleep_ms(STEP_MS);
	}
	return fail(n, "a node did not catch up with the leader");
}

bool nodes_set_leader(struct nodes *n, unsigned i)
{
	static struct admin_frame f;
	static uint8_t buf[ADMIN_PAYLOAD_MAX];
	struct writer w = request(buf, "transfer");

	/* A write through each node shows that it is connected and up to date. */
	for (unsigned k = 0; k < NODES; k++)
		if (!put_one(n, k))
			return false;
	admin_put_number(&w, "to", i + 1);
	return nodes_find_leader(n) &&
	       (n->leader == i ||
		(ask(n, n->leader, bytes_of(buf, w.len), &f) && nodes_find_leader(n)));
}

bool nodes_failover(struct nodes *n, double *ms)
{
	unsigned old, other;
	uint64_t start;

	if (!nodes_find_leader(n))
		return false;
	old = n->leader;
	other = (old + 1) % NODES;
	if (!put_one(n, other))
		return false;
	start = proc_now_ns();
	target_kill(&n->node[old]);
	if (!put_one(n, other))
		return false;
	*ms = (double)(proc_now_ns() - start) / 1e6;
	if (!target_start(&n->node[old]))
		return fail(n, n->node[old].why);
	return catch_up(n, old, other);
}

/* A node takes a read lease when its mount is used. */
static bool use_mounts(struct nodes *n)
{
	const char *argv[] = {"ls", n->node[0].dir, n->node[1].dir, n->node[2].dir, NULL};

	for (unsigned i = 0; i < LEASE_LISTINGS; i++) {
		proc_sleep_ms(100);
		if (!proc_run(argv, "/dev/null", WAIT_MS))
			return fail(n, "cannot list the mounts");
	}
	return true;
}

bool nodes_pause_leader(struct nodes *n, double *ms)
{
	char path[PROC_PATH_MAX];
	const char *argv[] = {"mkdir", path, NULL};
	unsigned old, other;
	uint64_t start;
	bool made;

	if (!use_mounts(n) || !nodes_find_leader(n))
		return false;
	old = n->leader;
	other = (old + 1) % NODES;
	start = proc_now_ns();
	if (!proc_format(path, sizeof path, "%s/failover-%llu", n->node[other].dir,
			 (unsigned long long)start))
		return fail(n, "the path of the mount is too long");
	kill(n->node[old].daemon, SIGSTOP);
	made = proc_run(argv, n->node[other].log, WAIT_MS);
	*ms = (double)(proc_now_ns() - start) / 1e6;
	kill(n->node[old].daemon, SIGCONT);
	return made ? catch_up(n, old, other) : fail(n, "mkdir failed while the leader was paused");
}
