/*
 * start_check: whether the files that the options name are usable.  The start, `veristore --check`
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

/* Whether this user can mount with these options. */
enum vs_err VS_MUST_USE start_check_fuse(const struct config *c, char *why);

/* path is that of log=.  It and data_dir are absolute. */
enum vs_err VS_MUST_USE start_check_log_file(const struct config *c, const char *path,
					     const char *data_dir, char *why);

/* The files of tls-cert=, tls-key= and tls-ca=, which are given. */
enum vs_err VS_MUST_USE start_check_certificates(const struct config_cluster *c,
						 struct tls_status *out, char *why);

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
