/*
 * VeriStore's own mount options.  One table row gives an option its parser, default,
 * limits, help text and spelling suggestions.
 */
#include "engine/base/assert.h"
#include "engine/log/log.h"
#include "engine/store/store.h"
#include "tools/common/config_int.h"
#include "tools/common/units.h"

#include <string.h>

#define CHUNK_MAX (4 * UNITS_MIB)
#define HELP_COLUMN 31

_Static_assert(CHUNK_MAX <= LOG_DATA_MAX, "a chunk is the data of one record");
_Static_assert(FS_DIRTY_MIN >= 2 * CHUNK_MAX, "a chunk can fill while another is written");

enum option_type {
	TYPE_FLAG,
	TYPE_SIZE,
	TYPE_SECONDS,
	TYPE_MILLISECONDS,
	TYPE_KEYWORD,
	TYPE_FILE,
	TYPE_CUSTOM
};

struct option {
	const char *name, *argument, *help;
	enum option_type type;
	size_t offset, size;        /* of the field in struct config */
	uint64_t initial, min, max; /* bytes, milliseconds or a keyword's index */
	bool can_disable;           /* 0, off, never and none are accepted */
	bool bare_ms;               /* a number without a unit is milliseconds, not seconds */
	const char *const *keywords;
	config_parser *parse;
};

#define FIELD(kind, member)                                             \
	.type = TYPE_##kind, .offset = offsetof(struct config, member), \
	.size = sizeof(((struct config *)0)->member)

static config_parser parse_log;

/* In the order of enum fs_durability, enum fs_old_versions and enum config_loglevel. */
static const char *const durabilities[] = {"close", "strict", "fsync", NULL};
static const char *const audiences[] = {"all", "root", "hidden", NULL};
static const char *const levels[] = {"error", "warning", "info", "debug", NULL};
static const char *const addressings[] = {"path", "virtual", NULL};

static const struct option options[] = {
	{"durability", "close|strict|fsync", "which calls wait for the disk",
	 FIELD(KEYWORD, durability), .keywords = durabilities},
	{"commit", "DURATION", "commit interval for open files", FIELD(SECONDS, commit_s),
	 .initial = 5 * UNITS_SECOND, .min = UNITS_SECOND, .max = UNITS_HOUR},
	{"scrub", "DURATION", "interval between scrubs", FIELD(SECONDS, scrub_s),
	 .initial = 7 * UNITS_DAY, .min = UNITS_SECOND, .max = 365 * UNITS_DAY,
	 .can_disable = true},
	{"recovered", "DURATION", "lifetime of /.recovered entries", FIELD(SECONDS, recovered_s),
	 .initial = 7 * UNITS_DAY, .min = UNITS_SECOND, .max = 3650 * UNITS_DAY,
	 .can_disable = true},
	{"old-versions", "all|root|hidden", "who can enter .snapshots and .recovered",
	 FIELD(KEYWORD, old_versions), .keywords = audiences},
	{"cache", "SIZE", "memory for cached metadata", FIELD(SIZE, cache_bytes),
	 .initial = STORE_CACHE_DEFAULT, .min = 4 * UNITS_MIB, .max = UNITS_TIB},
	{"dirty", "SIZE", "memory for unwritten data", FIELD(SIZE, dirty_bytes),
	 .initial = FS_DIRTY_DEFAULT, .min = FS_DIRTY_MIN, .max = UNITS_TIB},
	{"chunk", "SIZE", "chunk size of a new store (default 1M)", FIELD(SIZE, chunk_bytes),
	 .min = 64 * UNITS_KIB, .max = CHUNK_MAX},
	{"segment", "SIZE", "log segment size of a new store (default 64M)",
	 FIELD(SIZE, segment_bytes), .min = LOG_SEGMENT_MIN, .max = LOG_SEGMENT_MAX},
	{"max_read", "SIZE", "largest read request from the kernel", FIELD(SIZE, max_read_bytes),
	 .max = UINT32_MAX},
	{"log", "FILE|syslog|stderr", "where to log (default DATA_DIR/veristore.log)",
	 FIELD(CUSTOM, log_file), .parse = parse_log},
	{"loglevel", "error|warning|info|debug", "how much to log", FIELD(KEYWORD, loglevel),
	 .initial = CONFIG_LEVEL_INFO, .keywords = levels},
	{"http", "[HOST:]PORT", "serve the status page and metrics", FIELD(CUSTOM, http),
	 .parse = config_parse_http},
	{"no_allow_other", NULL, "keep other users out of a mount made by root",
	 FIELD(FLAG, no_allow_other)},
	{"node", "ID[@HOST:PORT]", "id of this node in a cluster, from 1",
	 FIELD(CUSTOM, cluster.node), .parse = config_parse_node},
	{"cluster", "ID@HOST:PORT+...", "initial members; the same list on each",
	 FIELD(CUSTOM, cluster.members), .parse = config_parse_members},
	{"join", "HOST:PORT", "join a running cluster through this member",
	 FIELD(CUSTOM, cluster.join), .parse = config_parse_join},
	{"timeout", "DURATION", "longest wait for a majority or tier",
	 FIELD(SECONDS, cluster.timeout_s), .initial = 30 * UNITS_SECOND, .min = UNITS_SECOND,
	 .max = UNITS_HOUR},
	{"lease", "DURATION", "read lease in a cluster", FIELD(MILLISECONDS, lease_ms),
	 .initial = 300, .min = 100, .max = 10 * UNITS_SECOND, .can_disable = true,
	 .bare_ms = true},
	{"attr_timeout", "DURATION", "accepted staleness of attributes in a cluster",
	 FIELD(MILLISECONDS, attr_timeout_ms), .min = 1, .max = UNITS_DAY, .can_disable = true},
	{"entry_timeout", "DURATION", "accepted staleness of names in a cluster",
	 FIELD(MILLISECONDS, entry_timeout_ms), .min = 1, .max = UNITS_DAY, .can_disable = true},
	{"negative_timeout", "DURATION", "accepted staleness of missing names in a cluster",
	 FIELD(MILLISECONDS, negative_timeout_ms), .min = 1, .max = UNITS_DAY, .can_disable = true},
	{"feature-level", "N", "hold the cluster at older formats",
	 FIELD(CUSTOM, cluster.feature_level), .parse = config_parse_feature_level},
	{"tls-cert", "FILE", "certificate of this node", FIELD(FILE, cluster.cert)},
	{"tls-key", "FILE", "private key of this node", FIELD(FILE, cluster.key)},
	{"tls-ca", "FILE", "certificate authority of the cluster", FIELD(FILE, cluster.ca)},
	{"insecure-plaintext", NULL, "no TLS: anyone on the network has full access",
	 FIELD(FLAG, cluster.insecure)},
	{"tier", "s3://BUCKET/PREFIX", "keep file data in an object store", FIELD(CUSTOM, tier.url),
	 .parse = config_parse_tier},
	{"tier-endpoint", "URL", "address of the object store", FIELD(CUSTOM, tier.endpoint),
	 .parse = config_parse_tier_endpoint},
	{"tier-region", "NAME", "its region (default AWS_REGION or us-east-1)",
	 FIELD(CUSTOM, tier.region), .parse = config_parse_tier_region},
	{"tier-addressing", "path|virtual", "bucket name in path or host",
	 FIELD(KEYWORD, tier.virtual_host), .keywords = addressings},
	{"tier-cache", "SIZE", "limit for local copies of uploaded data",
	 FIELD(SIZE, tier_cache_bytes), .min = UNITS_MIB, .max = 1024 * UNITS_TIB},
	{"tier-grace", "DURATION", "delay before deleting a pack (stored; at first 10m)",
	 FIELD(SECONDS, tier_grace_s), .min = UNITS_SECOND, .max = 365 * UNITS_DAY},
	{.name = NULL},
};

static void set_number(const struct option *o, struct config *c, uint64_t value)
{
	void *field = (char *)c + o->offset;

	if (o->type == TYPE_SECONDS)
		value /= UNITS_SECOND;
	if (o->type == TYPE_FLAG) {
		*(bool *)field = value;
	} else if (o->size == sizeof(uint64_t)) {
		*(uint64_t *)field = value;
	} else {
		vs_assert(o->size == sizeof(uint32_t) && value <= UINT32_MAX);
		*(uint32_t *)field = (uint32_t)value;
	}
}

static int index_of(const char *word, const char *const *words)
{
	for (int i = 0; words[i]; i++)
		if (config_same_name(word, words[i]))
			return i;
	return -1;
}

static bool means_off(const char *value)
{
	static const char *const words[] = {"0", "off", "no", "false", "never", "none", NULL};

	return index_of(value, words) >= 0;
}

static enum vs_err parse_flag(const struct option *o, const char *value, struct config *c,
			      char *why)
{
	static const char *const words[] = {"1", "on", "yes", "true", NULL};
	bool on = !value || index_of(value, words) >= 0;

	if (!on && !means_off(value))
		return config_error(why, "invalid option %s=%.64s: expected yes, no or no value",
				    o->name, value);
	set_number(o, c, on);
	return VS_OK;
}

static enum vs_err parse_size(const struct option *o, const char *value, struct config *c,
			      char *why)
{
	char min[UNITS_TEXT_MAX], max[UNITS_TEXT_MAX];
	uint64_t bytes;

	if (units_size(value, o->min, o->max, &bytes))
		return config_error(why, "invalid option %s=%.64s: expected a size from %s to %s",
				    o->name, value, units_size_text(o->min, min),
				    units_size_text(o->max, max));
	set_number(o, c, bytes);
	return VS_OK;
}

static enum vs_err parse_duration(const struct option *o, const char *value, struct config *c,
				  char *why)
{
	char min[UNITS_TEXT_MAX], max[UNITS_TEXT_MAX];
	uint64_t ms = 0;
	bool valid = means_off(value) ||
		     !units_duration(value, o->bare_ms ? 1 : UNITS_SECOND, 0, o->max, &ms);

	if (!valid || (ms ? ms < o->min : !o->can_disable))
		return config_error(why,
				    "invalid option %s=%.64s: expected %sa duration from %s to %s "
				    "(a bare number is %s)",
				    o->name, value, o->can_disable ? "0 or " : "",
				    units_duration_text(o->min, min),
				    units_duration_text(o->max, max),
				    o->bare_ms ? "milliseconds" : "seconds");
	set_number(o, c, ms);
	return VS_OK;
}

static enum vs_err parse_keyword(const struct option *o, const char *value, struct config *c,
				 char *why)
{
	static const char *const short_levels[] = {"err", "warn", NULL};
	struct suggestion s = {.typed = value};
	int index = index_of(value, o->keywords);
	char list[CONFIG_WHY_MAX / 4] = "";

	if (index < 0 && o->keywords == levels)
		index = index_of(value, short_levels);
	if (index >= 0) {
		set_number(o, c, (uint64_t)index);
		return VS_OK;
	}
	for (const char *const *k = o->keywords; *k; k++) {
		size_t len = strlen(list);

		snprintf(list + len, sizeof list - len, "%s%s",
			 !len   ? ""
			 : k[1] ? ", "
				: " or ",
			 *k);
		suggest_offer(&s, *k);
	}
	if (s.best)
		return config_error(why,
				    "invalid option %s=%.64s: expected %s (did you mean '%s'?)",
				    o->name, value, list, s.best);
	return config_error(why, "invalid option %s=%.64s: expected %s", o->name, value, list);
}

static enum vs_err parse_file(const char *name, const char *value, char *out, size_t cap, char *why)
{
	if (!*value || strlen(value) >= cap)
		return config_error(why,
				    "invalid option %s=: expected a file name of 1 to %zu bytes",
				    name, cap - 1);
	snprintf(out, cap, "%s", value);
	return VS_OK;
}

static enum vs_err parse_log(const char *value, struct config *c, char *why)
{
	if (config_same_name(value, "syslog"))
		c->log = CONFIG_LOG_SYSLOG;
	else if (config_same_name(value, "stderr"))
		c->log = CONFIG_LOG_STDERR;
	else
		c->log = CONFIG_LOG_FILE;
	return parse_file("log", value, c->log_file, sizeof c->log_file, why);
}

enum vs_err config_options_take(const char *name, const char *value, struct config *c, char *why)
{
	const struct option *o = options;

	while (o->name && !config_same_name(name, o->name))
		o++;
	if (!o->name)
		return VS_ERR_NOENT;
	if (o->type == TYPE_FLAG)
		return parse_flag(o, value, c, why);
	if (!value)
		return config_error(why, "option %s needs a value: %s=%s", o->name, o->name,
				    o->argument);
	switch (o->type) {
	case TYPE_SIZE:
		return parse_size(o, value, c, why);
	case TYPE_SECONDS:
	case TYPE_MILLISECONDS:
		return parse_duration(o, value, c, why);
	case TYPE_KEYWORD:
		return parse_keyword(o, value, c, why);
	case TYPE_FILE:
		return parse_file(o->name, value, (char *)c + o->offset, o->size, why);
	default:
		return o->parse(value, c, why);
	}
}

void config_options_suggest(struct suggestion *s)
{
	for (const struct option *o = options; o->name; o++)
		suggest_offer(s, o->name);
}

void config_options_defaults(struct config *c)
{
	for (const struct option *o = options; o->name; o++)
		if (o->initial)
			set_number(o, c, o->initial);
}

const char *config_options_difference(const struct config *a, const struct config *b)
{
	for (const struct option *o = options; o->name; o++) {
		/* The initial members matter only at the first start. */
		if (o->parse != config_parse_members &&
		    memcmp((const char *)a + o->offset, (const char *)b + o->offset, o->size) != 0)
			return o->name;
	}
	return NULL;
}

static const char *default_text(const struct option *o, char buf[UNITS_TEXT_MAX])
{
	if (o->type == TYPE_KEYWORD)
		return o->keywords[o->initial];
	if (!o->initial)
		return NULL;
	return o->type == TYPE_SIZE ? units_size_text(o->initial, buf)
				    : units_duration_text(o->initial, buf);
}

void config_print_options(FILE *out)
{
	for (const struct option *o = options; o->name; o++) {
		char buf[UNITS_TEXT_MAX];
		const char *initial = default_text(o, buf);
		int column = fprintf(out, "    %s%s%s", o->name, o->argument ? "=" : "",
				     o->argument ? o->argument : "");

		if (column >= HELP_COLUMN) {
			fputc('\n', out);
			column = 0;
		}
		fprintf(out, "%*s%s", HELP_COLUMN - column, "", o->help);
		if (initial)
			fprintf(out, " (default %s)", initial);
		fputc('\n', out);
	}
}
