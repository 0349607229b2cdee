/*
 * config_client: the source that makes a daemon a client of a cluster.
 *
 *   veristore://HOST:PORT[+HOST:PORT...][/PATH]
 *
 * With identity= the addresses may be left out.  PATH is taken literally: there is no
 * percent-encoding.
 *
 * Thread rule: pure; hostile input is fine.
 */
#ifndef VS_TOOLS_CONFIG_CLIENT_H
#define VS_TOOLS_CONFIG_CLIENT_H

#include "consensus/client/client.h"

#define CONFIG_SCHEME "veristore://"
#define CONFIG_SUBDIRECTORY_MAX 2048u /* bytes with the NUL */

/* Why a client with is_exclusive does not start.  The CSI driver looks for this text. */
#define CONFIG_CLIENT_EXCLUDED "another client has mounted it with the option exclusive"

struct config_client {
	uint32_t seed_count; /* 0: the source is a data directory */
	char seed[CLIENT_SEEDS_MAX][MEMBER_ADDR_MAX];
	char subdirectory[CONFIG_SUBDIRECTORY_MAX]; /* "" or PATH with its first slash */
	const char *member_option; /* the first option that needs a store; static */
	bool is_exclusive;
};

/* Whether a source, as given or as the kernel lists it, is that of a client. */
bool config_is_client_source(const char *source);

/*
 * The members that an administrator names: a source without PATH, in which commas may separate the
 * addresses.  Reads the identity file if it has none.  VS_ERR_CONFIG, with CONFIG_WHY_MAX in why.
 */
enum vs_err VS_MUST_USE config_admin_source(const char *source, const char *identity,
					    struct config_client *out, char *why);

#endif
