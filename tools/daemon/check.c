#include "tools/daemon/check.h"

#include "tools/control/start_check.h"
#include "tools/control/wire/admin_io.h"
#include "tools/daemon/preflight.h"

#include <time.h>
#include <unistd.h>

#define CONNECT_MS 1000u

static enum vs_err check_certificates(const struct config_cluster *c, char *why)
{
	struct tls_status tls;

	if (!*c->cert || start_check_is_read_once(c->cert) || start_check_is_read_once(c->key) ||
	    start_check_is_read_once(c->ca))
		return VS_OK;
	if (start_check_certificates(c, &tls, why))
		return VS_ERR_CONFIG;
	return tls.expires_at <= time(NULL) ? config_error(why, "the certificate has expired")
					    : VS_OK;
}

/* What every worker loads. */
static enum vs_err check_keys(const struct config *c, const char *mountpoint, char *why)
{
	if (start_check_keys_outside(c, mountpoint, why) || check_certificates(&c->cluster, why))
		return VS_ERR_CONFIG;
	return start_check_endpoint(&c->s3, 0, why);
}

static bool is_running(const struct mountpoint *place)
{
	int fd;

	if (place->is_serving)
		return true;
	if (admin_connect(place->source, CONNECT_MS, &fd))
		return false;
	close(fd);
	return true;
}

enum vs_err check_start(const struct config *c, char *why)
{
	struct mountpoint place;
	enum vs_err err;

	/*
	 * A later worker inherits the mount, whose path may be gone.  Only the running daemon knows
	 * whether it still needs the files of the tier.
	 */
	if (c->check == CONFIG_CHECK_WORKER)
		return check_keys(c, c->mountpoint, why);
	err = mountpoint_prepare(c, &place, why);
	if (!err)
		err = check_keys(c, place.path, why);
	if (!err)
		err = start_check_tier_files(c, NULL, why);
	return err || is_running(&place) ? err : preflight_check_ports(c, why);
}
