#include "tools/control/restart_address.h"

#include "consensus/client/client.h"
#include "consensus/net/channel_tcp.h"
#include "consensus/net/socket.h"
#include "tools/common/logfile.h"
#include "tools/config/config_identity.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* --- new connections --- */

static void note(struct admin_commands *c, struct dial_failure *f, const struct dial_outcome *o)
{
	c->dials_fail |= o->err != VS_OK;
	if (!dial_failure_note(f, o))
		return;
	if (c->client)
		logfile(LOG_ID_CLIENT_DISCONNECTED, "%s: %s", c->mountpoint, o->text);
	else
		logfile(LOG_ID_CLUSTER_PEER, "%s", o->text);
}

/* Established connections outlast a new firewall rule, or a name that leads elsewhere. */
static void dial_peers(struct admin_commands *c)
{
	struct dial_outcome o = {.err = VS_OK};
	struct node_status s = {.count = 0};
	char why[TLS_WHY_MAX];

	(void)replica_cluster_status(c->replica, &s);
	for (const struct node_peer *p = s.peer; p < s.peer + s.count && !o.err; p++) {
		if (p->id == s.id || !p->reported ||
		    p->health.faults & (NODE_FAULT_UNREACHABLE | NODE_FAULT_LOSSY) ||
		    cluster_probe(replica_cluster(c->replica), p->id, why))
			continue;
		o = (struct dial_outcome){.err = VS_ERR_IO_OPEN, .member = p->id};
		snprintf(o.text, sizeof o.text, "no new connection to node %u (%s): %.120s", p->id,
			 p->addr, why);
	}
	note(c, &c->worker_dials, &o);
}

/* What a client has found by dialing. */
struct round {
	const struct channel_dialer *dialer;
	struct client_status status;
	uint32_t reached; /* bit i: status.members.m[i] has answered at some address */
	char why[CHANNEL_WHY_MAX];
};

static void round_init(struct round *r, const struct admin_commands *c)
{
	*r = (struct round){.dialer = c->dialer};
	client_status(c->client, &r->status);
}

/* An address may be an alias or a proxy, so only the answer tells which member it leads to. */
static enum vs_err dial_member(struct round *r, const char *address)
{
	const struct membership *members = &r->status.members;
	const struct member *m;
	uint32_t id;
	const enum vs_err err =
		channel_tcp_dialer_probe(r->dialer, address, r->status.cluster, &id, r->why);

	if (err)
		return err;
	m = membership_find(members, id);
	snprintf(r->why, sizeof r->why, "node %u answers there%s", id,
		 m ? "" : ", which is not a member");
	r->reached |= m ? 1u << (m - members->m) : 0;
	return m ? VS_OK : VS_ERR_NOENT;
}

static struct dial_outcome dial_seeds(struct round *r, const struct config_client *next)
{
	struct dial_outcome o = {.err = VS_OK};

	for (uint32_t i = 0; i < next->seed_count; i++) {
		o.err = dial_member(r, next->seed[i]);
		if (!o.err)
			break;
		snprintf(
			o.text, sizeof o.text,
			"no member is at the addresses that this client mounts; start one, or list "
			"the present members (%.63s: %.90s)",
			next->seed[i], r->why);
	}
	return o;
}

static bool has_address(const struct membership *members, const char *address)
{
	for (uint32_t i = 0; i < members->count; i++)
		if (!strcmp(members->m[i].addr, address))
			return true;
	return false;
}

/* Whether one of the addresses of a failover leads to members.m[i]. */
static enum vs_err dial_for_failover(struct round *r, const struct config_client *running,
				     uint32_t i, char why[CHANNEL_WHY_MAX])
{
	const struct membership *members = &r->status.members;
	enum vs_err err = r->reached >> i & 1 ? VS_OK : dial_member(r, members->m[i].addr);

	memcpy(why, r->why, CHANNEL_WHY_MAX);
	/* A member that refuses a certificate is running, whatever is known of it. */
	if (!(r->status.running >> i & 1) && err != VS_ERR_ACCES)
		return VS_OK;
	for (uint32_t k = 0; k < running->seed_count && !(r->reached >> i & 1); k++)
		if (!has_address(members, running->seed[k]))
			(void)dial_member(r, running->seed[k]);
	if (r->reached >> i & 1)
		return VS_OK;
	return err ? err : VS_ERR_NOENT;
}

static void dial_members(struct admin_commands *c)
{
	struct dial_outcome worker = {.err = VS_OK}, mount = worker, failover = worker;
	char why[CHANNEL_WHY_MAX];
	struct config_client next;
	struct round r;

	round_init(&r, c);
	config_identity_seeds(c->config, &next);
	if (r.status.connected)
		mount = dial_seeds(&r, &next);
	for (uint32_t i = 0; r.status.connected && i < r.status.members.count; i++) {
		const struct member *m = &r.status.members.m[i];
		const enum vs_err err = dial_for_failover(&r, &c->config->client, i, why);

		if (!err || failover.err)
			continue;
		failover = (struct dial_outcome){.err = err, .member = m->id};
		snprintf(failover.text, sizeof failover.text,
			 "this client cannot use node %u (%s): %.120s", m->id, m->addr, why);
	}
	/* The next worker also dials the members that this one knows. */
	if (r.status.connected && !r.reached && (worker.err = dial_member(&r, r.status.address)))
		snprintf(worker.text, sizeof worker.text,
			 "no new connection to a member succeeds (%s: %.110s)", r.status.address,
			 r.why);
	note(c, &c->worker_dials, &worker);
	note(c, &c->mount_dials, &mount);
	note(c, &c->failover_dials, &failover);
}

struct dial_outcome restart_check_seeds(const struct admin_commands *c)
{
	struct config_client next;
	struct round r;

	round_init(&r, c);
	if (!r.status.connected)
		return (struct dial_outcome){.err = VS_OK}; /* reported as such */
	config_identity_seeds(c->config, &next);
	for (uint32_t i = 0; i < next.seed_count; i++)
		if (!strcmp(next.seed[i], r.status.address))
			return dial_failure_get(&c->mount_dials);
	/* The addresses may have been edited just now, or their members stopped. */
	return dial_seeds(&r, &next);
}

/* --- the addresses of this machine --- */

static bool is_foreign_address(const char *address)
{
	char host[SOCKET_HOST_MAX];
	struct addrinfo *all;
	bool is_foreign = true;
	uint16_t port;

	if (socket_split(address, host, &port) || !strcmp(host, "localhost"))
		return false;
	if (socket_resolve(host, 0, &all))
		return errno == ENOENT;
	for (const struct addrinfo *ai = all; ai && is_foreign; ai = ai->ai_next) {
		const int fd = socket(ai->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

		is_foreign =
			fd >= 0 && bind(fd, ai->ai_addr, ai->ai_addrlen) && errno == EADDRNOTAVAIL;
		if (fd >= 0)
			close(fd);
	}
	freeaddrinfo(all);
	return is_foreign;
}

/* With a host name, a member listens on all addresses. */
bool restart_has_lost_member_address(const struct admin_commands *c)
{
	char host[SOCKET_HOST_MAX];
	struct node_status s;
	uint16_t port;

	if (!c->replica || !replica_cluster_status(c->replica, &s))
		return false;
	for (const struct node_peer *p = s.peer; p < node_status_end(&s); p++)
		if (p->id == s.id && !socket_split(p->addr, host, &port) && socket_is_exact(host))
			return is_foreign_address(p->addr);
	return false;
}

uint32_t restart_lookup_step(void *commands, bool timed_out)
{
	struct admin_commands *c = commands;

	(void)timed_out;
	c->dials_fail = false;
	if (c->client)
		dial_members(c);
	else
		dial_peers(c);
	c->has_lost_address =
		is_foreign_address(c->config->http) || is_foreign_address(c->config->s3.address);
	return c->dials_fail ? RESTART_STEP_MS : RESTART_LOOKUP_MS;
}
