#include "tools/control/start_check.h"

#include "tools/common/key_file.h"
#include "tools/common/mountinfo.h"
#include "tools/s3/client/s3.h"

#include <errno.h>
#include <fnmatch.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

/* --- the mount --- */

/* As fusermount3 reads it. */
static bool lacks_user_allow_other(void)
{
	FILE *file = fopen("/etc/fuse.conf", "re");
	char line[256], word[32];
	bool found = false;

	if (!file)
		return errno == ENOENT; /* fusermount3 may be able to read it */
	while (!found && fgets(line, sizeof line, file))
		found = sscanf(line, " %31[^ \t\r\n#]", word) == 1 &&
			!strcmp(word, "user_allow_other");
	fclose(file);
	return !found;
}

enum vs_err start_check_fuse(const struct config *c, char *why)
{
	if (access("/dev/fuse", R_OK | W_OK))
		return config_error(
			why, "cannot open /dev/fuse: %s%s", strerror(errno),
			errno == ENOENT
				? "; load the fuse module, or pass the device to the container"
				: "");
	if (geteuid() == 0)
		return VS_OK;
	if (c->mount_flags & MS_NOSYMFOLLOW)
		return config_error(why, "option nosymfollow needs root");
	if (c->allow_other && lacks_user_allow_other())
		return config_error(why, "options allow_other and allow_root are not allowed: "
					 "/etc/fuse.conf lacks user_allow_other");
	return VS_OK;
}

/* --- the log --- */

/* The test daemon_start compares this list with docs/formats.md and with the sources. */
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
					       "/veristore.lag*",
					       "/veristore.node*",
					       "/veristore.quota*",
					       "/veristore.reserved",
					       "/veristore.revoked*",
					       "/veristore.seen*",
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

enum vs_err start_check_log_file(const struct config *config, const char *path,
				 const char *data_dir, char *why)
{
	const struct config_cluster *c = &config->cluster;
	char copy[CONFIG_PATH_MAX];
	struct stat st;
	bool exists = !stat(path, &st);

	snprintf(copy, sizeof copy, "%s", path);
	if (is_store_file(path, data_dir))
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

/* --- keys --- */

enum vs_err start_check_certificates(const struct config_cluster *c, struct tls_status *out,
				     char *why)
{
	char reason[TLS_WHY_MAX] = "out of memory";
	struct tls *tls;

	if (tls_new(c->cert, c->key, c->ca, &tls, reason))
		return config_error(why, "%s", reason);
	tls_status(tls, out);
	tls_free(tls);
	return VS_OK;
}

bool start_check_is_read_once(const char *path)
{
	struct stat st;

	return !stat(path, &st) && !S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode);
}

enum vs_err start_check_tier_files(const struct config *c, const struct tier_state *tier, char *why)
{
	const char *obstacle = *c->tier.url ? s3_obstacle(c->tier.endpoint) : NULL;
	struct keyring *keys;
	enum vs_err err;

	if (obstacle)
		return config_error(why, "%s", obstacle);
	if (!*c->tier_key || start_check_is_read_once(c->tier_key))
		return VS_OK;
	if (!key_file_load(c->tier_key, &keys, why, CONFIG_WHY_MAX))
		return VS_ERR_CONFIG;
	err = tier ? tier_require_keys(tier, keys, NULL) : VS_OK;
	keyring_free(keys);
	return err ? config_error(
			     why,
			     "the file of tier-key= lacks a key that the tier is encrypted with")
		   : VS_OK;
}

bool start_check_any_key_file(const struct config *c, start_check_path_fn *test, const char *arg)
{
	const char *const files[] = {c->tier_key,    c->cluster.identity, c->cluster.cert,
				     c->cluster.key, c->cluster.ca,       c->s3.cert,
				     c->s3.key};

	for (size_t i = 0; i < sizeof files / sizeof *files; i++)
		if (test(files[i], arg))
			return true;
	return *c->tier.url && s3_any_file(test, arg);
}

bool start_check_is_on_mount(const char *path, const char *mountpoint)
{
	struct mountinfo holder, own;
	char real[PATH_MAX];

	if (!realpath(path, real))
		return false;
	if (mountinfo_below(real, mountpoint))
		return true;
	if (mountinfo_find(real, &holder))
		return false;
	/* A bind mount has the same device. */
	return mountinfo_has_layer_below(&holder, mountpoint) ||
	       (!strcmp(holder.type, "fuse.veristore") && mountinfo_veristore(mountpoint, &own) &&
		holder.minor == own.minor);
}

enum vs_err start_check_keys_outside(const struct config *c, const char *mountpoint, char *why)
{
	if (*mountpoint && start_check_any_key_file(c, start_check_is_on_mount, mountpoint))
		return config_error(why,
				    "a credentials, key or certificate file is inside this mount");
	return VS_OK;
}
