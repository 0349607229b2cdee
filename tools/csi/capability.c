#include "tools/csi/capability.h"

#include "tools/config/config.h"

#include <stdlib.h>
#include <string.h>

/* No quote or backslash, so that the client splits the list where this file does. */
#define OPTION_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-=,"

/* Others name the node's files or ports, weaken its protection, or defeat the supervision. */
static const char *const allowed[] = {
	"durability",  "commit",       "recovered",     "old-versions",
	"cache",       "dirty",        "max_read",      "loglevel",
	"allow-idmap", "timeout",      "lease",         "lost-lock",
	"ro",          "rw",           "sync",          "async",
	"dirsync",     "nosuid",       "nodev",         "noexec",
	"exec",        "noatime",      "relatime",      "lazytime",
	"defaults",    "attr_timeout", "entry_timeout", "negative_timeout",
	NULL};

static bool is_allowed(const char *name)
{
	const char *const *a = allowed;

	while (*a && strcmp(name, *a) != 0)
		a++;
	return *a;
}

/* One flag may hold several options. */
static bool append_flag(const char *flag, char options[CAPABILITY_OPTIONS_MAX], char *why)
{
	const size_t len = strlen(options);
	char copy[CAPABILITY_OPTIONS_MAX], *rest = NULL;

	if (len + 1 + strlen(flag) >= CAPABILITY_OPTIONS_MAX) {
		grpc_explain(why, "the mount options have more than %u bytes",
			     CAPABILITY_OPTIONS_MAX - 2);
		return false;
	}
	memcpy(copy, flag, strlen(flag) + 1);
	for (char *o = strtok_r(copy, ",", &rest); o; o = strtok_r(NULL, ",", &rest)) {
		const bool is_plain = !o[strspn(o, OPTION_CHARACTERS)];

		/* The specification forbids to show values, which could be secrets. */
		o[strcspn(o, "=")] = 0;
		if (!is_allowed(o) || !is_plain) {
			grpc_explain(why, "mount option '%s' %s; see veristore-csi(8)", o,
				     is_allowed(o) ? "has an invalid value" : "is not allowed");
			return false;
		}
	}
	if (*flag)
		snprintf(options + len, CAPABILITY_OPTIONS_MAX - len, "%s%s", len ? "," : "", flag);
	return true;
}

/* The client's own parser finds a wrong value, long before a pod waits for the mount. */
static enum grpc_code check_values(enum grpc_code unsupported, struct capability *out, char *why)
{
	const char *const argv[] = {"veristore", "veristore://127.0.0.1:1", "/", "-o",
				    out->options};
	struct config *config = malloc(sizeof *config);
	enum grpc_code code = GRPC_OK;

	_Static_assert(CONFIG_WHY_MAX <= GRPC_WHY_MAX, "why is passed on");
	if (!config)
		return grpc_no_memory(why);
	if (config_parse(5, argv, config, why))
		code = unsupported;
	else
		out->is_read_only |= config->read_only;
	free(config);
	return code;
}

enum grpc_code capability_parse(const Csi__VolumeCapability *c, enum grpc_code unsupported,
				struct capability *out, char *why)
{
	Csi__Mode mode;

	if (!c || !c->access_mode || !c->access_mode->mode || (!c->mount && !c->block))
		return grpc_fail(why, GRPC_INVALID_ARGUMENT,
				 "a volume capability with an access mode and type is required");
	mode = c->access_mode->mode;
	if (c->block)
		return grpc_fail(why, unsupported,
				 "block volumes are not supported; use volumeMode: Filesystem");
	if (mode < CSI__MODE__SINGLE_NODE_WRITER || mode > CSI__MODE__SINGLE_NODE_MULTI_WRITER)
		return grpc_fail(why, unsupported, "unknown access mode %d", mode);
	if (*c->mount->fs_type && strcmp(c->mount->fs_type, "veristore") != 0)
		return grpc_fail(why, unsupported,
				 "file system type '%.64s' is not supported; leave fsType empty",
				 c->mount->fs_type);
	*out = (struct capability){.is_read_only = mode == CSI__MODE__SINGLE_NODE_READER_ONLY ||
						   mode == CSI__MODE__MULTI_NODE_READER_ONLY,
				   .has_one_target = mode == CSI__MODE__SINGLE_NODE_WRITER ||
						     mode == CSI__MODE__SINGLE_NODE_READER_ONLY ||
						     mode == CSI__MODE__SINGLE_NODE_SINGLE_WRITER,
				   .has_one_node = mode != CSI__MODE__MULTI_NODE_MULTI_WRITER};
	for (size_t i = 0; i < c->mount->n_mount_flags; i++)
		if (!append_flag(c->mount->mount_flags[i], out->options, why))
			return unsupported;
	return *out->options ? check_values(unsupported, out, why) : GRPC_OK;
}
