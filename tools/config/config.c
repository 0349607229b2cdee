#include "tools/config/config_int.h"

#include "engine/base/assert.h"
#include "engine/store/store.h"
#include "tools/common/units.h"
#include "tools/common/words.h"

#include <string.h>
#include <sys/mount.h>

#define OPTION_MAX 4096u /* bytes of one option, unescaped */
#define SEGMENT_CHUNKS 4 /* a segment holds at least this many chunks */

/* --- option lists --- */

static bool may_mean_tier_key(const char *name)
{
	return !strcasestr(name, "tls") && !strcasestr(name, "ssl") && !strcasestr(name, "s3") &&
	       (strcasestr(name, "crypt") || strcasestr(name, "key") || strcasestr(name, "secret"));
}

static enum vs_err unknown_option(const char *name, const struct config *c, char *why)
{
	struct suggestion s = {.typed = name};

	if (c->cluster.members.count && strpbrk(name, "@:"))
		return config_error(
			why,
			"unknown option '%.96s': separate the members in cluster= with '+', not "
			"with commas, as in cluster=1@a:7000+2@b:7000+3@c:7000",
			name);
	if (!strcmp(name, "readers"))
		return config_error(
			why,
			"the option readers= has been removed: open files always show the present "
			"version, as on ext4; replace a file by rename to let its readers finish");
	if (*c->cluster.join && strchr(name, ':'))
		return config_error(why, "unknown option '%.96s': join= takes one address", name);
	config_options_suggest(&s);
	config_mount_suggest(&s);
	if ((!s.best || s.distance > 1) && may_mean_tier_key(name))
		s.best = "tier-key";
	if (s.best)
		return config_error(why, "unknown option '%s' (did you mean '%s'?)", name, s.best);
	return config_error(why, "unknown option '%.96s'", name);
}

/* Whether an unknown option is probably one of ours, rather than another file system's. */
static bool is_misspelt(const char *name)
{
	struct suggestion s = {.typed = name};

	config_options_suggest(&s);
	return (s.best && s.distance <= 1) || may_mean_tier_key(name);
}

/* NAME or NAME=VALUE, unescaped; split in place. */
static enum vs_err take_option(char *option, struct config *c, char *why)
{
	char *value = strchr(option, '=');
	const char *name;
	enum vs_err err;

	if (value) {
		*value = 0;
		value = words_trim(value + 1);
	}
	name = words_trim(option);
	if (!*name && !value)
		return VS_OK;
	/* A prefix or a path would accept it, and the data would go out unencrypted. */
	if (value && strstr(value, "tier-key="))
		return config_error(
			why,
			"tier-key= is inside the value of '%.96s'; separate options with a comma",
			name);
	if (config_same_name(name, "x-tier-key"))
		return config_error(why,
				    "x-tier-key= is not an option; use tier-key=, or remove it");
	err = config_options_take(name, value, c, why);
	if (err == VS_ERR_NOENT)
		err = config_mount_take(name, value, c, why);
	if (err != VS_ERR_NOENT)
		return err;
	if (!c->sloppy || is_misspelt(name))
		return unknown_option(name, c, why);
	(void)config_error(c->warning, "ignoring the unknown option '%.96s'", name);
	return VS_OK;
}

/*
 * Copy the option at *list without its escapes, and move *list to the comma or the end after it.
 * As in mount(8), double quotes around an option or its value protect the commas in it.
 */
static enum vs_err unescape_option(const char **list, char option[OPTION_MAX], char *why)
{
	const char *p = *list, *value = p + strcspn(p, "=,") + 1;
	bool is_quoted = false;
	size_t n = 0;

	for (; *p && (is_quoted || *p != ','); p++) {
		if (*p == '"' && (is_quoted || p == *list || p == value)) {
			is_quoted = !is_quoted;
			continue;
		}
		if (*p == '\\' && p[1])
			p++;
		if (n + 1 >= OPTION_MAX)
			return config_error(why, "a mount option is longer than %u bytes",
					    OPTION_MAX - 1);
		option[n++] = *p;
	}
	option[n] = 0;
	*list = p;
	return is_quoted ? config_error(why, "option %.*s has no closing quote",
					(int)strcspn(option, "=,"), option)
			 : VS_OK;
}

static enum vs_err take_options(const char *list, struct config *c, char *why)
{
	char option[OPTION_MAX];

	for (const char *p = list;; p++) {
		const bool follows_comma = p != list;
		enum vs_err err = unescape_option(&p, option, why);

		if (!err && follows_comma && !*p && !*words_trim(option))
			(void)config_error(
				c->warning,
				"the options end with a comma; was the rest of the list cut off?");
		if (!err)
			err = take_option(option, c, why);
		if (err || !*p)
			return err;
	}
}

/* The argument of one -o. */
static enum vs_err take_list(const char *list, struct config *c, char *why)
{
	size_t len = strlen(c->given), left = sizeof c->given - len;

	if ((size_t)snprintf(c->given + len, left, "%s%s", len && *list ? "," : "", list) >= left)
		return config_error(why, "the mount options are longer than %zu bytes",
				    sizeof c->given - 1);
	return take_options(list, c, why);
}

enum vs_err config_remount(const struct config *running, const char *options, unsigned long *flags,
			   char *why)
{
	struct config c = *running;
	const char *changed;
	enum vs_err err;

	/* mount(8) repeats the present flags, but the kernel has no word for suid and dev. */
	c.mount_flags = running->mount_flags & CONFIG_MOUNT_DEFAULT;
	c.sloppy = false;
	err = take_options(options, &c, why);
	if (err)
		return err;
	c.create = running->create;
	if (running->mount_flags & (MS_SYNCHRONOUS | MS_DIRSYNC))
		c.durability = running->durability;
	changed = config_options_difference(running, &c);
	if (changed)
		return config_error(why,
				    "a remount cannot change option %s; unmount and mount again",
				    changed);
	*flags = c.mount_flags;
	return VS_OK;
}

/* Only the options, without the checks of a whole command line or the file of identity=. */
static enum vs_err parse_alone(const char *options, struct config *c, char *why)
{
	enum vs_err err;

	*c = (struct config){.mount_flags = CONFIG_MOUNT_DEFAULT};
	config_options_defaults(c);
	err = take_options(options, c, why);
	return err ? err : config_mount_finish(c, why);
}

static void append_name(char names[CONFIG_WHY_MAX], const char *name)
{
	const size_t len = strlen(names);

	snprintf(names + len, CONFIG_WHY_MAX - len, "%s%s", len ? ", " : "", name);
}

enum vs_err config_list_changes(const struct config *running, const char *options, bool can_reload,
				char names[CONFIG_WHY_MAX], char *why)
{
	struct config was, is;

	*names = 0;
	if (parse_alone(running->given, &was, why) || parse_alone(options, &is, why))
		return VS_ERR_CONFIG;
	was.create = is.create;
	for (const struct config_option *o = config_options; o->name; o++) {
		const bool differs = config_options_differ(o, &was, &is) ||
				     (o->parse == config_parse_node &&
				      strcmp(was.cluster.addr, is.cluster.addr) != 0);

		if (differs && !(can_reload && o->reloads))
			append_name(names, o->name);
	}
	if (was.mount_flags != is.mount_flags || was.debug != is.debug ||
	    strcmp(was.fuse_options, is.fuse_options) != 0)
		append_name(names, "generic mount options");
	return VS_OK;
}

enum vs_err config_list_omissions(const struct config *running, const char *options,
				  char names[CONFIG_WHY_MAX], char *why)
{
	struct config alone, added;

	*names = 0;
	if (parse_alone(options, &alone, why) || parse_alone(running->given, &added, why) ||
	    take_options(options, &added, why))
		return VS_ERR_CONFIG;
	for (const struct config_option *o = config_options; o->name; o++) {
		const bool is_moot = o->section == SECTION_S3 && !*added.s3.address;

		if (o->must_stay && !is_moot && config_options_differ(o, &alone, &added))
			append_name(names, o->name);
	}
	return VS_OK;
}

/* --- the command line --- */

/* DATA_DIR, then MOUNTPOINT. */
static enum vs_err take_path(const char *arg, struct config *c, char *why)
{
	char *to = *c->source ? c->mountpoint : c->source;

	if (*c->mountpoint)
		return config_error(
			why, "%.128s is one argument too many: expected DATA_DIR and MOUNTPOINT",
			arg);
	if (!*arg)
		return config_error(why, "%s is empty",
				    to == c->source ? "DATA_DIR" : "MOUNTPOINT");
	if (strlen(arg) >= CONFIG_PATH_MAX)
		return config_error(why, "%s is longer than %u bytes",
				    to == c->source ? "DATA_DIR" : "MOUNTPOINT",
				    CONFIG_PATH_MAX - 1);
	memcpy(to, arg, strlen(arg) + 1);
	return VS_OK;
}

/* One flag that takes no value; false when it is unknown. */
static bool take_flag(const char *arg, struct config *c)
{
	if (!strcmp(arg, "-f") || !strcmp(arg, "--foreground"))
		c->foreground = true;
	else if (!strcmp(arg, "-d"))
		c->debug = c->foreground = true;
	else if (!strcmp(arg, "-h") || !strcmp(arg, "--help"))
		c->help = true;
	else if (!strcmp(arg, "-V") || !strcmp(arg, "--version"))
		c->version = true;
	else if (!strcmp(arg, "--no-mount"))
		c->no_mount = true;
	else if (!strcmp(arg, "--check"))
		c->check = CONFIG_CHECK_START;
	else if (!strcmp(arg, "--check=worker"))
		c->check = CONFIG_CHECK_WORKER;
	else if (strcmp(arg, "-s") != 0) /* -s: libfuse's single thread; there is no such mode */
		return false;
	return true;
}

/* What only the whole command line can tell. */
static enum vs_err check(struct config *c, char *why)
{
	uint64_t chunk = c->chunk_bytes ? c->chunk_bytes : STORE_CHUNK_DEFAULT;
	uint64_t segment = c->segment_bytes ? c->segment_bytes : STORE_SEGMENT_DEFAULT;
	char text[UNITS_TEXT_MAX];

	if (!*c->source)
		return config_error(why, "DATA_DIR and MOUNTPOINT are missing");
	if (config_identity_load(c, why) || config_client_parse(c->source, &c->client, why))
		return VS_ERR_CONFIG;
	if (!*c->mountpoint && !c->no_mount)
		return config_error(why, "MOUNTPOINT is missing");
	if (c->log == LOG_TARGET_STDERR && !c->foreground)
		return config_error(
			why, "option log=stderr needs -f: in the background there is no stderr");
	if (c->client.seed_count)
		return config_client_check(c, why);
	if (*c->mountpoint && c->no_mount)
		return config_error(why,
				    "unexpected argument %.128s: --no-mount takes only DATA_DIR",
				    c->mountpoint);
	if (c->no_mount && !c->cluster.node && !*c->s3.address)
		return config_error(why, "--no-mount is for cluster nodes: option node= is "
					 "missing, or s3= for an S3 endpoint alone");
	if (chunk & (chunk - 1))
		return config_error(why, "invalid option chunk=%s: expected a power of two",
				    units_size_text(chunk, text));
	if (segment % (4 * UNITS_KIB))
		return config_error(why, "invalid option segment=%s: expected a multiple of 4K",
				    units_size_text(segment, text));
	if (segment < SEGMENT_CHUNKS * chunk)
		return config_error(why, "a segment must hold %d chunks: use segment=%lluK or more",
				    SEGMENT_CHUNKS,
				    (unsigned long long)(SEGMENT_CHUNKS * chunk / UNITS_KIB));
	if (config_tier_check(c, why) || config_s3_check(&c->s3, why))
		return VS_ERR_CONFIG;
	return config_cluster_check(&c->cluster, why);
}

enum vs_err config_parse(int argc, const char *const *argv, struct config *out, char *why)
{
	return config_parse_with(argc, argv, NULL, out, why);
}

enum vs_err config_parse_with(int argc, const char *const *argv, const char *options,
			      struct config *out, char *why)
{
	struct config c = {.mount_flags = CONFIG_MOUNT_DEFAULT};
	bool only_paths = false;
	enum vs_err err = VS_OK;

	vs_assert(argv && out && why);
	config_options_defaults(&c);
	*why = 0;
	for (int i = 1; i < argc && !err; i++) {
		const char *a = argv[i];

		if (only_paths || a[0] != '-') {
			err = take_path(a, &c, why);
		} else if (!strcmp(a, "--")) {
			only_paths = true;
		} else if (!strncmp(a, "-o", 2)) {
			const char *list = a[2] ? a + 2 : ++i < argc ? argv[i] : NULL;

			if (!list)
				err = config_error(why, "-o needs a list of options");
			else if (!options)
				err = take_list(list, &c, why);
		} else if (!take_flag(a, &c)) {
			err = config_error(why, "unknown argument %.128s", a);
		}
	}
	if (!err && options)
		err = take_list(options, &c, why);
	if (!err)
		err = config_mount_finish(&c, why);
	if (!err && !c.help && !c.version)
		err = check(&c, why);
	if (!err)
		*out = c;
	return err;
}
