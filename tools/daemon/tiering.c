#include "tools/daemon/tiering.h"

#include "fs/fuse/mount.h"
#include "tools/common/logfile.h"
#include "tools/control/start_check.h"
#include "tools/s3/client/s3.h"
#include "tools/supervise/supervised.h"

#define CHECK_MS 3000u

static void log_event(void *arg, enum tier_event kind, const char *text)
{
	static const enum logfile_id ids[] = {[TIER_EVENT_INFO] = LOG_ID_TIER,
					      [TIER_EVENT_ERROR] = LOG_ID_TIER_FAILED,
					      [TIER_EVENT_DAMAGE] = LOG_ID_TIER_DAMAGE};

	(void)arg;
	logfile(ids[kind], "%s", text);
}

static uint32_t shortest_retention_s(const struct config *c)
{
	const uint32_t all[] = {c->recovered_s, c->s3.upload_expiry_s, c->tier_backup_keep_s};
	uint32_t shortest = UINT32_MAX;

	for (size_t i = 0; i < sizeof all / sizeof *all; i++)
		if (all[i] && all[i] < shortest)
			shortest = all[i];
	return shortest;
}

void tiering_config(const struct config *c, const struct keyring *keys, struct tier_config *out)
{
	static _Atomic uint8_t attachment; /* outlasts a store that is replaced */
	struct supervision *shared = supervised_memory();

	s3_read_environment();
	*out = (struct tier_config){.address = c->tier,
				    .attachment = shared ? &shared->tier_attachment : &attachment,
				    .cache_bytes = c->tier_cache_bytes,
				    .timeout_ms = c->cluster.timeout_s * 1000,
				    .grace_s = c->tier_grace_s,
				    .backup_s = c->tier_backup_s,
				    .backup_keep_s = c->tier_backup_keep_s,
				    .retention_s = shortest_retention_s(c),
				    .monitored = true,
				    .open = s3_open,
				    .interrupted = caller_has_ended,
				    .nonblock_ms = caller_nonblock_ms,
				    .event = log_event,
				    .keys = keys};
	if (!*out->address.region)
		s3_default_region(out->address.region, sizeof out->address.region);
}

bool tiering_is_used(const struct config *c, struct store *s)
{
	struct tier_state st;

	return *c->tier.url || (!tier_state_get(s, NULL, &st) && st.mode != TIER_NONE);
}

bool tiering_is_detached(struct store *s)
{
	struct tier_state st;

	return !tier_state_at_start(s, &st) &&
	       tier_is_detached(&st, supervised_memory()->tier_attachment);
}

enum vs_err tiering_check_keys(const struct config *c, const struct keyring *keys, struct store *s,
			       char *why)
{
	char reason[OBJSTORE_WHY_MAX];
	struct tier_state st;

	/* A read-only mount without a key gives access to what is local. */
	if (tier_state_at_start(s, &st) || (c->read_only && !keys))
		return VS_OK;
	/* A member may not have learned yet that an older key is no longer used. */
	if (c->cluster.node)
		memset(st.key + 1, 0, sizeof st.key - sizeof *st.key);
	if (!tier_require_keys(&st, keys, reason) ||
	    (c->cluster.node && tier_may_have_rotated(s, c->cluster.node, keys)))
		return VS_OK;
	return config_error(why, "%s; name the right file with tier-key=", reason);
}

bool tiering_check(const struct config *c, const struct keyring *keys, struct store *s, char *why)
{
	const atomic_bool stop = false;
	char reason[OBJSTORE_WHY_MAX] = "";
	struct tier_config config;
	struct tier_state st;
	const char *ignored = tiering_is_used(c, s) ? s3_ignored_setting() : NULL;
	enum vs_err err;

	if (tiering_check_keys(c, keys, s, why))
		return false;
	if (ignored)
		logfile(LOG_ID_TIER,
			"%s in the AWS profile is not supported; only its keys are used", ignored);
	/* A mount that is in use goes on: its tier may have changed, and a refusal is an outage. */
	if (supervised_resumes())
		return true;
	err = tier_state_at_start(s, &st);
	if (!err && start_check_tier_options(c, &st, why))
		return false;
	if (!*c->tier.url)
		return true;
	if (!err && st.mode == TIER_DETACHED)
		logfile(LOG_ID_TIER_FAILED, "no tier is attached until " START_CHECK_RELEASE);
	tiering_config(c, keys, &config);
	config.timeout_ms = CHECK_MS;
	err = tier_check_bucket(s, &config, &stop, reason);
	return err != VS_ERR_TIER_REFUSED ||
	       !config_error(why, "cannot use the tier %.140s at %.140s: %s", c->tier.url,
			     c->tier.endpoint, reason);
}
