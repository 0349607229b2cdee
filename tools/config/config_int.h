/*
 * config_int: shared by the parts of the command line parser.
 *
 *   config.c          arguments, option lists, checks across options
 *   config_table.c    the table of VeriStore's own options
 *   config_options.c  their values and help text
 *   config_cluster.c  node ids and addresses
 *   config_client.c   the source of a client
 *   config_tier.c     the address of the object store
 *   config_s3.c       the S3 endpoint
 *   config_mount.c    the options of mount(8) and libfuse
 *   config_text.c     error messages and names
 */
#ifndef VS_TOOLS_CONFIG_INT_H
#define VS_TOOLS_CONFIG_INT_H

#include "tools/common/suggest.h"
#include "tools/config/config_table.h"

#include <sys/mount.h>

#define CONFIG_MOUNT_DEFAULT (MS_NOSUID | MS_NODEV) /* as in libfuse */

/* Compare option names, ignoring case and the difference between - and _. */
bool config_same_name(const char *a, const char *b);

/* value is NULL if the option has no '='.  VS_ERR_NOENT: the name is not in this table. */
enum vs_err VS_MUST_USE config_options_take(const char *name, const char *value, struct config *c,
					    char *why);
enum vs_err VS_MUST_USE config_mount_take(const char *name, const char *value, struct config *c,
					  char *why);

void config_options_suggest(struct suggestion *s);
void config_mount_suggest(struct suggestion *s);

void config_options_defaults(struct config *c);
bool config_options_differ(const struct config_option *o, const struct config *a,
			   const struct config *b);
/* The name of an own option whose values differ, or NULL. */
const char *config_options_difference(const struct config *a, const struct config *b);

/* After the last option: derive read_only and fuse_options from the flags. */
enum vs_err VS_MUST_USE config_mount_finish(struct config *c, char *why);

config_parser config_parse_log, config_parse_node, config_parse_members, config_parse_join,
	config_parse_feature_level, config_parse_http, config_parse_tier,
	config_parse_tier_endpoint, config_parse_tier_region, config_parse_s3,
	config_parse_s3_domain, config_parse_s3_connections;

/* [HOST:]PORT or "off", as the value of that option. */
enum vs_err VS_MUST_USE config_listen_address(const char *option, const char *value,
					      char out[MEMBER_ADDR_MAX], char *why);
enum vs_err VS_MUST_USE config_s3_check(const struct config_s3 *c, char *why);

enum vs_err VS_MUST_USE config_tier_check(const struct config *c, char *why);

/* Copy HOST:PORT, len bytes of text, to out.  False: it is invalid. */
bool config_address(const char *text, size_t len, char out[MEMBER_ADDR_MAX]);
enum vs_err VS_MUST_USE config_tls_check(const struct config_cluster *c, char *why);

/* Leaves *c alone if the source is a data directory. */
enum vs_err VS_MUST_USE config_client_parse(const char *source, struct config_client *c, char *why);
enum vs_err VS_MUST_USE config_client_check(const struct config *c, char *why);

/* Check the cluster options against each other, and fill in addr. */
enum vs_err VS_MUST_USE config_cluster_check(struct config_cluster *c, char *why);

/* Fill in what identity= supplies; call before config_client_parse.  Reads that file. */
enum vs_err VS_MUST_USE config_identity_load(struct config *c, char *why);

#endif
