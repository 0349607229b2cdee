#include "tools/server/restart_check.h"

#include "consensus/identity.h"
#include "engine/store/store_files.h"
#include "tools/common/config_identity.h"
#include "tools/common/key_file.h"
#include "tools/common/mountinfo.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *check_key_file(const char *path, const struct tier_state *tier)
{
	char why[CONFIG_WHY_MAX];
	struct keyring *keys;
	struct stat st;
	enum vs_err err;

	/* A pipe or terminal cannot be read again. */
	if (!stat(path, &st) && !S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
		return NULL;
	if (!key_file_load(path, &keys, why, sizeof why))
		return "the file of tier-key= is unreadable or invalid";
	err = tier_require_keys(tier, keys, NULL);
	keyring_free(keys);
	return err ? "the file of tier-key= lacks a key that the tier is encrypted with" : NULL;
}

static bool has_keys_in(const struct config *c, const char *mountpoint)
{
	const char *const files[] = {c->tier_key,    c->cluster.identity, c->cluster.cert,
				     c->cluster.key, c->cluster.ca,       c->s3.cert,
				     c->s3.key};
	char real[PATH_MAX];

	for (size_t i = 0; i < sizeof files / sizeof *files; i++)
		if (realpath(files[i], real) && mountinfo_below(real, mountpoint))
			return true;
	return false;
}

/* By path, as the next start will look for it. */
static bool is_missing(const char *dir, const char *name)
{
	char path[PATH_MAX];

	return snprintf(path, sizeof path, "%s/%s", dir, name) < PATH_MAX && access(path, F_OK) &&
	       errno == ENOENT;
}

static bool lacks_store_file(const struct admin_commands *c)
{
	/* A store that is opened for inspection may have files that are only in memory. */
	if (!c->store || c->never_writable)
		return false;
	return (c->config->cluster.node && is_missing(c->data_dir, IDENTITY_FILE)) ||
	       store_lacks_file(c->store, c->data_dir, is_missing);
}

const char *restart_obstacle(const struct admin_commands *c, const struct tier_state *tier)
{
	const char *obstacle;

	if (!c->config)
		return NULL;
	if (lacks_store_file(c))
		return "files of the store are missing from the data directory";
	if (*c->mountpoint && has_keys_in(c->config, c->mountpoint))
		return "a key or certificate file is inside this mount";
	obstacle = config_identity_obstacle(c->config);
	return obstacle || !tier || !*c->config->tier_key
		       ? obstacle
		       : check_key_file(c->config->tier_key, tier);
}
