#include "tools/daemon/preflight.h"

#include "consensus/net/socket.h"
#include "tools/common/mountinfo.h"
#include "tools/daemon/endpoint.h"
#include "tools/daemon/http.h"
#include "tools/daemon/tiering.h"

#include <errno.h>
#include <fnmatch.h>
#include <libgen.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

static enum vs_err check_fuse(const struct config *c, const char *mountpoint, char *why)
{
	if (access("/dev/fuse", R_OK | W_OK))
		return config_error(
			why, "cannot open /dev/fuse: %s%s", strerror(errno),
			errno == ENOENT
				? "; load the fuse module, or pass the device to the container"
				: "");
	if (geteuid() == 0)
		return VS_OK;
	if (access(mountpoint, W_OK))
		return config_error(why, "no write access to mount point %.256s", mountpoint);
	if (c->mount_flags & MS_NOSYMFOLLOW)
		return config_error(why, "option nosymfollow needs root");
	return VS_OK;
}

/* tests/mount/daemon_start.sh compares this list with docs/formats.md and with the sources. */
static bool is_store_file(const char *path, const char *data_dir)
{
	static const char *const patterns[] = {"/*/*",
					       "/super",
					       "/tree",
					       "/log",
					       "/lock",
					       "/segments.*",
					       "/creating",
					       "/building",
					       "/incoming",
					       "/incoming.log",
					       "/admin.sock",
					       "/veristore.pid",
					       "/veristore.fsck",
					       "/veristore.ages*",
					       "/veristore.ballast*",
					       "/veristore.damage*",
					       "/veristore.node*",
					       "/veristore.quota*",
					       "/veristore.reserved",
					       "/veristore.revoked*",
					       "/veristore.share*",
					       "/veristore.stamp[01]",
					       "/veristore.tier*"};

	for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
		if (mountinfo_below(path, data_dir) &&
		    !fnmatch(patterns[i], path + strlen(data_dir), 0))
			return true;
	return false;
}

static bool is_same_file(const struct stat *a, const char *path)
{
	struct stat b;

	return !stat(path, &b) && a->st_dev == b.st_dev && a->st_ino == b.st_ino;
}

static enum vs_err check_log_file(const struct config *config, const struct mountpoint *place,
				  char *why)
{
	const struct config_cluster *c = &config->cluster;
	const char *path = place->log_file;
	char copy[CONFIG_PATH_MAX];
	struct stat st;
	bool exists = !stat(path, &st);

	snprintf(copy, sizeof copy, "%s", path);
	if (is_store_file(path, place->source))
		return config_error(why, "log file %.256s: that name belongs to the store", path);
	if (exists && S_ISDIR(st.st_mode))
		return config_error(why, "log file %.256s: is a directory", path);
	if (exists &&
	    (is_same_file(&st, c->cert) || is_same_file(&st, c->key) || is_same_file(&st, c->ca)))
		return config_error(why, "log file %.256s: is one of the TLS files", path);
	if (exists && is_same_file(&st, config->tier_key))
		return config_error(why, "log file %.256s: is the key file of the tier", path);
	if (access(exists ? path : dirname(copy), W_OK))
		return config_error(why, "log file %.256s: %s", path, strerror(errno));
	return VS_OK;
}

enum vs_err preflight_check_certificates(const struct config_cluster *c, char *why)
{
	char reason[TLS_WHY_MAX] = "out of memory";
	struct tls *tls;

	if (tls_new(c->cert, c->key, c->ca, &tls, reason))
		return config_error(why, "%s", reason);
	tls_free(tls);
	return VS_OK;
}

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
static enum vs_err check_ports(const struct config *c, char *why)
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
	char path[CONFIG_PATH_MAX + sizeof "/super"];

	snprintf(path, sizeof path, "%s/%s", data_dir, name);
	return !access(path, F_OK);
}

/* One that is being created has only its lock, and somebody may remove that as stale. */
static bool store_exists(const char *data_dir)
{
	return has_file(data_dir, "lock") || has_file(data_dir, "super");
}

enum vs_err preflight_check(const struct config *c, const struct mountpoint *place, char *why)
{
	enum vs_err err = c->no_mount ? VS_OK : check_fuse(c, place->path, why);

	if (!err && *place->log_file)
		err = check_log_file(c, place, why);
	/* A client creates nothing, so it can find the other mistakes as it starts. */
	if (c->client.seed_count)
		return err;
	if (!err && *c->cluster.cert)
		err = preflight_check_certificates(&c->cluster, why);
	if (!err && !store_exists(place->source))
		err = tiering_check_key_has_tier(c, why);
	/* A store's previous daemon may hold the ports until it releases the store's lock. */
	if (!err && !store_exists(place->source))
		err = check_ports(c, why);
	return err;
}
