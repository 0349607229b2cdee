#include "tools/server/restart_address.h"

#include "consensus/net/socket.h"
#include "tools/common/config_identity.h"
#include "tools/server/client_watch.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define DIAL_MS 500u
#define MEMBER_DIAL_MS 1500u

static bool has_address(const struct membership *members, const char *address)
{
	for (uint32_t i = 0; i < members->count; i++)
		if (!strcmp(members->m[i].addr, address))
			return true;
	return false;
}

static bool accepts_connections(const char *address, uint32_t wait_ms)
{
	char host[SOCKET_HOST_MAX];
	struct addrinfo *all;
	bool accepts = false;
	const char *why;
	uint16_t port;
	int fd = -1;

	if (socket_split(address, host, &port) || socket_resolve(host, port, &all))
		return false;
	for (const struct addrinfo *ai = all; ai && !accepts; ai = ai->ai_next)
		accepts = !socket_connect(ai, wait_ms, &fd, &why);
	freeaddrinfo(all);
	if (accepts)
		close(fd);
	return accepts;
}

static enum vs_err try_dial(const struct channel_dialer *dialer, const char *address)
{
	char why[CHANNEL_WHY_MAX];
	struct channel *channel;
	const enum vs_err err = dialer->dial(dialer->arg, address, &channel, why);

	if (!err)
		channel->ops->close(channel);
	return err;
}

/* The member's certificate may not name this address. */
static bool is_refused_at(const struct channel_dialer *dialer, const char *address)
{
	const enum vs_err err = try_dial(dialer, address);

	return err == VS_ERR_ACCES || err == VS_ERR_CONFIG;
}

/* A member to which this client could not move, because one refuses the other's certificate. */
static uint32_t find_refusing_member(const struct admin_commands *c)
{
	struct client_status s;

	client_status(c->client, &s);
	if (!s.connected || !*c->config->cluster.cert)
		return 0;
	for (const struct member *m = s.members.m; m < s.members.m + s.members.count; m++)
		if (m->id != s.member && try_dial(c->dialer, m->addr) == VS_ERR_ACCES)
			return m->id;
	return 0;
}

bool restart_has_lost_seeds(const struct admin_commands *c)
{
	const struct membership *first = client_watch_first_members(c->watch);
	struct client_status status;
	struct config_client next;

	client_status(c->client, &status);
	if (!status.connected)
		return false; /* reported as such */
	config_identity_seeds(c->config, &next);
	for (uint32_t i = 0; i < next.seed_count; i++)
		if (!strcmp(next.seed[i], status.address))
			return false;
	/* An address that is no member's may be an alias or a proxy. */
	for (uint32_t i = 0; i < next.seed_count; i++) {
		const char *seed = next.seed[i];
		const bool was_removed =
			has_address(first, seed) && !has_address(&status.members, seed);

		if (!was_removed && accepts_connections(seed, DIAL_MS) &&
		    (has_address(&status.members, seed) || !is_refused_at(c->dialer, seed)))
			return false;
	}
	return true;
}

bool restart_is_unknown_host(const char *address)
{
	char host[SOCKET_HOST_MAX];
	struct addrinfo *all;
	uint16_t port;

	if (socket_split(address, host, &port))
		return false;
	if (socket_resolve(host, port, &all))
		return errno == ENOENT || errno == EAGAIN;
	freeaddrinfo(all);
	return false;
}

/* The name of a member that is down may have gone with it. */
static bool has_unknown_peer(const struct admin_commands *c)
{
	struct node_status s;

	if (!replica_cluster_status(c->replica, &s))
		return false;
	for (const struct node_peer *p = s.peer; p < s.peer + s.count; p++)
		if (p->id != s.id && !(p->health.faults & NODE_FAULT_UNREACHABLE) &&
		    restart_is_unknown_host(p->addr))
			return true;
	return false;
}

/* Established connections outlast a new firewall rule, or a name that leads elsewhere. */
static bool has_undialable_peer(const struct admin_commands *c)
{
	struct node_status s;

	if (!c->replica || !replica_cluster_status(c->replica, &s))
		return false;
	for (const struct node_peer *p = s.peer; p < s.peer + s.count; p++)
		if (p->id != s.id && p->reported &&
		    !(p->health.faults & (NODE_FAULT_UNREACHABLE | NODE_FAULT_LOSSY)) &&
		    !cluster_can_reach(replica_cluster(c->replica), p->id, p->addr))
			return true;
	return false;
}

static bool has_only_undialable_members(const struct admin_commands *c)
{
	struct client_status s;

	client_status(c->client, &s);
	if (!s.connected || accepts_connections(s.address, MEMBER_DIAL_MS))
		return false;
	for (const struct member *m = s.members.m; m < s.members.m + s.members.count; m++)
		if (m->id != s.member && accepts_connections(m->addr, MEMBER_DIAL_MS))
			return false;
	return true;
}

static bool has_only_unknown_seeds(const struct admin_commands *c)
{
	struct config_client next;

	config_identity_seeds(c->config, &next);
	for (uint32_t i = 0; i < next.seed_count; i++)
		if (!restart_is_unknown_host(next.seed[i]))
			return false;
	return next.seed_count;
}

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
	for (const struct node_peer *p = s.peer; p < s.peer + s.count; p++)
		if (p->id == s.id && !socket_split(p->addr, host, &port) && socket_is_exact(host))
			return is_foreign_address(p->addr);
	return false;
}

uint32_t restart_lookup_step(void *commands, bool timed_out)
{
	struct admin_commands *c = commands;

	(void)timed_out;
	c->has_unknown_host = c->client ? has_only_unknown_seeds(c) : has_unknown_peer(c);
	c->failed_dials = (c->client ? has_only_undialable_members(c) : has_undialable_peer(c))
				  ? c->failed_dials + 1
				  : 0;
	c->has_lost_address =
		is_foreign_address(c->config->http) || is_foreign_address(c->config->s3.address);
	c->refusing_member = c->client ? find_refusing_member(c) : 0;
	return c->has_unknown_host || c->refusing_member || c->failed_dials ? RESTART_STEP_MS
									    : RESTART_LOOKUP_MS;
}
