#include "tools/control/start_check.h"

#include "tools/common/key_file.h"
#include "tools/common/mountinfo.h"
#include "tools/common/probe.h"
#include "tools/s3/client/s3.h"
#include "tools/s3/wire/handshake.h"

#include <errno.h>
#include <fnmatch.h>
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <time.h>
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

static enum vs_err check_fuse(const struct config *c, char *why)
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

static enum vs_err check_log_file(const struct config *config, const char *path,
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

/* --- paths --- */

/* Make path the real one of something that may not exist yet, in a directory that does. */
static enum vs_err resolve(char path[CONFIG_PATH_MAX], uint32_t ms)
{
	char absolute[CONFIG_PATH_MAX], real[CONFIG_PATH_MAX], *slash;
	enum vs_err err = mountinfo_absolute(path, absolute);

	if (!err)
		err = probe_realpath(path, ms, real);
	if (!err)
		memcpy(path, real, strlen(real) + 1);
	if (err != VS_ERR_NOENT)
		return err;
	slash = strrchr(absolute, '/');
	if (!slash || !slash[1])
		return VS_ERR_NOENT;
	*slash = 0;
	err = probe_realpath(slash == absolute ? "/" : absolute, ms, real);
	if (!err && (size_t)snprintf(path, CONFIG_PATH_MAX, "%s/%s", real[1] ? real : "",
				     slash + 1) >= CONFIG_PATH_MAX)
		err = VS_ERR_NAMETOOLONG;
	return err;
}

/* The daemon would keep its own mount busy, and wait for itself. */
static enum vs_err resolve_outside(const char *what, char path[CONFIG_PATH_MAX],
				   const char *mountpoint, uint32_t ms, char *why)
{
	const enum vs_err err = resolve(path, ms);

	if (err)
		return config_error(why, "%s %.256s: %s", what, path, vs_err_text(err));
	if (*mountpoint && mountinfo_below(path, mountpoint))
		return config_error(why, "%s %.192s is inside the mount point %.192s", what, path,
				    mountpoint);
	return VS_OK;
}

static enum vs_err check_data_dir(struct given_paths *p, uint32_t ms, char *why)
{
	const enum vs_err err =
		resolve_outside("data directory", p->data_dir, p->mountpoint, ms, why);

	if (!strcmp(p->data_dir, p->mountpoint))
		return config_error(why, "%.256s is both DATA_DIR and MOUNTPOINT", p->mountpoint);
	if (!err && *p->mountpoint && mountinfo_below(p->mountpoint, p->data_dir))
		return config_error(why, "mount point %.192s is inside the data directory %.192s",
				    p->mountpoint, p->data_dir);
	return err;
}

enum vs_err start_check_paths(const struct config *c, struct given_paths *p, uint32_t ms, char *why)
{
	char access_log[CONFIG_PATH_MAX];
	enum vs_err err = c->client.seed_count ? VS_OK : check_data_dir(p, ms, why);

	snprintf(access_log, sizeof access_log, "%s", c->s3.access_log);
	if (!err && *access_log)
		err = resolve_outside("option s3-access-log=:", access_log, p->mountpoint, ms, why);
	if (!err && *p->log_file)
		err = resolve_outside("log file", p->log_file, p->mountpoint, ms, why);
	if (!err && *p->log_file)
		err = check_log_file(c, p->log_file, p->data_dir, why);
	return err || c->no_mount ? err : check_fuse(c, why);
}

/* --- the tier --- */

enum vs_err start_check_tier_options(const struct config *c, const struct tier_state *tier,
				     char *why)
{
	if (tier->mode == TIER_NONE && *c->tier_key && !*c->tier.url && !c->cluster.node)
		return config_error(why, "a store without a tier must omit tier-key=, which needs "
					 "tier=: it encrypts the bucket, not the data directory");
	if (tier->mode == TIER_NONE || !*c->tier.url || !strcmp(tier->address.url, c->tier.url))
		return VS_OK;
	if (tier->mode == TIER_DETACHED)
		return config_error(why, "tier= names another bucket, which can be attached "
					 "once " START_CHECK_RELEASE);
	return config_error(
		why,
		"tier= names another bucket, but this store uses tier=%.200s; to change "
		"that, run 'veristore-admin tier detach' and wait until 'tier status' "
		"shows no tier",
		tier->address.url);
}

/* --- keys --- */

enum vs_err start_check_certificates(const struct config_cluster *c, struct tls_status *out,
				     char *why)
{
	char reason[TLS_WHY_MAX] = "out of memory";
	struct tls *tls;

	if (tls_new(c->cert, c->key, c->ca, &tls, reason))
		return config_error(why, "%s", reason);
	if (out)
		tls_status(tls, out);
	tls_free(tls);
	return VS_OK;
}

enum vs_err start_check_endpoint(const struct config_s3 *c, int64_t margin_s, char *why)
{
	const int64_t now_s = time(NULL);
	struct tls_server_status s;

	if (!*c->address || !*c->cert)
		return VS_OK;
	s = handshake_status(c->cert, c->key);
	if (s.problem)
		return config_error(why, "the S3 endpoint's TLS files are unusable: %s", s.problem);
	if (s.valid_from > now_s || (s.expires_at && s.expires_at <= now_s + margin_s))
		return config_error(why, "the S3 endpoint's certificate is not valid today");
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
