/*
 * fuzz_config: the daemon's command line.  The input is the arguments, a NUL
 * after each.  Whatever is accepted is within the limits.
 */
#include "engine/base/assert.h"
#include "tools/common/suggest.c"        // NOLINT(bugprone-suspicious-include)
#include "tools/common/units.c"          // NOLINT(bugprone-suspicious-include)
#include "tools/config/config.c"         // NOLINT(bugprone-suspicious-include)
#include "tools/config/config_client.c"  // NOLINT(bugprone-suspicious-include)
#include "tools/config/config_cluster.c" // NOLINT(bugprone-suspicious-include)
#include "tools/config/config_mount.c"   // NOLINT(bugprone-suspicious-include)
#include "tools/config/config_options.c" // NOLINT(bugprone-suspicious-include)
#include "tools/config/config_s3.c"      // NOLINT(bugprone-suspicious-include)
#include "tools/config/config_table.c"   // NOLINT(bugprone-suspicious-include)
#include "tools/config/config_text.c"    // NOLINT(bugprone-suspicious-include)
#include "tools/config/config_tier.c"    // NOLINT(bugprone-suspicious-include)

#include <stdlib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

#define ARGS_MAX 32

static void check_accepted(const struct config *c)
{
	uint64_t chunk = c->chunk_bytes ? c->chunk_bytes : STORE_CHUNK_DEFAULT;
	uint64_t segment = c->segment_bytes ? c->segment_bytes : STORE_SEGMENT_DEFAULT;

	vs_assert(memchr(c->fuse_options, 0, sizeof c->fuse_options));
	vs_assert(memchr(c->log_file, 0, sizeof c->log_file));
	vs_assert(c->cache_bytes >= 4 * UNITS_MIB && c->cache_bytes <= UNITS_TIB);
	vs_assert(c->dirty_bytes >= FS_DIRTY_MIN && c->dirty_bytes <= UNITS_TIB);
	vs_assert(c->commit_s >= 1 && c->commit_s <= 3600);
	vs_assert(c->durability <= FS_DURABILITY_FSYNC && c->loglevel <= LOG_LEVEL_DEBUG);
	if (c->help || c->version)
		return;
	vs_assert(*c->source && !*c->mountpoint == c->no_mount);
	membership_check(&c->cluster.members);
	vs_assert(!c->cluster.node || *c->cluster.addr);
	vs_assert(c->client.seed_count <= CLIENT_SEEDS_MAX);
	vs_assert(!c->client.seed_count || (!c->cluster.node && !c->no_mount));
	vs_assert(!(chunk & (chunk - 1)) && segment >= SEGMENT_CHUNKS * chunk);
	vs_assert(c->log != LOG_TARGET_FILE || *c->log_file);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len)
{
	static struct config c;
	const char *argv[ARGS_MAX] = {"veristore"};
	char why[CONFIG_WHY_MAX];
	char *text = malloc(len + 1);
	int argc = 1;

	if (!text)
		return 0;
	if (len)
		memcpy(text, data, len);
	text[len] = 0;
	for (size_t at = 0; at < len && argc < ARGS_MAX; at += strlen(text + at) + 1)
		argv[argc++] = text + at;
	if (config_parse(argc, argv, &c, why) == VS_OK)
		check_accepted(&c);
	else
		vs_assert(*why && memchr(why, 0, sizeof why));
	free(text);
	return 0;
}
