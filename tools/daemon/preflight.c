#include "tools/daemon/preflight.h"

#include "consensus/net/socket.h"
#include "tools/control/start_check.h"
#include "tools/daemon/endpoint.h"
#include "tools/daemon/http.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <unistd.h>

static enum vs_err listen_for_peers(const struct config_cluster *c, int *fd, char *why)
{
	char host[SOCKET_HOST_MAX];
	uint16_t port;
	enum vs_err err;

	if (socket_split(c->addr, host, &port))
		return config_error(why, "invalid address %s: expected HOST:PORT or [IPV6]:PORT",
				    c->addr);
	err = socket_listen(host, port, *c->cert || c->insecure, fd, &port);
	if (err == VS_ERR_CONFIG)
		return config_error(why,
				    "%s is not a loopback address, so it needs TLS: set tls-cert=, "
				    "tls-key= and tls-ca= (or insecure-plaintext)",
				    c->addr);
	return err ? config_error(why, "cannot listen on %s: %s", c->addr, socket_error(err))
		   : VS_OK;
}

/* All at once, in case two are the same port. */
enum vs_err preflight_check_ports(const struct config *c, char *why)
{
	struct endpoint s3 = {.listens = false};
	int peers = -1, http = -1;
	enum vs_err err = c->cluster.node ? listen_for_peers(&c->cluster, &peers, why) : VS_OK;

	if (!err && *c->http)
		err = http_listen("http", c->http, &http, why);
	if (!err)
		err = endpoint_open(&s3, c, why);
	endpoint_close(&s3);
	if (peers >= 0)
		close(peers);
	if (http >= 0)
		close(http);
	return err;
}

static bool has_file(const char *data_dir, const char *name)
{
	char path[CONFIG_PATH_MAX + NAME_MAX + 1];

	snprintf(path, sizeof path, "%s/%s", data_dir, name);
	return !access(path, F_OK);
}

/* One that is being created has only its lock, and somebody may remove that as stale. */
static bool store_exists(const char *data_dir)
{
	return has_file(data_dir, "lock") || has_file(data_dir, "super");
}

/* A damaged store counts, because opening it names the damage or repairs it. */
static enum vs_err require_store(const char *data_dir, char *why)
{
	static const char *const parts[] = {"super", "tree", "veristore.node", "incoming"};

	if (access(data_dir, X_OK) && errno != ENOENT)
		return config_error(why, "data directory %.256s: %s", data_dir, strerror(errno));
	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
		if (has_file(data_dir, parts[i]))
			return VS_OK;
	return config_error(
		why,
		"data directory %.256s holds no store; mount its disk, or give the option "
		"create once to make a new, empty one",
		data_dir);
}

enum vs_err preflight_check(const struct config *c, const struct mountpoint *place, char *why)
{
	static const struct tier_state no_tier = {.mode = TIER_NONE};
	enum vs_err err = VS_OK;

	if (!c->no_mount && !place->is_serving && geteuid() && access(place->path, W_OK))
		err = config_error(why, "no write access to mount point %.256s", place->path);
	/* A client creates nothing, so it can find the other mistakes as it starts. */
	if (c->client.seed_count)
		return err;
	if (!err && !c->create)
		err = require_store(place->source, why);
	if (!err && *c->cluster.cert)
		err = start_check_certificates(&c->cluster, NULL, why);
	if (!err && !store_exists(place->source))
		err = start_check_tier_options(c, &no_tier, why);
	/* A store's previous daemon may hold the ports until it releases the store's lock. */
	if (!err && !store_exists(place->source))
		err = preflight_check_ports(c, why);
	return err;
}
