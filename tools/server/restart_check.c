#include "tools/server/restart_check.h"

#include "tools/common/config_identity.h"
#include "tools/common/key_file.h"

#include <sys/stat.h>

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

const char *restart_obstacle(const struct config *running, const struct tier_state *tier)
{
	if (!running)
		return NULL;
	if (!config_identity_is_usable(running))
		return "the file of identity= is unreadable, or its first lines are wrong";
	return tier && *running->tier_key ? check_key_file(running->tier_key, tier) : NULL;
}
