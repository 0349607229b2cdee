#include "tests/bench/bench_nodes.h"
#include "tools/common/mountinfo.h"
#include "tools/control/wire/admin_io.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SILENCE_MS 60000u /* the daemon says something every second */
#define WAIT_MS 120000u   /* for a leader, and for a node that catches up */
#define STEP_MS 10u
#define LEASE_LISTINGS 15u /* for 1.5 s, which outlasts the pause after a revocation */

_Static_assert(NODES + 1 == NETWORK_HOSTS, "one host for each node, and one for a client");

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

static enum vs_err connect_to(const struct nodes *n, unsigned i, int *fd)
{
	static struct mountinfo mount;

	if (i < NODES)
		return admin_connect(n->node[i].store, SILENCE_MS, fd);
	return mountinfo_veristore(n->client.dir, &mount)
		       ? admin_connect_mount(&mount, SILENCE_MS, fd)
		       : VS_ERR_NOENT;
}

/* Ask node[i], or with NODES the client.  False: n->why, when the daemon said one. */
static bool ask(struct nodes *n, unsigned i, struct bytes payload, struct admin_frame *out)
{
	struct admin_field text = {0};
	int fd;
	enum vs_err err = connect_to(n, i, &fd);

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

static bool make_certificates(const struct nodes *n, const char *work)
{
	char admin[PROC_PATH_MAX], dir[PROC_PATH_MAX];
	const char *argv[] = {admin, "cert", "--dir", dir, "--client", "1", "1", "2", "3", NULL};

	return proc_format(admin, sizeof admin, "%s-admin", n->program) &&
	       proc_format(dir, sizeof dir, "%s/pki", work) && proc_run(argv, NULL, WAIT_MS);
}

/* The option that secures the connections of "node" or "client" number id, or does without. */
static bool format_security(char out[OPTIONS_MAX], bool tls, const char *work, const char *kind,
			    unsigned id)
{
	if (!tls)
		return proc_format(out, OPTIONS_MAX, "insecure-plaintext");
	return proc_format(
		out, OPTIONS_MAX,
		"tls-ca=%s/pki/ca.crt,tls-cert=%s/pki/%s-%u.crt,tls-key=%s/pki/%s-%u.key", work,
		work, kind, id, work, kind, id);
}

static bool prepare(struct nodes *n, const struct network *net, bool tls, unsigned i,
		    const char *work, const char *options)
{
	char home[PROC_PATH_MAX], security[OPTIONS_MAX];

	return format_security(security, tls, work, "node", i + 1) &&
	       proc_format(n->options[i], sizeof n->options[i],
			   "node=%u,cluster=1@%s:%u+2@%s:%u+3@%s:%u%s%s%s%s", i + 1,
			   net ? net->ip[0] : n->ip, NODES_PORT, net ? net->ip[1] : n->ip,
			   NODES_PORT + 1, net ? net->ip[2] : n->ip, NODES_PORT + 2, net ? "," : "",
			   net ? security : "", *options ? "," : "", options) &&
	       proc_format(home, sizeof home, "%s/node%u", work, i + 1) &&
	       (!mkdir(home, 0700) || !access(home, W_OK)) &&
	       target_init(&n->node[i], TARGET_VERISTORE, home, n->program, n->options[i]) &&
	       target_make(&n->node[i]);
}

bool nodes_up(struct nodes *n, const char *work, const char *program, const char *options)
{
	return nodes_up_on(n, NULL, false, work, program, options);
}

bool nodes_up_on(struct nodes *n, const struct network *net, bool for_client, const char *work,
		 const char *program, const char *options)
{
	const bool tls = net && for_client;

	memset(n, 0, sizeof *n);
	n->program = program;
	nodes_address(n->ip);
	if (tls && !make_certificates(n, work))
		return fail(n, "veristore-admin cannot make the certificates");
	for (unsigned i = 0; i < NODES; i++)
		if (!prepare(n, net, tls, i, work, options))
			return fail(n, "cannot make the directories of a node");
	for (unsigned i = 0; i < NODES; i++) {
		n->node[i].netns = net ? net->netns[i] : -1;
		n->node[i].no_mount = for_client;
	}
	for (unsigned i = 0; i < NODES; i++)
		if (!target_launch(&n->node[i]))
			return fail(n, n->node[i].why);
	for (unsigned i = 0; i < NODES; i++)
		if (!target_ready(&n->node[i]))
			return fail(n, n->node[i].why);
	return nodes_find_leader(n);
}

bool nodes_add_client(struct nodes *n, const struct network *net, const char *work,
		      const char *options)
{
	char security[OPTIONS_MAX] = "";

	if (!proc_format(n->client_source, sizeof n->client_source, "veristore://%s:%u",
			 net ? net->ip[0] : n->ip, NODES_PORT) ||
	    (net && !format_security(security, true, work, "client", 1)) ||
	    !proc_format(n->client_options, sizeof n->client_options, "%s%s%s", security,
			 *security && *options ? "," : "", options) ||
	    !target_init(&n->client, TARGET_VERISTORE, work, n->program, n->client_options))
		return fail(n, "the path is too long");
	n->client.source = n->client_source;
	n->client.netns = net ? net->netns[NODES] : -1;
	return target_up(&n->client) || fail(n, n->client.why);
}

uint64_t nodes_client_requests(struct nodes *n)
{
	return status_number(n, NODES, "requests");
}

uint64_t nodes_leader_number(struct nodes *n, const char *name)
{
	return status_number(n, n->leader, name);
}

uint64_t nodes_log_entries(struct nodes *n)
{
	return nodes_leader_number(n, "applied_index");
}

/* All at once: the last ones could not end in order without the others. */
void nodes_down(struct nodes *n)
{
	target_kill(&n->client);
	if (n->client.home[0])
		target_down(&n->client);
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
