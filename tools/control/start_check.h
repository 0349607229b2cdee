/*
 * start_check: whether the options and their files are usable.  The start, `veristore --check`
 * and health call the same functions, so that they cannot disagree.
 *
 * Each returns VS_ERR_CONFIG with a sentence in why (CONFIG_WHY_MAX bytes).  None changes anything.
 *
 * Thread rule: thread-safe; reads files.
 */
#ifndef VS_TOOLS_START_CHECK_H
#define VS_TOOLS_START_CHECK_H

#include "consensus/net/tls.h"
#include "engine/tier/tier.h"
#include "tools/config/config.h"

#define START_CHECK_RELEASE                                                                       \
	"the detached one is emptied; run 'veristore-admin tier drop-backups', wait until 'tier " \
	"status' shows no tier, and start again"

/*
 * Whether the data directory and the logs can be where they are, and this user can mount with these
 * options.  p->mountpoint is a real path, and the other two become real.  ms is for probe_realpath.
 */
enum vs_err VS_MUST_USE start_check_paths(const struct config *c, struct given_paths *p,
					  uint32_t ms, char *why);

/* Whether tier= and tier-key= fit the store's tier.  A later worker of a mount does not ask. */
enum vs_err VS_MUST_USE start_check_tier_options(const struct config *c,
						 const struct tier_state *tier, char *why);

/* The files of tls-cert=, tls-key= and tls-ca=, which are given.  out may be NULL. */
enum vs_err VS_MUST_USE start_check_certificates(const struct config_cluster *c,
						 struct tls_status *out, char *why);

/* The S3 endpoint's certificate, if it has one, from now until margin_s later. */
enum vs_err VS_MUST_USE start_check_endpoint(const struct config_s3 *c, int64_t margin_s,
					     char *why);

/* The file of tier-key= and the credentials.  tier is the store's; NULL: unknown. */
enum vs_err VS_MUST_USE start_check_tier_files(const struct config *c,
					       const struct tier_state *tier, char *why);

/* A pipe or terminal cannot be checked, because that would consume its data. */
bool start_check_is_read_once(const char *path);

typedef bool start_check_path_fn(const char *path, const char *arg);
/* Whether test holds for a key, certificate or credentials file.  Unset ones have the path "". */
bool start_check_any_key_file(const struct config *c, start_check_path_fn *test, const char *arg);
/* Whether a file exists, and only the VeriStore mount on that point can serve it. */
start_check_path_fn start_check_is_on_mount;
/* The start cannot read a file that is on its own mount.  mountpoint is absolute. */
enum vs_err VS_MUST_USE start_check_keys_outside(const struct config *c, const char *mountpoint,
						 char *why);

#endif
